//! Limits wrong passwords across all gateways, with counters in the metadata.
//!
//! Every limit applies to one client address, so a stranger cannot lock a user out. When many addresses guess at one
//! account, each address gets fewer attempts.

use crate::Accounts;
use holdfast_gateway_bucket::Result;
use holdfast_gateway_common::clock::unix_ms;
use std::{net::IpAddr, time::Duration};

/// Allows `burst` failures at once, and then one for each `pause`.
#[derive(Clone, Copy)]
struct Limit {
    burst: u32,
    pause: Duration,
}

/// One address at one account.
const PAIR: Limit = Limit { burst: 10, pause: Duration::from_secs(5 * 60) };
/// The same while the account is over its limit.
const PAIR_UNDER_ATTACK: Limit = Limit { burst: 2, ..PAIR };
/// All addresses at one account.
const ACCOUNT: Limit = Limit { burst: 100, pause: Duration::from_secs(60) };
/// One address at all accounts.
const ADDRESS: Limit = Limit { burst: 100, pause: Duration::from_secs(60) };

/// Tries to update a counter that other gateways update too.
const TRIES: usize = 5;

impl Limit {
    fn debt_max(self) -> Duration {
        self.pause * self.burst * 2
    }

    /// A counter stores the time at which its failures are forgotten. One far beyond the maximum is from a wrong clock.
    fn debt_of(self, counter: Option<&[u8]>) -> Duration {
        let until_ms = counter.and_then(|bytes| bytes.try_into().ok()).map_or(0, u64::from_be_bytes);
        let debt = Duration::from_millis(until_ms.saturating_sub(unix_ms()));
        if debt > self.debt_max() * 2 { Duration::ZERO } else { debt }
    }

    /// The time until the next attempt, given the time until all failures are forgotten.
    fn wait(self, debt: Duration) -> Option<Duration> {
        debt.checked_sub(self.pause * (self.burst - 1)).filter(|wait| !wait.is_zero())
    }
}

fn wait_for(pair: Duration, account: Duration, address: Duration) -> Option<Duration> {
    let limit = if ACCOUNT.wait(account).is_some() { PAIR_UNDER_ATTACK } else { PAIR };
    limit.wait(pair).max(ADDRESS.wait(address))
}

/// The counters that one attempt is subject to.
pub(crate) struct LoginLimits<'a> {
    accounts: &'a Accounts,
    pair: String,
    account: String,
    address: String,
}

impl Accounts {
    /// Counts an attempt across all gateways: `burst` are allowed at once, and then one for each `pause`. If this one is
    /// not allowed, returns the time to wait.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn count_attempt(&self, key: &str, burst: u32, pause: Duration) -> Result<Option<Duration>> {
        let limit = Limit { burst: burst.max(1), pause };
        for _ in 0..TRIES {
            let old = self.gateway().get_expiring(key).await?;
            let debt = limit.debt_of(old.as_deref());
            if let Some(wait) = limit.wait(debt) {
                return Ok(Some(wait));
            }
            let new = (unix_ms() + (debt + pause).as_millis() as u64).to_be_bytes().to_vec();
            if self.gateway().swap_expiring(key, old, Some(new), debt + pause).await? {
                return Ok(None);
            }
        }
        Ok(Some(pause))
    }

    pub(crate) fn login_limits(&self, user: &str, address: IpAddr) -> LoginLimits<'_> {
        // The name may be a mistyped password, so only a short hash of it is stored.
        let user = &blake3::hash(user.as_bytes()).to_hex()[..8];
        LoginLimits {
            accounts: self,
            pair: format!("login/pair/{user}/{address}"),
            account: format!("login/account/{user}"),
            address: format!("login/address/{address}"),
        }
    }
}

impl LoginLimits<'_> {
    /// How long the client must wait, if it may not try now.
    pub async fn wait(&self) -> Result<Option<Duration>> {
        let debt = async |key: &str, limit: Limit| {
            self.accounts.gateway().get_expiring(key).await.map(|value| limit.debt_of(value.as_deref()))
        };
        let (pair, account, address) = tokio::try_join!(
            debt(&self.pair, PAIR),
            debt(&self.account, ACCOUNT),
            debt(&self.address, ADDRESS)
        )?;
        Ok(wait_for(pair, account, address))
    }

    pub async fn count_failure(&self) -> Result<()> {
        tokio::try_join!(
            self.add(&self.pair, PAIR),
            self.add(&self.account, ACCOUNT),
            self.add(&self.address, ADDRESS)
        )
        .map(drop)
    }

    /// Counts a failure that another [`LoginLimits`] counts for the address.
    pub async fn count_account_failure(&self) -> Result<()> {
        tokio::try_join!(self.add(&self.pair, PAIR), self.add(&self.account, ACCOUNT)).map(drop)
    }

    async fn add(&self, key: &str, limit: Limit) -> Result<()> {
        for _ in 0..TRIES {
            let old = self.accounts.gateway().get_expiring(key).await?;
            let debt = (limit.debt_of(old.as_deref()) + limit.pause).min(limit.debt_max());
            let new = (unix_ms() + debt.as_millis() as u64).to_be_bytes().to_vec();
            if self.accounts.gateway().swap_expiring(key, old, Some(new), debt).await? {
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_under_a_clock_in_the_future_lock_nobody_out() {
        let wait = |ahead: Duration| {
            PAIR.wait(PAIR.debt_of(Some(&(unix_ms() + ahead.as_millis() as u64).to_be_bytes())))
        };
        assert!(wait(PAIR.debt_max()).is_some());
        assert_eq!(wait(Duration::from_secs(86_400)), None);
    }

    #[test]
    fn an_attack_on_an_account_slows_its_attackers_and_lets_the_user_in() {
        let (none, attacked) = (Duration::ZERO, ACCOUNT.pause * 200);
        assert_eq!(wait_for(PAIR.pause * 9, none, none), None);
        assert_eq!(wait_for(PAIR.pause * 10, none, none), Some(PAIR.pause));
        assert_eq!(wait_for(PAIR.pause * 2, attacked, none), Some(PAIR.pause));
        assert_eq!(wait_for(PAIR.pause, attacked, none), None, "one typing mistake is allowed");
        assert_eq!(wait_for(none, none, ADDRESS.pause * 100), Some(ADDRESS.pause));
    }
}
