//! What QUIC has measured on a connection's path, and which transport that favors for large transfers.

use crate::delivery::LOCAL_RTT;
use std::time::Duration;

/// From this round-trip time on, windows and loss limit a transfer before CPU does. Loss need not be seen first: before a
/// download, a client has sent too few packets to measure it.
const LONG_RTT: Duration = Duration::from_millis(20);

/// A path is lossy if it loses one packet in this many.
const SENT_PER_LOST: u64 = 1000;

/// Fewer lost packets say nothing about the rate of loss.
const LOST_PACKETS_MIN: u64 = 3;

/// Measurements since the connection was opened. The packets are those that this side sent.
#[derive(Debug, Clone, Copy)]
pub struct PathStats {
    pub min_rtt: Duration,
    pub sent_packets: u64,
    pub lost_packets: u64,
}

impl PathStats {
    /// Whether the network limits a transfer, so that QUIC's congestion control is worth its CPU time.
    pub fn favors_quic(&self) -> bool {
        let is_lossy = self.lost_packets >= LOST_PACKETS_MIN.max(self.sent_packets / SENT_PER_LOST);
        // Loss on a local path comes from a receiver that is short of CPU.
        self.min_rtt >= LONG_RTT || (self.min_rtt >= LOCAL_RTT && is_lossy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn favors_quic(rtt_ms: u64, sent_packets: u64, lost_packets: u64) -> bool {
        PathStats { min_rtt: Duration::from_millis(rtt_ms), sent_packets, lost_packets }.favors_quic()
    }

    #[test]
    fn long_and_lossy_paths_favor_quic() {
        assert!(favors_quic(50, 10, 0));
        assert!(favors_quic(8, 10_000, 50));
    }

    #[test]
    fn local_and_short_clean_paths_favor_tcp() {
        assert!(!favors_quic(0, 10_000, 500));
        assert!(!favors_quic(8, 10_000, 5));
        assert!(!favors_quic(8, 10, 1));
    }
}
