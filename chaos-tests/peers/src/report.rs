//! Turns samples into medians and ratios, and formats them as Markdown and JSON.

use crate::{
    chart::{self, Bar},
    hdd::{self, model::DiskWork},
    options::{Against, Config},
    process,
    rows::{Row, Work},
};
use serde_json::{Value, json};
use std::{path::Path, process::Command};

/// One timed run of one system.
#[derive(Clone, Copy)]
pub struct Sample {
    pub operations: u64,
    pub bytes: u64,
    pub seconds: f64,
    /// CPU time of all the system's processes.
    pub cpu_s: f64,
    /// The run was stopped at its time limit. The counts are its progress until then.
    pub timed_out: bool,
    /// Only simulated disks count their work.
    pub disk_work: Option<DiskWork>,
}

#[derive(Clone, Copy)]
pub enum Unit {
    Throughput,
    Requests,
    Files,
    /// The only unit in which less is better.
    Latency,
}

#[derive(Clone, Copy)]
pub struct Target {
    pub ratio: f64,
    /// Holdfast must also use no more CPU time for the same work.
    pub no_more_cpu: bool,
}

/// The runs of one system for one row.
pub struct Side {
    pub label: &'static str,
    pub samples: Vec<Sample>,
}

pub struct Comparison {
    pub unit: Unit,
    /// This build, then the system that it is compared with, if any.
    pub sides: Vec<Side>,
    pub target: Option<Target>,
    /// The hit ratio of Holdfast's read cache during a cached row.
    pub hit_ratio: Option<f64>,
}

pub enum Outcome {
    Comparison(Comparison),
    /// A measurement without a peer. It is printed below the table.
    Note {
        text: String,
        figures: Value,
    },
}

impl Outcome {
    /// Adds the baseline's note to this build's note.
    pub fn with_baseline(mut self, baseline: Self) -> Self {
        if let (Self::Note { text, figures }, Self::Note { text: their_text, figures: their_figures }) =
            (&mut self, baseline)
        {
            text.push_str(&format!("\nBaseline: {their_text}"));
            figures["baseline"] = their_figures;
        }
        self
    }
}

impl Side {
    /// The median of a count of the simulated disks, divided by the requests.
    fn per_request(&self, count: fn(DiskWork) -> u64) -> Option<f64> {
        let of_run = |sample: &Sample| Some(count(sample.disk_work?) as f64 / sample.operations as f64);
        self.samples.iter().map(of_run).collect::<Option<_>>().map(median)
    }

    fn timeouts(&self) -> usize {
        self.samples.iter().filter(|sample| sample.timed_out).count()
    }
}

/// The lowest and the highest value in parentheses, if there are several.
fn spread(mut values: Vec<f64>) -> String {
    values.sort_by(f64::total_cmp);
    match values[..] {
        [low, .., high] => format!(" ({} to {})", number(low), number(high)),
        [] | [_] => String::new(),
    }
}

pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    (values[(values.len() - 1) / 2] + values[values.len() / 2]) / 2.0
}

impl Unit {
    /// The names of the figure's unit and of the CPU cost's unit.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Throughput => ("MB/s", "s/GB"),
            Self::Requests => ("req/s", "µs/req"),
            Self::Files => ("files/s", "µs/file"),
            Self::Latency => ("ms", "ms"),
        }
    }

    fn figure(self, sample: &Sample) -> f64 {
        match self {
            Self::Throughput => sample.bytes as f64 / 1e6 / sample.seconds,
            Self::Requests | Self::Files => sample.operations as f64 / sample.seconds,
            Self::Latency => sample.seconds * 1e3 / sample.operations as f64,
        }
    }

    /// How many times faster the figure `ours` is.
    fn ratio(self, ours: f64, theirs: f64) -> f64 {
        if matches!(self, Self::Latency) { theirs / ours } else { ours / theirs }
    }

    fn cpu(self, sample: &Sample) -> f64 {
        match self {
            Self::Throughput => sample.cpu_s * 1e9 / sample.bytes as f64,
            Self::Requests | Self::Files => sample.cpu_s * 1e6 / sample.operations as f64,
            Self::Latency => sample.cpu_s * 1e3 / sample.operations as f64,
        }
    }
}

impl Comparison {
    fn figures(&self, side: &Side) -> Vec<f64> {
        side.samples.iter().map(|sample| self.unit.figure(sample)).collect()
    }

    fn figure(&self, side: &Side) -> f64 {
        median(self.figures(side))
    }

    fn cpu_figures(&self, side: &Side) -> Vec<f64> {
        side.samples.iter().map(|sample| self.unit.cpu(sample)).collect()
    }

    fn cpu(&self, side: &Side) -> f64 {
        median(self.cpu_figures(side))
    }

    /// How many times faster this build is.
    fn ratio(&self) -> Option<f64> {
        Some(self.unit.ratio(self.figure(&self.sides[0]), self.figure(self.sides.get(1)?)))
    }

    /// The ratio of each run of this build to the run that followed it.
    fn run_ratios(&self) -> Vec<f64> {
        let theirs = self.sides.get(1).map(|side| self.figures(side)).unwrap_or_default();
        let pairs = self.figures(&self.sides[0]).into_iter().zip(theirs);
        pairs.map(|(ours, theirs)| self.unit.ratio(ours, theirs)).collect()
    }

    fn meets_target(&self) -> Option<bool> {
        let (target, ratio) = (self.target?, self.ratio()?);
        let uses_more_cpu = self.cpu(&self.sides[0]) > self.cpu(&self.sides[1]);
        Some(ratio >= target.ratio && !(target.no_more_cpu && uses_more_cpu))
    }

    fn table_row(&self, title: &str) -> String {
        let (unit, cpu_unit) = self.unit.names();
        let cells = |side: &Side| {
            let (figure, range) = (number(self.figure(side)), spread(self.figures(side)));
            let timeouts = match side.timeouts() {
                0 => String::new(),
                count => format!(", {count} of {} runs unfinished", side.samples.len()),
            };
            let counts = side.per_request(|work| work.seeks).zip(side.per_request(|work| work.flushes));
            let disks = counts.map_or(String::new(), |(seeks, flushes)| {
                format!(", {seeks:.1} seeks and {flushes:.1} flushes per request")
            });
            format!("{figure} {unit}{range}{timeouts}{disks} | {} {cpu_unit}", number(self.cpu(side)))
        };
        let hits = self.hit_ratio.map(|ratio| format!(" ({:.0} % hits)", ratio * 100.0)).unwrap_or_default();
        let ours = format!("| {title}{hits} | {} |", cells(&self.sides[0]));
        let (Some(other), Some(ratio)) = (self.sides.get(1), self.ratio()) else { return ours + "\n" };
        let target = self.target.zip(self.meets_target()).map_or("none".to_owned(), |(target, is_met)| {
            let cpu = if target.no_more_cpu { " at no more CPU" } else { "" };
            format!("{}x{cpu}: {}", target.ratio, if is_met { "met" } else { "missed" })
        });
        let range = spread(self.run_ratios());
        format!("{ours} {} | {} | **{ratio:.2}x**{range} | {target} |\n", other.label, cells(other))
    }

    fn table_header(&self) -> &'static str {
        match self.sides.len() {
            1 => "| Work | Holdfast | CPU |\n|---|--:|--:|\n",
            _ => {
                "| Work | Holdfast | CPU | Against | Result | CPU | Ratio | Target |\n|---|--:|--:|---|--:|--:|--:|---|\n"
            }
        }
    }

    fn json(&self) -> Value {
        let side = |side: &Side| {
            json!({
                "system": side.label,
                "median": self.figure(side),
                "cpu": self.cpu(side),
                "runs": self.figures(side),
                "cpu_runs": self.cpu_figures(side),
                "unfinished_runs": side.timeouts(),
                "seeks_per_request": side.per_request(|work| work.seeks),
                "flushes_per_request": side.per_request(|work| work.flushes),
                "disk_bytes_per_request": side.per_request(|work| work.bytes),
            })
        };
        json!({
            "unit": self.unit.names().0,
            "cpu_unit": self.unit.names().1,
            "holdfast": side(&self.sides[0]),
            "against": self.sides.get(1).map(side),
            "ratio": self.ratio(),
            "run_ratios": self.run_ratios(),
            "target": self.target.map(|target| target.ratio),
            "target_met": self.meets_target(),
            "hit_ratio": self.hit_ratio,
        })
    }
}

/// About three significant digits, and no fraction for large values.
pub fn number(value: f64) -> String {
    let decimals = usize::from(value < 100.0) + usize::from(value < 10.0);
    format!("{value:.decimals$}")
}

/// The results so far, and the conditions under which they were measured.
pub struct Report {
    processor: String,
    /// The peers with their versions, or the baseline.
    against: Vec<String>,
    method: String,
    chart_title: &'static str,
    rows: Vec<(Row, Outcome)>,
}

impl Report {
    pub fn new(config: &Config, rows: &[Row]) -> Self {
        let (against, chart_title) = match &config.against {
            Against::Peers(bin) => (peer_versions(bin), "Holdfast's speed relative to its peers"),
            Against::Baseline(bin) => {
                (vec![format!("the build in {}", bin.display())], "Holdfast's speed relative to the baseline")
            }
            Against::Nothing => (Vec::new(), "Holdfast was measured alone"),
        };
        let (runs, seconds) = (config.repeats, config.duration.as_secs());
        let mut method = format!(
            "Runs for each row and system: {runs}, of up to {seconds} s for S3 rows. The systems take turns. Figures \
             are medians, with the lowest and highest run in parentheses. CPU is the time of all processes of a \
             system. Holdfast's read cache is on only in rows that say so."
        );
        if rows.iter().any(|row| matches!(row.work, Work::SlowSync(_))) {
            method += &format!(" {}", config.link.describe());
        }
        if rows.iter().any(Row::uses_hdds) {
            method += &format!(" {}", hdd::METHOD);
        }
        for (owner, variables) in [("hf", &client_variables()), ("The baseline's hf", &config.baseline_env)] {
            for (name, value) in variables {
                method += &format!(" {owner} has {name}={value}.");
            }
        }
        if config.trace {
            method += " A trace of all requests runs against Holdfast.";
        }
        if config.quick {
            method += " This is a smoke test with data sets that are smaller than the rows say.";
        }
        Self { processor: processor(), against, method, chart_title, rows: Vec::new() }
    }

    pub fn heading(&self) -> String {
        let against = match self.against.is_empty() {
            true => String::new(),
            false => format!(" Compared with {}.", self.against.join(", ")),
        };
        format!("Processor: {}.{against}\n{}\n", self.processor, self.method)
    }

    /// Records a row, and returns the Markdown to print for it. The first row of a table brings the header.
    pub fn add(&mut self, row: &Row, outcome: Outcome) -> String {
        let text = match (&outcome, self.rows.last().map(|(_, previous)| previous)) {
            (Outcome::Comparison(new), Some(Outcome::Comparison(_))) => new.table_row(&row.title),
            (Outcome::Comparison(new), _) => format!("\n{}{}", new.table_header(), new.table_row(&row.title)),
            (Outcome::Note { text, .. }, _) => format!("\n{}: {text}\n", row.title),
        };
        self.rows.push((row.clone(), outcome));
        text
    }

    pub fn json(&self) -> Value {
        let row = |(row, outcome): &(Row, Outcome)| {
            let mut value = match outcome {
                Outcome::Comparison(comparison) => comparison.json(),
                Outcome::Note { figures, .. } => figures.clone(),
            };
            value["name"] = json!(row.name);
            value["title"] = json!(row.title);
            value
        };
        let rows: Vec<_> = self.rows.iter().map(row).collect();
        json!({"processor": self.processor, "against": self.against, "method": self.method, "rows": rows})
    }

    pub fn chart(&self) -> String {
        let bars = self.rows.iter().filter_map(|(row, outcome)| {
            let Outcome::Comparison(comparison) = outcome else { return None };
            Some(Bar {
                label: &row.title,
                against: comparison.sides.get(1)?.label,
                ratio: comparison.ratio()?,
            })
        });
        chart::render(self.chart_title, &self.processor, &bars.collect::<Vec<_>>())
    }
}

/// The HF_ variables whose value is a short word or number. Other programs use the prefix too, for tokens and URLs.
fn client_variables() -> Vec<(String, String)> {
    let is_plain = |value: &str| {
        (1..=16).contains(&value.len()) && value.chars().all(|c| c.is_ascii_alphanumeric() || c == '.')
    };
    let all = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    all.filter(|(name, value)| name.starts_with("HF_") && is_plain(value)).collect()
}

/// The model, the usable cores, the widest x86 vector extension and the level that `HOLDFAST_SIMD` forces.
fn processor() -> String {
    let lscpu = process::output(Command::new("lscpu").env("LC_ALL", "C")).unwrap_or_default();
    let field = |name: &str| lscpu.lines().find_map(|line| line.trim().strip_prefix(name)).map(str::trim);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut parts = vec![field("Model name:").unwrap_or("unknown").to_owned(), format!("{cores} cores")];
    let has = |flag: &str| field("Flags:").is_some_and(|flags| flags.split(' ').any(|found| found == flag));
    let extension = [("avx512f", "AVX-512"), ("avx2", "AVX2")].into_iter().find(|(flag, _)| has(flag));
    parts.extend(extension.map(|(_, name)| name.to_owned()));
    parts.extend(std::env::var("HOLDFAST_SIMD").ok().map(|level| format!("HOLDFAST_SIMD={level}")));
    parts.join(", ")
}

fn peer_versions(bin: &Path) -> Vec<String> {
    // Each peer with the position of the version among the words that it prints.
    let peers = [
        ("MinIO", "minio", "--version", 2),
        ("Garage", "garage", "--version", 1),
        ("SeaweedFS", "weed", "version", 2),
        ("Syncthing", "syncthing", "--version", 1),
    ];
    let version = |(name, program, argument, position): (&str, &str, &str, usize)| {
        let text = process::output(Command::new(bin.join(program)).arg(argument)).ok()?;
        Some(format!("{name} {}", text.split_whitespace().nth(position)?))
    };
    peers.into_iter().filter_map(version).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs that each move 1 GB in one operation.
    fn side(label: &'static str, seconds: &[f64], cpu_s: f64) -> Side {
        let sample = |&seconds: &f64| Sample {
            operations: 1,
            bytes: 1_000_000_000,
            seconds,
            cpu_s,
            timed_out: false,
            disk_work: None,
        };
        Side { label, samples: seconds.iter().map(sample).collect() }
    }

    fn row(unit: Unit, sides: Vec<Side>, target: Option<(f64, bool)>) -> String {
        let target = target.map(|(ratio, no_more_cpu)| Target { ratio, no_more_cpu });
        let comparison = Comparison { unit, sides, target, hit_ratio: None };
        let row = comparison.table_row("work");
        assert_eq!(row.matches('|').count() * 2, comparison.table_header().matches('|').count());
        row
    }

    #[test]
    fn the_ratio_compares_medians() {
        let sides = vec![side("Holdfast", &[2.0, 100.0, 1.0], 3.0), side("MinIO", &[4.0], 2.5)];
        assert_eq!(
            row(Unit::Throughput, sides, Some((1.3, false))),
            "| work | 500 MB/s (10.0 to 1000) | 3.00 s/GB | MinIO | 250 MB/s | 2.50 s/GB | **2.00x** | 1.3x: met |\n"
        );
    }

    #[test]
    fn the_spread_of_a_ratio_compares_consecutive_runs() {
        let sides = vec![side("Holdfast", &[1.0, 2.0], 1.0), side("MinIO", &[2.0, 6.0], 1.0)];
        assert!(row(Unit::Throughput, sides, None).ends_with("**2.25x** (2.00 to 3.00) | none |\n"));
    }

    #[test]
    fn runs_that_reached_the_time_limit_are_marked() {
        let mut ours = side("Holdfast", &[4.0, 5.0], 1.0);
        ours.samples[1].timed_out = true;
        assert!(
            row(Unit::Throughput, vec![ours], None)
                .contains("225 MB/s (200 to 250), 1 of 2 runs unfinished |")
        );
    }

    #[test]
    fn more_cpu_misses_a_target_that_limits_it() {
        let sides = vec![side("Holdfast", &[2.0], 3.0), side("MinIO", &[4.0], 2.5)];
        assert!(row(Unit::Throughput, sides, Some((1.3, true))).ends_with("1.3x at no more CPU: missed |\n"));
    }

    #[test]
    fn a_higher_latency_is_a_ratio_below_one() {
        let sides = vec![side("Holdfast", &[0.08], 0.01), side("baseline", &[0.04], 0.01)];
        assert!(row(Unit::Latency, sides, Some((0.95, false))).ends_with("**0.50x** | 0.95x: missed |\n"));
    }

    #[test]
    fn a_row_without_a_peer_has_no_ratio() {
        let sides = vec![side("Holdfast", &[0.05], 0.001)];
        assert_eq!(row(Unit::Requests, sides, None), "| work | 20.0 req/s | 1000 µs/req |\n");
    }

    #[test]
    fn the_median_of_an_even_count_is_the_mean_of_the_middle_two() {
        assert_eq!(median(vec![4.0, 1.0, 2.0, 9.0]), 3.0);
    }
}
