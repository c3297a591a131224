//! `holdfast backup`: results go to standard output, progress to standard error.

mod args;
mod hand_over;
mod restore;
mod show;

pub use args::{BackupCommand, EXAMPLES};
pub use show::line;

use crate::units;
use args::{EnableArgs, LimitArgs, RollbackArgs};
use holdfast_gateway_backup::store::Location;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_server_admin::{
    ErrorKind,
    backup::{
        BackupEnabled, BackupLimitsChange, BackupStatus, ClearBackupHistory, DisableBackup, NewBackup,
        VerifyBackup,
    },
    client::{AdminClient, Fallback, Target, TargetOptions},
    http::local,
};
use holdfast_server_node::system::{SystemError, refuse};
use hyper::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const STATUS: &str = "/v1/backup";

const POLL_PACE: Duration = Duration::from_millis(200);

/// A command that waits outlasts an outage of this length, such as an election or a restart.
const OUTAGE_MAX: Duration = Duration::from_secs(60);

/// # Errors
/// If the server or the target cannot be reached or refuses, a wait ends without its result, or a verification finds faults.
pub async fn run(server: TargetOptions, json: bool, command: BackupCommand) -> Result<(), SystemError> {
    let (status, message): (BackupStatus, Option<&str>) = match command {
        BackupCommand::Enable(args) => return enable(server, json, args).await,
        BackupCommand::Rollback(args) => return roll_back(json, args).await,
        BackupCommand::Wait { timeout } => {
            let status = catch_up(&connect(server)?, timeout).await?;
            let text =
                format!("the backup has caught up: its recovery point is {}", show::recovery_point(&status));
            print(json, &json!(status), &text);
            return Ok(());
        }
        BackupCommand::HandOver { cancel: false, timeout } => (
            hand_over::begin(&connect(server)?, timeout).await?,
            Some(
                "this site refuses all changes, and the backup has every earlier one. Now run \"holdfast recover --from-backup\" \
                 at the other site, or \"holdfast backup hand-over --cancel\" here",
            ),
        ),
        BackupCommand::HandOver { cancel: true, timeout } => {
            (hand_over::cancel(&connect(server)?, timeout).await?, Some("this site accepts changes"))
        }
        BackupCommand::Status => (connect(server)?.get(STATUS).await?, None),
        BackupCommand::Ls { path, time } => {
            return restore::list(&connect_to_member(server)?, json, path, time).await;
        }
        BackupCommand::Restore(args) => return restore::start(&connect_to_member(server)?, json, args).await,
        BackupCommand::Restores { stop, resume } => {
            return restore::manage(&connect(server)?, json, stop, resume).await;
        }
        BackupCommand::Set { limits, now, drill_every } => {
            let change = BackupLimitsChange { now, drill_every_s: drill_every, ..change(&limits) };
            let status = connect(server)?.send(Method::PATCH, STATUS, &change).await?;
            if now {
                eprintln!("{} expire now, and are deleted permanently", show::expiring_times(&status));
            }
            (status, None)
        }
        BackupCommand::Acknowledge => {
            (connect(server)?.send(Method::POST, "/v1/backup/acknowledge", &()).await?, None)
        }
        BackupCommand::ClearHistory { force } => (
            connect_to_member(server)?
                .send(Method::POST, "/v1/backup/clear-history", &ClearBackupHistory { force })
                .await?,
            Some(
                "the history is being deleted; \"holdfast backup wait\" returns when there is a recovery point again",
            ),
        ),
        BackupCommand::Disable { force } => (
            connect(server)?.send(Method::POST, "/v1/backup/disable", &DisableBackup { force }).await?,
            Some("the backup is off; its target keeps its objects"),
        ),
        BackupCommand::ResumeJobs { force } => (
            connect(server)?
                .send(Method::POST, &format!("/v1/backup/resume-jobs?force={force}"), &())
                .await?,
            Some("lifecycle rules, events, replication and mail are running"),
        ),
        BackupCommand::Verify { all, no_wait } => {
            let client = connect(server)?;
            let asked = client.send(Method::POST, "/v1/backup/verify", &VerifyBackup { all }).await?;
            if !no_wait {
                return await_verification(&client, json, all, asked).await;
            }
            (asked, Some("the verification is requested; \"holdfast backup status\" will show its result"))
        }
    };
    print(json, &json!(status), &message.map_or_else(|| show::status(&status), str::to_owned));
    Ok(())
}

fn connect(server: TargetOptions) -> Result<AdminClient, SystemError> {
    Ok(AdminClient::new(Target::find(server, Fallback::Identity)?)?)
}

fn print(json: bool, value: &Value, text: &str) {
    crate::operator::print_line(if json { format!("{value:#}") } else { text.to_owned() });
}

fn change(limits: &LimitArgs) -> BackupLimitsChange {
    BackupLimitsChange {
        retention_s: limits.retention.map(|time| time.as_secs()),
        bytes_per_s: limits.limit,
        ..BackupLimitsChange::default()
    }
}

/// Prefers a server on this computer, which reaches the backup's target itself.
fn connect_to_member(server: TargetOptions) -> Result<AdminClient, SystemError> {
    let mut target = Target::find(server, Fallback::Identity)?;
    if let Target::Operator(dir) = &target
        && let Some(data) = dir.parent().filter(|data| local::is_ours(data))
    {
        target = Target::Socket(data.to_owned());
    }
    Ok(AdminClient::new(target)?)
}

async fn enable(server: TargetOptions, json: bool, args: EnableArgs) -> Result<(), SystemError> {
    let EnableArgs { remote, bucket, prefix, dir, limits, force } = args;
    let BackupLimitsChange { retention_s, bytes_per_s, .. } = change(&limits);
    let new = NewBackup { remote, bucket, prefix, dir, retention_s, bytes_per_s, force };
    let enabled: BackupEnabled =
        connect_to_member(server)?.send(Method::POST, "/v1/backup/enable", &new).await?;
    print(json, &json!(enabled), &show::enabled(&enabled));
    Ok(())
}

/// The answer of a route after a pause.
async fn poll<T: DeserializeOwned>(client: &AdminClient, route: &str) -> Result<T, SystemError> {
    let began = Instant::now();
    loop {
        tokio::time::sleep(POLL_PACE).await;
        match client.get(route).await {
            Err(error) if error.kind() == ErrorKind::Unavailable && began.elapsed() < OUTAGE_MAX => {}
            result => return Ok(result?),
        }
    }
}

fn require_shipping(status: &BackupStatus) -> Result<(), SystemError> {
    if status.state.ships() {
        return Ok(());
    }
    refuse(format!("this cluster writes no backup (state: {})", status.state.name()))
}

/// The log position that each partition had when it first answered. A checkpoint's own entry follows its mark, so a
/// checkpoint that includes this position was written later.
struct Goal {
    called_ms: u64,
    indexes: BTreeMap<u8, u64>,
}

impl Goal {
    fn is_reached(&mut self, status: &BackupStatus) -> bool {
        // A server of an older release has only a time for its other partitions.
        let mut is_reached = !status.partitions.is_empty() || status.recovery_point_ms > Some(self.called_ms);
        for position in &status.partitions {
            let wanted = *self.indexes.entry(position.partition).or_insert(position.log_index);
            is_reached &= position.recovery_point_index >= Some(wanted);
        }
        is_reached && status.recovery_point_index >= self.indexes.get(&0).copied()
    }
}

/// Waits until the backup has all changes so far.
async fn catch_up(client: &AdminClient, timeout: Duration) -> Result<BackupStatus, SystemError> {
    let began = Instant::now();
    let mut status: BackupStatus = client.get(STATUS).await?;
    let mut goal = Goal { called_ms: status.now_ms, indexes: BTreeMap::from([(0, status.log_index)]) };
    // If this fails, as it does for a read-only administrator, the next regular checkpoint ends the wait.
    let request = client.send::<BackupStatus>(Method::POST, "/v1/backup/checkpoint", &());
    let _ignored = tokio::time::timeout(timeout, request).await;
    while !goal.is_reached(&status) {
        require_shipping(&status)?;
        let Ok(next) =
            tokio::time::timeout(timeout.saturating_sub(began.elapsed()), poll(client, STATUS)).await
        else {
            let problem =
                status.problem.as_ref().map(|problem| format!("; {}", problem.text)).unwrap_or_default();
            let timeout = humantime::format_duration(timeout);
            return refuse(format!(
                "the backup did not catch up within {timeout}: {}{problem}",
                line(&status)
            ));
        };
        status = next?;
    }
    Ok(status)
}

async fn await_verification(
    client: &AdminClient,
    json: bool,
    drills: bool,
    mut status: BackupStatus,
) -> Result<(), SystemError> {
    let asked_ms = status.now_ms;
    if status.recovery_point_ms.is_none() {
        eprintln!("the backup has no recovery point yet, so the verification may wait for it");
    }
    while status.verifying {
        status = poll(client, STATUS).await?;
        require_shipping(&status)?;
        let problem =
            status.problem.as_ref().filter(|problem| problem.lasting || problem.reported_ms >= asked_ms);
        if let Some(problem) = problem.filter(|_| status.verifying) {
            return refuse(format!(
                "the backup is failing: {}. The verification stays requested, and \"holdfast backup status\" will show its \
                 result",
                problem.text
            ));
        }
    }
    let Some(result) = &status.verification else {
        return refuse(
            "the backup was started again before the verification ended: see \"holdfast backup status\"",
        );
    };
    print(json, &json!(status), &format!("verified {}", show::verification(result)));
    if !result.ok {
        eprintln!(
            "the cluster uploads these objects again if it still has them: verify again when nothing is waiting"
        );
    }
    if show::has_faults(result) {
        return Err(SystemError::Exit(1));
    }
    let fault = status.drill.and_then(|drill| drill.fault).filter(|_| drills);
    fault.map_or(Ok(()), |fault| refuse(format!("the metadata was not replayed: {fault}")))
}

async fn roll_back(json: bool, args: RollbackArgs) -> Result<(), SystemError> {
    let RollbackArgs { url, to, region, dry_run } = args;
    if to > unix_ms() {
        return refuse(format!("{} is in the future: give a time in UTC", units::time(to)));
    }
    let location = Location::parse(&url, region.as_deref()).or_else(|error| refuse(error.to_string()))?;
    let done = location.roll_back(to, dry_run).await.or_else(|error| refuse(error.to_string()))?;
    let (restored, hidden, unchanged) = (done.restored, done.hidden, done.unchanged);
    let text = format!(
        "{} to {}: {restored} objects restored, {hidden} later objects hidden, {unchanged} unchanged",
        if dry_run { "dry run of a rollback" } else { "rolled back" },
        units::time(to)
    );
    let value = json!({ "to_ms": to, "dry_run": dry_run, "restored": restored, "hidden": hidden, "unchanged": unchanged });
    print(json, &value, &text);
    Ok(())
}
