//! What the provider last said about a user, and what follows from it: groups, role, removal and the lapse of credentials.
//!
//! If Holdfast only infers that a person has left, it suspends the user until the provider admits them again. Credentials are
//! deleted when the provider says so explicitly, or after [`SUSPENSION_MS`]. A lapse lasts until the next sign-in.

use super::{LDAP, Mapping, SignOn, access, names::canonical_dn};
use crate::{
    Identities, IdentityError, Known, Records,
    change::{change, change_indexed, write},
    current, groups, guests,
    logins::{self, LoginKind},
    record::Record,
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
pub(crate) const LAPSE_START: &str = "signon/lapse-start";

/// The start of the name of each [`Status`] record.
pub(crate) const PREFIX: &str = "signon/user/";

/// How long a suspended user keeps credentials: enough to correct a mistake, and too short for a rehire or a reused entry.
pub const SUSPENSION_MS: u64 = 7 * 24 * 60 * 60 * 1000;

const LAPSED: &str = "your devices, keys and app passwords have lapsed because you have not signed in for a long time: \
                      sign in to the web app to restore them";
const DAMAGED: &str = "the user's sign-on record is damaged: check the person at the provider, and run \"holdfast user readmit\"";
const UNREADABLE: &str =
    "the server cannot read a record that your access depends on: tell your administrator";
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

impl Removal {
    /// Whether the provider has said that the person is to have no access. A wrong setting can cause the other reasons.
    fn is_explicit(self) -> bool {
        matches!(self, Self::Disabled | Self::Deprovisioned)
    }

    fn describe(self) -> &'static str {
        match self {
            Self::Unmapped => "no mapping matches the user's groups",
            Self::WrongDomain => "the account has no verified domain that is in allowed_domains",
            Self::Gone => "the directory no longer shows the entry",
            Self::Disabled => "the directory entry is disabled or has expired",
            Self::Deprovisioned => "deactivated or deleted through SCIM",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProviderState {
    /// The credentials are refused until the provider admits the user again.
    Suspended,
    /// The credentials were deleted.
    Removed,
    /// The credentials are refused until the next sign-in.
    Lapsed,
}

/// Why a user from a provider has no access.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ProviderStatus {
    pub state: ProviderState,
    pub reason: String,
    /// When the credentials of a suspended user will be deleted.
    pub removal_ms: Option<u64>,
}

/// The record `signon/user/NAME`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Status {
    /// The last sign-in that was admitted.
    pub signed_in_ms: u64,
    /// The user name claim of that sign-in.
    pub login: Option<String>,
    /// The provider's groups that matched a mapping, without those from SCIM. `None` if they were never recorded.
    pub groups: Option<BTreeSet<String>>,
    pub removed: Option<Removal>,
    /// When a `removed` user's credentials are to be deleted. `None` after that has happened.
    pub delete_at_ms: Option<u64>,
    /// The record cannot be read. It may have said that the user is removed.
    #[serde(skip)]
    pub is_damaged: bool,
}

impl Record for Status {
    const PREFIX: &'static str = PREFIX;
    const WHAT: &'static str = "sign-on status";
}

impl Status {
    pub(crate) fn of(records: &Records, user: &str) -> Self {
        records
            .load(user)
            .map_or_else(|_| Self { is_damaged: true, ..Self::default() }, Option::unwrap_or_default)
    }

    pub(super) fn store(&self, records: &mut Records, user: &str) -> Result<(), IdentityError> {
        if self.is_damaged && !self.removed.is_some_and(Removal::is_explicit) {
            return Err(IdentityError::Invalid(format!("{user}: {DAMAGED}")));
        }
        records.store(user, self)
    }

    fn is_deletion_due(&self, now_ms: u64) -> bool {
        self.delete_at_ms.is_some_and(|due_ms| due_ms <= now_ms)
    }

    /// Deletes the credentials, unless that is done. With more keys than one commit can delete, it stays due at any time.
    fn delete_credentials(
        &mut self,
        records: &mut Records,
        user: &str,
        now_ms: u64,
    ) -> Result<(), IdentityError> {
        if let Some(reason) = self.removed.filter(|_| self.delete_at_ms.is_some()) {
            add_detail("removed", format_args!("{user} ({reason:?})"));
            self.delete_at_ms = (!revocation::end_credentials(records, user, now_ms)?).then_some(0);
        }
        Ok(())
    }

    /// Lifts a suspension or a removal. A deletion that has begun goes on. Only [`remove_long_suspended`] begins one by time.
    pub(super) fn lift(
        &mut self,
        records: &mut Records,
        user: &str,
        now_ms: u64,
    ) -> Result<(), IdentityError> {
        if self.is_deletion_due(0) || self.removed.is_some_and(Removal::is_explicit) {
            self.delete_credentials(records, user, now_ms)?;
        }
        (self.removed, self.delete_at_ms) = (None, None);
        Ok(())
    }

    /// The groups that still count after the user has left the provider's groups `left`.
    pub(super) fn groups_without(
        &self,
        before: &Identities,
        user: &str,
        left: &[String],
    ) -> BTreeSet<String> {
        let mut groups = self.known_groups(before, user);
        groups.retain(|name| !left.contains(name));
        if self.groups.is_none() {
            // A guess must not keep what the groups that were left have given: a group, a role, or mere admission.
            let mappings = &before.sign_on.mappings;
            for lost in mappings.iter().filter(|mapping| left.contains(&mapping.external)) {
                for guess in mappings {
                    if guess.group.is_none() && guess.role.is_none()
                        || guess.group.is_some() && guess.group == lost.group
                        || guess.role.is_some() && lost.role.is_some()
                    {
                        groups.remove(&guess.external);
                    }
                }
            }
        }
        groups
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

/// Why the provider no longer admits a user, if that is so.
pub fn removal(identities: &Identities, user: &str) -> Option<Removal> {
    identities.user(user)?.status.removed
}

/// When the credentials of an OpenID Connect user lapse, unless a sign-in renews them.
pub fn lapses_at(identities: &Identities, user: &str) -> Option<u64> {
    lapse_of(identities, &*identities.user(user)?)
}

fn lapse_of(identities: &Identities, known: &Known) -> Option<u64> {
    known.user.external.as_ref().filter(|external| external.issuer != LDAP)?;
    let lifetime_ms = identities.sign_on.oidc.as_ref()?.credential_lifetime_ms()?;
    let since_ms = identities.lapse_start_ms?.max(known.user.created_ms).max(known.status.signed_in_ms);
    Some(since_ms.saturating_add(lifetime_ms))
}

/// Why a user's credentials do not count now, as a message for that user. A disabled user gets none.
pub fn suspension(identities: &Identities, user: &str, now_ms: u64) -> Option<&'static str> {
    suspension_of(identities, &*identities.user(user)?, || now_ms)
}

fn suspension_of(identities: &Identities, known: &Known, now_ms: impl Fn() -> u64) -> Option<&'static str> {
    if known.user.external.is_none() {
        return known.user.guest.as_ref().and_then(|_| guests::refusal(identities, &known.user, now_ms()));
    }
    if known.status.is_damaged || identities.is_sign_on_damaged {
        return Some(UNREADABLE);
    }
    let has_lapsed = || lapse_of(identities, known).is_some_and(|lapse_ms| lapse_ms <= now_ms());
    known.status.removed.map(|_| REMOVED).or_else(|| has_lapsed().then_some(LAPSED))
}

/// Why a user's credentials do not count now, for administrators. `None` if they count, and for local users.
pub fn provider_status(identities: &Identities, user: &str, now_ms: u64) -> Option<ProviderStatus> {
    suspension(identities, user, now_ms)?;
    let status = &identities.user(user).filter(|known| known.user.external.is_some())?.status;
    let (state, reason) = match (status.removed, status.delete_at_ms) {
        _ if status.is_damaged => (ProviderState::Suspended, DAMAGED),
        _ if identities.is_sign_on_damaged => {
            (ProviderState::Suspended, "the sign-on settings are damaged: save them again")
        }
        (Some(reason), Some(_)) => (ProviderState::Suspended, reason.describe()),
        (Some(reason), None) => (ProviderState::Removed, reason.describe()),
        (None, _) => (ProviderState::Lapsed, "no sign-in within credential_days"),
    };
    Some(ProviderStatus { state, reason: reason.to_owned(), removal_ms: status.delete_at_ms })
}

/// Whether a user is suspended or removed, the user's credentials have lapsed, or a guest's access has ended.
pub(crate) fn is_suspended(identities: &Identities, known: &Known) -> bool {
    suspension_of(identities, known, unix_ms).is_some()
}

/// Deletes the credentials of the users who have been suspended for [`SUSPENSION_MS`].
///
/// # Errors
/// If the metadata service does not answer.
pub async fn remove_long_suspended(meta: &Meta, now_ms: u64) -> Result<(), IdentityError> {
    for user in long_suspended(&*current(meta).await?, now_ms) {
        let action = Action::new(AuditClass::Admin, "system", "local", "sso.remove").with("user", &user);
        let step = change_indexed(meta, |records, before| end_suspension(records, before, &user, now_ms));
        meta.audited(action, step, ToString::to_string).await??;
    }
    Ok(())
}

pub(super) fn long_suspended(identities: &Identities, now_ms: u64) -> Vec<String> {
    identities
        .suspended
        .names("", None)
        .filter(|user| Status::of(&identities.records, user).is_deletion_due(now_ms))
        .collect()
}

/// One step of [`remove_long_suspended`]. The user may have been admitted again or deleted meanwhile.
pub(super) fn end_suspension(
    records: &mut Records,
    before: &Identities,
    user: &str,
    now_ms: u64,
) -> Result<(), IdentityError> {
    if !before.has_user(user) {
        return Ok(());
    }
    let mut status = Status::of(records, user);
    if status.is_deletion_due(now_ms) {
        status.delete_credentials(records, user, now_ms)?;
    }
    status.store(records, user)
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

/// Takes away a user's mapped memberships and role, and ends what disabling a user ends: browser and STS sessions, the pairing
/// code, and what the user issued.
pub(super) fn end_sessions(records: &mut Records, before: &Identities, user: &str, now_ms: u64) {
    access::assign(records, &before.sign_on, user, &[]);
    logins::remove_where(records, user, |login| login.kind == LoginKind::Browser);
    if let Some(known) = before.user(user) {
        revocation::end_temporary(records, user, &known.user.account, now_ms);
    }
}

/// Suspends a user until the provider admits them again. An explicit `reason` also deletes the credentials. All files stay.
pub(super) fn remove(
    records: &mut Records,
    before: &Identities,
    user: &str,
    reason: Removal,
    now_ms: u64,
) -> Result<(), IdentityError> {
    let mut status = Status::of(records, user);
    if status.removed.is_none() {
        end_sessions(records, before, user, now_ms);
        status.delete_at_ms = Some(now_ms.saturating_add(SUSPENSION_MS));
        if !reason.is_explicit() {
            add_detail("suspended", format_args!("{user} ({reason:?})"));
        }
    }
    status.removed = Some(reason);
    status.groups = Some(BTreeSet::new());
    if reason.is_explicit() {
        status.delete_credentials(records, user, now_ms)?;
    }
    status.store(records, user)
}
