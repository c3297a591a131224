//! How often a password may be wrong. People choose passwords that a slow hash alone does not protect for long.
//!
//! Each gateway counts for itself, in memory, by the generic cell rate algorithm (ITU-T I.371). Libraries that have it give nothing
//! back, and a right password must cost nothing: a link may be for thousands.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// So many wrong guesses at once, and then one for each pause.
struct Allowance {
    burst: u32,
    pause: Duration,
}

/// For one password. One address alone uses up less than all get back, and so shuts nobody else out.
const OF_ONE: Allowance = Allowance { burst: 10, pause: Duration::from_secs(5 * 60) };
const OF_ALL: Allowance = Allowance { burst: 100, pause: Duration::from_secs(60) };

/// For all passwords together: whoever tries a few for each user finds somebody's.
const AT_ANY: Allowance = Allowance { burst: 100, pause: Duration::from_secs(60) };

/// What a password opens, as a hash, and who guesses at it; `None` for all.
type Guesser = (Option<[u8; 32]>, Option<IpAddr>);

/// The wrong guesses that still count. There are no more than can be checked while one does.
#[derive(Clone, Default)]
pub struct Guesses {
    /// When all of a guesser's are forgiven.
    forgiven: Arc<Mutex<BTreeMap<Guesser, Instant>>>,
}

impl Guesses {
    /// Has `is_right` check a password for `what`, unless too many were wrong lately.
    ///
    /// # Errors
    /// How long it is until another is checked.
    pub fn check(
        &self,
        (what, from): ([u8; 32], IpAddr),
        now: Instant,
        is_right: impl FnOnce() -> bool,
    ) -> Result<bool, Duration> {
        let guessers =
            [((Some(what), Some(from)), OF_ONE), ((Some(what), None), OF_ALL), ((None, Some(from)), AT_ANY)];
        let lock = || self.forgiven.lock().unwrap_or_else(PoisonError::into_inner);
        let wait = |(guesser, allowance): &(Guesser, Allowance)| {
            let owed = lock().get(guesser)?.saturating_duration_since(now);
            owed.checked_sub(allowance.pause * (allowance.burst - 1)).filter(|wait| !wait.is_zero())
        };
        if let Some(wait) = guessers.iter().filter_map(wait).max() {
            return Err(wait);
        }
        if is_right() {
            return Ok(true);
        }
        // The few that were checked meanwhile count in full, and are waited off later.
        let mut forgiven = lock();
        forgiven.retain(|_, at| *at > now);
        for (guesser, allowance) in guessers {
            *forgiven.entry(guesser).or_insert(now) += allowance.pause;
        }
        Ok(false)
    }
}

/// What somebody is told who has to wait.
pub fn too_many(wait: Duration) -> String {
    format!("too many wrong passwords were tried: try again in {} min", wait.as_secs().div_ceil(60).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(address: u32) -> ([u8; 32], IpAddr) {
        ([1; 32], IpAddr::from(address.to_be_bytes()))
    }

    /// How many wrong guesses are checked in a day in which each of so many addresses tries every ten seconds.
    fn guess_for_a_day(guesses: &Guesses, addresses: u32, begun: Instant) -> usize {
        let moments = (0..24 * 360).map(|step| begun + Duration::from_secs(10) * step);
        let tries = moments.flat_map(|now| (0..addresses).map(move |address| (address, now)));
        tries.filter(|(address, now)| guesses.check(from(*address), *now, || false).is_ok()).count()
    }

    #[test]
    fn one_address_has_few_guesses_and_shuts_nobody_else_out() {
        let (guesses, begun) = (Guesses::default(), Instant::now());
        assert_eq!(guess_for_a_day(&guesses, 1, begun), 10 + 24 * 12 - 1);
        let now = begun + Duration::from_secs(24 * 3600 - 10);
        assert_eq!(guesses.check(from(0), now, || unreachable!()), Err(Duration::from_secs(10)));
        assert_eq!(guesses.check(from(1), now, || true), Ok(true));
        assert_eq!(guesses.check(([2; 32], from(0).1), now, || true), Ok(true));
    }

    #[test]
    fn many_addresses_have_few_together_and_are_forgotten() {
        let (guesses, begun) = (Guesses::default(), Instant::now());
        assert_eq!(guess_for_a_day(&guesses, 50, begun), 100 + 24 * 60 - 1);
        assert_eq!(guesses.check(from(0), begun + Duration::from_secs(26 * 3600), || false), Ok(false));
        assert_eq!(guesses.forgiven.lock().expect("nobody failed").len(), 3);
    }

    #[test]
    fn one_address_has_few_guesses_at_many_passwords() {
        let (guesses, now, (_, address)) = (Guesses::default(), Instant::now(), from(0));
        let checked = (0..=255).filter(|user| guesses.check(([*user; 32], address), now, || false).is_ok());
        assert_eq!(checked.count(), 100);
    }

    #[test]
    fn right_passwords_cost_nothing_and_forgive_nothing() {
        let (guesses, now) = (Guesses::default(), Instant::now());
        for _ in 0..10 {
            assert!((0..200).all(|_| guesses.check(from(0), now, || true) == Ok(true)));
            assert_eq!(guesses.check(from(0), now, || false), Ok(false));
        }
        assert_eq!(guesses.check(from(0), now, || true), Err(OF_ONE.pause));
    }
}
