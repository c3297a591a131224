//! Works out who can read a folder, and who gains or loses access by a move into or out of a restricted one.

use crate::{LinkKind, Operation, Space, share::issuer::is_active, stored_links, tree::paths::with_slash};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{Result, grants::link_is_active};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{Identities, Who, groups, teams};
use std::collections::{BTreeMap, BTreeSet};

/// The effect of a move or a copy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessChange {
    /// Logins. Policies and ACLs are not considered.
    pub gains: BTreeSet<String>,
    pub loses: BTreeSet<String>,
    /// A download link will serve the items, or will stop serving them.
    pub gains_link: bool,
    pub loses_link: bool,
}

/// A bucket's grants that are in force, each with the key that it is for.
struct Grants {
    users: BTreeMap<String, Vec<Vec<u8>>>,
    links: Vec<Vec<u8>>,
}

/// Whether a grant for `granted` reaches the content of `folder`, or something in one of the `items`.
fn reaches(granted: &[u8], folder: &[u8], items: &[Vec<u8>]) -> bool {
    (granted.is_empty() || granted.ends_with(b"/")) && folder.starts_with(granted)
        || items.iter().any(|item| matches!(granted.strip_prefix(item.as_slice()), Some([] | [b'/', ..])))
}

fn users_of(identities: &Identities, subject: &str) -> Vec<String> {
    match groups::name_of(subject) {
        Some(group) => identities.members_of(group, None).collect(),
        None => vec![subject.to_owned()],
    }
}

impl Space {
    async fn all_grants(&self) -> Result<Grants> {
        let (id, owner) = (self.bucket.bucket.id, self.bucket.config.owner.as_str());
        let mut shares = Vec::new();
        for (_, subject, folders) in self.files.folder_shares(Some(id), None).await? {
            shares.extend(folders.0.into_iter().map(|share| (subject.clone(), share.path, share.issuer)));
        }
        let files = self.files.file_shares(Some(id), None).await?.into_iter();
        shares.extend(files.map(|(_, _, share)| (share.user, share.path, share.issuer)));
        let links = stored_links(self.gateway().meta(), id).await?;
        let identities = self.gateway().identities.directory.now();
        shares.retain(|(_, _, issuer)| is_active(&identities, id, owner, issuer.as_deref()));
        let members = teams::members(&identities, id, owner).into_iter().map(|(member, _)| member);
        let whole = members.chain([owner.to_owned()]).map(|member| (member, Vec::new()));
        let mut users = BTreeMap::<String, Vec<Vec<u8>>>::new();
        for (subject, key) in whole.chain(shares.into_iter().map(|(subject, key, _)| (subject, key))) {
            users_of(&identities, &subject)
                .into_iter()
                .for_each(|user| users.entry(user).or_default().push(key.clone()));
        }
        let serves = |kind, link| {
            kind == LinkKind::Download && link_is_active(&identities, &self.bucket, link, unix_ms())
        };
        let links = links
            .iter()
            .filter(|(kind, _, link)| serves(*kind, link))
            .map(|(_, _, link)| link.path.clone())
            .collect();
        Ok(Grants { users, links })
    }

    /// The users who can read `items` if they are in `folder`, and whether a link serves them.
    fn readers(&self, grants: &Grants, folder: &[u8], items: &[Vec<u8>]) -> (BTreeSet<String>, bool) {
        let identities = self.gateway().identities.directory.now();
        let is_cleared = |user: &str| {
            identities.principal(user).map(Who::User).is_some_and(|who| {
                self.bucket.clearance(&who).is_none_or(|clearance| !clearance.closes(folder))
            })
        };
        let reached =
            grants.users.iter().filter(|(_, keys)| keys.iter().any(|key| reaches(key, folder, items)));
        let users = reached.map(|(user, _)| user.clone()).filter(|user| is_cleared(user)).collect();
        (
            users,
            !self.bucket.is_restricted(folder) && grants.links.iter().any(|key| reaches(key, folder, items)),
        )
    }

    /// Keeps the users and groups that give somebody access to the folder with this key, or to something in it.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn with_access(&self, key: &[u8], mut subjects: Vec<String>) -> Result<Vec<String>> {
        let itself = [key.strip_suffix(b"/").unwrap_or(key).to_vec()];
        let (readers, _) = self.readers(&self.all_grants().await?, key, &itself);
        let identities = self.gateway().identities.directory.now();
        subjects.retain(|subject| users_of(&identities, subject).iter().any(|user| readers.contains(user)));
        Ok(subjects)
    }

    /// What changes if the items at `paths` are moved or copied into the folder `to`. It is empty unless one of them enters or
    /// leaves a restricted folder.
    ///
    /// # Errors
    /// If the caller may not read an item, or write in that folder.
    #[boxed]
    pub async fn access_change(
        &self,
        paths: &[Vec<u8>],
        target: &Self,
        to: &[u8],
        is_copy: bool,
    ) -> Result<AccessChange> {
        self.check_selection(paths)?;
        let to = target.resolve(to).await?;
        let to = if to.is_empty() { target.base.clone() } else { with_slash(&target.entry_key(&to)?) };
        target.require(Operation::Write, Some(&[to.as_slice(), b"*"].concat()))?;
        let around = |space: &Self, key: &[u8]| {
            Vec::from_iter(space.restrictions_around(key).iter().map(|record| record.node))
        };
        let mut by_folder = BTreeMap::<Vec<u8>, Vec<Vec<u8>>>::new();
        for path in paths {
            let key = self.entry_key(&self.resolve(path).await?)?;
            self.require(Operation::Read, Some(&key))?;
            let folder = key[..key.iter().rposition(|byte| *byte == b'/').map_or(0, |end| end + 1)].to_vec();
            if around(self, &folder) != around(target, &to) {
                by_folder.entry(folder).or_default().push(key);
            }
        }
        let mut change = AccessChange::default();
        if by_folder.is_empty() {
            return Ok(change);
        }
        let (own, others) = (self.all_grants().await?, target.all_grants().await?);
        let keeps_grants = !is_copy && self.bucket.bucket.id == target.bucket.bucket.id;
        for (folder, items) in by_folder {
            let (before, had_link) = self.readers(&own, &folder, &items);
            let (after, has_link) = target.readers(&others, &to, if keeps_grants { &items } else { &[] });
            change.gains.extend(after.difference(&before).cloned());
            change.loses.extend(before.difference(&after).filter(|_| !is_copy).cloned());
            change.gains_link |= has_link && !had_link;
            change.loses_link |= had_link && !has_link && !is_copy;
        }
        Ok(change)
    }
}
