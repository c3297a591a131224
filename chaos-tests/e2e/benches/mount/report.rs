//! Runs the clients in turns, and prints medians, spreads and ratios. For every figure, lower is better.

use crate::{Settings, client::Client};
use std::time::{Duration, Instant};

pub struct Figure {
    pub title: String,
    pub target: Target,
}

pub enum Target {
    /// rclone's median with its defaults, divided by that of `hf`, is at least this.
    Ratio(f64),
    /// Every run of `hf` is below this.
    Below(f64),
    None,
}

struct Series<const N: usize> {
    client: Client,
    spent: Duration,
    runs: Vec<[f64; N]>,
}

impl<const N: usize> Series<N> {
    /// The median, minimum and maximum of one figure.
    fn summary(&self, figure: usize) -> [f64; 3] {
        let mut values: Vec<f64> = self.runs.iter().map(|run| run[figure]).collect();
        values.sort_by(f64::total_cmp);
        let last = values.len() - 1;
        [values[last / 2].midpoint(values[last.div_ceil(2)]), values[0], values[last]]
    }
}

/// Calls `measure` with each selected one of `clients` and the number of the round. It returns a value for each figure,
/// which is infinite if the client did not finish in time.
pub fn compare<const N: usize>(
    settings: &Settings,
    clients: &[Client],
    figures: [Figure; N],
    mut measure: impl FnMut(Client, usize) -> [f64; N],
) {
    let selected = clients.iter().filter(|client| settings.clients.contains(client));
    let mut all: Vec<Series<N>> =
        selected.map(|&client| Series { client, spent: Duration::ZERO, runs: Vec::new() }).collect();
    for round in 0..settings.runs {
        let mut order: Vec<&mut Series<N>> =
            all.iter_mut().filter(|series| series.spent < settings.client_time).collect();
        // The server's state changes from run to run, so no client is always first.
        if !round.is_multiple_of(2) {
            order.reverse();
        }
        for series in order {
            let start = Instant::now();
            let values = measure(series.client, round);
            series.spent += start.elapsed();
            series.runs.push(values);
            println!("  run {} of {}: {}", round + 1, series.client.name(), values.map(display).join(", "));
        }
    }
    for (index, figure) in figures.iter().enumerate() {
        print_figure(figure, index, &all);
    }
    if all.iter().any(|series| series.runs.len() < settings.runs) {
        println!("  slow clients had fewer runs: raise HOLDFAST_BENCH_CLIENT_SECONDS to repeat them");
    }
}

fn print_figure<const N: usize>(figure: &Figure, index: usize, all: &[Series<N>]) {
    println!("  {}", figure.title);
    println!("    {:<9} {:>9} {:>9} {:>9} {:>4} {:>8}  target", "", "median", "min", "max", "runs", "/ hf");
    let hf = all.iter().find(|series| series.client == Client::Hf).map(|series| series.summary(index)[0]);
    for series in all {
        let summary = series.summary(index);
        let ratio = hf.map(|hf| summary[0] / hf).filter(|ratio| ratio.is_finite());
        let outcome = |is_met: bool| if is_met { "met" } else { "MISSED" };
        let verdict = match (&figure.target, series.client, ratio) {
            (&Target::Ratio(least), Client::Rclone, Some(ratio)) => {
                format!("{least}x: {}", outcome(ratio >= least))
            }
            (&Target::Below(limit), Client::Hf, _) => {
                format!("under {limit}: {}", outcome(summary[2] < limit))
            }
            _ => String::new(),
        };
        let [median, min, max] = summary.map(display);
        let ratio = ratio.map_or_else(|| "-".to_owned(), |ratio| format!("{ratio:.2}x"));
        let (name, runs) = (series.client.name(), series.runs.len());
        println!("    {name:<9} {median:>9} {min:>9} {max:>9} {runs:>4} {ratio:>8}  {verdict}");
    }
}

fn display(value: f64) -> String {
    let decimals = if value < 10.0 { 3 } else { 1 };
    if value.is_finite() { format!("{value:.decimals$}") } else { "timeout".to_owned() }
}
