//! Decides which changes of health are announced to administrators.
//!
//! Each reason code settles on its own, so a reason that flaps does not hide one that lasts.

use super::{Code, Health, Level};
use std::collections::{BTreeMap, BTreeSet};

/// Codes that follow from others as time passes, without any new fault. They would only repeat the first mail.
const FOLLOW_UPS: [(&[Code], &[Code]); 2] = [
    (&[Code::PacksDegraded], &[Code::GroupsDegraded, Code::GroupsAtRisk]),
    (&[Code::BackupBehind, Code::BackupDrillOverdue, Code::BackupNotPruned], &[Code::BackupFailing]),
];

/// One host's recent assessments.
pub struct History {
    started_ms: u64,
    now_ms: u64,
    /// For each code that was ever present: whether it is now, and since when that is so.
    codes: BTreeMap<Code, (bool, u64)>,
}

/// The codes that have settled, and whether administrators are told.
#[derive(Debug, PartialEq, Eq)]
pub struct Settled {
    /// Names, so that the codes of a newer release are kept.
    pub codes: BTreeSet<String>,
    pub level: Level,
    /// There is a new code that is no follow-up, or the level has changed.
    pub is_news: bool,
}

fn level_of(names: &BTreeSet<String>) -> Level {
    let known = Code::ALL.iter().filter(|code| names.contains(code.name()));
    known.map(|code| code.level()).max().unwrap_or_default()
}

impl History {
    pub fn new(now_ms: u64) -> Self {
        Self { started_ms: now_ms, now_ms, codes: BTreeMap::new() }
    }

    /// Adds an assessment. Advice is left out, and so is the warning about mail, which would add to the queue.
    pub fn observe(&mut self, health: &Health, now_ms: u64) {
        let reasons =
            health.reasons.iter().filter(|reason| !reason.advisory && reason.code != Code::MailFailing);
        let present: BTreeSet<Code> = reasons.map(|reason| reason.code).collect();
        for code in Code::ALL {
            let is_present = present.contains(code);
            if is_present != self.state(*code).0 {
                self.codes.insert(*code, (is_present, now_ms));
            }
        }
        self.now_ms = now_ms;
    }

    fn state(&self, code: Code) -> (bool, u64) {
        self.codes.get(&code).copied().unwrap_or((false, self.started_ms))
    }

    /// Updates the `announced` codes with those that have been present, or absent, for `hold_ms`.
    pub fn settle(&self, announced: &BTreeSet<String>, hold_ms: u64) -> Settled {
        let mut codes = announced.clone();
        for code in Code::ALL {
            let (is_present, since_ms) = self.state(*code);
            if self.now_ms.saturating_sub(since_ms) < hold_ms {
                continue;
            }
            if is_present {
                codes.insert(code.name().to_owned());
            } else {
                codes.remove(code.name());
            }
        }
        // One reason often gives way to another, as a disk that is down to a rebuild. That is no recovery.
        if codes.is_empty() && self.codes.values().any(|(is_present, _)| *is_present) {
            codes.clone_from(announced);
        }
        let level = level_of(&codes);
        // Follow-ups are recorded all the same, because hosts of earlier releases share the record.
        let is_follow_up = |name: &String| {
            FOLLOW_UPS.iter().any(|(later, causes)| {
                later.iter().any(|code| code.name() == name)
                    && causes.iter().any(|code| announced.contains(code.name()))
            })
        };
        let is_news = level != level_of(announced) || !codes.difference(announced).all(is_follow_up);
        Settled { codes, level, is_news }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Reason;

    /// The levels that are announced for one assessment a second, with a hold of two seconds.
    fn announcements(before: &[&str], assessments: &[&[Code]]) -> Vec<Level> {
        let mut announced: BTreeSet<String> = before.iter().map(|name| (*name).to_owned()).collect();
        let (mut history, mut levels) = (History::new(0), Vec::new());
        for (second, codes) in assessments.iter().enumerate() {
            let health = Health::of(codes.iter().map(|code| Reason::new(*code, "", "")).collect());
            history.observe(&health, second as u64 * 1000);
            let settled = history.settle(&announced, 2000);
            levels.extend(settled.is_news.then_some(settled.level));
            announced = settled.codes;
            assert!(!history.settle(&announced, 2000).is_news, "a second host announces nothing");
        }
        levels
    }

    #[test]
    fn only_lasting_changes_are_announced() {
        const OK: &[Code] = &[];
        const DOWN: &[Code] = &[Code::DeviceDown];
        const REBUILD: &[Code] = &[Code::GroupsMoving];
        const BOTH: &[Code] = &[Code::DeviceDown, Code::GroupsMoving];
        const LOST: &[Code] = &[Code::DeviceDown, Code::DataLost];
        const QUIET: &[Code] = &[Code::MailFailing, Code::LayoutImprovable];
        assert!(announcements(&[], &[DOWN, DOWN, OK, DOWN, DOWN, OK, OK, OK]).is_empty());
        assert!(announcements(&[], &[QUIET; 4]).is_empty());
        assert_eq!(announcements(&[], &[DOWN, BOTH, DOWN, BOTH, OK, OK, OK]), [Level::Warning, Level::Ok]);
        assert!(announcements(&["device_down"], &[OK, OK, DOWN, DOWN, DOWN]).is_empty(), "a restart");
        assert!(announcements(&["device_down", "groups_moving"], &[DOWN; 4]).is_empty());
        assert_eq!(announcements(&["device_down"], &[OK, REBUILD, REBUILD, REBUILD]), [Level::Warning]);
        assert_eq!(
            announcements(&["device_down"], &[LOST, LOST, LOST, DOWN, DOWN, DOWN]),
            [Level::Critical, Level::Warning]
        );
        const STORAGE_HOST: &[Code] = &[Code::HostDown, Code::GroupsDegraded];
        assert_eq!(announcements(&["host_down"], &[STORAGE_HOST; 4]), [Level::Warning], "a second host");
        assert!(announcements(&["of_a_newer_release"], &[OK; 4]).is_empty());
    }
}
