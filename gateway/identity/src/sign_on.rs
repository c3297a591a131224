//! The sign-on settings, and the users that a provider vouches for.
//!
//! A user is bound to the provider's issuer and subject. Names and e-mail addresses never link to an existing user.

use crate::{
    Identities, IdentityError, OWNER, Records, User,
    administrators::{self, AdminRole},
    change::{NewUser, change_indexed, insert_user, invalid, require_upgrade, write},
    groups::{self, GROUPS_PER_USER, MAPPED},
};
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use reqwest::Url;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

pub(crate) const RECORD: &str = "signon/settings";

/// The issuer of users from the directory. Their subjects are unique IDs, which stay when the directory's address changes.
pub const LDAP: &str = "ldap";

/// Where a provider sends the browser back to.
pub const CALLBACK_PATH: &str = "/api/v1/sso/callback";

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
    /// Where groups that list the user as `member` are searched. If it is empty, only `memberOf` counts.
    pub group_base_dn: String,
}

/// What the members of a provider's group get.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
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

/// What a provider has said about a person who has just signed in.
pub struct Profile {
    pub external: External,
    pub name: String,
    pub display_name: Option<String>,
    pub groups: Vec<String>,
}

impl SignOn {
    #[must_use]
    pub fn without_secrets(mut self) -> Self {
        self.oidc.iter_mut().for_each(|oidc| oidc.client_secret = None);
        self.ldap.iter_mut().for_each(|ldap| ldap.bind_password = None);
        self
    }

    /// Fills in defaults and stored secrets, and checks the result.
    ///
    /// # Errors
    /// With the field that is wrong, and its fix.
    pub fn complete(mut self, stored: &Identities) -> Result<Self, IdentityError> {
        self.oidc.iter_mut().try_for_each(|oidc| oidc.complete(stored.sign_on.oidc.as_ref()))?;
        self.ldap.iter_mut().try_for_each(|ldap| ldap.complete(stored.sign_on.ldap.as_ref()))?;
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
    fn complete(&mut self, stored: Option<&Self>) -> Result<(), IdentityError> {
        let issuer = self.issuer.trim().trim_end_matches("/.well-known/openid-configuration");
        self.issuer = issuer.trim_end_matches('/').to_owned();
        fill(&mut self.label, "single sign-on");
        fill(&mut self.client_id, "");
        fill(&mut self.scopes, "openid profile email");
        fill(&mut self.username_claim, "preferred_username");
        fill(&mut self.groups_claim, "groups");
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
                self.web_url = url.origin().ascii_serialization();
                Ok(())
            }
        }
    }
}

impl Ldap {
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
    settings.oidc.iter().for_each(|oidc| add_detail("oidc", &oidc.issuer));
    settings.ldap.iter().for_each(|ldap| add_detail("ldap", &ldap.url));
    add_detail("mappings", serde_json::json!(settings.mappings));
    change_indexed(meta, |records, before| {
        let settings = settings.clone().complete(before)?;
        write(records, RECORD.to_owned(), &settings).map(|()| settings)
    })
    .await
}

/// Why a person whom the provider knows is not let in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Barred {
    /// The user is disabled or was deleted.
    Disabled,
    /// No mapping matches, and one is required.
    Unmapped,
}

/// Finds or creates the person's user, and gives it the mapped groups and role. Returns it, and whether it is new.
///
/// # Errors
/// The outer error: the metadata service fails.
pub async fn provision(
    meta: &Meta,
    profile: &Profile,
    now_ms: u64,
) -> Result<Result<(User, bool), Barred>, IdentityError> {
    let External { issuer, subject } = &profile.external;
    let binding =
        format!("external/{}", blake3::hash(format!("{}:{issuer}{subject}", issuer.len()).as_bytes()));
    // Directories ignore case in DNs, and spaces after commas.
    let canonical =
        |name: &str| if issuer == LDAP { name.to_lowercase().replace(", ", ",") } else { name.to_owned() };
    let external: BTreeSet<String> = profile.groups.iter().map(|group| canonical(group)).collect();
    change_indexed(meta, |records, before| {
        let settings = &before.sign_on;
        let matched: Vec<&Mapping> = settings
            .mappings
            .iter()
            .filter(|mapping| external.contains(&canonical(&mapping.external)))
            .collect();
        let is_unmapped = settings.require_mapping && matched.is_empty();
        let (mut user, is_new) = match records.get(&binding).map(|name| before.users.get(name)) {
            Some(Some(known)) if !known.user.disabled => (known.user.clone(), false),
            Some(_) => return Ok(Err(Barred::Disabled)),
            None if is_unmapped => return Ok(Err(Barred::Unmapped)),
            None => {
                let new = NewUser {
                    name: free_name(records, &profile.name),
                    created_ms: now_ms,
                    ..NewUser::default()
                };
                (insert_user(records, before, &new)?, true)
            }
        };
        user.external = Some(profile.external.clone());
        if let Some(name) = profile.display_name.as_ref().filter(|name| !name.trim().is_empty()) {
            user.display_name = name.chars().filter(|letter| !letter.is_control()).take(100).collect();
        }
        write(records, format!("user/{}", user.name), &user)?;
        records.insert(binding.clone(), user.name.clone());
        set_mapped_groups(records, before, &user.name, &matched);
        // Without any mapping to a role, administrators assign roles by hand.
        if settings.mappings.iter().any(|mapping| mapping.role.is_some()) {
            let role = matched.iter().filter_map(|mapping| mapping.role).max();
            role.iter().for_each(|role| add_detail("role", format_args!("{role:?}")));
            administrators::mark(records, &user.name, role);
        }
        Ok(if is_unmapped { Err(Barred::Unmapped) } else { Ok((user, is_new)) })
    })
    .await
}

fn set_mapped_groups(records: &mut Records, before: &Identities, user: &str, matched: &[&Mapping]) {
    for group in before.groups_of(user).filter(|group| groups::is_mapped(&before.records, group, user)) {
        records.remove(&groups::membership(group, user));
    }
    for group in matched.iter().filter_map(|mapping| mapping.group.as_deref()).take(GROUPS_PER_USER) {
        let membership = groups::membership(group, user);
        if groups::exists(records, group) && !records.contains_key(&membership) {
            records.insert(membership, MAPPED.to_owned());
        }
    }
}

/// A valid user name that is close to the wanted one, and that nobody has or had.
fn free_name(records: &Records, wanted: &str) -> String {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || ".@_-".contains(letter);
    let stem: String =
        wanted.trim().chars().take(56).map(|letter| if is_allowed(letter) { letter } else { '-' }).collect();
    let stem = if stem.bytes().any(|byte| byte.is_ascii_alphanumeric()) {
        stem.to_ascii_lowercase()
    } else {
        "user".to_owned()
    };
    let is_free = |name: &String| {
        name != OWNER && !["user", "gone"].iter().any(|kind| records.contains_key(&format!("{kind}/{name}")))
    };
    std::iter::once(stem.clone())
        .chain((2..).map(|number| format!("{stem}-{number}")))
        .find(is_free)
        .unwrap_or(stem)
}
