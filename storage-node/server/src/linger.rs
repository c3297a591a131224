//! Decides how long a disk waits for more shards before it flushes.
//!
//! Sharing a flush pays only where each flush has a high fixed cost. The flush of a shard cannot show that cost, because it
//! also takes time for its bytes. So a small one is timed.

use std::{
    io,
    os::unix::fs::FileExt,
    path::Path,
    time::{Duration, Instant},
};

/// The fastest hard disks need 4 ms for the turn that overwriting a block takes.
const SLOW_FLUSH: Duration = Duration::from_millis(3);

/// The time that a batch may idle on a disk with slow flushes.
const LINGER: Duration = Duration::from_millis(200);

/// A measurement is repeated after this time, in case the disk was only busy.
const VALID_FOR: Duration = Duration::from_secs(30);

/// The first of these also allocates the block.
const PROBES: usize = 4;

#[derive(Default)]
pub struct Linger(Option<(Instant, Duration)>);

impl Linger {
    /// Call this only while no written shard waits for a flush. A failed flush goes to `failed`.
    pub fn of(&mut self, dir: &Path, failed: impl FnOnce(io::Error)) -> Duration {
        self.0.take_if(|(measured, _)| measured.elapsed() > VALID_FOR);
        let measure = || {
            let is_slow = flushes_slowly(dir).map_err(failed).unwrap_or(false);
            (Instant::now(), if is_slow { LINGER } else { Duration::ZERO })
        };
        self.0.get_or_insert_with(measure).1
    }
}

fn flushes_slowly(dir: &Path) -> io::Result<bool> {
    // Without a probe file, the shards' own writes report a full or broken disk.
    let Ok(file) = tempfile::tempfile_in(dir) else { return Ok(false) };
    for _ in 0..PROBES {
        let start = Instant::now();
        file.write_all_at(&[1; 4096], 0)?;
        file.sync_data()?;
        if start.elapsed() < SLOW_FLUSH {
            return Ok(false);
        }
    }
    Ok(true)
}
