//! Files of terabytes, and directories of very many files. What they cost is counted, not timed.

use crate::common;
use common::{
    devices::{Device, World},
    door::{Door, PATIENCE, begin, call, code, commit, pair, send, sign_in},
    noise,
    suites::order,
};
use holdfast_client_link::{Connection, Transport};
use holdfast_core::{ids::ChunkId, limits::PACK_BYTES, manifest::content_of};
use holdfast_proto::sync::{
    Chunk, ChunkRef, KeepSegments, ListNames, MakeSpace, Put, ReadManifest, Segment, Stage, Upload,
    VersionOf, call::Call as Asked, failure::Code, name_change::Change, reply::Reply,
};
use std::{
    fs,
    iter::repeat_n,
    os::unix::fs::{FileExt, MetadataExt},
};

const MIB: u64 = 1 << 20;
const TIB: u64 = 1 << 40;

/// What a daemon with a cache of 8 MiB takes at most, however many files there are.
const MEMORY_MIB: u64 = 100;

/// The smallest chunk, and a full segment of them.
const CHUNK: usize = 128 << 10;
const SEGMENT: u64 = 1024 * CHUNK as u64;

fn settle(devices: &[&Device]) {
    for device in devices {
        device.run(&["sync", "wait", "--timeout", "3000"]);
    }
}

fn image(device: &Device) -> fs::File {
    let mut options = fs::File::options();
    options.read(true).write(true).create(true).open(device.root.join("image")).expect("it opens")
}

fn holds(device: &Device, offset: u64, wanted: &[u8]) -> bool {
    let mut found = vec![0; wanted.len()];
    image(device).read_exact_at(&mut found, offset).expect("it is read");
    found == wanted
}

/// A number that the kernel keeps of a device's daemon.
fn counted(device: &Device, file: &str, name: &str) -> u64 {
    let pid = device.daemon.as_ref().expect("it runs").id();
    let text = fs::read_to_string(format!("/proc/{pid}/{file}")).expect("it is read");
    let number = text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next());
    number.and_then(|number| number.parse().ok()).expect("a number")
}

fn memory_mib(device: &Device) -> u64 {
    counted(device, "status", "VmHWM:") >> 10
}

/// A disk image with some data and many holes is made, and edited on both sides.
fn check_image(world: &World, bytes: u64) {
    let [a, b] = world.devices(["laptop", "desk"]);
    let offsets = [0, bytes / 3, bytes - 3 * MIB];
    let mut islands = offsets.map(|offset| (offset, noise(offset + 1, 3 * MIB as usize)));
    let file = image(&a);
    islands.iter().for_each(|(offset, data)| file.write_all_at(data, *offset).expect("it is written"));
    drop(file);
    settle(&[&a, &b]);
    assert!(a.traffic().0 < 16 * MIB, "holes are not sent: {:?}", a.traffic());
    // The other device has staged nothing of it.
    for ((editor, other), (offset, data)) in [(&a, &b), (&b, &a)].into_iter().zip(&mut islands[1..]) {
        let (before, page) = (editor.traffic().0, noise(*offset, 4096));
        data[MIB as usize..][..4096].copy_from_slice(&page);
        image(editor).write_all_at(&page, *offset + MIB).expect("it is written");
        settle(&[editor, other]);
        let sent = editor.traffic().0 - before;
        assert!(sent < 300 << 10, "{sent} bytes for a page");
    }
    for device in [&a, &b] {
        let found = image(device).metadata().expect("it is there");
        assert!(found.len() == bytes && found.blocks() * 512 < 32 * MIB, "{found:?}");
        assert!(islands.iter().all(|(offset, data)| holds(device, *offset, data)));
        assert!(memory_mib(device) < 300);
    }
    a.run(&["cp", &a.root.join("image").display().to_string(), "docs:copy"]);
    for (key, (offset, data)) in ["/docs/image", "/docs/copy"].into_iter().zip(&islands[1..]) {
        let range = format!("bytes={offset}-{}", offset + 3 * MIB - 1);
        assert!(world.client().with_headers("GET", key, &[("range", &range)], b"").body == *data);
    }
}

#[test]
fn a_file_of_a_terabyte_is_synced_and_edited() {
    check_image(&World::new(), TIB);
}

#[test]
fn a_file_that_was_staged_when_it_was_new_is_edited_in_runs() {
    check_image(&World::new(), 1 << 30);
}

#[test]
fn a_staged_file_that_fits_its_quota_does_so_after_its_daemon_was_killed() {
    let world = World::new();
    let [mut a] = world.devices(["laptop"]);
    world.operate(&["user", "quota", "alice", &(520 * MIB).to_string()]);
    a.kill();
    image(&a).write_all_at(&noise(1, 48 << 20), 0).expect("it is written");
    image(&a).set_len(512 * MIB).expect("it has a hole");
    a.run(&["sync", "limit", "--up", "8M"]);
    a.start();
    common::eventually("much of its first segment is sent", || a.traffic().0 > 24 * MIB);
    a.kill();
    a.run(&["sync", "limit", "--up", "none"]);
    a.start();
    a.wait();
    assert_eq!(world.client().request("HEAD", "/docs/image", &[], b"").status, 200);
}

#[test]
fn what_is_staged_is_sealed_where_a_space_encrypts() {
    check_image(&World::with(&["--encrypt"]), 20 << 30);
}

async fn make_space(device: &Connection, name: &str) {
    let make = MakeSpace { name: name.into(), versions: 3, ..MakeSpace::default() };
    call(device, Asked::MakeSpace(make)).await.expect("it is made");
}

/// The call that stages 1024 times one chunk, and what the segment is called.
fn staging(data: &[u8]) -> (Asked, Segment) {
    let (id, bytes) = (ChunkId::of(data), data.len() as u32);
    let chunks = vec![ChunkRef { id: id.as_bytes().to_vec(), bytes }; 1024];
    let content = content_of(repeat_n((id, bytes), 1024)).to_vec();
    (Asked::Stage(Stage { space: "docs".into(), chunks, part: None }), Segment { content, bytes: SEGMENT })
}

async fn stage(device: &Connection, data: &[u8]) -> Segment {
    send(device, "docs", &[(ChunkId::of(data).as_bytes(), data)]).await.expect("it is sent");
    let (asked, segment) = staging(data);
    call(device, asked).await.expect("it is staged");
    segment
}

async fn is_kept(device: &Connection, space: &str, segment: &Segment) -> bool {
    let keep =
        KeepSegments { space: space.into(), segments: vec![segment.clone()], ..KeepSegments::default() };
    let answer = call(device, Asked::KeepSegments(keep)).await;
    let Ok(Some(Reply::Had(had))) = answer else { panic!("{answer:?}") };
    had.known[0]
}

fn put(space: &str, segments: Vec<Segment>) -> Asked {
    commit(space, Change::Put(Put { path: b"file".to_vec(), segments, ..Put::default() }))
}

#[tokio::test]
async fn a_file_has_ten_million_chunks_that_were_staged_before_its_server_was_killed() {
    let door = Door::open(&["alice"]);
    let alice = door.connect().await;
    let device = pair(&alice, "alice").await;
    sign_in(&alice, device.clone()).await;
    make_space(&alice, "docs").await;
    let data = noise(1, CHUNK);
    let segment = stage(&alice, &data).await;
    let door = door.restart();
    let alice = door.connect().await;
    sign_in(&alice, device).await;
    assert!(is_kept(&alice, "docs", &segment).await);
    let mut committing = begin(&alice, put("docs", vec![segment; 10_000])).await;
    committing.reply(common::SOON).await.expect("it is committed");

    let list = ListNames { space: "docs".into(), after: Vec::new(), limit: 1 };
    let Ok(Some(Reply::Names(listed))) = call(&alice, Asked::ListNames(list)).await else {
        panic!("no names")
    };
    let file = listed.names[0].file.clone().expect("a file");
    let content = content_of(repeat_n((ChunkId::of(&data), CHUNK as u32), 10_240_000));
    assert_eq!((file.bytes, file.content), (10_000 * SEGMENT, Some(content.to_vec())));
    let read = ReadManifest { space: "docs".into(), path: b"file".to_vec(), of: None };
    let (mut stream, mut count) = (begin(&alice, Asked::ReadManifest(read)).await, 0);
    while let Some(Reply::Manifest(some)) = stream.reply(PATIENCE).await.expect("it is read") {
        count += some.chunks.len();
    }
    assert_eq!(count, 10_240_000);
    let last = [("range", &*format!("bytes=-{CHUNK}"))];
    assert!(door.server.client().with_headers("GET", "/docs/file", &last, b"").body == data);
}

#[tokio::test]
async fn a_segments_name_is_no_key_to_its_bytes() {
    let door = Door::open(&["alice"]);
    let (laptop, phone) = (door.signed_in("alice").await, door.signed_in("alice").await);
    make_space(&laptop, "docs").await;
    make_space(&laptop, "other").await;
    let data = noise(1, CHUNK);
    let segment = stage(&laptop, &data).await;
    let shorter = Segment { bytes: SEGMENT - 1, ..segment.clone() };
    for (device, space, told) in
        [(&phone, "docs", &segment), (&laptop, "other", &segment), (&laptop, "docs", &shorter)]
    {
        assert!(!is_kept(device, space, told).await);
        assert_eq!(code(device, put(space, vec![told.clone()])).await, Some(Code::ChunksGone));
    }
    assert_eq!(code(&phone, staging(&data).0).await, Some(Code::ChunksGone));
    let endless = Segment { bytes: u64::MAX, ..segment.clone() };
    for too_much in [vec![endless; 2], vec![segment; 40_001]] {
        assert_eq!(code(&laptop, put("docs", too_much)).await, Some(Code::Invalid));
    }
}

async fn with_quota(bytes: u64) -> (Door, Connection) {
    let door = Door::open(&["alice"]);
    order(&["--data", &door.data()], &["user", "quota", "alice", &bytes.to_string()]);
    let alice = door.signed_in("alice").await;
    make_space(&alice, "docs").await;
    (door, alice)
}

fn upload(bytes: u64) -> Asked {
    Asked::Upload(Upload { space: "docs".into(), bytes, ..Upload::default() })
}

#[tokio::test]
async fn a_staged_file_needs_no_room_beside_one_that_it_replaces_for_good() {
    let (door, alice) = with_quota(SEGMENT * 5 / 2).await;
    let suspended = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
    assert_eq!(door.server.client().request("PUT", "/docs", &[("versioning", "")], suspended).status, 200);
    let first = stage(&alice, &noise(1, CHUNK)).await;
    let Ok(Some(Reply::Committed(done))) = call(&alice, put("docs", vec![first; 2])).await else {
        panic!("it is not committed")
    };
    assert_eq!(code(&alice, upload(2 * SEGMENT)).await, Some(Code::Quota));
    let (bytes, bytes_before) = (2 * SEGMENT, 2 * SEGMENT);
    let keep = KeepSegments { space: "docs".into(), segments: Vec::new(), bytes, bytes_before };
    call(&alice, Asked::KeepSegments(keep)).await.expect("it fits");
    let another = KeepSegments { space: "docs".into(), bytes: 1, ..KeepSegments::default() };
    call(&alice, Asked::KeepSegments(another)).await.expect("a new file fits beside it");
    call(&alice, upload(2 * SEGMENT)).await.expect("it fits");
    let segments = vec![stage(&alice, &noise(2, CHUNK)).await, stage(&alice, &noise(3, CHUNK)).await];
    let on = done.outcomes[0].version.map(|version| VersionOf { node: done.outcomes[0].node, version });
    let edit = Put { path: b"file".to_vec(), segments, on, ..Put::default() };
    call(&alice, commit("docs", Change::Put(edit))).await.expect("it is committed");
    assert_eq!(code(&alice, upload(2 * SEGMENT)).await, Some(Code::Quota));
}

#[tokio::test]
async fn receipts_come_while_an_upload_goes_on() {
    for transport in [Transport::Quic, Transport::Tcp] {
        let door = Door::open(&["alice"]);
        let alice = door.signed_in_by("alice", Some(transport)).await;
        make_space(&alice, "docs").await;
        let upload = Upload { space: "docs".into(), bytes: 0, receipts: true, progress: true };
        let mut stream = begin(&alice, Asked::Upload(upload)).await;
        // More than the gateway keeps in memory of one upload.
        let chunks = 5 * PACK_BYTES / CHUNK;
        for seed in 1..=chunks {
            let data = noise(seed as u64, CHUNK);
            let chunk = Chunk { id: ChunkId::of(&data).as_bytes().to_vec(), data: data.into(), base: None };
            stream.send(&chunk).await.expect("it is sent");
        }
        let Ok(Some(Reply::Stored(first))) = stream.reply(PATIENCE).await else { panic!("nothing is said") };
        stream.finish().await.expect("it is sent");
        let mut receipts = first.receipts;
        while let Some(Reply::Stored(more) | Reply::Done(more)) =
            stream.reply(PATIENCE).await.expect("a reply")
        {
            receipts.extend(more.receipts);
        }
        assert_eq!(receipts.len(), chunks * first.receipt_bytes as usize);
    }
}

#[tokio::test]
async fn what_is_staged_counts_for_a_quota_until_its_commit_is_made_or_refused() {
    let (_door, alice) = with_quota(SEGMENT * 3 / 2).await;
    let segment = stage(&alice, &noise(1, CHUNK)).await;
    assert_eq!(code(&alice, upload(SEGMENT)).await, Some(Code::Quota));
    assert_eq!(code(&alice, put("docs", vec![segment.clone(); 2])).await, Some(Code::Quota));
    call(&alice, upload(SEGMENT)).await.expect("what was refused takes no room");
    assert!(is_kept(&alice, "docs", &segment).await);
    assert_eq!(code(&alice, upload(SEGMENT)).await, Some(Code::Quota));
    call(&alice, put("docs", vec![segment])).await.expect("it is committed");
    call(&alice, upload(SEGMENT / 2)).await.expect("it counts once");
}

#[tokio::test]
async fn what_a_quota_refused_is_not_kept_by_asking_for_it() {
    let (_door, alice) = with_quota(SEGMENT * 3 / 2).await;
    let mut segments = Vec::new();
    for seed in 1..4 {
        let segment = stage(&alice, &noise(seed, CHUNK)).await;
        assert_eq!(code(&alice, put("docs", vec![segment.clone(); 2])).await, Some(Code::Quota));
        segments.push(segment);
    }
    let nothing = KeepSegments { space: "docs".into(), ..KeepSegments::default() };
    for asked in
        [KeepSegments { segments, ..nothing.clone() }, KeepSegments { bytes: 2 * SEGMENT, ..nothing }]
    {
        assert_eq!(code(&alice, Asked::KeepSegments(asked)).await, Some(Code::Quota));
    }
    stage(&alice, &noise(4, CHUNK)).await;
}

/// Has so many names be made in one directory, or as many as `HOLDFAST_SCALE` says, saves a file among them, and has
/// them go again: from one device alone, and from all.
fn check_crowd(usual: usize, make: fn(&std::path::Path) -> std::io::Result<()>) {
    let count = std::env::var("HOLDFAST_SCALE").map_or(usual, |count| count.parse().expect("a number"));
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.kill();
    a.write("crowd/saved", "at first");
    for number in 0..count {
        make(&a.root.join(format!("crowd/{number}"))).expect("it is made");
    }
    let mut daemon = a.command(&["daemon"]);
    a.start_as(daemon.env("HF_MEMORY_MIB", "192"));
    settle(&[&a, &b, &a]);
    assert_eq!(fs::read_dir(b.root.join("crowd")).expect("it is there").count(), count + 1);
    let spent = || [&a, &b].map(|device| counted(device, "io", "syscr:") + counted(device, "io", "syscw:"));
    let before = spent();
    for text in (0..20).map(|round| format!("round {round}")) {
        a.write("crowd/saved", &text);
        common::eventually("it arrives", || b.read("crowd/saved") == text);
    }
    for ((device, before), after) in [&a, &b].into_iter().zip(before).zip(spent()) {
        let (of_name, of_save) = (before / count as u64, (after - before) / 20);
        println!("reads and writes: {of_name} a name, {of_save} a save; {} MiB at most", memory_mib(device));
        assert!(of_name < 100 && of_save < 1000);
    }
    b.run(&["sync", "unselect", &b.root.join("crowd").display().to_string()]);
    settle(&[&b]);
    assert!(!b.has("crowd"));
    // Not the deletion alone is to be done: a large file is on its way meanwhile.
    a.run(&["sync", "pause"]);
    fs::remove_dir_all(a.root.join("crowd")).expect("it is there");
    fs::write(a.root.join("after"), noise(1, 16 * MIB as usize)).expect("it is written");
    a.run(&["sync", "resume"]);
    common::eventually("it asks", || a.run(&["sync", "status"]).contains("hf sync confirm"));
    a.run(&["sync", "confirm"]);
    settle(&[&a, &b]);
    assert_eq!(world.client().list("docs", ""), ["after"]);
    for device in [&a, &b] {
        println!("{} MiB at most until all are gone", memory_mib(device));
    }
    assert!(memory_mib(&a) < MEMORY_MIB && memory_mib(&b) < 300);
}

#[test]
fn a_hundred_thousand_files_that_are_alike_are_in_one_directory() {
    check_crowd(100_000, |path| fs::write(path, "the same"));
}

#[test]
fn many_directories_cost_what_files_do() {
    check_crowd(20_000, |path| fs::create_dir(path));
}

/// Two devices that agree about a directory `crowd` of very many files, and have been stopped; how many these are.
fn with_crowd(world: &World) -> ([Device; 2], usize) {
    let count = std::env::var("HOLDFAST_SCALE").map_or(25_000, |count| count.parse().expect("a number"));
    let mut both = world.devices(["laptop", "desk"]);
    (0..count).for_each(|number| both[0].write(&format!("crowd/{number}"), "text"));
    settle(&both.each_ref());
    both.iter_mut().for_each(Device::kill);
    (both, count)
}

fn start_within(device: &mut Device, mib: &str) {
    let mut daemon = device.command(&["daemon"]);
    device.start_as(daemon.env("HF_MEMORY_MIB", mib));
}

fn confirm(device: &Device) {
    common::eventually("it asks", || device.output(&["sync", "confirm"]).status.success());
}

#[test]
fn a_very_large_directory_that_one_moves_and_the_other_deletes_comes_back_in_parts() {
    let world = World::new();
    let ([mut a, mut b], count) = with_crowd(&world);
    // First the server hears of the move, then of the deletion.
    for (from, to, moves_first) in [("crowd", "moved", true), ("moved", "again", false)] {
        fs::rename(a.root.join(from), a.root.join(to)).expect("it is there");
        fs::remove_dir_all(b.root.join(from)).expect("it is there");
        let order =
            if moves_first { [(&mut a, false), (&mut b, true)] } else { [(&mut b, true), (&mut a, true)] };
        for (device, asks) in order {
            start_within(device, "192");
            if asks {
                confirm(device);
            }
            settle(&[device]);
        }
        settle(&[&b]);
        for device in [&mut a, &mut b] {
            println!("{} MiB at most", memory_mib(device));
            assert!(memory_mib(device) < 192);
            assert_eq!(fs::read_dir(device.root.join(to)).expect("it is there").count(), count);
            device.kill();
        }
    }
}

#[test]
fn directories_that_are_too_large_to_become_one_stay_two_and_a_conflict_among_many_is_one_of_few() {
    let world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    a.write("small/file", "text");
    a.write("IMG.jpg", "at first");
    settle(&[&a, &b]);
    b.kill();
    // They are too many for one merge, and so are those that begin as the file in conflict does.
    (0..20_000).for_each(|number| b.write(&format!("new/crowd/in/{number}"), "text"));
    (0..20_000).for_each(|number| b.write(&format!("IMG_{number}.jpg"), "text"));
    fs::create_dir(a.root.join("new")).expect("it is made");
    fs::rename(a.root.join("small"), a.root.join("new/crowd")).expect("it is there");
    a.write("IMG.jpg", "one");
    b.write("IMG.jpg", "another");
    settle(&[&a]);
    a.kill();
    start_within(&mut b, "192");
    settle(&[&b]);
    let (many, few): (Vec<_>, Vec<_>) = b.tree().into_iter().partition(|line| line.ends_with("=text"));
    assert_eq!((many.len(), few.len()), (40_001, 6), "{few:?}");
    assert_eq!(
        many.iter().filter(|line| line.starts_with("new/crowd (conflicted copy, alice on desk ")).count(),
        20_000
    );
    assert!(b.has("new/crowd/file"));
}

#[test]
fn a_merge_that_would_take_more_memory_than_it_may_waits_for_more() {
    let world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    a.write("file", "at first");
    settle(&[&a, &b]);
    b.kill();
    // Any of them may be the copy that a conflict is to have.
    (0..20_000).for_each(|number| {
        b.write(&format!("file (conflicted copy, a script, 2026-01-01) {number}"), "text")
    });
    a.write("file", "one");
    b.write("file", "another");
    settle(&[&a]);
    a.kill();
    let mut sync_with = |mib: &str| {
        b.kill();
        start_within(&mut b, mib);
        String::from_utf8(b.output(&["sync", "wait", "--timeout", "600"]).stderr).expect("text")
    };
    let refused = sync_with("192");
    assert!(refused.contains("HF_MEMORY_MIB"), "{refused}");
    assert_eq!(sync_with("4096"), "Everything is synced\n");
    assert_eq!(b.tree().len(), 20_002);
}

#[test]
fn a_directory_that_is_too_large_to_be_merged_is_deleted_beside_changes_in_it() {
    let world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    (0..25_000).for_each(|number| a.write(&format!("crowd/{number}"), "text"));
    a.write("elsewhere/file", "text");
    settle(&[&a, &b]);
    b.run(&["sync", "unselect", &b.root.join("elsewhere").display().to_string()]);
    a.kill();
    b.kill();
    fs::rename(a.root.join("crowd/7"), a.root.join("rescued")).expect("it is there");
    fs::remove_dir_all(a.root.join("crowd")).expect("it is there");
    b.write("crowd/8", "edited");
    b.write("crowd/added", "new");
    for device in [&mut a, &mut b] {
        start_within(device, "192");
        confirm(device);
        settle(&[device]);
        assert!(memory_mib(device) < 192);
    }
    assert_eq!(b.tree(), ["crowd/", "crowd/8=edited", "crowd/added=new", "rescued=text"]);
    assert_eq!(world.client().list("docs", ""), ["crowd/8", "crowd/added", "elsewhere/file", "rescued"]);
}

#[test]
fn a_second_run_reads_no_file() {
    let world = World::new();
    let [mut a] = world.devices(["laptop"]);
    fs::write(a.root.join("file"), noise(1, 32 * MIB as usize)).expect("it is written");
    // What was read in the instant of its last change is read once more.
    settle(&[&a, &a]);
    a.kill();
    a.start();
    a.wait();
    assert!(counted(&a, "io", "rchar:") < 8 * MIB);
}
