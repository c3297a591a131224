//! The durability estimate of a running cluster: its inputs, where each came from, and `--what-if`.

mod backup;
#[cfg(test)]
mod layout_tests;
mod observe;
mod report;
mod steps;
#[cfg(test)]
mod target_tests;
#[cfg(test)]
mod tests;

pub use backup::{BackupEstimate, BackupKind, LostWithSite, SiteLoss};
pub use report::DurabilityReport;
pub use steps::{DurabilityAction, DurabilityStep, DurabilityStepKind, ElevenNines};

use holdfast_core::{ids::DeviceId, profile::Profile, size, topology::FailureDomain};
use holdfast_meta_raft_planner::durability::{
    Durability, YEAR_HOURS, assumed, either, object_loss,
    stripe::{Hazard, Hazards, Stripe},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

/// The largest number of voters that `--what-if` takes.
const VOTERS_MAX: u32 = 32;

/// Where an input came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Source {
    Measured,
    Configured,
    Assumed,
    WhatIf,
}

/// The layout and the state of one pool.
#[derive(Debug, Clone)]
struct PoolFigures {
    class: Option<String>,
    profile: Profile,
    groups: u32,
    hosts: usize,
    /// The most disks in one host.
    disks_per_host: usize,
    /// The fewest disks in one host, and the disks of all hosts.
    fewest_disks: usize,
    disks: usize,
    domain: FailureDomain,
    /// The serving devices in each rack or zone, if that is the failure domain.
    wide_domains: Vec<usize>,
    /// The stored bytes without parity.
    data_bytes: f64,
    /// Bytes on the fullest disk, and the size of the largest.
    live: u64,
    disk_size: u64,
    /// Whether the other devices can take the shards of any one disk, and of any one host.
    spare_disk: bool,
    spare_host: bool,
    /// The shapes of the stripes when nothing is missing.
    whole: BTreeSet<Stripe>,
    /// The shapes of the stripes that miss shards now.
    damaged: BTreeSet<Stripe>,
    /// Hours until the rebuild of the missing shards starts, unless it waits for new hardware.
    held_hours: f64,
    needs_hardware: bool,
    devices_down: usize,
}

/// Everything that the estimate is computed from.
#[derive(Debug, Clone)]
pub struct Figures {
    first: PoolFigures,
    others: Vec<PoolFigures>,
    /// Yearly rates of failure: of a disk, of a host with all its disks, and of a single shard.
    afr: f64,
    host_afr: f64,
    latent: f64,
    /// Bytes a second that one host rebuilds. A supposed rate is that of the whole cluster.
    rate: f64,
    detect_hours: f64,
    replace_hours: f64,
    scrub_hours: f64,
    rebuild_paused: bool,
    scrub_paused: bool,
    packs: u32,
    voters: u32,
    voters_down: u32,
    degraded_packs: u64,
    unreadable_packs: u64,
    /// Some data is only in the backup, and the estimate leaves it out.
    is_refilling: bool,
    /// Hosts of any role. Each could be a metadata member.
    all_hosts: usize,
    survives_a_zone: bool,
    /// Devices whose host cannot tell which disks hold them.
    unknown_disks: Vec<DeviceId>,
    backup: Option<backup::BackupFigures>,
    /// Replaces the assumed durability of the backup's target.
    backup_nines: Option<f64>,
    /// By the names of `--what-if`.
    sources: BTreeMap<&'static str, Source>,
}

impl Figures {
    /// Bytes a second at which a lost disk's shards are rebuilt, if one host rebuilds `host_rate`.
    fn pool_rate(&self, pool: &PoolFigures, host_rate: f64) -> f64 {
        // Without a spare disk, everything is written to the one replacement. Under a job limit, a busy host gets only a part.
        if !pool.spare_disk || matches!(self.sources.get("rate"), Some(Source::WhatIf | Source::Configured)) {
            return host_rate;
        }
        // The busiest host can have twice the mean share of the work.
        let hosts = (pool.hosts / 2).min(assumed::REBUILD_HOSTS_MAX) as f64;
        // Each of the lost disk's groups reads from K disks at a time. A supposed layout has enough groups.
        let is_supposed = |name| self.sources.get(name) == Some(&Source::WhatIf);
        let groups = match is_supposed("layout") && !is_supposed("groups") {
            true => f64::INFINITY,
            false => f64::from(pool.groups) * pool.profile.total() as f64 / pool.disks.max(1) as f64,
        };
        let at_once = groups.min(pool.disks.saturating_sub(1) as f64 / pool.profile.data() as f64);
        (host_rate * hosts).min(at_once * assumed::REBUILD_READS_PER_DISK).max(host_rate)
    }

    fn rebuild_hours(&self, pool: &PoolFigures) -> f64 {
        pool.live as f64 / self.pool_rate(pool, self.rate) / 3600.0
    }

    /// Hours from a failure until its rebuild starts. A paused rebuild is taken to stay paused for the year.
    fn wait_hours(&self, detect_hours: f64, has_spare: bool) -> f64 {
        match (self.rebuild_paused, has_spare) {
            (true, _) => detect_hours.max(YEAR_HOURS),
            (false, true) => detect_hours,
            (false, false) => detect_hours.max(self.replace_hours),
        }
    }

    fn hazards(&self, pool: &PoolFigures) -> Hazards {
        let rebuild = self.rebuild_hours(pool);
        let each_disk = if pool.spare_host { rebuild } else { pool.live as f64 / self.rate / 3600.0 };
        let host =
            self.wait_hours(self.detect_hours, pool.spare_host) + each_disk * pool.disks_per_host as f64;
        let unseen = self.scrub_hours / 2.0 + if self.scrub_paused { YEAR_HOURS } else { 0.0 };
        Hazards {
            host: Hazard { rate: self.host_afr, hours: host },
            disk: Hazard {
                rate: self.afr,
                hours: self.wait_hours(self.detect_hours, pool.spare_disk) + rebuild,
            },
            shard: Hazard { rate: self.latent, hours: self.wait_hours(unseen, true) },
        }
    }

    /// The loss within `hours` of an object in the pool's worst placement group: when nothing is missing, and as things are.
    fn object_loss(&self, pool: &PoolFigures, hours: f64) -> (f64, f64) {
        let hazards = self.hazards(pool);
        let worst = |stripes: &BTreeSet<Stripe>, hours| {
            let loss = stripes.iter().map(|stripe| stripe.loss(&hazards, hours)).fold(0.0, f64::max);
            object_loss(loss, self.packs, pool.groups)
        };
        let whole = worst(&pool.whole, hours);
        let exposed = self.wait_hours(pool.held_hours, !pool.needs_hardware)
            + self.rebuild_hours(pool) * pool.devices_down.max(1) as f64;
        (whole, either(whole, worst(&pool.damaged, exposed.min(hours))))
    }

    /// The loss within `hours` of every copy of the metadata: when all voters are up, and as things are.
    fn metadata_loss(&self, hours: f64) -> (f64, f64) {
        let hazard = |rate| Hazard { rate, hours: self.replace_hours };
        let hazards = Hazards { host: hazard(self.host_afr), disk: hazard(self.afr), shard: hazard(0.0) };
        let loss =
            |copies: u32, hours| Stripe::spread(copies as usize, 1, copies as usize).loss(&hazards, hours);
        let whole = loss(self.voters, hours);
        // The voter that answered is up, even if its own heartbeat is late.
        let up = self.voters.saturating_sub(self.voters_down).max(1);
        (whole, if up < self.voters { either(whole, loss(up, self.replace_hours.min(hours))) } else { whole })
    }

    /// The losses within `hours` of the first pool and the metadata: when nothing is missing, and as things are.
    fn losses(&self, hours: f64) -> (Durability, Durability) {
        let (object, metadata) = (self.object_loss(&self.first, hours), self.metadata_loss(hours));
        // Only some damaged packs are read. An unreadable one that no pool accounts for counts against the first.
        let is_unreadable = |pool: &PoolFigures| pool.damaged.iter().any(|stripe| stripe.spare().is_none());
        let unexplained = self.unreadable_packs > 0 && !self.others.iter().any(is_unreadable);
        let now = Durability { object: if unexplained { 1.0 } else { object.1 }, metadata: metadata.1 };
        (Durability { object: object.0, metadata: metadata.0 }, now)
    }

    /// Replaces the first pool's layout with an even one that has no damage and room to rebuild.
    ///
    /// With a supposed number of disks, it has only the room that these leave.
    fn spread(&mut self) {
        let pool = &mut self.first;
        pool.whole = [Stripe::spread(pool.profile.total(), pool.profile.data(), pool.hosts)].into();
        pool.damaged.clear();
        (pool.spare_disk, pool.spare_host, pool.devices_down) = (true, true, 0);
        pool.disks = pool.hosts.saturating_mul(pool.fewest_disks);
        if self.sources.contains_key("disks") {
            let (total, others) = (pool.profile.total(), pool.hosts.saturating_sub(1));
            let disks = pool.fewest_disks.min(total + 1);
            // A pool that does not fit over nodes is placed over devices.
            let over_nodes = pool.hosts * disks.min(pool.profile.parity()) >= total;
            let limit = if over_nodes { pool.profile.parity() } else { total };
            let shards = (0..total).map(|shard| (shard % (others + 1), shard / (others + 1) % disks.max(1)));
            pool.whole = [Stripe::new(shards, pool.profile.data())].into();
            let elsewhere = others * disks.min(limit);
            pool.spare_host = elsewhere >= total;
            pool.spare_disk = elsewhere + disks.saturating_sub(1).min(limit) >= total;
        }
        self.survives_a_zone &= pool.domain == FailureDomain::Zone;
        (self.degraded_packs, self.unreadable_packs) = (0, 0);
        self.sources.insert("layout", Source::WhatIf);
    }

    /// Overrides an input, given as NAME=VALUE.
    ///
    /// # Errors
    /// What is wrong with the text.
    pub fn suppose(&mut self, text: &str) -> Result<(), String> {
        let (name, value) = text.split_once('=').ok_or_else(|| format!("{text:?} is not NAME=VALUE"))?;
        let no_number = || format!("{value:?} is not a number");
        let number = || value.parse::<f64>().ok().filter(|number| number.is_finite()).ok_or_else(no_number);
        let count = || value.parse::<u32>().map(|count| count.max(1)).map_err(|_| no_number());
        let hours = || {
            let duration = humantime::parse_duration(value).map_err(|error| format!("{value:?}: {error}"))?;
            Ok::<_, String>(duration.as_secs_f64() / 3600.0)
        };
        match name {
            "profile" => {
                self.first.profile = value.parse().map_err(|error| format!("{error}"))?;
                self.spread();
            }
            "hosts" => {
                self.first.hosts = count()? as usize;
                self.spread();
            }
            "disks" => {
                let disks = count()? as usize;
                (self.first.fewest_disks, self.first.disks_per_host) = (disks, disks);
                self.sources.insert("disks", Source::WhatIf);
                self.spread();
            }
            "backup" => self.suppose_backup(value)?,
            "backup_nines" => self.backup_nines = Some(number()?.clamp(0.0, 99.0)),
            "groups" => self.first.groups = count()?,
            "voters" if count()? > VOTERS_MAX => return Err(format!("voters must be at most {VOTERS_MAX}")),
            "voters" => (self.voters, self.voters_down) = (count()?, 0),
            "packs" => self.packs = count()?,
            "afr" => self.afr = number()?.clamp(1e-6, 100.0),
            "host_afr" => self.host_afr = number()?.clamp(0.0, 100.0),
            "latent" => self.latent = number()?.clamp(0.0, 1.0),
            "rate" => {
                let with_unit = |_| size::parse_rate(value, size::MB).map(|rate| rate as f64);
                self.rate = number().map(|mb| mb * 1e6).or_else(with_unit)?.clamp(1.0, 1e15);
                self.rebuild_paused = false;
            }
            "live" => {
                self.first.live =
                    number().map(|tb| (tb * 1e12) as u64).or_else(|_| size::parse(value, size::TB))?
            }
            "detect" => self.detect_hours = hours()?,
            "scrub" => (self.scrub_hours, self.scrub_paused) = (hours()?, false),
            "replace" => self.replace_hours = hours()?,
            _ => {
                return Err(format!(
                    "{name:?} is not an input of the estimate: use profile, hosts, disks, groups, voters, packs, \
                     afr, host_afr, latent, rate (MB/s), live (TB), detect, scrub, replace, backup and backup_nines"
                ));
            }
        }
        self.sources
            .iter_mut()
            .filter(|(known, _)| **known == name)
            .for_each(|(_, source)| *source = Source::WhatIf);
        Ok(())
    }
}
