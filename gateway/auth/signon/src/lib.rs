//! Clients of identity providers: OpenID Connect and LDAP. Also the SCIM service that providers call.

pub mod code_flow;
pub mod ldap;
pub mod scim;
pub mod tokens;

use thiserror::Error;

/// A failed sign-in at a provider. The texts are for administrators, and hold no secret.
#[derive(Debug, Clone, Error)]
pub enum ProviderError {
    /// It cannot be reached, or the settings are wrong.
    #[error("{0}")]
    Unavailable(String),
    #[error("the token has expired")]
    Expired,
    /// The token or the password is not valid.
    #[error("{0}")]
    Rejected(String),
}
