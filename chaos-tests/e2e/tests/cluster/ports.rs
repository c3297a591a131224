//! Concurrent tests get different ports.

use crate::common::{OWN_PORTS, free_address, workspace_root};
use std::{collections::BTreeSet, fs, path::Path, process::Command, thread};

/// Enough that ranges chosen at random would almost always collide.
const CLUSTERS: usize = 30;

/// The first port of a new cluster whose nodes never listen.
fn first_port(data: &Path) -> u32 {
    let mut script = Command::new(workspace_root().join("deploy/local/cluster"));
    script.args(["up", "--data"]).arg(data).env("HOLDFAST_BIN", "/bin/false");
    let output = script.output().expect("the script runs");
    let port = fs::read_to_string(data.join("port")).unwrap_or_else(|error| panic!("{error}: {output:?}"));
    port.trim().parse().expect("a port")
}

#[test]
fn clusters_that_do_not_listen_have_ports_of_their_own() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut ports = BTreeSet::new();
    thread::scope(|scope| {
        let mut runs = Vec::new();
        for number in 0..CLUSTERS {
            let data = dir.path().join(number.to_string());
            runs.push(scope.spawn(move || first_port(&data)));
        }
        ports.extend(runs.into_iter().map(|run| run.join().expect("a port")));
    });
    assert_eq!(ports.len(), CLUSTERS, "{ports:?}");
    assert!(ports.iter().all(|first| first + 100 <= OWN_PORTS.start), "{ports:?}");
}

#[test]
fn a_free_address_leaves_room_for_the_default_sync_and_web_ports() {
    let port = || free_address().parse::<std::net::SocketAddr>().expect("an address").port();
    let (one, other) = (port(), port());
    assert!(one.abs_diff(other) > 3, "{one} and {other}");
}
