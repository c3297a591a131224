//! Signing in through OpenID Connect or a directory.

use crate::{Files, LoginError, create_first_space};
use async_recursion::async_recursion as boxed;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_identity::{
    User,
    sign_on::{self, Barred, Ldap, Oidc, Profile},
};
use holdfast_gateway_signon::{ProviderError, code_flow::Attempt, ldap};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::audit_log::Action;

/// Sign-ins that wait for the directory at once, on one gateway.
pub(crate) const DIRECTORY_LOGINS_AT_ONCE: usize = 8;

/// Why a sign-in through OpenID Connect has failed. The audit log has the details.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SsoError {
    /// The provider is down, or its settings are wrong.
    Unavailable,
    /// The provider has refused the person, or its token is not valid.
    Denied,
    /// The sign-in took too long, or was started in another browser.
    Expired,
    Disabled,
    Unmapped,
}

/// What the provider sends the browser back with.
pub struct Callback<'a> {
    /// From [`Files::start_sso`], as the browser has kept it.
    pub attempt: Option<&'a str>,
    pub state: &'a str,
    pub code: Option<&'a str>,
}

impl Files {
    /// The name of the OpenID Connect provider, if there is one.
    pub fn sso_label(&self) -> Option<String> {
        self.gateway().identities.directory.now().sign_on.oidc.as_ref().map(|oidc| oidc.label.clone())
    }

    async fn oidc_settings(&self) -> Result<Oidc, SsoError> {
        self.gateway().refresh_identities().await.map_err(|_| SsoError::Unavailable)?;
        self.gateway().identities.directory.now().sign_on.oidc.clone().ok_or(SsoError::Unavailable)
    }

    /// The provider's URL for the browser, and a secret that the browser must bring back.
    ///
    /// # Errors
    /// If no provider is set up, or it cannot be reached.
    #[boxed]
    pub async fn start_sso(&self, peer: Peer) -> Result<(String, String), SsoError> {
        let attempt = Attempt::random();
        match attempt.authorization_url(&self.oidc_settings().await?).await {
            Ok(url) => Ok((url, attempt.secret)),
            Err(error) => Err(self.provider_failed(&error, peer).await),
        }
    }

    /// Returns the secret of a session for `browser`.
    ///
    /// # Errors
    /// See [`SsoError`].
    #[boxed]
    pub async fn finish_sso(
        &self,
        callback: &Callback<'_>,
        browser: &str,
        peer: Peer,
    ) -> Result<String, SsoError> {
        let attempt = callback.attempt.map(|secret| Attempt { secret: secret.to_owned() });
        let attempt = attempt.filter(|attempt| attempt.state() == callback.state).ok_or(SsoError::Expired)?;
        let code = callback.code.ok_or(SsoError::Denied)?;
        let profile = match attempt.finish(&self.oidc_settings().await?, &self.0.providers, code).await {
            Ok(profile) => profile,
            Err(error) => return Err(self.provider_failed(&error, peer).await),
        };
        let user = match self.provision(&profile, peer).await.map_err(|_| SsoError::Unavailable)? {
            Ok(user) => user,
            Err(Barred::Disabled) => return Err(SsoError::Disabled),
            Err(Barred::Unmapped) => return Err(SsoError::Unmapped),
        };
        self.start_session(&user, browser, peer).await.map_err(|_| SsoError::Unavailable)
    }

    pub(crate) async fn check_with_directory(
        &self,
        settings: &Ldap,
        name: &str,
        password: &str,
        peer: Peer,
    ) -> Result<User, LoginError> {
        let refuse = |kind, text: &str| Err(GatewayError::new(kind, text).into());
        let profile = match ldap::authenticate(settings, name, password).await {
            Ok(profile) => profile,
            Err(ProviderError::Rejected(_) | ProviderError::Expired) => return Err(LoginError::Wrong),
            Err(error @ ProviderError::Unavailable(_)) => {
                self.provider_failed(&error, peer).await;
                return refuse(
                    ErrorKind::Busy,
                    "the LDAP directory is unavailable: try again later, or tell your administrator",
                );
            }
        };
        match self.provision(&profile, peer).await? {
            Ok(user) => Ok(user),
            Err(Barred::Disabled) => {
                refuse(ErrorKind::Denied, "your account is disabled here: ask your administrator")
            }
            Err(Barred::Unmapped) => refuse(
                ErrorKind::Denied,
                "none of your groups has access to this server: ask your administrator",
            ),
        }
    }

    async fn provider_failed(&self, error: &ProviderError, peer: Peer) -> SsoError {
        self.audit_failure("", peer, "sso.login", &error.to_string()).await;
        match error {
            ProviderError::Unavailable(_) => SsoError::Unavailable,
            ProviderError::Expired => SsoError::Expired,
            ProviderError::Rejected(_) => SsoError::Denied,
        }
    }

    async fn provision(&self, profile: &Profile, peer: Peer) -> Result<Result<User, Barred>> {
        let (meta, external) = (self.gateway().meta(), &profile.external);
        let action = Action::new(
            AuditClass::User,
            format!("sso:{}", profile.name),
            peer.address.ip().to_canonical(),
            "sso.login",
        );
        let action = action.with("issuer", &external.issuer).with("subject", &external.subject);
        let provisioned =
            meta.audited(action, sign_on::provision(meta, profile, unix_ms()), ToString::to_string).await??;
        match &provisioned {
            Ok((user, true)) => create_first_space(meta, &user.name).await,
            Ok((_, false)) => {}
            Err(Barred::Disabled) => {
                self.audit_failure(&profile.name, peer, "web.login", "the user is disabled").await
            }
            Err(Barred::Unmapped) => {
                self.audit_failure(&profile.name, peer, "web.login", "no mapping matches").await
            }
        }
        Ok(provisioned.map(|(user, _)| user))
    }
}
