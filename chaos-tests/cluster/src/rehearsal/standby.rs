//! A planned move to a standby on one host, and back onto the old disks. The steps are the manual's, and nothing may be lost.

use super::{
    Year, check_access,
    site::{finish_restore, recover, recover_args, start_restored},
};
use crate::{
    Client, Lab,
    harness::{Host, process::Daemon},
    lab::{METRICS, S3, SYNC, WEB, command, until},
    outages::settle,
    retention::LIFECYCLE_DAY,
};
use std::{fs, path::Path};

/// Enough for the pool's profile.
const DISKS: usize = 12;

const HAND_OVER: [&str; 4] = ["backup", "hand-over", "--timeout", "5m"];

pub fn move_there_and_back(year: &mut Year) -> Result<(), String> {
    let (address, mut standby) =
        (year.lab.standby_address(), Host::new(&year.lab.program, &year.lab.dir, "standby"));
    let ports = [("s3", S3), ("metrics", METRICS), ("sync", SYNC), ("web", WEB)];
    let mut settings = ports.map(|(key, port)| format!("{key} = '{address}:{port}'\n")).concat();
    settings += &format!("lifecycle_day = {LIFECYCLE_DAY}\n");
    standby.configure(&settings, &standby.dir, DISKS).map_err(|error| error.to_string())?;
    follow(&year.lab, &year.backup, &standby)?;
    let data = standby.path("data").display().to_string();
    // This load goes to the main site's gateways. The programs and the people follow the load balancer.
    year.load.paused(|| {
        year.lab.order(&HAND_OVER)?;
        restore_without_loss(
            &year.lab,
            &year.backup,
            &["--config", &standby.config(), "--domain", "device"],
        )?;
        check_refuses_writes(&year.lab.client(0))?;
        (0..year.lab.hosts.len()).for_each(|at| year.lab.stop(at));
        standby.start().map_err(|error| error.to_string())?;
        let order = |args: &[&str]| year.lab.command(&[args, &["--data", &data]].concat());
        finish_restore(order)?;
        let mut office = year.office.lock();
        (0..office.computers.len()).for_each(|at| office.work(at));
        office.settle()?;
        drop(office);
        check_access(&year.revoked, year.restricted.as_ref())?;

        order(&HAND_OVER)?;
        let config = year.lab.hosts[0].server.config();
        restore_without_loss(
            &year.lab,
            &year.backup,
            &["--config", &config, "--domain", "node", "--keep-disks"],
        )?;
        for host in &year.lab.hosts[1..] {
            let meta = host.server.path("data/meta");
            (if meta.exists() { fs::remove_dir_all(meta) } else { Ok(()) })
                .and_then(|()| fs::remove_file(host.server.path("data/identity.toml")))
                .map_err(|error| error.to_string())?;
        }
        check_refuses_writes(&Client::with_keys(
            &format!("{address}:{S3}"),
            &year.lab.key.0,
            &year.lab.key.1,
        ))?;
        standby.stop().map_err(|error| error.to_string())?;
        start_restored(&mut year.lab)
    })?;
    year.note("the site moves to a standby on one host, serves there, and comes back onto its old disks");
    finish_restore(|args| year.lab.order(args))?;
    year.scenario(settle)
}

/// Runs the standby until it has caught up.
fn follow(lab: &Lab, backup: &Path, standby: &Host) -> Result<(), String> {
    let (mut following, log) =
        (command(&lab.program.display().to_string(), None), standby.path("follow.log"));
    following.args(recover_args(lab, backup)).args(["--config", &standby.config(), "--follow"]);
    let following = Daemon::spawn(&mut following, log.clone()).map_err(|error| error.to_string())?;
    let said = || fs::read_to_string(&log).unwrap_or_default();
    until("the standby to catch up", || said().contains("has caught up"))
        .map_err(|it| format!("{it}: {}", said()))?;
    following.stop().map(drop).map_err(|error| error.to_string())
}

fn restore_without_loss(lab: &Lab, backup: &Path, args: &[&str]) -> Result<(), String> {
    match recover(lab, backup, args)? {
        output if output.contains("no change was lost") => Ok(()),
        output => Err(format!("the restore after a hand-over may have lost changes: {output}")),
    }
}

/// Only one site may write.
fn check_refuses_writes(former: &Client) -> Result<(), String> {
    match former.try_request("PUT", "/objects-0/late", &[], &[], b"text").map(|response| response.status) {
        Ok(503) => Ok(()),
        other => Err(format!("a site that has handed over must refuse writes, but answered {other:?}")),
    }
}
