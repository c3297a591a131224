//! Groups of users. `/v1/groups` are placement groups.

use crate::{
    Admin, AdminError, Code, submit,
    users::{Search, used},
};
use holdfast_gateway_identity::{Identities, IdentityError, current, groups};
use holdfast_meta_raft_machine::{ask::AccountOf, command::Command};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Serialize, ToSchema)]
pub struct UserGroup {
    /// As an owner or in a share, the group is `group:NAME`.
    pub name: String,
    pub members: usize,
    /// Bytes that the group's team spaces may hold together.
    pub quota: Option<u64>,
    /// In a list, it is 0 for groups without a quota.
    pub used: u64,
}

async fn show(meta: &Meta, identities: &Identities, name: &str) -> Result<UserGroup, AdminError> {
    if !groups::exists(&identities.records, name) {
        return Err(IdentityError::Unknown("group").into());
    }
    let account = meta.ask(AccountOf { owner: groups::subject(name) }).await?;
    let (quota, used) = (account.map(|account| account.quota), account.map_or(0, |account| account.used));
    Ok(UserGroup { name: name.to_owned(), members: identities.members_of(name, None).count(), quota, used })
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewUserGroup {
    pub name: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupQuota {
    /// Null for no limit.
    pub quota: Option<u64>,
}

#[derive(Serialize, ToSchema)]
pub struct GroupMember {
    pub name: String,
    pub display_name: String,
    /// The membership comes from a provider's group, and each sign-in renews or ends it.
    pub mapped: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Membership {
    pub user: String,
}

impl Admin {
    /// Groups of users, by name.
    pub async fn user_groups(&self, page: Search) -> Result<Vec<UserGroup>, AdminError> {
        let meta = self.metadata();
        let (identities, matches) = (current(&meta).await?, page.matcher());
        let names =
            identities.records.page("group/", page.after.as_deref()).filter(|(name, _)| matches(name));
        let names: Vec<String> = names.take(page.limit()).map(|(name, _)| name).collect();
        let reads: Vec<_> = names.iter().map(|name| show(&meta, &identities, name)).collect();
        futures::future::try_join_all(reads).await
    }

    /// One group.
    pub async fn user_group(&self, name: String) -> Result<UserGroup, AdminError> {
        let meta = self.metadata();
        let mut group = show(&meta, &*current(&meta).await?, &name).await?;
        if group.quota.is_none() {
            group.used = used(&meta).await?.remove(&groups::subject(&name)).unwrap_or_default();
        }
        Ok(group)
    }

    /// Creates a group.
    pub async fn create_user_group(&self, new: NewUserGroup) -> Result<UserGroup, AdminError> {
        let meta = self.metadata();
        groups::create(&meta, &new.name).await?;
        show(&meta, &*current(&meta).await?, &new.name).await
    }

    /// Sets the quota of a group's team spaces.
    pub async fn change_user_group(&self, name: String, change: GroupQuota) -> Result<UserGroup, AdminError> {
        let meta = self.metadata();
        show(&meta, &*current(&meta).await?, &name).await?;
        submit(&meta, Command::SetQuota { owner: groups::subject(&name), bytes: change.quota }).await?;
        self.user_group(name).await
    }

    /// Deletes a group that owns no space. Its members lose what was shared with it.
    pub async fn delete_user_group(&self, name: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        if let Some((bucket, _)) = meta.buckets(Some(&groups::subject(&name))).await?.first() {
            let text = format!("the group owns the space {}: hand it over or delete it first", bucket.name);
            return Err(AdminError::new(Code::NotEmpty, text));
        }
        groups::delete(&meta, &name).await?;
        Ok(())
    }

    /// A group's members, by name.
    pub async fn group_members(&self, group: String, page: Search) -> Result<Vec<GroupMember>, AdminError> {
        let meta = self.metadata();
        let (identities, matches) = (current(&meta).await?, page.matcher());
        if !groups::exists(&identities.records, &group) {
            return Err(IdentityError::Unknown("group").into());
        }
        let users = identities
            .members_of(&group, page.after.as_deref())
            .filter_map(|name| Some(identities.user(&name)?.user.clone()));
        let shown =
            users.filter(|user| matches(&user.name) || matches(&user.display_name)).map(|user| GroupMember {
                name: user.name.clone(),
                display_name: user.display_name.clone(),
                mapped: groups::is_mapped(&identities.records, &group, &user.name),
            });
        Ok(shown.take(page.limit()).collect())
    }

    /// Adds a user to a group.
    pub async fn add_group_member(&self, group: String, member: Membership) -> Result<(), AdminError> {
        let meta = self.metadata();
        groups::add_member(&meta, &group, &member.user).await?;
        Ok(())
    }

    /// Removes a user from a group. The user's next request finds the group's spaces and shares gone.
    pub async fn remove_group_member(&self, group: String, member: Membership) -> Result<(), AdminError> {
        let meta = self.metadata();
        groups::remove_member(&meta, &group, &member.user).await?;
        Ok(())
    }
}
