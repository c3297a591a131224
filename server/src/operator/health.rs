//! `holdfast status`, `ok-to-stop`, `what-if`, `maintenance`, `object damaged` and `usage`.

use super::{
    Operator,
    show::{rows_of, say},
};
use crate::args::{HealthCommand, MaintenanceCommand, ObjectCommand};
use holdfast_core::text::in_one_line;
use holdfast_meta_raft_server::RemoteMeta;
use holdfast_server_admin::{Cluster, system::SystemError};
use holdfast_server_config::host_identity::HostIdentity;
use holdfast_server_health::{
    Health, Level,
    impact::Impact,
    model::Status,
    quorum::{self, Outage},
};
use serde::Serialize;
use std::path::Path;

/// Reasons with one code that `status` prints. `--json` has all.
const SHOWN_PER_CODE: usize = 8;

fn say_json(value: &impl Serialize) {
    say(format!("{:#}", serde_json::to_value(value).unwrap_or_default()));
}

/// `holdfast status`. Unlike other commands, it also answers without a quorum.
pub(super) async fn status(
    dir: &Path,
    identity: HostIdentity,
    meta: RemoteMeta,
    json: bool,
    check: bool,
) -> Result<(), SystemError> {
    let look = async {
        let cluster = Cluster::look(meta, identity.cluster.clone()).await?;
        let status = cluster.status().await?;
        Ok::<_, SystemError>((cluster, status))
    };
    let outage = match quorum::unless_lost(&identity.tls()?, &identity.members, look).await {
        Ok(Ok((cluster, status))) => {
            let operator = Operator { identity, cluster, json };
            operator.keep_members(dir).await?;
            operator.show_status(&status);
            return match status.health.level {
                level if check && level != Level::Ok => Err(SystemError::Exit(level as u8)),
                Level::Ok | Level::Warning | Level::Critical => Ok(()),
            };
        }
        Ok(Err(error)) => Outage::other(&error),
        Err(outage) => *outage,
    };
    let health = Health::of(vec![outage.reason]);
    if json {
        say_json(&Status {
            cluster: identity.cluster,
            problems: health.problems(),
            health,
            voters: outage.heartbeats.voters,
            learners: outage.heartbeats.learners,
            members_down: outage.members_down,
            ..Status::default()
        });
    } else {
        say(format!("cluster   {}", identity.cluster));
        print_health(&health);
    }
    Err(SystemError::Exit(if check { Level::Critical as u8 } else { 1 }))
}

pub(super) fn print_health(health: &Health) {
    say(format!("health    {}", health.level.name()));
    for reasons in health.reasons.chunk_by(|a, b| a.code == b.code) {
        let shown = &reasons[..reasons.len().min(SHOWN_PER_CODE)];
        for (index, reason) in shown.iter().enumerate() {
            let (label, level) =
                if reason.advisory { ("advice", "") } else { ("health", reason.level.name()) };
            let tag = format!("{level} {}", reason.code.name());
            say(format!("{label}    [{}] {}", tag.trim_start(), in_one_line(&reason.message)));
            if shown.get(index + 1).is_none_or(|next| next.action != reason.action) {
                say(format!("            next: {}", in_one_line(&reason.action)));
            }
        }
        if reasons.len() > shown.len() {
            say(format!("          and {} more of this kind: see --json", reasons.len() - shown.len()));
        }
    }
}

impl Operator {
    pub(super) async fn health_command(&self, command: HealthCommand) -> Result<(), SystemError> {
        let cluster = &self.cluster;
        match command {
            HealthCommand::OkToStop { host } => {
                let impact = cluster.ok_to_stop(&host).await?;
                if !self.json {
                    say(format!(
                        "{} is {}ok to stop",
                        in_one_line(&host),
                        if impact.ok { "" } else { "NOT " }
                    ));
                }
                self.show_impact(&impact);
                if !impact.ok {
                    return Err(SystemError::Exit(1));
                }
            }
            HealthCommand::WhatIf { lose } => self.show_impact(&cluster.what_if(&lose).await?),
            HealthCommand::Maintenance(MaintenanceCommand::Start { host, duration, reason }) => {
                self.said(cluster.start_maintenance(&host, duration, reason.unwrap_or_default()).await?)?;
            }
            HealthCommand::Maintenance(MaintenanceCommand::Stop { host }) => {
                self.said(cluster.stop_maintenance(&host).await?)?;
            }
            HealthCommand::Maintenance(MaintenanceCommand::List) => {
                self.print(&["host", "until", "up", "reason"], rows_of(&cluster.maintenance().await?));
            }
            HealthCommand::Object(ObjectCommand::Damaged { bucket, page }) => {
                let mut found =
                    cluster.damaged_objects(bucket.as_deref(), page.after.as_deref(), page.limit).await?;
                while found.objects.is_empty() && found.next.is_some() {
                    found =
                        cluster.damaged_objects(bucket.as_deref(), found.next.as_deref(), page.limit).await?;
                }
                if found.objects.is_empty() && !self.json {
                    say("no damaged objects found");
                    return Ok(());
                }
                let columns = ["bucket", "key", "version_id", "latest", "state", "size", "unreadable_bytes"];
                self.show_page(&found, &columns, &found.objects, found.next.as_deref());
            }
            HealthCommand::Usage(page) => {
                let found = cluster.bucket_usage(page.after, page.limit).await?;
                let columns = ["bucket", "objects", "size", "uploads"];
                self.show_page(&found, &columns, &found.buckets, found.next.as_deref());
            }
        }
        Ok(())
    }

    fn show_page(
        &self,
        page: &impl Serialize,
        columns: &[&str],
        rows: &[impl Serialize],
        next: Option<&str>,
    ) {
        if self.json {
            return say_json(page);
        }
        self.print(columns, rows_of(rows));
        if let Some(next) = next {
            say(format!("\nThis list is not complete. Continue with --after {next}"));
        }
    }

    fn show_impact(&self, impact: &Impact) {
        if self.json {
            return say_json(impact);
        }
        let hosts = impact.hosts.iter().map(|host| in_one_line(host));
        let lost: Vec<String> = hosts.chain(impact.devices.iter().map(|id| format!("device {id}"))).collect();
        say(format!("without   {}", lost.join(", ")));
        say(format!("quorum    {}", if impact.quorum { "holds" } else { "is lost" }));
        say(format!("reads     {}", if impact.reads { "continue" } else { "fail" }));
        say(format!("writes    {}", if impact.writes { "continue" } else { "fail" }));
        say(format!("groups    {}", impact.groups));
        for reason in &impact.reasons {
            say(format!("because   [{}] {}", reason.code.name(), in_one_line(&reason.message)));
        }
    }
}
