//! The names that people see in place of a deleted user's. Versions, comments and the journal store logins and cannot be
//! rewritten, so whatever shows one asks here.

use crate::{
    Identities, IdentityError, Records,
    change::{ID_LETTERS, change, invalid, random_text},
};
use holdfast_meta_raft_server::Meta;

fn record_of(user: &str) -> String {
    format!("gone/{user}")
}

/// A name that no user can have.
fn anonymous() -> String {
    format!("deleted user {}", random_text(ID_LETTERS, 6))
}

/// Reserves a deleted user's name. A guest's is an address, and is always hidden.
pub(crate) fn mark_deleted(records: &mut Records, user: &str, is_guest: bool) {
    records.insert(record_of(user), if is_guest { anonymous() } else { String::new() });
}

/// Gives a deleted user the name of `successor`, or an anonymous one, and returns it.
///
/// # Errors
/// If no user of this name was deleted.
pub async fn set(meta: &Meta, user: &str, successor: Option<&str>) -> Result<String, IdentityError> {
    change(meta, |records| {
        let Some(known) = records.get(&record_of(user)) else {
            return invalid(format!("no user {user} was deleted: check the name, or delete the user first"));
        };
        let known = Some(known).filter(|known| known.contains(' '));
        let alias = successor.map(str::to_owned).or(known).unwrap_or_else(anonymous);
        records.insert(record_of(user), alias.clone());
        Ok(alias)
    })
    .await
}

impl Identities {
    /// The name that replaces a deleted user's login, if there is one.
    pub fn alias_of(&self, user: &str) -> Option<String> {
        let alias_of = |user: &str| self.records.get(&record_of(user)).filter(|alias| !alias.is_empty());
        // The successor of a hired guest can be anonymized in turn.
        alias_of(user).map(|alias| alias_of(&alias).unwrap_or(alias))
    }

    /// The login behind an anonymous name.
    pub fn anonymized_as(&self, alias: &str) -> Option<String> {
        let mut all = self.records.page(&record_of(""), None);
        alias.contains(' ').then(|| all.find(|(_, known)| known == alias))?.map(|(user, _)| user)
    }

    /// The login that people see.
    pub fn shown_login(&self, user: &str) -> String {
        self.alias_of(user).unwrap_or_else(|| user.to_owned())
    }
}
