//! The record that gateways share, and the rules for when one of them may order. Times are seconds since 1970.

use crate::{
    Settings,
    failure::{Cause, Failure},
    keys::Encrypted,
};
use holdfast_core::text::in_one_line;
use serde::{Deserialize, Serialize};
use std::time::Duration;

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;

/// The longest wait for one validation, or for the certificate. The pauses between polls grow, so the last poll comes
/// after two thirds of this time at the earliest.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(15 * MINUTE);

/// An order is abandoned after this time, which allows for two validations and the certificate.
pub(crate) const ORDER_TIMEOUT: Duration = WAIT_TIMEOUT.saturating_mul(3);

/// A running order extends its lease. The lease is short, so that another gateway soon takes over from one that has stopped.
const LEASE_SECONDS: u64 = 4 * MINUTE;
pub(crate) const LEASE_EXTENSION_INTERVAL: Duration = Duration::from_secs(MINUTE);

/// The longest pause between orders.
const DELAY_MAX: u64 = 6 * HOUR;

/// Different settings that may each skip the backoff once.
const FAILED_SETTINGS_MAX: usize = 8;

const ERROR_CHARS_MAX: usize = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validity {
    pub not_before: u64,
    pub not_after: u64,
}

impl Validity {
    pub fn lifetime(self) -> u64 {
        self.not_after.saturating_sub(self.not_before)
    }

    /// A `renew_before` that covers the whole lifetime is ignored, because it would renew without end.
    fn renew_at(self, renew_before: Option<Duration>) -> u64 {
        let before = renew_before.map(|before| before.as_secs()).filter(|before| *before < self.lifetime());
        self.not_after - before.unwrap_or(self.lifetime() / 3)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredCertificate {
    pub domains: Vec<String>,
    /// In PEM.
    pub chain: String,
    pub key: Encrypted,
    pub validity: Validity,
    pub validated_by: ChallengeKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ChallengeKind {
    #[serde(rename = "http-01")]
    Http,
    #[serde(rename = "tls-alpn-01")]
    TlsAlpn,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Challenge {
    pub domain: String,
    pub token: String,
    pub key_authorization: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct State {
    pub certificate: Option<StoredCertificate>,
    /// A random ID of the running order.
    pub lease: Option<u64>,
    /// When the lease or the backoff ends.
    pub next_order: u64,
    pub challenges: Vec<Challenge>,
    /// Failed orders since the last success: those that cost no rate limit, and the others.
    transient_failures: u32,
    rejections: u32,
    /// The fingerprints of their settings.
    failed_settings: Vec<String>,
    pub error: Option<String>,
}

impl State {
    pub fn is_due(&self, settings: &Settings, now: u64) -> bool {
        self.certificate.as_ref().is_none_or(|stored| now >= stored.validity.renew_at(settings.renew_before))
    }

    pub fn may_order(&self, settings: &Settings, now: u64) -> bool {
        // A time so far ahead was written with a wrong clock, and must not block renewals.
        let is_waiting = (now + 1..=now + 2 * DELAY_MAX).contains(&self.next_order);
        let has_new_settings = self.lease.is_none()
            && (1..FAILED_SETTINGS_MAX).contains(&self.failed_settings.len())
            && !self.failed_settings.contains(&settings.fingerprint());
        self.is_due(settings, now) && (!is_waiting || has_new_settings)
    }

    /// Takes the lease if an order may start. Returns the types of challenge to try, in order.
    pub fn claim(&mut self, lease: u64, settings: &Settings, now: u64) -> Option<Vec<ChallengeKind>> {
        use ChallengeKind::{Http, TlsAlpn};
        if !self.may_order(settings, now) {
            return None;
        }
        (self.lease, self.next_order) = (Some(lease), now + LEASE_SECONDS);
        let last = self.certificate.as_ref().map(|stored| stored.validated_by);
        Some(match (settings.answers_http, last) {
            (false, _) => vec![TlsAlpn],
            (true, Some(TlsAlpn)) => vec![TlsAlpn, Http],
            (true, Some(Http) | None) => vec![Http, TlsAlpn],
        })
    }

    /// Does nothing if another order has the lease.
    pub fn extend_lease(&mut self, lease: u64, now: u64) {
        if self.lease == Some(lease) {
            self.next_order = now + LEASE_SECONDS;
        }
    }

    /// Stores a certificate, even if the lease has ended: CAs limit duplicates. Returns the seconds until the next order.
    pub fn succeed(&mut self, certificate: StoredCertificate, settings: &Settings, now: u64) -> u64 {
        // To a gateway whose clock is far ahead, every new certificate is due at once.
        let validity = certificate.validity;
        let delay = validity.renew_at(settings.renew_before).saturating_sub(validity.not_before) / 2;
        let delay = delay.min(DELAY_MAX);
        *self = Self { certificate: Some(certificate), next_order: now + delay, ..Self::default() };
        delay
    }

    /// Records a failure, unless the lease has ended. Returns the seconds until the next order.
    pub fn fail(&mut self, lease: u64, failure: &Failure, settings: &Settings, now: u64) -> u64 {
        let delay = self.backoff(failure.cause);
        if self.lease == Some(lease) {
            (self.lease, self.next_order) = (None, now + delay);
            self.challenges.clear();
            let count = self.failures(failure.cause);
            *count = count.saturating_add(1);
            self.error = Some(in_one_line(&failure.message).chars().take(ERROR_CHARS_MAX).collect());
            let fingerprint = settings.fingerprint();
            if !self.failed_settings.contains(&fingerprint)
                && self.failed_settings.len() < FAILED_SETTINGS_MAX
            {
                self.failed_settings.push(fingerprint);
            }
        }
        delay
    }

    fn failures(&mut self, cause: Cause) -> &mut u32 {
        match cause {
            Cause::Transient | Cause::UnknownAccount => &mut self.transient_failures,
            Cause::Validation | Cause::Rejected | Cause::RateLimited => &mut self.rejections,
        }
    }

    /// Let's Encrypt allows five failed validations of a name in an hour, and one order can cost two.
    fn backoff(&mut self, cause: Cause) -> u64 {
        let (first, longest) = match cause {
            Cause::Transient | Cause::UnknownAccount => (2_u64, HOUR),
            Cause::Validation | Cause::Rejected => (10 * MINUTE, DELAY_MAX),
            Cause::RateLimited => (HOUR, DELAY_MAX),
        };
        // A short-lived certificate still gets several attempts before it expires.
        let share = self.certificate.as_ref().map_or(HOUR, |stored| stored.validity.lifetime() / 24);
        let doublings = (*self.failures(cause)).min(20);
        (first << doublings).min(share.clamp(first, longest))
    }
}

/// The certificate of earlier settings that covers most of `domains`, to serve until their own is issued.
pub(crate) fn best_substitute(
    stored: impl Iterator<Item = StoredCertificate>,
    domains: &[String],
    now: u64,
) -> Option<StoredCertificate> {
    let covered =
        |stored: &StoredCertificate| domains.iter().filter(|name| stored.domains.contains(name)).count();
    let usable = stored.filter(|stored| stored.validity.not_after > now && covered(stored) > 0);
    usable.max_by_key(|stored| (covered(stored), stored.validity.not_before))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::tests::example;
    use holdfast_gateway_common::seal::{Purpose, Seal};

    const DAY: u64 = 24 * HOUR;

    fn certificate(domains: &[&str], not_before: u64, lifetime: u64) -> StoredCertificate {
        StoredCertificate {
            domains: example(domains).domains,
            chain: String::new(),
            key: Encrypted::new(&(0, Seal::new(Purpose::Kept, &[0; 32])), b"key"),
            validity: Validity { not_before, not_after: not_before + lifetime },
            validated_by: ChallengeKind::TlsAlpn,
        }
    }

    /// Orders whenever that is allowed, and fails each time. Returns the times of the orders.
    fn failing(state: &mut State, cause: Cause, seconds: std::ops::Range<u64>) -> Vec<u64> {
        let (settings, mut orders) = (example(&["a.test"]), Vec::new());
        let mut now = seconds.start;
        while now < seconds.end {
            if state.claim(now, &settings, now).is_some() {
                state.fail(now, &Failure::new(cause, "no"), &settings, now);
                orders.push(now);
            }
            now = state.next_order.max(now + 1);
        }
        orders
    }

    #[test]
    fn renewal_is_due_at_two_thirds_or_as_configured() {
        let validity = certificate(&[], DAY, 90 * DAY).validity;
        let renew_at =
            |days: Option<u64>| validity.renew_at(days.map(|days| Duration::from_secs(days * DAY)));
        assert_eq!([None, Some(10), Some(90)].map(renew_at), [61 * DAY, 81 * DAY, 61 * DAY]);
    }

    #[test]
    fn one_gateway_orders_until_its_lease_ends() {
        let (settings, mut state) = (example(&["a.test"]), State::default());
        assert_eq!(state.claim(1, &settings, 0), Some(vec![ChallengeKind::Http, ChallengeKind::TlsAlpn]));
        assert_eq!(state.claim(2, &settings, LEASE_SECONDS - 1), None);
        assert!(state.claim(2, &settings, LEASE_SECONDS).is_some());
        state.fail(1, &Failure::new(Cause::Rejected, "late"), &settings, LEASE_SECONDS);
        assert_eq!((state.lease, state.error), (Some(2), None));
    }

    #[test]
    fn an_order_keeps_its_lease_while_it_waits_for_a_slow_ca() {
        let (settings, mut state) = (example(&["a.test"]), State::default());
        assert!(state.claim(1, &settings, 0).is_some());
        let (mut now, interval) = (0, LEASE_EXTENSION_INTERVAL.as_secs());
        while now < ORDER_TIMEOUT.as_secs() {
            now += interval;
            assert_eq!(state.claim(2, &settings, now), None);
            state.extend_lease(1, now);
        }
        state.extend_lease(2, now + interval);
        assert!(state.claim(2, &settings, now + LEASE_SECONDS).is_some());
    }

    #[test]
    fn a_renewal_begins_with_the_challenge_that_worked() {
        let (settings, mut state) = (example(&["a.test"]), State::default());
        state.succeed(certificate(&["a.test"], 0, 90 * DAY), &settings, 0);
        assert_eq!(state.claim(1, &settings, 60 * DAY - 1), None);
        assert_eq!(
            state.claim(1, &settings, 60 * DAY),
            Some(vec![ChallengeKind::TlsAlpn, ChallengeKind::Http])
        );
    }

    #[test]
    fn failed_orders_back_off() {
        let minutes = [0, 10, 30, 70, 130, 190].map(|minutes: u64| minutes * MINUTE);
        assert_eq!(failing(&mut State::default(), Cause::Validation, 0..4 * HOUR), minutes);
        assert_eq!(failing(&mut State::default(), Cause::Transient, 0..20), [0, 2, 6, 14]);
        let mut short_lived = State { certificate: Some(certificate(&[], 0, DAY)), ..State::default() };
        assert!(failing(&mut short_lived, Cause::Validation, 16 * HOUR..DAY).len() >= 8);
    }

    #[test]
    fn changed_settings_skip_the_backoff_once() {
        let (old, mut state) = (example(&["a.test"]), State::default());
        let new = Settings { answers_http: false, ..old.clone() };
        assert_eq!(failing(&mut state, Cause::Validation, 0..1), [0]);
        assert_eq!(state.claim(1, &new, 1), Some(vec![ChallengeKind::TlsAlpn]));
        state.fail(1, &Failure::new(Cause::Validation, "no"), &new, 1);
        assert!(!state.may_order(&old, 2) && !state.may_order(&new, 2));
    }

    #[test]
    fn a_wrong_clock_neither_blocks_nor_repeats_orders() {
        let (settings, mut state) = (example(&["a.test"]), State::default());
        failing(&mut state, Cause::Transient, 365 * DAY..365 * DAY + 1);
        assert!(state.may_order(&settings, 0));
        state.succeed(certificate(&["a.test"], 0, 90 * DAY), &settings, 70 * DAY);
        assert!(!state.may_order(&settings, 70 * DAY + HOUR));
    }

    #[test]
    fn the_substitute_is_valid_and_covers_most_names() {
        let stored = [
            certificate(&["a.test", "b.test", "c.test"], 0, 5),
            certificate(&["a.test", "b.test"], 1, 100),
            certificate(&["a.test"], 2, 100),
        ];
        let best = |names: &[&str]| best_substitute(stored.iter().cloned(), &example(names).domains, 10);
        assert_eq!(best(&["a.test", "b.test", "c.test"]).as_ref(), Some(&stored[1]));
        assert_eq!(best(&["c.test"]), None);
    }
}
