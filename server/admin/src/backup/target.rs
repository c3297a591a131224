//! The checks that a target must pass before a backup is written to it.

use super::{NewBackup, check_may_leave};
use crate::{Admin, AdminError, Code, error::fail};
use bytes::Bytes;
use futures::TryStreamExt;
use holdfast_boxed::boxed;
use holdfast_gateway_backup::{
    Repository,
    store::{Location, MARKER, Protection, Store, normalize_prefix},
};
use holdfast_gateway_bucket::replication;
use holdfast_gateway_identity::targets::{Remote, is_same_store};
use holdfast_kv::mounts::{require_mounted, resolved};
use holdfast_meta_raft_archive::backup::KEYS;
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, ConfiguredBuckets, CurrentVersion},
    records::{Backup, BackupKey, BackupTarget, RemoteAccess},
};
use std::{
    fmt::Display,
    path::{Component, Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// Shorter than the admin API's limit for a request, so that the error names the target.
const TEST_TIMEOUT: Duration = Duration::from_secs(24);

/// Leaves time to change the limits of a backup whose target is down.
const RETEST_TIMEOUT: Duration = Duration::from_secs(10);

/// How the target in use protects the backup now. Its versioning or its policy can have changed since the first test.
#[boxed]
pub(super) async fn current_protection(location: &Location) -> Protection {
    if let Location::Directory(_) = location {
        return Protection::None;
    }
    let test = async {
        // The test would write a missing marker, and so hide that the bucket was emptied.
        location.open().ok()?.size(MARKER).await.ok()??;
        location.prepare().await.ok()
    };
    tokio::time::timeout(RETEST_TIMEOUT, test).await.ok().flatten().unwrap_or(Protection::Unknown)
}

pub(super) fn unusable(error: impl Display) -> AdminError {
    AdminError::invalid(error.to_string())
}

pub(super) fn taken(location: &Location) -> AdminError {
    let message = format!(
        "{location} holds the backup of another cluster or site: choose another prefix or directory, or restore that \
         backup with \"holdfast recover --from-backup\""
    );
    AdminError::new(Code::Conflict, message)
}

fn directory_of(text: &str) -> Result<String, AdminError> {
    let path = Path::new(text);
    if !path.is_absolute()
        || text.contains(char::is_control)
        || path.components().any(|part| part == Component::ParentDir)
    {
        return fail(Code::InvalidRequest, "the backup's directory must be an absolute path without \"..\"");
    }
    Ok(path.components().collect::<PathBuf>().display().to_string())
}

/// Refuses a target with a backup that this site has not written.
async fn check_owner(
    store: Arc<dyn Store>,
    target: &BackupTarget,
    location: &Location,
    known: Option<&Backup>,
    is_key_retired: bool,
) -> Result<(), AdminError> {
    // Listing the generations needs no key.
    let repository = Repository::new(store.clone(), known.map_or(BackupKey([0; 32]), |known| known.key));
    let listed = repository.generations().await.map_err(unusable)?;
    if is_key_retired
        && (!listed.is_empty() || store.list(KEYS).try_next().await.map_err(unusable)?.is_some())
    {
        let message = format!(
            "{location} holds a backup under another key than the new one: choose an empty bucket, --prefix or directory"
        );
        return fail(Code::Conflict, message);
    }
    let own =
        listed.iter().copied().rfind(|own| known.is_some_and(|known| known.generation.site == own.site));
    let is_free = match own {
        Some(_) => own >= repository.newest_generation().await.map_err(unusable)?,
        None if !listed.is_empty() => false,
        // This cluster may have written its keys, and stopped before its first marker.
        None if known.is_some_and(|known| known.target == *target) => true,
        None => store.list(KEYS).try_next().await.map_err(unusable)?.is_none(),
    };
    if is_free { Ok(()) } else { Err(taken(location)) }
}

impl Admin {
    async fn stored_remotes(&self) -> Result<Vec<Remote>, AdminError> {
        let identities = holdfast_gateway_identity::current(&self.metadata()).await?;
        Ok(identities.records.values_below("remote/").collect())
    }

    /// The target that a request names, and the remote's address and key.
    pub(super) async fn backup_target(
        &self,
        new: &NewBackup,
    ) -> Result<(BackupTarget, Option<RemoteAccess>), AdminError> {
        let (name, bucket) = match (&new.remote, &new.bucket, &new.dir) {
            (Some(name), Some(bucket), None) => (name, bucket),
            (None, None, Some(dir)) if new.prefix.is_none() => {
                return Ok((BackupTarget::Directory { path: directory_of(dir)? }, None));
            }
            _ => return fail(Code::InvalidRequest, "name either a remote and a bucket, or a directory"),
        };
        let prefix = normalize_prefix(new.prefix.as_deref().unwrap_or_default()).map_err(unusable)?;
        let Some(remote) = self.stored_remotes().await?.into_iter().find(|remote| remote.name == *name)
        else {
            return fail(
                Code::NotFound,
                format!("there is no remote {name:?}: add it with \"holdfast remote create\""),
            );
        };
        let Remote { name, url, region, access_key, secret_key, .. } = remote;
        let target = BackupTarget::S3 { remote: name, bucket: bucket.clone(), prefix };
        Ok((target, Some(RemoteAccess { url, region, access_key, secret_key })))
    }

    /// Tests that the target works, survives this cluster, and is used by nothing else.
    #[boxed]
    pub(super) async fn test_backup_target(
        &self,
        target: &BackupTarget,
        location: &Location,
        known: Option<&Backup>,
        is_key_retired: bool,
    ) -> Result<Protection, AdminError> {
        let test = async {
            match location {
                Location::S3 { access, bucket, .. } => {
                    self.check_not_replicated_to(&access.url, bucket).await?
                }
                Location::Directory(path) => self.check_backup_directory(path).await?,
            }
            let protection = location.prepare().await.map_err(unusable)?;
            let store = location.open().map_err(unusable)?;
            if let Location::S3 { bucket, prefix, .. } = location {
                self.check_not_this_cluster(&*store, bucket, prefix).await?;
            }
            check_owner(store, target, location, known, is_key_retired).await?;
            Ok::<_, AdminError>(protection)
        };
        tokio::time::timeout(TEST_TIMEOUT, test).await.unwrap_or_else(|_| {
            let seconds = TEST_TIMEOUT.as_secs();
            let message = format!(
                "the test of {location} did not end within {seconds} seconds: check that it is reachable"
            );
            fail(Code::InvalidRequest, message)
        })
    }

    /// Whether the backup must start again, because its directory has lost the marker. A blank disk looks like an unmounted
    /// one, so this needs `force`.
    #[boxed]
    pub(super) async fn is_new_disk(
        &self,
        current: &Backup,
        location: &Location,
        force: bool,
    ) -> Result<bool, AdminError> {
        let Location::Directory(path) = location else { return Ok(false) };
        let store = location.open().map_err(unusable)?;
        let probe = async {
            self.check_backup_directory(path).await?;
            Ok::<_, AdminError>(store.size(MARKER).await)
        };
        let Ok(probed) = tokio::time::timeout(TEST_TIMEOUT, probe).await else {
            return fail(Code::InvalidRequest, format!("{location} does not answer: check the mount"));
        };
        let Err(cause) = probed? else { return Ok(false) };
        check_may_leave(current, &self.backup_status().await?, force)?;
        if force {
            return Ok(true);
        }
        let message = format!(
            "{cause}. Nothing was changed. To start a backup on a new disk, check that it is mounted, then pass --force"
        );
        fail(Code::Conflict, message)
    }

    async fn check_backup_directory(&self, path: &Path) -> Result<(), AdminError> {
        if self.member.is_none() {
            return fail(
                Code::InvalidRequest,
                "a directory must be tested on a host of the cluster: run this command on a metadata member with \
                 --data DIR, or use --admin URL",
            );
        }
        let mut own = Vec::from_iter(self.data_dir.clone());
        if !self.look().await?.topology.devices.is_empty() {
            let hosts = self.meta.health().await?.hosts;
            let devices = hosts.into_iter().filter_map(|host| host.facts).flat_map(|facts| facts.paths);
            own.extend(
                devices.map(|device| PathBuf::from(device.path)).filter(|dir| dir.file_name().is_some()),
            );
        }
        let path = path.to_owned();
        let find = move || {
            let path = resolved(&path);
            require_mounted(&path).map(|()| own.into_iter().find(|dir| path.starts_with(resolved(dir))))
        };
        match tokio::task::spawn_blocking(find).await {
            Ok(Ok(None)) => Ok(()),
            Ok(Err(error)) => Err(AdminError::invalid(error.to_string())),
            Ok(Ok(Some(dir))) => Err(AdminError::invalid(format!(
                "the backup's directory is inside {}, which holds this cluster's data: choose a directory on another disk",
                dir.display()
            ))),
            Err(error) => fail(Code::Internal, error.to_string()),
        }
    }

    /// Each replication rule, with the name of its bucket.
    async fn replication_rules(&self) -> Result<Vec<(String, replication::Rule)>, AdminError> {
        let mut rules = Vec::new();
        for (source, config) in self.meta.ask(ConfiguredBuckets {}).await? {
            let Some(text) = config.documents.get(replication::DOCUMENT) else { continue };
            rules.extend(replication::rules(text).into_iter().map(|rule| (source.name.clone(), rule)));
        }
        Ok(rules)
    }

    /// Every host gets the key of the backup's remote, so that key should reach no replicas.
    #[boxed]
    pub(super) async fn shared_remote_warning(
        &self,
        target: &BackupTarget,
    ) -> Result<Option<String>, AdminError> {
        let BackupTarget::S3 { remote: name, .. } = target else { return Ok(None) };
        let has_users = self
            .stored_remotes()
            .await?
            .iter()
            .any(|remote| remote.name == *name && !remote.users.is_empty());
        let has_rule = self.replication_rules().await?.iter().any(|(_, rule)| rule.to.remote == *name);
        Ok((has_users || has_rule).then(|| {
            format!(
                "The remote {name} also serves replication. Every host gets its key for the backup, and could read the \
                 replicas with it. Give the backup its own remote and key."
            )
        }))
    }

    /// A replicated object could replace or delete an object of the backup.
    async fn check_not_replicated_to(&self, url: &str, bucket: &str) -> Result<(), AdminError> {
        let mut remotes = self.stored_remotes().await?;
        remotes.retain(|remote| is_same_store(&remote.url, url));
        for (source, rule) in self.replication_rules().await? {
            if rule.to.bucket == bucket && remotes.iter().any(|remote| remote.name == rule.to.remote) {
                let message = format!(
                    "the bucket {source} replicates to {bucket}, and could overwrite the backup: choose another bucket"
                );
                return fail(Code::Conflict, message);
            }
        }
        Ok(())
    }

    /// Addresses do not tell behind a proxy, so this writes an object to the target and looks for it here.
    async fn check_not_this_cluster(
        &self,
        store: &dyn Store,
        bucket: &str,
        prefix: &str,
    ) -> Result<(), AdminError> {
        let Some(own) = self.meta.ask(BucketNamed { name: bucket.to_owned() }).await? else { return Ok(()) };
        let name = format!("probe/{:016x}", rand::random::<u64>());
        store.put(&name, Bytes::from_static(b"probe")).await.map_err(unusable)?;
        let key = format!("{prefix}{name}").into_bytes();
        let found = self.meta.ask(CurrentVersion { bucket: own.id, key }).await;
        if let Err(error) = store.delete(&name).await {
            tracing::warn!(%error, "cannot delete a test object from the backup's target");
        }
        if found?.is_some() {
            let message =
                "the remote is this cluster itself, so the backup would be lost with it: choose another site";
            return fail(Code::InvalidRequest, message);
        }
        Ok(())
    }
}
