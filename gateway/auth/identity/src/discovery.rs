//! The setting that limits which people and groups a user can find. Sharing by a complete login or address always works.

use crate::{
    Identities, IdentityError, Records, attached,
    change::{change, write},
    groups,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The identity record of the setting.
pub const RECORD: &str = "discovery";

/// Which people and groups are suggested to a user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Discovery {
    /// All users and groups.
    #[default]
    Everyone,
    /// The user's own groups and their members.
    Groups,
    /// Only a complete login, address or group name is found.
    Exact,
}

impl Discovery {
    /// The current setting. A damaged record gives the strictest one.
    pub fn of_cluster(records: &Records) -> Self {
        match records.contains_key(RECORD) {
            true => records.parse(RECORD).unwrap_or(Self::Exact),
            false => Self::default(),
        }
    }
}

/// Changes the setting.
///
/// # Errors
/// During a rolling upgrade, because older gateways would ignore it.
pub async fn set(meta: &Meta, discovery: Discovery) -> Result<(), IdentityError> {
    attached::require_available(meta).await?;
    change(meta, |records| write(records, RECORD.to_owned(), &discovery)).await
}

/// The groups that `user` may find with the text `search`, by name. The caller still has to match them against it.
pub fn visible_groups<'a>(
    identities: &'a Identities,
    user: &str,
    search: &'a str,
) -> Box<dyn Iterator<Item = String> + 'a> {
    let all = identities.records.below("group/").map(|(name, _)| name);
    match Discovery::of_cluster(&identities.records) {
        _ if identities.is_guest(user) => Box::new(std::iter::empty()),
        Discovery::Everyone => Box::new(all),
        Discovery::Groups => Box::new(identities.groups_of(user)),
        Discovery::Exact => {
            let wanted = groups::name_of(search).unwrap_or(search);
            Box::new(all.filter(move |name| name.eq_ignore_ascii_case(wanted)))
        }
    }
}
