//! Signing in through OpenID Connect or a directory, and requests from the provider through SCIM.

use crate::{Accounts, Caller, LoginError, Via};
use holdfast_boxed::boxed;
use holdfast_core::seats::address_of;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::{
    User,
    sign_on::{self, Barred, External, Ldap, Oidc, Profile, scim_tokens},
};
use holdfast_gateway_signon::{ProviderError, code_flow::Attempt, ldap, scim, tokens::explanation};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::audit_log::Action;
use serde_json::Value;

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
    /// From [`Accounts::start_sso`], as the browser has kept it.
    pub attempt: Option<&'a str>,
    pub state: &'a str,
    pub code: Option<&'a str>,
    /// Why the provider sends no code.
    pub error: Option<&'a str>,
    pub error_description: Option<&'a str>,
}

impl Accounts {
    /// The name of the OpenID Connect provider, if there is one.
    pub fn sso_label(&self) -> Option<String> {
        self.gateway().identities.directory.now().sign_on.oidc.as_ref().map(|oidc| oidc.label.clone())
    }

    /// When a user's devices, keys and app passwords lapse, unless the user signs in again before.
    pub fn credentials_lapse_ms(&self, user: &str) -> Option<u64> {
        sign_on::status::lapses_at(&self.gateway().identities.directory.now(), user)
    }

    /// The name of the SCIM token with this secret.
    ///
    /// # Errors
    /// `Unauthenticated` if it is not a valid token.
    pub async fn authenticate_scim(&self, secret: &str, peer: Peer) -> Result<String> {
        self.gateway().refresh_identities().await?;
        let token = scim_tokens::authenticate(&self.gateway().identities.directory.now(), secret);
        if let Some(name) = token {
            return Ok(name);
        }
        let text = "the SCIM token is unknown or was revoked, or its creator is no longer an administrator";
        self.audit_failure("", peer, "scim.login", text).await;
        Err(GatewayError::new(ErrorKind::Unauthenticated, text))
    }

    /// Authenticates and serves a SCIM request for `target`, a path below the service's root with its query. Returns an
    /// HTTP status and a JSON body.
    ///
    /// # Errors
    /// See [`Self::authenticate_scim`].
    #[boxed]
    pub async fn serve_scim(
        &self,
        secret: &str,
        method: &str,
        target: &str,
        body: &[u8],
        peer: Peer,
    ) -> Result<(u16, Value)> {
        let actor = format!("scim:{}", self.authenticate_scim(secret, peer).await?);
        let service =
            scim::Service { meta: self.gateway().meta(), actor, source: peer.address.ip().to_canonical() };
        Ok(service.answer(method, target, body).await)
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
        match attempt.authorization_url(&self.oidc_settings().await?, &self.0.providers).await {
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
        let Some(code) = callback.code else {
            let cause = explanation(callback.error.unwrap_or("no code"), callback.error_description);
            let error = ProviderError::Rejected(format!("the provider answered: {cause}"));
            return Err(self.provider_failed(&error, peer).await);
        };
        // Anybody can make up a code, and each one is sent to the provider.
        let _seat = self.0.logins.take(address_of(peer.address)).ok_or(SsoError::Unavailable)?;
        let profile = match attempt.finish(&self.oidc_settings().await?, &self.0.providers, code).await {
            Ok(profile) => profile,
            Err(error) => return Err(self.provider_failed(&error, peer).await),
        };
        let user = match self.provision(&profile, peer).await.map_err(|_| SsoError::Unavailable)? {
            Ok(user) => user,
            Err(Barred::Disabled | Barred::Deprovisioned | Barred::NameTaken) => {
                return Err(SsoError::Disabled);
            }
            Err(Barred::Unmapped) => return Err(SsoError::Unmapped),
            Err(Barred::WrongDomain) => return Err(SsoError::Denied),
            Err(Barred::GroupsUnknown | Barred::NoDomainSet) => return Err(SsoError::Unavailable),
        };
        self.start_session(&user, browser, peer).await.map_err(|_| SsoError::Unavailable)
    }

    pub(crate) async fn check_with_directory(
        &self,
        settings: &Ldap,
        name: &str,
        known: Option<&External>,
        password: &str,
        peer: Peer,
    ) -> Result<User, LoginError> {
        let refuse = |kind, text: &str| Err(GatewayError::new(kind, text).into());
        let checked = match ldap::find(settings, name, known).await {
            Ok(candidate) => {
                // Many spellings lead to one entry. Names are counted without their spaces, so none equals this key.
                let limits =
                    self.login_limits(&format!("entry {}", candidate.dn()), address_of(peer.address));
                if let Some(wait) = limits.wait().await? {
                    return Err(LoginError::TooManyAttempts(wait));
                }
                let checked = candidate.authenticate(settings, name, password).await;
                if matches!(checked, Err(ProviderError::Rejected(_))) {
                    limits.count_account_failure().await?;
                }
                checked
            }
            Err(error) => Err(error),
        };
        let profile = match checked {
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
            Err(Barred::Disabled | Barred::Deprovisioned | Barred::NameTaken) => {
                refuse(ErrorKind::Denied, "your account is disabled here: ask your administrator")
            }
            Err(Barred::Unmapped | Barred::GroupsUnknown | Barred::WrongDomain | Barred::NoDomainSet) => {
                refuse(
                    ErrorKind::Denied,
                    "none of your groups has access to this server: ask your administrator",
                )
            }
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
        let action = action.with("issuer", &external.issuer).with("subject", external.readable_subject());
        let groups =
            profile.groups.as_ref().map_or_else(|| "(too many)".to_owned(), |groups| groups.join("; "));
        let action = action.with("groups", groups);
        let now_ms = meta.time().await?.latest_ms;
        let provisioned =
            meta.audited(action, sign_on::provision(meta, profile, now_ms), ToString::to_string).await??;
        match &provisioned {
            Ok((user, true)) => {
                let caller = Caller { user: user.name.clone(), device: None, peer, via: Via::Web };
                (self.0.on_new_user)(caller).await;
            }
            Ok((_, false)) => {}
            Err(barred) => self.audit_failure(&profile.name, peer, "web.login", barred.cause()).await,
        }
        Ok(provisioned.map(|(user, _)| user))
    }
}
