//! The counters of a run, and the things that it could not carry over.

use serde::Serialize;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Something that differs between the two stores after the run.
#[derive(Debug, Serialize)]
pub struct Problem<'a> {
    /// A bucket, `BUCKET/KEY`, or a user, group, policy or access key.
    pub item: &'a str,
    /// The source's id of the version, or Holdfast's if the source has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<&'a str>,
    pub problem: String,
}

/// In a dry run, what would change.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Totals {
    pub buckets: u64,
    /// Versions and delete markers.
    pub copied: u64,
    pub copied_bytes: u64,
    /// Versions that an earlier run copied.
    pub present: u64,
    /// Versions whose tags or locks changed.
    pub updated: u64,
    pub removed: u64,
    /// Bucket settings that were written or removed.
    pub settings: u64,
    /// Users, groups, policies and access keys that were written or removed.
    pub identities: u64,
    pub problems: u64,
    #[serde(skip)]
    pub current_bucket: String,
}

pub struct Report {
    totals: Mutex<Totals>,
    on_problem: Box<dyn Fn(&Problem<'_>) + Send + Sync>,
}

impl Report {
    pub fn new(on_problem: impl Fn(&Problem<'_>) + Send + Sync + 'static) -> Self {
        Self { totals: Mutex::default(), on_problem: Box::new(on_problem) }
    }

    pub fn totals(&self) -> Totals {
        self.count().clone()
    }

    pub(crate) fn count(&self) -> MutexGuard<'_, Totals> {
        self.totals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn start_bucket(&self, name: &str) {
        let mut totals = self.count();
        totals.buckets += 1;
        name.clone_into(&mut totals.current_bucket);
    }

    /// Lists something that no later run can check, so it does not make the run incomplete.
    pub fn note(&self, item: &str, problem: String) {
        (self.on_problem)(&Problem { item, version: None, problem });
    }

    pub fn problem(&self, item: &str, version: Option<&str>, problem: String) {
        self.count().problems += 1;
        (self.on_problem)(&Problem { item, version, problem });
    }
}
