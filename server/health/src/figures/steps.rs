//! The search for the cheapest step to eleven nines.
//!
//! A step is a list of `--what-if` inputs, so an operator can reproduce its figure. Steps are ordered by new hosts, then by
//! new disks in existing hosts, then by added raw capacity at today's usage.

use super::{BackupKind, Figures, Source};
use bytesize::ByteSize;
use holdfast_core::{profile::Profile, topology::FailureDomain};
use holdfast_meta_raft_planner::durability::{TARGET_NINES, YEAR_HOURS, assumed, nines};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The profiles that are tried, by rising overhead and then by width.
pub(super) const PROFILES: [(usize, usize); 14] = [
    (12, 4),
    (4, 2),
    (6, 3),
    (8, 4),
    (10, 5),
    (12, 6),
    (8, 6),
    (9, 7),
    (2, 2),
    (3, 3),
    (4, 4),
    (6, 6),
    (1, 2),
    (2, 4),
];

/// The most new hosts, and the most new disks in each host, that a step may need.
const NEW_HOSTS_MAX: usize = 12;
const NEW_DISKS_MAX: usize = 2;

/// The most layouts that one search estimates. Each takes about a millisecond.
const ESTIMATES_MAX: usize = 200;

/// A fifth of each disk stays free for rebuilds and compaction.
const FILL_MAX: f64 = 0.8;

/// Hours to replace hardware when spares are on site.
const QUICK_REPLACE_HOURS: f64 = 4.0;

/// The main change that a step makes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DurabilityStepKind {
    FasterRepair,
    /// Another profile or more voters, on the present hardware.
    Redundancy,
    Hardware,
    Backup,
}

/// One way to reach eleven nines.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DurabilityStep {
    pub kind: DurabilityStepKind,
    /// The result, once the step is complete and all damage is repaired.
    pub nines: f64,
    pub new_hosts: usize,
    /// In existing hosts.
    pub new_disks: usize,
    /// Raw capacity at today's usage, in the first pool and on a new backup target. Negative if the step frees space.
    pub added_bytes: i64,
    /// Everything that the step needs, in order.
    pub actions: Vec<DurabilityAction>,
    /// The value of `--what-if` that gives `nines`, after the request's own inputs.
    pub what_if: String,
}

/// A part of a step.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DurabilityAction {
    pub text: String,
    pub command: Option<String>,
}

/// Whether the first pool and the metadata reach eleven nines, and how they can.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ElevenNines {
    /// At today's usage, with all damage repaired, and with the backup if that counts.
    pub reached: bool,
    /// The cheapest step of each kind, the cheapest first. Empty if `reached`, or if the search found none.
    pub steps: Vec<DurabilityStep>,
}

impl DurabilityStep {
    fn new(kind: DurabilityStepKind) -> Self {
        let (actions, what_if) = (Vec::new(), String::new());
        Self { kind, nines: 0.0, new_hosts: 0, new_disks: 0, added_bytes: 0, actions, what_if }
    }

    fn cost(&self) -> (usize, usize, i64) {
        (self.new_hosts, self.new_disks, self.added_bytes)
    }

    fn if_enough(self) -> Option<Self> {
        (self.nines >= TARGET_NINES && !self.actions.is_empty()).then_some(self)
    }

    fn act(&mut self, text: &str, command: Option<&str>) {
        self.actions.push(DurabilityAction { text: text.to_owned(), command: command.map(str::to_owned) });
    }

    fn suppose(&mut self, inputs: &str) {
        if !self.what_if.is_empty() {
            self.what_if.push(',');
        }
        self.what_if.push_str(inputs);
    }

    fn lines(&self, title: &str) -> Vec<String> {
        let mut lines = vec![format!(
            "{title} gives {:.2} nines. New hosts: {}, new disks: {}, raw capacity: {}{}.",
            self.nines,
            self.new_hosts,
            self.new_disks,
            if self.added_bytes < 0 { '-' } else { '+' },
            ByteSize(self.added_bytes.unsigned_abs())
        )];
        for action in &self.actions {
            lines.push(format!("  {}", action.text));
            lines.extend(action.command.iter().map(|command| format!("    {command}")));
        }
        lines.push(format!("  See the estimate with --what-if {}", self.what_if));
        lines
    }
}

impl ElevenNines {
    pub(super) fn text(&self, is_damaged: bool) -> String {
        match (self.reached, self.steps.split_first()) {
            (true, _) if is_damaged => "The cluster reaches eleven nines once its damage is repaired.".to_owned(),
            (true, _) => "The cluster reaches eleven nines at today's usage.".to_owned(),
            (false, None) => {
                "The search found no step to eleven nines. Try more hosts: --what-if profile=8+4,hosts=12,voters=5.".to_owned()
            },
            (false, Some((first, others))) => {
                let mut lines = first.lines("The cheapest step to eleven nines");
                lines.extend(others.iter().flat_map(|step| step.lines("\nAnother step")));
                lines.join("\n")
            }
        }
    }
}

/// Whether a profile fits hosts with `disks` disks each, over nodes, and takes writes while one host is down.
pub(super) fn fits(profile: Profile, hosts: usize, disks: usize) -> bool {
    let on_each = profile.total() / hosts.max(1);
    hosts.saturating_mul(disks.min(profile.parity())) >= profile.total() && on_each < profile.parity()
}

fn overhead(profile: Profile) -> f64 {
    profile.total() as f64 / profile.data() as f64
}

/// Hardware and a profile to try. Without a profile, the pool stays as it is.
#[derive(Clone, Copy, Default)]
struct Layout {
    profile: Option<Profile>,
    new_hosts: usize,
    /// In each host.
    new_disks: usize,
}

impl Figures {
    /// The nines with all damage repaired, and with the backup if that counts.
    pub(super) fn steady_nines(&self) -> f64 {
        let home = |hours: f64| self.losses(hours).0.loss();
        let yearly = home(YEAR_HOURS);
        nines(self.loss_with_backup(yearly, home).unwrap_or(yearly))
    }

    /// The same for the metadata alone. This is much quicker than a whole estimate.
    pub(super) fn steady_metadata_nines(&self) -> f64 {
        let home = |hours: f64| self.metadata_loss(hours).0;
        let yearly = home(YEAR_HOURS);
        nines(self.loss_with_backup(yearly, home).unwrap_or(yearly))
    }

    /// A copy with these inputs, which are separated by commas.
    pub(super) fn supposing(&self, inputs: &str) -> Option<Self> {
        let mut figures = self.clone();
        inputs.split_terminator(',').try_for_each(|input| figures.suppose(input)).ok()?;
        Some(figures)
    }

    /// Searches for the cheapest steps. This can take a few tenths of a second.
    pub fn eleven_nines(&self) -> ElevenNines {
        if self.steady_nines() >= TARGET_NINES {
            return ElevenNines { reached: true, steps: Vec::new() };
        }
        let layouts = self.layouts();
        let (present, larger) =
            layouts.split_at(layouts.partition_point(|layout| layout.new_hosts + layout.new_disks == 0));
        let found = [
            self.faster_repair(false).or_else(|| self.faster_repair(true)),
            self.cheapest(DurabilityStepKind::Redundancy, present, None),
            self.with_a_backup(&layouts),
        ];
        let mut steps: Vec<DurabilityStep> = found.into_iter().flatten().collect();
        if steps.iter().all(|step| step.kind != DurabilityStepKind::Redundancy) {
            steps.extend(self.cheapest(DurabilityStepKind::Hardware, larger, None));
        }
        steps.sort_by_key(DurabilityStep::cost);
        ElevenNines { reached: false, steps }
    }

    /// Returns the repair settings to their defaults and, with `spares`, also replaces hardware sooner.
    fn faster_repair(&self, spares: bool) -> Option<DurabilityStep> {
        let mut step = DurabilityStep::new(DurabilityStepKind::FasterRepair);
        let is_limited =
            self.sources.get("rate") == Some(&Source::Configured) && self.rate < assumed::REBUILD_RATE;
        if self.rebuild_paused {
            step.act("Resume the rebuild.", Some("holdfast job resume rebuild"));
        }
        if is_limited {
            step.act("Reset the rate limit of background jobs.", Some("holdfast job limit 0"));
        }
        if self.rebuild_paused || is_limited {
            let host_rate = if is_limited { assumed::REBUILD_RATE } else { self.rate };
            step.suppose(&format!("rate={}", self.pool_rate(&self.first, host_rate) / 1e6));
        }
        if self.scrub_paused {
            step.act("Resume the scrub.", Some("holdfast job resume scrub"));
            step.suppose(&format!("scrub={:.0}h", self.scrub_hours.ceil()));
        }
        if self.detect_hours > assumed::DETECT_HOURS * 1.1 {
            step.act("Set `out_after = \"10m\"` on the metadata hosts.", None);
            step.suppose("detect=10m");
        }
        if spares && self.replace_hours > QUICK_REPLACE_HOURS {
            let text =
                format!("Keep spares, and replace a failed disk or host within {QUICK_REPLACE_HOURS} hours.");
            step.act(&text, None);
            step.suppose(&format!("replace={QUICK_REPLACE_HOURS}h"));
        }
        step.nines = self.supposing(&step.what_if)?.steady_nines();
        step.if_enough()
    }

    /// Makes the cluster's backup count, or else adds one in an S3 store.
    fn with_a_backup(&self, layouts: &[Layout]) -> Option<DurabilityStep> {
        let search =
            |kind, layouts: &[Layout]| self.cheapest(DurabilityStepKind::Backup, layouts, Some(kind));
        match self.backup.as_ref().map(|backup| (backup.kind, backup.obstacle.is_none())) {
            Some((BackupKind::S3, true)) => None,
            Some((BackupKind::Directory, false)) => search(BackupKind::Directory, &[Layout::default()])
                .or_else(|| search(BackupKind::S3, layouts)),
            Some((BackupKind::S3, false) | (BackupKind::Directory, true)) | None => {
                search(BackupKind::S3, layouts)
            }
        }
    }

    /// The bytes on the fullest disk after a change of the layout.
    fn live_after(&self, profile: Profile, layout: Layout) -> f64 {
        let pool = &self.first;
        let added = pool.hosts * layout.new_disks + layout.new_hosts * (pool.fewest_disks + layout.new_disks);
        let share = pool.disks as f64 / (pool.disks as f64 + added as f64).max(1.0);
        pool.live as f64 * share * overhead(profile) / overhead(pool.profile)
    }

    /// The present layout, and then those that fit the disks and the failure domains, the cheapest first.
    fn layouts(&self) -> Vec<Layout> {
        let pool = &self.first;
        let mut profiles = vec![pool.profile];
        let listed = PROFILES.iter().filter_map(|(k, m)| Profile::new(*k, *m).ok());
        profiles.extend(listed.filter(|profile| *profile != pool.profile));
        profiles.sort_by(|a, b| overhead(*a).total_cmp(&overhead(*b)));
        let room = (pool.disk_size as f64 * FILL_MAX).max(pool.live as f64);
        let mut layouts = vec![Layout::default()];
        for new_hosts in 0..=NEW_HOSTS_MAX {
            for new_disks in 0..=NEW_DISKS_MAX {
                for profile in profiles.iter().copied() {
                    let layout = Layout { profile: Some(profile), new_hosts, new_disks };
                    // A pool over racks or zones keeps its domain, and gets no new rack or zone.
                    let in_domains: usize =
                        pool.wide_domains.iter().map(|disks| (disks + new_disks).min(profile.parity())).sum();
                    if fits(profile, pool.hosts + new_hosts, pool.fewest_disks + new_disks)
                        && (pool.wide_domains.is_empty() || in_domains >= profile.total())
                        && self.live_after(profile, layout) <= room
                    {
                        layouts.push(layout);
                    }
                }
            }
        }
        layouts
    }

    /// The first of the layouts that reaches the target, with as few voters as it needs.
    fn cheapest(
        &self,
        kind: DurabilityStepKind,
        layouts: &[Layout],
        backup: Option<BackupKind>,
    ) -> Option<DurabilityStep> {
        let mut base = self.clone();
        base.others.clear();
        if let Some(backup) = backup {
            base.suppose_backup(backup.name()).ok()?;
        }
        let mut voters: Vec<u32> = Vec::new();
        for count in
            [self.voters].into_iter().chain([3, 5, 7].into_iter().filter(|count| *count > self.voters))
        {
            let found = Figures { voters: count, ..base.clone() }.steady_metadata_nines();
            voters.extend((found >= TARGET_NINES).then_some(count));
            // With a whole nine to spare, more voters add almost nothing.
            if found >= TARGET_NINES + 1.0 {
                break;
            }
        }
        let tries = layouts.iter().flat_map(|layout| voters.iter().map(move |count| (*layout, *count)));
        let hosts = self.all_hosts.max(self.first.hosts).max(self.voters as usize);
        tries
            .filter(|(layout, count)| *count as usize <= hosts + layout.new_hosts)
            .take(ESTIMATES_MAX)
            .find_map(|(layout, count)| {
                let mut step = self.step(kind, layout, count, backup);
                if layout.profile.is_none() {
                    step.nines = base.supposing(&step.what_if)?.steady_nines();
                    return step.if_enough();
                }
                // Hosts of different sizes are estimated as all small and as all large. The worse result counts.
                let mut sizes = vec![self.first.disks_per_host, self.first.fewest_disks];
                sizes.dedup();
                let mut worst = (f64::MAX, String::new());
                for disks in sizes {
                    let inputs = format!("{},disks={}", step.what_if, disks + layout.new_disks);
                    let found = base.supposing(&inputs)?.steady_nines();
                    if found < worst.0 {
                        worst = (found, inputs);
                    }
                }
                (step.nines, step.what_if) = worst;
                step.if_enough()
            })
    }

    /// A step's actions, cost and inputs, except for the number of disks.
    fn step(
        &self,
        kind: DurabilityStepKind,
        layout: Layout,
        voters: u32,
        backup: Option<BackupKind>,
    ) -> DurabilityStep {
        let (pool, mut step) = (&self.first, DurabilityStep::new(kind));
        (step.new_hosts, step.new_disks) = (layout.new_hosts, layout.new_disks * pool.hosts);
        if layout.new_disks > 0 {
            step.act(
                &format!("Raise the number of disks in each storage host by {}.", layout.new_disks),
                None,
            );
        }
        if layout.new_hosts > 0 {
            let (hosts, disks) = (pool.hosts + layout.new_hosts, pool.fewest_disks + layout.new_disks);
            step.act(&format!("Grow to {hosts} storage hosts. Disks in each new host: {disks}."), None);
        }
        if voters != self.voters {
            let text =
                format!("Grow from {} to {voters} metadata members, each on its own host.", self.voters);
            step.act(&text, Some("holdfast meta add"));
            step.suppose(&format!("voters={voters}"));
        }
        if let Some(profile) = layout.profile {
            let domain = pool.domain.max(FailureDomain::Node);
            let (before, after) = (overhead(pool.profile), overhead(profile));
            if (profile, domain) != (pool.profile, pool.domain) {
                step.act(
                    &format!("Change the pool. Each byte then takes {after:.2} bytes of disk space, and {before:.2} today."),
                    Some(&format!("holdfast pool set --profile {profile} --domain {domain}")),
                );
            }
            step.added_bytes = (pool.data_bytes * (after - before)) as i64;
            let live_tb = (self.live_after(profile, layout) / 1e9).ceil() / 1e3;
            step.suppose(&format!(
                "profile={profile},hosts={},live={live_tb}",
                pool.hosts + layout.new_hosts
            ));
        }
        if let Some(backup) = backup {
            match self.backup.as_ref().filter(|own| own.kind == backup).and_then(|own| own.obstacle.as_ref())
            {
                Some(why) => {
                    step.act(
                        &format!("The backup does not count, because {why}."),
                        Some("holdfast backup status"),
                    );
                }
                None => {
                    let data: f64 = self.others.iter().chain([pool]).map(|pool| pool.data_bytes).sum();
                    step.added_bytes = step.added_bytes.saturating_add(data as i64);
                    if self.backup.is_some() {
                        step.act("Turn the present backup off.", Some("holdfast backup disable"));
                    }
                    step.act(
                        "Back up to an S3 store at another site.",
                        Some("holdfast backup enable --remote NAME --bucket BUCKET"),
                    );
                }
            }
            step.act("Verify the backup once it has caught up.", Some("holdfast backup verify"));
            step.suppose(&format!("backup={}", backup.name()));
        }
        step
    }
}
