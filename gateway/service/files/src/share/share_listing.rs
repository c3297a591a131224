//! The list of what is shared with a user. No issuer can push the shares of another out of it.

use crate::{
    Files, Role, SpaceInfo,
    share::{SHOWN_MAX, issuer::is_active},
};
use holdfast_gateway_bucket::{Result, grants};
use holdfast_gateway_identity::{Who, shown};
use holdfast_meta_raft_machine::records::Shares;
use std::collections::BTreeMap;

/// At most `max` of the shares, in their order. If there are more, the issuers take turns.
pub(crate) fn fair_selection<T>(shares: Vec<(String, T)>, max: usize) -> Vec<T> {
    let (mut counts, mut ranked) = (BTreeMap::<String, usize>::new(), Vec::new());
    for (position, (issuer, share)) in shares.into_iter().enumerate() {
        let count = counts.entry(issuer).or_default();
        *count += 1;
        ranked.push((*count, position, share));
    }
    ranked.sort_by_key(|(turn, position, _)| (*turn, *position));
    ranked.truncate(max);
    ranked.sort_by_key(|(_, position, _)| *position);
    ranked.into_iter().map(|(_, _, share)| share).collect()
}

impl Files {
    /// Whether a restricted folder keeps a user from a shared key.
    pub(crate) async fn is_closed_to(&self, user: &str, bucket: &str, key: &[u8]) -> Result<bool> {
        if key.is_empty() {
            return Ok(false);
        }
        let (view, _) = self.gateway().lookup(bucket, None).await?;
        let who = self.gateway().identities.directory.now().principal(user).map_or(Who::Anonymous, Who::User);
        Ok(view.is_some_and(|view| view.clearance(&who).is_some_and(|clearance| clearance.closes(key))))
    }

    /// The directories that are shared with a user, as spaces.
    pub(crate) async fn shared_with(&self, user: &str) -> Result<Vec<SpaceInfo>> {
        let (identities, mut found) = (self.gateway().identities.directory.now(), Vec::new());
        let subjects = identities.subjects_of(user);
        for subject in &subjects {
            found.extend(self.folder_shares(None, Some(subject.clone())).await?);
        }
        let names = self.bucket_owners(found.iter().map(|(bucket, ..)| *bucket).collect()).await?;
        let mut active = Vec::new();
        for (bucket, subject, Shares(shares)) in found {
            let Some((name, owner)) = names.get(&bucket) else { continue };
            if subject != user && grants::manages(&identities, user, bucket, owner) {
                continue;
            }
            for share in shares {
                if is_active(&identities, bucket, owner, share.issuer.as_deref()) {
                    let issuer = share.issuer.clone().unwrap_or_else(|| owner.clone());
                    active.push((issuer, (bucket, name, owner, share)));
                }
            }
        }
        let mut spaces: Vec<SpaceInfo> = Vec::new();
        for (bucket, name, owner, share) in fair_selection(active, SHOWN_MAX) {
            if self.is_closed_to(user, name, &share.path).await? {
                continue;
            }
            let name = format!("{name}/{}", String::from_utf8_lossy(&share.path));
            let name = name.trim_end_matches('/').to_owned();
            let id = if share.path.is_empty() {
                Some(bucket.0)
            } else {
                self.directory_node(bucket, &share.path).await?.map(|node| node.0)
            };
            let Some(id) = id else { continue };
            let (owner, role) = (shown(owner).to_owned(), Role::of_guest(share.writes));
            match spaces.iter_mut().find(|space| space.name == name) {
                Some(space) if share.writes => space.role = role,
                Some(_) => {}
                None => spaces.push(SpaceInfo { name, id, owner, role, bytes: 0, files: 0 }),
            }
        }
        Ok(spaces)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_shares_of_one_issuer_do_not_hide_those_of_another() {
        let shares = |issuers: &str| Vec::from_iter(issuers.chars().map(String::from).zip(0..));
        assert_eq!(fair_selection(shares("mmmmmab"), 4), [0, 1, 5, 6]);
        assert_eq!(fair_selection(shares("mma"), 4), [0, 1, 2]);
    }
}
