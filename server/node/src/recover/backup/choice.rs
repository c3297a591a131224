//! Which checkpoint a restore uses, and when it refuses.

use holdfast_gateway_backup::Catalog;
use holdfast_meta_raft_archive::backup::{CheckpointName, Name, choose};
use holdfast_meta_raft_machine::records::Checkpoint;
use std::time::{Duration, UNIX_EPOCH};

/// A running site writes a checkpoint, or its last one again, at least every 75 seconds.
const RUNNING_MS: u64 = 2 * 60 * 1000;

/// The end of the year 9999, after which a time cannot be printed.
const TIME_MAX_MS: u64 = 253_402_300_799_999;

/// A time as `--at` takes it. With milliseconds, so that it names the same checkpoint again.
pub fn show_time(unix_ms: u64) -> String {
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(unix_ms.min(TIME_MAX_MS))).to_string()
}

/// A duration in whole seconds.
pub fn show_duration(ms: u64) -> String {
    humantime::format_duration(Duration::from_secs(ms / 1000)).to_string()
}

/// The periods that can be restored.
pub fn ranges(catalog: &Catalog) -> String {
    let mut ranges: Vec<(u64, u64)> =
        catalog.checkpoints.iter().map(|found| (found.snapshot.time_ms, found.mark.time_ms)).collect();
    ranges.sort_unstable();
    ranges.dedup_by(|next, last| {
        let overlaps = next.0 <= last.1;
        if overlaps {
            last.1 = last.1.max(next.1);
        }
        overlaps
    });
    let shown: Vec<String> =
        ranges.iter().map(|(from, to)| format!("{} to {}", show_time(*from), show_time(*to))).collect();
    shown.join(", ")
}

/// The checkpoint for the time `at`, or for the newest time.
///
/// # Errors
/// If there is none, or if without `at` the result would silently be older than the recovery point.
pub fn select(catalog: &Catalog, at: Option<u64>) -> Result<&Checkpoint, String> {
    let Some(chosen) = choose(&catalog.checkpoints, at) else {
        return Err(match at {
            Some(at) if !catalog.checkpoints.is_empty() => format!(
                "{} is before the oldest time in the backup. Pass --at with a time from {}",
                show_time(at),
                ranges(catalog)
            ),
            _ if catalog.damaged.is_empty() => {
                "the backup has no checkpoint, so it cannot be restored: its first upload did not finish, or the objects \
                 below checkpoints/ were deleted"
                    .to_owned()
            }
            _ => "all checkpoints of the backup are damaged, or were written by a newer release".to_owned(),
        });
    };
    let is_newer =
        |name: &&CheckpointName| (name.generation, name.index) > (chosen.generation, chosen.mark.index);
    match catalog.damaged.iter().filter(is_newer).max() {
        Some(name) if at.is_none() => Err(format!(
            "the newest checkpoint {} is damaged, or was written by a newer release. To restore the last time that works, \
             pass --at {}",
            Name::Checkpoint(*name),
            show_time(chosen.mark.time_ms)
        )),
        Some(_) | None => Ok(chosen),
    }
}

/// # Errors
/// If a site has written to the backup a moment ago.
pub fn check_stopped(catalog: &Catalog, now_ms: u64) -> Result<(), String> {
    let newest = catalog.checkpoints.iter().map(|found| found.written_ms).max().unwrap_or(0);
    let age_ms = now_ms.saturating_sub(newest);
    if age_ms >= RUNNING_MS {
        return Ok(());
    }
    Err(format!(
        "the old site seems to be running: it wrote to the backup at {}, and a restore would make it read-only. If it is \
         down, wait {} or pass --force. To get old files back beside it, pass --copy. To test the backup, pass --drill",
        show_time(newest),
        show_duration(newest.saturating_add(RUNNING_MS + 999) - now_ms)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_meta_raft_machine::records::{BackupSnapshot, BackupStream, Generation, LogMark};

    /// Covers the seconds `from` to `to`, with one log entry in each.
    fn checkpoint(from: u64, to: u64) -> Checkpoint {
        let stream = BackupStream { began: from, random: 0 };
        Checkpoint {
            generation: Generation { number: 1, site: 1 },
            snapshot: BackupSnapshot {
                stream,
                pieces: 1,
                bytes: 1,
                index: from,
                time_ms: from * 1000,
                clock_ms: 0,
            },
            logs: Vec::new(),
            log_bytes: 0,
            mark: LogMark { index: to, time_ms: to * 1000, clock_ms: 0, state_hash: [0; 32] },
            term: 1,
            written_ms: (to + 600) * 1000,
        }
    }

    fn catalog(damaged: Option<u64>) -> Catalog {
        Catalog {
            checkpoints: vec![checkpoint(10, 21), checkpoint(20, 30), checkpoint(40, 50)],
            damaged: damaged.iter().map(|to| CheckpointName::of(&checkpoint(10, *to))).collect(),
        }
    }

    #[test]
    fn a_restore_is_never_silently_older_than_asked() {
        for (damaged, at, expected) in [
            (None, None, Ok(50)),
            (Some(22), None, Ok(50)),
            (Some(55), None, Err("pass --at 1970-01-01T00:00:50.000Z")),
            (Some(55), Some(50_000), Ok(50)),
            (None, Some(35_000), Ok(30)),
            (None, Some(9000), Err("00:00:10.000Z to 1970-01-01T00:00:30.000Z, 1970-01-01T00:00:40.000Z to")),
        ] {
            match (select(&catalog(damaged), at).map(|chosen| chosen.mark.index), expected) {
                (Err(text), Err(part)) => assert!(text.contains(part), "{text}"),
                (index, expected) => assert_eq!(index.ok(), expected.ok(), "{damaged:?} {at:?}"),
            }
        }
        assert!(select(&Catalog::default(), Some(1)).unwrap_err().contains("no checkpoint"));
    }

    #[test]
    fn a_fresh_checkpoint_means_that_the_old_site_runs_even_if_it_lags() {
        for (now_ms, runs) in [(0, true), (769_999, true), (770_000, false)] {
            assert_eq!(check_stopped(&catalog(None), now_ms).is_err(), runs, "{now_ms}");
        }
    }
}
