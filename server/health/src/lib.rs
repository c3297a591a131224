//! The health model. `status`, the admin API, the probes and the metrics all come from [`assess`].
//!
//! Everything here is a pure function of [`Facts`]. `what-if` and `ok-to-stop` assess a copy of the facts in
//! which some hosts and devices are down.

mod acme;
pub mod backup;
pub mod capacity;
pub mod changes;
mod checks;
pub mod clocks;
mod codes;
mod delivery;
pub mod disk_faults;
mod facts;
mod faults;
pub mod figures;
pub mod history;
pub mod impact;
mod key_service;
mod layout;
pub mod limits;
pub mod load;
pub mod mail;
mod members;
pub mod model;
pub mod partitions;
pub mod quorum;
mod search;
mod settings;
#[cfg(test)]
pub(crate) mod tests;
pub mod tolerance;

pub use codes::Code;
pub use facts::{Facts, GroupState, Liveness};
pub use faults::Fault;
pub use layout::exposed_groups;

use codes::Severity;
use faults::Part;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How urgently an operator must act.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    #[default]
    Ok,
    /// Requests succeed, but the cluster needs attention.
    Warning,
    /// Reads or writes fail.
    Critical,
}

impl Level {
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

/// One finding about the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reason {
    /// A stable name, such as `device_down`.
    #[schema(value_type = String)]
    pub code: Code,
    pub level: Level,
    /// Advice about the layout or the size. It does not raise the cluster's level.
    pub advisory: bool,
    pub message: String,
    /// What to do next.
    pub action: String,
    pub host: Option<String>,
    pub device: Option<u32>,
    /// The device's directory on its host.
    pub path: Option<String>,
    /// It makes `healthy` false.
    #[serde(skip)]
    pub is_problem: bool,
    /// For a consequence, the hosts and disks whose faults explain it.
    #[serde(skip)]
    due_to: Vec<Part>,
}

impl Reason {
    pub fn new(code: Code, message: impl Into<String>, action: impl Into<String>) -> Self {
        Self {
            code,
            level: code.level(),
            advisory: code.severity() == Severity::Advice,
            message: message.into(),
            action: action.into(),
            host: None,
            device: None,
            path: None,
            is_problem: !code.stays_healthy(),
            due_to: Vec::new(),
        }
    }

    fn on_host(self, name: &str) -> Self {
        Self { host: Some(name.to_owned()), ..self }
    }

    fn due_to(self, parts: impl IntoIterator<Item = Part>) -> Self {
        Self { due_to: parts.into_iter().collect(), ..self }
    }
}

/// The cluster's level, and the reasons for it with the worst first.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Health {
    pub level: Level,
    pub reasons: Vec<Reason>,
    /// The reasons except advice, grouped under their causes for people, with the worst first. Older servers omit it.
    #[serde(default)]
    #[schema(required = true)]
    pub faults: Vec<Fault>,
}

impl Health {
    /// Each reason is a fault of its own. [`assess`] groups them.
    pub fn of(reasons: Vec<Reason>) -> Self {
        Self::grouped(reasons, faults::one_each)
    }

    fn grouped(mut reasons: Vec<Reason>, group: impl FnOnce(&[Reason]) -> Vec<Fault>) -> Self {
        reasons.sort_by_key(|reason| reason.code);
        let levels = reasons.iter().filter(|reason| !reason.advisory).map(|reason| reason.level);
        Self { level: levels.max().unwrap_or_default(), faults: group(&reasons), reasons }
    }

    pub fn find(&self, code: Code) -> Option<&Reason> {
        self.reasons.iter().find(|reason| reason.code == code)
    }

    /// The messages of the reasons that make `healthy` false.
    pub fn problems(&self) -> Vec<String> {
        self.reasons.iter().filter(|reason| reason.is_problem).map(|reason| reason.message.clone()).collect()
    }
}

/// Judges a cluster.
pub fn assess(facts: &Facts) -> Health {
    let live = facts.liveness();
    let mut reasons = checks::all(facts, &live);
    reasons.extend(disk_faults::check(facts, &live));
    reasons.extend(layout::check(facts));
    reasons.extend(capacity::check(facts, &live));
    reasons.extend(clocks::check(&live));
    reasons.extend(clocks::check_jump(facts, &live));
    reasons.extend(members::check(facts, &live));
    reasons.extend(history::check(facts, &live));
    reasons.extend(limits::check(facts, &live));
    reasons.extend(partitions::check(facts, &live));
    reasons.extend(key_service::check(&live));
    reasons.extend(facts.is_rotating_keys.then(|| {
        Reason::new(
            Code::KeyRotationUnfinished,
            "the keys are not fully replaced: old ones may still work, and running hosts may show as down",
            "run `holdfast cluster rotate-keys --yes` again, with the same operator directory",
        )
    }));
    reasons.extend(facts.is_key_unchecked.then(|| {
        Reason::new(
            Code::RecoveryKeyUnchecked,
            "no off-site copy of the recovery key has been tested. Without one, lost metadata and the backup cannot be restored",
            "copy recovery.key off site, and run `holdfast cluster check-recovery-key FILE` with that copy",
        )
    }));
    reasons.extend(delivery::check(facts));
    reasons.extend(delivery::gaps(facts));
    reasons.extend(mail::check(&live));
    reasons.extend(search::check(&live));
    reasons.extend(settings::check(&live));
    reasons.extend(acme::check(facts, &live));
    reasons.extend(backup::check(facts, &live));
    Health::grouped(reasons, |reasons| faults::group(reasons, facts))
}

/// Joins a few names, and counts the rest.
pub fn some_of(names: impl IntoIterator<Item = String>) -> String {
    const SHOWN: usize = 6;
    let names: Vec<String> = names.into_iter().collect();
    match names.len().saturating_sub(SHOWN) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names[..SHOWN].join(", ")),
    }
}
