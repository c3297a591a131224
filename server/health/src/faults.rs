//! Groups reasons under their cause, so that one fault gives one message. The console, `holdfast status` and the alert
//! mail all show these messages.

#![expect(clippy::wildcard_enum_match_arm, reason = "a new code is a fault of its own, with its own message")]

mod meanings;
mod messages;
#[cfg(test)]
mod tests;

use crate::{Code, Facts, Level, Reason};
use holdfast_core::ids::{DeviceId, HostId};
use serde::{Deserialize, Serialize};
use std::{cmp::Reverse, collections::BTreeSet};
use utoipa::ToSchema;

/// One fault with its consequences, in an operator's words. The texts are English sentences, and may change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Fault {
    /// The worst level of its reasons.
    pub level: Level,
    /// What is wrong, and where.
    pub title: String,
    /// What it means for the files. It is empty if the title says that.
    pub effect: String,
    /// What to do next.
    pub action: String,
    /// Positions in the health's `reasons`, with the cause first. Several faults can share a consequence.
    pub reasons: Vec<usize>,
}

impl Fault {
    /// The whole message as one paragraph.
    pub fn text(&self) -> String {
        let effect = if self.effect.is_empty() { String::new() } else { format!(" {}", self.effect) };
        format!("{}{effect} What to do: {}", self.title, self.action)
    }
}

/// A piece of hardware that a consequence is due to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    Host(String),
    Disk(DeviceId),
}

/// Reasons with the same cause share a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause<'a> {
    /// Hosts that are down. A rack or a switch takes many at once.
    Hosts,
    /// A host that is down for a known reason, or cannot be reached.
    Host(&'a str),
    /// The disks that a running host has lost.
    Disks(&'a str),
    /// A disk that still works.
    SickDisk(u32),
    Space,
    /// It is never listed under a disk or a host, because it is graver than they suggest.
    Unreadable,
    /// Repairs and moves that no present fault explains.
    Repair,
    Backup,
    Acme,
    /// Any other reason, by its position.
    Single(usize),
}

fn cause_of(at: usize, all: &[Reason]) -> Cause<'_> {
    let reason = &all[at];
    let host = reason.host.as_deref().unwrap_or_default();
    let has =
        |codes: &[Code]| all.iter().any(|other| other.host == reason.host && codes.contains(&other.code));
    match reason.code {
        Code::HostDown if has(&[Code::HistoryConflict, Code::Maintenance]) => Cause::Host(host),
        Code::HostDown => Cause::Hosts,
        Code::HostUnreachable => Cause::Host(host),
        Code::HistoryConflict | Code::Maintenance if has(&[Code::HostDown]) => Cause::Host(host),
        Code::DeviceDown | Code::DeviceHung | Code::DeviceOut => Cause::Disks(host),
        Code::DeviceSlow | Code::DeviceReadErrors => Cause::SickDisk(reason.device.unwrap_or_default()),
        Code::DeviceFull | Code::DeviceNearlyFull | Code::NoRebuildRoom => Cause::Space,
        Code::GroupsUnreadable | Code::PacksUnreadable => Cause::Unreadable,
        Code::GroupsAtRisk | Code::GroupsDegraded | Code::GroupsMoving | Code::PacksDegraded => Cause::Repair,
        Code::BackupFailing | Code::BackupBehind | Code::BackupReseeding => Cause::Backup,
        Code::BackupUnverified | Code::BackupDrillOverdue | Code::BackupNotPruned
            if has(&[Code::BackupFailing]) =>
        {
            Cause::Backup
        }
        Code::AcmeOverdue | Code::AcmeFailing => Cause::Acme,
        _ => Cause::Single(at),
    }
}

/// The reasons of one message.
struct Group<'a> {
    cause: Cause<'a>,
    reasons: Vec<usize>,
    /// The hosts and disks that are at fault.
    parts: BTreeSet<Part>,
}

/// The hardware that a reason finds fault with, if that can have consequences.
fn parts_of(reason: &Reason, facts: &Facts) -> Vec<Part> {
    let topology = &facts.topology;
    match reason.code {
        Code::HostDown | Code::HostUnreachable => {
            let is_named = |id: HostId| topology.host(id).map(|host| &host.name) == reason.host.as_ref();
            let disks = topology.devices.iter().filter(|(_, device)| is_named(device.host));
            disks.map(|(id, _)| Part::Disk(*id)).chain(reason.host.clone().map(Part::Host)).collect()
        }
        Code::DeviceDown | Code::DeviceHung | Code::DeviceOut | Code::DeviceFull | Code::DeviceReadErrors => {
            reason.device.map(|id| Part::Disk(DeviceId(id))).into_iter().collect()
        }
        _ => Vec::new(),
    }
}

/// Puts each consequence under the faults of the parts that it is due to. One that no fault explains in full has its own
/// message, so every reason except advice is in some message.
pub(crate) fn group(all: &[Reason], facts: &Facts) -> Vec<Fault> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    let (causes, consequences): (Vec<usize>, Vec<usize>) =
        (0..all.len()).filter(|at| !all[*at].advisory).partition(|at| all[*at].due_to.is_empty());
    for at in causes.into_iter().chain(consequences) {
        let due_to = &all[at].due_to;
        if !due_to.is_empty()
            && due_to.iter().all(|part| groups.iter().any(|group| group.parts.contains(part)))
        {
            let explaining =
                groups.iter_mut().filter(|group| due_to.iter().any(|part| group.parts.contains(part)));
            explaining.for_each(|group| group.reasons.push(at));
            continue;
        }
        let (cause, parts) = (cause_of(at, all), parts_of(&all[at], facts));
        match groups.iter_mut().find(|group| group.cause == cause) {
            Some(group) => {
                group.reasons.push(at);
                group.parts.extend(parts);
            }
            None => groups.push(Group { cause, reasons: vec![at], parts: parts.into_iter().collect() }),
        }
    }
    let live = facts.liveness();
    let mut faults: Vec<Fault> =
        groups.iter().map(|group| messages::describe(group, all, facts, &live)).collect();
    faults.sort_by_key(|fault| (Reverse(fault.level), fault.reasons[0]));
    faults
}

/// The faults of reasons that come without facts: during an outage, or from an older server.
pub(crate) fn one_each(all: &[Reason]) -> Vec<Fault> {
    let warnings = all.iter().enumerate().filter(|(_, reason)| !reason.advisory);
    warnings.map(|(at, reason)| meanings::of(reason).into_fault(reason.level, vec![at])).collect()
}

/// A message before it is made into sentences.
struct Text {
    title: String,
    effect: String,
    action: String,
}

impl Text {
    fn new(title: impl Into<String>, effect: impl Into<String>, action: impl Into<String>) -> Self {
        Self { title: title.into(), effect: effect.into(), action: action.into() }
    }

    fn into_fault(self, level: Level, reasons: Vec<usize>) -> Fault {
        let [title, effect, action] = [self.title, self.effect, self.action].map(|text| sentence(&text));
        Fault { level, title, effect, action, reasons }
    }
}

fn sentence(text: &str) -> String {
    let mut letters = text.trim_end_matches('.').chars();
    letters.next().map(|first| format!("{}{}.", first.to_uppercase(), letters.as_str())).unwrap_or_default()
}
