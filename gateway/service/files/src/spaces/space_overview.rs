//! Everything that a user can open, single shared files included.

use crate::{
    Caller, Files, Role, SpaceInfo, SpaceLabel,
    share::{
        SHOWN_MAX,
        file_share::{file_name, space_name},
        issuer::is_active,
        share_listing::fair_selection,
    },
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::Result;
use holdfast_gateway_identity::shown;
use holdfast_meta_raft_machine::records::BucketQuota;
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceOverview {
    /// What [`Files::open`] takes. It stays the same when a shared folder or file is moved or renamed.
    pub id: String,
    /// The name of the bucket, or of the shared folder or file.
    pub name: String,
    pub owner: String,
    pub role: Role,
    pub is_file: bool,
    /// Size and number of files; 0 for a shared folder.
    pub bytes: u64,
    pub files: u64,
    /// The quota of a whole space. A shared folder or file has none.
    pub quota: BucketQuota,
    pub label: SpaceLabel,
}

impl From<SpaceInfo> for SpaceOverview {
    fn from(SpaceInfo { name, id, owner, role, bytes, files }: SpaceInfo) -> Self {
        let id = name.split_once('/').map_or_else(|| name.clone(), |(bucket, _)| format!("{bucket}/@{id}"));
        let name = name.rsplit('/').next().unwrap_or_default().to_owned();
        let label = SpaceLabel::shared(&name);
        Self { id, name, owner, role, is_file: false, bytes, files, quota: BucketQuota::default(), label }
    }
}

impl Files {
    /// The caller's spaces, then the folders and the files that are shared with the caller.
    ///
    /// # Errors
    /// If the caller is no longer valid.
    #[boxed]
    pub async fn space_overview(&self, caller: &Caller) -> Result<Vec<SpaceOverview>> {
        let mut spaces: Vec<SpaceOverview> = Vec::new();
        let mut ids = BTreeSet::new();
        let list = self.list_spaces(caller).await?;
        for mut space in list.spaces.into_iter().map(SpaceOverview::from) {
            space.quota = list.bucket_quotas.get(&space.id).copied().unwrap_or_default();
            if let Some(label) = list.labels.get(&space.id) {
                space.label = label.clone();
            }
            let is_shared_with_self = space.role != Role::Owner && space.owner == caller.user;
            if !is_shared_with_self && ids.insert(space.id.clone()) {
                spaces.push(space);
            }
        }
        let mut shares = Vec::new();
        for subject in self.gateway().identities.directory.now().subjects_of(&caller.user) {
            shares.extend(self.file_shares(None, Some(&subject)).await?);
        }
        let buckets = self.bucket_owners(shares.iter().map(|(bucket, ..)| *bucket).collect()).await?;
        let (identities, mut active) = (self.gateway().identities.directory.now(), Vec::new());
        for (id, number, share) in shares {
            let Some((bucket, owner)) = buckets.get(&id) else { continue };
            if is_active(&identities, id, owner, share.issuer.as_deref()) && *owner != caller.user {
                let issuer = share.issuer.clone().unwrap_or_else(|| owner.clone());
                active.push((issuer, (bucket, owner, number, share)));
            }
        }
        for (bucket, owner, number, share) in fair_selection(active, SHOWN_MAX) {
            let Some(bytes) = self.shared_file_size(bucket, &share).await? else { continue };
            if self.is_closed_to(&caller.user, bucket, &share.path).await? {
                continue;
            }
            spaces.push(SpaceOverview {
                id: space_name(bucket, number),
                name: String::from_utf8_lossy(file_name(&share)).into_owned(),
                owner: shown(owner).to_owned(),
                role: Role::of_guest(share.writes),
                is_file: true,
                bytes,
                files: 1,
                label: SpaceLabel::shared(&String::from_utf8_lossy(file_name(&share))),
                quota: BucketQuota::default(),
            });
        }
        Ok(spaces)
    }
}
