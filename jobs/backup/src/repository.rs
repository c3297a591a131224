//! Reads and writes a backup's encrypted objects. All but packs, marks and reports are stored twice, and either copy will do.

use crate::{
    BackupError,
    error::unless_damaged,
    store::{Location, MARKER, MARKER_TEXT, Store, copies_of, part_of},
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, future::ready, stream::BoxStream};
use holdfast_boxed::boxed;
use holdfast_core::{
    codec,
    ids::{PackId, PartitionId},
};
use holdfast_gateway_common::priority::spawn_background;
use holdfast_meta_raft_archive::{
    Piece, RecoveryKey,
    backup::{self as format, CheckpointName, Envelope, Name, OpenedKeys},
};
use holdfast_meta_raft_machine::{
    backup::PackAccess,
    records::{Backup, BackupKey, Checkpoint, Generation, LogMark, StandbyReport},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::task::spawn_blocking;

/// Recovery keys and generations that are looked at. A target with more has been tampered with.
const LISTED_MAX: usize = 10_000;

const STANDBYS_MAX: usize = 32;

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

    /// A part of a pack, **not authenticated**. `None` after any failure, whose cause [`Self::get`] tells.
    pub(crate) async fn get_part(&self, id: PackId, offset: u32, length: u32) -> Option<Bytes> {
        let (name, start) = (Name::Pack(id).to_string(), format::HEAD_BYTES + u64::from(offset));
        let [head, part] = [0..format::HEAD_BYTES, start..start + u64::from(length)]
            .map(|range| self.store.get_range(&name, range));
        let (head, part) = futures::future::try_join(head, part).await.ok()?;
        format::decrypt_part(&self.key, Name::Pack(id), &head, offset, &part).map(Bytes::from)
    }

    /// Whether an object other than a pack is on the same target.
    pub(crate) async fn sees(&self, name: Name) -> Result<bool, BackupError> {
        exists(&self.store, name).await
    }

    /// Whether the target has an object of the right size for a pack of `bytes` without parity.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn has(&self, id: PackId, bytes: u64) -> Result<bool, BackupError> {
        Ok(self.store.size(&Name::Pack(id).to_string()).await? == Some(bytes + format::OVERHEAD))
    }
}

/// Whether either copy of an object is there.
async fn exists(store: &Arc<dyn Store>, name: Name) -> Result<bool, BackupError> {
    let name = name.to_string();
    Ok(store.size(&name).await?.is_some() || copies_of(store.clone()).size(&name).await?.is_some())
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
        let mut error = BackupError::NoBackup;
        for copy in [store.clone(), copies_of(store.clone())] {
            let names: Vec<(Name, u64)> = list(&*copy, format::KEYS).take(LISTED_MAX).try_collect().await?;
            for (name, _) in names {
                match get(&*copy, name).await.map(|bytes| Envelope::open(&bytes, recovery)) {
                    Ok(Ok(keys)) => return Ok((Self::new(store, keys.key), keys)),
                    Err(failure @ BackupError::Store(_)) => error = failure,
                    _ if matches!(error, BackupError::NoBackup) => error = BackupError::WrongKey,
                    _ => {}
                }
            }
        }
        Err(error)
    }

    pub fn key(&self) -> BackupKey {
        self.key
    }

    fn copies(&self) -> [Arc<dyn Store>; 2] {
        [self.store.clone(), copies_of(self.store.clone())]
    }

    async fn put(&self, name: Name, sealed: Vec<u8>) -> Result<(), BackupError> {
        let sealed = Bytes::from(sealed);
        for copy in self.copies() {
            copy.put(&name.to_string(), sealed.clone()).await?;
        }
        Ok(())
    }

    /// One copy of an object, still sealed but authenticated.
    async fn get_copy(&self, copy: &dyn Store, name: Name) -> Result<Bytes, BackupError> {
        let (key, sealed) = (self.key, get(copy, name).await?);
        let checked = spawn_blocking(move || format::open(&key, name, &sealed).map(|_| sealed)).await?;
        checked.map_err(|_| BackupError::Damaged(name))
    }

    /// An intact copy. A bad sector is a failure of the target, so the second copy is tried after any error.
    #[boxed]
    async fn get(&self, name: Name) -> Result<Bytes, BackupError> {
        let [first, second] = self.copies();
        match self.get_copy(&*first, name).await {
            Ok(sealed) => Ok(sealed),
            Err(error) => self.get_copy(&*second, name).await.map_err(|other| error.or(other)),
        }
    }

    /// Reads both copies, and replaces a bad one. Returns its fault.
    #[boxed]
    pub(crate) async fn repair(&self, name: Name) -> Result<Option<BackupError>, BackupError> {
        let [first, second] = self.copies();
        let (bad, sealed, fault) =
            match (self.get_copy(&*first, name).await, self.get_copy(&*second, name).await) {
                (Ok(_), Ok(_)) => return Ok(None),
                (Err(error), Err(other)) => return Err(error.or(other)),
                (Err(fault), Ok(sealed)) => (first, sealed, Some(fault)),
                // Older releases wrote one copy.
                (Ok(sealed), Err(BackupError::Missing(_))) => (second, sealed, None),
                (Ok(sealed), Err(fault)) => (second, sealed, Some(fault)),
            };
        bad.put(&name.to_string(), sealed).await?;
        Ok(fault)
    }

    /// The objects below `prefix`, for each of the two copies.
    #[boxed]
    pub(crate) async fn list_copies(&self, prefix: &str) -> Result<[BTreeSet<Name>; 2], BackupError> {
        let mut listed = [BTreeSet::new(), BTreeSet::new()];
        for (names, copy) in listed.iter_mut().zip(self.copies()) {
            let limit = if prefix == format::GENERATIONS { LISTED_MAX } else { usize::MAX };
            *names = list(&*copy, prefix).take(limit).map_ok(|(name, _)| name).try_collect().await?;
        }
        Ok(listed)
    }

    /// The objects below `prefix` that have at least one copy, in ascending order.
    pub(crate) async fn names(&self, prefix: &str) -> Result<Vec<Name>, BackupError> {
        let [first, second] = self.list_copies(prefix).await?;
        Ok(first.union(&second).copied().collect())
    }

    /// See [`Store::age`].
    pub async fn age(&self, checkpoint: &Checkpoint) -> Option<Duration> {
        self.store.age(&Name::Checkpoint(CheckpointName::of(checkpoint)).to_string()).await
    }

    pub fn packs(&self) -> Packs {
        Packs::new(self.store.clone(), self.key.for_packs())
    }

    pub(crate) fn list<'a>(&'a self, prefix: &'a str) -> BoxStream<'a, Result<(Name, u64), BackupError>> {
        list(&*self.store, prefix)
    }

    pub(crate) async fn exists(&self, name: Name) -> Result<bool, BackupError> {
        exists(&self.store, name).await
    }

    pub(crate) async fn delete(&self, name: Name) -> Result<(), BackupError> {
        let [first, second] = self.copies();
        if !matches!(name, Name::Pack(_)) {
            second.delete(&name.to_string()).await?;
        }
        Ok(first.delete(&name.to_string()).await?)
    }

    /// Makes sure that the keyring's recovery key opens the backup. Returns the fault of an envelope that was damaged.
    #[boxed]
    pub(crate) async fn keep_keys(&self, keys: &OpenedKeys) -> Result<Option<BackupError>, BackupError> {
        let (name, mut fault) = (Envelope::name(&keys.keyring), None);
        for copy in self.copies() {
            let found = get(&*copy, name).await.map(|bytes| Envelope::holds(&bytes, keys));
            if !matches!(found, Ok(true)) {
                fault = fault.or(found.is_ok().then_some(BackupError::Damaged(name)));
                copy.put(&name.to_string(), Envelope::seal(keys, rand::random()).into()).await?;
            }
        }
        Ok(fault)
    }

    /// Writes a missing copy of the file that marks the target's root.
    pub(crate) async fn keep_marker(&self) -> Result<(), BackupError> {
        for copy in self.copies() {
            if copy.size(MARKER).await?.is_none() {
                copy.put(MARKER, Bytes::from_static(MARKER_TEXT)).await?;
            }
        }
        Ok(())
    }

    /// The generations that have a marker, oldest first. The markers are not authenticated.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn generations(&self) -> Result<Vec<Generation>, BackupError> {
        let names = self.names(format::GENERATIONS).await?;
        let generation = |name| if let Name::Generation(generation) = name { Some(generation) } else { None };
        Ok(names.into_iter().filter_map(generation).collect())
    }

    /// The oldest generation, which tells rotated disks apart.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn disk(&self) -> Result<Option<Generation>, BackupError> {
        Ok(self.generations().await?.first().copied())
    }

    /// Whether this backup's key sealed the generation's marker.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn is_authentic(&self, generation: Generation) -> Result<bool, BackupError> {
        Ok(unless_damaged(self.get(Name::Generation(generation)).await)?.is_some())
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
        self.put_empty(Name::Generation(generation)).await.map(|()| generation)
    }

    /// Writes an object whose name says everything.
    pub(crate) async fn put_empty(&self, name: Name) -> Result<(), BackupError> {
        self.put(name, format::seal(&self.key, name, rand::random(), &[])).await
    }

    /// Tells the main site how far a standby is. The report has one copy, so the right to write below `standbys/` is enough.
    ///
    /// # Errors
    /// If the target fails.
    pub async fn put_report(&self, report: &StandbyReport) -> Result<(), BackupError> {
        let mut id = [0; 8];
        blake3::Hasher::new().update(report.name.as_bytes()).finalize_xof().fill(&mut id);
        let name = Name::Standby(u64::from_be_bytes(id));
        let sealed = format::seal(&self.key, name, rand::random(), &codec::encode(report));
        Ok(self.store.put(&name.to_string(), sealed.into()).await?)
    }

    /// The standbys' reports, without the damaged ones.
    pub(crate) async fn reports(&self) -> Result<Vec<StandbyReport>, BackupError> {
        let names: Vec<(Name, u64)> = self.list(format::STANDBYS).take(STANDBYS_MAX).try_collect().await?;
        let mut reports = Vec::new();
        for (name, _) in names {
            let open = |sealed: Bytes| {
                codec::decode::<StandbyReport>(
                    "a standby's report",
                    &format::open(&self.key, name, &sealed).ok()?,
                )
                .ok()
            };
            reports.extend(unless_damaged(get(&*self.store, name).await)?.and_then(open));
        }
        Ok(reports)
    }

    /// The [marks](crate::marks). They have one copy, since a lost one is written again with the next checkpoint.
    pub(crate) async fn marks(&self) -> Result<Vec<Name>, BackupError> {
        self.list(format::HISTORY).take(LISTED_MAX).map_ok(|(name, _)| name).try_collect().await
    }

    pub(crate) async fn put_mark(&self, name: Name) -> Result<(), BackupError> {
        Ok(self
            .store
            .put(&name.to_string(), format::seal(&self.key, name, rand::random(), &[]).into())
            .await?)
    }

    pub(crate) async fn delete_mark(&self, name: Name) -> Result<(), BackupError> {
        Ok(self.store.delete(&name.to_string()).await?)
    }

    /// Whether this backup's key did not seal a listed mark. One that is gone was replaced by its writer.
    pub(crate) async fn is_forged(&self, name: Name) -> Result<bool, BackupError> {
        match self.get_copy(&*self.store, name).await {
            Ok(_) | Err(BackupError::Missing(_)) => Ok(false),
            Err(BackupError::Damaged(_)) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Uploads a piece of the metadata, and returns its stored size.
    pub(crate) async fn put_piece(&self, name: Name, piece: Piece) -> Result<u64, BackupError> {
        let key = self.key;
        let sealed = spawn_blocking(move || format::seal_piece(&key, name, rand::random(), &piece)).await??;
        let bytes = 2 * sealed.len() as u64;
        self.put(name, sealed).await?;
        Ok(bytes)
    }

    pub(crate) async fn read_piece(&self, name: Name) -> Result<Piece, BackupError> {
        let (key, sealed) = (self.key, self.get(name).await?);
        spawn_blocking(move || format::open_piece(&key, name, &sealed))
            .await?
            .map_err(|_| BackupError::Damaged(name))
    }

    pub(crate) async fn put_checkpoint(&self, checkpoint: &Checkpoint) -> Result<(), BackupError> {
        let (name, sealed) = format::seal_checkpoint(&self.key, rand::random(), checkpoint);
        self.put(name, sealed).await
    }

    pub(crate) async fn checkpoint(&self, name: CheckpointName) -> Result<Checkpoint, BackupError> {
        let sealed = self.get(Name::Checkpoint(name)).await?;
        format::open_checkpoint(&self.key, name, &sealed)
            .map_err(|_| BackupError::Damaged(Name::Checkpoint(name)))
    }

    /// In ascending order.
    pub(crate) async fn checkpoint_names(&self) -> Result<Vec<CheckpointName>, BackupError> {
        let checkpoint = |name| if let Name::Checkpoint(name) = name { Some(name) } else { None };
        Ok(self.names(format::CHECKPOINTS).await?.into_iter().filter_map(checkpoint).collect())
    }

    pub(crate) async fn put_floor(&self, generation: Generation, mark: LogMark) -> Result<(), BackupError> {
        let name = Name::Floor(generation);
        self.put(name, format::seal(&self.key, name, rand::random(), &codec::encode(&mark))).await
    }

    /// Without a readable floor, expired times are offered, and their restore names the missing packs.
    pub(crate) async fn floor(&self, generation: Generation) -> Result<Option<LogMark>, BackupError> {
        let name = Name::Floor(generation);
        let open =
            |sealed: Bytes| codec::decode("a floor", &format::open(&self.key, name, &sealed).ok()?).ok();
        Ok(unless_damaged(self.get(name).await)?.and_then(open))
    }
}
