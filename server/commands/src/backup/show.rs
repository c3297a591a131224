//! The backup's status as text for people. Restorable times keep their milliseconds, because people pass them to `--at`.

use crate::units::{duration, rate, size, time};
use holdfast_gateway_backup::show_time;
use holdfast_server_admin::backup::{
    BackupEnabled, BackupState, BackupStatus, BackupVerification, HandOverStage,
};

const NO_BACKUP: &str = "none: see \"holdfast backup enable --help\"";

fn state(state: BackupState) -> &'static str {
    match state {
        BackupState::Off => "off",
        BackupState::Seeding => "seeding",
        BackupState::Following => "following",
        BackupState::ReadOnly => "read-only copy",
        BackupState::Superseded => "superseded",
        BackupState::Diverged => {
            "stopped, because it has changes that this site lacks: see \"holdfast status\""
        }
        BackupState::Stopped => {
            "stopped, because the keys were replaced: run \"holdfast backup enable\" with an empty target"
        }
    }
}

pub(super) fn recovery_point(status: &BackupStatus) -> String {
    match status.recovery_point_ms.zip(status.recovery_point_age_s) {
        Some((point, age)) if status.recovery_point_incomplete => {
            format!(
                "{} ({} ago; incomplete until missing or damaged packs are uploaded again)",
                show_time(point),
                duration(age)
            )
        }
        Some((point, age)) => format!("{} ({} ago)", show_time(point), duration(age)),
        None => "none yet".to_owned(),
    }
}

fn standbys(status: &BackupStatus) -> Option<String> {
    let texts = Vec::from_iter(status.standbys.iter().map(|standby| {
        let problem = standby.problem.as_ref().map(|problem| format!(" ({problem})")).unwrap_or_default();
        format!("{} at most {} behind{problem}", standby.name, duration(standby.lag_s))
    }));
    (!texts.is_empty()).then(|| texts.join(", "))
}

fn hand_over(status: &BackupStatus) -> Option<String> {
    let hand_over = status.hand_over?;
    let stage = match hand_over.stage {
        HandOverStage::Uploading => "the last ones are being uploaded",
        HandOverStage::Ready => "another site can take over",
        HandOverStage::Cancelling => "it is being cancelled",
    };
    Some(format!("changes are refused since {}, and {stage}", time(hand_over.since_ms)))
}

/// The backup's line in `holdfast status`.
pub fn line(status: &BackupStatus) -> String {
    match status.state {
        BackupState::Off => NO_BACKUP.to_owned(),
        BackupState::ReadOnly | BackupState::Superseded | BackupState::Stopped | BackupState::Diverged => {
            state(status.state).to_owned()
        }
        BackupState::Seeding | BackupState::Following => {
            let verified = match &status.verification {
                Some(last) if last.ok => format!("verified {}", time(last.ended_ms)),
                Some(_) => "verification failed".to_owned(),
                None => "not verified yet".to_owned(),
            };
            let (point, waiting) = (recovery_point(status), size(status.queued_bytes));
            let standbys = standbys(status).map(|text| format!(", standby {text}")).unwrap_or_default();
            format!(
                "{}, recovery point {point}, {waiting} waiting, {verified}{standbys}",
                state(status.state)
            )
        }
    }
}

pub(super) fn verification(last: &BackupVerification) -> String {
    let mut text = format!("{}: {} packs found, {} read", time(last.ended_ms), last.packs, last.packs_read);
    let faults = [
        (last.packs_missing, "packs missing"),
        (last.packs_damaged, "packs damaged"),
        (last.metadata_damaged, "metadata objects of the recovery point damaged"),
        (last.history_damaged, "objects of earlier times missing or damaged"),
    ];
    for (count, fault) in faults.into_iter().filter(|(count, _)| *count > 0) {
        text += &format!(", {count} {fault}");
    }
    match &last.first_fault {
        Some(fault) => format!("{text}; first fault: {fault}"),
        None if has_faults(last) => text,
        None => format!("{text}, no faults"),
    }
}

pub(super) fn has_faults(last: &BackupVerification) -> bool {
    !last.ok || last.history_damaged > 0
}

/// The times that the retention does not cover.
pub(super) fn expiring_times(status: &BackupStatus) -> String {
    let deletion_ms = status.now_ms + status.retention_hold.map_or(0, |hold| hold.ends_in_s * 1000);
    let limit_ms = deletion_ms.saturating_sub(status.retention_s * 1000);
    let range = status
        .earliest_ms
        .filter(|ms| *ms < limit_ms)
        .map(|ms| format!(" ({} to {})", show_time(ms), show_time(limit_ms)));
    format!("all times older than {}{}", in_words(status.retention_s), range.unwrap_or_default())
}

/// Spells minutes out, because `3m` is easily taken for months.
fn in_words(seconds: u64) -> String {
    if (120..3600).contains(&seconds) && seconds.is_multiple_of(60) {
        format!("{} minutes", seconds / 60)
    } else {
        duration(seconds)
    }
}

fn hold(status: &BackupStatus) -> Option<String> {
    let (hold, times) = (status.retention_hold?, expiring_times(status));
    let (before, wait) = (hold.retention_s, in_words(hold.ends_in_s));
    let before =
        if before.is_multiple_of(86_400) { format!("{}d", before / 86_400) } else { format!("{before}s") };
    Some(format!(
        "{times} are deleted in {wait}. To keep them, run \"holdfast backup set --retention {before}\""
    ))
}

fn drill(status: &BackupStatus) -> String {
    let last = status.drill.as_ref().map_or("not yet".to_owned(), |last| match &last.fault {
        Some(fault) => format!("failed {}: {fault}", time(last.ended_ms)),
        None => format!("passed {}", time(last.ended_ms)),
    });
    if status.drill_every_s == 0 {
        format!("{last} (off)")
    } else {
        format!("{last} (every {})", duration(status.drill_every_s))
    }
}

pub(super) fn status(status: &BackupStatus) -> String {
    let mut rows = vec![("state", Some(state(status.state).to_owned())), ("target", status.target.clone())];
    let packs = |count: u64, bytes: u64| Some(format!("{count} packs, {}", size(bytes)));
    if status.state.ships() {
        let limit = if status.bytes_per_s == 0 { "off".to_owned() } else { rate(status.bytes_per_s) };
        let verified = status.verification.as_ref().map_or_else(|| "not yet".to_owned(), verification);
        rows.extend([
            ("recovery point", Some(recovery_point(status))),
            ("hand-over", hand_over(status)),
            ("standby", standbys(status)),
            ("earliest time", status.earliest_ms.map(show_time)),
            ("retention", Some(duration(status.retention_s))),
            ("shortened", hold(status)),
            ("history lost", status.history_lost.clone()),
            ("limit", Some(limit)),
            ("waiting", packs(status.queued_packs, status.queued_bytes)),
            ("shipped", packs(status.shipped_packs, status.shipped_bytes)),
            (
                "lost",
                (status.lost_packs > 0).then(|| {
                    format!("{} packs, with no good copy on the disks or the target", status.lost_packs)
                }),
            ),
            ("verified", Some(verified)),
            ("verifying", status.verifying.then(|| "a requested verification has not ended".to_owned())),
            ("drill", Some(drill(status))),
            ("cannot delete", status.prune_problem.clone()),
        ]);
    }
    let refill = status
        .refill
        .map(|refill| format!("{} of {} placement groups left", refill.groups_left, refill.groups));
    let paused = match status.state {
        BackupState::ReadOnly | BackupState::Superseded => "lifecycle rules, events, replication and mail",
        BackupState::Off
        | BackupState::Seeding
        | BackupState::Following
        | BackupState::Stopped
        | BackupState::Diverged => {
            "lifecycle rules, events, replication and mail: run \"holdfast backup resume-jobs\""
        }
    };
    let superseded =
        "another site has taken over: changes of users, keys, shares and links here do not reach it";
    rows.extend([
        ("problem", status.problem.as_ref().map(|problem| problem.text.clone())),
        ("note", matches!(status.state, BackupState::Superseded).then(|| superseded.to_owned())),
        ("refill", refill),
        ("paused", status.jobs_paused.then(|| paused.to_owned())),
    ]);
    let lines = rows.into_iter().filter_map(|(name, value)| Some(format!("{name:<16}{}", value?)));
    Vec::from_iter(lines).join("\n")
}

pub(super) fn enabled(enabled: &BackupEnabled) -> String {
    format!(
        "{}\n\n{}\n\nTo restore, with the recovery key as FILE:\n  {}",
        status(&enabled.status),
        enabled.notes.join("\n"),
        enabled.recover_command
    )
}
