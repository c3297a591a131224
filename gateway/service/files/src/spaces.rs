//! Lists, creates and removes the spaces of a user.

pub(crate) mod bucket_quota;
pub(crate) mod people;
pub(crate) mod personal_space;
pub(crate) mod space_label;
pub(crate) mod space_overview;
pub(crate) mod space_settings;
pub(crate) mod space_watch;
pub(crate) mod team;

use crate::{
    Caller, DISPLAY_NAME, Files, Operation, Role, Space, SpaceKind, SpaceLabel, fail, parse_display_name,
    spaces::{personal_space::personal_among, space_label::bucket_names_for},
    tree::paths::explain,
};
use holdfast_boxed::boxed;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{
    Action, AuthContext, ErrorKind, Result, buckets,
    create::{CreateError, NewBucket, Sender, create_bucket},
    encryption::BY_SYSTEM,
    kinds::{CONFLICTS, parse_strategy},
    lifecycle::{KEPT_MAX, SPACING},
};
use holdfast_gateway_identity::{Who, shown, teams::TeamRole};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    ask::{AccountOf, BucketById, BucketOwners, GrantingBuckets, UsageOf},
    cluster_version::{BUCKET_INDEXES, PERSONAL_SPACES},
    command::Rejection,
    records::{Bucket, BucketConfig, BucketQuota, ENCRYPTION, PROTECTION, Period, Versioning},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Versions that a space keeps of each file, at most.
const VERSIONS_MAX: u32 = KEPT_MAX as u32;

/// Seconds that versions may be apart, at most.
const SPACING_MAX: u32 = 3600;

const LOOKUPS_AT_ONCE: usize = 32;

/// A space's ownership controls, as S3 writes them.
pub const OWNERSHIP: &str = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule>\
    </OwnershipControls>";

/// A space that a user can open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceInfo {
    /// `BUCKET`, or `BUCKET/DIRECTORY` for a shared directory.
    pub name: String,
    /// The id of the bucket, or the node of the shared directory.
    pub id: u64,
    /// The name of the user who owns the bucket.
    pub owner: String,
    pub role: Role,
    /// Size and number of files; 0 for a share.
    pub bytes: u64,
    pub files: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceList {
    pub spaces: Vec<SpaceInfo>,
    /// Bytes that count towards the user's quota.
    pub used: u64,
    pub quota: Option<u64>,
    /// The quotas of the listed buckets, by name.
    pub bucket_quotas: BTreeMap<String, BucketQuota>,
    /// The labels of whole spaces, by name. A shared folder has [`SpaceLabel::shared`].
    pub labels: BTreeMap<String, SpaceLabel>,
}

/// The settings of a new space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSpace {
    pub name: String,
    /// Versions to keep of each file.
    pub versions: u32,
    /// Days after which a replaced version is removed, however few there are.
    pub days: Option<u32>,
    /// Of versions saved within this many seconds, only one is kept; 0 keeps all.
    pub spacing_seconds: u32,
    pub encrypted: bool,
    /// The default conflict strategy of devices: `copy`, `last-writer`, `manual`, or empty for `copy`.
    pub conflicts: String,
}

impl NewSpace {
    /// A space with the default settings.
    pub fn named(name: String) -> Self {
        Self {
            name,
            versions: 30,
            days: None,
            spacing_seconds: 60,
            encrypted: false,
            conflicts: String::new(),
        }
    }

    fn validate(&self) -> Result<()> {
        let problem = if !buckets::is_valid_name(&self.name) {
            "a space's name must have 3 to 63 lower-case letters, digits, hyphens or dots".to_owned()
        } else if self.days == Some(0) || self.spacing_seconds > SPACING_MAX {
            format!(
                "versions must be kept for at least 1 day, and their spacing must be at most \
                 {SPACING_MAX} seconds"
            )
        } else if let Err(error) = parse_strategy(&self.conflicts) {
            error
        } else if !(1..=VERSIONS_MAX).contains(&self.versions) {
            format!("the number of versions to keep must be 1 to {VERSIONS_MAX}")
        } else {
            return Ok(());
        };
        fail(ErrorKind::Invalid, problem)
    }

    /// The configuration of the space's bucket.
    pub fn config(&self, owner: String) -> BucketConfig {
        BucketConfig {
            owner,
            versioning: Versioning::Enabled,
            documents: self.documents(),
            ..BucketConfig::default()
        }
    }

    /// The settings documents of the space's bucket.
    fn documents(&self) -> BTreeMap<String, String> {
        let documents = [
            ("lifecycle", Some(keeps(self.versions, self.days))),
            // Files that guests write belong to the space's owner.
            ("ownership", Some(OWNERSHIP.to_owned())),
            (SPACING, (self.spacing_seconds > 0).then(|| self.spacing_seconds.to_string())),
            (PROTECTION, Some(Period::OF_NEW_SPACES.to_document())),
            (ENCRYPTION, self.encrypted.then(|| BY_SYSTEM.to_owned())),
            (CONFLICTS, (!self.conflicts.is_empty()).then(|| self.conflicts.clone())),
        ];
        documents.into_iter().filter_map(|(name, text)| Some((name.to_owned(), text?))).collect()
    }
}

impl Files {
    /// The caller's personal space, the other buckets that it may list, then the directories that are shared with it.
    /// Every front end for people begins with this list, so a caller without a personal space gets one here.
    ///
    /// # Errors
    /// If the caller is no longer valid.
    pub async fn list_spaces(&self, caller: &Caller) -> Result<SpaceList> {
        self.spaces_of(caller, true).await
    }

    /// [`list_spaces`](Self::list_spaces), but an empty list stays empty. Older versions of `hf setup` create the space that
    /// the user names only if the list is empty, and that space then becomes the personal one.
    ///
    /// # Errors
    /// If the caller is no longer valid.
    pub async fn list_spaces_for_older_client(&self, caller: &Caller) -> Result<SpaceList> {
        let list = self.spaces_of(caller, false).await?;
        if list.spaces.is_empty() || list.labels.values().any(|label| label.kind == SpaceKind::Personal) {
            return Ok(list);
        }
        self.spaces_of(caller, true).await
    }

    #[holdfast_boxed::boxed]
    async fn spaces_of(&self, caller: &Caller, provide_personal: bool) -> Result<SpaceList> {
        let (who, meta) = (self.identify(caller).await?, self.gateway().meta());
        let mut buckets = self.reachable_buckets(&who).await?;
        if provide_personal
            && personal_among(&buckets, &caller.user).is_none()
            && !self.gateway().is_before(PERSONAL_SPACES).await?
            && self.provide_personal_space(caller).await
        {
            buckets = self.reachable_buckets(&who).await?;
        }
        let (personal, mut labels) = (personal_among(&buckets, &caller.user), BTreeMap::new());
        buckets.sort_by_key(|(bucket, _)| Some(bucket.id) != personal);
        let (mut spaces, mut bucket_quotas) = (Vec::new(), BTreeMap::new());
        for (bucket, config) in buckets {
            let (id, name, owner) = (bucket.id, bucket.name.clone(), shown(&config.owner).to_owned());
            let quota = BucketQuota::of(&config);
            let view = Arc::new(self.gateway().view(bucket, config));
            let auth = AuthContext::for_files(who.clone(), view.clone(), caller.peer);
            if buckets::is_hidden(&name) || !Operation::List.is_allowed(&auth, None, None, false) {
                continue;
            }
            let usage = meta.ask(UsageOf { bucket: id }).await?.unwrap_or_default();
            let (role, kind) = if auth.is_team_manager() {
                (Role::Owner, SpaceKind::Team)
            } else if auth.is_cross_account() {
                let writes = auth.team_role() == Some(TeamRole::Editor)
                    || Operation::Write.is_allowed(&auth, Some(b"*"), None, false);
                (
                    Role::of_guest(writes),
                    if auth.is_team_member() { SpaceKind::Team } else { SpaceKind::Shared },
                )
            } else if Some(id) == personal {
                (Role::Owner, SpaceKind::Personal)
            } else {
                (Role::Owner, SpaceKind::Private)
            };
            labels.insert(name.clone(), SpaceLabel::new(id, &name, &view.config, kind));
            bucket_quotas.insert(name.clone(), quota);
            spaces.push(SpaceInfo { name, id: id.0, owner, role, bytes: usage.bytes, files: usage.objects });
        }
        for shared in self.shared_with(&caller.user).await? {
            let is_team = labels.get(&shared.name).is_some_and(|label| label.kind == SpaceKind::Team);
            let same = spaces
                .iter_mut()
                .find(|space| is_team && space.name == shared.name && space.role != Role::Owner);
            if let Some(space) = same {
                space.role = Role::of_guest([space.role, shared.role].contains(&Role::Editor));
                continue;
            }
            if !shared.name.contains('/')
                && !labels.contains_key(&shared.name)
                && let (Some(view), _) = self.gateway().lookup(&shared.name, None).await?
            {
                let label = SpaceLabel::new(view.bucket.id, &shared.name, &view.config, SpaceKind::Shared);
                labels.insert(shared.name.clone(), label);
            }
            spaces.push(shared);
        }
        let account = meta.ask(AccountOf { owner: who.canonical().unwrap_or_default().to_owned() }).await?;
        let stored = spaces.iter().filter(|space| space.owner == caller.user).map(|space| space.bytes).sum();
        let (used, quota) = account.map(|account| (account.used, account.quota)).unzip();
        Ok(SpaceList { spaces, used: used.unwrap_or(stored), quota, bucket_quotas, labels })
    }

    /// The buckets that `who` may be able to list, by name: its account's, its teams', and those that have a policy or an
    /// access control list.
    pub(crate) async fn reachable_buckets(&self, who: &Who) -> Result<Vec<(Bucket, BucketConfig)>> {
        let meta = self.gateway().meta();
        let Who::User(principal) = who else { return Ok(meta.buckets(None).await?) };
        if self.gateway().is_before(BUCKET_INDEXES).await? {
            return Ok(meta.buckets(None).await?);
        }
        let (mut buckets, mut more) = (Vec::<(Bucket, BucketConfig)>::new(), true);
        while more {
            let after = buckets.last().map(|(bucket, _)| bucket.name.clone()).unwrap_or_default();
            let page = meta.ask(GrantingBuckets { after }).await?;
            buckets.extend(page.0);
            more = page.1;
        }
        for owner in principal.groups.iter().chain([&principal.canonical]) {
            buckets.extend(meta.buckets(Some(owner)).await?);
        }
        for ids in Vec::from_iter(principal.listed_in()).chunks(LOOKUPS_AT_ONCE) {
            let lookups: Vec<_> = ids.iter().map(|&id| meta.ask(BucketById { id })).collect();
            buckets.extend(futures::future::try_join_all(lookups).await?.into_iter().flatten());
        }
        buckets.sort_by(|(one, _), (other, _)| one.name.cmp(&other.name));
        buckets.dedup_by(|(one, _), (other, _)| one.name == other.name);
        Ok(buckets)
    }

    /// The name and the owner of each of these buckets that exists.
    pub(crate) async fn bucket_owners(
        &self,
        ids: BTreeSet<BucketId>,
    ) -> Result<BTreeMap<BucketId, (String, String)>> {
        let meta = self.gateway().meta();
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        if !self.gateway().is_before(BUCKET_INDEXES).await? {
            return Ok(meta.ask(BucketOwners { ids }).await?);
        }
        let all = meta.buckets(None).await?;
        Ok(all.into_iter().map(|(bucket, config)| (bucket.id, (bucket.name, config.owner))).collect())
    }

    /// Creates a versioned bucket that the caller owns. The display name may be blank. If `new` has no name, a free one is
    /// derived from the display name. Returns the name.
    ///
    /// # Errors
    /// If a setting is out of range, the name is taken, or the caller may not create buckets. See also
    /// [`parse_display_name`].
    #[boxed]
    pub async fn create_named_space(
        &self,
        caller: &Caller,
        new: NewSpace,
        display_name: &str,
    ) -> Result<String> {
        let display_name = parse_display_name(display_name)?;
        if display_name.is_some() {
            self.require_cluster_version(PERSONAL_SPACES).await?;
        }
        let mut name = new.name.clone();
        if let Some(text) = display_name.as_deref().filter(|_| name.is_empty()) {
            name = self.free_name(text).await?;
        }
        self.create_space_bucket(caller, NewSpace { name: name.clone(), ..new }, display_name).await?;
        Ok(name)
    }

    async fn free_name(&self, display_name: &str) -> Result<String> {
        for name in bucket_names_for(display_name) {
            if self.gateway().lookup(&name, None).await?.0.is_none() {
                return Ok(name);
            }
        }
        fail(ErrorKind::Exists, "no free bucket name was found: try again")
    }

    async fn create_space_bucket(
        &self,
        caller: &Caller,
        new: NewSpace,
        display_name: Option<String>,
    ) -> Result<()> {
        let who = self.identify(caller).await?;
        let owner = who.canonical().unwrap_or_default().to_owned();
        let resource = format!("arn:aws:s3:::{}", new.name);
        if !AuthContext::for_peer(who, None, caller.peer).is_allowed_on(Action::CreateBucket, &resource) {
            return fail(
                ErrorKind::Denied,
                "you do not have permission to create spaces: ask an administrator",
            );
        }
        new.validate()?;
        let mut bucket = NewBucket::new(new.name.clone(), new.config(owner));
        bucket.config.documents.extend(display_name.map(|text| (DISPLAY_NAME.to_owned(), text)));
        let engine = &self.gateway().engine;
        match create_bucket(engine.meta(), bucket, Sender::Gateway(Some(engine.new_request_id().await?)))
            .await
        {
            Err(CreateError::Exists(name)) => {
                fail(ErrorKind::Exists, format!("a space named {name} already exists: choose another name"))
            }
            created => created.map_err(|error| explain(error.into())),
        }
    }
}

impl Space {
    /// Removes the space.
    ///
    /// # Errors
    /// If it is a shared directory, or it or its trash is not empty.
    pub async fn remove(&self) -> Result<()> {
        if !self.base.is_empty() {
            return fail(
                ErrorKind::Denied,
                "this is a folder inside a space, so it cannot be deleted as a space",
            );
        }
        if !self.is_allowed(Operation::DeleteSpace, None) {
            let message = if self.auth.is_team_member() {
                "only an administrator can delete a team space"
            } else {
                "you do not have permission to delete this space: ask its owner or an administrator"
            };
            return fail(ErrorKind::Denied, message);
        }
        match buckets::remove(&self.gateway().engine, &self.bucket).await {
            Err(EngineError::Rejected(Rejection::BucketNotEmpty)) => {
                fail(ErrorKind::Invalid, "the space is not empty: delete its files and empty its trash first")
            }
            removed => Ok(removed?),
        }
    }
}

/// The lifecycle rules of a space that keeps so many versions of each file, and perhaps for so many days, as S3 writes them.
fn keeps(versions: u32, days: Option<u32>) -> String {
    let older = versions - 1;
    let newer = match older {
        0 => String::new(),
        some => format!("<NewerNoncurrentVersions>{some}</NewerNoncurrentVersions>"),
    };
    let aged = days.map(|days| {
        format!(
            "<Rule><ID>age</ID><Status>Enabled</Status><Filter></Filter><NoncurrentVersionExpiration>\
             <NoncurrentDays>{days}</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
        )
    });
    let aged = aged.unwrap_or_default();
    format!(
        "<LifecycleConfiguration><Rule><ID>versions</ID><Status>Enabled</Status><Filter></Filter>\
         <Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>\
         <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>{newer}</NoncurrentVersionExpiration>\
         </Rule>{aged}</LifecycleConfiguration>"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spaces_rule_is_one_that_lifecycle_reads() {
        for (versions, days, rules) in [(1, None, 1), (30, None, 1), (30, Some(90), 2)] {
            let documents = BTreeMap::from([("lifecycle".to_owned(), keeps(versions, days))]);
            let config = BucketConfig { documents, ..BucketConfig::default() };
            assert_eq!(holdfast_gateway_bucket::lifecycle::lifecycle_of(&config).len(), rules, "{versions}");
        }
    }
}
