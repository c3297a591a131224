//! A congestion window from the measured delivery rate, for long paths that lose packets without being congested.
//!
//! As in BBR, the window is twice the product of the highest recent delivery rate and the lowest round-trip time. It grows while
//! the rate grows, and stops when additional packets only wait in a queue. Sustained loss lowers a ceiling on it.
//! See "Congestion control" in docs/formats/sync-protocol.md.

use std::time::{Duration, Instant};

/// Below this round-trip time a path is local: a loss-based controller recovers quickly, and this model stays out of the way.
pub(crate) const LOCAL_RTT: Duration = Duration::from_millis(2);

/// The window in bandwidth-delay products. The surplus finds more bandwidth and covers late acknowledgements.
const GAIN: f64 = 2.0;

/// Round trips for which a delivery rate counts.
const RATE_ROUNDS: usize = 10;

/// One lost byte for this many delivered bytes is taken as random loss.
const DELIVERED_PER_LOST: u64 = 50;

/// Loss beyond that rate which means congestion. Random loss comes in bursts, so this is some tens of packets.
const EXCESS_LOSS_BYTES_MAX: u64 = 40_000;

/// The share of the window that remains after congestion, as in CUBIC.
const BACKOFF: f64 = 0.7;

/// The ceiling's growth in a round trip. It is slow, because the overshoot at a short queue is lost.
const CEILING_GROWTH: f64 = 1.03;

/// Round trips without congestion that lift the ceiling. A ceiling that fits the path causes congestion sooner.
const CEILING_ROUNDS: u32 = 32;

/// Call [`Self::on_ack`] for each acknowledged packet, and [`Self::on_end_acks`] after each ACK frame.
#[derive(Clone)]
pub(crate) struct DeliveryModel {
    min_rtt: Duration,
    round: Round,
    /// Bytes per second in recent rounds, newest first.
    rates: [f64; RATE_ROUNDS],
    excess_loss_bytes: u64,
    ceiling_bytes: f64,
    reduced_at: Instant,
    rounds_since_reduction: u32,
    window_bytes: u64,
}

/// A round ends when a packet that was sent during it is acknowledged.
#[derive(Clone)]
struct Round {
    start: Instant,
    delivered_bytes: u64,
    is_over: bool,
    /// The sender had more data than it was allowed to send.
    was_busy: bool,
}

impl Round {
    fn new(start: Instant) -> Self {
        Self { start, delivered_bytes: 0, is_over: false, was_busy: false }
    }
}

impl DeliveryModel {
    pub fn new(now: Instant) -> Self {
        Self {
            min_rtt: Duration::MAX,
            round: Round::new(now),
            rates: [0.0; RATE_ROUNDS],
            excess_loss_bytes: 0,
            ceiling_bytes: f64::INFINITY,
            reduced_at: now,
            rounds_since_reduction: 0,
            window_bytes: 0,
        }
    }

    /// Bytes that may be in flight. It is zero on a local path and before the first acknowledgement.
    pub fn window(&self) -> u64 {
        self.window_bytes
    }

    pub fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64) {
        self.min_rtt = self.min_rtt.min(now.saturating_duration_since(sent));
        self.round.delivered_bytes += bytes;
        self.round.is_over |= sent >= self.round.start;
        self.excess_loss_bytes = self.excess_loss_bytes.saturating_sub(bytes / DELIVERED_PER_LOST);
    }

    pub fn on_end_acks(&mut self, now: Instant, app_limited: bool) {
        if self.min_rtt < LOCAL_RTT {
            self.window_bytes = 0;
            return;
        }
        // Acknowledgements arrive in bursts, so a rate over less than a round trip would be too high.
        let elapsed = now.saturating_duration_since(self.round.start).max(self.min_rtt);
        self.rates[0] = self.rates[0].max(self.round.delivered_bytes as f64 / elapsed.as_secs_f64());
        self.round.was_busy |= !app_limited;
        if self.round.is_over {
            self.end_round(now);
        }
        self.update_window();
    }

    /// Packets were lost, the last of which was sent at `sent`.
    pub fn on_loss(&mut self, now: Instant, sent: Instant, bytes: u64) {
        if sent > self.reduced_at {
            self.excess_loss_bytes += bytes;
        }
        if self.excess_loss_bytes > EXCESS_LOSS_BYTES_MAX {
            self.on_congestion(now, sent);
        }
    }

    /// Lowers the window, at most once in a round trip.
    pub fn on_congestion(&mut self, now: Instant, sent: Instant) {
        if sent <= self.reduced_at {
            return;
        }
        self.ceiling_bytes = self.window_bytes as f64 * BACKOFF;
        self.excess_loss_bytes = 0;
        self.reduced_at = now;
        self.rounds_since_reduction = 0;
        self.update_window();
    }

    fn end_round(&mut self, now: Instant) {
        // A sender with little to send learns nothing about the path's limit, so it keeps the earlier rates.
        if self.round.was_busy {
            self.rates.rotate_right(1);
            self.rates[0] = 0.0;
            self.ceiling_bytes *= CEILING_GROWTH;
        }
        self.rounds_since_reduction = self.rounds_since_reduction.saturating_add(1);
        if self.rounds_since_reduction >= CEILING_ROUNDS {
            self.ceiling_bytes = f64::INFINITY;
        }
        self.round = Round::new(now);
    }

    fn update_window(&mut self) {
        let rate = self.rates.iter().copied().fold(0.0, f64::max);
        self.window_bytes = (GAIN * rate * self.min_rtt.as_secs_f64()).min(self.ceiling_bytes) as u64;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;

    const PACKET_BYTES: u64 = 1200;
    const PACKETS_PER_MS: usize = 10;
    const RUN_MS: u64 = 20_000;

    /// Stands in for the loss-based window, which is the lower limit in a connection.
    const WINDOW_PACKETS_MIN: u64 = 10;

    struct Outcome {
        /// The share of the bottleneck's capacity that was delivered.
        utilization: f64,
        loss: f64,
        window_packets_max: u64,
    }

    /// Sends through a bottleneck with a drop-tail queue, behind which every `lose_every`th packet is lost.
    fn simulate(rtt_ms: u64, queue_packets: usize, lose_every: u64) -> Outcome {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let mut model = DeliveryModel::new(start);
        let mut queue = VecDeque::<u64>::new();
        // When the sender learns of a packet, when it was sent, and whether it was lost.
        let mut reports = VecDeque::<(u64, u64, bool)>::new();
        let (mut forwarded, mut delivered, mut lost, mut window_packets_max) = (0u64, 0u64, 0u64, 0u64);
        for now in 0..RUN_MS {
            let due = reports.iter().take_while(|report| report.0 <= now).count();
            for (_, sent, is_lost) in reports.drain(..due) {
                if is_lost {
                    lost += 1;
                    model.on_loss(at(now), at(sent), PACKET_BYTES);
                } else {
                    delivered += 1;
                    model.on_ack(at(now), at(sent), PACKET_BYTES);
                }
            }
            model.on_end_acks(at(now), false);
            window_packets_max = window_packets_max.max(model.window() / PACKET_BYTES);
            let window = (model.window() / PACKET_BYTES).max(WINDOW_PACKETS_MIN);
            let allowed = window.saturating_sub((queue.len() + reports.len()) as u64);
            let paced = (window * 5).div_ceil(4 * rtt_ms);
            for _ in 0..allowed.min(paced) {
                if queue.len() < queue_packets {
                    queue.push_back(now);
                } else {
                    reports.push_back((now + rtt_ms, now, true));
                }
            }
            let leaving = queue.len().min(PACKETS_PER_MS);
            for sent in queue.drain(..leaving) {
                forwarded += 1;
                reports.push_back((now + rtt_ms, sent, forwarded.is_multiple_of(lose_every)));
            }
        }
        Outcome {
            utilization: delivered as f64 / (RUN_MS as f64 * PACKETS_PER_MS as f64),
            loss: lost as f64 / (lost + delivered) as f64,
            window_packets_max,
        }
    }

    #[test]
    fn random_loss_leaves_a_long_path_full_and_its_queue_bounded() {
        let Outcome { utilization, window_packets_max, .. } = simulate(50, 5000, 200);
        assert!(utilization > 0.9, "{utilization}");
        // The path holds 500 packets.
        assert!(window_packets_max <= 1050, "{window_packets_max}");
    }

    #[test]
    fn a_short_queue_is_not_flooded() {
        let Outcome { utilization, loss, .. } = simulate(50, 50, u64::MAX);
        assert!(utilization > 0.7 && loss < 0.04, "utilization {utilization}, loss {loss}");
    }

    #[test]
    fn heavy_loss_counts_as_congestion() {
        let utilization = simulate(50, 5000, 10).utilization;
        assert!(utilization < 0.3, "{utilization}");
    }

    #[test]
    fn a_local_path_gets_no_window() {
        assert_eq!(simulate(1, 5000, 200).window_packets_max, 0);
    }

    #[test]
    fn only_a_busy_sender_forgets_a_rate() {
        let window_after_slow_rounds = |app_limited: bool| {
            let (mut now, rtt) = (Instant::now(), Duration::from_millis(125));
            let mut model = DeliveryModel::new(now);
            for bytes in [1_000_000].into_iter().chain([1000; 2 * RATE_ROUNDS]) {
                model.on_ack(now + rtt, now, bytes);
                now += rtt;
                model.on_end_acks(now, app_limited);
            }
            model.window()
        };
        assert_eq!(window_after_slow_rounds(true), 2_000_000);
        assert_eq!(window_after_slow_rounds(false), 2000);
    }
}
