//! A small cache in memory for refusals, and for results that must not or cannot reach the disk.

use crate::{
    key::Key,
    rendition::{Outcome, Rendition},
};
use holdfast_gateway_convert::Refusal;
use lru::LruCache;
use std::{
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

/// About a thousand small thumbnails.
const CAPACITY_BYTES: u64 = 32 << 20;

/// An entry counts as at least this much, which bounds the number of refusals.
const ENTRY_BYTES_MIN: u64 = 1 << 10;

const LIFETIME: Duration = Duration::from_secs(3600);

/// A timeout may come from the server's load, so it is forgotten sooner.
const TIMEOUT_LIFETIME: Duration = Duration::from_secs(300);

pub(crate) struct MemoryCache(Mutex<State>);

struct State {
    /// With the time at which each expires.
    entries: LruCache<Key, (Outcome, Instant)>,
    bytes: u64,
}

fn weight(outcome: &Outcome) -> u64 {
    outcome.as_ref().map_or(0, Rendition::bytes).max(ENTRY_BYTES_MIN)
}

impl MemoryCache {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(State { entries: LruCache::unbounded(), bytes: 0 }))
    }

    pub(crate) fn get(&self, key: Key, now: Instant) -> Option<Outcome> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.entries.get(&key).filter(|entry| now < entry.1).map(|entry| entry.0.clone())
    }

    /// Ignores refusals that depend on the server and not on the file, and results that would flush the cache.
    pub(crate) fn put(&self, key: Key, outcome: Outcome, now: Instant) {
        let lifetime = match &outcome {
            Ok(_)
            | Err(
                Refusal::Unsupported
                | Refusal::TooLarge
                | Refusal::Protected
                | Refusal::Damaged
                | Refusal::NoAttachment,
            ) => LIFETIME,
            Err(Refusal::TooSlow | Refusal::OutdatedProgram(_)) => TIMEOUT_LIFETIME,
            Err(Refusal::MissingProgram(_) | Refusal::NoSandbox | Refusal::Failed(_)) => return,
        };
        if weight(&outcome) > CAPACITY_BYTES / 2 {
            return;
        }
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.bytes += weight(&outcome);
        if let Some((replaced, _)) = state.entries.put(key, (outcome, now + lifetime)) {
            state.bytes -= weight(&replaced);
        }
        while state.bytes > CAPACITY_BYTES {
            let Some((_, (evicted, _))) = state.entries.pop_lru() else { break };
            state.bytes -= weight(&evicted);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rendition::Body;

    #[test]
    fn only_faults_of_the_file_are_remembered() {
        for (refusal, expected) in [
            (Refusal::Damaged, [true, true, false]),
            (Refusal::Protected, [true, true, false]),
            (Refusal::TooSlow, [true, false, false]),
            (Refusal::NoSandbox, [false; 3]),
            (Refusal::Failed("the disk is full".to_owned()), [false; 3]),
        ] {
            let (cache, key, now) = (MemoryCache::new(), Key::sample(1), Instant::now());
            cache.put(key, Err(refusal.clone()), now);
            let found =
                [Duration::ZERO, TIMEOUT_LIFETIME, LIFETIME].map(|age| cache.get(key, now + age).is_some());
            assert_eq!(found, expected, "{refusal}");
        }
    }

    #[test]
    fn results_stay_within_the_capacity() {
        let (cache, now) = (MemoryCache::new(), Instant::now());
        for (number, mebibytes) in [(0, 12), (1, 12), (1, 12), (2, 12), (3, 17)] {
            let body = Body::Memory(vec![0_u8; mebibytes << 20].into());
            cache.put(Key::sample(number), Ok(Rendition { media_type: "image/png", body }), now);
        }
        assert_eq!(
            [0, 1, 2, 3].map(|number| cache.get(Key::sample(number), now).is_some()),
            [false, true, true, false]
        );
    }
}
