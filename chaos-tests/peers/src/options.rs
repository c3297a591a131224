//! The command line, and the validated configuration that is made from it.

use crate::{link::LinkSettings, rows::Row};
use clap::Parser;
use std::{
    env, io,
    path::{Path, PathBuf},
    time::Duration,
};

/// Compare Holdfast with MinIO, Garage, SeaweedFS and Syncthing, and print a Markdown table of ratios
///
/// HOLDFAST_BIN_DIR selects the directory of `holdfast` and `hf`; the default is the directory of this program. Other
/// settings, such as HOLDFAST_SIMD, reach the servers, and HF_ variables, such as HF_TRANSPORT, reach `hf`. Data goes to
/// TMPDIR, which needs 30 GB. The rows on simulated hard disks (hdd-*) run only as root.
#[derive(Parser)]
#[command(name = "holdfast-bench-peers")]
pub struct Options {
    /// Measure only these rows; see --list
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    pub rows: Vec<String>,
    /// List the rows and exit
    #[arg(long)]
    pub list: bool,
    /// Measure only the bytes on the wire for edits of a large file, beside rsync
    #[arg(long, conflicts_with_all = ["rows", "baseline"])]
    pub edits: bool,
    /// Compare with the Holdfast binaries in DIR instead of the peers
    #[arg(long, value_name = "DIR")]
    pub baseline: Option<PathBuf>,
    /// Set a variable for the baseline's `hf` only, to compare two settings of one build; can be repeated
    #[arg(long, value_name = "NAME=VALUE", requires = "baseline", value_parser = parse_variable)]
    baseline_env: Vec<(String, String)>,
    /// Run `holdfast trace` against this build during the S3 rows with one process
    #[arg(long)]
    trace: bool,
    /// Measure only this build, for profiling
    #[arg(long)]
    only_holdfast: bool,
    /// Runs of each system for each row; the median is reported [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100))]
    repeats: Option<u32>,
    /// Length of a run; a PUT run also ends after 320 MiB for each second [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: Option<u64>,
    /// Size of the large file of the sync rows
    #[arg(long, value_name = "N", default_value_t = 1024, value_parser = clap::value_parser!(u64).range(1..=65_536))]
    pub file_mib: u64,
    /// Smoke test: small data sets, and by default one run of one second
    #[arg(long)]
    quick: bool,
    /// Also write the results as JSON
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// Also write a bar chart of the ratios
    #[arg(long, value_name = "FILE.svg")]
    pub chart: Option<PathBuf>,
    /// The temporary directory. Only the copy of this program that runs in the sandbox gets it.
    #[arg(long, hide = true)]
    pub sandbox: Option<PathBuf>,
    #[command(flatten)]
    link: LinkSettings,
}

fn parse_variable(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("use NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// What this build is compared with.
pub enum Against {
    /// The peers, whose programs are in this directory.
    Peers(PathBuf),
    /// Another Holdfast build in this directory.
    Baseline(PathBuf),
    Nothing,
}

pub struct Config {
    /// The directory of the Holdfast binaries under test.
    pub build: PathBuf,
    pub against: Against,
    pub repeats: u32,
    pub duration: Duration,
    pub quick: bool,
    pub link: LinkSettings,
    /// Variables that only the baseline's `hf` gets.
    pub baseline_env: Vec<(String, String)>,
    pub trace: bool,
}

/// `--quick` divides data sets by this.
const QUICK_DIVISOR: u64 = 16;

/// The variable that passes the output of `deploy/peers.sh`.
const PEERS_DIR: &str = "HOLDFAST_PEERS_DIR";

impl Config {
    /// Checks that the programs for `rows` exist, before anything is started.
    pub fn new(options: &Options, rows: &[Row]) -> io::Result<Self> {
        let build = match env::var_os("HOLDFAST_BIN_DIR").filter(|dir| !dir.is_empty()) {
            Some(dir) => holdfast_e2e::workspace_root().join(dir),
            None => env::current_exe()?.with_file_name(""),
        };
        let holdfast: Vec<_> = rows.iter().flat_map(Row::holdfast_programs).copied().collect();
        let peers: Vec<_> = rows.iter().filter_map(Row::peer_program).collect();
        require(&build, &holdfast, "Run `make build`, or set HOLDFAST_BIN_DIR")?;
        let against = match &options.baseline {
            _ if options.only_holdfast => Against::Nothing,
            Some(dir) => {
                require(dir, &holdfast, "--baseline needs a directory with `holdfast` and `hf`")?;
                Against::Baseline(std::path::absolute(dir)?)
            }
            None if peers.is_empty() => Against::Nothing,
            None => {
                let dir = peers_dir();
                require(&dir, &peers, "Run deploy/peers.sh to install it")?;
                Against::Peers(std::path::absolute(dir)?)
            }
        };
        for file in [&options.json, &options.chart].into_iter().flatten() {
            if !std::path::absolute(file)?.parent().is_some_and(Path::is_dir) {
                return Err(io::Error::other(format!("the directory of {} does not exist", file.display())));
            }
        }
        let (repeats, seconds) = if options.quick { (1, 1) } else { (3, 3) };
        Ok(Self {
            build,
            against,
            repeats: options.repeats.unwrap_or(repeats),
            duration: Duration::from_secs(options.seconds.unwrap_or(seconds)),
            quick: options.quick,
            link: options.link.clone(),
            baseline_env: options.baseline_env.clone(),
            trace: options.trace,
        })
    }

    /// A count or a size, reduced for `--quick`.
    pub fn scaled(&self, full: u64) -> u64 {
        if self.quick { full.div_ceil(QUICK_DIVISOR) } else { full }
    }
}

/// Without the variable, this is where `deploy/peers.sh` installs the peers.
fn peers_dir() -> PathBuf {
    let path = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    path(PEERS_DIR).unwrap_or_else(|| {
        let cache = path("XDG_CACHE_HOME").unwrap_or_else(|| path("HOME").unwrap_or_default().join(".cache"));
        cache.join("holdfast/peers/bin")
    })
}

fn require(dir: &Path, programs: &[&str], advice: &str) -> io::Result<()> {
    match programs.iter().map(|program| dir.join(program)).find(|path| !path.is_file()) {
        Some(path) => Err(io::Error::other(format!("{} does not exist. {advice}", path.display()))),
        None => Ok(()),
    }
}
