//! The backup's part in the durability estimate, and the loss of the site.
//!
//! Data that the cluster loses is read from the backup. It is lost only if it had not reached the backup yet, or if its
//! copy is lost too. The same holds for the metadata.

use super::{Figures, Source};
use crate::{
    Facts,
    backup::{BEHIND_AFTER_MS, UNVERIFIED_AFTER_MS},
};
use holdfast_core::ids::HostId;
use holdfast_meta_raft_machine::{
    backup::BackupState,
    records::{BackupPhase, BackupTarget},
};
use holdfast_meta_raft_planner::durability::{either, nines};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The oldest recovery point with which a backup counts. The estimate assumes that every write waits this long.
const WINDOW_SECONDS: u64 = BEHIND_AFTER_MS / 1000;

/// Large providers state eleven nines, but the store may as well be a small self-hosted cluster.
const S3_NINES: f64 = 6.0;

/// One disk in one host, at the assumed failure rates.
const DIRECTORY_NINES: f64 = 1.8;

/// The kind of a backup's target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum BackupKind {
    S3,
    Directory,
}

impl BackupKind {
    /// The value of `--what-if backup=`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Directory => "directory",
        }
    }
}

/// The inputs that describe a backup.
#[derive(Debug, Clone)]
pub(super) struct BackupFigures {
    pub(super) kind: BackupKind,
    /// Why the estimate does not count it.
    pub(super) obstacle: Option<String>,
    /// The age of the recovery point.
    lag_seconds: Option<u64>,
}

/// The backup in the durability estimate.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct BackupEstimate {
    pub kind: BackupKind,
    /// Why the estimate does not count the backup. Null if it counts.
    pub not_counted: Option<String>,
    /// The assumed annual durability of the target.
    pub target_nines: f64,
    /// The assumed time until a write is in the backup.
    pub window_seconds: u64,
}

/// The data that is lost with the site.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LostWithSite {
    Everything,
    RecentChanges,
    Nothing,
}

/// The effect of losing one site. No figure in nines includes it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteLoss {
    pub loses: LostWithSite,
    /// For `recent_changes`, the age of the recovery point.
    pub seconds: Option<u64>,
    /// The same for people, with its conditions.
    pub text: String,
}

/// Why the estimate does not count a backup.
fn obstacle(state: &BackupState, now_ms: u64) -> Option<String> {
    let (backup, progress) = (&state.backup, &state.progress);
    let phase = match backup.phase {
        BackupPhase::Following { .. } if backup.refilling => Some("some packs are only in the backup"),
        BackupPhase::Following { .. } => None,
        BackupPhase::Scanning { .. } | BackupPhase::Seeding => Some("it is still copying existing data"),
        BackupPhase::Off | BackupPhase::ReadOnly => Some("this cluster does not write to it"),
        BackupPhase::Diverged => Some("it has changes that this site lacks"),
        BackupPhase::Superseded => Some("another site has taken it over"),
    };
    if let Some(text) = phase {
        return Some(text.to_owned());
    }
    let Some(checkpoint) = progress.checkpoint.as_ref().filter(|checkpoint| backup.continues(checkpoint))
    else {
        return Some("it has no current recovery point yet".to_owned());
    };
    if now_ms.saturating_sub(checkpoint.mark.time_ms) > BEHIND_AFTER_MS {
        return Some(format!("its recovery point is more than {WINDOW_SECONDS} seconds old"));
    }
    if progress.requeued.is_some() {
        return Some("missing or damaged packs are not uploaded again yet".to_owned());
    }
    match progress.verification.as_ref().filter(|last| last.began_ms >= backup.changed_ms) {
        None => Some("it has not been verified yet".to_owned()),
        Some(last) if !last.is_clean() => {
            Some("its last verification found missing or damaged objects".to_owned())
        }
        Some(last) if now_ms.saturating_sub(last.ended_ms) > UNVERIFIED_AFTER_MS => {
            Some(format!("its last verification is more than {} hours old", UNVERIFIED_AFTER_MS / 3_600_000))
        }
        Some(_) => (state.totals.lost_packs > 0).then(|| "some packs have no good copy in it".to_owned()),
    }
}

/// The size of the largest group of equal names.
fn most_in_one<'a>(zones: impl Iterator<Item = &'a str>) -> usize {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    zones.for_each(|zone| *counts.entry(zone).or_default() += 1);
    counts.into_values().max().unwrap_or(0)
}

/// Whether every placement group, and a member of every majority of voters, outlasts any one zone.
pub(super) fn survives_a_zone(facts: &Facts) -> bool {
    let (topology, voters) = (&facts.topology, &facts.heartbeats.voters);
    let zones: BTreeMap<_, _> =
        topology.devices.iter().map(|(id, device)| (*id, device.place.zone.as_str())).collect();
    let members = voters.iter().filter_map(|id| topology.host(HostId(*id)));
    let most_voters = most_in_one(members.map(|host| host.place.zone.as_str()));
    (1..=voters.len() / 2).contains(&most_voters)
        && topology.pgs.iter().all(|(id, pg)| {
            let parity = topology.profile_of_group(*id).map_or(0, |profile| profile.parity());
            let earlier = pg.older.iter().chain(&pg.previous).map(|earlier| &earlier.devices);
            earlier
                .chain([&pg.devices])
                .all(|devices| most_in_one(devices.iter().filter_map(|id| zones.get(id).copied())) <= parity)
        })
}

impl Figures {
    /// Adds the cluster's backup to the estimate.
    pub fn observe_backup(&mut self, state: &BackupState, now_ms: u64) {
        let kind = match state.backup.target {
            BackupTarget::S3 { .. } => BackupKind::S3,
            BackupTarget::Directory { .. } => BackupKind::Directory,
        };
        let checkpoint = state.progress.checkpoint.as_ref();
        self.backup = (state.backup.phase != BackupPhase::Off).then(|| BackupFigures {
            kind,
            obstacle: obstacle(state, now_ms),
            lag_seconds: checkpoint.map(|last| now_ms.saturating_sub(last.mark.time_ms).div_ceil(1000)),
        });
    }

    /// Replaces the backup with a current and verified one of this kind, or with none.
    pub(super) fn suppose_backup(&mut self, value: &str) -> Result<(), String> {
        let kind = [BackupKind::S3, BackupKind::Directory].into_iter().find(|kind| kind.name() == value);
        if kind.is_none() && value != "none" {
            return Err(format!("{value:?} is not a kind of backup: use s3, directory or none"));
        }
        self.backup =
            kind.map(|kind| BackupFigures { kind, obstacle: None, lag_seconds: Some(WINDOW_SECONDS) });
        self.sources.insert("backup", Source::WhatIf);
        Ok(())
    }

    fn target_nines(&self, kind: BackupKind) -> f64 {
        self.backup_nines.unwrap_or(match kind {
            BackupKind::S3 => S3_NINES,
            BackupKind::Directory => DIRECTORY_NINES,
        })
    }

    /// The yearly loss with the backup, if that counts. `home` gives the cluster's own loss within so many hours.
    ///
    /// A copy is taken to be missing with the target's loss of a whole year, although a verification replaces it sooner.
    pub(super) fn loss_with_backup(&self, yearly: f64, home: impl FnOnce(f64) -> f64) -> Option<f64> {
        let backup = self.backup.as_ref().filter(|backup| backup.obstacle.is_none())?;
        let both_lost = yearly * 10f64.powf(-self.target_nines(backup.kind));
        Some(either(home(WINDOW_SECONDS as f64 / 3600.0), both_lost).min(yearly))
    }

    /// The nines of shards and metadata with the current damage and the backup. `yearly` is the loss without the backup.
    pub(super) fn nines_with_backup(&self, yearly: f64) -> Option<f64> {
        self.loss_with_backup(yearly, |hours| self.losses(hours).1.loss()).map(nines)
    }

    pub(super) fn backup_estimate(&self) -> Option<BackupEstimate> {
        self.backup.as_ref().map(|backup| BackupEstimate {
            kind: backup.kind,
            not_counted: backup.obstacle.clone(),
            target_nines: self.target_nines(backup.kind),
            window_seconds: WINDOW_SECONDS,
        })
    }

    pub(super) fn site_loss(&self) -> SiteLoss {
        let plain = |loses, text: &str| SiteLoss { loses, seconds: None, text: text.to_owned() };
        if self.survives_a_zone {
            return plain(
                LostWithSite::Nothing,
                "nothing, if each zone is a site of its own and no pack is degraded",
            );
        }
        let Some(backup) = &self.backup else {
            return plain(
                LostWithSite::Everything,
                "everything: there is no backup, and the cluster does not survive a zone",
            );
        };
        let Some(seconds) = backup.lag_seconds else {
            return plain(LostWithSite::Everything, "everything: the backup has no recovery point yet");
        };
        let place = match backup.kind {
            BackupKind::S3 => "the S3 store",
            BackupKind::Directory => "the backup's directory",
        };
        let doubt = backup.obstacle.as_ref().map(|why| format!("; the backup does not count, because {why}"));
        let text = format!(
            "{}the changes of the last {seconds} s, if {place} and the recovery key are at another site{}",
            if doubt.is_some() { "at least " } else { "" },
            doubt.unwrap_or_default()
        );
        SiteLoss { loses: LostWithSite::RecentChanges, seconds: Some(seconds), text }
    }
}
