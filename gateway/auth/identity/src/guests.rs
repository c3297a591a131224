//! Guests: people from outside whom a user has invited. A guest reaches only what is shared with the guest.

use crate::{
    Identities, IdentityError, Records, User,
    change::{NewUser, change, change_indexed, insert_user, invalid},
    invitations,
    record::Record,
    revocation::require_version,
    sign_on::names::free_name,
};
use holdfast_meta_raft_machine::cluster_version::TEAMS;
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

const DOMAINS_MAX: usize = 1000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Guest {
    /// This user can change the end date, as administrators can.
    pub invited_by: String,
    /// When all of the guest's access ends.
    #[schema(required)]
    pub until_ms: Option<u64>,
    /// The end date that an administrator has set. The inviter cannot give a later one.
    #[serde(default)]
    #[schema(required)]
    pub latest_ms: Option<u64>,
}

/// Who can be a guest. It also applies to those who were invited earlier.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GuestPolicy {
    pub enabled: bool,
    /// The allowed domains of addresses, without their subdomains. An empty list allows all.
    #[serde(default)]
    pub domains: Vec<String>,
}

impl Record for GuestPolicy {
    const PREFIX: &'static str = "guest-policy";
    const WHAT: &'static str = "guest policy";
}

impl GuestPolicy {
    pub fn allows(&self, address: &str) -> bool {
        let Some((_, domain)) = address.rsplit_once('@') else { return false };
        self.enabled
            && (self.domains.is_empty() || self.domains.iter().any(|own| own.eq_ignore_ascii_case(domain)))
    }
}

/// # Errors
/// If a domain is malformed, or during a rolling upgrade.
pub async fn set_policy(meta: &Meta, mut policy: GuestPolicy) -> Result<GuestPolicy, IdentityError> {
    for domain in &mut policy.domains {
        *domain = domain.trim().trim_start_matches('@').to_ascii_lowercase();
    }
    let is_domain = |domain: &String| {
        (1..=253).contains(&domain.len())
            && domain.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte))
    };
    if policy.domains.len() > DOMAINS_MAX || !policy.domains.iter().all(is_domain) {
        return invalid(format!("give at most {DOMAINS_MAX} domains, each in ASCII like example.org"));
    }
    require_version(meta, TEAMS).await?;
    add_detail("domains", policy.domains.join(","));
    change(meta, |records| records.store("", &policy)).await.map(|()| policy)
}

/// Why a guest has no access, as a message for the guest. `None` for any other user.
pub fn refusal(identities: &Identities, user: &User, now_ms: u64) -> Option<&'static str> {
    if user.guest.as_ref()?.until_ms.is_some_and(|until_ms| until_ms <= now_ms) {
        return Some("your access as a guest has ended: ask the person who invited you");
    }
    let is_allowed = identities.guest_policy.allows(user.email.as_deref().unwrap_or_default());
    (!is_allowed)
        .then_some("this server no longer admits guests with your address: ask the person who invited you")
}

pub struct Invited {
    pub user: User,
    /// The link that sets the first password, unless the guest has a password or such a link.
    pub token: Option<String>,
}

/// Finds or creates the guest with this address. Without `until_ms`, an earlier end date stays.
///
/// # Errors
/// If the policy forbids the address, or the guest's access has ended and `by` cannot extend it.
pub async fn invite(
    meta: &Meta,
    by: &str,
    address: &str,
    until_ms: Option<u64>,
    now_ms: u64,
) -> Result<Invited, IdentityError> {
    if until_ms.is_some_and(|until_ms| until_ms <= now_ms) {
        return invalid("the guest's end date must be in the future");
    }
    change_indexed(meta, |records, before| {
        if !before.guest_policy.allows(address) {
            return invalid(format!(
                "guests with the address {address} are not allowed: ask an administrator"
            ));
        }
        let mut user = match before.users_with_email(address).next() {
            Some(known) => known.user.clone(),
            None => create(records, before, by, address, now_ms)?,
        };
        let Some(guest) = user.guest.as_mut().filter(|_| !user.disabled) else {
            return invalid(format!("{address} cannot be invited: ask an administrator"));
        };
        let is_inviter = guest.invited_by == by;
        if until_ms.is_some_and(|until_ms| Some(until_ms) != guest.until_ms) && !is_inviter {
            let name = before.display_name(&guest.invited_by);
            return invalid(format!(
                "only {name} or an administrator can change this guest's end date: leave it out"
            ));
        }
        if until_ms.zip(guest.latest_ms).is_some_and(|(until_ms, latest_ms)| until_ms > latest_ms) {
            return invalid("an administrator has set an earlier end date for this guest: ask an administrator to extend it");
        }
        guest.until_ms = until_ms.or(guest.until_ms);
        if guest.until_ms.is_some_and(|until_ms| until_ms <= now_ms) {
            let advice = if is_inviter && guest.latest_ms.is_none() { "give a new end date" } else { "ask an administrator to extend it" };
            return invalid(format!("the access of {address} has ended: {advice}"));
        }
        add_detail("guest", &user.name);
        records.store(&user.name, &user)?;
        let needs_link = user.password.is_none() && !invitations::is_pending(records, &user.name, now_ms);
        let issue = || invitations::insert(records, &user.name, None, now_ms + invitations::LIFETIME_MS);
        Ok(Invited { token: needs_link.then(issue).transpose()?, user })
    })
    .await
}

fn create(
    records: &mut Records,
    before: &Identities,
    by: &str,
    address: &str,
    now_ms: u64,
) -> Result<User, IdentityError> {
    let mut name = free_name(records, address);
    if !name.eq_ignore_ascii_case(address) {
        // The name must not look like somebody else's address.
        name = free_name(records, &address.replace('@', "-at-"));
    }
    let address = Some(address.to_owned());
    let new =
        NewUser { name, display_name: address.clone(), email: address, created_ms: now_ms, password: None };
    let guest = Some(Guest { invited_by: by.to_owned(), until_ms: None, latest_ms: None });
    Ok(User { guest, ..insert_user(records, before, &new)? })
}

/// Sets or removes a guest's end date for an administrator.
///
/// # Errors
/// If there is no such guest.
pub async fn set_end(meta: &Meta, name: &str, until_ms: Option<u64>) -> Result<User, IdentityError> {
    change(meta, |records| {
        let mut user: User = records.require(name)?;
        let guest = user.guest.as_mut().ok_or(IdentityError::Unknown("guest"))?;
        (guest.until_ms, guest.latest_ms) = (until_ms, until_ms);
        records.store(name, &user).map(|()| user)
    })
    .await
}

/// Makes a guest a full user, with the same login, shares and devices.
///
/// # Errors
/// If there is no such guest.
pub async fn hire(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    change(meta, |records| {
        let mut user: User = records.require(name)?;
        user.guest.take().ok_or(IdentityError::Unknown("guest"))?;
        records.store(name, &user)
    })
    .await
}

/// Fails unless `name` is a user who is no guest. `what` completes "a guest cannot".
pub(crate) fn require_full_user(records: &Records, name: &str, what: &str) -> Result<(), IdentityError> {
    match records.require::<User>(name)?.guest {
        Some(_) => invalid(format!("a guest cannot {what}")),
        None => Ok(()),
    }
}
