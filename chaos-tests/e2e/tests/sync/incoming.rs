//! Downloads of a file that another device is still uploading.

use crate::{
    common::{
        devices::{Device, World},
        door::{Door, PATIENCE, begin, call, commit, pair, send, sign_in, subscribe},
        eventually, noise,
    },
    subscriptions::{assert_silent, from_now, make_directory, make_space, notice},
};
use holdfast_client_link::{Connection, Stream};
use holdfast_core::{chunker::ChunkerProfile, ids::ChunkId, manifest::content_of};
use holdfast_proto::sync::{
    ChunkRef, Fetch, FilePart, Put, Range, Segment, ShareFolder, Stage, Watch, call::Call as Asked,
    failure::Code, name_change::Change, reply::Reply,
};
use std::{fs, os::unix::fs::MetadataExt};

/// A file of 6 MiB in three segments.
struct NewFile {
    path: &'static str,
    chunks: Vec<Vec<u8>>,
    content: Vec<u8>,
}

fn segment_of(chunks: &[Vec<u8>]) -> Segment {
    let content = content_of(chunks.iter().map(|chunk| (ChunkId::of(chunk), chunk.len() as u32))).to_vec();
    Segment { content, bytes: chunks.concat().len() as u64 }
}

impl NewFile {
    const BYTES: usize = 6 << 20;

    fn new(path: &'static str, seed: u8) -> Self {
        let (mut rest, mut chunks) = (noise(seed.into(), Self::BYTES), Vec::new());
        while !rest.is_empty() {
            let length = ChunkerProfile::V1.cut(&rest, true).expect("a cut");
            chunks.push(rest.drain(..length).collect());
        }
        Self { path, content: segment_of(&chunks).content, chunks }
    }

    fn segments(&self) -> impl Iterator<Item = &[Vec<u8>]> {
        self.chunks.chunks(self.chunks.len().div_ceil(3))
    }

    fn start(&self, segments: usize) -> Vec<u8> {
        self.segments().take(segments).flat_map(<[_]>::concat).collect()
    }

    async fn stage(&self, device: &Connection, segments: std::ops::Range<usize>) {
        for number in segments {
            let mut chunks = Vec::new();
            for data in self.segments().nth(number).expect("a segment") {
                let id = ChunkId::of(data).as_bytes().to_vec();
                send(device, "docs", &[(&id, data)]).await.expect("it is sent");
                chunks.push(ChunkRef { id, bytes: data.len() as u32 });
            }
            let offset = self.start(number).len() as u64;
            let part = Some(FilePart {
                path: self.path.into(),
                content: self.content.clone(),
                bytes: Self::BYTES as u64,
                offset,
            });
            call(device, Asked::Stage(Stage { space: "docs".into(), chunks, part }))
                .await
                .expect("it is staged");
        }
    }

    async fn commit(&self, device: &Connection) {
        let put = Put {
            path: self.path.into(),
            segments: self.segments().map(segment_of).collect(),
            ..Put::default()
        };
        call(device, commit("docs", Change::Put(put))).await.expect("it is committed");
    }

    /// Fetches the first `segments` as `path` in `space`, and compares them. Returns the code of a refusal.
    async fn refusal(&self, device: &Connection, space: &str, path: &str, segments: usize) -> Option<Code> {
        let (expected, mut fetched) = (self.start(segments), Vec::new());
        let ranges = vec![Range { start: 0, end: expected.len() as u64 }];
        let fetch = Fetch {
            space: space.into(),
            path: path.into(),
            of: None,
            ranges,
            incoming: Some(self.content.clone()),
        };
        let mut stream = begin(device, Asked::Fetch(fetch)).await;
        stream.finish().await.expect("it is sent");
        loop {
            match stream.reply(PATIENCE).await {
                Ok(Some(Reply::Chunk(chunk))) => fetched.extend(chunk.data),
                Ok(_) => break,
                Err(error) => return Some(error.code().expect("a refusal")),
            }
        }
        assert!(fetched == expected, "other bytes were fetched");
        None
    }
}

async fn watching(device: &Connection, space: &str, mark: u64) -> Stream {
    let mut stream = subscribe(device).await;
    stream
        .send(&Watch { incoming_mark: Some(mark), ..from_now(device, 1, space).await })
        .await
        .expect("it is sent");
    stream
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_uploaders_other_devices_get_an_uncommitted_file_and_only_if_they_may_read_it() {
    let door = Door::open_with(&["alice", "bob"], &["--encrypt"]);
    let (laptop, desktop, bob) =
        (door.signed_in("alice").await, door.signed_in("alice").await, door.signed_in("bob").await);
    make_space(&laptop, "docs").await;
    make_space(&laptop, "other").await;
    make_directory(&laptop, "docs", "team").await;
    let share = ShareFolder {
        space: "docs".into(),
        path: b"team".to_vec(),
        user: "bob".into(),
        role: "editor".into(),
    };
    call(&laptop, Asked::ShareFolder(share)).await.expect("it is shared");
    let mut stream = watching(&desktop, "docs/team", 0).await;
    assert_silent(&mut stream).await;

    let file = NewFile::new("team/film", 1);
    file.stage(&laptop, 0..1).await;
    let told = notice(&mut stream).await;
    let [incoming] = told.incoming.as_slice() else { panic!("{told:?}") };
    assert_eq!(
        (incoming.path.as_slice(), incoming.staged_bytes),
        (b"film".as_slice(), file.start(1).len() as u64)
    );
    assert_eq!(file.refusal(&desktop, "docs/team", "film", 1).await, None);
    for (device, space, path) in
        [(&bob, "docs/team", "film"), (&laptop, "docs", file.path), (&desktop, "other", file.path)]
    {
        assert_silent(&mut watching(device, space, 0).await).await;
        assert_eq!(file.refusal(device, space, path, 1).await, Some(Code::NotFound));
    }

    // A segment behind a gap is not offered.
    file.stage(&laptop, 2..3).await;
    assert_silent(&mut watching(&desktop, "docs/team", told.incoming_mark).await).await;
    assert_eq!(file.refusal(&desktop, "docs", file.path, 2).await, Some(Code::Malformed));
    file.stage(&laptop, 1..2).await;

    let policy = br#"{"Version":"2012-10-17","Statement":[
        {"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/team/*"}]}"#;
    let s3 = door.server.client();
    assert_eq!(s3.request("PUT", "/docs", &[("policy", "")], policy).status, 204);
    for path in [file.path, "elsewhere"] {
        assert_eq!(file.refusal(&desktop, "docs", path, 1).await, Some(Code::NotFound));
    }
    assert_eq!(s3.request("DELETE", "/docs", &[("policy", "")], b"").status, 204);
    assert_eq!(file.refusal(&desktop, "docs", file.path, 2).await, None);

    file.commit(&laptop).await;
    assert_eq!(file.refusal(&desktop, "docs", file.path, 1).await, Some(Code::NotFound));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_upload_is_not_offered_until_it_continues() {
    let door = Door::open(&["alice"]);
    let (laptop, desktop) = (door.signed_in("alice").await, door.signed_in("alice").await);
    make_space(&laptop, "docs").await;
    let file = NewFile::new("film", 1);
    file.stage(&laptop, 0..1).await;
    tokio::time::sleep(std::time::Duration::from_secs(30)).await;
    let mut stream = watching(&desktop, "docs", 0).await;
    assert_silent(&mut stream).await;
    file.stage(&laptop, 1..2).await;
    assert_eq!(notice(&mut stream).await.incoming[0].staged_bytes, file.start(2).len() as u64);
}

fn prefetched(device: &Device) -> Vec<fs::Metadata> {
    let entries = fs::read_dir(device.root.join(".holdfast/tmp")).expect("it is listed").flatten();
    entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with("incoming-"))
        .flat_map(|entry| entry.metadata())
        .collect()
}

fn wait_for_prefetch(device: &Device) {
    eventually(
        "2 MiB of one file are prefetched",
        || matches!(prefetched(device).as_slice(), [file] if file.size() >= 2 << 20),
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_daemon_keeps_what_it_fetched_during_an_upload_only_if_the_commit_confirms_it() {
    let world = World::new();
    let [mut desktop] = world.devices(["desktop"]);
    let laptop = Connection::open(&world.sync, None, None).await.expect("it answers");
    sign_in(&laptop, pair(&laptop, "alice").await).await;
    make_directory(&laptop, "docs", "archive").await;
    desktop.wait();
    desktop.run(&["sync", "unselect", &desktop.path("archive")]);
    desktop.wait();
    NewFile::new("archive/old", 1).stage(&laptop, 0..2).await;

    let film = NewFile::new("film", 2);
    film.stage(&laptop, 0..2).await;
    wait_for_prefetch(&desktop);
    assert!(!desktop.has("film"));
    film.stage(&laptop, 2..3).await;
    film.commit(&laptop).await;
    desktop.wait();
    assert!(fs::read(desktop.path("film")).expect("it has arrived") == film.start(3));
    assert!(prefetched(&desktop).is_empty());

    // The offered bytes are not those of the file that is committed.
    let real = NewFile::new("real", 3);
    NewFile { content: real.content.clone(), ..NewFile::new("real", 4) }.stage(&laptop, 0..2).await;
    wait_for_prefetch(&desktop);
    real.stage(&laptop, 0..3).await;
    real.commit(&laptop).await;
    desktop.wait();
    assert!(fs::read(desktop.path("real")).expect("it has arrived") == real.start(3));

    // A killed daemon leaves no file behind, and after the commit only the last chunks are downloaded.
    let last = NewFile::new("last", 5);
    last.stage(&laptop, 0..3).await;
    wait_for_prefetch(&desktop);
    desktop.kill();
    desktop.start();
    desktop.wait();
    eventually("all of it is fetched again", || desktop.traffic().1 >= NewFile::BYTES as u64);
    let before = desktop.traffic().1;
    last.commit(&laptop).await;
    desktop.wait();
    assert!(fs::read(desktop.path("last")).expect("it has arrived") == last.start(3));
    assert!(desktop.traffic().1 - before < 2 << 20 && prefetched(&desktop).is_empty());
}
