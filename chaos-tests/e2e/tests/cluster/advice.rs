//! The advice for an operator's mistakes is true, and following it helps.

use crate::{
    common::{
        self, Server, can, eventually,
        harness::process::pause,
        hosts::{Host, Operator, operate},
        mounted::Mounted,
        noise, succeeds,
    },
    hosts::{check, device_in, fill, single},
};
use std::{fs, path::Path, process::Command, time::Duration};

fn text_of(path: &Path) -> String {
    path.display().to_string()
}

fn until_reported(operator: &Operator, text: &str) {
    operator.until(text, |status| status["health"].to_string().contains(text));
}

#[test]
fn a_replacement_can_be_withdrawn_and_never_fills_the_system_disk() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mount = || {
        fs::create_dir_all(dir.path().join("one/disk-1")).expect("a directory");
        Mounted::small(dir.path().join("one/disk-1"), 1024)
    };
    let mounted = mount();
    if !can("mounting a file system", || mounted.is_some()) {
        return;
    }
    let (operator, mut host) = single(dir.path());
    fill(&operator.client(&host));
    assert!(operator.refused(&["device", "replace", "0", "--cancel"]).contains("awaits no replacement"));
    assert!(operator.order(&["device", "replace", "0"]).contains("--cancel"));
    operator.order(&["device", "replace", "0", "--cancel"]);
    eventually("the host knows its mounts", || {
        fs::read_to_string(host.data().join("device-paths.toml")).is_ok_and(|map| map.contains("mounted"))
    });
    host.stop();

    drop(mounted);
    host.start(&[]);
    operator.order(&["device", "replace", "1"]);
    until_reported(&operator, "is on the system disk");
    assert_eq!(fs::read_dir(host.disk(1)).expect("the mount point").count(), 0);
    let _mounted = mount();
    operator.until_healthy();
    host.stop();

    // Without the withdrawal, this empty directory would be taken for a new disk.
    fs::rename(host.disk(0), dir.path().join("away")).expect("a move");
    host.start(&[]);
    until_reported(&operator, "is empty, but device 0");
    check(&operator.client(&host));
    host.kill();
}

#[test]
fn no_new_disk_or_backup_starts_on_an_empty_mount_point() {
    if !can("a mount namespace", || succeeds("unshare", &["--mount", "test", "-f", "/etc/fstab"])) {
        return;
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, fstab, point] = ["data", "fstab", "disk"].map(|name| dir.path().join(name));
    let [device, backup] = ["holdfast", "backup"].map(|name| text_of(&point.join(name)));
    [&device, &backup].into_iter().try_for_each(fs::create_dir_all).expect("two directories");
    fs::write(&fstab, format!("UUID=1 {} xfs nofail 0 0\n", point.display())).expect("a write");
    let (plain, mut command) = (common::command(&data, &[]), Command::new("unshare"));
    command.args(["--mount", "sh", "-c", r#"mount --bind "$0" /etc/fstab && exec "$@""#]).arg(&fstab);
    command.arg(plain.get_program()).args(plain.get_args());
    command.envs(plain.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let server = Server::spawn(command, &data);
    let orders = [["device", "add", "local", &device], ["backup", "enable", "--dir", &backup]];
    for order in orders {
        let (succeeded, text) = operate(&data, &order);
        assert!(!succeeded && text.contains("is in /etc/fstab, but is not mounted"), "{text}");
    }
    assert!(common::files(&point).is_empty());
    fs::write(&fstab, "").expect("a write");
    for order in orders {
        server.order(&order);
    }
}

#[test]
fn the_status_advises_to_check_each_new_recovery_key() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, host) = single(dir.path());
    let (own, copy) = (host.data().join("recovery.key"), dir.path().join("copy.key"));
    let [check_own, check_copy] = [&own, &copy].map(|path| {
        let (operator, path) = (&operator, text_of(path));
        move || operate(&operator.dir, &["cluster", "check-recovery-key", &path])
    });
    for _ in 0..2 {
        until_reported(&operator, "recovery_key_unchecked");
        assert!(check_own().1.contains("pass the copy"));
        // As an editor on Windows saves it.
        let key = fs::read_to_string(&own).expect("a key");
        fs::write(&copy, format!("\u{feff}{}\r\n", key.trim())).expect("a write");
        assert_eq!(check_copy(), (true, "this is the cluster's current recovery key\n".to_owned()));
        operator.until("no advice", |status| !status.to_string().contains("recovery_key_unchecked"));
        assert!(operator.order(&["cluster", "recovery-key"]).contains("Unplugged backup disks"));
        let (is_current, text) = check_copy();
        assert!(!is_current && text.contains("not the cluster's current"), "{text}");
    }
}

#[test]
fn the_operator_can_accept_an_older_state_and_is_told_what_it_lacks() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut host) = single(dir.path());
    fill(&operator.client(&host));
    host.stop();
    let snapshot = dir.path().join("snapshot");
    assert!(succeeds("cp", &["-a", &text_of(&host.data()), &text_of(&snapshot)]));
    host.start(&[]);
    operator.client(&host).put("/box/later", &noise(9, 50_000));
    host.stop();
    fs::remove_dir_all(host.data()).expect("a removal");
    fs::rename(&snapshot, host.data()).expect("a move");

    assert!(operator.refused(&["server", "--config", &host.config()]).contains("recover --accept-older"));
    let text = operator.order(&["recover", "--accept-older", "--config", &host.config()]);
    assert!(text.contains("lacks changes after") && text.contains("INCOMPLETE"), "{text}");
    host.start(&[]);
    check(&operator.client(&host));
    assert_eq!(operator.client(&host).request("GET", "/box/later", &[], b"").status, 404);
    operator.until_healthy();
}

#[test]
fn swapped_disks_are_sent_back_and_a_rolling_restart_waits_for_each_host() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) = Operator::of_three_hosts(dir.path(), "");
    fill(&operator.client(&hosts[0]));
    let moved = device_in(&hosts[1].disk(0));
    let swap = |hosts: &mut [Host; 3]| {
        hosts[1..].iter_mut().for_each(Host::stop);
        let places = [hosts[1].disk(0), dir.path().join("in-hand"), hosts[2].disk(0)];
        [(0, 1), (2, 0), (1, 2)].iter().for_each(|(from, to)| {
            fs::rename(&places[*from], &places[*to]).expect("a move");
        });
        hosts[1..].iter_mut().for_each(|host| host.spawn(&[]));
    };
    swap(&mut hosts);
    until_reported(&operator, "move the disk back to h2, and do not replace it");
    swap(&mut hosts);
    operator.until_healthy();
    assert_eq!(device_in(&hosts[1].disk(0)), moved);

    // Like a reboot, the command returns before the host stops.
    let (orders, identity) = (text_of(&dir.path().join("restart-{}")), operator.dir.clone());
    let rolling =
        std::thread::spawn(move || operate(&identity, &["node", "restart", "--", "touch", &orders]));
    let is_ordered = |name: &str| dir.path().join(format!("restart-{name}")).exists();
    let names = hosts.each_ref().map(|host| host.name.clone());
    for (done, host) in hosts.iter_mut().enumerate() {
        let count = || names.iter().filter(|name| is_ordered(name)).count();
        eventually("the next host's turn", || count() > done);
        assert!(is_ordered(&host.name), "the hosts restart in the order of their IDs");
        operator.refused(&["ok-to-stop", &names[(done + 1) % 3]]);
        host.stop();
        pause(Duration::from_secs(1));
        assert_eq!(count(), done + 1, "a second host was restarted while {} is down", host.name);
        host.start(&[]);
    }
    let (succeeded, text) = rolling.join().expect("the command ends");
    assert!(succeeded && text.contains("restarted 3 hosts"), "{text}");
    assert_eq!(operator.json(&["maintenance", "list"]), serde_json::json!([]));
    check(&operator.client(&hosts[0]));
}

#[test]
fn a_host_does_not_trade_its_address_for_a_wildcard() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, [_first, _second, mut host]) = Operator::of_three_hosts(dir.path(), "");
    host.stop();
    let wildcard = format!("0.0.0.0:{}", host.listen.rsplit(':').next().expect("a port"));
    let config = fs::read_to_string(host.config()).expect("a file");
    fs::write(host.config(), config.replace(&host.listen, &wildcard)).expect("a write");
    host.spawn(&[]);
    host.until_logged("The cluster knows this host as h3");
    host.kill();
    assert!(!operator.order(&["node", "list", "--json"]).contains(&wildcard));
    host.add_setting(&format!("advertise = '{}'", host.listen)).expect("a write");
    host.start(&[]);
    operator.until_healthy();
}
