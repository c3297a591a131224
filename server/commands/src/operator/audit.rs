//! `holdfast audit`, and the audit log entries of the operator's own commands.

use super::show::{say, show_rows, show_with_units};
use crate::args::{Args, AuditCommand, subcommand};
use clap::{ArgMatches, CommandFactory, parser::ValueSource};
use holdfast_meta_raft_server::audit_log::{Action, details_text};
use holdfast_server_admin::{
    audit::{AuditPageShown, AuditRetentionChange},
    client::{AdminClient, encoded, operator_origin},
    file_log::{FileLogQuery, FileLogSettingsChange},
};
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::{Value, json};

/// The subcommands and arguments of this process, as an entry of the audit log.
pub(super) fn command_line_action(matches: &ArgMatches) -> Option<Action> {
    let (root, (words, matches)) = (Args::command(), subcommand(matches));
    let command = words.iter().try_fold(&root, |command, word| command.find_subcommand(word))?;
    let mut action = operator_origin().action(&words.join("."));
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

pub(super) async fn run(client: &AdminClient, json: bool, command: AuditCommand) -> Result<(), SystemError> {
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
            let page = read(client, &filters, before, limit as usize).await?;
            if json { say(json!(page)) } else { print(&page) }
        }
        AuditCommand::Files { bucket, path, user, since: since_ms, until: until_ms, limit } => {
            let (before, limit) = (None, Some(limit));
            let query = FileLogQuery { user, bucket, path, since_ms, until_ms, before, limit };
            let found = client.search_file_log(query).await?;
            let columns = ["time", "user", "via", "credential", "source", "action", "bucket", "path", "to"];
            let rows: Vec<Value> = found.entries.iter().map(|entry| json!(entry)).collect();
            if json {
                say(json!(found))
            } else {
                show_rows(&columns, &rows)
            }
            if !json && found.next.is_some() {
                eprintln!("There may be older entries. Raise --limit, or continue with --until");
            }
        }
        AuditCommand::FileRetention { enabled, max_age, max_size: max_bytes } => {
            let max_age_seconds = max_age.map(|age| age.as_secs());
            let change = FileLogSettingsChange { enabled, max_age_seconds, max_bytes };
            let settings = json!(client.file_log_settings(change).await?);
            let columns = ["enabled", "max_age_seconds", "max_bytes", "bytes", "entries"];
            if json { say(settings) } else { show_with_units(&columns, vec![settings]) }
        }
        AuditCommand::Retention { max_age, max_entries } => {
            let method = if max_age.is_some() || max_entries.is_some() { Method::PATCH } else { Method::GET };
            let change =
                AuditRetentionChange { max_age_seconds: max_age.map(|age| age.as_secs()), max_entries };
            let answer: Value = client.send(method, "/v1/audit/retention", &change).await?;
            let columns = ["max_age_seconds", "max_entries", "entries"];
            if json { say(answer) } else { show_with_units(&columns, vec![answer]) }
        }
    }
    Ok(())
}

/// Reads pages until there are `limit` entries or the log ends.
async fn read(
    client: &AdminClient,
    filters: &str,
    before: Option<u64>,
    limit: usize,
) -> Result<AuditPageShown, SystemError> {
    let mut all = AuditPageShown { entries: Vec::new(), next: Some(before.unwrap_or(u64::MAX)) };
    while let Some(before) = all.next.filter(|_| all.entries.len() < limit) {
        let path = format!("/v1/audit?before={before}&limit={}{filters}", limit - all.entries.len());
        let page: AuditPageShown = client.get(&path).await?;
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
