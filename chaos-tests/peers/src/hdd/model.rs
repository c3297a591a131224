//! The timing of a 7,200 rpm disk with one head, which serves requests in the order of their arrival.

use crate::data::KIB;
use std::time::Duration;

/// Moving the head and waiting for the sector.
const SEEK: Duration = Duration::from_millis(8);

/// The track buffer serves an access this close to the head.
const NEAR_BYTES: u64 = 256 * KIB;

/// 200 MB/s.
const NANOS_PER_BYTE: u64 = 5;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct DiskWork {
    pub seeks: u64,
    pub flushes: u64,
    /// Bytes read and written.
    pub bytes: u64,
}

#[derive(Default)]
pub struct Model {
    /// Where the last access ended, or `None` if the head is parked.
    head: Option<u64>,
    pub work: DiskWork,
}

impl Model {
    /// Counts a read or a write, and returns how long it takes.
    pub fn access(&mut self, offset: u64, bytes: u64) -> Duration {
        let seeks = self.head.is_none_or(|head| head.abs_diff(offset) > NEAR_BYTES);
        self.head = Some(offset + bytes);
        self.work.seeks += u64::from(seeks);
        self.work.bytes += bytes;
        SEEK * u32::from(seeks) + Duration::from_nanos(bytes * NANOS_PER_BYTE)
    }

    /// The next access pays for a flush, because the platter has moved on.
    pub fn flush(&mut self) {
        self.work.flushes += 1;
        self.park();
    }

    pub fn park(&mut self) {
        self.head = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_access_seeks_if_it_is_far_or_follows_a_flush() {
        let mut model = Model::default();
        assert_eq!(model.access(0, 1_000_000).as_millis(), 13);
        assert_eq!(model.access(1_000_000 + NEAR_BYTES, 200_000).as_millis(), 1);
        assert_eq!(model.access(1_199_999, 200_000).as_millis(), 9);
        model.flush();
        assert_eq!(model.access(1_399_999, 200_000).as_millis(), 9);
        assert_eq!(model.work, DiskWork { seeks: 3, flushes: 1, bytes: 1_600_000 });
    }
}
