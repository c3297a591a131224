//! An operator who wants the newest history, and does only what the logs and the status advise.

use super::{
    record::Record,
    site::{Site, is_running},
};
use crate::common::{
    eventually,
    harness::process::pause,
    hosts::{Host, length, operate},
};
use serde_json::Value;
use std::{
    fs,
    net::TcpStream,
    time::{Duration, Instant},
};

/// The longest time without advice or health.
const PATIENCE: Duration = Duration::from_secs(90);

const STEPS_MAX: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Advice {
    /// This host has a history that the serving ones lack.
    KeepSurvivor(usize),
    RecoverFromDisks,
    Rejoin(usize),
    RestartAll,
    RestoreBackup,
}

/// The advice in a host's log, if it is still current.
fn advice_of(number: usize, host: &mut Host, status: &Value) -> Option<Advice> {
    let (log, has_quorum) = (host.log(), status["leader"].as_u64() > Some(0));
    let last = log.lines().rev().find(|line| {
        line.contains(holdfast_chaos_tests_cluster::CONFLICT_ADVICE) || line.contains("node rejoin")
    })?;
    let is_stopped = !is_running(host) || last.contains("does not vote");
    let is_current = is_stopped || !has_quorum || status["health"].to_string().contains("history_conflict");
    Some(match last {
        _ if !is_current => return None,
        _ if last.contains("--force-survivor --accept-missing --config FILE` here") => {
            Advice::KeepSurvivor(number)
        }
        _ if last.contains("choose one history") => Advice::RecoverFromDisks,
        _ if last.contains("node rejoin") && has_quorum => Advice::Rejoin(number),
        _ if last.contains("recover --from-devices") && !has_quorum => Advice::RecoverFromDisks,
        _ => return None,
    })
}

/// A member that runs and complains of nothing, if other hosts advise to recover on such a one.
fn survivor(site: &mut Site) -> Option<usize> {
    let is_advised = site.hosts.iter().any(|host| host.log().contains("--force-survivor` on a member"));
    let is_sound = |host: &mut Host| {
        is_running(host)
            && host.data().join("meta").exists()
            && !host.log().contains(holdfast_chaos_tests_cluster::CONFLICT_ADVICE)
    };
    site.hosts.iter_mut().position(is_sound).filter(|_| is_advised)
}

fn move_metadata_away(host: &mut Host) {
    host.kill();
    if host.data().join("meta").exists() {
        fs::remove_dir_all(host.data().join("meta")).expect("a removal");
    }
}

fn start_without_metadata(host: &mut Host) {
    move_metadata_away(host);
    host.spawn(&[]);
    eventually("it listens", || TcpStream::connect(&host.listen).is_ok());
}

/// Stops all hosts, and starts all but one without their metadata.
fn start_others_without_metadata(site: &mut Site, kept: usize) {
    site.kill_all();
    for (_, host) in site.hosts.iter_mut().enumerate().filter(|(number, _)| *number != kept) {
        start_without_metadata(host);
    }
}

/// Returns false if the command advises to use the backup.
fn recover(site: &mut Site, host: usize, args: &[&str]) -> bool {
    start_others_without_metadata(site, host);
    let config = site.hosts[host].config();
    let attempt = |site: &Site| {
        let (succeeded, text) =
            operate(&site.operator.dir, &[&["recover", "--config", &config], args].concat());
        println!("{text}");
        (succeeded, text)
    };
    let (mut succeeded, mut text) = attempt(site);
    if !succeeded && text.contains("--identity-only") {
        for host in
            site.hosts.iter_mut().filter(|host| text.contains(&format!("Host {} runs with", host.name)))
        {
            host.kill();
            let args = ["recover", "--from-devices", "--identity-only", "--config", &host.config()];
            println!("{}", operate(&site.operator.dir, &args).1);
            start_without_metadata(host);
        }
        (succeeded, text) = attempt(site);
    }
    assert!(succeeded || text.contains("--from-backup"), "the recovery fails without advice");
    if succeeded {
        site.hosts[host].spawn(&[]);
    }
    succeeded
}

fn rejoin(site: &mut Site, number: usize) {
    let host = &mut site.hosts[number];
    move_metadata_away(host);
    let mut order = Value::Null;
    eventually("the host may rejoin", || {
        let (_, text) = operate(&site.operator.dir, &["node", "rejoin", "--meta", &host.name, "--json"]);
        order = serde_json::from_str(&text).unwrap_or_default();
        order["token"].is_string()
    });
    let [member, token] = ["join", "token"].map(|name| order[name].as_str().expect("an option"));
    host.spawn(&["--join", member, "--token", token]);
}

/// Acts until the site is healthy. Returns true if the advice is to restore the backup instead.
///
/// With a `record`, no host may serve an older state meanwhile.
pub fn follow_advice(site: &mut Site, record: Option<&Record>) -> bool {
    let (mut steps, mut since, mut before) = (Vec::new(), Instant::now(), (None, Instant::now()));
    loop {
        record
            .iter()
            .for_each(|record| site.hosts.iter().for_each(|host| record.check_not_outdated(site, host)));
        let text = operate(&site.operator.dir, &["status", "--json"]).1;
        let status: Value = serde_json::from_str(&text).unwrap_or_default();
        let all_serve = site.hosts.iter_mut().all(|host| is_running(host) && host.is_ready());
        let is_complete = all_serve && length(&status["voters"]) == site.hosts.len();
        if is_complete
            && status["healthy"] == true
            && operate(&site.operator.dir, &["backup", "wait", "--timeout", "5s"]).0
        {
            return false;
        }
        let is_diverged = all_serve && status["health"].to_string().contains("recover --from-backup");
        let hosts = site.hosts.iter_mut().enumerate();
        let advice = hosts.filter_map(|(number, host)| advice_of(number, host, &status));
        let advice = advice.min_by_key(|advice| !matches!(advice, Advice::KeepSurvivor(_)));
        let in_conflict = site.hosts.iter().filter(|host| host.log().contains("then restart all")).count();
        let advice = match advice {
            _ if in_conflict > 1 && steps.last() != Some(&Advice::RestartAll) => Some(Advice::RestartAll),
            Some(Advice::RecoverFromDisks) => survivor(site).map(Advice::KeepSurvivor).or(advice),
            _ => advice,
        };
        let advice = advice.or(is_diverged.then_some(Advice::RestoreBackup));

        // People take a while to act, and a starting cluster takes a while to elect a leader.
        if before.0 != advice {
            before = (advice, Instant::now());
        }
        let Some(advice) = advice.filter(|_| before.1.elapsed() > Duration::from_secs(2)) else {
            assert!(
                since.elapsed() < PATIENCE,
                "no health and no advice after {steps:?}: {}",
                status["health"]
            );
            pause(Duration::from_millis(300));
            continue;
        };
        println!("following the advice {advice:?}");
        steps.push(advice);
        assert!(steps.len() <= STEPS_MAX, "the advice does not help: {steps:?}");
        let goes_on = match advice {
            Advice::KeepSurvivor(host) => recover(site, host, &["--force-survivor", "--accept-missing"]),
            Advice::RecoverFromDisks => {
                move_metadata_away(&mut site.hosts[0]);
                recover(site, 0, &["--from-devices"])
            }
            Advice::Rejoin(host) => {
                rejoin(site, host);
                true
            }
            Advice::RestartAll => {
                site.kill_all();
                site.hosts.iter_mut().for_each(|host| host.spawn(&[]));
                true
            }
            Advice::RestoreBackup => {
                let (confirmed, text) = operate(&site.operator.dir, &["backup", "wait", "--timeout", "5s"]);
                assert!(!confirmed, "a site that is behind its backup confirms changes: {text}");
                false
            }
        };
        if !goes_on {
            return true;
        }
        (since, before) = (Instant::now(), (None, Instant::now()));
    }
}
