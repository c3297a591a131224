//! Measures what a running backup costs PUTs, at saturation and at half of that rate.
//!
//! Only one Holdfast server runs at a time, so that its background work cannot slow the other side down.

use super::{Operator, start_target, verdict};
use crate::{
    data::{Content, GIB, KIB, MIB, size_text},
    load::{Limit, PUT_BYTES_PER_SECOND_MAX, drive, key},
    options::Config,
    process,
    report::{Outcome, median, number},
    s3::Connection,
    systems::{Spec, System, Topology, Tuning},
};
use serde_json::{Map, Value, json};
use std::{
    io,
    path::Path,
    sync::{Mutex, OnceLock},
    time::{Duration, Instant},
};

/// Object sizes with their connections. Small objects come last, because the server merges their packs afterwards.
const LOADS: [(u64, u64); 2] = [(16 * MIB, 8), (4 * KIB, 32)];

/// With spare CPU, the backup may lower the throughput by this much.
const LOSS_PERCENT_MAX: f64 = 15.0;

/// The JSON name and the heading of each figure.
const COLUMNS: [(&str, &str); 8] = [
    ("requests_per_s", "req/s"),
    ("mb_per_s", "MB/s"),
    ("median_ms", "Median ms"),
    ("p99_ms", "p99 ms"),
    ("cpu_s_per_gib", "CPU s/GiB"),
    ("cpu_ms_per_request", "CPU ms/req"),
    ("target_cpu_s_per_gib", "MinIO's CPU s/GiB"),
    ("queued_mb", "Queued MB"),
];

/// The remaining columns are about zero without a backup, so they have no relative change.
const COMPARED_COLUMNS: usize = 6;

/// One value for each of [`COLUMNS`].
type Figures = [f64; COLUMNS.len()];

struct Case {
    size: u64,
    connections: u64,
    /// The fixed rate in requests per second. Without one, each connection sends as fast as it can.
    rate: Option<f64>,
    /// The runs without a backup, then those with one.
    runs: [Vec<Figures>; 2],
}

pub fn measure(scratch: &Path, config: &Config) -> io::Result<Outcome> {
    let spec = Spec::Holdfast {
        bin: config.build.clone(),
        is_baseline: false,
        topology: Topology::Single,
        tuning: Tuning::Uncached,
    };
    let case = |(size, connections)| Case { size, connections, rate: None, runs: Default::default() };
    let mut cases = LOADS.map(|load| [case(load), case(load)]);
    for _ in 0..config.repeats {
        let target = start_target(scratch, config)?;
        for has_backup in [false, true] {
            let server = spec.start(scratch)?;
            let operator = Operator::new(config, &server);
            if has_backup {
                operator.create_remote(&target)?;
                operator.enable_backup()?;
                operator.wait_for("the first verification", |status| status["verification"].is_object())?;
            }
            let record = |case: &mut Case, duration: Duration| -> io::Result<Figures> {
                process::flush_file_system(scratch)?;
                let figures = case.run(&server, &operator, &target, duration)?;
                case.runs[usize::from(has_backup)].push(figures);
                Ok(figures)
            };
            for [saturated, paced] in &mut cases {
                let [requests_per_s, ..] = record(saturated, config.duration)?;
                // The first run, which has no backup, sets the rate for all others.
                paced.rate = paced.rate.or(Some(requests_per_s / 2.0));
                record(paced, 2 * config.duration)?;
            }
        }
    }
    let cases = cases.as_flattened();
    let text = format!(
        "single host at 4+2, without and with a backup to a MinIO on the same cores and disk. CPU time counts until \
         the backup's queue is empty. Queued is its length when the load ends.\n\n| Load | Backup | {} |\n|---|---|{}\n{}",
        COLUMNS.map(|(_, heading)| heading).join(" | "),
        "--:|".repeat(COLUMNS.len()),
        cases.iter().map(Case::table_rows).collect::<Vec<_>>().join("\n"),
    );
    Ok(Outcome::Note { text, figures: json!({"loads": cases.iter().map(Case::json).collect::<Vec<_>>()}) })
}

impl Case {
    fn run(
        &self,
        server: &System,
        operator: &Operator,
        target: &System,
        duration: Duration,
    ) -> io::Result<Figures> {
        let limit = match self.rate {
            Some(rate) => Limit::requests((rate * duration.as_secs_f64()).ceil() as u64),
            None => Limit { duration, requests: PUT_BYTES_PER_SECOND_MAX * duration.as_secs() / self.size },
        };
        let (server_cpu_s, target_cpu_s) = (process::cpu_s(&server.pids), process::cpu_s(&target.pids));
        let (start, first, latencies_ms) = (OnceLock::new(), OnceLock::new(), Mutex::new(Vec::new()));
        let sample = drive(server, self.connections, &limit, |connection, _, index| {
            // Latency counts from the time at which a request is due, so that a stall also shows in later requests.
            let due = self.rate.map_or_else(Instant::now, |rate| {
                *start.get_or_init(Instant::now) + Duration::from_secs_f64(index as f64 / rate)
            });
            process::pause(due.saturating_duration_since(Instant::now()));
            let content = Content::unique(self.size);
            first.get_or_init(|| content);
            connection.put(&key(content), content)?;
            let latency_ms = due.elapsed().as_secs_f64() * 1e3;
            latencies_ms.lock().expect("workers do not panic").push(latency_ms);
            Ok(())
        })?;
        let queued = operator.status()?["queued_bytes"].as_f64();
        let queued = queued.ok_or_else(|| io::Error::other("the backup's status has no `queued_bytes`"))?;
        operator.wait_for("an empty queue", |status| status["queued_packs"] == 0)?;
        let server_cpu_s = process::cpu_s(&server.pids) - server_cpu_s;
        let target_cpu_s = process::cpu_s(&target.pids) - target_cpu_s;

        let first = *first.get().ok_or_else(|| io::Error::other("no upload started"))?;
        Connection::open(&server.endpoint)?.verify(&key(first), first, None)?;
        let mut latencies_ms: Vec<f64> = latencies_ms.into_inner().expect("workers do not panic");
        latencies_ms.sort_by(f64::total_cmp);
        let requests = sample.operations as f64;
        let bytes = requests * self.size as f64;
        let gib = bytes / GIB as f64;
        Ok([
            requests / sample.seconds,
            bytes / 1e6 / sample.seconds,
            percentile(&latencies_ms, 50),
            percentile(&latencies_ms, 99),
            server_cpu_s / gib,
            server_cpu_s * 1e3 / requests,
            target_cpu_s / gib,
            queued / 1e6,
        ])
    }

    fn title(&self) -> String {
        let pace = self.rate.map_or("saturated".to_owned(), |rate| format!("at {} req/s", number(rate)));
        format!("PUT {} x{}, {pace}", size_text(self.size), self.connections)
    }

    /// Each figure's median without a backup, and with one.
    fn medians(&self) -> [Figures; 2] {
        self.runs
            .each_ref()
            .map(|runs| std::array::from_fn(|column| median(runs.iter().map(|run| run[column]).collect())))
    }

    fn change_percent(&self, column: usize) -> f64 {
        let [without, with] = self.medians();
        (with[column] / without[column] - 1.0) * 100.0
    }

    /// The target applies only at the fixed rate, because saturation leaves no spare CPU.
    fn meets_target(&self) -> Option<bool> {
        self.rate.map(|_| self.change_percent(0) >= -LOSS_PERCENT_MAX)
    }

    fn table_rows(&self) -> String {
        let [without, with] = self.medians().map(|figures| figures.map(number).join(" | "));
        let change = |column: usize| match column < COMPARED_COLUMNS {
            true => format!("{:+.0} %", self.change_percent(column)),
            false => String::new(),
        };
        let changes = (0..COLUMNS.len()).map(change).collect::<Vec<_>>().join(" | ");
        let target = self
            .meets_target()
            .map(|is_met| format!("Target of -{LOSS_PERCENT_MAX} % req/s: {}", verdict(is_met)));
        let (title, target) = (self.title(), target.unwrap_or_default());
        format!("| {title} | off | {without} |\n| | on | {with} |\n| {target} | change | {changes} |")
    }

    fn json(&self) -> Value {
        let named = |figures: &Figures| -> Map<String, Value> {
            COLUMNS
                .iter()
                .zip(figures)
                .map(|((name, _), figure)| ((*name).to_owned(), json!(figure)))
                .collect()
        };
        let medians = self.medians();
        let side = |side: usize| {
            let runs: Vec<_> = self.runs[side].iter().map(named).collect();
            json!({"median": named(&medians[side]), "runs": runs})
        };
        json!({"load": self.title(), "off": side(0), "on": side(1), "target_met": self.meets_target()})
    }
}

/// The nearest-rank percentile of sorted values, of which there is at least one.
fn percentile(sorted: &[f64], percent: usize) -> f64 {
    sorted[(sorted.len() * percent).div_ceil(100) - 1]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_is_the_nearest_rank() {
        let values: Vec<f64> = (1..=200).map(f64::from).collect();
        assert_eq!((percentile(&values, 50), percentile(&values, 99)), (100.0, 198.0));
        assert_eq!((percentile(&values[..20], 99), percentile(&values[..1], 50)), (20.0, 1.0));
    }

    #[test]
    fn the_target_compares_medians_at_the_fixed_rate() {
        let runs = |figures: [f64; 3]| figures.map(|figure| [figure; COLUMNS.len()]).to_vec();
        for (rate, with_backup, expected) in
            [(Some(100.0), 86.0, Some(true)), (Some(100.0), 84.0, Some(false)), (None, 50.0, None)]
        {
            let runs = [runs([100.0, 1.0, 900.0]), runs([1.0, 900.0, with_backup])];
            let case = Case { size: MIB, connections: 1, rate, runs };
            assert_eq!(case.meets_target(), expected);
            assert!(case.table_rows().lines().all(|row| row.matches('|').count() == COLUMNS.len() + 3));
        }
    }
}
