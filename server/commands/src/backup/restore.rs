//! `holdfast backup ls`, `restore` and `restores`.

use super::{
    args::{RestoreArgs, TimeArgs},
    poll, print,
};
use crate::units::{size, time};
use holdfast_core::text::in_one_line;
use holdfast_gateway_backup::{
    restore::{BackupEntry, BackupListing, NewRestore, RestoreJob, RestoreState},
    show_time,
};
use holdfast_server_admin::{
    backup::{BackupPage, BrowseBackup},
    client::AdminClient,
};
use holdfast_server_node::system::{SystemError, refuse};
use hyper::Method;
use serde_json::json;
use std::time::{Duration, Instant};

const RESTORES: &str = "/v1/restores";

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

fn query_for(address: &str, TimeArgs { at, point }: TimeArgs) -> BrowseBackup {
    let address = address.trim_start_matches("s3://").trim_start_matches('/');
    let (bucket, path) = address.split_once('/').unwrap_or((address, ""));
    BrowseBackup { at_ms: at, point, bucket: bucket.to_owned(), path: path.to_owned(), after: String::new() }
}

async fn browse(client: &AdminClient, query: &BrowseBackup) -> Result<BackupListing, SystemError> {
    loop {
        let BackupPage { listing } = client.send(Method::POST, "/v1/backup/browse", query).await?;
        let Some(listing) = listing else {
            eprintln!("replaying the backup's metadata");
            continue;
        };
        if let Some(at_ms) = query.at_ms.filter(|at_ms| listing.time_ms < *at_ms) {
            eprintln!(
                "the backup does not cover {}; the nearest earlier time is {}",
                show_time(at_ms),
                show_time(listing.time_ms)
            );
        }
        return Ok(listing);
    }
}

pub(super) async fn list(
    client: &AdminClient,
    json: bool,
    address: Option<String>,
    at: TimeArgs,
) -> Result<(), SystemError> {
    let query = query_for(&address.unwrap_or_default(), at);
    let mut all = browse(client, &query).await?;
    while let Some(after) = all.next.take() {
        let next = BrowseBackup { at_ms: None, point: Some(all.point.clone()), after, ..query.clone() };
        let page = browse(client, &next).await?;
        all.entries.extend(page.entries);
        all.next = page.next;
    }
    let row = |BackupEntry { name, bytes, modified_ms }: &BackupEntry| {
        let (modified, slash) =
            (modified_ms.map(time).unwrap_or_default(), if bytes.is_none() { "/" } else { "" });
        format!("\n{modified:<20}  {:>10}  {}{slash}", bytes.map(size).unwrap_or_default(), in_one_line(name))
    };
    // The point of the list of buckets lacks their partitions.
    let point = if query.bucket.is_empty() { String::new() } else { format!(" (point {})", all.point) };
    let rows: String = all.entries.iter().map(row).collect();
    print(json, &json!(all), &format!("the backup at {}{point}{rows}", show_time(all.time_ms)));
    Ok(())
}

pub(super) async fn start(client: &AdminClient, json: bool, args: RestoreArgs) -> Result<(), SystemError> {
    let query = query_for(&args.path, args.time);
    let point = browse(client, &query).await?.point;
    let to = args.to.map(|to| to.trim_start_matches("s3://").to_owned());
    let new = NewRestore { point, bucket: query.bucket, path: query.path, to, overwrite: args.overwrite };
    let job: RestoreJob = client.send(Method::POST, RESTORES, &new).await?;
    job.notes.iter().for_each(|note| eprintln!("{note}"));
    if args.no_wait {
        print(json, &json!(job), &show(&job));
        return Ok(());
    }
    follow(client, json, job).await
}

pub(super) async fn manage(
    client: &AdminClient,
    json: bool,
    stop: Option<u64>,
    resume: Option<u64>,
) -> Result<(), SystemError> {
    if let Some(id) = resume {
        return follow(
            client,
            json,
            client.send(Method::POST, &format!("{RESTORES}/{id}/resume"), &()).await?,
        )
        .await;
    }
    let jobs: Vec<RestoreJob> = match stop {
        Some(id) => vec![client.send(Method::POST, &format!("{RESTORES}/{id}/stop"), &()).await?],
        None => client.get(RESTORES).await?,
    };
    let text = Vec::from_iter(jobs.iter().map(show)).join("\n");
    print(json, &json!(jobs), if jobs.is_empty() { "no restores" } else { &text });
    Ok(())
}

async fn follow(client: &AdminClient, json: bool, mut job: RestoreJob) -> Result<(), SystemError> {
    let (mut shown, mut shown_at) = (String::new(), Instant::now());
    while job.state == RestoreState::Running {
        if shown_at.elapsed() > PROGRESS_EVERY && shown != progress(&job) {
            (shown, shown_at) = (progress(&job), Instant::now());
            eprintln!("restore {}: {shown}", job.id);
        }
        let jobs: Vec<RestoreJob> = poll(client, RESTORES).await?;
        let Some(now) = jobs.into_iter().find(|other| other.id == job.id) else {
            return refuse(
                "the record of this restore is gone: see \"holdfast audit list --action restore\"",
            );
        };
        now.notes.iter().skip(job.notes.len()).for_each(|note| eprintln!("{note}"));
        job = now;
    }
    print(json, &json!(job), &show(&job));
    if job.state == RestoreState::Done { Ok(()) } else { Err(SystemError::Exit(1)) }
}

fn progress(job: &RestoreJob) -> String {
    let problem =
        job.problem.as_ref().map(|problem| format!("; {}", in_one_line(problem))).unwrap_or_default();
    let Some(files) = job.files else { return format!("no files yet{problem}") };
    let (restored, bytes, fetched) =
        (job.files_done.saturating_sub(job.files_failed), size(job.bytes), size(job.fetched_bytes));
    format!(
        "{restored} of {files} files, {} versions written ({bytes}), {fetched} fetched{problem}",
        job.versions
    )
}

fn show(job: &RestoreJob) -> String {
    let RestoreJob { id, bucket, path, to_bucket, to_path, files_failed, .. } = job;
    let title =
        format!("restore {id}: {bucket}/{path} at {} to {to_bucket}/{to_path}", show_time(job.time_ms));
    let mut lines =
        vec![title, format!("{}: {}", json!(job.state).as_str().unwrap_or_default(), progress(job))];
    lines.extend(
        job.failures.iter().map(|failure| format!("not restored: {}: {}", failure.path, failure.cause)),
    );
    if *files_failed > job.failures.len() as u64 {
        lines
            .push(format!("the metadata leader's log names all {files_failed} files that were not restored"));
    }
    if job.state == RestoreState::Stopped {
        lines.push(format!("to continue, run \"holdfast backup restores --resume {id}\""));
    }
    Vec::from_iter(lines.iter().map(|line| in_one_line(line))).join("\n  ")
}
