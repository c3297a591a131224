//! The settings of the mail server, and the state of the mail queue.

use crate::{Admin, AdminError};
use holdfast_gateway_identity::current;
use holdfast_gateway_inbox::mail::{
    self, BUNDLE_SECONDS_DEFAULT, OAuth, QueueStatus, SCOPE_DEFAULT, Security, Settings,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// Shorter than the time limit of a request, so that the error names the mail server.
const TEST_TIMEOUT: Duration = Duration::from_secs(25);

/// How the connection to the mail server is protected. `starttls` never falls back to plain text.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MailSecurity {
    #[default]
    StartTls,
    Tls,
    None,
}

/// OAuth's client credentials grant, as Microsoft 365 needs it.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MailOAuth {
    pub token_url: String,
    pub client_id: String,
    /// Default: `https://outlook.office365.com/.default`.
    pub scope: Option<String>,
}

/// New mail settings.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MailOrder {
    pub host: String,
    /// Default: 587 for `starttls`, 465 for `tls` and 25 for `none`.
    pub port: Option<u16>,
    #[serde(default)]
    pub security: MailSecurity,
    pub username: Option<String>,
    /// If it is left out, the stored password is kept. Host, port, user name, CA and token URL must then stay the same.
    pub password: Option<String>,
    /// Signs in with a token. `username` is then the mailbox, and `password` the client secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oauth: Option<MailOAuth>,
    /// The only certificates to trust, as PEM. Default: the host's CAs.
    pub ca_pem: Option<String>,
    /// `ADDRESS` or `NAME <ADDRESS>`.
    pub from: String,
    /// The address of the web app, with which every link in a mail begins.
    pub web_url: String,
    /// How long notifications for one person are collected for one mail. Default: 60.
    pub bundle_seconds: Option<u64>,
}

#[derive(Serialize, ToSchema)]
pub struct MailSettingsShown {
    pub host: String,
    pub port: u16,
    pub security: MailSecurity,
    pub username: Option<String>,
    pub has_password: bool,
    pub oauth: Option<MailOAuth>,
    pub ca_pem: Option<String>,
    pub from: String,
    pub web_url: String,
    pub bundle_seconds: u64,
}

#[derive(Serialize, ToSchema)]
pub struct MailQueueShown {
    /// Queued mails, counted up to 1,000.
    pub waiting: u64,
    /// When the oldest of these was queued.
    pub oldest_ms: Option<u64>,
    /// The latest failure. It stays after a later success.
    pub last_error: Option<String>,
    pub last_error_ms: Option<u64>,
    pub last_sent_ms: Option<u64>,
    /// Mails that were given up, because the server refused them.
    pub failed: u64,
}

#[derive(Serialize, ToSchema)]
pub struct MailShown {
    /// Null if no mail server is set up.
    pub settings: Option<MailSettingsShown>,
    pub queue: MailQueueShown,
    /// The administrators who get health mail once a mail server is set up: they have an address, and have not turned it off.
    pub alert_recipients: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MailTest {
    /// The recipient's address.
    pub to: String,
}

impl From<Settings> for MailSettingsShown {
    fn from(settings: Settings) -> Self {
        Self {
            host: settings.host,
            port: settings.port,
            security: match settings.security {
                Security::StartTls => MailSecurity::StartTls,
                Security::Tls => MailSecurity::Tls,
                Security::None => MailSecurity::None,
            },
            username: settings.username,
            has_password: settings.password.is_some(),
            oauth: settings.oauth.map(|OAuth { token_url, client_id, scope }| MailOAuth {
                token_url,
                client_id,
                scope: Some(scope),
            }),
            ca_pem: settings.ca_pem,
            from: settings.from,
            web_url: settings.web_url,
            bundle_seconds: settings.bundle_seconds,
        }
    }
}

impl MailOrder {
    /// The settings to store. The stored password is never sent to another server, or over a weaker connection.
    fn into_settings(self, stored: Option<Settings>) -> Result<Settings, AdminError> {
        let (security, usual_port) = match self.security {
            MailSecurity::StartTls => (Security::StartTls, 587),
            MailSecurity::Tls => (Security::Tls, 465),
            MailSecurity::None => (Security::None, 25),
        };
        let filled = |text: Option<String>| text.filter(|text| !text.is_empty());
        let mut new = Settings {
            host: self.host,
            port: self.port.unwrap_or(usual_port),
            security,
            username: filled(self.username),
            password: filled(self.password),
            oauth: self.oauth.map(|oauth| OAuth {
                token_url: oauth.token_url.trim().to_owned(),
                client_id: oauth.client_id.trim().to_owned(),
                scope: filled(oauth.scope).unwrap_or_else(|| SCOPE_DEFAULT.to_owned()),
            }),
            ca_pem: filled(self.ca_pem),
            from: self.from,
            web_url: self.web_url,
            bundle_seconds: self.bundle_seconds.unwrap_or(BUNDLE_SECONDS_DEFAULT),
        };
        if new.username.is_some()
            && new.password.is_none()
            && let Some(old) = stored.filter(|old| old.password.is_some())
        {
            let token_url =
                |settings: &Settings| settings.oauth.as_ref().map(|oauth| oauth.token_url.clone());
            let is_same_account = (&old.host, old.port, &old.username, token_url(&old))
                == (&new.host, new.port, &new.username, token_url(&new));
            if !is_same_account || new.security == Security::None || old.ca_pem != new.ca_pem {
                return Err(AdminError::invalid(
                    "enter the password again: the stored one is kept only with TLS, and while the host, the port, \
                     the user name, the CA certificate and the token URL stay the same",
                ));
            }
            new.password = old.password;
        }
        Ok(new)
    }
}

pub(crate) fn not_set_up() -> AdminError {
    AdminError::invalid("no mail server is set up: set one up in the console, or run \"holdfast mail set\"")
}

impl Admin {
    /// The mail settings without the password, and the state of the queue.
    pub async fn mail(&self) -> Result<MailShown, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        let settings = mail::settings(&identities).map(MailSettingsShown::from);
        let mut alert_recipients = Vec::new();
        for (user, _) in mail::administrator_addresses(&identities) {
            if holdfast_gateway_inbox::preferences(&meta, &user).await?.health.mail {
                alert_recipients.push(user);
            }
        }
        let QueueStatus { waiting, oldest_ms, last_error, last_error_ms, last_sent_ms, failed } =
            mail::status(&meta).await?;
        let queue = MailQueueShown { waiting, oldest_ms, last_error, last_error_ms, last_sent_ms, failed };
        Ok(MailShown { settings, queue, alert_recipients })
    }

    /// Replaces the mail settings.
    pub async fn set_mail(&self, order: MailOrder) -> Result<MailShown, AdminError> {
        let meta = self.metadata();
        let stored = mail::settings(&*current(&meta).await?);
        mail::set_settings(&meta, Some(order.into_settings(stored)?)).await?;
        self.mail().await
    }

    /// Removes the mail settings. Queued mail waits for new ones.
    pub async fn disable_mail(&self) -> Result<(), AdminError> {
        Ok(mail::set_settings(&self.metadata(), None).await?)
    }

    /// Sends a test message from this host, without the queue.
    pub async fn test_mail(&self, test: MailTest) -> Result<(), AdminError> {
        let meta = self.metadata();
        let settings = mail::settings(&*current(&meta).await?).ok_or_else(not_set_up)?;
        let to = mail::check_address(&test.to)?;
        match tokio::time::timeout(TEST_TIMEOUT, mail::send_test(&settings, &to)).await {
            Ok(sent) => Ok(sent?),
            Err(_) => Err(AdminError::invalid(format!(
                "the mail server did not answer within {} seconds: check its host, port and kind of TLS",
                TEST_TIMEOUT.as_secs()
            ))),
        }
    }
}
