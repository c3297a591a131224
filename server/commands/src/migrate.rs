//! `holdfast migrate`: problems and the summary go to standard output, progress to standard error.

mod args;
mod event_targets;
mod quotas;

pub use args::{EXAMPLES, MigrateArgs};

use bytesize::ByteSize;
use holdfast_core::text::in_one_line;
use holdfast_gateway_migrate::{
    Connection, Migration, Mode, Options, Problem, Renames, Report, Run, SseS3, Totals,
    iam::{self, Export, Keys},
};
use holdfast_server_admin::{
    client::{AdminClient, Fallback, Target, TargetOptions},
    import::{ImportRequest, Imported},
};
use holdfast_server_config::flags::OPERATOR;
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
        session_token: None,
    };
    let mut source = connection(&args.from, &args.region, &args.source_access_key, &args.source_secret_key);
    let token = args.source_session_token.as_deref().map(str::trim);
    source.session_token = token.filter(|token| !token.is_empty()).map(str::to_owned);
    let source_root = args.source_root.as_deref().unwrap_or(&source.access_key);
    let mode = match (args.verify, args.dry_run) {
        (true, _) => Mode::Verify,
        (false, true) => Mode::DryRun,
        (false, false) => Mode::Copy,
    };
    let (mirror, quick) = (args.mirror, args.quick);
    let renames = Renames(args.renames.iter().cloned().collect());
    if renames.0.len() < args.renames.len() {
        return Err(failed("--rename names a bucket twice: give each bucket one new name"));
    }
    let options = Options {
        mode,
        buckets: args.buckets.clone(),
        transfers: args.transfers.into(),
        mirror,
        quick,
        events: args.events,
        renames: renames.clone(),
        sse_s3: args.sse_s3.as_deref().map(|choice| if choice == "drop" { SseS3::Drop } else { SseS3::Keep }),
    };
    let report = Report::new(move |problem| print_problem(json, problem));
    let run = Run::new(&source, options, report).map_err(failed)?;
    let (false, Some(to), Some(access_key), Some(secret_key)) =
        (args.check, &args.to, &args.access_key, &args.secret_key)
    else {
        return check(&run, json, &args, source_root, renames).await;
    };
    let target = connection(to, "us-east-1", access_key, secret_key);
    let migration = Migration::connect(run, &target).await.map_err(failed)?;
    // A server that no option names may be another one than --to. The import of users checks that it is the same.
    let names_server =
        server.data.is_some() || server.admin.is_some() || server.operator != Path::new(OPERATOR);
    let connect = || Target::find(server, Fallback::Identity).and_then(AdminClient::new);
    let start = Instant::now();
    let mut imported = Imported::default();
    let admin = if let Some(file) = &args.users {
        let export = read_export(&migration, file.as_deref()).await?;
        let keys = Keys { source: source_root, target: &target.access_key };
        let mut request = ImportRequest::new(&export, &keys, mode, mirror);
        request.renames = renames.0.clone();
        let client = connect()?;
        imported = client.send(Method::POST, "/v1/imports", &request).await?;
        for found in &imported.problems {
            print_problem(
                json,
                &Problem { item: &found.item, version: None, problem: found.problem.clone() },
            );
        }
        Some(Ok(client))
    } else {
        (names_server || args.events).then(connect)
    };
    let raised_quotas = match &admin {
        Some(Ok(client)) if mirror && mode == Mode::Copy => quotas::raise(&migration, &renames, client).await,
        Some(_) | None => 0,
    };
    let new_targets = match &admin {
        Some(Ok(client)) if args.events => event_targets::carry(&migration, client).await,
        Some(Err(error)) if args.events => {
            return Err(failed(format!("--events needs the admin API: {error}")));
        }
        Some(_) | None => 0,
    };
    let result = tokio::select! {
        result = migration.buckets() => result,
        never = show_progress(&migration.report, start) => match never {},
    };
    let changed_quotas = quotas::carry(&migration, &renames, admin.as_ref(), mode, mirror).await;
    let mut totals = migration.report.totals();
    totals.settings += raised_quotas + changed_quotas + new_targets;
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

/// `--check`: needs neither a Holdfast server nor its keys.
async fn check(
    run: &Run,
    json: bool,
    args: &MigrateArgs,
    source_root: &str,
    renames: Renames,
) -> Result<(), SystemError> {
    let start = Instant::now();
    let is_minio = tokio::select! {
        result = run.check() => result.map_err(failed)?,
        never = show_progress(&run.report, start) => match never {},
    };
    if args.users.is_some() || (is_minio && args.buckets.is_empty()) {
        let file = args.users.as_ref().and_then(Option::as_deref);
        match read_export(run, file).await.and_then(|zip| Export::read(&zip).map_err(failed)) {
            Ok(mut export) => {
                export.renames = renames;
                iam::check(&export, source_root, &run.report);
            }
            Err(error) => {
                run.report.problem("the source", None, format!("the users are not checked: {error}"))
            }
        }
    }
    let totals = run.report.totals();
    if json {
        print(json!({ "summary": totals, "seconds": start.elapsed().as_secs_f64(), "finished": true }));
    } else {
        let (Totals { buckets, copied, problems, .. }, bytes) = (&totals, ByteSize(totals.copied_bytes));
        print(format!(
            "Checked the source. Nothing was copied.\n  buckets:  {buckets}\n  versions: {copied} ({bytes})\n{}",
            verdict(*problems)
        ));
    }
    if totals.problems == 0 { Ok(()) } else { Err(SystemError::Exit(INCOMPLETE)) }
}

fn verdict(problems: u64) -> String {
    if problems == 0 { "No problems.".to_owned() } else { format!("Problems, listed above: {problems}") }
}

fn failed(error: impl Display) -> SystemError {
    SystemError::Cluster(in_one_line(&error.to_string()))
}

/// Reads the IAM export from a file or from the source. It is checked here, so that an error names the file.
async fn read_export(run: &Run, file: Option<&Path>) -> Result<Vec<u8>, SystemError> {
    let Some(path) = file else { return run.minio_export().await.map_err(failed) };
    let export = std::fs::read(path).map_err(io_at(path))?;
    Export::read(&export).map_err(|error| failed(format!("{}: {error}", path.display())))?;
    Ok(export)
}

/// Goes on if the reader has gone, so that a closed pipe does not end the copy as a success.
fn print(line: impl Display) {
    if std::io::stderr().is_terminal() {
        eprint!("\r\x1b[K");
    }
    crate::operator::print_line(line);
}

fn print_problem(json: bool, problem: &Problem<'_>) {
    let version =
        problem.version.filter(|id| *id != "null").map(|id| format!(" (version {id})")).unwrap_or_default();
    match json {
        true => print(json!(problem)),
        false => print(in_one_line(&format!("{}{version}: {}", problem.item, problem.problem))),
    }
}

async fn show_progress(report: &Report, start: Instant) -> Infallible {
    let is_terminal = std::io::stderr().is_terminal();
    let (before, after, period) = if is_terminal { ("\r\x1b[K", "", 1) } else { ("", "\n", 10) };
    loop {
        tokio::time::sleep(Duration::from_secs(period)).await;
        let Totals { current_bucket, copied, copied_bytes, present, problems, .. } = report.totals();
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
    let verdict = verdict(*problems);
    match mode {
        Mode::Copy => format!("Ran for {took}.\n{changes}\n{verdict}"),
        Mode::DryRun => format!("Dry run. A real run would report:\n{changes}\n{verdict}"),
        Mode::Verify => format!("Compared {present} versions in {took}.\n{verdict}"),
    }
}
