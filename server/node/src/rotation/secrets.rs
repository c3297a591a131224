//! The part of a rotation that changes the metadata. A running cluster and a restore share it.

use crate::system::SystemError;
use holdfast_core::ids::PartitionId;
use holdfast_gateway_identity::{
    revocation::compromise,
    root_key::{self, RootKey},
};
use holdfast_meta_raft_machine::{
    ask::{AdminTokens, BackupNow, LinksAfter},
    command::{BackupChange, Command, Request},
    records::{Authority, BackupPhase},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_admin::{submit, submit_all};
use holdfast_server_config::flags::Keep;
use std::path::Path;

/// What a rotation has ended, beyond what every cluster has.
#[derive(Default)]
pub struct Ended {
    keep: Vec<Keep>,
    pub access_keys: usize,
    pub links: usize,
    pub(crate) cluster_secret: bool,
    backup: bool,
}

impl Ended {
    pub(crate) fn keeping(keep: &[Keep]) -> Self {
        Self { keep: keep.to_vec(), ..Self::default() }
    }

    /// This comes before any new secret is stored, or the old backup would reveal it.
    pub(crate) async fn stop_backup(&mut self, meta: &Meta) -> Result<(), SystemError> {
        submit(meta, BackupChange::RetireKey.into()).await?;
        self.backup |= meta.ask(BackupNow {}).await?.is_some_and(|backup| backup.phase != BackupPhase::Off);
        Ok(())
    }

    /// Ends the credentials, each kind before those that it could create. The authority is stored last, when none of them
    /// can let a host join any more.
    pub(crate) async fn replace(
        &mut self,
        meta: &Meta,
        authority: &Authority,
    ) -> Result<RootKey, SystemError> {
        for (hash, _) in meta.ask(AdminTokens {}).await? {
            submit(meta, Command::DropAdminToken { hash }).await?;
        }
        self.cluster_secret = compromise::end_cluster_secrets(meta).await?;
        compromise::end_sessions(meta).await?;
        let root_key = compromise::until_committed(|| root_key::rotate(meta, 0)).await?;
        if !self.keep.contains(&Keep::AccessKeys) {
            self.access_keys = compromise::end_access_keys(meta).await?;
        }
        submit(meta, Command::ReplaceAuthority(Box::new(authority.clone()))).await?;
        Ok(root_key)
    }

    /// The metadata reveals the URLs of links.
    pub(crate) async fn remove_links(&mut self, meta: &Meta, id: PartitionId) -> Result<(), SystemError> {
        let mut after = Vec::new();
        while !self.keep.contains(&Keep::Links) {
            let (links, _) = meta.ask_in(id, LinksAfter { after }).await?;
            let Some(last) = links.last() else { break };
            after = last.position.clone();
            let removals =
                links.iter().map(|link| Command::RemoveLink { bucket: link.bucket_id(), id: link.id });
            submit_all(meta, removals.map(Request::idempotent).collect()).await?;
            self.links += links.len();
        }
        Ok(())
    }

    /// What the operator must do now, as sentences.
    pub fn next_steps(&self, recovery_key: &Path) -> Vec<String> {
        let steps = [
            (true, format!("Copy the new recovery key {} off site. Keep the old one for earlier backups.", recovery_key.display())),
            (
                self.backup,
                "Nothing is backed up now. After any refill, run \"holdfast backup enable\" with new credentials and an empty bucket, prefix or directory."
                    .to_owned(),
            ),
            (self.cluster_secret, "Set a new cluster secret on every host. No host can join with the old one.".to_owned()),
            (self.access_keys > 0, format!("Give programs new access keys. Keys that were deleted: {}.", self.access_keys)),
            (self.links > 0, format!("Ask users to create their public links again. Links that were removed: {}.", self.links)),
            (!self.keep.is_empty(), "Replace what you kept. A copy of the metadata reveals access keys and links.".to_owned()),
            (true, "Replace the other secrets that \"After a compromise\" in the manual lists.".to_owned()),
        ];
        steps.into_iter().filter_map(|(applies, step)| applies.then_some(step)).collect()
    }
}
