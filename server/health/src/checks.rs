//! The checks of a cluster's current state. Each adds reasons for one subject.

use super::{Code, Facts, Liveness, Reason, faults::Part, layout::pool_name, some_of};
use bytesize::ByteSize;
use holdfast_core::{
    ids::{DeviceId, HostId, PgId},
    roles::Role,
};
use holdfast_meta_raft_machine::records::{BackupPhase, Device, Duty, Host, Pg};
use holdfast_meta_raft_server::Room;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, UNIX_EPOCH},
};

/// A device is nearly full when less than this share of it is left for new data.
const NEARLY_FULL_PERCENT: u64 = 10;

/// A certificate is reported this long before it expires, or in the last quarter of its life if that is shorter.
const EXPIRY_NOTICE_S: u64 = 21 * 24 * 60 * 60;

/// The metadata archive is reported once it is this far behind.
const ARCHIVE_LAG_MS: u64 = 5 * 60 * 1000;

/// The last second of the year 9999: later times cannot be formatted.
const LATEST_S: u64 = 253_402_300_799;

/// Formats seconds since 1970.
pub(super) fn date(seconds: u64) -> String {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(seconds.min(LATEST_S))).to_string()
}

struct Checks<'a> {
    facts: &'a Facts,
    live: &'a Liveness<'a>,
    /// The devices that placement groups use.
    in_use: BTreeSet<DeviceId>,
    reasons: Vec<Reason>,
}

pub(super) fn all<'a>(facts: &'a Facts, live: &'a Liveness<'a>) -> Vec<Reason> {
    let in_use = facts.topology.pgs.iter().flat_map(|(_, pg)| {
        let before = pg.older.iter().chain(&pg.previous).flat_map(|generation| &generation.devices);
        pg.devices.iter().chain(before).copied()
    });
    let mut checks = Checks { facts, live, in_use: in_use.collect(), reasons: Vec::new() };
    checks.metadata();
    checks.hosts();
    checks.devices();
    checks.writes();
    checks.data();
    checks.jobs();
    checks.certificates();
    checks.versions();
    checks.reasons
}

impl<'a> Checks<'a> {
    fn add(&mut self, code: Code, message: impl Into<String>, action: impl Into<String>) {
        self.reasons.push(Reason::new(code, message, action));
    }

    fn current_hosts(&self) -> Vec<(HostId, &'a Host)> {
        let hosts = self.facts.topology.hosts.iter().filter(|(_, host)| !host.revoked);
        hosts.map(|(id, host)| (*id, host)).collect()
    }

    /// Names a device as in `257 (h1:/mnt/disk1)`.
    fn describe(&self, id: DeviceId, device: &Device) -> String {
        let host = self.live.host_name(device.host);
        match self.live.path(device.host, id) {
            Some(path) => format!("{id} ({host}:{path})"),
            None => format!("{id} ({host})"),
        }
    }

    /// Names the devices in use that `wanted` selects.
    fn describe_all(&self, wanted: impl Fn(DeviceId) -> bool) -> String {
        let devices = self.facts.topology.devices.iter();
        let devices =
            devices.filter(|(id, _)| self.in_use.contains(id) && !self.live.is_in_backup(*id) && wanted(*id));
        some_of(devices.map(|(id, device)| self.describe(*id, device)))
    }

    /// The devices in use that `wanted` selects, as the causes of a consequence.
    fn disks(&self, wanted: impl Fn(DeviceId, &Device) -> bool) -> Vec<Part> {
        let devices = self.facts.topology.devices.iter();
        let in_use = devices.filter(|(id, _)| self.in_use.contains(id) && !self.live.is_in_backup(*id));
        in_use.filter(|(id, device)| wanted(*id, device)).map(|(id, _)| Part::Disk(*id)).collect()
    }

    fn metadata(&mut self) {
        let live = self.live;
        let voters: Vec<HostId> = self.facts.heartbeats.voters.iter().map(|id| HostId(*id)).collect();
        for id in voters.iter().filter(|id| live.is_host_up(**id) && !live.runs_member(**id)) {
            let name = live.host_name(*id);
            let message = format!("host {name} runs without its metadata member, so it does not vote");
            let action = format!(
                "mount its metadata disk and restart it, or stop it and run `holdfast node rejoin {name}`"
            );
            self.reasons.push(Reason::new(Code::MemberStopped, message, action).on_host(&name));
        }
        let is_full =
            |id: &HostId| live.host(*id).is_some_and(|host| Room::from(host.meta_room) != Room::All);
        let full: Vec<String> = voters.iter().copied().filter(is_full).map(|id| live.host_name(id)).collect();
        if !full.is_empty() && 2 * full.len() >= voters.len() {
            let names = some_of(full);
            let message = format!("writes are refused: the metadata disk is full on {names}");
            self.add(Code::MetadataFull, message, "free space on the file system of their data directories");
            return;
        }
        for name in full {
            let message = format!("the metadata disk of {name} is full");
            let action = "free space on the file system of its data directory";
            self.reasons.push(Reason::new(Code::MetadataDiskFull, message, action).on_host(&name));
        }
    }

    fn hosts(&mut self) {
        let (facts, live) = (self.facts, self.live);
        let hosts = self.current_hosts();
        for (id, host) in hosts.iter().filter(|(id, _)| !live.is_host_up(*id)) {
            let devices = facts.topology.devices.iter().filter(|(_, device)| device.host == *id);
            let devices: Vec<_> = devices.filter(|(_, device)| device.duty != Duty::Removed).collect();
            let name = &host.name;
            let mut message = format!("host {name} ({}; {}) is down", host.address, host.roles);
            if !devices.is_empty() {
                message +=
                    &format!(" with devices {}", some_of(devices.iter().map(|(id, _)| id.to_string())));
            }
            let action = match live.host_facts(*id).is_some_and(|facts| facts.conflict.is_some()) {
                true => "first choose a history, as the other warning about this host says".to_owned(),
                false => {
                    format!("start it; if it is permanently lost, run `holdfast node remove {name} --force`")
                }
            };
            let is_problem = facts.heartbeats.voters.contains(&id.0)
                || host.roles.has(Role::Meta)
                || devices.iter().any(|(_, device)| device.duty == Duty::Serving);
            self.reasons
                .push(Reason { is_problem, ..Reason::new(Code::HostDown, message, action).on_host(name) });
        }
        for (id, host) in hosts.iter().filter(|(id, _)| live.is_host_up(*id)) {
            let callers = hosts.iter().filter(|(from, _)| live.cannot_reach(*from, *id));
            let callers: Vec<String> = callers.map(|(_, from)| from.name.clone()).collect();
            if !callers.is_empty() {
                let (name, address) = (&host.name, &host.address);
                let message =
                    format!("host {name} runs, but {} cannot connect to it at {address}", some_of(callers));
                let action = "check its firewall and its `advertise` address. If small packets pass and large ones do not, compare the MTU of \
                              the hosts and their switch ports";
                self.reasons.push(Reason::new(Code::HostUnreachable, message, action).on_host(name));
            }
        }
        let gateways: Vec<_> = hosts.iter().filter(|(id, host)| live.is_gateway(*id, host)).collect();
        if !gateways.is_empty() && !gateways.iter().any(|(id, _)| live.is_host_up(*id)) {
            let names = gateways.iter().map(|(_, host)| host.name.clone());
            let message = format!("every gateway is down: {}", some_of(names.clone()));
            self.reasons
                .push(Reason::new(Code::NoGateway, message, "start a gateway").due_to(names.map(Part::Host)));
        }
        for (id, window) in &facts.maintenance {
            let name = live.host_name(*id);
            let until = date(window.until_ms / 1000);
            let message =
                format!("host {name} is in maintenance until {until}: its devices are not marked out");
            let action = format!("when the work is done, run `holdfast maintenance stop {name}`");
            self.reasons.push(Reason::new(Code::Maintenance, message, action).on_host(&name));
        }
    }

    fn devices(&mut self) {
        let live = self.live;
        for (id, device) in &self.facts.topology.devices {
            // The reason for a host that is down names its devices.
            let host_is_down = self.facts.topology.host(device.host).is_some_and(|host| !host.revoked)
                && !live.is_host_up(device.host);
            if device.duty == Duty::Removed || host_is_down {
                continue;
            }
            let Some(reason) = self.device_reason(*id, device) else { continue };
            let path = live.path(device.host, *id).map(str::to_owned);
            self.reasons.push(Reason {
                device: Some(id.0),
                path,
                ..reason.on_host(&live.host_name(device.host))
            });
        }
    }

    fn device_reason(&self, id: DeviceId, device: &Device) -> Option<Reason> {
        let reason = |code, state: &str, action: &str| {
            Some(Reason::new(code, format!("device {} {state}", self.describe(id, device)), action))
        };
        let replace = format!(
            "check that the disk is connected and mounted. If it is broken, mount a new disk in its place, create the same \
             directory on it with the server's user as the owner, and run `holdfast device replace {id}`"
        );
        if let Some((host, path)) = self.live.misplaced(id).filter(|_| !self.live.is_up(id)) {
            let state =
                format!("is out of service: its disk is mounted at {}:{path}", self.live.host_name(host));
            let (wrong, right) = (self.live.host_name(host), self.live.host_name(device.host));
            let action =
                format!("it is in host {wrong}: move the disk back to {right}, and do not replace it");
            return reason(Code::DeviceDown, &state, &action);
        }
        if device.duty == Duty::Out {
            let action = format!("{replace}. To do without it, run `holdfast device remove {id}`");
            return reason(Code::DeviceOut, "is out: it was down for longer than out_after", &action);
        }
        let is_drained = device.duty == Duty::Draining && !self.in_use.contains(&id);
        if is_drained || super::disk_faults::is_hung(self.live, id, device) {
            return None;
        }
        if !self.live.is_up(id) {
            let action = if self.facts.topology.host(device.host).is_some_and(|host| host.revoked) {
                format!(
                    "if its host is to return with its disks, let it join with its old name; otherwise run `holdfast device remove {id}`"
                )
            } else {
                replace
            };
            let cause = self.live.open_error(device.host, id).map(|error| format!(": {error}"));
            return reason(
                Code::DeviceDown,
                &format!("is out of service{}", cause.unwrap_or_default()),
                &action,
            );
        }
        let beat = self.live.beat(id)?;
        let grow = "delete data, or add a disk with `holdfast device add HOST DIR`";
        if self.live.has_unknown_size(id) {
            return reason(
                Code::DeviceDown,
                "does not report its free space",
                "check the mount and the host's log",
            );
        }
        if self.live.is_full(id) {
            return reason(Code::DeviceFull, "is full and takes no new data", grow);
        }
        let left = beat.free.saturating_sub(beat.reserve);
        if left < beat.total / 100 * NEARLY_FULL_PERCENT {
            let state = format!("is nearly full: {} of {} left", ByteSize(left), ByteSize(beat.total));
            return reason(Code::DeviceNearlyFull, &state, grow);
        }
        None
    }

    fn writes(&mut self) {
        let (topology, live) = (&self.facts.topology, self.live);
        if topology.pool.is_none() {
            self.add(Code::NoPool, "there is no pool", "run `holdfast pool create`");
        }
        for pool in topology.pools().filter(|pool| !live.takes_writes(pool)) {
            let mine = |id| pool.devices.contains_key(&id);
            let down = self.describe_all(|id| mine(id) && (!live.is_usable(id) || live.has_unknown_size(id)));
            let full = self.describe_all(|id| mine(id) && live.is_usable(id) && live.is_full(id));
            let mut message = format!(
                "{} refuses writes: no placement group can write {} of its {} shards",
                pool_name(&pool),
                pool.pool.profile.write_quorum(),
                pool.pool.profile.total()
            );
            for (state, devices) in [("down", &down), ("full", &full)] {
                if !devices.is_empty() {
                    message += &format!("; {state}: {devices}");
                }
            }
            let action = match full.is_empty() {
                true if down.is_empty() && live.refill_progress().groups_left > 0 => {
                    "add hosts or disks until the pool's profile fits, or change it with `holdfast pool set`"
                }
                true => "bring the devices back; see `holdfast device list`",
                false => "delete data, or add disks with `holdfast device add HOST DIR`",
            };
            let due_to = self.disks(|id, _| mine(id) && (!live.is_usable(id) || live.refuses_writes(id)));
            self.reasons.push(Reason::new(Code::WritesRefused, message, action).due_to(due_to));
        }
    }

    fn data(&mut self) {
        let (groups, packs) = (self.live.groups(), self.facts.packs);
        let down = self.describe_all(|id| !self.live.is_usable(id));
        // An upload of the same data marks a pack that waits for its refill as degraded.
        let is_refilling = self.live.refill_progress().groups_left > 0;
        let remedy = match self.facts.backup.as_ref().is_some_and(|backup| backup.phase != BackupPhase::Off) {
            true => {
                "bring back any missing disk. If objects of the backup were deleted or damaged, put them back or run \
                 `holdfast backup rollback`: the data then heals by itself. Only if that fails, list the objects with \
                 `holdfast object damaged`, and upload them again or delete them"
            }
            false => {
                "list the objects with `holdfast object damaged`; bring back any missing disk, or upload them again"
            }
        };
        let wait = match self.in_use.iter().any(|id| self.live.is_usable(*id) && self.live.is_full(*id)) {
            true => {
                "full disks can hold this up: delete data, or add a disk with `holdfast device add HOST DIR`"
            }
            false if self.in_use.iter().any(|id| !self.live.is_usable(*id)) => {
                "bring back or replace the devices that are down; `holdfast job list` shows the progress of the rebuild"
            }
            false => "wait; `holdfast job list` shows the progress",
        };
        let live = self.live;
        let missing = self.disks(|id, _| !live.is_usable(id));
        let out = self.disks(|_, device| device.duty == Duty::Out);
        let failing = self.disks(|id, _| {
            !live.is_usable(id)
                || live.refuses_writes(id)
                || live.beat(id).is_some_and(|beat| beat.read_errors > 0)
        });
        // A drain can be stuck for a reason of its own.
        let draining = self.disks(|_, device| device.duty == Duty::Draining);
        let is_draining = !draining.is_empty();
        // A drain moves a few groups at a time. Between its rounds none is moving, but it has not ended.
        let is_waiting =
            |(_, pg): &&(PgId, Pg)| pg.devices.iter().any(|id| draining.contains(&Part::Disk(*id)));
        let (moving, text_of_moves) = match groups.moving {
            0 if self.facts.stuck.is_none() => (
                self.facts.topology.pgs.iter().filter(is_waiting).count(),
                "placement groups are about to move off the disks that are draining",
            ),
            moving => (moving, "placement groups are moving"),
        };
        let mut count = |count: u64, code, text: &str, action: &str, due_to: &[Part]| {
            if count > 0 {
                self.reasons
                    .push(Reason::new(code, format!("{count} {text}"), action).due_to(due_to.to_vec()));
            }
        };
        count(
            packs.lost,
            Code::DataLost,
            "packs cannot be read: too many of their shards are lost or damaged",
            remedy,
            &[],
        );
        let bring_back = "bring the missing disks and hosts back, and do not replace or erase any. `holdfast object damaged` lists the files";
        let text = format!("placement groups cannot be read; down: {down}");
        count(groups.unreadable as u64, Code::GroupsUnreadable, &text, bring_back, &[]);
        let text = format!("degraded packs cannot be read; down: {down}");
        count(packs.blocked, Code::PacksUnreadable, &text, bring_back, &[]);
        let text = "placement groups can lose no further device";
        count(
            groups.at_risk as u64,
            Code::GroupsAtRisk,
            text,
            "stop nothing else; see `holdfast device list`",
            &missing,
        );
        let text = "placement groups have devices down";
        count(groups.degraded as u64, Code::GroupsDegraded, text, "see `holdfast device list`", &missing);
        count(moving as u64, Code::GroupsMoving, text_of_moves, wait, &out);
        if !is_refilling {
            count(
                packs.degraded.saturating_sub(packs.lost),
                Code::PacksDegraded,
                "packs lack shards",
                wait,
                &failing,
            );
        }
        if let Some(why) = &self.facts.stuck {
            let reason = Reason::new(
                Code::PlacementStuck,
                why,
                "add a disk or a host; `holdfast repair plan` says what is lacking",
            );
            self.reasons.push(if is_draining { reason } else { reason.due_to(out) });
        }
    }

    fn jobs(&mut self) {
        let until_ms = self.facts.heartbeats.archived_until_ms;
        let lags = until_ms != 0 && self.facts.now_ms.saturating_sub(until_ms) > ARCHIVE_LAG_MS;
        if until_ms == 0 && self.facts.lost_archive_pieces > 0 {
            let message = "part of the metadata archive is lost: a recovery from the devices can fail until the \
                           leader has written a new archive";
            self.add(Code::ArchiveBehind, message, "if this lasts, find the cause in the leader's log");
        } else if lags || self.facts.topology.layouts.iter().any(|(_, layout)| layout.awaits_archive) {
            let message =
                "the metadata archive is behind: a recovery from the devices would miss recent changes";
            self.add(Code::ArchiveBehind, message, "if this lasts, find the cause in the leader's log");
        }
        for job in &self.facts.settings.paused {
            self.add(Code::JobPaused, format!("{job} is paused"), format!("run `holdfast job resume {job}`"));
        }
        if let Some(why) = &self.facts.header.collection_stopped {
            let action = "find the cause in the leader's log, then run `holdfast job resume-collection`";
            self.add(Code::CollectionStopped, format!("garbage collection is stopped: {why}"), action);
        }
    }

    fn certificates(&mut self) {
        let now = self.facts.now_ms / 1000;
        for (id, host) in self.current_hosts() {
            for certificate in self.live.host_facts(id).into_iter().flat_map(|facts| &facts.certificates) {
                let life = certificate.not_after.saturating_sub(certificate.not_before);
                let (code, verb) = match certificate.not_after.checked_sub(now) {
                    None => (Code::CertificateExpired, "expired"),
                    Some(left) if left < EXPIRY_NOTICE_S.min(life / 4) => {
                        (Code::CertificateExpiring, "expires")
                    }
                    Some(_) => continue,
                };
                let (kind, at) = (&certificate.kind, date(certificate.not_after));
                let action = match kind.as_str() {
                    "s3" => "replace the certificate and key files; the gateway reloads them",
                    "acme" => {
                        "fix the cause that the reason `acme_failing` names; the gateways retry by themselves"
                    }
                    _ => "check the host's clock, and look for renewal errors in its log",
                };
                let message = format!("the {kind} certificate of {} {verb} at {at}", host.name);
                self.reasons.push(Reason::new(code, message, action).on_host(&host.name));
            }
        }
    }

    fn versions(&mut self) {
        let mut hosts: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (id, host) in self.current_hosts() {
            let Some(beat) = self.live.host(id) else { continue };
            let version = match &beat.facts {
                Some(facts) => format!("{} (cluster version {})", facts.release, beat.version),
                None => "an older release".to_owned(),
            };
            hosts.entry(version).or_default().push(host.name.clone());
        }
        if hosts.len() > 1 {
            let parts = hosts.into_iter().map(|(version, names)| format!("{version} on {}", some_of(names)));
            let message = format!("hosts run different versions: {}", parts.collect::<Vec<_>>().join("; "));
            self.add(Code::MixedVersions, message, "finish the upgrade; see `holdfast node list`");
        }
    }
}
