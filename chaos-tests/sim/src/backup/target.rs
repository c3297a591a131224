//! A target in memory, with outages, lost answers and writes that land late.

use super::{Call, Env, Failed, KEY};
use holdfast_meta_raft_archive::backup::{
    CHECKPOINTS, CheckpointName, GENERATIONS, Name, open_checkpoint, seal,
};
use holdfast_meta_raft_machine::records::{Checkpoint, Generation};
use std::collections::BTreeMap;

/// A write that has timed out lands within this time, or never.
const LATE_MS_MAX: u64 = 4000;

#[derive(Default)]
pub(super) struct Target {
    objects: BTreeMap<String, Vec<u8>>,
    late: Vec<(u64, Name, Vec<u8>)>,
    pub down_until_ms: u64,
    pub flaky_until_ms: u64,
}

/// Access without faults, for restores and checks.
impl Target {
    pub fn object(&self, name: Name) -> Option<&[u8]> {
        self.objects.get(&name.to_string()).map(Vec::as_slice)
    }

    pub fn names(&self, prefix: &str) -> Vec<Name> {
        let names = self.objects.keys().filter(|name| name.starts_with(prefix));
        names.map(|name| Name::parse(name).expect("a name parses back")).collect()
    }

    pub fn generations(&self) -> Vec<Generation> {
        let generation = |name| if let Name::Generation(generation) = name { Some(generation) } else { None };
        self.names(GENERATIONS).into_iter().filter_map(generation).collect()
    }

    pub fn checkpoint_names(&self) -> Vec<CheckpointName> {
        let checkpoint = |name| if let Name::Checkpoint(name) = name { Some(name) } else { None };
        self.names(CHECKPOINTS).into_iter().filter_map(checkpoint).collect()
    }

    pub fn checkpoint(&self, name: CheckpointName) -> Option<Checkpoint> {
        let sealed = self.object(Name::Checkpoint(name))?;
        Some(open_checkpoint(&KEY, name, sealed).expect("this target damages nothing"))
    }

    /// Writes a restored site's marker. No earlier marker lands after it.
    pub fn supersede(&mut self, generation: Generation) {
        self.late.retain(|(_, name, _)| !matches!(name, Name::Generation(_)));
        let name = Name::Generation(generation);
        self.objects.insert(name.to_string(), seal(&KEY, name, [0; 12], &[]));
    }

    pub fn remove_marker(&mut self, generation: Generation) {
        self.objects.remove(&Name::Generation(generation).to_string());
    }
}

impl Env {
    fn flakes(&mut self) -> bool {
        !self.is_calm && self.now_ms < self.target.flaky_until_ms && self.rng.chance(25)
    }

    /// Starts a call to the target.
    pub(super) fn reach(&mut self) -> Call<&Target> {
        if self.now_ms < self.target.down_until_ms || self.flakes() { Err(Failed) } else { Ok(&self.target) }
    }

    pub(super) fn put(&mut self, name: Name, sealed: Vec<u8>) -> Call<()> {
        self.reach()?;
        if self.flakes() {
            let at_ms = self.within(LATE_MS_MAX);
            self.target.late.push((at_ms, name, sealed));
            return Err(Failed);
        }
        self.target.objects.insert(name.to_string(), sealed);
        if self.flakes() { Err(Failed) } else { Ok(()) }
    }

    pub(super) fn delete(&mut self, name: Name) -> Call<()> {
        self.reach()?;
        self.target.objects.remove(&name.to_string());
        if self.flakes() { Err(Failed) } else { Ok(()) }
    }

    pub(super) fn land_late_writes(&mut self) {
        for (at_ms, name, sealed) in std::mem::take(&mut self.target.late) {
            if at_ms > self.now_ms {
                self.target.late.push((at_ms, name, sealed));
            } else {
                self.target.objects.insert(name.to_string(), sealed);
                self.count("late write");
            }
        }
    }
}
