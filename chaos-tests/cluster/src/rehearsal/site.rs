//! Events of the whole site: its upgrade, new keys, its loss and its restore. The steps are the manual's.

use super::{Year, balanced_client};
use crate::{
    Lab,
    harness::process::{Daemon, pause},
    lab::{command, run, until},
    nemesis::empty,
    outages::settle,
    retention::put,
};
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

const KMS_KEY: &str = "ledger";

/// The recovery key's copy off site, in the lab's directory.
const RECOVERY_KEY: &str = "offsite-recovery.key";

pub fn path_in(lab: &Lab, name: &str) -> String {
    lab.dir.join(name).display().to_string()
}

/// Makes SSE-KMS the default encryption of a bucket.
pub fn encrypt(lab: &Lab, bucket: &str) -> Result<(), String> {
    lab.order(&["kms", "key", "create", KMS_KEY])?;
    let rule = format!(
        "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms\
         </SSEAlgorithm><KMSMasterKeyID>{KMS_KEY}</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule>\
         </ServerSideEncryptionConfiguration>"
    );
    put(&lab.client(0), &format!("/{bucket}"), &[("encryption", "")], &[], rule.as_bytes()).map(drop)
}

/// Starts a backup to a new directory, waits for its first recovery point, and keeps the recovery key off site.
pub fn enable_backup(lab: &Lab, name: &str) -> Result<PathBuf, String> {
    let (target, data) = (path_in(lab, name), lab.hosts[0].server.path("data").display().to_string());
    fs::create_dir(&target).map_err(|error| error.to_string())?;
    lab.command(&["backup", "enable", "--dir", &target, "--data", &data])?;
    lab.order(&["backup", "wait", "--timeout", "5m"])?;
    run("cp", &[&path_in(lab, "operator/recovery.key"), &path_in(lab, RECOVERY_KEY)])?;
    Ok(target.into())
}

/// Runs `holdfast recover` on the backup, with nothing but the key that was kept off site.
pub fn recover(lab: &Lab, backup: &Path, args: &[&str]) -> Result<String, String> {
    let command = recover_args(lab, backup);
    lab.order(&Vec::from_iter(command.iter().map(String::as_str).chain(args.iter().copied())))
}

pub fn recover_args(lab: &Lab, backup: &Path) -> [String; 5] {
    ["recover", "--from-backup", &backup.display().to_string(), "--key", &path_in(lab, RECOVERY_KEY)]
        .map(str::to_owned)
}

pub fn drill(year: &mut Year) -> Result<(), String> {
    recover(&year.lab, &year.backup, &["--drill", "--read-all"])?;
    year.note("a drill reads the whole backup");
    Ok(())
}

/// Runs `holdfast node restart`. The hosts are children of this process, so its command only asks for `restart` through a file.
fn roll(year: &mut Year, restart: impl Fn(&mut Year, usize) -> Result<(), String>) -> Result<(), String> {
    let (request, log) = (path_in(&year.lab, "restart"), year.lab.dir.join("restart.log"));
    let mut rolling = command(&year.lab.program.display().to_string(), None);
    rolling.args([
        "node",
        "restart",
        "--timeout",
        "5m",
        "--operator",
        &path_in(&year.lab, "operator"),
        "--",
        "sh",
        "-c",
    ]);
    rolling.args([r#"echo "$1" >"$0"; while [ -e "$0" ]; do sleep 0.2; done"#, &request, "{}"]);
    let mut rolling = Daemon::spawn(&mut rolling, log.clone()).map_err(|error| error.to_string())?;
    while rolling.check_running().is_ok() {
        let name = fs::read_to_string(&request).unwrap_or_default();
        if let Some(at) = year.lab.hosts.iter().position(|host| name.strip_suffix('\n') == Some(&host.name)) {
            restart(year, at)?;
            fs::remove_file(&request).map_err(|error| error.to_string())?;
        }
        pause(Duration::from_millis(200));
    }
    let said = fs::read_to_string(log).unwrap_or_default();
    match said.contains(&format!("restarted {} hosts", year.lab.hosts.len())) {
        true => Ok(()),
        false => Err(format!("the rolling restart failed: {said}")),
    }
}

/// Upgrades one host at a time, and then the clients, as the upgrade notes say.
pub fn upgrade(year: &mut Year) -> Result<(), String> {
    let version = |lab: &Lab| lab.status().and_then(|status| status["cluster_version"].as_u64());
    let before = version(&year.lab).ok_or("the status has no cluster version")?;
    roll(year, |year, at| {
        year.lab.upgrade(at)?;
        // The old clients must work with each mix of releases.
        year.office.lock().settle().map(drop)
    })?;
    until("the cluster version to rise", || version(&year.lab) > Some(before))?;
    year.note(format!(
        "the hosts go from cluster version {before} to {}",
        version(&year.lab).unwrap_or_default()
    ));
    year.office.lock().computers.iter_mut().try_for_each(|computer| computer.upgrade(&year.hf))?;
    year.note("the clients are upgraded");
    year.scenario(settle)
}

/// Replaces the cluster's keys and an encryption key, and starts the new backup that this needs.
pub fn replace_keys(year: &mut Year) -> Result<(), String> {
    let lab = &year.lab;
    let (access, secret) = lab.hosts[0].server.root_key().map_err(|error| error.to_string())?;
    let stolen = path_in(lab, "stolen-operator");
    run("cp", &["-a", &path_in(lab, "operator"), &stolen])?;
    lab.order(&["cluster", "rotate-keys", "--yes", "--keep", "access-keys"])?;
    lab.order(&["kms", "key", "rotate", KMS_KEY])?;
    if lab.command(&["user", "list", "--operator", &stolen]).is_ok() {
        return Err("the old operator identity still works".to_owned());
    }
    year.revoked.push(("the old root key", balanced_client(lab, &access, &secret)));
    year.note("the cluster's keys and an encryption key are replaced");
    year.backup = enable_backup(&year.lab, "backup-2")?;
    year.note("a new backup has all data");
    Ok(())
}

/// Destroys all hosts, their disks and the operator's identity under load, and restores the backup onto empty ones.
pub fn lose(year: &mut Year) -> Result<(), String> {
    let mut office = year.office.lock();
    office.settle()?;
    let (objects, locked) = {
        let record = year.load.record();
        (record.objects.clone(), record.locked.clone())
    };
    year.lab.order(&["backup", "wait", "--timeout", "3m"])?;
    // A synced folder must upload this again if the backup lacks it.
    let desk = office.position("desk")?;
    office.add_file(desk);
    office.computers[desk].flush()?;
    year.programs.stop();
    (0..year.lab.hosts.len()).for_each(|at| year.lab.kill(at));
    // People go on working in their synced folders.
    office.add_file(desk);
    let restored = year.load.paused(|| {
        let restored = restore(&mut year.lab, &year.backup)?;
        // Only what was acknowledged before the recovery point is promised.
        let mut record = year.load.record();
        (record.objects, record.locked) = (objects, locked);
        year.report.violations.extend(record.verify(&year.lab));
        year.report.count_checked(&record);
        record.histories.clear();
        // The clients move on to other registers every few seconds.
        pause(Duration::from_secs(4));
        Ok::<_, String>(restored)
    })?;
    // In its first run after a restore, the app would keep its old copy of each file that has changed since.
    office.settle()?;
    drop(office);
    year.note("all hosts, disks and the operator's identity are lost");
    year.note(restored);
    finish_restore(|args| year.lab.order(args))?;
    year.note("the disks are refilled");
    year.scenario(|it| it.until_serving())?;
    year.programs.resume(&year.lab)
}

/// The last steps of a restore, with `order` for the new site's operator.
pub fn finish_restore(order: impl Fn(&[&str]) -> Result<String, String>) -> Result<(), String> {
    order(&["backup", "resume-jobs"])?;
    order(&["time", "confirm"])?;
    until("the refill", || {
        let status = order(&["backup", "status", "--json"]).unwrap_or_default();
        serde_json::from_str::<serde_json::Value>(&status).is_ok_and(|it| it["refill"].is_null())
    })
}

/// Starts the restored first host, lets the others join, and waits until every gateway answers.
pub fn start_restored(lab: &mut Lab) -> Result<(), String> {
    lab.start(0)?;
    (1..lab.hosts.len()).try_for_each(|at| lab.join(at))?;
    let answers = |gateway| lab.client(gateway).try_request("HEAD", "/objects-0", &[], &[], b"");
    until("the gateways", || (0..lab.gateways().len()).all(|at| answers(at).is_ok_and(|it| it.status == 200)))
}

/// Returns the line that names the restored time.
fn restore(lab: &mut Lab, backup: &Path) -> Result<String, String> {
    for host in &lab.hosts {
        host.mounts.iter().chain([&host.server.path("data")]).try_for_each(|dir| empty(dir))?;
    }
    fs::remove_dir_all(path_in(lab, "operator")).map_err(|error| error.to_string())?;
    // Without `--force`, the command would wait for two minutes of silence from the old site.
    let output = recover(lab, backup, &["--config", &lab.hosts[0].server.config(), "--force"])?;
    start_restored(lab)?;
    let line = output.lines().find(|line| line.starts_with("Restored to"));
    line.map(|line| line.trim_end_matches(". Next steps:").to_owned())
        .ok_or_else(|| format!("the restore names no time: {output}"))
}
