//! The settings of the mail server. They are an identity record.

use super::{OAuth, outbox::wake_sender};
use crate::invalid;
use holdfast_boxed::boxed;
use holdfast_gateway_common::outbound::tls_config;
use holdfast_gateway_identity::{
    Identities, IdentityError, address,
    attached::{require_available, to_text},
    change::change,
    revocation::require_version,
    sign_on::is_private_channel,
};
use holdfast_meta_raft_machine::cluster_version::TEAMS;
use holdfast_meta_raft_server::Meta;
use lettre::{Address, message::Mailbox};
use serde::{Deserialize, Serialize};
use std::{fmt, net::IpAddr};
use url::{Host, Url};

const RECORD: &str = "mail";

pub const BUNDLE_SECONDS_DEFAULT: u64 = 60;

/// One day. A larger number is a mistake in the unit.
const BUNDLE_SECONDS_MAX: u64 = 24 * 3600;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Security {
    /// The connection must be upgraded to TLS. There is no fallback to plain text.
    #[default]
    StartTls,
    Tls,
    None,
}

/// The serialized form holds the password, so it must not be sent to a client.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub host: String,
    pub port: u16,
    pub security: Security,
    pub username: Option<String>,
    /// With `oauth`, the client secret.
    pub password: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oauth: Option<OAuth>,
    /// The only certificates to trust. With `None`, the host's CAs are trusted.
    pub ca_pem: Option<String>,
    /// `ADDRESS` or `NAME <ADDRESS>`.
    pub from: String,
    /// The address of the web app, which every link in a mail begins with.
    pub web_url: String,
    /// How long notifications for one person are collected for one mail.
    pub bundle_seconds: u64,
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings").field("host", &self.host).field("port", &self.port).finish_non_exhaustive()
    }
}

impl Settings {
    pub(super) fn sender(&self) -> Result<Mailbox, IdentityError> {
        match self.from.parse::<Mailbox>() {
            Ok(mailbox)
                if !self.from.contains(char::is_control) && check_address(mailbox.email.as_ref()).is_ok() =>
            {
                Ok(mailbox)
            }
            Ok(_) | Err(_) => {
                invalid("the sender must look like files@example.org or Holdfast <files@example.org>")
            }
        }
    }

    /// The settings with `web_url` in its normal form, without a slash at its end.
    fn checked(mut self) -> Result<Self, IdentityError> {
        if self.host.parse::<IpAddr>().is_err() && !matches!(Host::parse(&self.host), Ok(Host::Domain(_))) {
            return invalid(
                "the mail server must be a host name or an IP address, without a scheme or a port",
            );
        }
        if self.port == 0 {
            return invalid(
                "the mail server's port must be from 1 to 65535: usually 587 for STARTTLS or 465 for TLS",
            );
        }
        if self.username.is_some() != self.password.is_some() {
            return invalid("give both a user name and a password for the mail server, or neither");
        }
        if self.security == Security::None && self.username.is_some() {
            return invalid(
                "a password is never sent without TLS: choose starttls or tls, or remove the credentials",
            );
        }
        if let Some(oauth) = &self.oauth {
            if self.username.is_none() || oauth.client_id.is_empty() {
                return invalid(
                    "OAuth needs the mailbox as the user name, a client ID, and the client secret as the password",
                );
            }
            if !is_private_channel(&oauth.token_url) {
                return invalid("the OAuth token URL must begin with https://");
            }
        }
        if !(1..=BUNDLE_SECONDS_MAX).contains(&self.bundle_seconds) {
            return invalid(format!(
                "the time for bundling notifications must be from 1 to {BUNDLE_SECONDS_MAX} seconds"
            ));
        }
        self.sender()?;
        let is_plain = |url: &Url| {
            matches!(url.scheme(), "http" | "https")
                && url.username().is_empty()
                && url.password().or(url.query()).or(url.fragment()).is_none()
        };
        let Some(url) = Url::parse(&self.web_url).ok().filter(is_plain) else {
            return invalid(
                "the web address must look like https://files.example.org, without credentials or a query",
            );
        };
        self.web_url = url.as_str().trim_end_matches('/').to_owned();
        Ok(self)
    }
}

/// `None` if no mail server is set up.
pub fn settings(identities: &Identities) -> Option<Settings> {
    identities.records.parse(RECORD)
}

/// Stores the settings, or with `None` turns mail off. Mail that is already queued waits for new settings.
///
/// # Errors
/// If a setting is not valid, or during a rolling upgrade.
#[boxed]
pub async fn set_settings(meta: &Meta, settings: Option<Settings>) -> Result<(), IdentityError> {
    let settings = settings.map(Settings::checked).transpose()?;
    if let Some(ca) = settings.as_ref().and_then(|settings| settings.ca_pem.as_deref())
        && (ca.is_empty() || tls_config(ca).await.is_err())
    {
        return invalid("the mail server's CA certificate must be in PEM format");
    }
    require_available(meta).await?;
    // An older gateway would send the client secret to the mail server.
    if settings.as_ref().is_some_and(|settings| settings.oauth.is_some()) {
        require_version(meta, TEAMS).await?;
    }
    let text = settings.as_ref().map(to_text).transpose()?;
    change(meta, |records| {
        match &text {
            Some(text) => records.insert(RECORD.to_owned(), text.clone()),
            None => drop(records.remove(RECORD)),
        }
        Ok::<(), IdentityError>(())
    })
    .await?;
    wake_sender(meta);
    Ok(())
}

/// One mail address, without spaces around it.
///
/// # Errors
/// If it is anything else. Quoted and non-ASCII addresses are refused, because many servers do not deliver them.
pub fn check_address(address: &str) -> Result<String, IdentityError> {
    let address = address.trim();
    if !address::is_plain(address) || address.parse::<Address>().is_err() {
        return invalid(
            "the email address is not valid: give one address in ASCII, such as name@example.org",
        );
    }
    Ok(address.to_owned())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::mail) fn example() -> Settings {
        Settings {
            host: "mail.example.org".to_owned(),
            port: 587,
            security: Security::StartTls,
            username: Some("files".to_owned()),
            password: Some("hunter2".to_owned()),
            oauth: None,
            ca_pem: None,
            from: "Holdfast <files@example.org>".to_owned(),
            web_url: "https://example.org/app".to_owned(),
            bundle_seconds: 60,
        }
    }

    #[test]
    fn unsafe_and_malformed_settings_are_refused() {
        let with_slash = Settings { web_url: "https://example.org/app/".to_owned(), ..example() };
        assert_eq!(with_slash.checked().expect("valid settings"), example());
        assert!(!format!("{:?}", example()).contains("hunter2"));
        for (settings, cause) in [
            (Settings { security: Security::None, ..example() }, "without TLS"),
            (Settings { password: None, ..example() }, "both"),
            (Settings { host: "mail.example.org:25".to_owned(), ..example() }, "host name"),
            (Settings { port: 0, ..example() }, "port"),
            (Settings { bundle_seconds: 0, ..example() }, "bundling"),
            (Settings { from: "a@example.org\r\nBcc: b@example.org".to_owned(), ..example() }, "sender"),
            (Settings { web_url: "javascript:x".to_owned(), ..example() }, "web address"),
            (Settings { web_url: "https://example.org/?a".to_owned(), ..example() }, "web address"),
        ] {
            let error = settings.checked().expect_err(cause).to_string();
            assert!(error.contains(cause), "{error}");
        }
    }

    #[test]
    fn an_address_is_exactly_one_address() {
        assert_eq!(check_address(" a+b@example.org ").expect("an address"), "a+b@example.org");
        for address in
            ["", "a", "a@", "a@example.org,b@example.org", "A <a@example.org>", "a@example.org\nBcc: b"]
        {
            assert!(check_address(address).is_err(), "{address}");
        }
    }
}
