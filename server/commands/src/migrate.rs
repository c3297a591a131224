//! `holdfast migrate`: problems and the summary go to standard output, progress to standard error.

mod args;

pub use args::{EXAMPLES, MigrateArgs};

use bytesize::ByteSize;
use holdfast_core::text::in_one_line;
use holdfast_gateway_migrate::{
    Connection, Migration, Mode, Options, Problem, Report, Totals,
    iam::{Export, Keys},
};
use holdfast_server_admin::{
    client::{AdminClient, Fallback, Target, TargetOptions},
    import::{ImportRequest, Imported},
};
use holdfast_server_node::system::{SystemError, io_at};
use hyper::Method;
use serde_json::json;
use std::{
    convert::Infallible,
    fmt::Display,
    io::{IsTerminal, Write},
    path::Path,
    time::{Duration, Instant},
};

/// The exit code of a run that has ended, but could not carry everything over.
const INCOMPLETE: u8 = 3;

/// # Errors
/// If a store cannot be used, or the run has listed problems.
pub async fn run(server: TargetOptions, json: bool, args: MigrateArgs) -> Result<(), SystemError> {
    let connection = |url: &str, region: &str, access_key: &str, secret_key: &str| Connection {
        url: url.to_owned(),
        region: region.to_owned(),
        access_key: access_key.trim().to_owned(),
        secret_key: secret_key.trim().to_owned(),
    };
    let source = connection(&args.from, &args.region, &args.source_access_key, &args.source_secret_key);
    let target = connection(&args.to, "us-east-1", &args.access_key, &args.secret_key);
    let mode = match (args.verify, args.dry_run) {
        (true, _) => Mode::Verify,
        (false, true) => Mode::DryRun,
        (false, false) => Mode::Copy,
    };
    let (mirror, quick) = (args.mirror, args.quick);
    let options = Options { mode, buckets: args.buckets, transfers: args.transfers.into(), mirror, quick };
    let report = Report::new(move |problem| print_problem(json, problem));
    let migration = Migration::connect(&source, &target, options, report).await.map_err(failed)?;
    let start = Instant::now();
    let mut imported = Imported::default();
    if let Some(file) = &args.users {
        let export = read_export(&migration, file.as_deref()).await?;
        let keys = Keys { source: &source.access_key, target: &target.access_key };
        let request = ImportRequest::new(&export, &keys, mode, mirror);
        let client = AdminClient::new(Target::find(server, Fallback::Identity)?)?;
        imported = client.send(Method::POST, "/v1/imports", &request).await?;
        for found in &imported.problems {
            print_problem(
                json,
                &Problem { item: &found.item, version: None, problem: found.problem.clone() },
            );
        }
    }
    let result = tokio::select! {
        result = migration.buckets() => result,
        never = show_progress(&migration, start) => match never {},
    };
    let mut totals = migration.report.totals();
    totals.identities += imported.identities;
    totals.problems += imported.problems.len() as u64;
    if json {
        print(
            json!({ "summary": totals, "seconds": start.elapsed().as_secs_f64(), "finished": result.is_ok() }),
        );
    } else if totals.buckets > 0 || result.is_ok() {
        print(summary(mode, &totals, start.elapsed()));
    }
    result.map_err(failed)?;
    if totals.problems == 0 { Ok(()) } else { Err(SystemError::Exit(INCOMPLETE)) }
}

fn failed(error: impl Display) -> SystemError {
    SystemError::Cluster(in_one_line(&error.to_string()))
}

/// Reads the IAM export from a file or from the source. It is checked here, so that an error names the file.
async fn read_export(migration: &Migration, file: Option<&Path>) -> Result<Vec<u8>, SystemError> {
    let Some(path) = file else { return migration.minio_export().await.map_err(failed) };
    let export = std::fs::read(path).map_err(io_at(path))?;
    Export::read(&export).map_err(|error| failed(format!("{}: {error}", path.display())))?;
    Ok(export)
}

/// Goes on if the reader has gone, so that a closed pipe does not end the copy as a success.
fn print(line: impl Display) {
    if std::io::stderr().is_terminal() {
        eprint!("\r\x1b[K");
    }
    let _unread = writeln!(std::io::stdout(), "{line}");
}

fn print_problem(json: bool, problem: &Problem<'_>) {
    let version =
        problem.version.filter(|id| *id != "null").map(|id| format!(" (version {id})")).unwrap_or_default();
    match json {
        true => print(json!(problem)),
        false => print(in_one_line(&format!("{}{version}: {}", problem.item, problem.problem))),
    }
}

async fn show_progress(migration: &Migration, start: Instant) -> Infallible {
    let is_terminal = std::io::stderr().is_terminal();
    let (before, after, period) = if is_terminal { ("\r\x1b[K", "", 1) } else { ("", "\n", 10) };
    loop {
        tokio::time::sleep(Duration::from_secs(period)).await;
        let Totals { current_bucket, copied, copied_bytes, present, problems, .. } =
            migration.report.totals();
        let rate = ByteSize((copied_bytes as f64 / start.elapsed().as_secs_f64()) as u64);
        let (bucket, bytes) = (in_one_line(&current_bucket), ByteSize(copied_bytes));
        let line =
            format!("{bucket}: {copied} new ({bytes}, {rate}/s), {present} present, {problems} problems");
        let _unread = write!(std::io::stderr(), "{before}{line}{after}");
    }
}

fn summary(mode: Mode, totals: &Totals, took: Duration) -> String {
    let Totals { buckets, copied, present, updated, removed, settings, identities, problems, .. } = totals;
    let (bytes, took) =
        (ByteSize(totals.copied_bytes), humantime::format_duration(Duration::from_secs(took.as_secs())));
    let changes = format!(
        "  buckets:               {buckets}\n  versions copied:       {copied} ({bytes})\n  already present:       {present}\n  \
         tags or locks updated: {updated}\n  versions removed:      {removed}\n  bucket settings:       {settings}\n  \
         IAM records:           {identities}"
    );
    let verdict = if *problems == 0 {
        "No problems.".to_owned()
    } else {
        format!("Problems, listed above: {problems}")
    };
    match mode {
        Mode::Copy => format!("Ran for {took}.\n{changes}\n{verdict}"),
        Mode::DryRun => format!("Dry run. A real run would report:\n{changes}\n{verdict}"),
        Mode::Verify => format!("Compared {present} versions in {took}.\n{verdict}"),
    }
}
