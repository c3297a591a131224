//! Compares a state file with the cluster.

mod members;
mod restrictions;
mod settings;

use super::{
    change::{Change, Step, UserUpdate},
    iam::{IamStep, holder},
};
use crate::{AdminError, apply::Prune};
use bytesize::ByteSize;
use holdfast_core::chunker::ChunkerProfile;
use holdfast_gateway_bucket::{BucketView, buckets, policy};
use holdfast_gateway_files::NewSpace;
use holdfast_gateway_identity::{
    Identities, OWNER, Records, User, administrators::AdminRole, current, devices, discovery::Discovery,
    groups, revocation::is_key_revoked,
};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, LookAt},
    command::ConfigChange,
    records::{BucketConfig, Versioning},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::{
    flags::Quota,
    state::{self, State},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A change, and the operation that makes it.
pub(super) struct Planned {
    pub change: Change,
    pub step: Step,
    /// The entry of the file that asks for it, such as `user ann`.
    pub entry: String,
}

pub(super) struct Plan {
    pub steps: Vec<Planned>,
    pub warnings: Vec<String>,
    /// Why entries cannot be applied. The steps leave those out, and what depends on them.
    pub conflicts: Vec<String>,
    /// Warnings about keys that were left out.
    pub revoked: Vec<String>,
}

struct Planner<'a> {
    state: &'a State,
    prune: &'a [Prune],
    records: Records,
    identities: Arc<Identities>,
    /// At a host's start: the entries whose steps have failed before, with the errors.
    at_start: Option<&'a BTreeMap<String, String>>,
    changes: Vec<Planned>,
    conflicts: Vec<String>,
    /// The entries that are left out.
    skipped: BTreeSet<String>,
    /// The numbers of changes and of conflicts when the last entry ended.
    ended: (usize, usize),
}

/// The changes that make the cluster match `state`, in an order that grants no access too early.
///
/// # Errors
/// If the metadata service does not answer.
pub(super) async fn plan(
    meta: &Meta,
    state: &State,
    prune: &[Prune],
    at_start: Option<&BTreeMap<String, String>>,
) -> Result<Plan, AdminError> {
    let identities = current(meta).await?;
    let (records, skipped) = (identities.records.clone(), state.left_out.clone());
    let (changes, conflicts, ended) = Default::default();
    let mut planner =
        Planner { state, prune, records, identities, at_start, changes, conflicts, skipped, ended };
    let (mut warnings, mut revoked) = (Vec::from_iter(planner.unrestricted_users_warning()), Vec::new());
    if let Some(mode) = state.discovery.filter(|mode| *mode != Discovery::of_cluster(&planner.records)) {
        planner.push(
            "discovery.update",
            "cluster",
            format!("{mode:?}").to_lowercase(),
            Step::SetDiscovery(mode),
        );
    }
    planner.end_entry("discovery", "");
    planner.cluster_link_policy();
    planner.require_support(meta, "the link rules", None).await?;
    planner.end_entry("links", "");
    planner.policies();
    for (name, wanted) in &state.users {
        let quota = meta.ask(AccountOf { owner: name.clone() }).await?.map(|account| account.quota);
        planner.user(name, wanted, quota);
        planner.end_entry("user", name);
    }
    planner.groups(meta).await?;
    planner.iam();
    for (access, wanted) in &state.keys {
        let is_stored = planner.records.access_key(access).is_some_and(|key| key.secret == wanted.secret);
        if !is_stored && is_key_revoked(&planner.records, access, &wanted.secret) {
            revoked.push(format!(
                "the key {access} was skipped, because it was deleted or a sign-out has revoked it: give it a new secret, \
                 or remove it from the file"
            ));
        } else {
            planner.key(access, wanted);
            planner.end_entry("key", access);
        }
    }
    let mut buckets = Vec::new();
    for (name, wanted) in &state.buckets {
        buckets.push(planner.bucket(meta, name, wanted, &mut warnings).await?);
    }
    // A setting can name another bucket, such as that for the access log.
    for ((name, wanted), later) in state.buckets.iter().zip(buckets) {
        planner.bucket_settings(meta, name, later.settings).await?;
        planner.team_roles(name, later.id, &later.owner, wanted);
    }
    planner.limits(meta).await?;
    planner.deletions();
    Ok(Plan { steps: planner.changes, warnings, conflicts: planner.conflicts, revoked })
}

fn owner_name(owner: &str) -> &str {
    if owner.is_empty() { OWNER } else { owner }
}

/// In other stores, a user's policy alone opens a bucket. Here each user is an account, so the owner must allow it too.
fn warn_about_other_users(state: &State, bucket: &str, owner: &str, warnings: &mut Vec<String>) {
    let names_bucket = |text: &String| {
        [format!(":::{bucket}/"), format!(":::{bucket}\"")].iter().any(|arn| text.contains(arn))
    };
    for (name, user) in state.users.iter().filter(|(name, _)| *name != owner) {
        if user.policies.iter().flatten().filter_map(|policy| state.policies.get(policy)).any(names_bucket) {
            warnings.push(format!(
                "a policy of {name} names the bucket {bucket}, which belongs to {}, so it grants nothing there. Make {name} \
                 the owner of a new bucket, or allow {name} in the bucket's policy",
                owner_name(owner)
            ));
        }
    }
}

impl Planner<'_> {
    fn push(&mut self, action: &'static str, target: &str, detail: impl Into<String>, step: Step) {
        let change = Change { action: action.to_owned(), target: target.to_owned(), detail: detail.into() };
        self.changes.push(Planned { change, step, entry: String::new() });
    }

    /// Ends an entry of the file. If it has a conflict, none of its changes is made.
    fn end_entry(&mut self, kind: &str, name: &str) {
        let (entry, (first_change, first_conflict)) = (format!("{kind} {name}"), self.ended);
        let changes = &mut self.changes[first_change..];
        changes.iter_mut().for_each(|planned| planned.entry.clone_from(&entry));
        self.conflicts.extend(
            self.at_start.and_then(|failed| failed.get(&entry)).filter(|_| !changes.is_empty()).cloned(),
        );
        if self.conflicts.len() > first_conflict {
            self.changes.truncate(first_change);
            self.skipped.insert(entry);
        }
        self.ended = (self.changes.len(), self.conflicts.len());
    }

    /// Records a conflict, and returns false, if an entry that `needed_by` depends on was left out.
    fn require_entry(&mut self, entry: &str, needed_by: &str) -> bool {
        let is_skipped = self.skipped.contains(entry);
        self.conflicts.extend(
            is_skipped.then(|| format!("{needed_by}: correct {entry} first, because it depends on that")),
        );
        !is_skipped
    }

    fn require_user(&mut self, user: &str, needed_by: &str) {
        let stays = self.identities.has_user(user) && !self.prune.contains(&Prune::Users);
        if self.require_entry(&format!("user {user}"), needed_by)
            && !stays
            && !self.state.users.contains_key(user)
        {
            self.conflicts.push(format!("{needed_by}: the user {user:?} is unknown: add a [[user]]"));
        }
    }

    async fn bucket(
        &mut self,
        meta: &Meta,
        name: &str,
        wanted: &state::Bucket,
        warnings: &mut Vec<String>,
    ) -> Result<settings::PlannedBucket, AdminError> {
        let look = meta.ask(LookAt { bucket: name.to_owned(), seen: None, key: None }).await?;
        let id = look.bucket.as_ref().map(|bucket| bucket.id);
        let mut config = match look.bucket {
            Some(bucket) => {
                let view = BucketView::new(bucket, look.config.unwrap_or_default());
                self.existing_bucket(&view, wanted);
                view.config
            }
            None => {
                let chunker = wanted.chunker.unwrap_or(ChunkerProfile::V1);
                if !buckets::supports_chunker(meta, chunker).await? {
                    self.conflicts.push(format!("bucket {name}: {}", buckets::LARGE_CHUNKS_NEED_UPGRADE));
                }
                self.new_bucket(name, wanted, chunker)
            }
        };
        if !wanted
            .policy
            .as_ref()
            .map_or(config.documents.contains_key(policy::DOCUMENT), |text| !text.is_empty())
        {
            warn_about_other_users(self.state, name, &config.owner, warnings);
        }
        if wanted.versioning == Some(true) || wanted.object_lock == Some(true) {
            config.versioning = Versioning::Enabled;
        }
        self.bucket_restrictions(name, wanted, &config);
        let settings = self.changed_settings(name, wanted, &config);
        // A new bucket would serve without the settings that are left out.
        let of_settings = settings.iter().filter(|_| id.is_none()).map(|changed| changed.kind.since).max();
        self.require_support(meta, &format!("bucket {name}"), of_settings).await?;
        self.end_entry("bucket", name);
        Ok(settings::PlannedBucket { id, owner: config.owner, settings })
    }

    fn policies(&mut self) {
        for (name, document) in &self.state.policies {
            let action = match self.records.policy(name) {
                Some(stored) if is_same_json(&stored, document) => continue,
                Some(_) => "policy.update",
                None => "policy.create",
            };
            self.push(action, name, "", Step::PutPolicy(document.clone()));
            self.end_entry("policy", name);
        }
    }

    fn user(&mut self, name: &str, wanted: &state::User, quota: Option<u64>) {
        if self.records.was_deleted(name) {
            return self
                .conflicts
                .push(format!("user {name}: a user of this name was deleted: choose another name"));
        }
        let existing = self.identities.user(name).map(|known| known.user.clone());
        if existing.as_ref().is_some_and(|user| user.external.is_some()) {
            return self
                .conflicts
                .push(format!("user {name}: this user signs in through a provider: choose another name"));
        }
        if existing.is_none() {
            self.push("user.create", name, "", Step::CreateUser);
        }
        for policy in wanted.policies.iter().flatten() {
            let stays = self.records.policy(policy).is_some() && !self.prune.contains(&Prune::Policies);
            let is_attached = stays && existing.as_ref().is_some_and(|user| user.attached.contains(policy));
            if !is_attached
                && self.require_entry(&format!("policy {policy}"), &format!("user {name}"))
                && !stays
                && !self.state.policies.contains_key(policy)
            {
                self.conflicts
                    .push(format!("user {name}: the policy {policy:?} is unknown: add a [[policy]]"));
            }
        }
        let user = existing.unwrap_or_else(|| User { display_name: name.to_owned(), ..User::default() });
        let hash = wanted.password.as_deref().filter(|_| user.password.is_none()).map(devices::hash);
        let update = UserUpdate {
            display_name: wanted.display_name.clone().filter(|name| *name != user.display_name),
            password_hash: hash.and_then(|hash| {
                hash.map_err(|error| self.conflicts.push(format!("user {name}: {error}"))).ok()
            }),
            disabled: wanted.disabled.filter(|disabled| *disabled != user.disabled),
            policies: wanted.policies.clone().filter(|policies| *policies != user.attached),
        };
        if update != UserUpdate::default() {
            let parts = [
                update.display_name.as_ref().map(|name| format!("display name {name:?}")),
                update.password_hash.as_ref().map(|_| "first password".to_owned()),
                update.disabled.map(|disabled| if disabled { "disabled" } else { "enabled" }.to_owned()),
                update.policies.as_ref().map(|policies| format!("policies {:?}", Vec::from_iter(policies))),
            ];
            self.push(
                "user.update",
                name,
                Vec::from_iter(parts.into_iter().flatten()).join(", "),
                Step::UpdateUser(update),
            );
        }
        if let Some(Quota(bytes)) = wanted.quota.as_ref().filter(|Quota(bytes)| *bytes != quota) {
            let shown = bytes.map_or_else(|| "none".to_owned(), |bytes| ByteSize(bytes).to_string());
            self.push("user.update", name, format!("quota {shown}"), Step::SetQuota(*bytes));
        }
        if let Some(is_one) = wanted
            .administrator
            .filter(|is_one| *is_one != (self.identities.role_of(name) == Some(AdminRole::Administrator)))
        {
            self.push("user.update", name, format!("administrator {is_one}"), Step::SetAdministrator(is_one));
        }
    }

    fn key(&mut self, access: &str, wanted: &state::Key) {
        let (title, iam_user) = (format!("key {access}"), members::iam_user_name(&wanted.user));
        let stored = self.records.access_key(access);
        if iam_user.is_none() && (stored.is_none() || self.prune.contains(&Prune::Users)) {
            self.require_user(&wanted.user, &title);
        }
        let is_holder = |user: &str| {
            iam_user.map_or(user == wanted.user, |name| user.eq_ignore_ascii_case(&holder(name)))
        };
        match stored {
            None => self.new_key(access, iam_user, wanted),
            Some(key) if !is_holder(&key.user) => self
                .conflicts
                .push(format!("{title}: it belongs to {}: delete it first, or choose another", key.user)),
            // A new secret is set even if the user's entry is left out, because the old one may have leaked.
            Some(key) if key.secret != wanted.secret => {
                let detail = if key.disabled { "new secret; it stays disabled" } else { "new secret" };
                self.push("key.update", access, detail, Step::ReplaceSecret(wanted.secret.clone()));
            }
            Some(_) => {}
        }
    }

    /// Nobody gets a key while an entry that may restrict its user is left out.
    fn new_key(&mut self, access: &str, iam_user: Option<&str>, wanted: &state::Key) {
        let (title, secret) = (format!("key {access}"), wanted.secret.clone());
        self.require_entry(state::UNKNOWN_ENTRY, &title);
        let step = if let Some(user) = iam_user {
            self.require_iam_user(user, &title);
            self.require_entry(members::ALL_OF_IAM, &title);
            Step::Iam(IamStep::Key { user: user.to_owned(), secret })
        } else {
            for policy in self
                .state
                .users
                .get(&wanted.user)
                .and_then(|user| user.policies.as_ref())
                .into_iter()
                .flatten()
            {
                self.require_entry(&format!("policy {policy}"), &title);
            }
            Step::CreateKey { user: wanted.user.clone(), secret }
        };
        self.push("key.create", access, format!("user {}", wanted.user), step);
    }

    fn new_bucket(&mut self, name: &str, wanted: &state::Bucket, chunker: ChunkerProfile) -> BucketConfig {
        let mut config =
            BucketConfig { owner: wanted.owner.clone().unwrap_or_default(), ..BucketConfig::default() };
        if let Some(group) = groups::name_of(&config.owner) {
            if !self.has_group(group) {
                self.conflicts
                    .push(format!("bucket {name}: the group {group:?} is unknown: add a [[group]]"));
            }
            config = NewSpace::named(name.to_owned()).config(config.owner.clone());
            if wanted.versioning == Some(false) {
                config.versioning = Versioning::Off;
            }
        } else if !config.owner.is_empty() {
            self.require_user(&config.owner, &format!("bucket {name}"));
        }
        let mut parts = vec![format!("owner {}", owner_name(&config.owner))];
        config.object_lock = wanted.object_lock == Some(true);
        if config.object_lock || wanted.versioning == Some(true) {
            config.versioning = Versioning::Enabled;
            parts.push(if config.object_lock { "object lock" } else { "versioning" }.to_owned());
        }
        if let Some(text) = wanted.policy.as_ref().filter(|text| !text.is_empty()) {
            config.documents.insert(policy::DOCUMENT.to_owned(), text.clone());
            parts.push(policy_detail(text, name).to_owned());
        }
        if chunker != ChunkerProfile::V1 {
            parts.push(format!("{} chunks", chunker.name()));
        }
        self.push("bucket.create", name, parts.join(", "), Step::CreateBucket(config.clone(), chunker));
        config
    }

    fn existing_bucket(&mut self, view: &BucketView, wanted: &state::Bucket) {
        let (name, config) = (view.bucket.name.as_str(), &view.config);
        let is_versioned = config.versioning == Versioning::Enabled;
        let suspends = wanted.versioning == Some(false) && is_versioned;
        let stored = config.documents.get(policy::DOCUMENT).map_or("", String::as_str);
        let new_policy = wanted.policy.as_deref().filter(|text| !is_same_json(text, stored));
        let owner = format!("it belongs to {}, and an owner cannot be changed", owner_name(&config.owner));
        let chunk_size = format!("its chunk size is {}, and cannot be changed", view.bucket.chunker.name());
        let conflicts = [
            (wanted.chunker.is_some_and(|chunker| chunker != view.bucket.chunker), chunk_size.as_str()),
            (wanted.owner.as_ref().is_some_and(|owner| *owner != config.owner), owner.as_str()),
            (wanted.object_lock == Some(false) && config.object_lock, "Object Lock cannot be turned off"),
            (suspends && config.object_lock, "Object Lock needs versioning"),
            (suspends && !view.replication.is_empty(), "its replication rules need versioning"),
        ];
        self.conflicts.extend(
            conflicts.iter().filter(|(applies, _)| *applies).map(|(_, why)| format!("bucket {name}: {why}")),
        );
        let locks = wanted.object_lock == Some(true) && !config.object_lock;
        let mut configure =
            |detail: &str, change| self.push("bucket.update", name, detail, Step::ConfigureBucket(change));
        if suspends {
            configure("versioning suspended", ConfigChange::Versioning(Versioning::Suspended));
        } else if !is_versioned && (locks || wanted.versioning == Some(true)) {
            configure("versioning", ConfigChange::Versioning(Versioning::Enabled));
        }
        if locks {
            configure("object lock", ConfigChange::ObjectLock);
        }
        if let Some(text) = new_policy {
            let document = Some(text.to_owned()).filter(|text| !text.is_empty());
            configure(
                policy_detail(text, name),
                ConfigChange::Document(policy::DOCUMENT.to_owned(), document),
            );
        }
    }

    fn deletions(&mut self) {
        if self.prune.is_empty() {
            return;
        }
        let (state, identities) = (self.state, self.identities.clone());
        // No file can list guests, or the users who come from a provider.
        let local = identities
            .users_after(None)
            .filter(|user| user.external.is_none() && user.guest.is_none())
            .map(|user| user.name);
        let (deleted, kept): (BTreeSet<_>, BTreeSet<_>) =
            local.partition(|name| self.prune.contains(&Prune::Users) && !state.users.contains_key(name));
        if !deleted.is_empty() && state.users.is_empty() {
            self.conflicts.push("the file lists no user, so --prune would delete all of them".to_owned());
        }
        for name in kept.iter().filter(|_| self.prune.contains(&Prune::Keys)) {
            for (access, _) in
                identities.keys_of(name).iter().filter(|(access, _)| !state.keys.contains_key(access))
            {
                self.push("key.delete", access, format!("user {name}"), Step::DeleteKey);
            }
        }
        deleted.iter().for_each(|name| {
            self.push("user.delete", name, "the user's buckets are not deleted", Step::DeleteUser)
        });
        let policies = self.records.policies_after(None).map(|(name, _)| name);
        let unlisted = policies
            .filter(|name| self.prune.contains(&Prune::Policies) && !state.policies.contains_key(name));
        for policy in unlisted.collect::<Vec<_>>() {
            let is_redeclared =
                |name: &str| state.users.get(name).is_some_and(|user| user.policies.is_some());
            match identities
                .users_with_policy(&policy)
                .find(|name| !deleted.contains(name) && !is_redeclared(name))
            {
                Some(user) => self
                    .conflicts
                    .push(format!("policy {policy}: {user} has it attached: detach it, or list it")),
                None => self.push("policy.delete", &policy, "", Step::DeletePolicy),
            }
        }
    }
}

fn is_same_json(a: &str, b: &str) -> bool {
    let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).ok();
    parse(a) == parse(b)
}

fn is_public(text: &str, bucket: &str) -> bool {
    policy::parse_new(text, bucket).is_ok_and(|policy| policy.is_public())
}

fn policy_detail(text: &str, bucket: &str) -> &'static str {
    match text {
        "" => "no policy",
        _ if is_public(text, bucket) => "public policy",
        _ => "policy",
    }
}
