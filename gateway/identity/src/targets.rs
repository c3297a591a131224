//! Outside systems that an operator has registered: webhooks and brokers for events, and remote clusters for replication.

mod broker;

pub use broker::{BrokerAddress, BrokerKind, Sasl};
use serde::{Deserialize, Serialize};

/// A webhook of operators', as the metadata keeps it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub name: String,
    pub url: String,
    /// A webhook's bearer token, or a broker's password or token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
}

impl Webhook {
    /// Where its record is among the identities.
    pub fn path(name: &str) -> String {
        format!("webhook/{name}")
    }
}

/// Another cluster, as operators made it known.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remote {
    pub name: String,
    /// Where its S3 is.
    pub url: String,
    pub region: String,
    pub access_key: String,
    pub secret_key: String,
    /// The users whose buckets may be copied there, beside the system's owner.
    #[serde(default)]
    pub users: Vec<String>,
}

impl Remote {
    /// Where its record is among the identities.
    pub fn path(name: &str) -> String {
        format!("remote/{name}")
    }

    /// Whether buckets of this owner may be copied there; the system's owner has no name.
    pub fn serves(&self, owner: &str) -> bool {
        owner.is_empty() || self.users.iter().any(|user| user == owner)
    }
}
