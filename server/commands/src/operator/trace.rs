//! `holdfast trace` and `holdfast top`.

use super::{
    Connection,
    show::{rows_of, say, say_json},
};
use crate::units::size;
use clap::Args;
use holdfast_core::text::in_one_line;
use holdfast_gateway_common::clock::rfc3339_ms;
use holdfast_server_admin::{
    client::with_query,
    inspect::{Record, SilentHost, TopShown, TracePage},
};
use holdfast_server_config::values::duration_flag;
use holdfast_server_node::system::SystemError;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

const POLL_PERIOD: Duration = Duration::from_millis(250);

/// A shorter wait is not printed.
const SHOWN_WAIT_MS: f64 = 0.1;

#[derive(Debug, Args)]
pub struct TraceArgs {
    /// Only requests to this bucket or space
    #[arg(long, value_name = "NAME")]
    bucket: Option<String>,
    /// Only requests of this user or access key
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Only requests that fail
    #[arg(long)]
    errors: bool,
    /// Only requests that take at least this long, such as 500ms
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    slower_than: Option<Duration>,
    /// Print the latest denied, throttled and failed requests, and exit
    #[arg(long)]
    recent: bool,
    /// Print the denied, throttled or failed request with this ID, and exit
    #[arg(long, value_name = "ID")]
    id: Option<String>,
    /// Stop after this time [default: run until Ctrl-C]
    #[arg(long = "for", value_name = "DURATION", value_parser = duration_flag, conflicts_with_all = ["recent", "id"])]
    duration: Option<Duration>,
}

#[derive(Debug, Args)]
pub struct TopArgs {
    /// What to sort by
    #[arg(long, value_parser = ["requests", "bytes"], default_value = "requests")]
    by: String,
    /// Rows in each table
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=100))]
    limit: u32,
}

/// One line, and one more for each reason of a failure or a delay.
fn describe(record: &Record) -> String {
    let Record { id, gateway, protocol, operation, status, address, duration_ms, .. } = record;
    let target =
        [&record.bucket, &record.object].into_iter().flatten().cloned().collect::<Vec<_>>().join("/");
    let credential = record.access_key.iter().map(|key| format!(" key={key}"));
    let credential: String =
        credential.chain(record.device.iter().map(|device| format!(" device={device:?}"))).collect();
    let waits = [
        ("admission", record.admission_ms),
        ("rate limit", record.rate_limit_ms),
        ("metadata", record.metadata_ms.unwrap_or(0.0)),
    ];
    let waits = waits.into_iter().map(|(name, ms)| (name.to_owned(), ms));
    let waits = waits.chain(record.disks.iter().map(|disk| (format!("device {}", disk.device), disk.ms)));
    let waits: Vec<String> =
        waits.filter(|(_, ms)| *ms >= SHOWN_WAIT_MS).map(|(name, ms)| format!("{name} {ms:.1}")).collect();
    let first = format!(
        "{} {gateway} {protocol} {operation} {status} {} user={}{credential} from={address} in={} out={} {duration_ms:.1} ms{} id={id}",
        rfc3339_ms(record.time_ms),
        if target.is_empty() { "-" } else { &target },
        record.user.as_deref().unwrap_or("-"),
        size(record.bytes_in).replace(' ', ""),
        size(record.bytes_out).replace(' ', ""),
        if waits.is_empty() { String::new() } else { format!(" ({})", waits.join(", ")) },
    );
    let denial = record
        .denial
        .as_ref()
        .map(|denial| format!("  denied {} on {}: {}", denial.action, denial.resource, denial.rule));
    let limit = record.limit.as_ref().map(|limit| format!("  throttled by {limit}"));
    let error = record.error.as_ref().filter(|_| denial.is_none() && limit.is_none()).map(|error| {
        format!(
            "  error: {error}{}",
            record.reason.as_ref().map(|text| format!(": {text}")).unwrap_or_default()
        )
    });
    [Some(first), denial, limit, error]
        .into_iter()
        .flatten()
        .map(|line| in_one_line(&line))
        .collect::<Vec<_>>()
        .join("\n")
}

fn warn_of(SilentHost { host, error }: &SilentHost) {
    eprintln!("holdfast: the requests of {} are missing: {}", in_one_line(host), in_one_line(error));
}

impl Connection {
    pub(super) async fn trace(&self, args: TraceArgs) -> Result<(), SystemError> {
        let (is_recent, started) = (args.recent || args.id.is_some(), Instant::now());
        let flag = |is_set: bool| is_set.then(|| "true".to_owned());
        let mut parameters = [
            ("after", None),
            ("bucket", args.bucket),
            ("user", args.user),
            ("errors", flag(args.errors)),
            ("slower_than_ms", args.slower_than.map(|least| least.as_millis().to_string())),
            ("recent", flag(is_recent)),
            ("id", args.id.clone()),
        ];
        let mut silent = BTreeSet::new();
        loop {
            let is_last = args.duration.is_some_and(|duration| started.elapsed() >= duration);
            let page: TracePage = self.client.get(&with_query("/v1/trace", &parameters)).await?;
            if parameters[0].1.is_none() && !is_recent {
                eprintln!("Tracing all gateways. Press Ctrl-C to stop.");
            }
            page.silent.iter().filter(|host| !silent.contains(&host.host)).for_each(warn_of);
            silent = page.silent.into_iter().map(|host| host.host).collect();
            let show = |record| {
                if self.json { serde_json::to_string(record).unwrap_or_default() } else { describe(record) }
            };
            if !page.requests.is_empty() {
                say(page.requests.iter().map(show).collect::<Vec<_>>().join("\n"));
            }
            if page.dropped > 0 {
                eprintln!(
                    "holdfast: up to {} requests are not shown: narrow the trace with --bucket or --user",
                    page.dropped
                );
            }
            if is_recent && page.requests.is_empty() {
                eprintln!(
                    "holdfast: no gateway has such a request. Each keeps its latest denied, throttled and failed ones until it restarts"
                );
                return if args.id.is_some() { Err(SystemError::Exit(1)) } else { Ok(()) };
            }
            if is_recent || is_last {
                return Ok(());
            }
            parameters[0].1 = Some(page.next);
            tokio::time::sleep(POLL_PERIOD).await;
        }
    }

    pub(super) async fn top(&self, TopArgs { by, limit }: TopArgs) -> Result<(), SystemError> {
        let shown: TopShown = self.client.get(&format!("/v1/top?by={by}&limit={limit}")).await?;
        shown.silent.iter().for_each(warn_of);
        if self.json {
            say_json(&shown);
            return Ok(());
        }
        let top = shown.top;
        say(if top.users.is_empty() {
            "No request has ended in the last minute."
        } else {
            "Requests that ended in the last minute:"
        });
        for (names, rows) in [
            (&["bucket"][..], top.buckets),
            (&["user"], top.users),
            (&["key", "user"], top.keys),
            (&["address"], top.addresses),
        ] {
            let mut rows = rows_of(&rows);
            rows.iter_mut().for_each(|row| row[names[0]] = row["name"].take());
            if !rows.is_empty() {
                say("");
                self.print(
                    &[names, &["requests", "errors", "throttled", "bytes_in", "bytes_out"]].concat(),
                    rows,
                );
            }
        }
        Ok(())
    }
}
