//! `holdfast backup`: results go to standard output, progress to standard error.

mod args;
mod show;

pub use args::{BackupCommand, EXAMPLES};
pub use show::line;

use crate::units;
use args::{EnableArgs, LimitArgs, RollbackArgs};
use holdfast_gateway_backup::store::Location;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_server_admin::{
    ErrorKind,
    backup::{BackupEnabled, BackupLimitsChange, BackupStatus, DisableBackup, NewBackup, VerifyBackup},
    client::{AdminClient, Fallback, Target, TargetOptions},
    http::local,
};
use holdfast_server_node::system::{SystemError, refuse};
use hyper::Method;
use serde_json::{Value, json};
use std::{
    io::Write,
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
        BackupCommand::Wait { timeout } => return wait(&connect(server)?, json, timeout).await,
        BackupCommand::Status => (connect(server)?.get(STATUS).await?, None),
        BackupCommand::Set(limits) => {
            (connect(server)?.send(Method::PATCH, STATUS, &change(&limits)).await?, None)
        }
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
                return await_verification(&client, json, asked).await;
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
    // The reader of a pipe may have seen enough.
    let _closed =
        if json { writeln!(std::io::stdout(), "{value:#}") } else { writeln!(std::io::stdout(), "{text}") };
}

fn change(limits: &LimitArgs) -> BackupLimitsChange {
    BackupLimitsChange { retention_s: limits.retention.map(|time| time.as_secs()), bytes_per_s: limits.limit }
}

async fn enable(server: TargetOptions, json: bool, args: EnableArgs) -> Result<(), SystemError> {
    let mut target = Target::find(server, Fallback::Identity)?;
    // A server on this computer tests the target itself.
    if let Target::Operator(dir) = &target
        && let Some(data) = dir.parent().filter(|data| local::is_ours(data))
    {
        target = Target::Socket(data.to_owned());
    }
    let EnableArgs { remote, bucket, prefix, dir, limits, force } = args;
    let BackupLimitsChange { retention_s, bytes_per_s } = change(&limits);
    let new = NewBackup { remote, bucket, prefix, dir, retention_s, bytes_per_s, force };
    let enabled: BackupEnabled =
        AdminClient::new(target)?.send(Method::POST, "/v1/backup/enable", &new).await?;
    print(json, &json!(enabled), &show::enabled(&enabled));
    Ok(())
}

/// The status after a pause.
async fn poll(client: &AdminClient) -> Result<BackupStatus, SystemError> {
    let began = Instant::now();
    loop {
        tokio::time::sleep(POLL_PACE).await;
        match client.get(STATUS).await {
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

async fn wait(client: &AdminClient, json: bool, timeout: Duration) -> Result<(), SystemError> {
    let began = Instant::now();
    let mut status: BackupStatus = client.get(STATUS).await?;
    // The log's index decides too, because the clocks of two hosts can differ.
    let (called_ms, index) = (Some(status.now_ms), Some(status.log_index));
    // If this fails, as it does for a read-only administrator, the next regular checkpoint ends the wait.
    let request = client.send::<BackupStatus>(Method::POST, "/v1/backup/checkpoint", &());
    let _ignored = tokio::time::timeout(timeout, request).await;
    while status.recovery_point_ms <= called_ms || status.recovery_point_index < index {
        require_shipping(&status)?;
        let Ok(next) = tokio::time::timeout(timeout.saturating_sub(began.elapsed()), poll(client)).await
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
    let text = format!("the backup has caught up: its recovery point is {}", show::recovery_point(&status));
    print(json, &json!(status), &text);
    Ok(())
}

async fn await_verification(
    client: &AdminClient,
    json: bool,
    mut status: BackupStatus,
) -> Result<(), SystemError> {
    let asked_ms = status.now_ms;
    if status.recovery_point_ms.is_none() {
        eprintln!("the backup has no recovery point yet, so the verification may wait for it");
    }
    while status.verifying {
        status = poll(client).await?;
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
    if show::has_faults(result) { Err(SystemError::Exit(1)) } else { Ok(()) }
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
