//! Guests, and the policy that allows them.

use crate::{Admin, AdminError, users::Search};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    Identities, User, current,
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

    pub async fn guest_policy(&self) -> Result<GuestPolicy, AdminError> {
        Ok(GuestPolicy::clone(&current(&self.metadata()).await?.guest_policy))
    }

    pub async fn set_guest_policy(&self, policy: GuestPolicy) -> Result<GuestPolicy, AdminError> {
        Ok(guests::set_policy(&self.metadata(), policy).await?)
    }
}
