//! Tables for people, JSON for programs.

use super::Connection;
use crate::{backup, units};
use bytesize::ByteSize;
use comfy_table::{Table, presets};
use holdfast_core::text::in_one_line;
use holdfast_server_admin::overview::Overview;
use holdfast_server_health::model::{GroupDetail, Plan, Pool, Status};
use holdfast_server_node::system::SystemError;
use serde::Serialize;
use serde_json::{Value, json};
use std::{fmt::Display, io::Write};

/// Prints a line. Returns false if the reader of a pipe has gone. Any other failure ends the process, because the line may
/// hold a secret that is shown only once.
pub fn print_line(line: impl Display) -> bool {
    match writeln!(std::io::stdout(), "{line}") {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            eprintln!("holdfast: the command has run, but its output cannot be written: {error}");
            std::process::exit(1);
        }
        result => result.is_ok(),
    }
}

/// Prints a line. The reader of a pipe may have seen enough, which ends the command.
pub fn say(line: impl Display) {
    if !print_line(line) {
        std::process::exit(0);
    }
}

pub(super) fn say_json(value: &impl Serialize) {
    say(format!("{:#}", serde_json::to_value(value).unwrap_or_default()));
}

pub(super) fn rows_of<T: Serialize>(rows: &[T]) -> Vec<Value> {
    rows.iter().map(|row| serde_json::to_value(row).unwrap_or_default()).collect()
}

/// Prints a table: a line for each object of `rows`, a column for each of `columns`.
fn table(columns: &[&str], rows: &[Value]) {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(columns.iter().map(|column| column.to_uppercase()));
    for row in rows {
        table.add_row(columns.iter().map(|column| {
            match &row[*column] {
                // Names come from users, so control characters must not reach the terminal.
                Value::String(text) => in_one_line(text),
                Value::Null => "-".to_owned(),
                Value::Array(list) => list
                    .iter()
                    .map(|item| item.as_str().map_or_else(|| item.to_string(), in_one_line))
                    .collect::<Vec<_>>()
                    .join(" "),
                Value::Bool(yes) => if *yes { "yes" } else { "no" }.to_owned(),
                Value::Number(_) | Value::Object(_) => row[*column].to_string(),
            }
        }));
    }
    say(format!("{table}"));
}

/// Prints rows as they are.
pub fn show_rows(columns: &[&str], rows: &[Value]) {
    table(columns, rows);
}

/// Prints rows with readable sizes, durations and times.
pub fn show_with_units(columns: &[&str], mut rows: Vec<Value>) {
    let columns = units::format_columns(columns, &mut rows);
    table(&columns, &rows);
}

pub const DEVICES: [&str; 13] = [
    "device", "host", "place", "duty", "up", "empty", "groups", "leaving", "live", "free", "scrubbed",
    "path", "faults",
];
pub const JOBS: [&str; 6] = ["job", "state", "left", "left_bytes", "bytes_per_s", "estimate_s"];
pub const GROUPS: [&str; 6] = ["group", "epoch", "devices", "from", "down", "state"];

impl Connection {
    pub fn print(&self, columns: &[&str], rows: Vec<Value>) {
        if self.json {
            say(format!("{:#}", Value::Array(rows)));
        } else {
            show_with_units(columns, rows);
        }
    }

    /// Prints a single value: alone for people, and as the field `name` in JSON.
    pub(super) fn print_field(&self, name: &str, value: &str) {
        if self.json { say(json!({ name: value })) } else { say(value) }
    }

    /// Prints the list at `path`.
    pub(super) async fn list(&self, path: &str, columns: &[&str]) -> Result<(), SystemError> {
        self.print(columns, self.client.get(path).await?);
        Ok(())
    }

    pub async fn pools(&self) -> Result<(), SystemError> {
        let columns = [
            "pool",
            "class",
            "on",
            "devices",
            "profile",
            "domain",
            "groups",
            "survives",
            "hosts_may_be_down",
        ];
        let pools: Vec<Pool> = self.client.get("/v1/pools").await?;
        self.print(&columns, rows_of(&pools));
        for pool in pools.iter().filter(|_| !self.json) {
            let Some(change) = &pool.change else { continue };
            say(format!(
                "pool {} is being rewritten from {}: {} of {} groups left, {}{} in {} packs{}",
                pool.pool,
                change.from.join(" and "),
                change.groups_left,
                change.groups,
                if change.truncated { "at least " } else { "" },
                ByteSize(change.bytes_left),
                change.packs_left,
                change.waits_for.as_ref().map(|what| format!("; waiting for {what}")).unwrap_or_default()
            ));
        }
        Ok(())
    }

    pub async fn group(&self, id: u32) -> Result<(), SystemError> {
        let group: GroupDetail = self.client.get(&format!("/v1/groups/{id}")).await?;
        if self.json {
            say_json(&group);
            return Ok(());
        }
        self.print(&GROUPS, rows_of(&[&group.group]));
        say(format!(
            "\n{} packs, {} still to be moved, {} lack shards; {} of live data in {}\n",
            group.packs,
            group.left_behind,
            group.degraded,
            ByteSize(group.live),
            ByteSize(group.data)
        ));
        self.print(&["shard", "device", "place", "duty", "up"], rows_of(&group.shards));
        Ok(())
    }

    /// What the planner would change now, and why.
    pub async fn plan(&self) -> Result<(), SystemError> {
        let plan: Plan = self.client.get("/v1/plan").await?;
        if self.json {
            say_json(&plan);
            return Ok(());
        }
        if plan.changes.is_empty() && plan.stuck.is_empty() {
            say("no placement changes are planned");
        }
        plan.changes.iter().for_each(|change| say(format!("group {}: {}", change.group, change.reason)));
        plan.stuck.iter().for_each(say);
        Ok(())
    }

    /// The cluster's health in one screen.
    pub(super) fn show_status(&self, overview: &Overview, search: Option<String>, details: bool) {
        let status = &overview.status;
        if self.json {
            return say_json(status);
        }
        if !status.cluster.is_empty() {
            say(format!("cluster   {}", status.cluster));
        }
        super::health::print_health(&status.health, details);
        if !overview.metadata_available {
            return;
        }
        Self::summary(overview);
        if details {
            Self::redundancy(status);
        }
        if let Some(line) = search {
            say(format!("search    {line}"));
        }
        say("");
        let jobs: Vec<_> = status.jobs.iter().filter(|job| job.state != "idle").collect();
        if !jobs.is_empty() {
            self.print(&JOBS, rows_of(&jobs));
            say("");
        }
        let columns = ["place", "device", "host", "duty", "up", "groups", "leaving", "live", "free"];
        self.print(&columns, rows_of(&status.devices));
    }

    fn redundancy(status: &Status) {
        say(format!("groups    {}", status.groups));
        match (status.worst_spare, status.unreadable_packs) {
            (None, _) if status.groups.degraded + status.groups.at_risk + status.groups.unreadable > 0 => {
                say(
                    "packs     all were written in full, but some shards may be on devices that are down or out",
                )
            }
            (None, _) => say("packs     all complete"),
            (Some(spare), 0) => say(format!(
                "packs     {} lack shards; the worst can lose {spare} more",
                status.degraded_packs
            )),
            (Some(_), unreadable) => {
                say(format!("packs     {} lack shards; {unreadable} cannot be read", status.degraded_packs))
            }
        }
        if let Some(line) = &status.durability {
            say(format!("durable   {line}"));
        }
    }

    fn summary(overview: &Overview) {
        let status = &overview.status;
        say(format!(
            "members   {} voters, {} up, leader {}{}",
            status.voters.len(),
            status.voters.len() - status.members_down,
            overview.leader.clone().unwrap_or_else(|| status.leader.to_string()),
            match status.learners.len() {
                0 => String::new(),
                learners => format!(", {learners} more without a vote"),
            }
        ));
        match &overview.pool {
            Some(pool) => {
                say(format!("pool      {} over {}s: survives {}", pool.profile, pool.domain, pool.survives))
            }
            None => say("pool      none yet: create one with \"holdfast pool create\""),
        }
        match status.hosts_may_be_down {
            None => {}
            Some(0) => say(
                "hosts     requests could fail if a further host went down: see \"holdfast ok-to-stop HOST\"",
            ),
            Some(hosts) => say(format!("hosts     any {hosts} of those that are up may go down")),
        }
        let capacity = &status.capacity;
        let [stored, free, total] =
            [capacity.raw_stored, capacity.raw_free, capacity.raw_total].map(ByteSize);
        say(format!("capacity  raw: {stored} stored, {free} free of {total}"));
        for pool in &capacity.pools {
            let (free, total) = (ByteSize(pool.usable_free), ByteSize(pool.usable_total));
            let room = match pool.usable_total {
                0 => "unknown while devices are missing".to_owned(),
                _ => format!("{free} free of {total}"),
            };
            say(format!("          usable in pool {}: {room}", pool.pool));
        }
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
        let lag = now.map_or(0, |now| now.as_millis() as u64).saturating_sub(status.archived_until_ms);
        say(match status.archived_until_ms {
            0 => "archive   the metadata is not archived yet".to_owned(),
            _ => format!("archive   the metadata is archived up to {:.1} s ago", lag as f64 / 1000.0),
        });
        say(format!("backup    {}", backup::line(&status.backup)));
    }
}
