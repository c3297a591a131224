//! Resolves access keys and session tokens to the caller that they belong to.

use crate::{
    Credentials, Directory, Who,
    keyring::Keyring,
    session::{self, BadToken},
};
use holdfast_boxed::boxed;
use holdfast_gateway_common::{clock::unix_ms, meter::Meter};
use holdfast_meta_raft_server::{Meta, MetaError};
use s3s::auth::SecretKey;
use std::sync::Arc;

/// Why a correctly signed request belongs to no caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthenticationError {
    /// The access key was removed or disabled.
    UnknownKey,
    /// The session token is missing, malformed, or sent with a permanent key.
    InvalidToken,
    ExpiredToken,
}

/// The users and keys of a cluster, as one gateway caches them. Cheap to clone.
#[derive(Clone)]
pub struct Authenticator {
    pub directory: Arc<Directory>,
    pub keyring: Arc<Keyring>,
}

impl Authenticator {
    /// Reads identities from `meta`. `owner` is the key pair of the system's owner.
    pub fn new(meta: &Meta, owner: Credentials) -> Self {
        let directory = Arc::new(Directory::new(meta.clone(), owner));
        let keyring = Arc::new(Keyring::new(meta.clone(), directory.clone()));
        Self { directory, keyring }
    }

    /// The secret of a valid access key or session key.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn secret_of(&self, access: &str) -> Result<Option<SecretKey>, MetaError> {
        if access.starts_with(session::PREFIX) {
            return Ok(session::secret_of(&self.keyring, access).await.map(SecretKey::from));
        }
        self.directory.secret_of(access).await
    }

    /// The holder of a key whose signature was just verified.
    ///
    /// # Errors
    /// If the key is no longer valid, or its session has ended.
    #[boxed]
    pub async fn identify(
        &self,
        access: &str,
        secret: &SecretKey,
        token: Option<&str>,
    ) -> Result<Who, AuthenticationError> {
        let who = match (access.starts_with(session::PREFIX), token.filter(|token| !token.is_empty())) {
            (false, None) => self.directory.holder(access, secret).ok_or(AuthenticationError::UnknownKey),
            (false, Some(_)) | (true, None) => Err(AuthenticationError::InvalidToken),
            (true, Some(token)) => {
                let resolved =
                    session::resolve(&self.keyring, &self.directory, access, token, unix_ms()).await;
                resolved.map_err(|bad| match bad {
                    BadToken::Invalid => AuthenticationError::InvalidToken,
                    BadToken::Expired => AuthenticationError::ExpiredToken,
                })
            }
        }?;
        Meter::note(|facts| {
            if facts.user.is_empty() {
                (facts.user, facts.access_key) = (who.label(), access.to_owned());
            }
        });
        Ok(who)
    }
}
