//! The durability estimate as JSON, as text, and as the line of `status`.

use super::{BackupEstimate, ElevenNines, Figures, PoolFigures, SiteLoss, Source};
use bytesize::ByteSize;
use holdfast_meta_raft_planner::durability::{TARGET_NINES, YEAR_HOURS, nines, stripe::Stripe};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The annual durability of an object in the first pool's worst placement group. Nines are `-log10` of the chance of loss.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DurabilityReport {
    /// Of the object's shards and the metadata together, with the current damage and without the backup.
    pub nines: f64,
    pub object_nines: f64,
    pub metadata_nines: f64,
    /// `nines` once the current damage is repaired.
    pub nines_when_repaired: f64,
    /// The same with full disks, which take longer to rebuild.
    pub nines_when_full: f64,
    /// `object_nines` of the other pools, by storage class.
    pub other_pools: BTreeMap<String, f64>,
    /// k+m
    pub shards: usize,
    /// m
    pub spare: usize,
    pub groups: u32,
    pub hosts: usize,
    /// As in the status. Null with `--what-if`, and in the answers of older servers.
    pub hosts_may_be_down: Option<usize>,
    pub most_shards_on_a_host: usize,
    pub most_shards_on_a_disk: usize,
    pub afr: f64,
    pub host_afr: f64,
    pub latent: f64,
    /// Bytes on the fullest disk.
    pub live_bytes: u64,
    /// The size of the largest disk.
    pub disk_bytes: u64,
    pub rebuild_bytes_per_second: f64,
    pub detect_hours: f64,
    pub rebuild_hours: f64,
    pub replace_hours: f64,
    /// From a disk's failure until its shards exist again.
    pub window_hours: f64,
    pub scrub_hours: f64,
    pub rebuild_paused: bool,
    pub scrub_paused: bool,
    pub voters: u32,
    pub packs: u32,
    /// What is down or missing now.
    pub damage: Vec<String>,
    /// Where each input came from, by the names of `--what-if`.
    pub sources: BTreeMap<String, Source>,
    pub advice: Vec<String>,
    /// `nines` with the backup. Null unless the backup counts. No other figure in nines includes the backup.
    pub nines_with_backup: Option<f64>,
    /// Null if there is no backup.
    pub backup: Option<BackupEstimate>,
    /// Absent in the answers of older servers, as is `eleven_nines`.
    pub site_loss: Option<SiteLoss>,
    pub eleven_nines: Option<ElevenNines>,
}

fn most(pool: &PoolFigures, of: fn(&Stripe) -> usize) -> usize {
    pool.whole.iter().map(of).max().unwrap_or(0)
}

impl Figures {
    /// The estimate without `eleven_nines`, which takes longer: see [`Self::eleven_nines`].
    pub fn report(&self) -> DurabilityReport {
        let (pool, (repaired, now)) = (&self.first, self.losses(YEAR_HOURS));
        let mut full = self.clone();
        (full.first.live, full.first.spare_host) = (pool.live.max(pool.disk_size), false);
        let other = |pool: &PoolFigures| {
            (pool.class.clone().unwrap_or_default(), nines(self.object_loss(pool, YEAR_HOURS).1))
        };
        DurabilityReport {
            nines: nines(now.loss()),
            object_nines: nines(now.object),
            metadata_nines: nines(now.metadata),
            nines_when_repaired: nines(repaired.loss()),
            nines_when_full: nines(full.losses(YEAR_HOURS).0.loss()),
            other_pools: self.others.iter().map(other).collect(),
            shards: pool.profile.total(),
            spare: pool.profile.parity(),
            groups: pool.groups,
            hosts: pool.hosts,
            hosts_may_be_down: None,
            most_shards_on_a_host: most(pool, Stripe::most_on_a_host),
            most_shards_on_a_disk: most(pool, Stripe::most_on_a_disk),
            afr: self.afr,
            host_afr: self.host_afr,
            latent: self.latent,
            live_bytes: pool.live,
            disk_bytes: pool.disk_size,
            rebuild_bytes_per_second: self.pool_rate(&self.first, self.rate),
            detect_hours: self.detect_hours,
            rebuild_hours: self.rebuild_hours(pool),
            replace_hours: self.replace_hours,
            window_hours: self.hazards(pool).disk.hours,
            scrub_hours: self.scrub_hours,
            rebuild_paused: self.rebuild_paused,
            scrub_paused: self.scrub_paused,
            voters: self.voters,
            packs: self.packs,
            damage: self.damage(),
            sources: self.sources.iter().map(|(name, source)| ((*name).to_owned(), *source)).collect(),
            advice: self.advice(nines(repaired.object)),
            nines_with_backup: self.nines_with_backup(now.loss()),
            backup: self.backup_estimate(),
            site_loss: Some(self.site_loss()),
            eleven_nines: None,
        }
    }

    fn damage(&self) -> Vec<String> {
        let worst = self.first.damaged.iter().map(Stripe::spare).min().map(|spare| match spare {
            None => "some data has too few shards to be read".to_owned(),
            Some(0) => "some data has no redundancy left".to_owned(),
            Some(spare) => format!("redundancy is down to {spare} of {} shards", self.first.profile.parity()),
        });
        let counts = [
            (self.first.devices_down as u64, "devices down"),
            (self.voters_down.into(), "voters down"),
            (self.degraded_packs, "degraded packs"),
            (self.unreadable_packs, "unreadable packs"),
        ];
        let counts = counts
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{what}: {count}"));
        let refill = self.is_refilling.then(|| {
            "these figures apply after the refill: until then, some data is only in the backup".to_owned()
        });
        worst.into_iter().chain(refill).chain(counts).collect()
    }

    /// What keeps the cluster from eleven nines, the most urgent first. [`Self::eleven_nines`] advises on hosts and voters.
    fn advice(&self, object_nines: f64) -> Vec<String> {
        let pool = &self.first;
        let (on_host, on_disk) = (most(pool, Stripe::most_on_a_host), most(pool, Stripe::most_on_a_disk));
        let falls_short = self.backup.is_none() || self.steady_nines() < TARGET_NINES;
        let low = falls_short && object_nines < TARGET_NINES;
        let unknown = crate::some_of(self.unknown_disks.iter().map(ToString::to_string));
        let all = [
            (self.damage().len() > usize::from(self.is_refilling), "Repair the current damage: see `holdfast status`.".to_owned()),
            (self.rebuild_paused, "The rebuild is paused. Run `holdfast job resume rebuild`.".to_owned()),
            (self.scrub_paused, "The scrub is paused. Run `holdfast job resume scrub`.".to_owned()),
            (on_disk > 1, format!("{on_disk} shards of a pack share one disk. Give each device its own disk.")),
            (
                !self.unknown_disks.is_empty(),
                format!("The disks of these devices are unknown: {unknown}. The estimate assumes that different file systems are on different disks."),
            ),
            (
                on_host > pool.profile.parity(),
                "Losing one host would lose data. Spread the pool over more hosts, with the failure domain `node`.".to_owned(),
            ),
            (
                low && !pool.spare_disk,
                "A failed disk cannot be rebuilt until it is replaced. Add a disk to each failure domain.".to_owned(),
            ),
            (low && self.detect_hours > 1.0, "A rebuild starts late. Lower `out_after` on the metadata hosts.".to_owned()),
        ];
        all.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect()
    }
}

impl DurabilityReport {
    /// One line for `status`.
    pub fn line(&self) -> String {
        let mut notes: Vec<String> = self.damage.iter().take(1).cloned().collect();
        notes.extend(self.rebuild_paused.then(|| "rebuild paused".to_owned()));
        notes.extend(self.scrub_paused.then(|| "scrub paused".to_owned()));
        notes.extend(
            (self.most_shards_on_a_host > self.spare).then(|| "losing one host would lose data".to_owned()),
        );
        notes.extend(self.other_pools.iter().map(|(class, nines)| format!("{class}: {nines:.1}")));
        notes.extend(self.nines_with_backup.map(|nines| format!("{nines:.1} for both with the backup")));
        notes.push("failure rates are assumed: see `holdfast durability`".to_owned());
        format!(
            "{:.1} nines a year for an object's shards, {:.1} for all metadata ({})",
            self.object_nines,
            self.metadata_nines,
            notes.join("; ")
        )
    }

    /// The output of `holdfast durability`.
    pub fn text(&self) -> String {
        let result = |name: &str, nines: f64| format!("{name:<26}{nines:5.2} nines a year");
        let mut lines = vec![
            result("an object's shards", self.object_nines),
            result("all metadata", self.metadata_nines),
            result("shards and metadata", self.nines),
        ];
        lines.extend(
            (!self.damage.is_empty()).then(|| result("the same, after repair", self.nines_when_repaired)),
        );
        lines.push(result("the same, if disks fill", self.nines_when_full));
        lines.extend(
            self.other_pools.iter().map(|(class, nines)| result(&format!("shards in {class}"), *nines)),
        );
        lines.extend(self.nines_with_backup.map(|nines| result("both, with the backup", nines)));
        lines
            .extend(self.hosts_may_be_down.map(|hosts| format!("{:<26}{hosts:2}", "hosts that may go down")));
        lines.extend(self.site_loss.iter().map(|loss| format!("{:<26}{}", "lost with the site", loss.text)));
        lines.push(format!("\n{:<10}{:<12}VALUE", "INPUT", "SOURCE"));
        lines.extend(self.inputs().map(|(name, value)| {
            let source = match self.sources.get(name) {
                Some(Source::Measured) | None => "measured",
                Some(Source::Configured) => "configured",
                Some(Source::Assumed) => "assumed",
                Some(Source::WhatIf) => "what-if",
            };
            format!("{name:<10}{source:<12}{value}")
        }));
        lines.extend(self.backup.iter().map(|backup| self.backup_text(backup)));
        lines.push(format!("\nA failed disk's shards are missing for {:.2} h.", self.window_hours));
        lines.extend(self.advice.iter().cloned());
        lines.extend(
            self.eleven_nines.iter().map(|found| format!("\n{}", found.text(!self.damage.is_empty()))),
        );
        lines.join("\n")
    }

    fn backup_text(&self, backup: &BackupEstimate) -> String {
        if let Some(why) = &backup.not_counted {
            return format!("\nThe backup does not count, because {why}. See `holdfast backup status`.");
        }
        let origin = match self.sources.get("backup_nines") == Some(&Source::WhatIf) {
            true => "as given with --what-if",
            false => "which is assumed: set your own with --what-if backup_nines=N",
        };
        format!(
            "\nThe backup's target ({}) has {:.1} nines a year, {origin}.\n\
             It is assumed to fail independently of the cluster, and to have each write after {} s.",
            backup.kind.name(),
            backup.target_nines,
            backup.window_seconds
        )
    }

    fn inputs(&self) -> [(&'static str, String); 15] {
        let paused = |paused| if paused { "; paused, counted as a year" } else { "" };
        let (on_host, on_disk) = (self.most_shards_on_a_host, self.most_shards_on_a_disk);
        [
            ("profile", format!("{}+{}", self.shards - self.spare, self.spare)),
            ("hosts", self.hosts.to_string()),
            ("layout", format!("shards of a pack: up to {on_host} on one host, {on_disk} on one disk")),
            ("groups", self.groups.to_string()),
            ("voters", self.voters.to_string()),
            ("damage", if self.damage.is_empty() { "none".to_owned() } else { self.damage.join("; ") }),
            (
                "live",
                format!(
                    "{} on the fullest disk; the largest holds {}",
                    ByteSize(self.live_bytes),
                    ByteSize(self.disk_bytes)
                ),
            ),
            (
                "detect",
                format!(
                    "{:.2} h until an unreachable device is marked out and its rebuild starts",
                    self.detect_hours
                ),
            ),
            (
                "rate",
                format!(
                    "{:.1} MB/s rebuild speed{}",
                    self.rebuild_bytes_per_second / 1e6,
                    paused(self.rebuild_paused)
                ),
            ),
            ("scrub", format!("every {:.1} h{}", self.scrub_hours, paused(self.scrub_paused))),
            ("replace", format!("{:.1} h to replace a disk or a host", self.replace_hours)),
            ("afr", format!("{:.2} % of disks fail a year", self.afr * 100.0)),
            (
                "host_afr",
                format!("{:.2} % of hosts are destroyed with their disks a year", self.host_afr * 100.0),
            ),
            (
                "latent",
                format!("{} is the fraction of shards that are silently corrupted each year", self.latent),
            ),
            ("packs", format!("{} packs hold the object that this estimate is for", self.packs)),
        ]
    }
}
