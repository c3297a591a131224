//! Lists and creates team spaces, which are the buckets that groups own.

use crate::{
    Admin, AdminError, Code,
    buckets::{NewBucket, checked_display_name, find},
    error::fail,
    teams::MemberShown,
    users::Search,
};
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_gateway_files::{bucket_names_for, display_name_of};
use holdfast_gateway_identity::{Identities, IdentityError, current, groups, teams};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, BucketNamed, UsageOf},
    records::{Bucket, BucketConfig, BucketQuota},
};
use holdfast_meta_raft_server::{
    Meta,
    audit_log::{add_detail, outside_action},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

const QUERIES_AT_ONCE: usize = 64;

/// A space can have 1,000 members, and a page 1,000 spaces.
const MEMBERS_IN_LIST: usize = 5;

#[derive(Serialize, ToSchema)]
pub struct TeamSpace {
    /// The bucket.
    pub name: String,
    pub display_name: String,
    /// The group that owns it.
    pub group: String,
    /// Users and groups, without a group that was created for the space and is still empty. A list of spaces has only the first five.
    pub members: Vec<MemberShown>,
    pub member_count: usize,
    /// Bytes of all versions.
    pub used: u64,
    /// The space's own quota in bytes.
    pub quota: Option<u64>,
    /// The quota for all spaces of the group together.
    pub group_quota: Option<u64>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewTeamSpace {
    /// The name that people see, such as `Sales Team`: one line of at most 60 characters.
    pub display_name: String,
    /// An existing group, whose members become the managers. Without it, the space gets a new, empty group.
    pub group: Option<String>,
}

/// By the bucket's name. It asks for each group, because there are far fewer groups than buckets.
async fn all_spaces(meta: &Meta, identities: &Identities) -> Result<Vec<(Bucket, BucketConfig)>, AdminError> {
    let owners = Vec::from_iter(identities.records.below("group/").map(|(name, _)| groups::subject(&name)));
    let reads = stream::iter(owners).map(|owner: String| async move { meta.buckets(Some(&owner)).await });
    let mut spaces: Vec<_> = reads.buffer_unordered(QUERIES_AT_ONCE).try_concat().await?;
    spaces.sort_by(|(one, _), (other, _)| one.name.cmp(&other.name));
    Ok(spaces)
}

async fn show(
    meta: &Meta,
    identities: &Identities,
    bucket: &Bucket,
    config: &BucketConfig,
    members_max: usize,
) -> Result<TeamSpace, AdminError> {
    let Some(group) = groups::name_of(&config.owner) else {
        return fail(Code::NotFound, format!("{} is not a team space: no group owns it", bucket.name));
    };
    let mut members = teams::members(identities, bucket.id, &config.owner);
    members.retain(|(subject, _)| *subject != config.owner || !groups::is_placeholder(identities, group));
    Ok(TeamSpace {
        name: bucket.name.clone(),
        display_name: display_name_of(&bucket.name, config),
        group: group.to_owned(),
        member_count: members.len(),
        members: members
            .into_iter()
            .take(members_max)
            .map(|(subject, role)| MemberShown::new(identities, subject, role))
            .collect(),
        used: meta.ask(UsageOf { bucket: bucket.id }).await?.unwrap_or_default().bytes,
        quota: BucketQuota::of(config).bytes,
        group_quota: meta.ask(AccountOf { owner: config.owner.clone() }).await?.map(|account| account.quota),
    })
}

impl Admin {
    /// Team spaces, by the bucket's name.
    pub async fn team_spaces(&self, page: Search) -> Result<Vec<TeamSpace>, AdminError> {
        let meta = &self.metadata();
        let (identities, matches) = (&*current(meta).await?, page.matcher());
        let mut spaces = all_spaces(meta, identities).await?;
        spaces.retain(|(bucket, config)| {
            Some(&bucket.name) > page.after.as_ref()
                && (matches(&bucket.name) || matches(&display_name_of(&bucket.name, config)))
        });
        spaces.truncate(page.limit());
        let read = |(bucket, config): (Bucket, BucketConfig)| async move {
            show(meta, identities, &bucket, &config, MEMBERS_IN_LIST).await
        };
        stream::iter(spaces).map(read).buffered(QUERIES_AT_ONCE).try_collect().await
    }

    /// One team space, with all members.
    pub async fn team_space(&self, bucket: &str) -> Result<TeamSpace, AdminError> {
        let meta = self.metadata();
        let view = find(&meta, bucket).await?;
        show(&meta, &*current(&meta).await?, &view.bucket, &view.config, usize::MAX).await
    }

    /// Creates a team space under the first derived name that no bucket has, and that no group has or had.
    pub async fn create_team_space(&self, new: NewTeamSpace) -> Result<TeamSpace, AdminError> {
        let meta = self.metadata();
        let Some(display_name) = checked_display_name(&meta, Some(new.display_name)).await? else {
            return fail(Code::InvalidRequest, "a team space needs a name, such as Sales Team");
        };
        // Members could not tell two such spaces apart, and a repeated request must not make a second one.
        let spaces = all_spaces(&meta, &*current(&meta).await?).await?;
        let mut taken = spaces.iter().map(|(bucket, config)| display_name_of(&bucket.name, config));
        if let Some(taken) = taken.find(|taken| taken.to_lowercase() == display_name.to_lowercase()) {
            return fail(
                Code::AlreadyExists,
                format!("a team space named {taken} exists: choose another name"),
            );
        }
        for name in bucket_names_for(&display_name) {
            if self.try_create_team_space(&name, &display_name, new.group.as_deref()).await? {
                return self.team_space(&name).await;
            }
        }
        fail(Code::Conflict, "no free bucket name was found: try again")
    }

    /// False if `name` is taken. Both steps only create, so a race cannot adopt somebody else's group or bucket.
    async fn try_create_team_space(
        &self,
        name: &str,
        display_name: &str,
        existing_group: Option<&str>,
    ) -> Result<bool, AdminError> {
        let meta = self.metadata();
        if meta.ask(BucketNamed { name: name.to_owned() }).await?.is_some() {
            return Ok(false);
        }
        if existing_group.is_none() {
            if groups::was_deleted(&current(&meta).await?.records, name) {
                return Ok(false);
            }
            match outside_action(groups::create_for_team_space(&meta, name)).await {
                Err(IdentityError::Exists(_)) => return Ok(false),
                created => created?,
            }
        }
        let group = existing_group.unwrap_or(name);
        add_detail("group", group);
        add_detail("bucket", name);
        let bucket = NewBucket {
            name: name.to_owned(),
            display_name: Some(display_name.to_owned()),
            owner: Some(groups::subject(group)),
            ..NewBucket::default()
        };
        // After a failure the empty group stays, because the bucket may exist although its answer was lost.
        self.create_bucket(bucket).await.map(|_| true)
    }
}
