//! The credentials of a device.

use holdfast_client_engine::error::{Error, Result};
use holdfast_client_link::Fingerprint;
use serde::{Deserialize, Serialize};

/// Whom this device belongs to.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// HOST:PORT
    pub server: String,
    pub user: String,
    /// What people call the device: conflicted copies have it in their names.
    pub name: String,
    pub device: String,
    secret: String,
    fingerprint: String,
    /// The URL of the web app, if the user logged in with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub web: Option<String>,
}

impl Account {
    pub fn new(
        server: &str,
        user: &str,
        name: &str,
        device: String,
        secret: &[u8],
        shown: Fingerprint,
    ) -> Self {
        Self {
            server: server.to_owned(),
            user: user.to_owned(),
            name: name.to_owned(),
            device,
            secret: hex::encode(secret),
            fingerprint: shown.to_string(),
            web: None,
        }
    }

    /// The account without its key, as it is remembered after logging out.
    pub fn without_secret(self) -> Self {
        Self { secret: String::new(), ..self }
    }

    pub fn has_secret(&self) -> bool {
        !self.secret.is_empty()
    }

    /// # Errors
    /// Where the file was damaged.
    pub fn secret(&self) -> Result<Vec<u8>> {
        hex::decode(&self.secret).map_err(|_| Error::Damaged("account.json".to_owned()))
    }

    /// # Errors
    /// Where the file was damaged.
    pub fn fingerprint(&self) -> Result<Fingerprint> {
        Ok(self.fingerprint.parse()?)
    }
}
