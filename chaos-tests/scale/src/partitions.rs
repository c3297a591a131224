//! Shows that partitions share nothing that grows with their number. One host runs all of them, with the later binary.

use crate::{
    Result,
    cost::{cpu_percent, idle_cpu_percent, percentile},
    fill::Metadata,
    row::{Kind, Row, Target},
};
use holdfast_core::ids::PartitionId;
use holdfast_e2e::Server;
use std::{
    ops::Range,
    path::Path,
    process::Command,
    time::{Duration, Instant, UNIX_EPOCH},
};

pub const NAME: &str = "partitions";

const ROUNDS: u64 = 5;
const ROUND: Duration = Duration::from_secs(2);
const CLIENTS: u64 = 32;

/// Files that each group applies in a round.
const FILES: u64 = 60_000;

/// Makes every flush of a log take 10 ms more, so a group commits fewer than 100 times a second.
const THROTTLE: [&str; 9] = [
    "-D",
    "-f",
    "--seccomp-bpf",
    "-o",
    "/dev/null",
    "-e",
    "trace=fdatasync",
    "-e",
    "inject=fdatasync:delay_exit=10000",
];

fn start(mut program: Command, data: &Path) -> Server {
    let usual = holdfast_e2e::command(data, &[]);
    program.args(usual.get_args()).envs(usual.get_envs().filter_map(|(name, value)| Some((name, value?))));
    Server::spawn(program, data)
}

/// A host with a bucket `in-N` in each partition.
fn with_partitions(binary: &Path, data: &Path, count: u64) -> Server {
    let server = start(Command::new(binary), data);
    for partition in 0..count {
        if partition > 0 {
            server.order(&["partition", "add"]);
            server.order(&["partition", "close", &(partition - 1).to_string()]);
        }
        server.client().create_bucket(&format!("in-{partition}"));
    }
    server
}

/// Runs `work` on several threads at once, and adds up the results.
fn on_threads(count: u64, work: impl Fn(u64) -> Result<u64> + Sync) -> Result<u64> {
    let work = &work;
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..count).map(|number| scope.spawn(move || work(number))).collect();
        threads.into_iter().map(|thread| thread.join().expect("no panic")).sum()
    })
}

/// Requests a second, and the server's CPU microseconds for each. A GET reads the object that its client put last.
fn load(
    server: &Server,
    clients: u64,
    partitions: &Range<u64>,
    (method, bytes): (&str, usize),
) -> Result<(f64, f64)> {
    let (began, mut requests) = (Instant::now(), 0);
    let seed = UNIX_EPOCH.elapsed()?.as_nanos() as u64;
    let percent = cpu_percent(server.pid(), || {
        requests = on_threads(clients, |client| {
            let path =
                format!("/in-{}/{client}", partitions.start + client % (partitions.end - partitions.start));
            let (mut connection, mut done) = (server.client().connect()?, 0);
            while began.elapsed() < ROUND {
                let body = holdfast_e2e::noise(seed + done * clients + client, bytes);
                crate::host::request(&mut connection, method, &path, &[], &body)?;
                done += 1;
            }
            Ok(done)
        })?;
        Ok(())
    })?;
    let rate = requests as f64 / began.elapsed().as_secs_f64();
    Ok((rate, percent * 1e4 / rate))
}

/// The medians of two cases that take turns.
fn alternating(mut measure: impl FnMut(usize) -> Result<f64>) -> Result<[f64; 2]> {
    let mut runs = [Vec::new(), Vec::new()];
    for case in (0..ROUNDS).flat_map(|_| 0..2) {
        runs[case].push(measure(case)?);
    }
    eprintln!("  runs: {runs:.0?}");
    Ok(runs.map(|mut runs| percentile(&mut runs, 50)))
}

fn row(name: &str, unit: &str, sizes: [&str; 2], values: [f64; 2], target: Target) -> Row {
    Row {
        after: values.map(|value| Some(value.into())),
        ..Row::new(name, unit, sizes, Kind::Measured, target)
    }
}

fn request_costs(servers: &[Server; 2]) -> Result<Vec<Row>> {
    let (sizes, mut rows) = (["1 partition", "16 partitions"], Vec::new());
    let idle = |case: usize| idle_cpu_percent(servers[case].pid(), 5 * ROUND);
    rows.push(row("Idle CPU", "% of a core", sizes, [idle(0)?, idle(1)?], Target::None));
    let root_requests = || servers.each_ref().map(|server| server.metric("holdfast_raft_requests_total"));
    for (name, partitions) in [("one bucket", 15..16), ("15 buckets", 1..16)] {
        for request in [("PUT", 4096), ("GET", 0)] {
            let (before, mut sent) = (root_requests(), [0.0; 2]);
            let costs = alternating(|case| {
                let (rate, cost) =
                    load(&servers[case], CLIENTS, if case == 0 { &(0..1) } else { &partitions }, request)?;
                sent[case] += rate * ROUND.as_secs_f64();
                Ok(cost)
            })?;
            rows.push(row(
                &format!("CPU per {} of 4 KiB, {name}", request.0),
                "µs",
                sizes,
                costs,
                Target::Growth(1.3),
            ));
            if request.0 == "PUT" {
                let each = [0, 1].map(|case| (root_requests()[case] - before[case]) / sent[case] * 1000.0);
                rows.push(row(
                    &format!("Commands in the root per 1,000 PUTs, {name}"),
                    "commands",
                    sizes,
                    each,
                    Target::AtMost(1.0),
                ));
            }
        }
    }
    // Only the PUTs of one partition share packs and commits, so this compares equal batches.
    let costs =
        alternating(|case| Ok(load(&servers[case], [2, 30][case], &[0..1, 1..16][case], ("PUT", 4096))?.1))?;
    rows.push(row(
        "CPU per PUT of 4 KiB, two clients for each bucket",
        "µs",
        sizes,
        costs,
        Target::Growth(1.3),
    ));
    Ok(rows)
}

/// One client for each group puts inline objects, so each PUT is one commit.
fn throttled(binary: &Path, data: &Path) -> Result<Row> {
    // A host without data: tracing slows background jobs, and they would hold up the requests.
    with_partitions(binary, data, 9).stop();
    let mut strace = Command::new("strace");
    strace.args(THROTTLE).arg(binary);
    let server = start(strace, data);
    let rates = alternating(|case| {
        let groups = [1, 8][case];
        Ok(load(&server, groups, &(1..1 + groups), ("PUT", 100))?.0)
    })?;
    Ok(row(
        "Commits with 10 ms added to each flush",
        "per s",
        ["1 group", "8 groups"],
        rates,
        Target::AtLeast((6.4 * rates[0]).ceil()),
    ))
}

fn unthrottled(data: &Path) -> Result<Row> {
    let root = Metadata::open_in(data)?;
    let open =
        |id| root.open_partition(data, id).and_then(|group| Ok((group.bucket(&format!("in-{id}"))?, group)));
    let groups = PartitionId::all().skip(1).take(3).map(open).collect::<Result<Vec<_>>>()?;
    let mut first = 0;
    let rates = alternating(|case| {
        let (used, began) = (if case == 0 { &groups[..1] } else { &groups[1..] }, Instant::now());
        let files = on_threads(used.len() as u64, |number| {
            let (bucket, group) = &used[number as usize];
            group.add_unstored_files(*bucket, first..first + FILES).map(|()| FILES)
        })?;
        let rate = files as f64 / began.elapsed().as_secs_f64();
        first += FILES;
        root.wait_until_idle();
        Ok(rate)
    })?;
    Ok(row(
        "Synthetic files applied",
        "per s",
        ["1 group", "2 groups"],
        rates,
        Target::AtLeast((1.6 * rates[0]).ceil()),
    ))
}

pub fn rows(binary: &Path) -> Result<Vec<Row>> {
    let dir = tempfile::tempdir()?;
    let [one, many, empty] = ["one", "many", "empty"].map(|name| dir.path().join(name));
    let mut rows = request_costs(&[with_partitions(binary, &one, 1), with_partitions(binary, &many, 16)])?;
    rows.extend([throttled(binary, &empty)?, unthrottled(&empty)?]);
    Ok(rows)
}
