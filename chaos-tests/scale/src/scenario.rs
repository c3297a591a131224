//! Runs a scenario for one build at both sizes, on copies of its synthetic state.

use crate::{
    Result,
    row::{Kind, Row, Target, Value},
};
use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::symlink,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

/// A directory of a state that is too large to copy. Runs use it through a link, and must not change it.
pub const SHARED_DIR: &str = "shared";

pub struct Scenario {
    pub name: &'static str,
    /// The small and the large size.
    pub sizes: [u64; 2],
    /// What the size counts.
    pub counts: &'static str,
    pub measures: &'static [Measure],
    /// Creates the synthetic state in [`Run::dir`], with the "before" binary.
    pub prepare: fn(&Run) -> Result,
    /// Measures a copy of that state.
    pub measure: fn(&Run, &mut Cells) -> Result,
}

/// The name, the unit and the target of a row.
pub struct Measure(pub &'static str, pub &'static str, pub Target);

/// One binary at one size.
pub struct Run {
    pub binary: PathBuf,
    pub dir: PathBuf,
    pub size: u64,
    pub is_small: bool,
    /// The longest wait for a background job.
    pub wait: Duration,
}

/// The values that a run has measured so far.
#[derive(Default)]
pub struct Cells(BTreeMap<&'static str, Value>);

impl Cells {
    pub fn set(&mut self, Measure(name, unit, _): &Measure, value: impl Into<Value>) {
        let value = value.into();
        eprintln!("  {name}: {value:?} {unit}");
        self.0.insert(name, value);
    }

    /// Records a failure as the value, so that the run can continue with its next row.
    pub fn record(&mut self, measure: &Measure, result: Result<impl Into<Value>>) {
        self.set(measure, result.map_or_else(|error| failed(&error.to_string()), Into::into));
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Build {
    Before,
    After,
}

pub struct Runner {
    pub before: PathBuf,
    pub after: PathBuf,
    /// Holds the synthetic states, and the copy that is being measured.
    pub dir: PathBuf,
    pub divide: u64,
    pub wait: Duration,
}

impl Runner {
    fn sizes(&self, scenario: &Scenario) -> [u64; 2] {
        scenario.sizes.map(|size| (size / self.divide).max(1))
    }

    /// Creates the missing states of a scenario.
    pub fn prepare(&self, scenario: &Scenario) -> Result {
        self.sizes(scenario).into_iter().try_for_each(|size| self.state(scenario, size).map(drop))
    }

    pub fn run(&self, scenario: &Scenario, build: Build) -> Vec<Row> {
        let sizes = self.sizes(scenario);
        let labels = sizes.map(|size| format!("{} {}", with_commas(size), scenario.counts));
        let mut cells = sizes.map(|size| self.cells(scenario, build, size));
        let row = |Measure(name, unit, target): &Measure| {
            let row = Row::new(name, unit, [&labels[0], &labels[1]], Kind::Measured, *target);
            let values = cells.each_mut().map(|cells| cells.0.remove(name));
            match build {
                Build::Before => Row { before: values, ..row },
                Build::After => Row { after: values, ..row },
            }
        };
        scenario.measures.iter().map(row).collect()
    }

    fn cells(&self, scenario: &Scenario, build: Build, size: u64) -> Cells {
        let mut cells = Cells::default();
        if let Err(error) = without_panic(|| self.measure(scenario, build, size, &mut cells)) {
            eprintln!("  failed: {error}");
            for Measure(name, ..) in scenario.measures {
                cells.0.entry(name).or_insert_with(|| failed(&error.to_string()));
            }
        }
        cells
    }

    fn measure(&self, scenario: &Scenario, build: Build, size: u64, cells: &mut Cells) -> Result {
        let state = self.state(scenario, size)?;
        eprintln!("{}: {build:?}, {size} {}", scenario.name, scenario.counts);
        let start = Instant::now();
        let copy = tempfile::Builder::new().prefix("run-").tempdir_in(&self.dir)?;
        copy_state(&state, copy.path())?;
        // Otherwise the server's first fsync would wait for the copy.
        Command::new("sync").arg("--file-system").arg(copy.path()).status()?;
        let binary = if build == Build::Before { &self.before } else { &self.after };
        let run = self.run_in(copy.path(), binary, scenario, size);
        let result = (scenario.measure)(&run, cells);
        drop(copy);
        eprintln!("  took {:.0} s", start.elapsed().as_secs_f64());
        result
    }

    fn run_in(&self, dir: &Path, binary: &Path, scenario: &Scenario, size: u64) -> Run {
        let is_small = size == self.sizes(scenario)[0];
        Run { binary: binary.to_owned(), dir: dir.to_owned(), size, is_small, wait: self.wait }
    }

    /// The directory of a state. It gets its name only when it is complete.
    fn state(&self, scenario: &Scenario, size: u64) -> Result<PathBuf> {
        let state = self.dir.join(format!("{}-{size}", scenario.name));
        if !state.exists() {
            eprintln!("{}: creating the state with {size} {}", scenario.name, scenario.counts);
            let start = Instant::now();
            let partial = tempfile::Builder::new().prefix("partial-").tempdir_in(&self.dir)?;
            (scenario.prepare)(&self.run_in(partial.path(), &self.before, scenario, size))?;
            fs::rename(partial.keep(), &state)?;
            eprintln!("  took {:.0} s", start.elapsed().as_secs_f64());
        }
        Ok(state)
    }
}

fn failed(reason: &str) -> Value {
    Value::Failed(reason.lines().next().unwrap_or_default().to_owned())
}

/// The helpers of the end-to-end tests panic on an error.
fn without_panic(work: impl FnOnce() -> Result) -> Result {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        Err(panic.downcast_ref::<String>().map_or("a helper panicked", String::as_str).into())
    })
}

/// Copies a directory. RocksDB never changes a table file, so those are hard links. Sockets are left out.
pub fn copy_state(from: &Path, to: &Path) -> Result {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, source, target) = (entry.file_type()?, entry.path(), to.join(entry.file_name()));
        if entry.file_name() == SHARED_DIR {
            symlink(source, target)?;
        } else if kind.is_symlink() {
            symlink(fs::read_link(source)?, target)?;
        } else if kind.is_dir() {
            copy_state(&source, &target)?;
        } else if source.extension().is_some_and(|extension| extension == "sst") {
            fs::hard_link(source, target)?;
        } else if kind.is_file() {
            fs::copy(source, target)?;
        }
    }
    Ok(())
}

fn with_commas(number: u64) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{},{:03}", with_commas(number / 1000), number % 1000),
    }
}
