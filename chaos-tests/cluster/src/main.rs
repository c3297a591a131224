//! `holdfast-chaos`: injects faults into a cluster in network namespaces and writes a report.

use clap::Parser;
use holdfast_chaos_tests_cluster::{can_run, run};
use std::{path::PathBuf, process::ExitCode, time::Duration};

/// Run a cluster in network namespaces under faults, and check for lost writes and stale reads
#[derive(Debug, Parser)]
struct Args {
    /// Path of the holdfast binary
    #[arg(long, default_value = "target/release/holdfast")]
    program: PathBuf,
    /// Start the cluster on this older holdfast binary and upgrade it during the run
    #[arg(long)]
    previous: Option<PathBuf>,
    /// Directory for the cluster; DELETED at the start of the run, and kept afterwards
    #[arg(long, default_value = "chaos-data")]
    dir: PathBuf,
    /// Random seed that selects the faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How long to inject faults, in seconds
    #[arg(long, default_value_t = 300)]
    seconds: u64,
    /// File to write the report to
    #[arg(long, default_value = "chaos-report.md")]
    report: PathBuf,
}

fn main() -> ExitCode {
    let args = Args::parse();
    if let Err(missing) = can_run() {
        eprintln!("holdfast-chaos: {missing}");
        return ExitCode::from(2);
    }
    let program = std::fs::canonicalize(&args.program).unwrap_or(args.program);
    let _begins_anew = std::fs::remove_dir_all(&args.dir);
    let dir = std::path::absolute(&args.dir).unwrap_or(args.dir);
    let previous = args.previous.map(|path| std::fs::canonicalize(&path).unwrap_or(path));
    match run(&dir, &program, previous.as_deref(), args.seed, 1, Duration::from_secs(args.seconds)) {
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
