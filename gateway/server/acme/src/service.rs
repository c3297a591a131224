//! One gateway's part: it serves the stored certificate, answers challenges, and orders when it gets the lease.

use crate::{
    KeyError, Report, Settings, Validity,
    challenges::ChallengeCache,
    failure::{Cause, Failure},
    keys,
    order::{self, Attempt},
    report,
    settings::CERTIFICATE_PREFIX,
    state::{Challenge, LEASE_EXTENSION_INTERVAL, ORDER_TIMEOUT, State, StoredCertificate, best_substitute},
};
use arc_swap::{ArcSwap, ArcSwapOption};
use holdfast_boxed::boxed;
use holdfast_core::{ids::HostId, text::in_one_line};
use holdfast_gateway_common::clock::{rfc3339_s, unix_ms};
use holdfast_gateway_identity::{
    IdentityError,
    attached::{Attached, Holder},
    keyring::Keyring,
    pause::are_jobs_paused,
};
use holdfast_meta_raft_server::Meta;
use rustls::sign::CertifiedKey;
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const POLL_TIMEOUT: Duration = Duration::from_secs(10);

/// The records of other settings that are searched for a substitute.
const SUBSTITUTES_MAX: u32 = 100;

const PAUSED: &str =
    "no order is sent while jobs are paused after a restore (see `holdfast backup resume-jobs`)";

/// Cheap to clone.
#[derive(Clone)]
pub struct Acme(Arc<Inner>);

struct Inner {
    settings: Settings,
    host: HostId,
    meta: Meta,
    records: Attached,
    keyring: Arc<Keyring>,
    served: ArcSwap<CertifiedKey>,
    /// The stored form of `served`. `None` while that is the self-signed certificate.
    loaded: ArcSwapOption<StoredCertificate>,
    reported: ArcSwapOption<Report>,
    challenges: ChallengeCache,
    order_due: Notify,
    order_ended: Notify,
}

fn now() -> u64 {
    unix_ms() / 1000
}

impl Acme {
    /// Loads the stored certificate, or makes a self-signed one. Then call [`Self::run`].
    ///
    /// # Errors
    /// If no key can be generated.
    #[boxed]
    pub async fn start(
        settings: Settings,
        host: HostId,
        meta: Meta,
        keyring: Arc<Keyring>,
    ) -> Result<Self, KeyError> {
        let inner = Inner {
            served: ArcSwap::from_pointee(keys::temporary(&settings.domains)?),
            records: Attached::new(&meta, Holder::Cluster),
            settings,
            host,
            meta,
            keyring,
            loaded: ArcSwapOption::empty(),
            reported: ArcSwapOption::empty(),
            challenges: ChallengeCache::default(),
            order_due: Notify::new(),
            order_ended: Notify::new(),
        };
        inner.poll().await;
        let acme = Self(Arc::new(inner));
        if acme.validity().is_none() {
            tracing::info!("no ACME certificate yet: serving a temporary self-signed certificate");
        }
        Ok(acme)
    }

    /// Follows the shared record and orders certificates, until the future is dropped.
    #[boxed]
    pub async fn run(self) {
        tokio::join!(self.0.follow(), self.0.order_when_due());
    }

    /// The certificate for a new connection.
    pub fn certificate(&self) -> Arc<CertifiedKey> {
        self.0.served.load_full()
    }

    /// `None` while the certificate is self-signed.
    pub fn validity(&self) -> Option<Validity> {
        self.0.validity()
    }

    /// The response to a pending HTTP-01 challenge.
    #[boxed]
    pub async fn http_challenge(&self, token: &str) -> Option<String> {
        let pending = self.0.pending_challenges().await;
        let challenge = pending.iter().find(|challenge| challenge.token == token)?;
        Some(challenge.key_authorization.clone())
    }

    /// The certificate for a pending TLS-ALPN-01 challenge.
    #[boxed]
    pub async fn tls_challenge(&self, domain: &str) -> Option<CertifiedKey> {
        let pending = self.0.pending_challenges().await;
        let challenge = pending.iter().find(|challenge| challenge.domain.eq_ignore_ascii_case(domain))?;
        keys::for_challenge(&challenge.domain, &challenge.key_authorization).ok()
    }
}

impl Inner {
    fn validity(&self) -> Option<Validity> {
        self.loaded.load_full().map(|stored| stored.validity)
    }

    async fn state(&self) -> Result<State, IdentityError> {
        Ok(self.records.get::<State>(&self.settings.certificate_record()).await?.unwrap_or_default())
    }

    async fn pending_challenges(&self) -> Arc<[Challenge]> {
        self.challenges.current(async { self.state().await.ok().map(|state| state.challenges) }).await
    }

    async fn follow(&self) {
        loop {
            let _either = timeout(POLL_INTERVAL, self.order_ended.notified()).await;
            self.poll().await;
        }
    }

    /// Without the metadata, the certificate in memory stays in use. The health model reports the outage.
    async fn poll(&self) {
        if let Ok(Err(error)) = timeout(POLL_TIMEOUT, self.refresh()).await {
            tracing::debug!(%error, "cannot check the ACME certificate");
        }
    }

    #[boxed]
    async fn refresh(&self) -> Result<(), IdentityError> {
        let (state, now) = (self.state().await?, now());
        let stored = match &state.certificate {
            None if self.validity().is_none() => self.find_substitute(now).await?,
            stored => stored.clone(),
        };
        let mut report = Report { domains: self.settings.domains.clone(), ..Report::default() };
        if let Some(stored) = stored {
            report.error = self.load(stored).await.err().map(|error| error.to_string());
        }
        report.validity = self.validity();
        if state.is_due(&self.settings, now) {
            if state.may_order(&self.settings, now) {
                self.order_due.notify_one();
            }
            if are_jobs_paused(&self.meta).await? {
                report.error = Some(PAUSED.to_owned());
            } else if state.error.is_some() {
                report.retry_at = state.lease.is_none().then_some(state.next_order);
                report.error = state.error;
            }
        }
        if self.reported.load_full().as_deref() != Some(&report) {
            self.records.put(&report::record_of(self.host), &report).await?;
            self.reported.store(Some(Arc::new(report)));
        }
        Ok(())
    }

    async fn find_substitute(&self, now: u64) -> Result<Option<StoredCertificate>, IdentityError> {
        let page = self.records.page::<State>(CERTIFICATE_PREFIX, None, SUBSTITUTES_MAX).await?;
        let stored = page.records.into_iter().filter_map(|(_, state)| state.certificate);
        Ok(best_substitute(stored, &self.settings.domains, now))
    }

    async fn load(&self, stored: StoredCertificate) -> Result<(), KeyError> {
        if self.loaded.load_full().as_deref() == Some(&stored) {
            return Ok(());
        }
        let private_key = stored.key.decrypt(&self.keyring).await?;
        let (certified, validity) = keys::certified(&stored.chain, private_key)?;
        self.served.store(Arc::new(certified));
        let (domains, expires) =
            (stored.domains.join(","), rfc3339_s(validity.not_after.saturating_mul(1000)));
        tracing::info!(%domains, %expires, "ACME certificate loaded");
        self.loaded.store(Some(Arc::new(stored)));
        Ok(())
    }

    async fn order_when_due(&self) {
        loop {
            self.order_due.notified().await;
            match self.order().await {
                // The record has the same delay. This one holds even if the gateways' clocks disagree.
                Ok(delay) => sleep(Duration::from_secs(delay)).await,
                Err(error) => tracing::debug!(%error, "cannot start an ACME order"),
            }
        }
    }

    async fn keep_lease(&self, lease: u64) -> Infallible {
        let name = self.settings.certificate_record();
        let extend = move |record: &mut Option<State>| {
            if let Some(state) = record {
                state.extend_lease(lease, now());
            }
            Ok::<_, IdentityError>(())
        };
        loop {
            sleep(LEASE_EXTENSION_INTERVAL).await;
            if let Err(error) = self.records.update(&name, extend).await {
                tracing::debug!(%error, "cannot extend the lease of the ACME order");
            }
        }
    }

    /// Orders if this gateway gets the lease. Returns the seconds until the next order.
    #[boxed]
    async fn order(&self) -> Result<u64, IdentityError> {
        if are_jobs_paused(&self.meta).await? {
            return Ok(0);
        }
        let Self { settings, records, .. } = self;
        let (name, lease) = (settings.certificate_record(), rand::random::<u64>());
        let claim = move |record: &mut Option<State>| {
            Ok::<_, IdentityError>(record.get_or_insert_default().claim(lease, settings, now()))
        };
        let Some(kinds) = records.update(&name, claim).await? else { return Ok(0) };
        let domains = settings.domains.join(",");
        tracing::info!(%domains, directory = %settings.directory, "ordering an ACME certificate");
        let attempt = Attempt { settings, records, keyring: &self.keyring, lease };
        let result = tokio::select! {
            result = timeout(ORDER_TIMEOUT, order::run(&attempt, &kinds)) => result,
            never = self.keep_lease(lease) => match never {},
        };
        let result = result.unwrap_or_else(|_| {
            Err(Failure::new(Cause::Rejected, "the CA did not finish the order in time"))
        });
        if let Err(failure) = &result {
            tracing::warn!(%domains, error = %in_one_line(&failure.message), "the ACME order failed");
        }
        let result = &result;
        let finish = move |record: &mut Option<State>| {
            let state = record.get_or_insert_default();
            Ok::<_, IdentityError>(match result {
                Ok(certificate) => state.succeed(certificate.clone(), settings, now()),
                Err(failure) => state.fail(lease, failure, settings, now()),
            })
        };
        // An issued certificate is kept through an outage of the metadata, because CAs limit duplicates.
        loop {
            match records.update(&name, finish).await {
                Ok(delay) => {
                    self.order_ended.notify_one();
                    return Ok(delay);
                }
                Err(error) => tracing::debug!(%error, "cannot store the result of the ACME order yet"),
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
