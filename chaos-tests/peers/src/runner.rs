//! Measures one row after another. A system starts for the first row that needs it and stops after the last.

use crate::{
    backup, disk,
    hdd::{self, device::Format},
    link::Sites,
    load::Load,
    memory,
    options::{Against, Config},
    process,
    report::{Comparison, Outcome, Sample, Side, Target},
    rows::{BASELINE_TARGET, Row, Work},
    sync::SyncWork,
    sync_systems::SyncPair,
    systems::{Spec, System, Topology, Tuning},
    zipf,
};
use std::{io, path::Path};

/// The read cache of the cached rows. All data sets together are less than half as large.
const LARGE_CACHE_MIB: u64 = 2048;

pub struct Runner<'a> {
    config: &'a Config,
    scratch: &'a Path,
    systems: Vec<(Spec, System)>,
    /// Holdfast's pair of devices, then the pair that it is compared with.
    sync_pairs: Vec<SyncPair>,
}

impl<'a> Runner<'a> {
    pub fn new(config: &'a Config, scratch: &'a Path) -> Self {
        Self { config, scratch, systems: Vec::new(), sync_pairs: Vec::new() }
    }

    /// Measures `row`, then stops the systems that no `later` row needs. After an error it stops all of them.
    pub fn measure(&mut self, row: &Row, later: &[Row]) -> io::Result<Outcome> {
        let outcome = self.dispatch(row);
        let later = if outcome.is_ok() { later } else { &[] };
        let needed: Vec<_> = later.iter().flat_map(|row| self.specs(row)).collect();
        self.systems.retain(|(spec, _)| needed.contains(spec));
        if !later.iter().any(|row| matches!(row.work, Work::Sync(_))) {
            self.sync_pairs.clear();
        }
        outcome
    }

    fn dispatch(&mut self, row: &Row) -> io::Result<Outcome> {
        let (config, scratch) = (self.config, self.scratch);
        match row.work {
            Work::S3 { load, cached, .. } => self.s3(row, load, cached).map(Outcome::Comparison),
            Work::Hdd { load, format } => self.hdd(row, load, format).map(Outcome::Comparison),
            Work::HddNightly => {
                self.note(Tuning::ShortGrace, |spec| hdd::nightly::measure(spec, scratch, config))
            }
            Work::HddRebuild { object_mib } => self
                .note(Tuning::SpareDrives, |spec| hdd::rebuild::measure(spec, scratch, config, object_mib)),
            Work::Sync(work) => self.sync(row, work).map(Outcome::Comparison),
            Work::SlowSync(work) => self.slow_sync(row, work).map(Outcome::Comparison),
            Work::Zipf => self.note(Tuning::ReadCacheMib(zipf::cache_mib(config)), |spec| {
                zipf::measure(&mut spec.start(scratch)?, config)
            }),
            Work::Memory => {
                self.note(Tuning::FixedBudgets, |spec| memory::measure(&spec.start(scratch)?, config))
            }
            Work::BackupPuts => backup::puts::measure(scratch, config),
            Work::BackupRestore => backup::restore::measure(scratch, config),
            Work::BackupFolder => backup::folder::measure(scratch, config),
            Work::Disk => disk::measure(scratch, config),
        }
    }

    fn this_build(&self, topology: Topology, tuning: Tuning) -> Spec {
        Spec::Holdfast { bin: self.config.build.clone(), is_baseline: false, topology, tuning }
    }

    /// Measures a single host of this build, and then one of the baseline if there is one.
    fn note(&self, tuning: Tuning, measure: impl Fn(&Spec) -> io::Result<Outcome>) -> io::Result<Outcome> {
        let topology = Topology::Single;
        let ours = measure(&self.this_build(topology, tuning))?;
        let Against::Baseline(bin) = &self.config.against else { return Ok(ours) };
        let baseline = Spec::Holdfast { bin: bin.clone(), is_baseline: true, topology, tuning };
        let theirs = measure(&baseline);
        Ok(ours.with_baseline(theirs.map_err(blame(baseline.label()))?))
    }

    /// The systems of an S3 row, this build first.
    fn specs(&self, row: &Row) -> Vec<Spec> {
        let Work::S3 { topology, cached, .. } = row.work else { return Vec::new() };
        let tuning = if cached { Tuning::ReadCacheMib(LARGE_CACHE_MIB) } else { Tuning::Uncached };
        self.specs_with(row, topology, tuning)
    }

    fn specs_with(&self, row: &Row, topology: Topology, tuning: Tuning) -> Vec<Spec> {
        let mut specs = vec![self.this_build(topology, tuning)];
        match &self.config.against {
            Against::Peers(bin) if row.peer_program() == Some("weed") => {
                specs.push(Spec::Seaweed { bin: bin.clone() });
            }
            Against::Peers(bin) if row.peer_program() == Some("garage") => {
                specs.push(Spec::Garage { bin: bin.clone() })
            }
            Against::Peers(bin) => specs.push(Spec::Minio { bin: bin.clone(), topology }),
            Against::Baseline(bin) => {
                specs.push(Spec::Holdfast { bin: bin.clone(), is_baseline: true, topology, tuning });
            }
            Against::Nothing => {}
        }
        specs
    }

    fn target(&self, row: &Row) -> Option<Target> {
        match self.config.against {
            Against::Peers(_) => row.peer_target(),
            Against::Baseline(_) => BASELINE_TARGET,
            Against::Nothing => None,
        }
    }

    /// The index of the running system for `spec`, which is started if necessary.
    fn ensure_running(&mut self, spec: &Spec) -> io::Result<usize> {
        if let Some(index) = self.systems.iter().position(|(running, _)| running == spec) {
            return Ok(index);
        }
        self.systems.push((spec.clone(), spec.start(self.scratch)?));
        Ok(self.systems.len() - 1)
    }

    fn s3(&mut self, row: &Row, load: Load, cached: bool) -> io::Result<Comparison> {
        let specs = self.specs(row);
        let mut indexes = Vec::new();
        for spec in &specs {
            let index = self.ensure_running(spec).map_err(blame(spec.label()))?;
            load.prepare(&mut self.systems[index].1, self.config).map_err(blame(spec.label()))?;
            indexes.push(index);
        }
        let system = |side: usize| &self.systems[indexes[side]].1;
        let counters = system(0).cache_counters();
        let _trace = self.config.trace.then(|| system(0).trace(&self.config.build)).transpose()?;
        let sides = alternate(self.config, specs.iter().map(Spec::label), |side| {
            process::flush_file_system(self.scratch)?;
            load.run(system(side), self.config.duration)
        })?;
        Ok(Comparison {
            unit: load.unit(),
            sides,
            target: self.target(row),
            hit_ratio: system(0).cache_counters().hit_ratio_since(counters).filter(|_| cached),
        })
    }

    fn hdd(&self, row: &Row, load: Load, format: Format) -> io::Result<Comparison> {
        let specs = self.specs_with(row, Topology::Single, Tuning::Uncached);
        let mut systems = [None, None];
        let sides = alternate(self.config, specs.iter().map(Spec::label), |side| {
            let spec = &specs[side];
            let system = systems[side].take().map_or_else(|| spec.start_on_hdds(self.scratch, format), Ok)?;
            let (system, sample) = hdd::run(load, spec, system, self.config)?;
            systems[side] = Some(system);
            Ok(sample)
        })?;
        Ok(Comparison { unit: load.unit(), sides, target: self.target(row), hit_ratio: None })
    }

    /// Side 0 is this build, and side 1 is what it is compared with.
    fn start_pair(&self, side: usize, sites: Sites) -> io::Result<SyncPair> {
        let (config, scratch) = (self.config, self.scratch);
        match (side, &config.against) {
            (0, _) | (_, Against::Nothing) => {
                SyncPair::holdfast("Holdfast", &config.build, &[], sites, scratch)
            }
            (_, Against::Peers(bin)) => SyncPair::syncthing(bin, sites, scratch),
            (_, Against::Baseline(bin)) => {
                SyncPair::holdfast("baseline", bin, &config.baseline_env, sites, scratch)
            }
        }
    }

    fn start_pairs(&self, sites: Sites) -> io::Result<Vec<SyncPair>> {
        let sides = if matches!(self.config.against, Against::Nothing) { 1 } else { 2 };
        (0..sides).map(|side| self.start_pair(side, sites)).collect()
    }

    fn sync(&mut self, row: &Row, work: SyncWork) -> io::Result<Comparison> {
        let config = self.config;
        if self.sync_pairs.is_empty() {
            self.sync_pairs = self.start_pairs(Sites::LOOPBACK)?;
        }
        let labels: Vec<_> = self.sync_pairs.iter().map(|pair| pair.label).collect();
        let sides = alternate(config, labels, |side| work.run(&mut self.sync_pairs[side], config, None))?;
        Ok(Comparison { unit: work.unit(), sides, target: self.target(row), hit_ratio: None })
    }

    fn slow_sync(&self, row: &Row, work: SyncWork) -> io::Result<Comparison> {
        let (config, link) = (self.config, &self.config.link);
        let _emulator = link.start(self.scratch)?;
        let pairs = self.start_pairs(link.sites())?;
        let labels: Vec<_> = pairs.iter().map(|pair| pair.label).collect();
        let mut pairs: Vec<_> = pairs.into_iter().map(Some).collect();
        let sides = alternate(config, labels, |side| {
            let mut pair = pairs[side].take().map_or_else(|| self.start_pair(side, link.sites()), Ok)?;
            let sample = work.run(&mut pair, config, Some(link.time_limit()))?;
            // An unfinished transfer would continue during the next run, so its pair is stopped.
            pairs[side] = (!sample.timed_out).then_some(pair);
            Ok(sample)
        })?;
        Ok(Comparison { unit: work.unit(), sides, target: self.target(row), hit_ratio: None })
    }
}

/// Runs the sides in turn, so that a change in the machine's speed affects them alike.
fn alternate(
    config: &Config,
    labels: impl IntoIterator<Item = &'static str>,
    mut run: impl FnMut(usize) -> io::Result<Sample>,
) -> io::Result<Vec<Side>> {
    let mut sides: Vec<_> = labels.into_iter().map(|label| Side { label, samples: Vec::new() }).collect();
    for _ in 0..config.repeats {
        for (index, side) in sides.iter_mut().enumerate() {
            side.samples.push(run(index).map_err(blame(side.label))?);
        }
    }
    Ok(sides)
}

/// Adds the name of the system to an error.
fn blame(label: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{label}: {error}"))
}
