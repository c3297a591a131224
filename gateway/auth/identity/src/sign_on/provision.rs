//! Turns a sign-in at a provider into a user.

use super::{
    LDAP, Profile,
    access::{self, Facts},
    names, scim,
    status::{self, Removal, Status},
};
use crate::{
    Identities, IdentityError, Records, User, address,
    change::{NewUser, change_indexed, insert_user, write},
};
use holdfast_meta_raft_machine::cluster_version::CREDENTIAL_REVOCATION;
use holdfast_meta_raft_server::Meta;

/// Why a person whom the provider knows is not let in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Barred {
    /// The user is disabled or was deleted.
    Disabled,
    /// No mapping matches, and one is required.
    Unmapped,
    Deprovisioned,
    WrongDomain,
    /// A new Google account, while the settings name no domain.
    NoDomainSet,
    /// The provider has left out the groups, and mappings need them.
    GroupsUnknown,
    /// SCIM knows another person by this name, and sends no subject.
    NameTaken,
}

impl Barred {
    /// For the audit log.
    pub fn cause(self) -> &'static str {
        match self {
            Self::Disabled => "the user is disabled",
            Self::Unmapped => "no mapping matches",
            Self::Deprovisioned => "the provider has deactivated the user through SCIM",
            Self::WrongDomain => "the account has no verified domain that is in allowed_domains",
            Self::NoDomainSet => "new Google accounts are refused until allowed_domains is set",
            Self::NameTaken => {
                "SCIM has this user name for an account with another subject: deactivate that at the provider first, or send \
                 the subject as externalId"
            }
            Self::GroupsUnknown => {
                "the provider left out the groups because there are too many (group overage): have it send only the groups \
                 that are assigned to the application, or provision groups through SCIM"
            }
        }
    }
}

/// The record that names the user of a subject.
pub(super) fn binding(issuer: &str, subject: &str) -> String {
    format!("external/{}", blake3::hash(format!("{}:{issuer}{subject}", issuer.len()).as_bytes()))
}

/// Finds or creates the person's user, and gives it the mapped groups and role. Returns it, and whether this is its first
/// sign-in. A user whom the settings no longer admit is suspended.
///
/// # Errors
/// The outer error: the metadata service fails.
pub async fn provision(
    meta: &Meta,
    profile: &Profile,
    now_ms: u64,
) -> Result<Result<(User, bool), Barred>, IdentityError> {
    let is_upgraded = meta.has_version(CREDENTIAL_REVOCATION).await?;
    change_indexed(meta, |records, before| sign_in(records, before, profile, now_ms, is_upgraded)).await
}

/// Before the cluster `is_upgraded`, no status is stored, because older gateways would not keep it up to date.
pub(super) fn sign_in(
    records: &mut Records,
    before: &Identities,
    profile: &Profile,
    now_ms: u64,
    is_upgraded: bool,
) -> Result<Result<(User, bool), Barred>, IdentityError> {
    let (settings, issuer) = (&before.sign_on, profile.external.issuer.as_str());
    let oidc = settings.oidc.as_ref().filter(|_| issuer != LDAP);
    let subjects = std::iter::once(&profile.external.subject).chain(&profile.former_subject);
    let bindings: Vec<String> = subjects.map(|subject| binding(issuer, subject)).collect();
    let bound = bindings.iter().find_map(|binding| records.get(binding));
    let provisioned =
        match oidc.map(|_| scim::find_for_sign_in(records, bound.as_deref(), profile)).transpose()? {
            Some(Err(barred)) => return Ok(Err(barred)),
            Some(Ok(found)) => found,
            None => None,
        };
    let name = bound.clone().or_else(|| provisioned.as_ref().and_then(|found| found.unused_user(records)));
    let known = match name.map(|name| before.user(&name)) {
        Some(Some(known)) if !known.user.disabled => Some(known.user.clone()),
        Some(_) => return Ok(Err(Barred::Disabled)),
        None => None,
    };
    let mut old = known.as_ref().map(|user| Status::of(records, &user.name)).unwrap_or_default();
    let is_deprovisioned = provisioned
        .as_ref()
        .map_or(old.removed == Some(Removal::Deprovisioned), |found| !found.fields.active);
    if is_deprovisioned {
        return Ok(Err(Barred::Deprovisioned));
    }
    if oidc.is_some() && settings.is_open_to_all() && known.is_none() && provisioned.is_none() {
        return Ok(Err(Barred::NoDomainSet));
    }
    if profile.groups.is_none() && provisioned.is_none() && !settings.mappings.is_empty() {
        return Ok(Err(Barred::GroupsUnknown));
    }
    let claimed: Vec<String> =
        profile.groups.clone().unwrap_or_else(|| old.groups.iter().flatten().cloned().collect());
    let pushed = provisioned.as_ref().map(|found| scim::group_names(records, &found.id)).transpose()?;
    let facts = Facts {
        issuer,
        groups: [claimed.clone(), pushed.unwrap_or_default()].concat(),
        are_groups_complete: true,
        removed: oidc
            .filter(|oidc| !oidc.allows_domain(profile.domain.as_deref()))
            .map(|_| Removal::WrongDomain),
    };
    let matched = match access::decide(settings, facts) {
        Ok(matched) => matched,
        Err(Removal::Unmapped) if profile.groups.is_none() => return Ok(Err(Barred::GroupsUnknown)),
        Err(reason) => {
            match &bound {
                Some(user) if is_upgraded => status::remove(records, before, user, reason, now_ms)?,
                Some(user) => status::end_sessions(records, before, user, now_ms),
                None => {}
            }
            return Ok(Err(if reason == Removal::Unmapped { Barred::Unmapped } else { Barred::WrongDomain }));
        }
    };
    let mut user = match known {
        Some(user) => user,
        None => {
            let name = names::free_name(records, &profile.name);
            insert_user(records, before, &NewUser { name, created_ms: now_ms, ..NewUser::default() })?
        }
    };
    user.external = Some(profile.external.clone());
    if let Some(name) = names::display_name(profile.display_name.as_deref()) {
        user.display_name = name;
    }
    records.store(&user.name, &user)?;
    for binding in bindings {
        records.insert(binding, user.name.clone());
    }
    access::assign(records, settings, &user.name, &matched);
    let provided = provisioned.as_ref().and_then(|found| found.fields.address()).map(str::to_owned);
    if oidc.is_some() {
        scim::confirm(records, before, provisioned, (&user.name, issuer), now_ms)?;
    }
    address::take_from_provider(
        records,
        before,
        &user.name,
        provided.as_deref().or(profile.address.as_deref()),
    )?;
    if is_upgraded {
        old.lift(records, &user.name, now_ms)?;
        scim::index_login(records, &user.name, old.login.as_deref(), profile.login.as_deref());
        let groups = Some(status::names_of(status::matching(settings, issuer, claimed)));
        Status { signed_in_ms: now_ms, login: profile.login.clone(), groups, ..old }
            .store(records, &user.name)?;
        if status::needs_lapse_clock(before) {
            write(records, status::LAPSE_START.to_owned(), &now_ms)?;
        }
    }
    Ok(Ok((records.require(&user.name)?, bound.is_none())))
}
