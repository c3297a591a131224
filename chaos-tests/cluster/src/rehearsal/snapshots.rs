//! What a hypervisor does to a host. The cluster must go on with the newest history, without an operator.

use super::{Year, balanced_client, create_key};
use crate::{
    Client, Lab,
    harness::process::pause,
    lab::{Role, S3, run, until},
    nemesis::empty,
    outages::settle,
};
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

/// How long clients work after a snapshot, so that it lacks changes.
const WORK: Duration = Duration::from_secs(15);

/// A host's data directory and disks, with their names in a snapshot.
fn parts(lab: &Lab, at: usize) -> impl Iterator<Item = (PathBuf, &Path)> {
    let host = &lab.hosts[at];
    let disks = host.mounts.iter().filter_map(|mount| mount.file_name().map(Path::new));
    disks.chain([Path::new("data")]).map(|name| (host.server.path(name), name))
}

fn copy(from: &Path, to: &Path) -> Result<(), String> {
    run("cp", &["-aT", "--sparse=always", &from.display().to_string(), &to.display().to_string()]).map(drop)
}

/// Copies all parts of a running host at one moment.
fn snapshot(lab: &Lab, at: usize, dir: &Path) -> Result<(), String> {
    fs::create_dir_all(dir).map_err(|error| error.to_string())?;
    lab.signal(at, "STOP");
    let copied = parts(lab, at).try_for_each(|(part, name)| copy(&part, &dir.join(name)));
    lab.signal(at, "CONT");
    copied
}

/// A member goes back with its disks, to a time before a key was revoked.
pub fn revert(year: &mut Year) -> Result<(), String> {
    let (at, saved) = (year.scenario(|it| it.pick(Role::All, None)), year.lab.dir.join("snapshot"));
    let (access, secret) = create_key(&year.lab, "jobs")?;
    let client = Client::with_keys(&format!("{}:{S3}", year.lab.hosts[at].address), &access, &secret);
    let is_accepted = || client.try_request("GET", "/", &[], &[], b"").is_ok_and(|it| it.status == 200);
    until("the host to know a new key", is_accepted)?;
    snapshot(&year.lab, at, &saved)?;
    year.lab.order(&["key", "delete", &access])?;
    pause(WORK);
    year.lab.kill(at);
    parts(&year.lab, at)
        .try_for_each(|(part, name)| empty(&part).and_then(|()| copy(&saved.join(name), &part)))?;
    year.lab.start(at)?;
    year.note(format!("{} goes back to a snapshot, with its disks", year.lab.hosts[at].name));
    let mut was_accepted = false;
    until("the host to serve", || {
        let is_ready = year.lab.hosts[at].server.is_ready();
        was_accepted |= is_accepted();
        is_ready
    })?;
    if was_accepted {
        return Err("the reverted host accepted a key that was revoked after the snapshot".to_owned());
    }
    year.revoked
        .push(("a key that was revoked after a snapshot", balanced_client(&year.lab, &access, &secret)));
    fs::remove_dir_all(saved).map_err(|error| error.to_string())?;
    year.scenario(settle)
}

/// A copy of a member starts beside it. The copy must stop, and the original must go on.
pub fn clone(year: &mut Year) -> Result<(), String> {
    let at = year.scenario(|it| it.pick(Role::All, None));
    let mut twin = year.lab.twin(at)?;
    snapshot(&year.lab, at, &twin.dir)?;
    pause(WORK);
    twin.spawn(&[])
        .and_then(|()| twin.wait_for("the clone to be noticed", |twin| twin.log().contains("runs twice")))
        .map_err(|error| error.to_string())?;
    year.scenario(|it| it.until_serving())?;
    if twin.is_ready() {
        return Err(format!("the clone has served\n{}", twin.log_tail()));
    }
    twin.kill();
    year.note(format!("a clone of {} starts, and stops by itself", twin.name));
    fs::remove_dir_all(&twin.dir).map_err(|error| error.to_string())
}
