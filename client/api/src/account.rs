//! The credentials of a device.

use holdfast_client_engine::error::{Error, Result};
use holdfast_client_link::{ClientCertificate, Connection, Fingerprint, Proxy, Route, Transport};
use serde::{Deserialize, Serialize};
use std::{
    path::PathBuf,
    sync::{Mutex, PoisonError},
};

/// Whether this process's last connection went through the web port. It is newer than what the login has stored.
static NEEDED_WEB: Mutex<Option<bool>> = Mutex::new(None);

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
    /// The value of `--proxy`, which may hold a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    proxy: Option<String>,
    /// The files of `--client-cert` and `--client-key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client_certificate: Option<(PathBuf, PathBuf)>,
    /// The login went through the web port.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    needed_web: bool,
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
            proxy: None,
            client_certificate: None,
            needed_web: false,
        }
    }

    /// Remembers how the login reached the server.
    pub(crate) fn reached_by(self, route: &Route, transport: Transport) -> Self {
        Self { web: route.web.clone(), needed_web: transport == Transport::Web, ..self }
            .with_proxy(&route.proxy)
            .with_certificate(route.certificate.clone())
    }

    pub fn with_certificate(self, certificate: Option<ClientCertificate>) -> Self {
        Self { client_certificate: certificate.map(|files| (files.certificate, files.key)), ..self }
    }

    pub fn certificate(&self) -> Option<ClientCertificate> {
        self.client_certificate.clone().map(|(certificate, key)| ClientCertificate { certificate, key })
    }

    pub fn with_proxy(self, proxy: &Proxy) -> Self {
        Self { proxy: proxy.to_stored(), ..self }
    }

    /// # Errors
    /// If the file was damaged.
    pub fn proxy(&self) -> Result<Proxy> {
        let stored = self.proxy.as_deref().map_or(Ok(Proxy::Auto), str::parse::<Proxy>);
        stored.map_err(|_| Error::Damaged("the proxy in account.json".to_owned()))
    }

    /// Connects to the account's server, without signing in.
    pub(crate) async fn connect(&self, by: Option<Transport>) -> Result<Connection> {
        let needed_web = NEEDED_WEB.lock().unwrap_or_else(PoisonError::into_inner).unwrap_or(self.needed_web);
        let route = Route {
            address: self.server.clone(),
            web: self.web.clone(),
            proxy: self.proxy()?,
            certificate: self.certificate(),
            needed_web,
        };
        let known = self.fingerprint()?;
        let connection = route.connect(Some(known), by).await?;
        *NEEDED_WEB.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(connection.transport() == Transport::Web);
        Ok(connection)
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
