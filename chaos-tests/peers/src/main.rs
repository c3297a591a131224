//! Measures Holdfast against MinIO, Garage, SeaweedFS and Syncthing, or against another Holdfast build: `make bench-peers`.
//!
//! Absolute figures depend on the machine and its load. Runs of the two systems alternate, so their ratio does not.

mod backup;
mod chart;
mod data;
mod disk;
mod edits;
mod garage;
mod hdd;
mod hosts;
mod link;
mod load;
mod memory;
mod options;
mod process;
mod report;
mod rows;
mod runner;
mod s3;
mod sandbox;
mod sync;
mod sync_systems;
mod systems;
mod tls;
mod zipf;

use clap::Parser;
use options::{Config, Options};
use report::Report;
use std::{fs, io, process::ExitCode};

fn main() -> ExitCode {
    run(Options::parse()).unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::FAILURE
    })
}

fn run(options: Options) -> io::Result<ExitCode> {
    let file_bytes = options.file_mib * data::MIB;
    if options.list {
        print!("{}", rows::list(file_bytes));
        return Ok(ExitCode::SUCCESS);
    }
    if options.edits {
        return edits::run().map(|()| ExitCode::SUCCESS);
    }
    let rows = rows::select(&options.rows, options.baseline.is_some(), sandbox::is_root(), file_bytes)
        .map_err(io::Error::other)?;
    let config = Config::new(&options, &rows)?;
    let Some(scratch) = &options.sandbox else { return sandbox::run_self() };
    sandbox::exit_with_parent();

    let mut report = Report::new(&config, &rows);
    print!("{}", report.heading());
    let mut runner = runner::Runner::new(&config, scratch);
    let mut exit_code = ExitCode::SUCCESS;
    for (index, row) in rows.iter().enumerate() {
        match runner.measure(row, &rows[index + 1..]) {
            Ok(outcome) => print!("{}", report.add(row, outcome)),
            Err(error) => {
                eprintln!("error: row {} failed: {error}", row.name);
                exit_code = ExitCode::FAILURE;
            }
        }
    }
    let files = [(&options.json, format!("{:#}\n", report.json())), (&options.chart, report.chart())];
    for (path, text) in files {
        let Some(path) = path else { continue };
        fs::write(path, text).map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
    }
    Ok(exit_code)
}
