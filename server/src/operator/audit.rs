//! `holdfast audit`, and the audit log entries of the operator's own commands.

use super::{
    show::{say, show_rows},
    users::{Reach, encoded},
};
use crate::args::{Args, AuditCommand};
use clap::{CommandFactory, parser::ValueSource};
use holdfast_meta_raft_server::{
    Meta,
    audit_log::{Action, OPERATOR, details_text},
};
use holdfast_server_admin::{
    audit::{AuditPageShown, AuditRetentionChange, Origin},
    system::SystemError,
};
use hyper::Method;
use serde_json::json;
use std::time::Duration;

/// The last words of the commands that only read. Every other command is recorded.
const READ_ONLY: &[&str] =
    &["damaged", "durability", "list", "members", "ok-to-stop", "plan", "show", "status", "usage", "what-if"];

/// The operator who runs this process. The metadata leader fills in the address.
pub fn origin() -> Origin {
    let login = ["SUDO_USER", "USER"].iter().find_map(|name| std::env::var(name).ok());
    let actor = login.map_or_else(|| OPERATOR.to_owned(), |login| format!("{OPERATOR}:{login}"));
    Origin { actor, source: String::new() }
}

/// Runs the operator command of this process, and records it.
pub async fn record(
    meta: Meta,
    work: impl Future<Output = Result<(), SystemError>>,
) -> Result<(), SystemError> {
    match command_line_action() {
        Some(action) => meta.audited(action, work, ToString::to_string).await?,
        None => work.await,
    }
}

/// The subcommands and arguments of this process; `None` if the command only reads.
fn command_line_action() -> Option<Action> {
    let (root, matches) = (Args::command(), Args::command().try_get_matches().ok()?);
    let (mut command, mut matches, mut words) = (&root, &matches, Vec::new());
    while let Some((word, inner)) = matches.subcommand() {
        (command, matches) = (command.find_subcommand(word)?, inner);
        words.push(word);
    }
    if READ_ONLY.contains(words.last()?) {
        return None;
    }
    let mut action = origin().action(&words.join("."));
    // Arguments that hide their environment values are secrets.
    for argument in command.get_arguments().filter(|argument| !argument.is_hide_env_values_set()) {
        let name = argument.get_id().as_str();
        if matches.value_source(name) == Some(ValueSource::CommandLine) {
            let values = matches.get_raw(name).into_iter().flatten().map(|value| value.to_string_lossy());
            action = action.with(name, values.collect::<Vec<_>>().join(","));
        }
    }
    Some(action)
}

pub(super) async fn run(reach: &Reach, json: bool, command: AuditCommand) -> Result<(), SystemError> {
    match command {
        AuditCommand::List { since, until, actor, action, limit, before } => {
            let number = |value: Option<u64>| value.map(|value| value.to_string());
            let filters = [
                ("since_ms", number(since)),
                ("until_ms", number(until)),
                ("actor", actor),
                ("action", action),
            ];
            let query = |(name, value): (&str, Option<String>)| Some(format!("&{name}={}", encoded(&value?)));
            let filters: String = filters.into_iter().filter_map(query).collect();
            let page = read(reach, &filters, before, limit as usize).await?;
            if json { say(json!(page)) } else { print(&page) }
        }
        AuditCommand::Retention { max_age, max_entries } => {
            let method = if max_age.is_some() || max_entries.is_some() { Method::PATCH } else { Method::GET };
            let change =
                AuditRetentionChange { max_age_seconds: max_age.map(|age| age.as_secs()), max_entries };
            let mut answer = reach.send(method, "/v1/audit/retention", &change).await?;
            if json {
                say(answer);
                return Ok(());
            }
            let (seconds, day) = (answer["max_age_seconds"].as_u64().unwrap_or_default(), 24 * 60 * 60);
            answer["max_age"] = match seconds % day {
                0 => format!("{}d", seconds / day),
                _ => humantime::format_duration(Duration::from_secs(seconds)).to_string(),
            }
            .into();
            show_rows(&["max_age", "max_entries", "entries"], &[answer]);
        }
    }
    Ok(())
}

/// Reads pages until there are `limit` entries or the log ends.
async fn read(
    reach: &Reach,
    filters: &str,
    before: Option<u64>,
    limit: usize,
) -> Result<AuditPageShown, SystemError> {
    let mut all = AuditPageShown { entries: Vec::new(), next: Some(before.unwrap_or(u64::MAX)) };
    while let Some(before) = all.next.filter(|_| all.entries.len() < limit) {
        let path = format!("/v1/audit?before={before}&limit={}{filters}", limit - all.entries.len());
        let page: AuditPageShown = serde_json::from_value(reach.send(Method::GET, &path, &()).await?)
            .map_err(|error| {
                SystemError::Cluster(format!("the server sent an invalid audit log page: {error}"))
            })?;
        all.entries.extend(page.entries);
        all.next = page.next;
    }
    Ok(all)
}

fn print(page: &AuditPageShown) {
    let rows = page.entries.iter().map(|entry| {
        let details = entry.details.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let mut row = json!(entry);
        row["details"] =
            details_text(details.chain(entry.error.as_deref().map(|error| ("error", error)))).into();
        row
    });
    show_rows(
        &["number", "time", "actor", "source", "action", "result", "details"],
        &rows.collect::<Vec<_>>(),
    );
    if let Some(next) = page.next {
        eprintln!("There are older entries. Continue with --before {next}");
    }
}
