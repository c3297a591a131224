//! `holdfast search`: the state of the search index, and content search for each bucket.

use crate::units;
use clap::{Subcommand, ValueEnum};
use holdfast_core::text::in_one_line;
use holdfast_server_admin::{
    AdminError,
    client::{AdminClient, encoded},
    search::{ContentSearchChange, ContentSearchMode, GatewayIndexShown, SearchStatus},
};
use hyper::Method;
use serde_json::{Value, json};
use std::time::Duration;

pub const EXAMPLES: &str = "\
Examples:
  # Show the backlog, missing programs, and the files that could not be read
  holdfast search status

  # Search inside the objects of a bucket that is not a space
  holdfast search contents invoices on

  # Build the index again
  holdfast search rebuild";

/// `holdfast status` must answer within seconds, also if the quorum is lost while it runs.
const SUMMARY_TIMEOUT: Duration = Duration::from_secs(2);

const GATEWAY_COLUMNS: [&str; 8] =
    ["host", "engine", "state", "files", "files_with_text", "waiting", "unreadable", "size"];

#[derive(Debug, Subcommand)]
pub enum SearchCommand {
    /// Show each gateway's index, missing programs, and the files that could not be read
    Status,
    /// Discard the index and build it again; names are still searched meanwhile
    Rebuild,
    /// Show or change whether the contents of a bucket's files are searched
    ///
    /// The default is on for spaces, and off for other buckets and for encrypted ones. The index holds the text of
    /// the files without encryption.
    Contents {
        /// Bucket name
        bucket: String,
        /// New setting
        mode: Option<Mode>,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum Mode {
    On,
    Off,
    Default,
}

/// One part of a command's output.
pub enum Output {
    Line(String),
    Table(&'static [&'static str], Vec<Value>),
}

/// Runs a command, and returns the output to print.
///
/// # Errors
/// If the server cannot be reached or refuses.
pub async fn run(
    client: &AdminClient,
    json: bool,
    command: SearchCommand,
) -> Result<Vec<Output>, AdminError> {
    let line = |text: String| vec![Output::Line(text)];
    Ok(match command {
        SearchCommand::Status if json => line(client.get::<Value>("/v1/search").await?.to_string()),
        SearchCommand::Status => status(&client.get("/v1/search").await?),
        SearchCommand::Rebuild => {
            let answer: Value = client.send(Method::POST, "/v1/search/rebuild", &()).await?;
            line(if json {
                answer.to_string()
            } else {
                answer["message"].as_str().unwrap_or_default().to_owned()
            })
        }
        SearchCommand::Contents { bucket, mode } => {
            let answer = contents(client, &bucket, mode).await?;
            if answer["enabled"] == true && answer["encrypted"] == true {
                eprintln!(
                    "note: this bucket is encrypted, but the index holds the text of its files without encryption"
                );
            }
            match json {
                true => line(answer.to_string()),
                false => vec![Output::Table(&["mode", "enabled", "encrypted"], vec![answer])],
            }
        }
    })
}

async fn contents(client: &AdminClient, bucket: &str, mode: Option<Mode>) -> Result<Value, AdminError> {
    let path = format!("/v1/content-search/{}", encoded(bucket));
    let mode = match mode {
        None => return client.get(&path).await,
        Some(Mode::On) => ContentSearchMode::On,
        Some(Mode::Off) => ContentSearchMode::Off,
        Some(Mode::Default) => ContentSearchMode::Default,
    };
    client.send(Method::PUT, &path, &ContentSearchChange { mode }).await
}

fn waiting(gateway: &GatewayIndexShown) -> u64 {
    gateway.waiting_changes.saturating_add(gateway.waiting_texts).saturating_add(gateway.waiting_scans)
}

/// The gateway's error, and the things that its host lacks.
fn notes(gateway: &GatewayIndexShown) -> impl Iterator<Item = Output> {
    let error = gateway.error.iter().cloned();
    let sandbox =
        gateway.sandbox_problem.iter().map(|problem| format!("the sandbox is not available: {problem}"));
    let missing = gateway.missing_programs.iter().map(|program| {
        format!(
            "{} is missing, for {}: apt install {}",
            program.name, program.purpose, program.debian_package
        )
    });
    error
        .chain(sandbox)
        .chain(missing)
        .map(|text| Output::Line(in_one_line(&format!("{}: {text}", gateway.host))))
}

fn status(status: &SearchStatus) -> Vec<Output> {
    if status.gateways.is_empty() {
        return vec![Output::Line("no gateway has reported a search index yet".to_owned())];
    }
    let row = |gateway: &GatewayIndexShown| {
        json!({
            "host": gateway.host, "engine": gateway.engine, "state": gateway.state.replace('_', " "),
            "files": gateway.files, "files_with_text": gateway.files_with_text, "waiting": waiting(gateway),
            "unreadable": gateway.unreadable_count, "size": units::size(gateway.index_bytes),
        })
    };
    let mut output = vec![Output::Table(&GATEWAY_COLUMNS, status.gateways.iter().map(row).collect())];
    output.extend(status.gateways.iter().flat_map(notes));
    if !status.unreadable.is_empty() {
        output.push(Output::Line(
            "\nThe latest files that could not be read. Their names are still searched:".to_owned(),
        ));
        output.push(Output::Table(
            &["bucket", "key", "reason"],
            status.unreadable.iter().map(|file| json!(file)).collect(),
        ));
    }
    output
}

/// The line for `holdfast status`. `None` if there is nothing to report, or if the server is of an older release.
pub async fn summary(client: &AdminClient) -> Option<String> {
    let status: SearchStatus =
        tokio::time::timeout(SUMMARY_TIMEOUT, client.get("/v1/search")).await.ok()?.ok()?;
    // Gateways index the same files, so their numbers are not added.
    let most = |count: fn(&GatewayIndexShown) -> u64| status.gateways.iter().map(count).max().unwrap_or(0);
    let failing = status.gateways.iter().filter(|gateway| gateway.state == "failing").count() as u64;
    let counts = [
        (failing, "failing gateways"),
        (most(waiting), "waiting to be indexed"),
        (most(|gateway| gateway.unreadable_count), "unreadable files"),
    ];
    let parts =
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, label)| format!("{label}: {count}"));
    let text = Vec::from_iter(parts).join(", ");
    (!text.is_empty()).then(|| format!("{text}; see \"holdfast search status\""))
}
