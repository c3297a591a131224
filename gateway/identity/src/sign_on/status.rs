//! What the provider last said about a user, and what follows from it: groups, role, removal and the lapse of credentials.
//!
//! A removal ends the user's credentials for good. A lapse only suspends them until the next sign-in.

use super::{LDAP, Mapping, SignOn, names::canonical_dn};
use crate::{
    Identities, IdentityError, Records, User, administrators,
    change::{change, write},
    current,
    groups::{self, GROUPS_PER_USER, MAPPED},
    revocation,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{cluster_version::CREDENTIAL_REVOCATION, records::AuditClass};
use holdfast_meta_raft_server::{
    Meta,
    audit_log::{Action, add_detail},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// The record with the time from which lapses are counted. Nothing lapses without it.
pub(super) const LAPSE_START: &str = "signon/lapse-start";

const LAPSED: &str = "your devices, keys and app passwords have lapsed because you have not signed in for a long time: \
                      sign in to the web app to restore them";
const REMOVED: &str =
    "your identity provider no longer gives you access to this server: ask your administrator";

/// Why the provider no longer admits a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Removal {
    /// No mapping matches, and one is required.
    Unmapped,
    /// The account is not in an allowed domain.
    WrongDomain,
    /// The directory has no such entry, or the user filter excludes it.
    Gone,
    /// The directory entry is disabled or has expired.
    Disabled,
    /// Deactivated or deleted through SCIM.
    Deprovisioned,
}

/// The record `signon/user/NAME`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    /// The last sign-in that was admitted.
    pub signed_in_ms: u64,
    /// The user name claim of that sign-in.
    pub login: Option<String>,
    /// The provider's groups that matched a mapping, without those from SCIM. `None` if they were never recorded.
    pub groups: Option<BTreeSet<String>>,
    pub removed: Option<Removal>,
}

impl Status {
    pub(super) fn of(records: &Records, user: &str) -> Self {
        records.parse(&format!("signon/user/{user}")).unwrap_or_default()
    }

    pub(super) fn store(&self, records: &mut Records, user: &str) -> Result<(), IdentityError> {
        write(records, format!("signon/user/{user}"), self)
    }

    /// The recorded groups. Without a record, the groups whose mappings explain what the user has now.
    pub(super) fn known_groups(&self, before: &Identities, user: &str) -> BTreeSet<String> {
        let has_effect = |mapping: &&Mapping| {
            mapping.role <= before.role_of(user)
                && mapping.group.as_ref().is_none_or(|group| groups::is_mapped(&before.records, group, user))
        };
        self.groups.clone().unwrap_or_else(|| names_of(before.sign_on.mappings.iter().filter(has_effect)))
    }
}

/// Why the provider has removed a user, if it has.
pub fn removal(identities: &Identities, user: &str) -> Option<Removal> {
    identities.users.get(user)?.user.external.as_ref()?;
    Status::of(&identities.records, user).removed
}

/// When the credentials of an OpenID Connect user lapse, unless a sign-in renews them.
pub fn lapses_at(identities: &Identities, user: &str) -> Option<u64> {
    let record = &identities.users.get(user)?.user;
    record.external.as_ref().filter(|external| external.issuer != LDAP)?;
    let lifetime_ms = identities.sign_on.oidc.as_ref()?.credential_lifetime_ms()?;
    let start_ms: u64 = identities.records.parse(LAPSE_START)?;
    let signed_in_ms = Status::of(&identities.records, user).signed_in_ms;
    Some(start_ms.max(record.created_ms).max(signed_in_ms).saturating_add(lifetime_ms))
}

/// Why a user's credentials do not count now, as a message for that user. `None` for local users.
pub fn suspension(identities: &Identities, user: &str, now_ms: u64) -> Option<&'static str> {
    if removal(identities, user).is_some() {
        return Some(REMOVED);
    }
    lapses_at(identities, user).filter(|lapse_ms| *lapse_ms <= now_ms).map(|_| LAPSED)
}

/// Whether the provider has removed a user, or the user's credentials have lapsed.
pub(crate) fn is_suspended(identities: &Identities, user: &User) -> bool {
    user.external.is_some() && suspension(identities, &user.name, unix_ms()).is_some()
}

/// Starts the clock for lapses, once all gateways record sign-ins. Everybody gets the full time from then.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn start_lapse_clock(meta: &Meta, now_ms: u64) -> Result<(), IdentityError> {
    let identities = current(meta).await?;
    if !needs_lapse_clock(&identities) || !meta.has_version(CREDENTIAL_REVOCATION).await? {
        return Ok(());
    }
    let action = Action::new(AuditClass::Admin, "system", "local", "sso.start_lapse");
    let start = change(meta, |records| write(records, LAPSE_START.to_owned(), &now_ms));
    meta.audited(action, start, ToString::to_string).await?
}

pub(super) fn needs_lapse_clock(identities: &Identities) -> bool {
    identities.sign_on.oidc.as_ref().is_some_and(|oidc| oidc.credential_lifetime_ms().is_some())
        && !identities.records.contains_key(LAPSE_START)
}

/// The mappings that match a provider's groups.
pub(super) fn matching<'a>(
    settings: &'a SignOn,
    issuer: &str,
    groups: impl IntoIterator<Item = String>,
) -> Vec<&'a Mapping> {
    let canonical = |name: &str| if issuer == LDAP { canonical_dn(name) } else { name.to_owned() };
    let groups: BTreeSet<String> = groups.into_iter().map(|group| canonical(&group)).collect();
    settings.mappings.iter().filter(|mapping| groups.contains(&canonical(&mapping.external))).collect()
}

pub(super) fn names_of<'a>(mappings: impl IntoIterator<Item = &'a Mapping>) -> BTreeSet<String> {
    mappings.into_iter().map(|mapping| mapping.external.clone()).collect()
}

/// Replaces a user's mapped memberships and role.
pub(super) fn assign(records: &mut Records, before: &Identities, user: &str, matched: &[&Mapping]) {
    for group in before.groups_of(user).filter(|group| groups::is_mapped(&before.records, group, user)) {
        records.remove(&groups::membership(group, user));
    }
    for group in matched.iter().filter_map(|mapping| mapping.group.as_deref()).take(GROUPS_PER_USER) {
        let membership = groups::membership(group, user);
        if groups::exists(records, group) && !records.contains_key(&membership) {
            records.insert(membership, MAPPED.to_owned());
        }
    }
    // Without any mapping to a role, administrators assign roles by hand.
    if before.sign_on.mappings.iter().any(|mapping| mapping.role.is_some()) {
        let role = matched.iter().filter_map(|mapping| mapping.role).max();
        role.iter().for_each(|role| add_detail("role", format_args!("{role:?}")));
        administrators::mark(records, user, role);
    }
}

/// Takes away a user's credentials, mapped memberships and mapped role. The user and all files stay.
pub(super) fn revoke(
    records: &mut Records,
    before: &Identities,
    user: &str,
    reason: Removal,
    now_ms: u64,
) -> Result<(), IdentityError> {
    add_detail("removed", format_args!("{user} ({reason:?})"));
    assign(records, before, user, &[]);
    // Keys beyond the limit of one commit stay, and the suspension refuses them.
    revocation::end_credentials(records, user, now_ms).map(drop)
}

/// [`revoke`], and suspends the user until the provider admits them again.
pub(super) fn remove(
    records: &mut Records,
    before: &Identities,
    user: &str,
    reason: Removal,
    now_ms: u64,
) -> Result<(), IdentityError> {
    let mut status = Status::of(records, user);
    if status.removed.is_none() {
        revoke(records, before, user, reason, now_ms)?;
    }
    status.removed = Some(reason);
    status.groups = Some(BTreeSet::new());
    status.store(records, user)
}
