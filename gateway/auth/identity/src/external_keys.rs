//! A host's use of the external key service: the cache of opened keys, and the handling of outages.
//!
//! [`refresh`] opens keys ahead of their use and confirms them again later, so requests seldom wait for the service. During an
//! outage only [`refresh`] calls the service: requests use the cache or fail at once.

use crate::{
    cache::Cache,
    keyring::{KeyService, KeyringError},
    kms::{self, KmsKey, Wrapper},
};
use holdfast_gateway_common::seal::{Purpose, Seal};
use holdfast_meta_raft_server::Meta;
use lru::LruCache;
use std::{
    num::NonZeroUsize,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// Key versions that are opened ahead of their use. Each costs one request to the service in each refresh interval.
const PRELOADED_MAX: usize = 4096;

/// Key versions in the cache, at about a kilobyte each.
const CACHED_MAX: NonZeroUsize = NonZeroUsize::new(2 * PRELOADED_MAX).expect("it is not zero");

/// The longest pause between two calls of [`refresh`], and so between two attempts during an outage.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The longest time for which a refusal is remembered.
const REFUSAL_MAX: Duration = Duration::from_secs(30);

/// How long opened keys are used.
#[derive(Debug, Clone, Copy)]
pub struct CacheTimes {
    /// The service confirms each key again after this time.
    pub refresh: Duration,
    /// A key stays in use for this much longer while the service is unavailable.
    pub max_outage: Duration,
}

/// A key's ID, and the wrapped material of one of its versions.
type VersionId = (String, String);

struct Opened {
    /// The key, or why the service refused it.
    seal: Result<Seal, String>,
    at: Instant,
}

struct State {
    opened: LruCache<VersionId, Opened>,
    /// Why the last call failed, if the service was unavailable.
    outage: Option<String>,
    /// When the service last passed the test that stands in for keys.
    probed: Option<Instant>,
}

/// The key service of this host, and the keys that it has opened.
pub struct ExternalKeys {
    service: Arc<dyn KeyService>,
    times: CacheTimes,
    state: Mutex<State>,
    /// Calls take turns, so that requests for one key share one call, and all waiting requests share one timeout.
    turn: tokio::sync::Mutex<()>,
}

/// Gives this process its key service. A second call has no effect.
pub fn configure(meta: &Meta, service: Arc<dyn KeyService>, times: CacheTimes) {
    meta.shared::<Cache>().external_keys.get_or_init(|| Arc::new(ExternalKeys::new(service, times)));
}

/// The key service of this process.
pub(crate) fn of(meta: &Meta) -> Result<Arc<ExternalKeys>, KeyringError> {
    meta.shared::<Cache>().external_keys.get().cloned().ok_or_else(|| {
        KeyringError::Unavailable("this host has no `vault_address` in its configuration".to_owned())
    })
}

/// The result of [`refresh`].
pub struct Refreshed {
    /// Why this host cannot use a key, or cannot confirm one.
    pub problem: Option<String>,
    /// The time until the next call.
    pub pause: Duration,
}

/// Opens the keys that are new or due. A gateway or metadata member calls it for as long as it runs.
pub async fn refresh(meta: &Meta) -> Refreshed {
    let cached = || meta.shared::<Cache>().known.load_full();
    match of(meta) {
        Ok(external) => {
            let identities = crate::current(meta).await.unwrap_or_else(|_| cached());
            let keys: Vec<Arc<KmsKey>> = identities.kms.values().cloned().collect();
            let problem = external.refresh(&keys).await.err().map(|error| error.to_string());
            Refreshed { problem, pause: external.times.refresh.min(PAUSE_MAX) }
        }
        Err(error) => {
            let known = cached();
            let mut versions = known.kms.values().filter(|key| !key.disabled).flat_map(|key| &key.versions);
            let is_needed = kms::chosen_wrapper(&known.records) == Some(Wrapper::Vault)
                || versions.any(|version| version.wrapper == Wrapper::Vault);
            Refreshed { problem: is_needed.then(|| error.to_string()), pause: PAUSE_MAX }
        }
    }
}

impl ExternalKeys {
    fn new(service: Arc<dyn KeyService>, times: CacheTimes) -> Self {
        let state = State { opened: LruCache::new(CACHED_MAX), outage: None, probed: None };
        Self { service, times, state: Mutex::new(state), turn: tokio::sync::Mutex::new(()) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fail_in_outage(&self) -> Result<(), KeyringError> {
        self.state().outage.clone().map_or(Ok(()), |cause| Err(KeyringError::Unavailable(cause)))
    }

    /// Waits until the service may be called, unless it is unavailable.
    async fn take_turn(&self) -> Result<tokio::sync::MutexGuard<'_, ()>, KeyringError> {
        self.fail_in_outage()?;
        let turn = self.turn.lock().await;
        self.fail_in_outage()?;
        Ok(turn)
    }

    /// Begins or ends an outage according to the result of a call.
    fn observe<T>(&self, result: Result<T, KeyringError>) -> Result<T, KeyringError> {
        self.state().outage =
            if let Err(KeyringError::Unavailable(cause)) = &result { Some(cause.clone()) } else { None };
        result
    }

    fn is_due(&self, opened: &Opened) -> bool {
        let interval =
            if opened.seal.is_ok() { self.times.refresh } else { self.times.refresh.min(REFUSAL_MAX) };
        opened.at.elapsed() >= interval
    }

    fn has_expired(&self, opened: &Opened) -> bool {
        opened.at.elapsed() >= self.times.refresh.saturating_add(self.times.max_outage)
    }

    fn cached(&self, version: &VersionId) -> Option<Result<Seal, KeyringError>> {
        let mut state = self.state();
        let opened = state.opened.get(version).filter(|opened| !self.has_expired(opened))?;
        Some(opened.seal.clone().map_err(KeyringError::Refused))
    }

    /// Asks the service for a version, and caches the key or the refusal. The caller has the turn.
    async fn fetch(&self, version: &VersionId) -> Result<Seal, KeyringError> {
        let (id, wrapped) = version;
        let material = match hex::decode(wrapped) {
            Ok(bytes) => self.observe(self.service.unwrap(id, &bytes).await),
            Err(_) => Err(KeyringError::Refused("the key's record is damaged".to_owned())),
        };
        let seal = match material {
            Ok(material) => Ok(Seal::new(Purpose::Kept, &material)),
            Err(KeyringError::Refused(cause)) => Err(format!("key {id}: {cause}")),
            Err(error) => return Err(error),
        };
        self.state().opened.put(version.clone(), Opened { seal: seal.clone(), at: Instant::now() });
        seal.map_err(KeyringError::Refused)
    }

    /// The key of a version that the service has wrapped.
    pub(crate) async fn open(&self, id: &str, wrapped: &str) -> Result<Seal, KeyringError> {
        let version = (id.to_owned(), wrapped.to_owned());
        if let Some(known) = self.cached(&version) {
            return known;
        }
        let _turn = self.take_turn().await?;
        match self.cached(&version) {
            Some(known) => known,
            None => self.fetch(&version).await,
        }
    }

    /// The versions to keep open, with the newest of each key first. All other and all expired keys leave the cache.
    fn versions_to_keep(&self, keys: &[Arc<KmsKey>]) -> Vec<VersionId> {
        let mut all: Vec<(usize, &str, &str)> = Vec::new();
        for key in keys.iter().filter(|key| !key.disabled) {
            let newest_first = key.versions.iter().rev().enumerate();
            let external = newest_first.filter(|(_, version)| version.wrapper == Wrapper::Vault);
            all.extend(external.map(|(age, version)| (age, key.id.as_str(), version.wrapped.as_str())));
        }
        all.sort_unstable();
        let mut state = self.state();
        let (mut versions, mut kept) = (Vec::new(), LruCache::new(CACHED_MAX));
        for (index, (_, id, wrapped)) in all.into_iter().enumerate() {
            let version = (id.to_owned(), wrapped.to_owned());
            let opened = state.opened.pop(&version).filter(|opened| !self.has_expired(opened));
            if index < PRELOADED_MAX || opened.is_some() {
                versions.push(version.clone());
            }
            if let Some(opened) = opened {
                kept.put(version, opened);
            }
        }
        state.opened = kept;
        versions
    }

    /// Tests the service without a key, so that wrong settings show before the first key is created.
    async fn probe(&self) -> Result<(), KeyringError> {
        let is_recent = self.state().probed.is_some_and(|at| at.elapsed() < self.times.refresh);
        if is_recent && self.fail_in_outage().is_ok() {
            return Ok(());
        }
        let _turn = self.turn.lock().await;
        let result = self.observe(kms::wrap_verified(&*self.service, kms::PROBE_KEY, &[0; 32]).await);
        self.state().probed = result.is_ok().then(Instant::now);
        result.map(drop)
    }

    /// Fails with the outage, or else with the first refusal.
    async fn refresh(&self, keys: &[Arc<KmsKey>]) -> Result<(), KeyringError> {
        let versions = self.versions_to_keep(keys);
        if self.fail_in_outage().is_ok() {
            // A refused login shows when a key is due.
            let _refusal = self.observe(self.service.keep_alive().await);
        }
        if versions.is_empty() {
            return self.probe().await;
        }
        let mut result = Ok(());
        for version in &versions {
            let is_due = self.state().opened.peek(version).is_none_or(|opened| self.is_due(opened));
            let known = if is_due || self.fail_in_outage().is_err() {
                let _turn = self.turn.lock().await;
                Some(self.fetch(version).await)
            } else {
                self.cached(version)
            };
            match known {
                Some(Err(error @ KeyringError::Unavailable(_))) => return Err(error),
                Some(Err(error)) => result = result.and(Err(error)),
                Some(Ok(_)) | None => {}
            }
        }
        result
    }
}

/// Calls that bypass the cache, for changes of keys.
#[async_trait::async_trait]
impl KeyService for ExternalKeys {
    async fn wrap(&self, key: &str, material: &[u8; 32]) -> Result<Vec<u8>, KeyringError> {
        let _turn = self.take_turn().await?;
        self.observe(self.service.wrap(key, material).await)
    }

    async fn unwrap(&self, key: &str, wrapped: &[u8]) -> Result<[u8; 32], KeyringError> {
        let _turn = self.take_turn().await?;
        self.observe(self.service.unwrap(key, wrapped).await)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{keyring::LocalKeys, kms::KeyVersion};
    use std::sync::atomic::{AtomicUsize, Ordering};

    const HOUR: Duration = Duration::from_secs(3600);

    type Fault = fn(String) -> KeyringError;

    #[derive(Default)]
    struct Service {
        fault: Mutex<Option<Fault>>,
        calls: AtomicUsize,
    }

    impl Service {
        fn set(&self, fault: Option<Fault>) {
            *self.fault.lock().unwrap() = fault;
        }

        fn take_calls(&self) -> usize {
            self.calls.swap(0, Ordering::Relaxed)
        }

        async fn call(&self) -> Result<(), KeyringError> {
            self.calls.fetch_add(1, Ordering::Relaxed);
            tokio::task::yield_now().await;
            let fault = *self.fault.lock().unwrap();
            fault.map_or(Ok(()), |fault| Err(fault("a test".to_owned())))
        }
    }

    #[async_trait::async_trait]
    impl KeyService for Service {
        async fn wrap(&self, key: &str, material: &[u8; 32]) -> Result<Vec<u8>, KeyringError> {
            self.call().await?;
            LocalKeys.wrap(key, material).await
        }

        async fn unwrap(&self, key: &str, wrapped: &[u8]) -> Result<[u8; 32], KeyringError> {
            self.call().await?;
            LocalKeys.unwrap(key, wrapped).await
        }
    }

    fn start(refresh: Duration, max_outage: Duration) -> (Arc<Service>, ExternalKeys) {
        let service = Arc::new(Service::default());
        (service.clone(), ExternalKeys::new(service, CacheTimes { refresh, max_outage }))
    }

    fn wrapped(number: usize) -> String {
        format!("{number:064x}")
    }

    fn key(id: &str, versions: usize) -> Arc<KmsKey> {
        let version =
            |number| KeyVersion { created_ms: 0, wrapped: wrapped(number), wrapper: Wrapper::Vault };
        let versions = (0..versions).map(version).collect();
        Arc::new(KmsKey {
            id: id.to_owned(),
            description: String::new(),
            created_ms: 0,
            disabled: false,
            versions,
            archived_version: None,
        })
    }

    #[tokio::test]
    async fn keys_survive_an_outage_but_not_a_refusal() {
        let (service, external) = start(Duration::ZERO, HOUR);
        let keys = [key("a", 2)];
        external.refresh(&keys).await.unwrap();

        service.set(Some(KeyringError::Unavailable));
        assert!(matches!(external.refresh(&keys).await, Err(KeyringError::Unavailable(_))));
        service.take_calls();
        assert!(external.open("a", &wrapped(0)).await.is_ok());
        assert!(matches!(external.open("b", &wrapped(0)).await, Err(KeyringError::Unavailable(_))));
        assert_eq!(service.take_calls(), 0, "requests do not call the service during an outage");

        service.set(Some(KeyringError::Refused));
        assert!(matches!(external.refresh(&keys).await, Err(KeyringError::Refused(_))));
        service.set(Some(KeyringError::Unavailable));
        assert!(external.refresh(&keys).await.is_err());
        for number in 0..2 {
            assert!(matches!(external.open("a", &wrapped(number)).await, Err(KeyringError::Refused(_))));
        }

        service.set(None);
        external.refresh(&keys).await.unwrap();
        assert!(external.open("a", &wrapped(0)).await.is_ok());
    }

    #[tokio::test]
    async fn a_key_expires_after_the_longest_outage() {
        let (service, external) = start(Duration::ZERO, Duration::ZERO);
        assert!(external.open("a", &wrapped(0)).await.is_ok());
        service.set(Some(KeyringError::Unavailable));
        assert!(matches!(external.open("a", &wrapped(0)).await, Err(KeyringError::Unavailable(_))));
    }

    #[tokio::test]
    async fn concurrent_requests_share_one_call() {
        let faults: [Option<Fault>; 3] = [None, Some(KeyringError::Unavailable), Some(KeyringError::Refused)];
        for fault in faults {
            let (service, external) = start(HOUR, HOUR);
            service.set(fault);
            let wrapped = wrapped(0);
            let (first, second) = tokio::join!(external.open("a", &wrapped), external.open("a", &wrapped));
            assert_eq!([first.is_ok(), second.is_ok()], [fault.is_none(); 2]);
            assert_eq!(service.take_calls(), 1);
        }
    }

    #[tokio::test]
    async fn an_outage_ends_without_any_key() {
        let (service, external) = start(HOUR, HOUR);
        external.refresh(&[]).await.unwrap();
        service.set(Some(KeyringError::Unavailable));
        assert!(external.wrap("a", &[1; 32]).await.is_err());
        service.set(None);
        external.refresh(&[]).await.unwrap();
        assert!(external.wrap("a", &[1; 32]).await.is_ok());
    }

    #[tokio::test]
    async fn preloading_is_bounded_and_takes_the_newest_versions_first() {
        let (service, external) = start(HOUR, HOUR);
        let keys = [key("a", PRELOADED_MAX + 1), key("z", 1)];
        for expected in [PRELOADED_MAX, 0] {
            external.refresh(&keys).await.unwrap();
            assert_eq!(service.take_calls(), expected);
        }
        for (id, number, calls) in [("z", 0, 0), ("a", PRELOADED_MAX, 0), ("a", 0, 1)] {
            assert!(external.open(id, &wrapped(number)).await.is_ok());
            assert_eq!(service.take_calls(), calls, "{id} {number}");
        }
    }
}
