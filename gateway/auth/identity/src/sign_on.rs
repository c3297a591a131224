//! The sign-on settings, and the users that a provider vouches for.
//!
//! A user is bound to the provider's issuer and subject. Names and e-mail addresses never link to a user who has signed in.

pub mod access;
pub mod directory_check;
#[cfg(test)]
mod model_test;
pub(crate) mod names;
mod provision;
pub mod scim;
pub mod scim_tokens;
pub mod status;
#[cfg(test)]
mod tests;

pub use provision::{Barred, provision};

use crate::{
    Identities, IdentityError, Records,
    administrators::AdminRole,
    change::{change_indexed, invalid, require_upgrade, write},
    groups,
    revocation::require_version,
};
use access::Pending;
use holdfast_meta_raft_machine::cluster_version::CREDENTIAL_REVOCATION;
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use reqwest::Url;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

pub(crate) const RECORD: &str = "signon/settings";

/// The issuer of users from the directory. Their subjects are unique IDs, which stay when the directory's address changes.
pub const LDAP: &str = "ldap";

/// Where a provider sends the browser back to.
pub const CALLBACK_PATH: &str = "/api/v1/sso/callback";

/// The root of the SCIM service on the web port.
pub const SCIM_PATH: &str = "/scim/v2";

/// Limits how long a leaver keeps access, and asks everybody else for one sign-in a month.
const DEFAULT_CREDENTIAL_DAYS: u32 = 30;

/// A check makes up to three searches for each user.
const DEFAULT_CHECK_MINUTES: u32 = 15;

const GOOGLE: &str = "https://accounts.google.com";
const ENTRA: [&str; 2] = ["https://login.microsoftonline.com/", "https://sts.windows.net/"];

/// In `allowed_domains`: every account of the provider.
const ANY_DOMAIN: &str = "*";

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SignOn {
    /// Local users need one-time codes.
    pub require_totp: bool,
    pub oidc: Option<Oidc>,
    pub ldap: Option<Ldap>,
    pub mappings: Vec<Mapping>,
    /// Only users who match a mapping can sign in through a provider.
    pub require_mapping: bool,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Oidc {
    /// Shown on the sign-in button.
    pub label: String,
    pub issuer: String,
    pub client_id: String,
    /// Never returned. If it is missing and the issuer is unchanged, the stored one stays. Empty for a public client.
    pub client_secret: Option<String>,
    /// The web app's address. Register it with the provider, followed by /api/v1/sso/callback.
    pub web_url: String,
    /// Separated by spaces. Default: `openid profile email`.
    pub scopes: String,
    /// Default: `preferred_username`.
    pub username_claim: String,
    /// Default: `groups`. Dots lead into nested claims.
    pub groups_claim: String,
    /// The claim that identifies a person permanently. Default: `oid` for Entra ID, otherwise `sub`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub subject_claim: String,
    /// Only accounts of these domains can sign in: Google's `hd` claim, or else the verified e-mail address. `*` allows all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allowed_domains: Vec<String>,
    /// Devices, keys and app passwords lapse this many days after the user's last sign-in. 0: never. Default: 30.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credential_days: Option<u32>,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Ldap {
    /// `ldaps://HOST`, or `ldap://HOST` for StartTLS.
    pub url: String,
    /// PEM certificates to trust instead of the host's.
    pub ca: String,
    /// The account that searches. Empty for anonymous searches.
    pub bind_dn: String,
    /// Never returned. If it is missing and the URL and the CA are unchanged, the stored one stays.
    pub bind_password: Option<String>,
    pub base_dn: String,
    /// `{user}` stands for the name that was typed. Default: `(uid={user})`.
    pub user_filter: String,
    /// An attribute that never changes. Default: `entryUUID`.
    pub id_attribute: String,
    /// Where groups that list the user as `member`, `uniqueMember` or `memberUid` are searched. If it is empty, only `memberOf` counts.
    pub group_base_dn: String,
    /// Minutes between checks of all directory users. 0: never. Default: 15.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check_minutes: Option<u32>,
}

/// What the members of a provider's group get.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Mapping {
    /// A value of the groups claim, or the DN of a directory group.
    pub external: String,
    pub group: Option<String>,
    pub role: Option<AdminRole>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct External {
    pub issuer: String,
    pub subject: String,
}

impl External {
    /// The subject as the provider's own tools show it. A directory's IDs are stored in hexadecimal.
    pub fn readable_subject(&self) -> String {
        let id = hex::decode(&self.subject).ok().filter(|_| self.issuer == LDAP);
        id.and_then(|id| names::readable_id(&id)).unwrap_or_else(|| self.subject.clone())
    }
}

/// What a provider has said about a person who has just signed in.
pub struct Profile {
    pub external: External,
    /// The `sub` claim, if another claim is the subject. Users who were created under it are still found.
    pub former_subject: Option<String>,
    pub name: String,
    /// The user name claim, which is compared with SCIM's `userName`.
    pub login: Option<String>,
    /// The domain that the provider has verified for the account.
    pub domain: Option<String>,
    pub display_name: Option<String>,
    /// An e-mail address that the provider vouches for.
    pub address: Option<String>,
    /// `None` if the provider has left the groups out because there are too many.
    pub groups: Option<Vec<String>>,
}

impl SignOn {
    #[must_use]
    pub fn without_secrets(mut self) -> Self {
        self.oidc.iter_mut().for_each(|oidc| oidc.client_secret = None);
        self.ldap.iter_mut().for_each(|ldap| ldap.bind_password = None);
        self
    }

    /// Whether every Google account in the world would get a user.
    fn is_open_to_all(&self) -> bool {
        !self.require_mapping
            && self.oidc.as_ref().is_some_and(|oidc| oidc.is_google() && oidc.allowed_domains.is_empty())
    }

    /// Whether a field is set that gateways before [`CREDENTIAL_REVOCATION`] cannot read.
    fn has_newer_fields(&self) -> bool {
        let is_newer = |oidc: &Oidc| {
            !oidc.subject_claim.is_empty()
                || !oidc.allowed_domains.is_empty()
                || oidc.credential_days.is_some()
        };
        self.oidc.as_ref().is_some_and(is_newer)
            || self.ldap.as_ref().is_some_and(|ldap| ldap.check_minutes.is_some())
    }

    /// What an administrator should know before these settings replace `stored`.
    pub fn warnings(&self, stored: &Self) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some((new, old)) = self.oidc.as_ref().zip(stored.oidc.as_ref()) {
            if new.issuer != old.issuer {
                warnings.push("the issuer changes: everybody gets a new, empty user");
            } else if new.client_id != old.client_id {
                warnings.push(
                    "the client ID changes. Some providers, such as Entra ID, then change each person's `sub`: whoever has \
                     not signed in with a stable subject claim, such as `oid`, gets a new, empty user",
                );
            } else if old.identifying_claim() != "sub" && new.identifying_claim() != old.identifying_claim() {
                warnings
                    .push("the subject claim changes: whoever also has a new `sub` gets a new, empty user");
            }
        }
        if self
            .ldap
            .as_ref()
            .zip(stored.ldap.as_ref())
            .is_some_and(|(new, old)| new.id_attribute != old.id_attribute)
        {
            warnings.push("the ID attribute changes: every directory user gets a new, empty user");
        }
        warnings.into_iter().map(str::to_owned).collect()
    }

    /// Fills in defaults and stored secrets, and checks the result.
    ///
    /// # Errors
    /// With the field that is wrong, and its fix.
    pub fn complete(mut self, stored: &Identities) -> Result<Self, IdentityError> {
        self.oidc.iter_mut().try_for_each(|oidc| oidc.complete(stored.sign_on.oidc.as_ref()))?;
        self.ldap.iter_mut().try_for_each(|ldap| ldap.complete(stored.sign_on.ldap.as_ref()))?;
        if self.is_open_to_all() {
            return invalid(
                "every Google account could sign in: set allowed_domains to your organization's domain, or to * if the \
                 Google app is internal",
            );
        }
        for mapping in &mut self.mappings {
            fill(&mut mapping.external, "");
            if mapping.external.is_empty() {
                return invalid("each mapping needs the name of a provider's group");
            }
            if let Some(group) =
                mapping.group.as_ref().filter(|group| !groups::exists(&stored.records, group))
            {
                return invalid(format!("there is no group {group}: create it before you map to it"));
            }
        }
        Ok(self)
    }
}

fn fill(field: &mut String, default: &str) {
    *field = Some(field.trim()).filter(|text| !text.is_empty()).unwrap_or(default).to_owned();
}

/// Whether secrets can be sent to a URL.
pub fn is_private_channel(url: &str) -> bool {
    let is_local = |url: &Url| matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"));
    Url::parse(url).is_ok_and(|url| url.scheme() == "https" || (url.scheme() == "http" && is_local(&url)))
}

impl Oidc {
    pub fn scim_url(&self) -> String {
        format!("{}{SCIM_PATH}", self.web_url)
    }

    pub fn is_google(&self) -> bool {
        self.issuer == GOOGLE
    }

    pub fn is_entra(&self) -> bool {
        ENTRA.iter().any(|prefix| self.issuer.starts_with(prefix))
    }

    /// The claim that identifies a person. Entra ID's `sub` differs for each client ID, and its `oid` does not.
    pub fn identifying_claim(&self) -> &str {
        match self.subject_claim.as_str() {
            "" if self.is_entra() => "oid",
            "" => "sub",
            claim => claim,
        }
    }

    fn allows_domain(&self, domain: Option<&str>) -> bool {
        let matches = |allowed: &String| {
            allowed == ANY_DOMAIN || domain.is_some_and(|domain| domain.eq_ignore_ascii_case(allowed))
        };
        self.allowed_domains.is_empty() || self.allowed_domains.iter().any(matches)
    }

    /// How long a sign-in keeps the user's credentials valid. `None` if they never lapse.
    fn credential_lifetime_ms(&self) -> Option<u64> {
        let days = self.credential_days.unwrap_or(DEFAULT_CREDENTIAL_DAYS);
        (days > 0).then(|| u64::from(days) * 24 * 60 * 60 * 1000)
    }

    fn complete(&mut self, stored: Option<&Self>) -> Result<(), IdentityError> {
        let issuer = self.issuer.trim().trim_end_matches("/.well-known/openid-configuration");
        self.issuer = issuer.trim_end_matches('/').to_owned();
        fill(&mut self.label, "single sign-on");
        fill(&mut self.client_id, "");
        fill(&mut self.scopes, "openid profile email");
        fill(&mut self.username_claim, "preferred_username");
        fill(&mut self.groups_claim, "groups");
        fill(&mut self.subject_claim, "");
        self.allowed_domains.iter_mut().for_each(|domain| fill(domain, ""));
        if self
            .allowed_domains
            .iter()
            .any(|domain| domain.is_empty() || domain.contains(['@', '/', ' ', ',']))
        {
            return invalid("each allowed domain must be one domain name, such as example.org");
        }
        if self.client_secret.is_none() {
            self.client_secret =
                stored.filter(|old| old.issuer == self.issuer).and_then(|old| old.client_secret.clone());
        }
        let web =
            Url::parse(self.web_url.trim()).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
        match web {
            _ if !is_private_channel(&self.issuer) => invalid("the issuer must be an https:// URL"),
            _ if self.client_id.is_empty() => invalid("enter the client ID that the provider gave you"),
            _ if !self.scopes.split(' ').any(|scope| scope == "openid") => {
                invalid("the scopes must include openid")
            }
            None => invalid("web_url must be the address of the web app, such as https://files.example.org"),
            Some(url) => {
                self.web_url = url.origin().ascii_serialization() + url.path().trim_end_matches('/');
                Ok(())
            }
        }
    }
}

impl Ldap {
    /// The time between checks of the directory. `None` if they are turned off.
    pub fn check_interval(&self) -> Option<Duration> {
        let minutes = self.check_minutes.unwrap_or(DEFAULT_CHECK_MINUTES);
        (minutes > 0).then(|| Duration::from_secs(u64::from(minutes) * 60))
    }

    fn complete(&mut self, stored: Option<&Self>) -> Result<(), IdentityError> {
        for field in
            [&mut self.url, &mut self.ca, &mut self.bind_dn, &mut self.base_dn, &mut self.group_base_dn]
        {
            fill(field, "");
        }
        fill(&mut self.user_filter, "(uid={user})");
        fill(&mut self.id_attribute, "entryUUID");
        if self.bind_password.is_none() {
            let same = stored.filter(|old| old.url == self.url && old.ca == self.ca);
            self.bind_password = same.and_then(|old| old.bind_password.clone());
        }
        if !Url::parse(&self.url).is_ok_and(|url| ["ldap", "ldaps"].contains(&url.scheme()) && url.has_host())
        {
            return invalid("the directory's URL must be ldaps://HOST, or ldap://HOST for StartTLS");
        }
        if self.base_dn.is_empty() {
            return invalid(
                "enter the base DN under which users are searched, such as ou=people,dc=example,dc=org",
            );
        }
        if !self.user_filter.contains("{user}") {
            return invalid("the user filter must contain {user}, as in (uid={user})");
        }
        if !self.bind_dn.is_empty() && self.bind_password.as_ref().is_none_or(String::is_empty) {
            return invalid(
                "enter the bind password. It must be entered again when the URL or the CA changes",
            );
        }
        Ok(())
    }
}

/// # Errors
/// See [`SignOn::complete`].
pub async fn configure(meta: &Meta, settings: &SignOn) -> Result<SignOn, IdentityError> {
    require_upgrade(meta).await?;
    if settings.has_newer_fields() {
        require_version(meta, CREDENTIAL_REVOCATION).await?;
    }
    settings.oidc.iter().for_each(|oidc| add_detail("oidc", &oidc.issuer));
    settings.ldap.iter().for_each(|ldap| add_detail("ldap", &ldap.url));
    add_detail("mappings", serde_json::json!(settings.mappings));
    let stored = change_indexed(meta, |records, before| store(records, before, settings.clone())).await?;
    access::settle(meta, meta.time().await?.latest_ms).await.map(|()| stored)
}

fn store(records: &mut Records, before: &Identities, settings: SignOn) -> Result<SignOn, IdentityError> {
    let settings = settings.complete(before)?;
    if settings.oidc.as_ref().and_then(Oidc::credential_lifetime_ms).is_none() {
        // Turning the lapse on again gives everybody the full time.
        records.remove(status::LAPSE_START);
    }
    let warnings = settings.warnings(&before.sign_on);
    if !warnings.is_empty() {
        add_detail("warning", warnings.join("; "));
    }
    let old = &before.sign_on.mappings;
    if settings.mappings != *old {
        Pending::add(records, |pending| {
            pending.mappings.get_or_insert_default().extend(old.iter().cloned())
        })?;
    }
    write(records, RECORD.to_owned(), &settings).map(|()| settings)
}
