//! Signing in, and what a person manages in their own account: passwords, two-step verification, devices and keys.

mod account;
mod external_login;
mod login;
mod login_flow;
mod login_limits;
mod pairing;
mod two_step;

pub use account::{AccessKeyInfo, Credential, CredentialKind, credentials_of};
pub use external_login::{Callback, SsoError};
pub use login::{LoginError, SESSION_SECONDS, SignIn};
pub use login_flow::{AppLogin, LoginFlow, LoginFlowTokens};
pub use pairing::{PairedDevice, PairingProof};
pub use two_step::TwoStep;

use futures::future::BoxFuture;
use holdfast_core::seats::Seats;
use holdfast_gateway_bucket::{ErrorKind, Gateway, GatewayError, Result};
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::records::Via;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Password hashes that are computed at once. Each takes much memory, and guessing should be slow.
const PASSWORD_HASHES_AT_ONCE: usize = 2;

/// A user whom a front end has authenticated.
#[derive(Debug, Clone)]
pub struct Caller {
    pub user: String,
    /// The id of the sync device, browser session or app password that the user calls with. Revoking it ends the caller's access.
    pub device: Option<String>,
    pub peer: Peer,
    /// The front end, as the file log names it.
    pub via: Via,
}

/// Runs when a sign-in through an identity provider has created a user.
pub type OnNewUser = Box<dyn Fn(Caller) -> BoxFuture<'static, ()> + Send + Sync>;

/// The account service of one gateway. Cheap to clone.
#[derive(Clone)]
pub struct Accounts(Arc<Inner>);

struct Inner {
    gateway: Gateway,
    on_new_user: OnNewUser,
    password_hashes: Arc<Semaphore>,
    /// Login attempts in progress, by client address.
    logins: Seats<std::net::IpAddr>,
    directory_logins: Arc<Semaphore>,
    providers: holdfast_gateway_signon::tokens::Providers,
}

impl Accounts {
    pub fn new(gateway: Gateway, on_new_user: OnNewUser) -> Self {
        Self(Arc::new(Inner {
            gateway,
            on_new_user,
            password_hashes: Arc::new(Semaphore::new(PASSWORD_HASHES_AT_ONCE)),
            logins: Seats::new(login::ATTEMPTS_PER_ADDRESS),
            directory_logins: Arc::new(Semaphore::new(external_login::DIRECTORY_LOGINS_AT_ONCE)),
            providers: Default::default(),
        }))
    }

    fn gateway(&self) -> &Gateway {
        &self.0.gateway
    }

    /// Limits concurrent password hashing. Hold a permit while hashing or checking a user's password.
    pub fn password_hashes(&self) -> &Arc<Semaphore> {
        &self.0.password_hashes
    }

    /// The caller's identity, as of now.
    ///
    /// # Errors
    /// If the user is disabled or the device was revoked.
    pub async fn identify(&self, caller: &Caller) -> Result<Who> {
        self.gateway().refresh_identities().await?;
        self.cached_identity(caller)
    }

    /// The caller's identity, as of the last lookup.
    ///
    /// # Errors
    /// If the user is disabled or the device was revoked.
    pub fn cached_identity(&self, caller: &Caller) -> Result<Who> {
        let identities = self.gateway().identities.directory.now();
        let is_paired = |device: &String| identities.device_name(&caller.user, device, unix_ms()).is_some();
        let principal = match caller.via {
            Via::Link => identities.link_principal(&caller.user),
            Via::Web | Via::WebDav | Via::Sync => identities.principal(&caller.user),
        };
        match principal.filter(|_| caller.device.as_ref().is_none_or(is_paired)) {
            Some(principal) => Ok(Who::User(principal)),
            None => fail(
                ErrorKind::Unauthenticated,
                holdfast_gateway_identity::sign_on::status::suspension(&identities, &caller.user, unix_ms())
                    .unwrap_or("this device was revoked, or its user disabled: sign in again, or ask an administrator"),
            ),
        }
    }
}

fn fail<T>(kind: ErrorKind, message: impl Into<String>) -> Result<T> {
    Err(GatewayError::new(kind, message))
}
