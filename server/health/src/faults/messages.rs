//! The texts of faults that have several reasons. They assume no knowledge of how data is stored.

use super::{Cause, Fault, Group, Part, Text, meanings};
use crate::{Code, Facts, Level, Liveness, Reason, backup::age, some_of};
use holdfast_core::ids::DeviceId;
use std::collections::BTreeSet;

const ADD_OR_DELETE: &str = "add a disk with `holdfast device add HOST DIR`, or delete files and empty the trash. Deleted files \
                             free their space after a delay, by default of one hour";

/// Warnings under which some reads or uploads fail, as they do under the critical reasons.
const FAILING_REQUESTS: [Code; 5] = [
    Code::BackupHandOver,
    Code::BackupPacksLost,
    Code::KeyServiceFailing,
    Code::SettingsDamaged,
    Code::SpoolFull,
];

struct Message<'a> {
    group: &'a Group<'a>,
    /// The group's reasons, with the cause first.
    own: Vec<&'a Reason>,
    all: &'a [Reason],
    facts: &'a Facts,
    live: &'a Liveness<'a>,
}

pub(super) fn describe(group: &Group<'_>, all: &[Reason], facts: &Facts, live: &Liveness<'_>) -> Fault {
    let message =
        Message { group, own: group.reasons.iter().map(|at| &all[*at]).collect(), all, facts, live };
    let level = message.own.iter().map(|reason| reason.level).max().unwrap_or_default();
    let text = match group.cause {
        Cause::Hosts => message.hosts(),
        Cause::Host(name) => message.host(name),
        Cause::Disks(_) => message.lost_disks(),
        Cause::SickDisk(_) => message.sick_disk(),
        Cause::Space => message.space(),
        Cause::Repair => message.repair(),
        Cause::Backup => message.backup(),
        Cause::Unreadable | Cause::Acme | Cause::Single(_) => meanings::of(message.own[0]),
    };
    text.into_fault(level, group.reasons.clone())
}

/// Names the disks of these reasons, and says one of two things about them.
fn disks(reasons: &[&Reason], one: &str, several: &str) -> String {
    let hosts: BTreeSet<String> = reasons.iter().filter_map(|reason| reason.host.clone()).collect();
    let name = |reason: &&Reason| reason.path.clone().or(reason.device.map(|id| id.to_string()));
    let names = some_of(reasons.iter().filter_map(name));
    match (reasons.len(), hosts.len(), some_of(hosts)) {
        (1, _, host) => format!("disk {names} on host {host} {one}"),
        (count, 1, host) => format!("{count} disks on host {host} {several}: {names}"),
        (count, _, hosts) => format!("{count} disks on the hosts {hosts} {several}"),
    }
}

impl Message<'_> {
    fn with(&self, codes: &[Code]) -> Vec<&Reason> {
        self.own.iter().copied().filter(|reason| codes.contains(&reason.code)).collect()
    }

    fn find(&self, code: Code) -> Option<&Reason> {
        self.own.iter().copied().find(|reason| reason.code == code)
    }

    fn has(&self, code: Code) -> bool {
        self.find(code).is_some()
    }

    fn is_any_unreadable(&self) -> bool {
        self.all.iter().any(|reason| matches!(reason.code, Code::GroupsUnreadable | Code::PacksUnreadable))
    }

    /// Whether files have data on a missing disk of this fault.
    fn holds_data(&self) -> bool {
        let is_missing = |id| !self.live.is_usable(id) || self.live.has_unknown_size(id);
        let is_used = |id| self.facts.topology.pgs.iter().any(|(_, pg)| pg.uses(id));
        self.group.parts.iter().any(|part| matches!(part, Part::Disk(id) if is_missing(*id) && is_used(*id)))
    }

    /// What works and what does not. It reassures only if no other reason contradicts that.
    fn effect(&self) -> String {
        let fails_only_by = |codes: &[Code]| {
            let fails =
                |reason: &&Reason| reason.level == Level::Critical || FAILING_REQUESTS.contains(&reason.code);
            self.all.iter().filter(fails).all(|reason| codes.contains(&reason.code))
        };
        let mut said = Vec::new();
        if self.has(Code::NoGateway) {
            said.push("Nobody can reach the files, because no host that serves them is running.");
        } else if self.has(Code::WritesRefused) {
            said.push(match self.facts.topology.pools().any(|pool| self.live.takes_writes(&pool)) {
                true => "Uploads to some storage classes fail.",
                false => "Uploads fail.",
            });
            said.extend(
                fails_only_by(&[Code::WritesRefused]).then_some("All stored files can still be read."),
            );
        } else if fails_only_by(&[]) {
            said.push("All files can still be read, and uploads work.");
        }
        let is_exposed = self.holds_data()
            || !self.with(&[Code::GroupsAtRisk, Code::GroupsDegraded, Code::PacksDegraded]).is_empty();
        if self.holds_data() && self.is_any_unreadable() {
            said.push("Files that need the missing disks cannot be read.");
        } else if is_exposed && (self.has(Code::GroupsAtRisk) || self.facts.packs.worst_spare == Some(0)) {
            said.push("One more failed disk could lose files.");
        } else if is_exposed {
            said.push("Until this is mended, files have less protection against further failures.");
        }
        if self.has(Code::RebuildHeld) || self.has(Code::PlacementStuck) {
            said.push("The remaining disks are not enough to restore that protection.");
        }
        said.join(" ")
    }

    /// The step for missing hardware. Giving it up while files need it would lose them.
    fn bring_back(&self, check: &str, give_up: &str) -> String {
        match self.is_any_unreadable() && self.holds_data() {
            true => format!("{check}. Do not replace, erase or remove anything while files cannot be read"),
            false if self.has(Code::RebuildHeld) => format!("{check}. If that fails, first {ADD_OR_DELETE}"),
            false => format!("{check}. {give_up}"),
        }
    }

    fn hosts(&self) -> Text {
        let names: Vec<String> =
            self.with(&[Code::HostDown]).iter().filter_map(|down| down.host.clone()).collect();
        let (title, which, name) = match &names[..] {
            [name] => (format!("host {name} is down"), "the host", name.as_str()),
            _ => (format!("{} hosts are down: {}", names.len(), some_of(names.clone())), "each host", "NAME"),
        };
        let action = self.bring_back(
            &format!("check that {which} has power and a network, and that Holdfast runs on it"),
            &format!("If it is lost for good, run `holdfast node remove {name} --force`"),
        );
        Text::new(title, self.effect(), action)
    }

    fn host(&self, name: &str) -> Text {
        let cause = self.own[0];
        match (self.find(Code::Maintenance), cause.code) {
            (_, Code::HostUnreachable) => {
                let action = format!("check that it still runs. If so, {}", cause.action);
                Text::new(format!("host {name} cannot be reached over the network"), self.effect(), action)
            }
            (Some(_), Code::HostDown) => {
                let action =
                    format!("when the work is done, start it and run `holdfast maintenance stop {name}`");
                Text::new(format!("host {name} is down for maintenance"), self.effect(), action)
            }
            _ => Text::new(&cause.message, self.effect(), &cause.action),
        }
    }

    fn lost_disks(&self) -> Text {
        let lost = self.with(&[Code::DeviceDown, Code::DeviceHung, Code::DeviceOut]);
        let title = match lost.iter().all(|reason| reason.code == Code::DeviceHung) {
            true => disks(&lost, "does not answer", "do not answer"),
            false => disks(&lost, "has failed or is missing", "have failed or are missing"),
        };
        let action = match &lost[..] {
            [only] if !self.is_any_unreadable() && !self.has(Code::RebuildHeld) => only.action.clone(),
            _ => self.bring_back(
                "check that each disk is connected and mounted",
                "The details give the step for a disk that stays missing",
            ),
        };
        Text::new(title, self.effect(), action)
    }

    fn sick_disk(&self) -> Text {
        let sick = self.with(&[Code::DeviceSlow, Code::DeviceReadErrors]);
        let state = match (self.has(Code::DeviceSlow), self.has(Code::DeviceReadErrors)) {
            (true, true) => "is very slow, has read errors and may fail soon",
            (true, false) => "is very slow and may fail soon",
            (false, _) => "has read errors and may fail soon",
        };
        // The step for read errors includes that for a slow disk.
        Text::new(disks(&sick[..1], state, state), self.effect(), &sick[sick.len() - 1].action)
    }

    fn space(&self) -> Text {
        let (full, nearly) = (self.with(&[Code::DeviceFull]), self.with(&[Code::DeviceNearlyFull]));
        let (title, outlook) = if self.has(Code::WritesRefused) {
            (
                format!(
                    "the storage is full. {}",
                    super::sentence(&disks(&full, "has no room left", "have no room left"))
                ),
                "",
            )
        } else if !full.is_empty() {
            (disks(&full, "is full", "are full"), "Uploads will fail when more disks are full.")
        } else if !nearly.is_empty() {
            (
                disks(&nearly, "is nearly full", "are nearly full"),
                "Uploads will fail when the disks are full.",
            )
        } else {
            let outlook =
                "After the loss of a disk or a host, the others could lack the room to take over its data.";
            ("the storage is getting full".to_owned(), outlook)
        };
        let spaces = self.facts.spaces();
        let tight = full.iter().chain(&nearly).filter_map(|reason| spaces.get(&DeviceId(reason.device?)));
        let (stored, used) = tight.fold((0, 0), |(stored, used), space| {
            (stored + space.stored, used + space.total.saturating_sub(space.free))
        });
        // Deleting the users' files would hardly help then.
        let action = match stored < used / 2 {
            true => format!(
                "stored files take less than half of the used space, so first look for other programs' files there, \
                 with `du`. Otherwise {ADD_OR_DELETE}"
            ),
            false => ADD_OR_DELETE.to_owned(),
        };
        Text::new(title, format!("{} {outlook}", self.effect()).trim(), action)
    }

    fn repair(&self) -> Text {
        let title = match self.own.iter().all(|reason| reason.code == Code::GroupsMoving) {
            true => "data is moving between disks",
            false => "some stored data is waiting for its automatic repair",
        };
        Text::new(title, self.effect(), &self.own[self.own.len() - 1].action)
    }

    fn backup(&self) -> Text {
        let effect = match self.facts.backup.as_ref().and_then(|backup| backup.recovery_point_ms()) {
            Some(point_ms) => format!(
                "This does not harm the files here. But the changes of the last {} are not in the backup, so a fire or \
                 a theft here would lose them",
                age(self.facts.now_ms, point_ms)
            ),
            None => "This does not harm the files here. But the first backup is not complete, so nothing could be restored \
                     after a disaster"
                .to_owned(),
        };
        let check = "check that the place that holds the backup can be reached";
        match self.own[0].code {
            Code::BackupFailing => {
                let action = format!(
                    "{check}, has free space, and still lets Holdfast write. The backup then continues by itself. The details \
                     show the error"
                );
                Text::new("the backup has stopped working", effect, action)
            }
            Code::BackupBehind if !self.has(Code::BackupReseeding) => {
                let action = format!(
                    "{check} and is fast enough, or raise the speed limit with `holdfast backup set --limit`"
                );
                Text::new("the backup is falling behind", effect, action)
            }
            _ => {
                let action = format!("{check} and is fast enough. Also {ADD_OR_DELETE}");
                Text::new(
                    "the backup has to catch up, because the disks here ran short of space",
                    effect,
                    action,
                )
            }
        }
    }
}
