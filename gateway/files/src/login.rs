//! Signing in with a password, and authenticating browser sessions and app passwords.

use crate::{Caller, Files, fail};
use holdfast_core::seats::address_of;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_common::{Peer, clock::unix_ms};
pub use holdfast_gateway_identity::logins::SESSION_SECONDS;
use holdfast_gateway_identity::{
    User, devices,
    logins::{self, LoginKind},
};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::audit_log::Action;
use std::time::Duration;

/// Password checks that one client address can have in progress on a gateway.
pub(crate) const ATTEMPTS_PER_ADDRESS: usize = 8;

/// Why a password was not accepted.
#[derive(Debug)]
pub enum LoginError {
    /// The user or the password is wrong, or the user is disabled.
    Wrong,
    /// The password was not checked. Try again after this time.
    TooManyAttempts(Duration),
    Other(GatewayError),
}

impl From<GatewayError> for LoginError {
    fn from(error: GatewayError) -> Self {
        Self::Other(error)
    }
}

impl Files {
    /// Checks a password, and starts a session for the browser called `browser`. Returns the session's secret.
    ///
    /// # Errors
    /// See [`LoginError`].
    pub async fn sign_in(
        &self,
        user: &str,
        password: &str,
        browser: &str,
        peer: Peer,
    ) -> Result<String, LoginError> {
        let user = self.check_password(user, password, peer, "web.login").await?;
        Ok(self.start_session(&user, browser, peer).await?)
    }

    pub(crate) async fn start_session(&self, user: &User, browser: &str, peer: Peer) -> Result<String> {
        let meta = self.gateway().meta();
        let action = Action::of_user(&user.name, peer.address, "web.login").with("name", browser);
        let create = logins::create(meta, user, LoginKind::Browser, browser, unix_ms());
        Ok(meta.audited(action, create, ToString::to_string).await??.1)
    }

    /// The caller whose browser session has this secret.
    ///
    /// # Errors
    /// `Unauthenticated` if the session has ended, or its user is disabled.
    pub async fn authenticate_session(&self, secret: &str, peer: Peer) -> Result<Caller> {
        match self.find_login(LoginKind::Browser, secret, peer).await? {
            Some(caller) => Ok(caller),
            None => fail(ErrorKind::Unauthenticated, "your session has ended: sign in again"),
        }
    }

    /// The caller who has this app password. App passwords are too long to guess, so attempts are not limited.
    ///
    /// # Errors
    /// `Unauthenticated` if it is not an app password of `user`, or the user is disabled.
    pub async fn authenticate_app_password(&self, user: &str, password: &str, peer: Peer) -> Result<Caller> {
        let caller = self.find_login(LoginKind::AppPassword, password.trim(), peer).await?;
        if let Some(caller) = caller.filter(|caller| caller.user == user) {
            return Ok(caller);
        }
        self.audit_failure(user, peer, "app_password.login", "wrong user name or app password").await;
        let text =
            "wrong user name or app password: create an app password on the Account page of the web app";
        fail(ErrorKind::Unauthenticated, text)
    }

    async fn find_login(&self, kind: LoginKind, secret: &str, peer: Peer) -> Result<Option<Caller>> {
        self.gateway().refresh_identities().await?;
        let identities = self.gateway().identities.directory.now();
        let login = identities.logins.get(&logins::id_of(secret));
        let login = login.filter(|login| login.kind == kind && login.has(secret));
        let caller =
            login.map(|login| Caller { user: login.user.clone(), device: Some(login.id.clone()), peer });
        Ok(caller.filter(|caller| self.cached_identity(caller).is_ok()))
    }

    /// The user's record, if the password is right. Failures count towards the limits, and are audited as `action`.
    pub(crate) async fn check_password(
        &self,
        name: &str,
        password: &str,
        peer: Peer,
        action: &'static str,
    ) -> Result<User, LoginError> {
        let Some(seat) = self.0.logins.take(address_of(peer.address)) else {
            return Err(LoginError::TooManyAttempts(Duration::from_secs(1)));
        };
        let (files, name, password) = (self.clone(), name.to_owned(), password.to_owned());
        // In a task of its own, so that a client cannot avoid the count by disconnecting.
        let attempt = tokio::spawn(async move {
            let _seat = seat;
            let result = files.attempt(&name, password, peer).await;
            let error = match &result {
                Err(LoginError::Wrong) => "wrong user name or password",
                Err(LoginError::TooManyAttempts(_)) => "too many attempts",
                Ok(_) | Err(LoginError::Other(_)) => return result,
            };
            files.audit_failure(&name, peer, action, error).await;
            result
        });
        attempt.await.map_err(|_| GatewayError::from(EngineError::ShuttingDown))?
    }

    async fn attempt(&self, name: &str, password: String, peer: Peer) -> Result<User, LoginError> {
        // The permit is held until a failure is counted, so that parallel attempts see each other's.
        let _permit = self.password_hashes().acquire().await;
        let limits = self.login_limits(name, address_of(peer.address));
        if let Some(wait) = limits.wait().await? {
            return Err(LoginError::TooManyAttempts(wait));
        }
        self.gateway().refresh_identities().await?;
        let user = self.gateway().identities.directory.now().users.get(name).map(|known| known.user.clone());
        let check = move || devices::verify(user.as_ref(), &password).then_some(user).flatten();
        match tokio::task::spawn_blocking(check).await {
            Ok(Some(user)) => Ok(user),
            Ok(None) | Err(_) => {
                limits.count_failure().await?;
                Err(LoginError::Wrong)
            }
        }
    }

    /// An unknown name is left out of the audit log, because it may be a mistyped password.
    pub(crate) async fn audit_failure(&self, user: &str, peer: Peer, action: &str, error: &str) {
        let action = match self.gateway().identities.directory.now().users.contains_key(user) {
            true => Action::of_user(user, peer.address, action),
            false => {
                Action::new(AuditClass::Anonymous, "anonymous", peer.address.ip().to_canonical(), action)
            }
        };
        self.gateway().meta().audit_failed_login(action, peer.address, error).await;
    }

    /// Hashes a new password of a user or a link.
    pub(crate) async fn hash_password(&self, password: String) -> Result<String> {
        // The permit moves into the task, which goes on even if the caller disconnects.
        let permit = self.password_hashes().clone().acquire_owned().await;
        let hash = move || {
            let _permit = permit;
            devices::hash(&password)
        };
        Ok(tokio::task::spawn_blocking(hash).await.map_err(|_| EngineError::ShuttingDown)??)
    }
}
