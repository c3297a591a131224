//! Remembers the user's spaces across restarts, so that each new or ended share is reported once.

use super::view::{Action, Notification, and_more};
use crate::{
    space_choice::{self, Audience},
    window::Page,
};
use holdfast_client_api::Account;
use holdfast_client_daemon::{Shown, home::Home};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_proto::sync::Space;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fs};

const FILE: &str = "tray-shares.json";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownShares {
    /// The user and the server that the list belongs to.
    account: String,
    /// Maps each space's id, which a rename does not change, to its name if it is a share or a team space. The user's own
    /// spaces map to `None`. They are recorded because an older server lists team spaces as the user's own, and those
    /// must not be reported as new after its upgrade.
    spaces: BTreeMap<String, Option<String>>,
}

/// A bucket and a shared folder can have the same id, so the key includes the kind.
fn key(space: &Space) -> String {
    format!("{}-{}", if space.name.contains('/') { "folder" } else { "space" }, space.id)
}

fn is_share(space: &Space) -> bool {
    [Audience::Team, Audience::Owner].contains(&Audience::of(space))
}

impl KnownShares {
    /// Stores the present list, and returns the notifications for what has changed.
    pub fn update(home: &Home, account: &Account, spaces: &[Space], folders: &[Shown]) -> Vec<Notification> {
        let (known, name) = (Self::load(home), format!("{} at {}", account.user, account.server));
        let (news, current) = (known.news(&name, spaces, folders), Self::new(name.clone(), spaces));
        if current != known
            && let Err(error) = current.store(home)
        {
            // The same news would otherwise be repeated after every request.
            tracing::warn!(%error, "cannot store the list of shares");
            return Vec::new();
        }
        news
    }

    pub fn new(account: String, spaces: &[Space]) -> Self {
        let entry = |space: &Space| (key(space), is_share(space).then(|| space.name.clone()));
        Self { account, spaces: spaces.iter().map(entry).collect() }
    }

    /// Returns an empty list if the file is missing or damaged.
    pub fn load(home: &Home) -> Self {
        let stored = fs::read(home.path().join(FILE)).unwrap_or_default();
        serde_json::from_slice(&stored).unwrap_or_default()
    }

    pub fn store(&self, home: &Home) -> Result<()> {
        let path = home.path().join(FILE);
        let text = serde_json::to_vec(self).or_else(|error| plain(error.to_string()))?;
        fs::write(&path, text).map_err(at(&path))
    }

    /// Notifications for the shares that began or ended since this list. There are none if it is another account's.
    pub fn news(&self, account: &str, spaces: &[Space], folders: &[Shown]) -> Vec<Notification> {
        let mut news = Vec::new();
        if self.account != account {
            return news;
        }
        let added: Vec<&Space> =
            spaces.iter().filter(|space| is_share(space) && !self.spaces.contains_key(&key(space))).collect();
        if let Some(first) = added.first() {
            let body = format!("{}{}.", space_choice::title(first), and_more(added.len()));
            news.push(
                Notification::new("Shared with you", body)
                    .with_button("Sync it…", Action::OpenWindow(Page::Add)),
            );
        }
        let is_listed = |id: &str| spaces.iter().any(|space| key(space) == id);
        // A synced folder has its own notification when it stops.
        let is_synced = |name: &str| {
            folders.iter().any(|folder| folder.space == name || folder.space.starts_with(&format!("{name}/")))
        };
        let gone = self.spaces.iter().filter(|(id, _)| !is_listed(id.as_str()));
        let ended: Vec<&str> =
            gone.filter_map(|(_, name)| name.as_deref()).filter(|name| !is_synced(name)).collect();
        if let Some(first) = ended.first() {
            let body = format!("You no longer have access to {first}{}.", and_more(ended.len()));
            news.push(Notification::new("A share has ended", body));
        }
        news
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn space(id: u64, name: &str, role: &str, kind: &str) -> Space {
        Space { id, name: name.into(), role: role.into(), kind: kind.into(), ..Space::default() }
    }

    fn titles(before: &[Space], now: &[Space], folders: &[Shown]) -> Vec<&'static str> {
        let stored = serde_json::to_string(&KnownShares::new("ada".into(), before)).unwrap();
        let known: KnownShares = serde_json::from_str(&stored).unwrap();
        known.news("ada", now, folders).into_iter().map(|told| told.title).collect()
    }

    #[test]
    fn only_new_and_ended_shares_are_reported() {
        let (plans, renamed) =
            ([space(7, "bob/plans", "editor", "shared")], [space(7, "bob/ideas", "viewer", "shared")]);
        let team = [space(7, "studio", "owner", "team")];
        assert_eq!(titles(&[], &plans, &[]), ["Shared with you"]);
        assert_eq!(titles(&plans, &team, &[]), ["Shared with you", "A share has ended"]);
        assert!(titles(&plans, &renamed, &[]).is_empty());
        assert!(titles(&[], &[space(1, "docs", "owner", "private")], &[]).is_empty());
        assert!(titles(&[space(7, "studio", "owner", "")], &team, &[]).is_empty());
        assert!(titles(&plans, &[], &[Shown { space: "bob/plans".into(), ..Shown::default() }]).is_empty());
        assert!(KnownShares::default().news("ada", &plans, &[]).is_empty());
    }
}
