//! Devices behind networks as they are: those that give a laptop another address while it sends, that lose, that let large
//! packets go nowhere, that go dark for a while.

use crate::common;
use common::{
    devices::{Device, World, agree, blake},
    door::{Door, pair, sign_in, subscribe},
    eventually,
    network::{Fate, Network, relay},
};
use holdfast_client_link::{Connection, Transport};
use holdfast_core::chunker::ChunkerProfile;
use std::{fs, sync::atomic::Ordering, time::Duration};
use tokio::time::{sleep, timeout};

/// Bytes of a file that takes some thousands of packets.
const LARGE: usize = 24 << 20;

/// A device at the server's side of a network, and one behind it.
fn beside_and_behind(world: &World) -> (Device, Device, Network) {
    let [near] = world.devices(["desk"]);
    let network = Network::to(&world.sync);
    let home = world.dir.path().join("home-laptop");
    let mut far = Device { home, root: world.dir.path().join("laptop"), daemon: None, transport: None };
    far.login(&network.address, "alice", "laptop");
    far.run(&["sync", "add", "docs", &far.root.display().to_string()]);
    far.start();
    agree(&[&near, &far]);
    (near, far, network)
}

/// Has a large file go each way, and holds what arrives against it.
fn exchange(near: &Device, far: &Device, seed: u64) {
    let [up, down] = [format!("up {seed}"), format!("down {seed}")];
    fs::write(far.root.join(&up), common::noise(seed, LARGE)).expect("it is written");
    fs::write(near.root.join(&down), common::noise(seed + 1, LARGE)).expect("it is written");
    agree(&[near, far]);
    for name in [up, down] {
        assert_eq!(blake(&near.root.join(&name)), blake(&far.root.join(&name)), "{name}");
    }
}

/// How often the daemon had to connect.
fn connections(device: &Device) -> usize {
    device.log().matches("connected").count()
}

#[test]
fn over_a_line_that_breaks_every_few_megabytes_a_chunk_at_most_comes_twice_each_time() {
    const BYTES: u64 = 24 << 20;
    let world = World::new();
    let [near] = world.devices(["desk"]);
    let address = common::free_address();
    let relayed = relay(&address, &world.sync, 5 << 20, Fate::Breaks);
    let home = world.dir.path().join("home-laptop");
    let root = world.dir.path().join("laptop");
    let mut far = Device { home, root, daemon: None, transport: Some("tcp") };
    far.login(&address, "alice", "laptop");
    far.run(&["sync", "add", "docs", &far.root.display().to_string()]);
    far.start();
    for (from, to, seed) in [(&far, &near, 1), (&near, &far, 2)] {
        let name = format!("large {seed}");
        fs::write(from.root.join(&name), common::noise(seed, BYTES as usize)).expect("it is written");
        eventually("it comes, piece by piece", || to.has(&name));
        assert_eq!(blake(&from.root.join(&name)), blake(&to.root.join(&name)));
    }
    far.kill();
    eventually("all is counted", || relayed.bytes.load(Ordering::Relaxed) > 2 * BYTES);
    let (carried, breaks) = (relayed.bytes.load(Ordering::Relaxed), relayed.fates.load(Ordering::Relaxed));
    // A hundredth is what TLS, WebSocket and other calls add.
    let most = 2 * (BYTES + BYTES / 100) + breaks * ChunkerProfile::V1.max() as u64;
    assert!(breaks >= 8 && carried <= most, "{carried} bytes, with {breaks} breaks");
}

/// Has a file go each way over QUIC, and interrupts it so many times: what the network has carried in the end is the file,
/// and a chunk for each interruption.
fn check_goes_on(breaks: u64, interrupt: impl Fn(&mut Device, &Network)) {
    const BYTES: u64 = 12 << 20;
    let world = World::new();
    let (near, mut far, network) = beside_and_behind(&world);
    far.run(&["sync", "limit", "--up", "3M", "--down", "3M"]);
    let carried = || network.habits.carried_bytes.load(Ordering::Relaxed);
    for (name, root, seed) in [("up", far.root.clone(), 1), ("down", near.root.clone(), 2)] {
        let (before, whole) = (carried(), world.dir.path().join(name));
        fs::write(&whole, common::noise(seed, BYTES as usize)).expect("it is written");
        fs::rename(whole, root.join(name)).expect("it is moved");
        for number in 1..=breaks {
            eventually("some of it goes", || carried() - before > BYTES * number / (breaks + 1));
            interrupt(&mut far, &network);
        }
        eventually("it arrives", || near.has(name) && far.has(name));
        agree(&[&near, &far]);
        // A twentieth is what the heads of packets, their acknowledgements and other calls add.
        let most = BYTES + BYTES / 20 + breaks * ChunkerProfile::V1.max() as u64;
        assert!(carried() - before <= most, "{name}: {} bytes, of {most} at most", carried() - before);
    }
}

#[test]
fn over_quic_a_chunk_at_most_comes_twice_for_each_time_that_the_daemon_is_killed() {
    check_goes_on(3, |device, _| {
        device.kill();
        device.start();
    });
}

#[test]
fn over_quic_a_chunk_at_most_comes_twice_for_each_time_that_the_connection_is_lost() {
    check_goes_on(1, |device, network| {
        let given_up = || device.log().matches("folder sync interrupted").count();
        let before = given_up();
        network.habits.dark.store(true, Ordering::Relaxed);
        eventually("the connection is given up", || given_up() > before);
        network.habits.dark.store(false, Ordering::Relaxed);
    });
}

#[test]
fn a_long_download_takes_tcp_as_far_as_that_goes_and_quic_for_the_rest() {
    const MIB: u64 = 40;
    for (by_tcp, fate) in [(2 * MIB, Fate::Breaks), (25, Fate::Breaks), (25, Fate::Stalls), (0, Fate::Stalls)]
    {
        let world = World::new();
        let (near, mut far, network) = beside_and_behind(&world);
        far.kill();
        relay(&network.address, &world.sync, by_tcp << 20, fate);
        fs::write(near.root.join("film"), common::noise(1, (MIB << 20) as usize)).expect("it is written");
        near.wait();
        let copy = world.dir.path().join("copy");
        far.run(&["cp", "docs:film", &copy.display().to_string()]);
        assert_eq!(blake(&copy), blake(&near.root.join("film")));
        let (by_quic, rest) =
            (network.habits.carried_bytes.load(Ordering::Relaxed) >> 20, MIB.saturating_sub(by_tcp));
        assert!((rest..=2 * rest).contains(&by_quic), "{by_quic} MiB over QUIC, where {rest} were left");
    }
}

#[test]
fn a_long_upload_takes_tcp_as_far_as_that_goes_and_quic_for_the_rest() {
    // The first 16 MiB go over QUIC in any case.
    let cases = [
        (80, Fate::Breaks, 16..36, true),
        (5, Fate::Breaks, 50..128, false),
        (1, Fate::Stalls, 50..128, true),
    ];
    for (by_tcp, fate, by_quic, by_daemon) in cases {
        let world = World::new();
        let (near, mut far, network) = beside_and_behind(&world);
        relay(&network.address, &world.sync, by_tcp << 20, fate);
        if !by_daemon {
            far.kill();
        }
        let film = far.root.join("film");
        fs::write(&film, common::noise(1, 64 << 20)).expect("it is written");
        if !by_daemon {
            far.run(&["cp", &film.display().to_string(), "docs:film"]);
        }
        eventually("it arrives", || near.has("film"));
        assert_eq!(blake(&film), blake(&near.root.join("film")));
        let carried = network.habits.carried_bytes.load(Ordering::Relaxed) >> 20;
        assert!(by_quic.contains(&carried), "{carried} MiB over QUIC, and {by_tcp} over TCP");
        assert!(
            !far.log().contains("folder sync interrupted"),
            "all else was given up with it: {}",
            far.log()
        );
    }
}

#[test]
fn a_laptop_that_changes_networks_goes_on_in_one_connection() {
    let world = World::new();
    let (near, far, network) = beside_and_behind(&world);
    let before = connections(&far);
    network.habits.moves_every.store(2000, Ordering::Relaxed);
    exchange(&near, &far, 1);
    let moved = network.habits.moved.load(Ordering::Relaxed);
    assert!(moved >= 3, "moved {moved} times");
    assert_eq!(connections(&far), before, "{}", far.log());
    // And what is said to it comes to where it is now.
    near.write("note", "where are you?");
    eventually("it is heard", || far.has("note"));
}

#[test]
fn where_packets_are_lost_nothing_is() {
    let world = World::new();
    let (near, far, network) = beside_and_behind(&world);
    network.habits.loses_one_of.store(20, Ordering::Relaxed);
    exchange(&near, &far, 3);
    for n in 0..50 {
        far.write(&format!("from the laptop {n}"), "x");
        near.write(&format!("from the desk {n}"), "y");
    }
    agree(&[&near, &far]);
    assert_eq!(far.tree().len(), 102);
    assert!(network.habits.lost.load(Ordering::Relaxed) > 1000);
    // One in three, either way.
    network.habits.loses_one_of.store(3, Ordering::Relaxed);
    far.write("from far away", "barely heard");
    near.write("from near by", "barely heard");
    eventually("it comes all the same", || near.has("from far away") && far.has("from near by"));
}

#[test]
fn where_large_packets_go_nowhere_small_ones_are_sent() {
    let world = World::new();
    let (near, far, network) = beside_and_behind(&world);
    exchange(&near, &far, 5);
    // A path whose packets may be smaller by now, and nobody says so.
    network.habits.largest.store(1300, Ordering::Relaxed);
    exchange(&near, &far, 7);
    assert!(network.habits.lost.load(Ordering::Relaxed) > 0, "none was large");
}

#[test]
fn a_line_that_was_dark_is_found_again() {
    let world = World::new();
    let (near, far, network) = beside_and_behind(&world);
    network.habits.dark.store(true, Ordering::Relaxed);
    far.write("written in the dark", "x");
    near.write("file", "meanwhile");
    near.wait();
    assert!(far.refused(&["sync", "wait", "--timeout", "3"]).contains("not"));
    eventually("it is seen that nobody answers", || far.run(&["sync", "status"]).contains("no answer from"));
    assert!(far.refused(&["sync", "wait", "--timeout", "1"]).starts_with("waiting: "));
    network.habits.dark.store(false, Ordering::Relaxed);
    agree(&[&near, &far]);
    assert!(near.has("written in the dark") && far.has("file"));
}

#[test]
fn what_was_told_in_the_dark_is_heard_of_without_being_asked_for() {
    let world = World::new();
    let (near, far, network) = beside_and_behind(&world);
    let connected = connections(&far);
    network.habits.dark.store(true, Ordering::Relaxed);
    near.write("file", "nobody heard of it");
    near.wait();
    // The connection on which it was told is given up. Nothing is changed and nobody waits from here on.
    eventually("it is seen that nobody answers", || far.run(&["sync", "status"]).contains("no answer from"));
    network.habits.dark.store(false, Ordering::Relaxed);
    eventually("it comes all the same", || far.has("file"));
    assert!(connections(&far) > connected, "{}", far.log());
}

#[test]
fn over_half_a_megabit_it_takes_its_time() {
    // It fits into the connection's buffers at once, and takes longer from there than an answer may.
    const BYTES: u64 = 4_200_000;
    let world = World::new();
    let (near, far, network) = beside_and_behind(&world);
    network.habits.bytes_per_second.store(500_000 / 8, Ordering::Relaxed);
    let (before, connected) = (network.habits.carried_bytes.load(Ordering::Relaxed), connections(&far));
    fs::write(far.root.join("photo"), common::noise(9, BYTES as usize)).expect("it is written");
    near.write("note", "small");
    far.run(&["sync", "wait", "--timeout", "300"]);
    agree(&[&near, &far]);
    assert_eq!(blake(&near.root.join("photo")), blake(&far.root.join("photo")));
    let carried = network.habits.carried_bytes.load(Ordering::Relaxed) - before;
    assert!(carried < 2 * BYTES, "{carried} bytes went where {BYTES} were enough");
    assert_eq!(connections(&far), connected, "it gave up and began again: {}", far.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscribed_connection_is_almost_silent_and_still_notices_an_outage() {
    let door = Door::open(&["alice"]);
    let network = Network::to(&door.address);
    let connection =
        Connection::open(&network.address, None, Some(Transport::Quic)).await.expect("it answers");
    sign_in(&connection, pair(&connection, "alice").await).await;
    let mut stream = subscribe(&connection).await;
    let carried = || network.habits.carried.load(Ordering::Relaxed);
    // The client's second probe is due after 16 s, and its third after 32 s. The gateway's comes after 25 s.
    sleep(Duration::from_secs(18)).await;
    let before = carried();
    sleep(Duration::from_secs(9)).await;
    assert_eq!(carried() - before, 2, "one probe and its acknowledgement");
    assert!(matches!(stream.has_news().await, Ok(false)), "the subscription has ended");

    network.habits.dark.store(true, Ordering::Relaxed);
    let ended = timeout(Duration::from_secs(35), stream.readable()).await;
    assert!(matches!(ended, Ok(Err(_))), "{ended:?}");
}
