//! Devices that lean on chunks at random, by right and without, while the collector frees all that it may: nobody is given, or
//! told of, what they could not have read; and whatever was committed is read, from history and trash too.
//!
//! `HOLDFAST_LEANING_SEEDS` says how many runs there are.

use crate::common;
use common::{
    door::{Door, PATIENCE, begin, call, commit},
    eventually, noise,
    random::{Rng, number},
};
use holdfast_client_link::Connection;
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{
    Chunk, ChunkRef, EmptyTrash, Fetch, Have, MakeSpace, NamedVersion, Put, Range, RemoveFile, Restore,
    ShareFolder, Upload, VersionOf, call::Call as Asked, failure::Code, name_change::Change, reply::Reply,
};
use std::collections::{BTreeMap, BTreeSet};

const USERS: [&str; 3] = ["alice", "bob", "carol"];

/// Steps between two collections, and how many of those there are.
const STEPS: usize = 200;
const COLLECTIONS: usize = 3;

/// The smallest that a file has several of.
const CHUNK_BYTES: usize = 128 << 10;

/// What is counted where chunks went between an answer and their commit, as they may on a machine that stands still for longer than a lease.
const OVERTAKEN: &str = "overtaken by the collector";

/// Chunks are called by the numbers that their bytes are made from.
fn bytes_of(chunk: u64) -> Vec<u8> {
    noise(chunk, CHUNK_BYTES)
}

fn id_of(chunk: &u64) -> Vec<u8> {
    ChunkId::of(&bytes_of(*chunk)).as_bytes().to_vec()
}

struct User {
    connection: Connection,
    /// Of its own space.
    space: String,
    /// The chunks that it has had in its hands, or could have read.
    knows: BTreeSet<u64>,
    /// Who may look at its space.
    guests: BTreeSet<usize>,
}

struct File {
    owner: usize,
    path: Vec<u8>,
    /// The newest is the last.
    versions: Vec<(VersionOf, Vec<u64>)>,
    is_in_trash: bool,
}

struct Run {
    rng: Rng,
    users: Vec<User>,
    files: Vec<File>,
    chunks: u64,
    /// The last receipt that anybody was given for each chunk: everybody has seen it.
    receipts: BTreeMap<u64, Vec<u8>>,
    /// How often what happened.
    counts: BTreeMap<&'static str, usize>,
}

impl Run {
    async fn new(door: &Door, seed: u64) -> Self {
        let mut users = Vec::new();
        for name in USERS {
            let (connection, space) = (door.signed_in(name).await, format!("{name}s"));
            let make = MakeSpace { name: space.clone(), versions: 1000, ..MakeSpace::default() };
            call(&connection, Asked::MakeSpace(make)).await.expect("it is made");
            // The protection period would keep purged files from the collector.
            door.server.order(&["protection", "set", &space, "--days", "0"]);
            users.push(User { connection, space, knows: BTreeSet::new(), guests: BTreeSet::new() });
        }
        let (files, receipts, counts) = Default::default();
        Self { rng: Rng::new(seed), users, files, chunks: 0, receipts, counts }
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    /// One to three of anybody's chunks, mostly of late.
    fn some_chunks(&mut self) -> Vec<u64> {
        let back = if self.rng.below(3) == 0 { self.chunks } else { self.chunks.min(6) } as usize;
        (0..=self.rng.below(3)).map(|_| self.chunks - self.rng.below(back) as u64).collect()
    }

    fn file_of(&mut self, who: usize, is_in_trash: bool) -> Option<usize> {
        let is_meant =
            |at: &usize| (self.files[*at].owner, self.files[*at].is_in_trash) == (who, is_in_trash);
        let meant: Vec<usize> = (0..self.files.len()).filter(is_meant).collect();
        self.rng.pick(&meant).copied()
    }

    async fn step(&mut self) {
        let who = self.rng.below(USERS.len());
        match self.rng.below(20) {
            _ if self.chunks == 0 => self.bring(who).await,
            0..4 => self.bring(who).await,
            4..13 => self.lean(who).await,
            13..16 => self.delete(who).await,
            16 => self.restore(who).await,
            17..19 => self.empty_trash(who).await,
            _ => self.share_or_not(who).await,
        }
        for file in &self.files {
            for guest in self.users[file.owner].guests.clone() {
                self.users[guest].knows.extend(file.versions.iter().flat_map(|(_, chunks)| chunks));
            }
        }
    }

    /// Sends a new chunk, and now and then one that is there or was; mostly a commit follows.
    async fn bring(&mut self, who: usize) {
        self.chunks += 1;
        let mut chunks = vec![self.chunks];
        if self.rng.below(4) == 0 {
            chunks.extend(self.some_chunks());
        }
        let user = &mut self.users[who];
        let upload = Upload { space: user.space.clone(), receipts: true, ..Upload::default() };
        let mut stream = begin(&user.connection, Asked::Upload(upload)).await;
        for chunk in &chunks {
            let frame = Chunk { id: id_of(chunk), data: bytes_of(*chunk).into(), base: None };
            stream.send(&frame).await.expect("it is sent");
        }
        stream.finish().await.expect("it is sent");
        let Ok(Some(Reply::Done(done))) = stream.reply(PATIENCE).await else { panic!("it is not stored") };
        let receipts = done.receipts.chunks(done.receipt_bytes as usize).map(<[u8]>::to_vec);
        self.receipts.extend(chunks.iter().copied().zip(receipts));
        user.knows.extend(&chunks);
        if self.rng.below(5) > 0 {
            self.commit(who, chunks, true).await;
        }
    }

    /// Asks about chunks in some space, with all versions and receipts that have to do with them, and commits them whatever
    /// the answer.
    async fn lean(&mut self, who: usize) {
        let chunks = self.some_chunks();
        let named = self.files.iter().flat_map(|file| {
            let holding =
                file.versions.iter().filter(|(_, held)| held.iter().any(|one| chunks.contains(one)));
            holding.map(|(of, _)| NamedVersion { path: file.path.clone(), of: Some(*of), near: None })
        });
        let mut have = Have {
            versions: named.take(64).collect(),
            receipts: chunks
                .iter()
                .map(|chunk| self.receipts.get(chunk).cloned().unwrap_or_default())
                .collect(),
            chunks: chunks.iter().map(id_of).collect(),
            space: String::new(),
        };
        let mut are_had = false;
        for whose in [who, self.rng.below(USERS.len())] {
            have.space.clone_from(&self.users[whose].space);
            let Ok(Some(Reply::Had(had))) =
                call(&self.users[who].connection, Asked::Have(have.clone())).await
            else {
                assert_ne!(whose, who, "one's own space answers");
                continue;
            };
            are_had |= whose == who && !had.known.contains(&false);
            for (chunk, is_had) in chunks.iter().zip(had.known) {
                let may = self.users[who].knows.contains(chunk);
                assert!(may || !is_had, "{} is told of chunk {chunk}", USERS[who]);
                self.count(if is_had {
                    "told"
                } else if may {
                    "asked for again"
                } else {
                    "not told"
                });
            }
        }
        self.commit(who, chunks, are_had).await;
    }

    /// Has chunks be a new file, or a new version of one. The server has just said that they `are_had`, or not.
    async fn commit(&mut self, who: usize, chunks: Vec<u64>, are_had: bool) {
        let edited = self.file_of(who, false).filter(|_| self.rng.below(3) == 0);
        let (path, on) = match edited.map(|at| &self.files[at]) {
            Some(file) => (file.path.clone(), file.versions.last().map(|(of, _)| *of)),
            None => (self.rng.bits().to_string().into_bytes(), None),
        };
        let named = chunks.iter().map(|chunk| ChunkRef { id: id_of(chunk), bytes: CHUNK_BYTES as u32 });
        let put = Put { path: path.clone(), on, chunks: named.collect(), ..Put::default() };
        let user = &self.users[who];
        let outcome = match call(&user.connection, commit(&user.space, Change::Put(put))).await {
            Ok(Some(Reply::Committed(done))) => done.outcomes[0],
            Err(error) if error.code() == Some(Code::ChunksGone) => {
                return self.count(if are_had { OVERTAKEN } else { "refused" });
            }
            other => panic!("{other:?}"),
        };
        assert!(chunks.iter().all(|chunk| user.knows.contains(chunk)), "{} gets {chunks:?}", USERS[who]);
        let version = (VersionOf { node: outcome.node, version: outcome.version.expect("a file") }, chunks);
        match edited {
            Some(at) => self.files[at].versions.push(version),
            None => self.files.push(File { owner: who, path, versions: vec![version], is_in_trash: false }),
        }
        self.count("committed");
    }

    async fn delete(&mut self, who: usize) {
        let Some(at) = self.file_of(who, false) else { return };
        let (file, user) = (&mut self.files[at], &self.users[who]);
        let remove = RemoveFile { path: file.path.clone(), on: file.versions.last().map(|(of, _)| *of) };
        call(&user.connection, commit(&user.space, Change::RemoveFile(remove))).await.expect("it is deleted");
        file.is_in_trash = true;
    }

    async fn restore(&mut self, who: usize) {
        let Some(at) = self.file_of(who, true) else { return };
        let (file, user) = (&mut self.files[at], &self.users[who]);
        let restore = Restore { space: user.space.clone(), path: file.path.clone(), version: None };
        let answer = call(&user.connection, Asked::Restore(restore)).await;
        let Ok(Some(Reply::Committed(done))) = answer else { panic!("{answer:?}") };
        let of =
            VersionOf { node: done.outcomes[0].node, version: done.outcomes[0].version.expect("a file") };
        file.versions.push((of, file.versions.last().expect("it had one").1.clone()));
        file.is_in_trash = false;
    }

    async fn empty_trash(&mut self, who: usize) {
        let user = &self.users[who];
        let empty = EmptyTrash { space: user.space.clone(), after: Vec::new() };
        call(&user.connection, Asked::EmptyTrash(empty)).await.expect("it is emptied");
        self.files.retain(|file| file.owner != who || !file.is_in_trash);
    }

    async fn share_or_not(&mut self, who: usize) {
        let (user, guest) = (&mut self.users[who], (who + 1) % USERS.len());
        let role = if user.guests.remove(&guest) { "" } else { "viewer" };
        user.guests.extend((!role.is_empty()).then_some(guest));
        let (space, path) = (user.space.clone(), Vec::new());
        let share = ShareFolder { space, path, user: USERS[guest].into(), role: role.into() };
        call(&user.connection, Asked::ShareFolder(share)).await.expect("it is the owner's to say");
    }

    /// Reads all versions of all files, after those in the trash have come back.
    async fn read_all(&mut self) {
        while let Some(owner) = self.files.iter().find(|file| file.is_in_trash).map(|file| file.owner) {
            self.restore(owner).await;
        }
        for file in &self.files {
            for (of, chunks) in &file.versions {
                let (user, wanted) =
                    (&self.users[file.owner], chunks.iter().flat_map(|chunk| bytes_of(*chunk)));
                let ranges = vec![Range { start: 0, end: (chunks.len() * CHUNK_BYTES) as u64 }];
                let fetch = Fetch {
                    space: user.space.clone(),
                    path: file.path.clone(),
                    of: Some(*of),
                    ranges,
                    incoming: None,
                };
                let (mut stream, mut read) = (begin(&user.connection, Asked::Fetch(fetch)).await, Vec::new());
                while let Some(Reply::Chunk(piece)) = stream.reply(PATIENCE).await.expect("it is read") {
                    read.extend_from_slice(&piece.data);
                }
                assert!(read.into_iter().eq(wanted), "{of:?} is not {chunks:?}");
            }
        }
    }
}

/// Returns when the collector has freed more: it is given something, so that there is more.
fn collect(door: &Door, seed: u64) {
    let (client, condemned) =
        (door.server.client(), || door.server.metric("holdfast_chunks_condemned_total"));
    let before = condemned();
    client.put("/litter/paper", &noise(seed, 2 << 20));
    assert_eq!(client.request("DELETE", "/litter/paper", &[], b"").status, 204);
    tokio::task::block_in_place(|| eventually("garbage is collected", || condemned() > before));
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_leans_on_whatever_learns_nothing_and_loses_nothing() {
    let mut counts = BTreeMap::<_, usize>::new();
    for seed in 1..=number("HOLDFAST_LEANING_SEEDS", 2) {
        println!("seed {seed}");
        let options = [&["--gc-grace", "1s"][..], &["--encrypt"][..seed as usize % 2]].concat();
        let door = Door::open_with(&USERS, &options);
        door.server.client().create_bucket("litter");
        let mut run = Run::new(&door, seed).await;
        for round in 0..COLLECTIONS {
            for _ in 0..STEPS {
                run.step().await;
            }
            collect(&door, u64::MAX - round as u64);
            run.read_all().await;
        }
        assert_eq!(door.server.metric("holdfast_collection_stopped"), 0.0, "{}", door.server.log());
        run.counts.into_iter().for_each(|(what, count)| *counts.entry(what).or_default() += count);
    }
    println!("{counts:?}");
    assert!(counts.remove(OVERTAKEN).unwrap_or_default() * 20 < counts["committed"]);
    // What never happened was not tested.
    assert!(counts.len() == 5 && counts.values().all(|count| *count > 10));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_sent_waits_for_a_device_that_is_away_for_longer_than_garbage_is_kept() {
    let door = Door::open_with(&USERS, &["--gc-grace", "2s"]);
    door.server.client().create_bucket("litter");
    let mut run = Run::new(&door, 1).await;
    let (id, data) = (id_of(&1), bytes_of(1));
    common::door::send(&run.users[0].connection, "alices", &[(&id, &data)]).await.expect("it is stored");
    (0..3).for_each(|round| collect(&door, u64::MAX - round));
    run.users[0].knows.insert(1);
    run.commit(0, vec![1], true).await;
    assert_eq!(run.counts, BTreeMap::from([("committed", 1)]));
    run.read_all().await;
    // And no longer than it is needed.
    run.delete(0).await;
    run.empty_trash(0).await;
    let condemned = || door.server.metric("holdfast_chunks_condemned_total");
    let before = condemned();
    tokio::task::block_in_place(|| eventually("it is collected", || condemned() > before));
}
