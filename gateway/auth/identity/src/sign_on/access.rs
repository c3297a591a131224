//! Computes a user's groups, role and suspension from what the providers say now.
//!
//! The results are stored, so that a request reads only them. A change of one person recomputes that person in the same commit.
//! A change of a group or of the mappings leaves a record of [`Pending`] work, which [`settle`] completes.

use super::{
    LDAP, Mapping, SignOn,
    scim::{self, issuer_of},
    status::{self, Removal, Status},
};
use crate::{
    Identities, IdentityError, Records, User, administrators,
    change::{change, change_indexed},
    current,
    groups::{self, GROUPS_PER_USER, MAPPED},
    record::Record,
};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::{
    Meta,
    audit_log::{Action, add_detail, outside_action},
};
use serde::{Deserialize, Serialize};

/// What is known of one person.
pub(super) struct Facts<'a> {
    pub issuer: &'a str,
    /// The person's groups at the provider.
    pub groups: Vec<String>,
    /// False if the provider may know of further groups. Then a lack of groups suspends nobody.
    pub are_groups_complete: bool,
    /// A removal that nothing has contradicted.
    pub removed: Option<Removal>,
}

/// The mappings that apply to a person, or why the person has no access.
pub(super) fn decide<'a>(settings: &'a SignOn, facts: Facts<'_>) -> Result<Vec<&'a Mapping>, Removal> {
    let matched = status::matching(settings, facts.issuer, facts.groups);
    let is_unmapped = settings.require_mapping && facts.are_groups_complete && matched.is_empty();
    facts.removed.or(is_unmapped.then_some(Removal::Unmapped)).map_or(Ok(matched), Err)
}

/// Replaces a user's mapped memberships and role.
pub(super) fn assign(records: &mut Records, settings: &SignOn, user: &str, matched: &[&Mapping]) {
    assign_groups(records, user, matched);
    // Without any mapping to a role, administrators assign roles by hand.
    if settings.mappings.iter().any(|mapping| mapping.role.is_some()) {
        assign_role(records, user, matched);
    }
}

fn assign_groups(records: &mut Records, user: &str, matched: &[&Mapping]) {
    let own = records.below(&groups::membership("", user)).filter(|(_, origin)| origin == MAPPED);
    for (group, _) in own.collect::<Vec<_>>() {
        records.remove(&groups::membership(&group, user));
    }
    for group in matched.iter().filter_map(|mapping| mapping.group.as_deref()).take(GROUPS_PER_USER) {
        let membership = groups::membership(group, user);
        if groups::exists(records, group) && !records.contains_key(&membership) {
            records.insert(membership, MAPPED.to_owned());
        }
    }
}

fn assign_role(records: &mut Records, user: &str, matched: &[&Mapping]) {
    let role = matched.iter().filter_map(|mapping| mapping.role).max();
    role.iter().for_each(|role| add_detail("role", format_args!("{role:?}")));
    administrators::mark(records, user, role);
}

/// The stored facts of a user who has just lost the provider's groups `left`. They are taken out of `status` too.
fn stored_facts<'a>(
    records: &Records,
    before: &Identities,
    (user, issuer): (&str, &'a str),
    status: &mut Status,
    left: &[String],
) -> Result<Facts<'a>, IdentityError> {
    let scim = scim::manager_of(records, user)?;
    // A link that rests on a name alone can take access away, but gives none.
    let proven = scim.as_ref().filter(|scim| scim.is_proven(records));
    let claimed = status.groups_without(before, user, left);
    let mut groups = proven.map(|scim| scim::group_names(records, &scim.id)).transpose()?.unwrap_or_default();
    groups.extend(claimed.iter().cloned());
    // A guess is not stored.
    status.groups = status.groups.is_some().then_some(claimed);
    let removed = match status.removed {
        _ if scim.as_ref().is_some_and(|scim| !scim.fields.active) => Some(Removal::Deprovisioned),
        Some(Removal::Deprovisioned | Removal::Unmapped) if proven.is_some() => None,
        standing => standing,
    };
    let has_lost_mapping = before.sign_on.mappings.iter().any(|mapping| left.contains(&mapping.external));
    Ok(Facts { issuer, groups, are_groups_complete: has_lost_mapping || status.removed.is_some(), removed })
}

/// Gives a user what the stored facts say. `left` has the names of provider's groups that the user has just lost.
pub(super) fn follow(
    records: &mut Records,
    before: &Identities,
    user: &str,
    left: &[String],
    now_ms: u64,
) -> Result<(), IdentityError> {
    let Some(issuer) = issuer_of(records, user)? else { return Ok(()) };
    let mut status = Status::of(records, user);
    match decide(&before.sign_on, stored_facts(records, before, (user, &issuer), &mut status, left)?) {
        Err(reason) => status::remove(records, before, user, reason, now_ms),
        Ok(matched) => {
            assign(records, &before.sign_on, user, &matched);
            status.lift(records, user, now_ms)?;
            status.store(records, user)
        }
    }
}

/// Applies changed mappings. It suspends nobody, and leaves a role that no mapping has touched: only the groups that matched
/// a mapping are known.
fn remap(
    records: &mut Records,
    before: &Identities,
    user: &str,
    former: &[Mapping],
) -> Result<(), IdentityError> {
    let Some(issuer) = issuer_of(records, user)? else { return Ok(()) };
    let facts = stored_facts(records, before, (user, &issuer), &mut Status::of(records, user), &[])?;
    let earlier = SignOn { mappings: former.to_vec(), ..SignOn::default() };
    let earlier = status::matching(&earlier, &issuer, facts.groups.clone());
    if let Ok(matched) = decide(&before.sign_on, facts) {
        assign_groups(records, user, &matched);
        if earlier.iter().chain(&matched).any(|mapping| mapping.role.is_some()) {
            assign_role(records, user, &matched);
        }
    }
    Ok(())
}

/// Changes that some users may not have followed yet.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Pending {
    /// The ID of each renamed or deleted SCIM group, with the names that it has lost.
    pub groups: Vec<(String, Vec<String>)>,
    /// The earlier mappings, if they were changed.
    pub mappings: Option<Vec<Mapping>>,
}

impl Record for Pending {
    const PREFIX: &'static str = "signon/pending";
    const WHAT: &'static str = "pending change of access";
}

impl Pending {
    pub(super) fn add(records: &mut Records, edit: impl FnOnce(&mut Self)) -> Result<(), IdentityError> {
        let mut pending: Self = records.load("")?.unwrap_or_default();
        edit(&mut pending);
        records.store("", &pending)
    }

    pub(super) fn apply(
        &self,
        records: &mut Records,
        before: &Identities,
        user: &str,
        now_ms: u64,
    ) -> Result<(), IdentityError> {
        let (status, scim) = (Status::of(records, user), scim::manager_of(records, user)?);
        if let Some(former) = self.mappings.as_ref().filter(|_| status.removed.is_none()) {
            remap(records, before, user, former)?;
        }
        let claimed = status.known_groups(before, user);
        let (mut left, mut is_touched) = (Vec::new(), self.mappings.is_some() && status.removed.is_some());
        // A directory's groups have nothing to do with those of SCIM.
        let is_of_directory = issuer_of(records, user)?.is_some_and(|issuer| issuer == LDAP);
        for (id, names) in self.groups.iter().filter(|_| !is_of_directory) {
            if names.iter().any(|name| claimed.contains(name))
                || scim.as_ref().is_some_and(|scim| scim::is_member(records, id, &scim.id))
            {
                is_touched = true;
                left.extend(names.iter().cloned());
            }
        }
        if is_touched { follow(records, before, user, &left, now_ms) } else { Ok(()) }
    }
}

/// Whether an edited copy of the records differs from those `before`.
pub(super) fn changes_anything(records: &Records, before: &Identities) -> bool {
    records.clone().take_touched().iter().any(|name| records.get(name) != before.records.get(name))
}

/// Recomputes every user whom a pending change touches, each as an audited change.
///
/// # Errors
/// If the metadata service does not answer. The next call goes on.
pub async fn settle(meta: &Meta, now_ms: u64) -> Result<(), IdentityError> {
    let identities = current(meta).await?;
    let Some(pending) = identities.records.load::<Pending>("")? else { return Ok(()) };
    outside_action(async {
        for User { name, .. } in identities.users_after(None).filter(|user| user.external.is_some()) {
            tokio::task::coop::consume_budget().await;
            // Most users need no change, and so no request to the metadata.
            let mut trial = identities.records.clone();
            if let Err(error) = pending.apply(&mut trial, &identities, &name, now_ms) {
                tracing::error!(user = name, %error, "cannot recompute a user's access");
            } else if changes_anything(&trial, &identities) {
                let action =
                    Action::new(AuditClass::Admin, "system", "local", "sso.update").with("user", &name);
                let step =
                    change_indexed(meta, |records, before| pending.apply(records, before, &name, now_ms));
                meta.audited(action, step, ToString::to_string).await??;
            }
        }
        change(meta, |records| {
            let key = Pending::key("");
            if records.get(&key) == identities.records.get(&key) {
                records.remove(&key);
            }
            Ok(())
        })
        .await
    })
    .await
}
