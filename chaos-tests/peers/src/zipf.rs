//! Measures the hit ratio of the read cache when the popularity of objects follows Zipf's law.

use crate::{
    data::{KIB, MIB, size_text},
    load::{self, DataSet, Limit},
    options::Config,
    report::Outcome,
    systems::System,
};
use std::io;

/// The exponent that YCSB uses.
const EXPONENT: f64 = 0.99;

const DATA: DataSet = DataSet { size: 256 * KIB, objects: 2000 };
const CONNECTIONS: u64 = 8;

/// The phases have a fixed number of requests, so that the hit ratio does not depend on the machine's speed.
const WARM_UP_REQUESTS: u64 = 6000;
const MEASURED_REQUESTS: u64 = 10_000;

/// A tenth of the data.
pub fn cache_mib(config: &Config) -> u64 {
    config.scaled(DATA.objects) * DATA.size / 10 / MIB
}

pub fn measure(system: &mut System, config: &Config) -> io::Result<Outcome> {
    let objects = DATA.upload(system, config)?;
    let zipf = Zipf::new(objects.len(), EXPONENT);
    let read = |requests| {
        load::drive(system, CONNECTIONS, &Limit::requests(config.scaled(requests)), |connection, rng, _| {
            connection.get(&load::key(objects[zipf.sample(rng.bits())]), DATA.size, None, |_| {})
        })
    };
    read(WARM_UP_REQUESTS)?;
    let before = system.cache_counters();
    let requests = read(MEASURED_REQUESTS)?.operations;
    let hit_ratio = system.cache_counters().hit_ratio_since(before);
    let cache_mib = cache_mib(config);
    let best = zipf.share_of_top((cache_mib * MIB / DATA.size) as usize);
    let measured = match hit_ratio {
        Some(ratio) => format!("hit ratio {:.1} %", ratio * 100.0),
        None => "no hit ratio, because this build exports no cache counters".to_owned(),
    };
    Ok(Outcome::Note {
        text: format!(
            "{measured}. The best static cache of the same size reaches {:.1} %. Exponent {EXPONENT}, {} objects of \
             {}, a cache of {cache_mib} MiB, {requests} requests after a warm-up.",
            best * 100.0,
            objects.len(),
            size_text(DATA.size),
        ),
        figures: serde_json::json!({"hit_ratio": hit_ratio, "best_static_hit_ratio": best, "cache_mib": cache_mib}),
    })
}

/// A Zipf distribution over the ranks `0..n`. Rank 0 is the most popular.
struct Zipf {
    /// The probability of each rank or a lower one.
    cumulative: Vec<f64>,
}

impl Zipf {
    fn new(ranks: usize, exponent: f64) -> Self {
        let mut total = 0.0;
        let add_weight = |rank: usize| {
            total += (rank as f64).powf(-exponent);
            total
        };
        let sums: Vec<_> = (1..=ranks).map(add_weight).collect();
        Self { cumulative: sums.into_iter().map(|sum| sum / total).collect() }
    }

    /// Maps 64 uniformly random bits to a rank.
    fn sample(&self, bits: u64) -> usize {
        let uniform = (bits >> 11) as f64 / (1u64 << 53) as f64;
        self.cumulative.partition_point(|&probability| probability <= uniform)
    }

    /// The share of requests for the `count` most popular ranks. No cache of that size can expect more hits.
    fn share_of_top(&self, count: usize) -> f64 {
        self.cumulative.iter().take(count).next_back().copied().unwrap_or(0.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_e2e::random::Rng;

    #[test]
    fn shares_follow_the_harmonic_series() {
        let zipf = Zipf::new(3, 1.0);
        for (count, elevenths) in [(0, 0.0), (1, 6.0), (2, 9.0), (3, 11.0), (4, 11.0)] {
            assert!((zipf.share_of_top(count) - elevenths / 11.0).abs() < 1e-12, "top {count}");
        }
    }

    #[test]
    fn extreme_bits_give_the_first_and_the_last_rank() {
        let zipf = Zipf::new(2000, EXPONENT);
        assert_eq!((zipf.sample(0), zipf.sample(u64::MAX)), (0, 1999));
    }

    #[test]
    fn samples_match_the_distribution() {
        let (zipf, mut rng) = (Zipf::new(2000, EXPONENT), Rng::new(1));
        let samples: Vec<_> = (0..100_000).map(|_| zipf.sample(rng.bits())).collect();
        for top in [1, 20, 200] {
            let share = samples.iter().filter(|&&rank| rank < top).count() as f64 / samples.len() as f64;
            assert!((share - zipf.share_of_top(top)).abs() < 0.01, "top {top}: {share}");
        }
    }
}
