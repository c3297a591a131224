//! The loss of one stripe as it is really placed: several shards can share a disk, and several disks a host.
//!
//! Hosts, disks and single shards fail independently and are repaired independently. The rate of data loss is the sum, over
//! these parts, of a part's failure rate times the chance that its failure is the one too many. With one shard on each disk
//! and no other failures, this agrees with [`super::chain_loss`] for parallel repair.

use super::YEAR_HOURS;

/// One kind of failure.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Hazard {
    /// Failures of one part in a year.
    pub rate: f64,
    /// Hours from a failure until its shards exist again.
    pub hours: f64,
}

impl Hazard {
    /// The share of time for which a part is failed.
    fn downtime(self) -> f64 {
        let ratio = self.rate * self.hours / YEAR_HOURS;
        ratio / (1.0 + ratio)
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Hazards {
    /// A host is destroyed with all its disks.
    pub host: Hazard,
    pub disk: Hazard,
    /// A single shard goes bad.
    pub shard: Hazard,
}

/// Where the intact shards of a stripe are. Stripes of the same shape are equal.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stripe {
    /// For each host, the number of shards on each of its disks.
    hosts: Vec<Vec<usize>>,
    /// The number of shards that a read needs.
    needed: usize,
}

/// Element `i` is the chance that exactly `i` shards are bad.
type Counts = Vec<f64>;

/// The counts of independent parts together.
fn combine(parts: impl Iterator<Item = Counts>) -> Counts {
    parts.fold(vec![1.0], |left, right| {
        let mut sum = vec![0.0; left.len() + right.len() - 1];
        for (i, a) in left.iter().enumerate() {
            right.iter().enumerate().for_each(|(j, b)| sum[i + j] += a * b);
        }
        sum
    })
}

/// Adds the chance that all the shards are bad at once.
fn or_all(mut counts: Counts, chance: f64) -> Counts {
    counts.iter_mut().for_each(|count| *count *= 1.0 - chance);
    let all = counts.len() - 1;
    counts[all] += chance;
    counts
}

impl Stripe {
    /// A stripe from the host and disk of each intact shard.
    pub fn new<H: Ord, D: Ord>(shards: impl IntoIterator<Item = (H, D)>, needed: usize) -> Self {
        let mut shards: Vec<(H, D)> = shards.into_iter().collect();
        shards.sort();
        let disks = |host: &[(H, D)]| {
            let mut disks: Vec<usize> = host.chunk_by(|a, b| a.1 == b.1).map(<[_]>::len).collect();
            disks.sort_unstable();
            disks
        };
        let mut hosts: Vec<_> = shards.chunk_by(|a, b| a.0 == b.0).map(disks).collect();
        hosts.sort();
        Self { hosts, needed }
    }

    /// `total` shards spread evenly over `hosts` hosts, each shard on a disk of its own.
    pub fn spread(total: usize, needed: usize, hosts: usize) -> Self {
        Self::new((0..total).map(|shard| (shard % hosts.max(1), shard)), needed)
    }

    /// How many more shards it can lose; `None` if it cannot be read.
    pub fn spare(&self) -> Option<usize> {
        self.hosts.iter().flatten().sum::<usize>().checked_sub(self.needed)
    }

    pub fn most_on_a_host(&self) -> usize {
        self.hosts.iter().map(|disks| disks.iter().sum()).max().unwrap_or(0)
    }

    pub fn most_on_a_disk(&self) -> usize {
        self.hosts.iter().flatten().copied().max().unwrap_or(0)
    }

    /// The chance of more than `spare` bad shards. `failed` gives the chance that a part is failed, by its number and kind.
    fn beyond(&self, spare: usize, hazards: &Hazards, mut failed: impl FnMut(usize, Hazard) -> f64) -> f64 {
        let mut parts = 0;
        let mut next = |hazard| {
            parts += 1;
            failed(parts - 1, hazard)
        };
        let counts = combine(self.hosts.iter().map(|disks| {
            let host = combine(disks.iter().map(|shards| {
                let disk = combine((0..*shards).map(|_| or_all(vec![1.0, 0.0], next(hazards.shard))));
                or_all(disk, next(hazards.disk))
            }));
            or_all(host, next(hazards.host))
        }));
        counts[spare + 1..].iter().sum()
    }

    /// The chance that the stripe is lost within `hours`.
    pub fn loss(&self, hazards: &Hazards, hours: f64) -> f64 {
        let Some(spare) = self.spare() else { return 1.0 };
        let mut parts = Vec::new();
        // Bad shards that no scrub has found yet can make the stripe unreadable from the start.
        let hidden = self.beyond(spare, hazards, |_, hazard| {
            parts.push(hazard);
            if hazard == hazards.shard { hazard.downtime() } else { 0.0 }
        });
        let rate = |(part, hazard): (usize, &Hazard)| {
            let given = |state: f64| {
                self.beyond(spare, hazards, |other, kind| if other == part { state } else { kind.downtime() })
            };
            hazard.rate * (given(1.0) - given(0.0)).max(0.0)
        };
        let rate: f64 = parts.iter().enumerate().map(rate).sum();
        super::either(hidden, -(-rate * hours / YEAR_HOURS).exp_m1())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::durability::{Group, Repair, chain_loss};

    const NEVER: Hazard = Hazard { rate: 0.0, hours: 1.0 };
    const DISKS: Hazards = Hazards { host: NEVER, disk: Hazard { rate: 0.0136, hours: 24.0 }, shard: NEVER };

    fn near(found: f64, expected: f64) {
        assert!((found / expected - 1.0).abs() < 0.01, "{found:e} is not {expected:e}");
    }

    #[test]
    fn independent_disks_agree_with_the_markov_chain() {
        for (n, m) in [(1, 0), (3, 2), (6, 2), (12, 4), (20, 3)] {
            let stripe = Stripe::spread(n as usize, (n - m) as usize, 3);
            let chain = chain_loss(Group { n, m }, 0.0136, 24.0 / YEAR_HOURS, Repair::Parallel);
            near(stripe.loss(&DISKS, YEAR_HOURS), chain);
        }
    }

    #[test]
    fn shards_that_share_a_host_or_a_disk_fail_together() {
        let hosts = Hazards { host: Hazard { rate: 0.001, hours: 48.0 }, disk: NEVER, ..DISKS };
        near(Stripe::spread(6, 4, 1).loss(&hosts, YEAR_HOURS), 0.001);
        // Any second host of three: 3 * 2 * rate^2 * window.
        near(Stripe::spread(6, 4, 3).loss(&hosts, YEAR_HOURS), 6e-6 * 48.0 / YEAR_HOURS);
        near(Stripe::new([(1, 1); 6], 4).loss(&DISKS, YEAR_HOURS), 0.0135);
    }

    #[test]
    fn a_stripe_without_redundancy_is_lost_with_any_part() {
        near(Stripe::spread(4, 4, 4).loss(&DISKS, 24.0), 4.0 * 0.0136 / 365.0);
        let rot = Hazards { shard: Hazard { rate: 1e-3, hours: YEAR_HOURS }, ..DISKS };
        near(Stripe::spread(4, 4, 4).loss(&rot, 0.0), 4e-3);
        assert_eq!(Stripe::spread(3, 4, 3).loss(&DISKS, 0.0), 1.0);
    }
}
