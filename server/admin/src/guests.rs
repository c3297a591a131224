//! Guests, and the policy that allows them.

use crate::{Admin, AdminError, Code, shares::pass_on, users::Search};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    Identities, User, aliases, change, current,
    guests::{self, GuestPolicy},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Serialize, ToSchema)]
pub struct GuestShown {
    /// The guest's user name.
    pub name: String,
    pub email: Option<String>,
    pub invited_by: String,
    pub created_ms: u64,
    pub until_ms: Option<u64>,
    /// `invited` until the guest has chosen a password, then `active`. Without access: `ended`, `not_allowed` by the policy,
    /// or `disabled`.
    #[schema(value_type = String)]
    pub state: &'static str,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GuestEnd {
    /// When the guest's access ends. Null: never.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required)]
    pub until_ms: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Hiring {
    /// The person's account, such as one from a sign-on provider. It gets the guest's shares, and the guest is deleted.
    /// Without it, the guest becomes a full user with the same login.
    pub user: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct Hired {
    /// The user who has the shares now.
    pub user: String,
    /// The shares that could not be passed on, because their file or folder is in the trash.
    pub ended_shares: Vec<String>,
}

impl GuestShown {
    fn of(identities: &Identities, user: User) -> Option<Self> {
        let guest = user.guest.clone()?;
        let state = match guests::refusal(identities, &user, unix_ms()) {
            _ if user.disabled => "disabled",
            Some(_) if guest.until_ms.is_some_and(|until_ms| until_ms <= unix_ms()) => "ended",
            Some(_) => "not_allowed",
            None if user.password.is_none() => "invited",
            None => "active",
        };
        let (invited_by, until_ms) = (guest.invited_by, guest.until_ms);
        Some(Self {
            name: user.name,
            email: user.email,
            invited_by,
            created_ms: user.created_ms,
            until_ms,
            state,
        })
    }
}

impl Admin {
    /// Guests, by name.
    pub async fn guests(&self, page: Search) -> Result<Vec<GuestShown>, AdminError> {
        let (identities, matches) = (current(&self.metadata()).await?, page.matcher());
        let all = identities
            .users_after(page.after.as_deref())
            .filter_map(|user| GuestShown::of(&identities, user));
        let is_wanted = |guest: &GuestShown| {
            [&guest.name, &guest.invited_by].into_iter().chain(&guest.email).any(|text| matches(text))
        };
        Ok(all.filter(is_wanted).take(page.limit()).collect())
    }

    pub async fn set_guest_end(&self, name: &str, end: GuestEnd) -> Result<GuestShown, AdminError> {
        let meta = self.metadata();
        let name = current(&meta).await?.resolve_login(name);
        let user = guests::set_end(&meta, &name, end.until_ms).await?;
        GuestShown::of(&*current(&meta).await?, user)
            .ok_or_else(|| AdminError::invalid("this user is no guest"))
    }

    pub async fn hire_guest(&self, name: &str, hiring: Hiring) -> Result<Hired, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        let guest = identities.resolve_login(name);
        if !identities.is_guest(&guest) {
            return Err(AdminError::new(
                Code::NotFound,
                format!("there is no guest {name}: see `holdfast guest list`"),
            ));
        }
        let Some(user) = hiring.user else {
            guests::hire(&meta, &guest).await?;
            return Ok(Hired { user: guest, ended_shares: Vec::new() });
        };
        if !identities.has_user(&user) || identities.is_guest(&user) {
            return Err(AdminError::invalid(format!(
                "{user} is no full user: give a login from `holdfast user list`"
            )));
        }
        let ended_shares = pass_on(&meta, &guest, Some(&user)).await?;
        change::delete_user(&meta, &guest).await?;
        aliases::set(&meta, &guest, Some(&user)).await?;
        Ok(Hired { user, ended_shares })
    }

    /// Hides the name of a deleted user. Returns the one that people see instead.
    pub async fn anonymize_user(&self, name: &str) -> Result<String, AdminError> {
        let meta = self.metadata();
        let alias = aliases::set(&meta, name, None).await?;
        pass_on(&meta, name, None).await.map(|_| alias)
    }

    pub async fn guest_policy(&self) -> Result<GuestPolicy, AdminError> {
        Ok(GuestPolicy::clone(&current(&self.metadata()).await?.guest_policy))
    }

    pub async fn set_guest_policy(&self, policy: GuestPolicy) -> Result<GuestPolicy, AdminError> {
        Ok(guests::set_policy(&self.metadata(), policy).await?)
    }
}
