//! `holdfast-chaos`: injects faults into a cluster in network namespaces and writes a report. Its `verify`
//! command checks a cluster that already runs.

use clap::{Parser, Subcommand, builder::PossibleValuesParser};
use holdfast_chaos_tests_cluster::{Layout, Plan, fault_names, paths, rehearsal, run, run_layout, verify};
use std::{path::PathBuf, process::ExitCode, time::Duration};

/// Run a cluster in network namespaces under faults, and check for lost writes and stale reads
#[derive(Debug, Parser)]
#[command(name = "holdfast-chaos", args_conflicts_with_subcommands = true)]
struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    /// Path of the holdfast binary
    #[arg(long, default_value = "target/release/holdfast")]
    program: PathBuf,
    /// Start the cluster on this older holdfast binary and upgrade it during the run
    #[arg(long)]
    previous: Option<PathBuf>,
    /// Directory for the cluster; must be new, empty, or left by an earlier run, whose data is deleted
    #[arg(long, default_value = "chaos-data")]
    dir: PathBuf,
    /// Run this layout with its outages of hosts or sites, instead of eleven hosts in three racks with --faults
    #[arg(long, conflicts_with_all = ["faults", "seconds"])]
    layout: Option<Layout>,
    /// Grow to this many metadata partitions; with --previous, after the upgrade
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=32))]
    partitions: u32,
    /// Random seed that selects the faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Kinds or groups of faults, separated by commas; they run in turn, and the seed selects the first [default: brief]
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(fault_names()))]
    faults: Vec<String>,
    /// How long to inject faults, in seconds
    #[arg(long, default_value_t = 300)]
    seconds: u64,
    /// File to write the report to
    #[arg(long, default_value = "chaos-report.md")]
    report: PathBuf,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check your own cluster for outages and lost or wrong data while you inject the faults
    #[command(after_help = verify::AFTER_HELP)]
    Verify(verify::Options),
    /// Upgrade a test cluster under load, and take it through a year of faults and changes in a random order
    Rehearse(rehearsal::Options),
}

fn main() -> ExitCode {
    let args = Args::parse();
    match &args.command {
        Some(Command::Verify(options)) => return ExitCode::from(verify::main(options)),
        Some(Command::Rehearse(options)) => return ExitCode::from(rehearsal::main(options)),
        None => {}
    }
    if let Err(error) = paths::prepare_run(&args.dir, &args.report, "# Chaos, seed ") {
        eprintln!("holdfast-chaos: {error}");
        return ExitCode::from(2);
    }
    let program = std::fs::canonicalize(&args.program).unwrap_or(args.program);
    let dir = std::path::absolute(&args.dir).unwrap_or(args.dir);
    let previous = args.previous.map(|path| std::fs::canonicalize(&path).unwrap_or(path));
    let duration = Duration::from_secs(args.seconds);
    let plan =
        Plan { partitions: args.partitions, seed: args.seed, faults: args.faults, at_least: 1, duration };
    let result = match args.layout {
        Some(layout) => run_layout(layout, &dir, &program, previous.as_deref(), &plan),
        None => run(&dir, &program, previous.as_deref(), &plan),
    };
    match result {
        Ok(report) => {
            let text = report.text(args.seed);
            print!("{text}");
            if let Err(error) = std::fs::write(&args.report, text) {
                eprintln!("holdfast-chaos: {}: {error}", args.report.display());
            }
            if report.violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => {
            eprintln!("holdfast-chaos: {error}");
            ExitCode::FAILURE
        }
    }
}
