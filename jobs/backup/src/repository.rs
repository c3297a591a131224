//! Reads and writes a backup's encrypted objects.

use crate::{
    BackupError,
    store::{Location, Store, part_of},
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, future::ready, stream::BoxStream};
use holdfast_core::ids::{PackId, PartitionId};
use holdfast_gateway_common::priority::spawn_background;
use holdfast_meta_raft_archive::{
    Piece, RecoveryKey,
    backup::{self as format, CheckpointName, Envelope, Name, OpenedKeys},
};
use holdfast_meta_raft_machine::{
    backup::PackAccess,
    records::{Backup, BackupKey, Checkpoint, Generation},
};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Recovery keys and generations that are looked at. A target with more has been tampered with.
const LISTED_MAX: usize = 10_000;

/// The backup's objects below `prefix` in the order of their names, each with its size.
fn list<'a>(store: &'a dyn Store, prefix: &'a str) -> BoxStream<'a, Result<(Name, u64), BackupError>> {
    let listed = store.list(prefix).err_into();
    listed
        .try_filter_map(|object| ready(Ok(Name::parse(&object.name).map(|name| (name, object.bytes)))))
        .boxed()
}

async fn get(store: &dyn Store, name: Name) -> Result<Bytes, BackupError> {
    store.get(&name.to_string()).await?.ok_or(BackupError::Missing(name))
}

/// The packs of a backup. Cheap to clone.
#[derive(Clone)]
pub struct Packs {
    store: Arc<dyn Store>,
    key: BackupKey,
}

impl Packs {
    /// `key` is the key of packs.
    pub fn new(store: Arc<dyn Store>, key: BackupKey) -> Self {
        Self { store, key }
    }

    /// A partition's packs, as its settings describe them.
    pub(crate) fn of(access: &PackAccess, partition: PartitionId) -> Result<Self, BackupError> {
        let store = Location::of(&access.target, access.access.as_ref())?.open()?;
        Ok(Self::new(part_of(store, partition, access.pack_key), access.pack_key))
    }

    /// Uploads a pack without its parity.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn put(&self, id: PackId, pack: Bytes) -> Result<(), BackupError> {
        let (key, name) = (self.key, Name::Pack(id));
        let sealed = spawn_background(move || format::seal(&key, name, rand::random(), &pack)).await?;
        Ok(self.store.put(&name.to_string(), sealed.into()).await?)
    }

    /// A pack without its parity, authenticated.
    ///
    /// # Errors
    /// If the target fails, or the pack is missing or damaged there.
    pub async fn get(&self, id: PackId) -> Result<Bytes, BackupError> {
        let (key, name) = (self.key, Name::Pack(id));
        let sealed = get(&*self.store, name).await?;
        let opened = spawn_blocking(move || format::open(&key, name, &sealed)).await?;
        opened.map(Bytes::from).map_err(|_| BackupError::Damaged(name))
    }

    /// Whether the target has an object of the right size for a pack of `bytes` without parity.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn has(&self, id: PackId, bytes: u64) -> Result<bool, BackupError> {
        Ok(self.store.size(&Name::Pack(id).to_string()).await? == Some(bytes + format::OVERHEAD))
    }
}

/// A whole backup. Cheap to clone.
#[derive(Clone)]
pub struct Repository {
    store: Arc<dyn Store>,
    key: BackupKey,
}

impl Repository {
    pub fn new(store: Arc<dyn Store>, key: BackupKey) -> Self {
        Self { store, key }
    }

    /// The backup that the settings describe.
    ///
    /// # Errors
    /// If the target's address is not valid.
    pub fn of(backup: &Backup, partition: PartitionId) -> Result<Self, BackupError> {
        let store = Location::of(&backup.target, backup.access.as_ref())?.open()?;
        Ok(Self::new(store, backup.key).part(partition, backup.key))
    }

    /// A partition's part of the root's backup. `key` is the partition's.
    #[must_use]
    pub fn part(&self, partition: PartitionId, key: BackupKey) -> Self {
        Self::new(part_of(self.store.clone(), partition, key.for_packs()), key)
    }

    /// Opens a backup with the recovery key.
    ///
    /// # Errors
    /// If the target fails or has no backup, or the key is wrong.
    pub async fn unlock(
        store: Arc<dyn Store>,
        recovery: &RecoveryKey,
    ) -> Result<(Self, OpenedKeys), BackupError> {
        let names: Vec<(Name, u64)> = list(&*store, format::KEYS).take(LISTED_MAX).try_collect().await?;
        for (name, _) in &names {
            let Some(bytes) = store.get(&name.to_string()).await? else { continue };
            if let Ok(keys) = Envelope::open(&bytes, recovery) {
                return Ok((Self::new(store, keys.key), keys));
            }
        }
        Err(if names.is_empty() { BackupError::NoBackup } else { BackupError::WrongKey })
    }

    pub fn packs(&self) -> Packs {
        Packs::new(self.store.clone(), self.key.for_packs())
    }

    pub(crate) fn list<'a>(&'a self, prefix: &'a str) -> BoxStream<'a, Result<(Name, u64), BackupError>> {
        list(&*self.store, prefix)
    }

    pub(crate) async fn exists(&self, name: Name) -> Result<bool, BackupError> {
        Ok(self.store.size(&name.to_string()).await?.is_some())
    }

    pub(crate) async fn delete(&self, name: Name) -> Result<(), BackupError> {
        Ok(self.store.delete(&name.to_string()).await?)
    }

    /// Lets the keyring's recovery key open the backup.
    pub(crate) async fn put_keys(&self, keys: &OpenedKeys) -> Result<(), BackupError> {
        let sealed = Envelope::seal(keys, rand::random());
        Ok(self.store.put(&Envelope::name(&keys.keyring).to_string(), sealed.into()).await?)
    }

    /// The generations that have a marker, oldest first. The markers are not authenticated.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn generations(&self) -> Result<Vec<Generation>, BackupError> {
        let names: Vec<(Name, u64)> = self.list(format::GENERATIONS).take(LISTED_MAX).try_collect().await?;
        let generation =
            |(name, _)| if let Name::Generation(generation) = name { Some(generation) } else { None };
        Ok(names.into_iter().filter_map(generation).collect())
    }

    /// Whether this backup's key sealed the generation's marker.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn is_authentic(&self, generation: Generation) -> Result<bool, BackupError> {
        let name = Name::Generation(generation);
        let sealed = self.store.get(&name.to_string()).await?;
        Ok(sealed.is_some_and(|sealed| format::open(&self.key, name, &sealed).is_ok()))
    }

    /// The newest generation whose marker is authentic.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn newest_generation(&self) -> Result<Option<Generation>, BackupError> {
        for generation in self.generations().await?.into_iter().rev() {
            if self.is_authentic(generation).await? {
                return Ok(Some(generation));
            }
        }
        Ok(None)
    }

    /// Whether the target has a piece of the generation's snapshots or log.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn has_metadata(&self, generation: Generation) -> Result<bool, BackupError> {
        let prefix =
            format!("{}/", Name::Generation(generation)).replace(format::GENERATIONS, format::METADATA);
        let first = self.list(&prefix).try_next().await?;
        Ok(first.is_some())
    }

    /// Fails if a marker that does not name `site` is not authentic, so that another cluster may have written it.
    pub(crate) async fn check_not_foreign(
        &self,
        listed: &[Generation],
        site: u64,
    ) -> Result<(), BackupError> {
        for generation in listed {
            if generation.site != site && !self.is_authentic(*generation).await? {
                return Err(BackupError::Foreign(Name::Generation(*generation)));
            }
        }
        Ok(())
    }

    /// Starts a generation for `site` after the generation number `after`. This stops every other site.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn claim(&self, site: u64, after: u32) -> Result<Generation, BackupError> {
        let number = after.checked_add(1);
        let number =
            number.ok_or_else(|| BackupError::Inconsistent("no generation number is left".to_owned()))?;
        let generation = Generation { number, site };
        let name = Name::Generation(generation);
        self.store.put(&name.to_string(), format::seal(&self.key, name, rand::random(), &[]).into()).await?;
        Ok(generation)
    }

    /// Uploads a piece of the metadata, and returns its stored size.
    pub(crate) async fn put_piece(&self, name: Name, piece: Piece) -> Result<u64, BackupError> {
        let key = self.key;
        let sealed = spawn_blocking(move || format::seal_piece(&key, name, rand::random(), &piece)).await??;
        let bytes = sealed.len() as u64;
        self.store.put(&name.to_string(), sealed.into()).await?;
        Ok(bytes)
    }

    pub(crate) async fn read_piece(&self, name: Name) -> Result<Piece, BackupError> {
        let (key, sealed) = (self.key, get(&*self.store, name).await?);
        spawn_blocking(move || format::open_piece(&key, name, &sealed))
            .await?
            .map_err(|_| BackupError::Damaged(name))
    }

    pub(crate) async fn put_checkpoint(&self, checkpoint: &Checkpoint) -> Result<(), BackupError> {
        let (name, sealed) = format::seal_checkpoint(&self.key, rand::random(), checkpoint);
        Ok(self.store.put(&name.to_string(), sealed.into()).await?)
    }

    pub(crate) async fn checkpoint(&self, name: CheckpointName) -> Result<Checkpoint, BackupError> {
        let sealed = get(&*self.store, Name::Checkpoint(name)).await?;
        format::open_checkpoint(&self.key, name, &sealed)
            .map_err(|_| BackupError::Damaged(Name::Checkpoint(name)))
    }

    /// In ascending order.
    pub(crate) async fn checkpoint_names(&self) -> Result<Vec<CheckpointName>, BackupError> {
        let checkpoint =
            |(name, _)| ready(Ok(if let Name::Checkpoint(name) = name { Some(name) } else { None }));
        self.list(format::CHECKPOINTS).try_filter_map(checkpoint).try_collect().await
    }
}
