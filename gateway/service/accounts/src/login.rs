//! Signing in with a password, and authenticating browser sessions and app passwords.

use crate::{Accounts, Caller, fail};
use holdfast_core::seats::address_of;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_common::{Peer, clock::unix_ms};
pub use holdfast_gateway_identity::logins::SESSION_SECONDS;
use holdfast_gateway_identity::{
    User, devices,
    logins::{self, LoginKind},
    sign_on::{LDAP, status},
    totp,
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
    /// The password is right, and the one-time code is not.
    WrongCode,
    /// The password was not checked. Try again after this time.
    TooManyAttempts(Duration),
    Other(GatewayError),
}

impl From<GatewayError> for LoginError {
    fn from(error: GatewayError) -> Self {
        Self::Other(error)
    }
}

/// The result of a sign-in with the right password.
pub enum SignIn {
    Session {
        user: String,
        secret: String,
        /// Shown once, if this sign-in has turned one-time codes on.
        recovery_codes: Option<Vec<String>>,
    },
    /// Sign in again, with a one-time code.
    NeedsCode,
    /// The user must add this secret to an app, and sign in again with its code.
    NeedsEnrollment(String),
}

/// The check that follows the password.
pub(crate) enum SecondFactor {
    /// The caller is signed in already.
    Skip,
    Code(Option<String>),
}

pub(crate) struct Checked {
    pub user: User,
    /// The user needs a one-time code, and has given none.
    pub lacks_code: bool,
    recovery_codes: Option<Vec<String>>,
}

impl Accounts {
    /// Checks a password and, if the user needs one, a one-time code. Then starts a session for the browser called `browser`.
    ///
    /// # Errors
    /// See [`LoginError`].
    #[holdfast_boxed::boxed]
    pub async fn sign_in(
        &self,
        user: &str,
        password: &str,
        code: Option<String>,
        browser: &str,
        peer: Peer,
    ) -> Result<SignIn, LoginError> {
        let checked =
            self.check_password(user, password, SecondFactor::Code(code), peer, "web.login").await?;
        let Checked { user, lacks_code, recovery_codes } = checked;
        if !lacks_code {
            let secret = self.start_session(&user, browser, peer).await?;
            return Ok(SignIn::Session { user: user.name, secret, recovery_codes });
        }
        if self.gateway().identities.directory.now().has_totp(&user.name) {
            return Ok(SignIn::NeedsCode);
        }
        Ok(SignIn::NeedsEnrollment(
            totp::begin(self.gateway().meta(), &user.name).await.map_err(GatewayError::from)?,
        ))
    }

    pub async fn start_session(&self, user: &User, browser: &str, peer: Peer) -> Result<String> {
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
        let identities = self.gateway().identities.directory.now();
        if let Some(caller) = caller.filter(|caller| identities.is_name_of(user, &caller.user)) {
            return Ok(caller);
        }
        let user: &str = &identities.resolve_sign_in(user);
        // Only the holder of a real app password learns why it no longer works.
        let login = identities.login(&logins::id_of(password.trim()));
        if login.is_some_and(|login| login.user == user && login.has(password.trim()))
            && let Some(reason) = status::suspension(&identities, user, unix_ms())
        {
            self.audit_failure(user, peer, "app_password.login", reason).await;
            return fail(ErrorKind::Unauthenticated, reason);
        }
        self.audit_failure(user, peer, "app_password.login", "wrong user name or app password").await;
        let text =
            "wrong user name or app password: create an app password on the Account page of the web app";
        fail(ErrorKind::Unauthenticated, text)
    }

    async fn find_login(&self, kind: LoginKind, secret: &str, peer: Peer) -> Result<Option<Caller>> {
        self.gateway().refresh_identities().await?;
        Ok(self.cached_login(kind, secret, peer))
    }

    pub fn cached_login(&self, kind: LoginKind, secret: &str, peer: Peer) -> Option<Caller> {
        let identities = self.gateway().identities.directory.now();
        let login = identities.login(&logins::id_of(secret));
        let via = match kind {
            LoginKind::Browser => crate::Via::Web,
            LoginKind::AppPassword => crate::Via::WebDav,
        };
        let login = login.filter(|login| login.kind == kind && login.has(secret));
        let caller =
            login.map(|login| Caller { user: login.user.clone(), device: Some(login.id.clone()), peer, via });
        caller.filter(|caller| self.cached_identity(caller).is_ok())
    }

    /// The user's record, if the password is right. Failures count towards the limits, and are audited as `action`.
    pub(crate) async fn check_password(
        &self,
        name: &str,
        password: &str,
        factor: SecondFactor,
        peer: Peer,
        action: &'static str,
    ) -> Result<Checked, LoginError> {
        let Some(seat) = self.0.logins.take(address_of(peer.address)) else {
            return Err(LoginError::TooManyAttempts(Duration::from_secs(1)));
        };
        self.gateway().callers.notice("sign-in");
        let (files, name, password) = (self.clone(), name.to_owned(), password.to_owned());
        // In a task of its own, so that a client cannot avoid the count by disconnecting.
        let attempt = tokio::spawn(async move {
            let _seat = seat;
            let result = files.attempt(&name, password, factor, peer).await;
            let error = match &result {
                Err(LoginError::Wrong) => "wrong user name or password",
                Err(LoginError::WrongCode) => "wrong one-time code",
                Err(LoginError::TooManyAttempts(_)) => "too many attempts",
                Ok(_) | Err(LoginError::Other(_)) => return result,
            };
            let name = files.gateway().identities.directory.now().resolve_password_holder(&name);
            files.audit_failure(&name, peer, action, error).await;
            result
        });
        attempt.await.map_err(|_| GatewayError::from(EngineError::ShuttingDown))?
    }

    async fn attempt(
        &self,
        name: &str,
        password: String,
        factor: SecondFactor,
        peer: Peer,
    ) -> Result<Checked, LoginError> {
        self.gateway().refresh_identities().await?;
        let identities = self.gateway().identities.directory.now();
        let meant = identities.resolve_password_holder(name);
        let external = identities.user(&meant).map(|known| known.user.external.clone());
        let is_local = matches!(external, Some(None));
        // Local users never wait for the directory.
        let directory = identities.sign_on.ldap.as_ref();
        let permits =
            if directory.is_some() && !is_local { &self.0.directory_logins } else { self.password_hashes() };
        // The permit is held until a failure is counted, so that parallel attempts see each other's.
        let mut permit = permits.acquire().await;
        // Directories ignore case and repeated spaces.
        let counted = meant.to_lowercase().split_whitespace().collect::<String>();
        let limits = self.login_limits(&counted, address_of(peer.address));
        if let Some(wait) = limits.wait().await? {
            return Err(LoginError::TooManyAttempts(wait));
        }
        let mut result = Err(LoginError::Wrong);
        if is_local || directory.is_none() {
            result = self.check_locally(&meant, password.clone(), factor, peer).await;
        }
        // Another spelling of a local user's name can be somebody's name in the directory. So can a guest's, which any user chooses.
        let is_surely_local = is_local && meant == name && !identities.is_guest(&meant);
        if let Some(directory) =
            directory.filter(|_| matches!(result, Err(LoginError::Wrong)) && !is_surely_local)
        {
            if is_local {
                drop(permit);
                permit = self.0.directory_logins.acquire().await;
            }
            let known = external.flatten().filter(|external| external.issuer == LDAP && name.contains('@'));
            let user = self.check_with_directory(directory, name, known.as_ref(), &password, peer).await;
            result = user.map(|user| Checked { user, lacks_code: false, recovery_codes: None });
        }
        let _permit = permit;
        if matches!(result, Err(LoginError::Wrong | LoginError::WrongCode)) {
            limits.count_failure().await?;
        }
        result
    }

    async fn check_locally(
        &self,
        name: &str,
        password: String,
        factor: SecondFactor,
        peer: Peer,
    ) -> Result<Checked, LoginError> {
        self.gateway().refresh_identities().await?;
        let (identities, meta) = (self.gateway().identities.directory.now(), self.gateway().meta());
        let user = identities.user(name).map(|known| known.user.clone());
        let check = move || devices::verify(user.as_ref(), &password).then_some(user).flatten();
        let user = tokio::task::spawn_blocking(check).await.ok().flatten().ok_or(LoginError::Wrong)?;
        if let Some(reason) = status::suspension(&identities, name, unix_ms()) {
            return Err(GatewayError::new(ErrorKind::Denied, reason).into());
        }
        let mut checked = Checked { user, lacks_code: false, recovery_codes: None };
        match factor {
            SecondFactor::Code(Some(code)) if identities.has_totp(name) => {
                if !totp::use_code(meta, name, &code, unix_ms()).await.map_err(GatewayError::from)? {
                    return Err(LoginError::WrongCode);
                }
            }
            SecondFactor::Code(Some(code)) if identities.needs_second_factor(name) => {
                let confirm = async {
                    let codes = totp::confirm(meta, name, &code, None, unix_ms()).await;
                    codes.map_err(GatewayError::from)?.ok_or(LoginError::WrongCode)
                };
                let action = Action::of_user(name, peer.address, "totp.enable");
                let codes = meta.audited(action, confirm, |_| "the code was not accepted".to_owned()).await;
                checked.recovery_codes = Some(codes.map_err(GatewayError::from)??);
            }
            SecondFactor::Code(_) => checked.lacks_code = identities.needs_second_factor(name),
            SecondFactor::Skip => {}
        }
        Ok(checked)
    }

    /// An unknown name is left out of the audit log, because it may be a mistyped password.
    pub async fn audit_failure(&self, user: &str, peer: Peer, action: &str, error: &str) {
        let action = match self.gateway().identities.directory.now().has_user(user) {
            true => Action::of_user(user, peer.address, action),
            false => {
                Action::new(AuditClass::Anonymous, "anonymous", peer.address.ip().to_canonical(), action)
            }
        };
        self.gateway().meta().audit_failed_login(action, peer.address, error).await;
    }

    /// Hashes a new password of a user.
    pub async fn hash_password(&self, password: String) -> Result<String> {
        // The permit moves into the task, which goes on even if the caller disconnects.
        let permit = self.password_hashes().clone().acquire_owned().await;
        let hash = move || {
            let _permit = permit;
            devices::hash(&password)
        };
        Ok(tokio::task::spawn_blocking(hash).await.map_err(|_| EngineError::ShuttingDown)??)
    }
}
