//! Measures how the costs of two Holdfast builds grow with the size of a cluster: `make bench-scale`.
//!
//! Each scenario runs the real binaries on synthetic state, at a small and at a large size. The "before"
//! binary creates the state, so the "after" binary finds it as it would after an upgrade.

mod catch_up;
mod cost;
mod fill;
mod host;
mod memory;
mod metadata;
mod partitions;
mod report;
mod restart;
mod row;
mod scenario;
mod simulated;
mod spaces;
mod topology;
mod users;
mod zones;

use clap::{Parser, ValueEnum, builder::PossibleValuesParser};
use report::Report;
use scenario::{Build, Runner, Scenario};
use std::{env, fs, path::PathBuf, process::ExitCode, time::Duration};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const SCENARIOS: [Scenario; 7] = [
    metadata::SCENARIO,
    memory::SCENARIO,
    spaces::SCENARIO,
    topology::SCENARIO,
    restart::SCENARIO,
    catch_up::SCENARIO,
    users::SCENARIO,
];

/// The scenario that runs no binary.
const SIMULATED: &str = "simulated";

/// Measure two builds of Holdfast at a small and a large size
#[derive(Parser)]
struct Options {
    /// The earlier holdfast binary; it also creates the synthetic state
    #[arg(long, value_name = "FILE")]
    before: PathBuf,
    /// The later binary [default: holdfast in HOLDFAST_BIN_DIR, or beside this program]
    #[arg(long, value_name = "FILE")]
    after: Option<PathBuf>,
    /// Run only these scenarios, separated by commas
    #[arg(long, value_name = "SCENARIO", value_delimiter = ',', value_parser = scenario_names())]
    only: Vec<String>,
    /// Which builds to measure; "none" only prints the merged files
    #[arg(long, value_enum, default_value = "both")]
    build: Builds,
    /// Only create the synthetic state in --dir
    #[arg(long, requires = "dir")]
    prepare: bool,
    /// Divide all sizes by N, for a quick trial
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    divide: u64,
    /// The longest wait for an audit, a restart or a catch-up
    #[arg(long, value_name = "SECONDS", default_value_t = 300)]
    wait: u64,
    /// Write the table as JSON after each scenario, with the merged rows
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// Start from the rows of a saved run; can be repeated
    #[arg(long, value_name = "FILE")]
    merge: Vec<PathBuf>,
    /// Keep the synthetic state here for later runs [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Builds {
    Before,
    After,
    Both,
    None,
}

fn scenario_names() -> PossibleValuesParser {
    PossibleValuesParser::new(SCENARIOS.iter().map(|scenario| scenario.name).chain([
        SIMULATED,
        partitions::NAME,
        zones::NAME,
    ]))
}

fn main() -> ExitCode {
    let arguments: Vec<_> = env::args_os().skip(1).collect();
    let result = match arguments.as_slice() {
        [first, data, files, work] if first == memory::CHILD_ARGUMENT => {
            memory::commit(data.as_ref(), &files.to_string_lossy(), work == memory::OVERWRITE)
                .map(|()| ExitCode::SUCCESS)
        }
        _ => run(&Options::parse()),
    };
    result.unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::FAILURE
    })
}

fn run(options: &Options) -> Result<ExitCode> {
    let temporary = tempfile::tempdir()?;
    let runner = runner(options, options.dir.clone().unwrap_or_else(|| temporary.path().to_owned()))?;
    let is_selected = |name: &str| options.only.is_empty() || options.only.iter().any(|only| only == name);
    let mut scenarios = SCENARIOS.iter().filter(|scenario| is_selected(scenario.name));
    if options.prepare {
        scenarios.try_for_each(|scenario| runner.prepare(scenario))?;
        return Ok(ExitCode::SUCCESS);
    }
    let builds: &[Build] = match options.build {
        Builds::Before => &[Build::Before],
        Builds::After => &[Build::After],
        Builds::Both => &[Build::Before, Build::After],
        Builds::None => &[],
    };
    let mut report = Report::default();
    options.merge.iter().try_for_each(|path| report.merge(path))?;
    let mut add = |rows: Vec<row::Row>| {
        rows.into_iter().for_each(|row| report.add(row));
        options.save.as_ref().map_or(Ok(()), |path| report.save(path))
    };
    // A file that cannot be written must fail before the long runs.
    add(Vec::new())?;
    for scenario in scenarios {
        builds.iter().try_for_each(|build| add(runner.run(scenario, *build)))?;
    }
    if is_selected(partitions::NAME) && !builds.is_empty() {
        add(partitions::rows(&runner.after)?)?;
    }
    if is_selected(zones::NAME) && !builds.is_empty() {
        add(zones::rows(&runner.after)?)?;
    }
    if is_selected(SIMULATED) && !builds.is_empty() {
        add(simulated::rows())?;
    }
    print!("{}", report.markdown());
    Ok(if report.has_failures() { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn runner(options: &Options, dir: PathBuf) -> Result<Runner> {
    let after = match (&options.after, env::var_os("HOLDFAST_BIN_DIR").filter(|dir| !dir.is_empty())) {
        (Some(path), _) => path.clone(),
        (None, Some(dir)) => holdfast_e2e::workspace_root().join(dir).join("holdfast"),
        (None, None) => env::current_exe()?.with_file_name("holdfast"),
    };
    // Hosts run in their own directories, so these paths must be absolute.
    let absolute =
        |path: &PathBuf| fs::canonicalize(path).map_err(|error| format!("{}: {error}", path.display()));
    fs::create_dir_all(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    Ok(Runner {
        before: absolute(&options.before)?,
        after: absolute(&after)?,
        dir: absolute(&dir)?,
        divide: options.divide,
        wait: Duration::from_secs(options.wait),
    })
}
