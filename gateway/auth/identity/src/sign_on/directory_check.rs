//! Applies what a check of the LDAP directory has found.

use super::{
    LDAP, RECORD,
    access::{self, Facts, changes_anything},
    status::{self, Removal, Status},
};
use crate::{Identities, IdentityError, Records, User, change::change_indexed, revocation::require_version};
use holdfast_meta_raft_machine::{cluster_version::CREDENTIAL_REVOCATION, records::AuditClass};
use holdfast_meta_raft_server::{
    Meta,
    audit_log::{Action, outside_action},
};
use serde::Serialize;
use utoipa::ToSchema;

/// Names in each list of a report, so that it stays small.
const NAMES_MAX: usize = 1000;

/// What the directory says about a user.
#[derive(Clone)]
pub enum Finding {
    Gone,
    Disabled,
    /// The DNs of the user's groups.
    Groups(Vec<String>),
}

/// The result of a check. Each list has at most 1,000 names.
#[derive(Default, Serialize, ToSchema)]
pub struct DirectoryCheck {
    pub checked: usize,
    /// Users who were suspended or removed.
    pub removed: Vec<String>,
    /// Users whose groups or role have changed, or whose suspension was lifted.
    pub updated: Vec<String>,
    /// Users who were left unchanged, because so many losses suggest wrong settings. `force` applies them.
    pub held_back: Vec<String>,
}

/// The names and subjects of the directory's users, with the suspended ones and without those who are removed already.
pub fn users(identities: &Identities) -> Vec<(String, String)> {
    let listed = |user: User| {
        let external = user.external.filter(|external| external.issuer == LDAP)?;
        let status = Status::of(&identities.records, &user.name);
        (!status.is_damaged && (status.removed.is_none() || status.delete_at_ms.is_some()))
            .then_some((user.name, external.subject))
    };
    identities.users_after(None).filter_map(listed).collect()
}

/// The users whose findings look like a fault of the directory: most users have vanished or lost all mapped groups.
/// Users who are suspended already do not count.
pub(super) fn implausible<'a>(identities: &Identities, findings: &'a [(String, Finding)]) -> Vec<&'a str> {
    let (mut gone, mut ungrouped, mut grouped) = (Vec::new(), Vec::new(), 0);
    let admitted = findings.iter().filter(|(user, _)| status::removal(identities, user).is_none());
    for (user, finding) in admitted.clone() {
        match finding {
            Finding::Gone => gone.push(user.as_str()),
            Finding::Disabled => {}
            Finding::Groups(groups) => {
                if identities.sign_on.require_mapping
                    || !Status::of(&identities.records, user).known_groups(identities, user).is_empty()
                {
                    grouped += 1;
                    if status::matching(&identities.sign_on, LDAP, groups.iter().cloned()).is_empty() {
                        ungrouped.push(user.as_str());
                    }
                }
            }
        }
    }
    let is_most = |count: usize, of: usize| count > 1 && count * 2 > of;
    if is_most(gone.len() + ungrouped.len(), admitted.count()) {
        [gone, ungrouped].concat()
    } else if is_most(ungrouped.len(), grouped) {
        ungrouped
    } else {
        Vec::new()
    }
}

/// Returns whether the user is suspended or removed.
pub(super) fn follow(
    records: &mut Records,
    before: &Identities,
    user: &str,
    finding: &Finding,
    now_ms: u64,
) -> Result<bool, IdentityError> {
    let (groups, removed) = match finding {
        Finding::Gone => (Vec::new(), Some(Removal::Gone)),
        Finding::Disabled => (Vec::new(), Some(Removal::Disabled)),
        Finding::Groups(groups) => (groups.clone(), None),
    };
    let facts = Facts { issuer: LDAP, groups, are_groups_complete: true, removed };
    let matched = match access::decide(&before.sign_on, facts) {
        Ok(matched) => matched,
        Err(reason) => return status::remove(records, before, user, reason, now_ms).map(|()| true),
    };
    access::assign(records, &before.sign_on, user, &matched);
    let (mut stored, groups) = (Status::of(records, user), status::names_of(matched));
    let has_other_groups = stored.groups.as_ref().is_some_and(|known| *known != groups);
    if stored.removed.is_some() || has_other_groups || changes_anything(records, before) {
        stored.lift(records, user, now_ms)?;
        stored.groups = Some(groups);
        stored.store(records, user)?;
    }
    Ok(false)
}

/// A check that has read the directory.
pub struct Findings<'a> {
    /// The identities from before the directory was read.
    pub identities: &'a Identities,
    pub users: Vec<(String, Finding)>,
}

/// Whether a finding still holds. A sign-in since `checked` has read the directory later than the check.
pub(super) fn is_current(checked: &Identities, now: &Identities, user: &str) -> bool {
    let state = |identities: &Identities| {
        let status = Status::of(&identities.records, user);
        (status.signed_in_ms, status.removed)
    };
    now.has_user(user) && state(now) == state(checked)
}

/// Applies the findings, each as an audited change by `actor`. Implausible losses are applied only with `force`.
///
/// # Errors
/// If the metadata service fails, the cluster is being upgraded, or the settings have changed since the check began.
pub async fn apply(
    meta: &Meta,
    findings: &Findings<'_>,
    force: bool,
    actor: &str,
    now_ms: u64,
) -> Result<DirectoryCheck, IdentityError> {
    require_version(meta, CREDENTIAL_REVOCATION).await?;
    let checked = findings.identities;
    let mut held_back = if force { Vec::new() } else { implausible(checked, &findings.users) };
    held_back.sort_unstable();
    let mut report = DirectoryCheck { checked: findings.users.len(), ..DirectoryCheck::default() };
    for (user, finding) in &findings.users {
        if held_back.binary_search(&user.as_str()).is_ok() {
            report.held_back.push(user.clone());
            continue;
        }
        // Most users need no change, and so no request to the metadata.
        let mut trial = checked.records.clone();
        let is_removal = outside_action(async { follow(&mut trial, checked, user, finding, now_ms) }).await?;
        if !changes_anything(&trial, checked) {
            continue;
        }
        let change = change_indexed(meta, |records, before| {
            if records.get(RECORD) != checked.records.get(RECORD) {
                return Err(IdentityError::Busy(
                    "the sign-on settings changed during the check: run it again",
                ));
            }
            let is_current = is_current(checked, before, user);
            if is_current {
                follow(records, before, user, finding, now_ms)?;
            }
            Ok(is_current)
        });
        let name = if is_removal { "sso.remove" } else { "sso.update" };
        let action = Action::new(AuditClass::Admin, actor, "directory", name).with("user", user);
        if meta.audited(action, change, ToString::to_string).await?? {
            let names = if is_removal { &mut report.removed } else { &mut report.updated };
            names.push(user.clone());
        }
    }
    for names in [&mut report.removed, &mut report.updated, &mut report.held_back] {
        names.truncate(NAMES_MAX);
    }
    Ok(report)
}
