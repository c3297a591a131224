//! Enforces the limits on requests and bandwidth. Each gateway counts by itself.

use crate::{Gateway, admission::Throttled};
use holdfast_gateway_common::{facts::set_once, meter::Meter};
use holdfast_gateway_identity::{Identities, rate_limits::LimitKind};
use std::{
    collections::HashMap,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

/// Unused allowance is kept for this long, so a burst can be one second's worth.
const BURST: Duration = Duration::from_secs(1);

/// Bytes that were moved ahead of their limit delay later ones for at most this long.
const DEBT_MAX: Duration = Duration::from_secs(300);

/// Whose allowance a request uses.
#[derive(Clone, Copy, Hash)]
pub enum Payer<'a> {
    /// An authenticated user. IAM users and sessions count as their account's user.
    User(&'a str),
    /// One IAM user, whose own limit is set under `OWNER:NAME`.
    IamUser { owner: &'a str, name: &'a str },
    /// The visitors of a user's links. They have their own allowance, so they cannot use up the user's or a group's.
    Visitors(&'a str),
    /// A bucket, for a request that is authorized there.
    Bucket(&'a str),
    /// A bucket, for an anonymous request. These have their own allowance, so they cannot use up that of its users.
    PublicBucket(&'a str),
}

/// A limit that applies to a request.
struct Applied {
    kind: LimitKind,
    /// The key of the setting, and the key under which its use is counted.
    setting: String,
    counter: String,
}

impl Applied {
    /// Such as `the request limit of user ann`.
    fn title(&self, rate: &str) -> String {
        format!("the {rate} limit of {}", self.setting.replacen('/', " ", 1))
    }
}

fn limits_of(identities: &Identities, payer: Payer<'_>) -> Vec<Applied> {
    let find = |kind: LimitKind, name: &str, separately_for: &str| {
        let setting = kind.key(name);
        identities.rate_limits.contains_key(&setting).then(|| Applied {
            kind,
            counter: format!("{setting}/{separately_for}"),
            setting,
        })
    };
    match payer {
        Payer::Bucket(name) => find(LimitKind::Bucket, name, "").into_iter().collect(),
        Payer::PublicBucket(name) => find(LimitKind::Bucket, name, "anonymous").into_iter().collect(),
        Payer::IamUser { owner, name } => limits_of(identities, Payer::User(&format!("{owner}:{name}"))),
        Payer::Visitors(user) => {
            let mut limits = limits_of(identities, Payer::User(user));
            for limit in &mut limits {
                limit.counter.push_str("/links");
            }
            limits
        }
        Payer::User(user) => {
            let of_groups = identities.groups_of(user).flat_map(|group| {
                [find(LimitKind::Group, &group, ""), find(LimitKind::Members, &group, user)]
            });
            of_groups.chain([find(LimitKind::User, user, "")]).flatten().collect()
        }
    }
}

/// For each counter, the time until which its allowance is spent (the generic cell rate algorithm).
#[derive(Default)]
struct Counters(HashMap<String, Instant>);

impl Counters {
    /// The counter's time after spending `amount`, and how long that must wait.
    fn after(&self, counter: &str, amount: usize, rate: u64, now: Instant) -> (Instant, Duration) {
        let start = self.0.get(counter).map_or(now, |spent| now.max(*spent));
        let spent = (start + Duration::from_secs_f64(amount as f64 / rate.max(1) as f64)).min(now + DEBT_MAX);
        (spent, spent.saturating_duration_since(now + BURST))
    }

    fn set(&mut self, counter: &str, spent: Instant, now: Instant) {
        if self.0.len() == self.0.capacity() {
            self.0.retain(|_, spent| *spent > now);
        }
        self.0.insert(counter.to_owned(), spent);
    }

    /// Counts a request against all its limits, or against none. Returns the limit that refuses it, and the wait.
    fn take_request(&mut self, limits: &[(&Applied, u64)], now: Instant) -> Option<(LimitKind, Duration)> {
        let waits =
            limits.iter().map(|(limit, rate)| (limit.kind, self.after(&limit.counter, 1, *rate, now).1));
        let refusal = waits.filter(|(_, wait)| !wait.is_zero()).max_by_key(|(_, wait)| *wait);
        if refusal.is_none() {
            for (limit, rate) in limits {
                let (spent, _) = self.after(&limit.counter, 1, *rate, now);
                self.set(&limit.counter, spent, now);
            }
        }
        refusal
    }
}

/// Only requests that have a limit take these locks.
#[derive(Default)]
pub(crate) struct Rates {
    requests: Mutex<Counters>,
    bytes: Mutex<Counters>,
}

impl Gateway {
    /// Counts the running request against the limits of `payer`, once, and paces its bodies by them.
    ///
    /// # Errors
    /// If a request limit is reached.
    pub async fn charge(&self, payer: Payer<'_>) -> Result<(), Throttled> {
        self.charge_within(payer, Duration::ZERO).await
    }

    /// [`Self::charge`], which waits up to `patience` for the allowance.
    ///
    /// # Errors
    /// If a request limit is still reached then.
    pub async fn charge_within(&self, payer: Payer<'_>, patience: Duration) -> Result<(), Throttled> {
        let meter = Meter::current();
        match payer {
            Payer::User(user) => {
                meter.set_caller(Some(user));
                meter.facts(|facts| set_once(&mut facts.user, user));
            }
            Payer::Visitors(user) => {
                meter.set_caller(None);
                meter.facts(|facts| set_once(&mut facts.user, &format!("(link of {user})")));
            }
            Payer::Bucket(name) | Payer::PublicBucket(name) => {
                meter.facts(|facts| set_once(&mut facts.bucket, name))
            }
            Payer::IamUser { .. } => {}
        }
        if !matches!(payer, Payer::Bucket(_)) {
            self.callers.enter(payer).await;
        }
        let identities = self.identities.directory.now();
        if identities.rate_limits.is_empty() {
            return Ok(());
        }
        let mut limits = limits_of(&identities, payer);
        limits.retain(|limit| meter.is_first(&limit.counter));
        let rate_of = |limit: &Applied| identities.rate_limits.get(&limit.setting)?.requests_per_second;
        let rates: Vec<_> = limits.iter().filter_map(|limit| Some((limit, rate_of(limit)?))).collect();
        let deadline = Instant::now() + patience;
        while let Some((kind, wait)) = self.take_request(&rates) {
            if Instant::now() + wait > deadline {
                let whose = match kind {
                    LimitKind::User | LimitKind::Members => "this user",
                    LimitKind::Group => "this user's group",
                    LimitKind::Bucket => "this bucket",
                };
                let message = format!(
                    "the request limit of {whose} is reached: send fewer requests, or ask an administrator to raise it"
                );
                let reached = rates
                    .iter()
                    .filter(|(limit, _)| limit.kind == kind)
                    .map(|(limit, _)| limit.title("request"));
                meter.facts(|facts| facts.throttled_by = reached.collect::<Vec<_>>().join(", "));
                return Err(self.throttled(kind.as_str(), message));
            }
            meter.facts(|facts| {
                facts.rate_limit_wait += wait;
                facts.paced_by = rates.iter().map(|(limit, _)| limit.title("request")).collect();
            });
            tokio::time::sleep(wait).await;
        }
        for limit in limits {
            if identities.rate_limits.get(&limit.setting).is_some_and(|set| set.bytes_per_second.is_some()) {
                let gateway = self.clone();
                meter.facts(|facts| facts.paced_by.push(limit.title("bandwidth")));
                meter.add_pacer(Box::new(move |bytes| gateway.take_bytes(&limit, bytes)));
            }
        }
        Ok(())
    }

    fn take_request(&self, limits: &[(&Applied, u64)]) -> Option<(LimitKind, Duration)> {
        if limits.is_empty() {
            return None;
        }
        self.rates
            .requests
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take_request(limits, Instant::now())
    }

    /// Reads the setting each time, so that a running transfer follows a change.
    fn take_bytes(&self, limit: &Applied, bytes: usize) -> Duration {
        let identities = self.identities.directory.now();
        let Some(rate) = identities.rate_limits.get(&limit.setting).and_then(|set| set.bytes_per_second)
        else {
            return Duration::ZERO;
        };
        // A changed limit starts without the debt of the old one.
        let (counter, now) = (format!("{}/{rate}", limit.counter), Instant::now());
        let mut counters = self.rates.bytes.lock().unwrap_or_else(PoisonError::into_inner);
        let (spent, wait) = counters.after(&counter, bytes, rate, now);
        counters.set(&counter, spent, now);
        wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_request_uses_no_allowance() {
        let limit = |kind: LimitKind| Applied { kind, setting: kind.key("a"), counter: kind.key("a") };
        let (user, group) = (limit(LimitKind::User), limit(LimitKind::Group));
        let (mut counters, now) = (Counters::default(), Instant::now());
        let mut admitted = |limits: &[(&Applied, u64)], at: Instant| {
            (0..100).filter(|_| counters.take_request(limits, at).is_none()).count()
        };
        assert_eq!(admitted(&[(&user, 4), (&group, 8)], now), 4);
        assert_eq!(admitted(&[(&group, 8)], now), 4);
        assert_eq!(admitted(&[(&user, 4)], now + BURST / 2), 2);
        assert_eq!(admitted(&[(&user, 4)], now + BURST * 60), 4);
    }
}
