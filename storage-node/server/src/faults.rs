//! Notices that a disk is slow, hangs or has read errors.

use crate::{
    Device, PATIENCE, index, notes,
    slowness::{Operation, PERIOD, SlowDetector},
};
use holdfast_core::{ids::Incarnation, kv::KvError};
use holdfast_proto::DeviceBeat;
use holdfast_storage_node_store::ShardError;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// New packs avoid a disk while one operation takes this long. That raises no alarm.
const STALLED_AFTER: Duration = Duration::from_secs(3);

/// A disk is hung while one operation takes this long, which is more than a spin-up usually does.
const HUNG_AFTER: Duration = Duration::from_secs(10);

/// The size of a large shard, so that a probe also shows a low transfer rate.
const PROBE_BYTES: usize = 1 << 20;

/// Runs `ask` for all directories at once. The answer is `None` for a disk that hangs, and its thread is left behind.
pub fn ask_disks<T: Send + 'static>(dirs: &[PathBuf], ask: fn(&Path) -> T) -> Vec<Option<T>> {
    let start = |dir: &PathBuf| {
        let ((sender, answer), dir) = (crossbeam_channel::bounded(1), dir.clone());
        std::thread::Builder::new().spawn(move || sender.send(ask(&dir)).is_ok()).ok().map(|_| answer)
    };
    let answers: Vec<_> = dirs.iter().map(start).collect();
    let deadline = Instant::now() + HUNG_AFTER;
    answers.into_iter().map(|answer| answer?.recv_deadline(deadline).ok()).collect()
}

/// The faults of a device's disk. It exists before the device is open, and outlasts a reopening.
#[derive(Debug, Default)]
pub struct DiskMonitor(Mutex<State>);

/// Never locked during I/O.
#[derive(Debug, Default)]
struct State {
    /// When each operation in progress began, oldest first.
    pending: BTreeMap<u64, Instant>,
    detector: SlowDetector,
    period_began: Option<Instant>,
    /// The disk to which `detector` and the read errors belong.
    incarnation: Option<Incarnation>,
    read_errors: u64,
    saved_read_errors: u64,
}

struct Pending<'a>(&'a DiskMonitor, u64);

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.0.state().pending.remove(&self.1);
    }
}

impl DiskMonitor {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a short operation on the disk, which counts as hung if the operation does not return.
    pub fn track<T>(&self, operation: impl FnOnce() -> T) -> T {
        let _pending = {
            let pending = &mut self.state().pending;
            let number = pending.last_key_value().map_or(0, |(last, _)| last + 1);
            pending.insert(number, Instant::now());
            Pending(self, number)
        };
        operation()
    }

    /// The age of the oldest operation in progress.
    pub(crate) fn stalled_for(&self) -> Duration {
        self.state().pending.values().next().map_or(Duration::ZERO, Instant::elapsed)
    }

    pub fn is_hung(&self) -> bool {
        // A slow disk needs long for a batch, and must not go down with each one.
        let limit = if self.state().detector.is_slow() { PATIENCE } else { HUNG_AFTER };
        self.stalled_for() >= limit
    }

    pub(crate) fn record(&self, operation: Operation, bytes: usize, taken: Duration) {
        self.state().detector.record(operation, bytes, taken);
    }

    /// Starts from the read errors that are saved in `dir`, unless this disk was open before.
    pub(crate) fn attach(&self, dir: &Path, incarnation: Incarnation) {
        let note = notes::read(dir, notes::READ_ERRORS);
        let saved = note.and_then(|(_, bytes)| bytes[..].try_into().ok()).map_or(0, u64::from_be_bytes);
        let mut state = self.state();
        if state.incarnation.replace(incarnation) != Some(incarnation) {
            state.detector = SlowDetector::default();
            (state.read_errors, state.saved_read_errors) = (saved, saved);
        }
    }

    /// Counts an error of a read, if the medium caused it.
    pub(crate) fn count_read_error(&self, dir: &Path, error: &ShardError) {
        let is_from_medium = matches!(error, ShardError::Damaged | ShardError::Index(KvError::Damaged(_)))
            || matches!(error, ShardError::Disk(error) if index::is_medium_error(&error.to_string()))
            || matches!(error, ShardError::Index(error) if index::is_read_error(error));
        if !is_from_medium {
            return;
        }
        let mut state = self.state();
        state.read_errors += 1;
        let count = state.read_errors;
        drop(state);
        // A bad region must not flood the log.
        if count.is_power_of_two() {
            tracing::warn!(path = %dir.display(), count, %error, "read error on a disk");
        }
    }
}

impl Device {
    /// Judges the disk beside the cluster's median slowness. Returns a heartbeat with only the fields about faults.
    pub fn judge(&self, median_slowness: u32) -> DeviceBeat {
        let is_stalled = self.metrics.monitor.stalled_for() >= STALLED_AFTER;
        let mut state = self.metrics.monitor.state();
        if state.period_began.is_none_or(|began| began.elapsed() >= PERIOD) {
            state.period_began = Some(Instant::now());
            state.detector.end_period(median_slowness);
        }
        let (slow, read_errors) = (state.detector.is_slow(), state.read_errors);
        let avoid = slow || is_stalled || read_errors > 0;
        DeviceBeat { slowness: state.detector.slowness(), slow, read_errors, avoid, ..DeviceBeat::default() }
    }

    /// Saves new read errors, and probes a slow disk. It writes nothing to a healthy disk.
    ///
    /// # Errors
    /// If the disk cannot be written.
    pub fn follow_up_faults(&self) -> Result<(), ShardError> {
        self.save_read_errors()?;
        if self.metrics.monitor.state().detector.take_probe() {
            let start = Instant::now();
            self.write_note(notes::PROBE, (0, 0), &vec![1; PROBE_BYTES])?;
            self.metrics.monitor.record(Operation::Probe, PROBE_BYTES, start.elapsed());
            std::fs::remove_file(self.dir.join(notes::PROBE))?;
        }
        Ok(())
    }

    /// Resets the count of read errors, durably.
    ///
    /// # Errors
    /// If the disk cannot be written.
    pub fn acknowledge_read_errors(&self) -> Result<(), ShardError> {
        self.metrics.monitor.state().read_errors = 0;
        self.save_read_errors()
    }

    fn save_read_errors(&self) -> Result<(), ShardError> {
        let _alone = self.rooting.lock().unwrap_or_else(PoisonError::into_inner);
        let State { read_errors, saved_read_errors, .. } = *self.metrics.monitor.state();
        if read_errors != saved_read_errors {
            self.write_note(notes::READ_ERRORS, (0, 0), &read_errors.to_be_bytes())?;
            self.metrics.monitor.state().saved_read_errors = read_errors;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_of_the_medium_count_and_a_replacement_starts_without_them() {
        let (dir, monitor) = (tempfile::tempdir().unwrap(), DiskMonitor::default());
        monitor.attach(dir.path(), Incarnation([1; 16]));
        // EIO, ENOENT and EMFILE.
        let system = [5, 2, 24].map(|code| ShardError::Disk(std::io::Error::from_raw_os_error(code)));
        for error in system.iter().chain(&[ShardError::Damaged, ShardError::NotFound]) {
            monitor.count_read_error(dir.path(), error);
        }
        for (disk, expected) in [(1, 2), (2, 0)] {
            monitor.attach(dir.path(), Incarnation([disk; 16]));
            assert_eq!(monitor.state().read_errors, expected);
        }
    }

    #[test]
    fn a_failed_probe_takes_the_device_out_of_service_and_is_not_retried() {
        let (dir, id) = (tempfile::tempdir().unwrap(), holdfast_core::ids::DeviceId(0));
        let metrics = crate::DeviceSeries::new(&prometheus::Registry::new()).unwrap().of(id);
        let (device, _) = Device::open(dir.path(), "test", id, Incarnation([1; 16]), metrics).unwrap();
        let (probe, obstacle) =
            (|| device.write_note(notes::PROBE, (0, 0), b""), dir.path().join(notes::PROBE));
        std::fs::create_dir(&obstacle).unwrap();
        assert!(probe().is_err() && device.has_failed());
        std::fs::remove_dir(&obstacle).unwrap();
        assert!(probe().is_err() && !obstacle.exists());
    }
}
