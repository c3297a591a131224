//! Finding the archive on devices, and putting the metadata together from it.

use super::witnesses::Witnesses;
use crate::system::SystemError;
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt};
use holdfast_core::{
    buffer::BufferPool,
    history::Marks,
    ids::{DeviceId, Incarnation, PartitionId, PgId},
    roles::{Role, Roles},
};
use holdfast_kv::Family;
use holdfast_meta_raft_archive::{
    ATTEMPTS, ArchiveKey, Contents, Origin, Piece, RecoveryKey, Root, RootVersion, StreamId,
};
use holdfast_meta_raft_machine::{
    ask::{AuthorityNow, Question, TopologyNow},
    records::{Archive, Authority},
};
use holdfast_meta_raft_server::{MetaConfig, MetaError, Restore};
use holdfast_net::{Remote, Target, Tls, authority, transport};
use holdfast_proto as proto;
use holdfast_proto::call::Method;
use holdfast_server_config::host_identity::HostIdentity;
use holdfast_storage_node_maintenance::{LooseDevices, LoosePack};
use holdfast_storage_node_server::{
    Device, DeviceAccess, DeviceError, DeviceSeries, RemoteDevice, Superblock,
};
use prometheus::Registry;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::PathBuf,
    pin::pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// Pieces that are looked for behind one that is not there.
const LOOKED_AHEAD: u64 = 3;

/// Pieces that are read at the same time. Each takes a few megabytes.
const PIECES_AT_ONCE: usize = 16;

/// How long a storage node may take to say what it has.
const PATIENCE: Duration = Duration::from_secs(20);

/// Storage nodes answer only callers with a certificate of the cluster, and the authority is in the root record.
const NO_CERTIFICATE: &str = "--storage needs the operator identity or one disk of the cluster, because storage \
    nodes answer only callers with a certificate. Pass the operator directory with --operator, or stop a storage \
    node and pass one of its disks with --device DIR";

/// Ends the errors about parts of the archive that cannot be read.
pub const MORE_DEVICES: &str =
    ": make more devices available, and try again. If they are lost, use --from-backup";

/// What can be read: directories of devices that are not in use, and storage nodes that run.
pub struct Sources {
    local: BTreeMap<DeviceId, Device>,
    storage: Vec<String>,
    operator: Option<HostIdentity>,
    /// The cluster's transport, if there is no operator identity to name it.
    transport: String,
}

/// The keys that may open the archive of a partition. After a new recovery key, partitions are archived again one by one.
pub struct ArchiveKeys {
    pub of_root: ArchiveKey,
    pub other: Option<RecoveryKey>,
}

/// An archive, and the devices that it is on.
pub struct Found {
    pub cluster: String,
    pub contents: Contents,
    pub devices: LooseDevices,
    pub key: ArchiveKey,
    version: RootVersion,
    /// The devices on which pieces of each group were found.
    holders: Mutex<BTreeMap<PgId, BTreeSet<DeviceId>>>,
}

impl Sources {
    pub async fn open(
        dirs: &[PathBuf],
        storage: &[String],
        operator: Option<HostIdentity>,
    ) -> Result<Self, SystemError> {
        let mut known = BTreeMap::new();
        for dir in dirs {
            match Superblock::read(dir) {
                Ok(Some(superblock)) => drop(known.insert(superblock.slot, (superblock, dir.clone()))),
                Ok(None) => tracing::warn!(dir = %dir.display(), "ignoring an empty device directory"),
                Err(error) => tracing::warn!(%error, "ignoring a disk that cannot be read"),
            }
        }
        let series = DeviceSeries::new(&Registry::new())?;
        let mut local = BTreeMap::new();
        for (slot, (superblock, dir)) in known {
            let metrics = series.of(slot);
            let open =
                move || Device::open(&dir, &superblock.cluster, slot, Incarnation(rand::random()), metrics);
            let opened = tokio::task::spawn_blocking(open).await;
            match opened.map_err(|error| SystemError::Cluster(error.to_string()))? {
                Ok((device, _)) => drop(local.insert(slot, device)),
                Err(error @ DeviceError::InUse(_)) => return Err(error.into()),
                Err(error) => {
                    tracing::warn!(device = %slot, %error, "ignoring a device that cannot be opened")
                }
            }
        }
        Ok(Self { local, storage: storage.to_vec(), operator, transport: "tcp".to_owned() })
    }

    /// Sets the transport to use without an operator identity.
    #[must_use]
    pub fn over(self, transport: &str) -> Self {
        Self { transport: transport.to_owned(), ..self }
    }

    /// What the newest root on the local devices says about the cluster.
    pub fn local_contents(self, key: &RecoveryKey) -> Result<Contents, SystemError> {
        let roots = self.local.values().filter_map(|device| device.root(PartitionId::ROOT));
        Ok(newest(roots.filter_map(|(_, bytes)| Root::from_bytes(&bytes).ok()).collect(), key)?.2)
    }

    /// The newest root on the devices, opened.
    pub async fn find(
        &self,
        key: &mut RecoveryKey,
        other: &mut Option<RecoveryKey>,
    ) -> Result<Found, SystemError> {
        let mut roots: Vec<Root> = Vec::new();
        let mut take = |bytes: Bytes, from: &str| match Root::from_bytes(&bytes) {
            Ok(root) => roots.push(root),
            Err(error) => {
                tracing::warn!(%from, %error, "ignoring an unreadable root record of the metadata archive")
            }
        };
        self.local
            .values()
            .filter_map(|device| device.root(PartitionId::ROOT))
            .for_each(|(_, bytes)| take(bytes, "a device"));
        for address in &self.storage {
            // Without it, the nodes are asked below, with the authority from a local root.
            let Some(operator) = &self.operator else { break };
            let target = Target::Any(Role::Storage);
            let node = Remote::new(operator.tls()?, target, address.clone(), BufferPool::new(0));
            match node.call(Method::ReadRoot(proto::ReadRoot::default()), Bytes::new(), PATIENCE).await {
                Ok((_, bytes)) => take(bytes, address),
                Err(error) => {
                    tracing::warn!(%address, %error, "cannot get the metadata archive's root record from a storage node")
                }
            }
        }
        if roots.is_empty() && self.operator.is_none() && !self.storage.is_empty() {
            return Err(SystemError::Cluster(NO_CERTIFICATE.to_owned()));
        }
        // The operator cannot know which of two keys is the root's.
        if let (Some(other), Some(root)) = (other, roots.iter().max_by_key(|root| root.version))
            && root.open(other).is_ok()
        {
            std::mem::swap(key, other);
        }
        let mut best = newest(roots, key)?;
        // The hosts that it names may know a newer one.
        let remotes = self.remotes(&best.2).await?;
        let nodes: BTreeMap<&str, &Remote> = remotes.values().map(|node| (node.address(), node)).collect();
        let mut calls = Vec::new();
        for node in nodes.into_values() {
            calls.push(node.call(Method::ReadRoot(proto::ReadRoot::default()), Bytes::new(), PATIENCE));
        }
        let mut newer = Vec::new();
        for (_, bytes) in futures::future::join_all(calls).await.into_iter().flatten() {
            newer.extend(Root::from_bytes(&bytes).ok().filter(|root| root.version > best.0.version));
        }
        if let Ok(found) = newest(newer, key) {
            best = found;
        }
        let (root, key, contents) = best;
        let devices = self.those_there(&root.cluster, &contents).await?;
        let found = Found {
            cluster: root.cluster,
            contents,
            devices,
            key,
            version: root.version,
            holders: Mutex::default(),
        };
        found.announce();
        Ok(found)
    }

    fn member_tls(&self, signer: &Authority) -> Result<Tls, SystemError> {
        temporary_tls(signer, self.operator.as_ref().map_or(&self.transport, |operator| &operator.transport))
    }

    /// Asks the hosts of `contents` and the local devices what they have seen.
    ///
    /// # Errors
    /// As [`Witnesses::ask`].
    pub async fn witnesses(
        &self,
        contents: Option<&Contents>,
        accept_missing: bool,
    ) -> Result<Witnesses, SystemError> {
        let marks = Vec::from_iter(self.local.values().map(Device::marks));
        let mut witnesses = Witnesses::new(Marks::newest(&marks), accept_missing);
        // A single host that runs would have locked these devices, so one that answers has others.
        let has_others =
            |contents: &&Contents| contents.hosts.iter().filter(|(_, host)| !host.revoked).count() > 1;
        if let Some(Contents { authority: Some(signer), hosts, .. }) = contents.filter(has_others) {
            witnesses.ask(&self.member_tls(signer)?, hosts, &self.storage).await?;
        }
        Ok(witnesses)
    }

    /// The storage node of each device that is not local. A node that `--storage` names is asked which devices it has.
    /// Only the other hosts are called at their archived addresses.
    async fn remotes(&self, contents: &Contents) -> Result<BTreeMap<DeviceId, Remote>, SystemError> {
        let Some(signer) = &contents.authority else { return Ok(BTreeMap::new()) };
        let (tls, pool) = (self.member_tls(signer)?, BufferPool::new(0));
        let connect =
            |target, address: &str| Remote::new(tls.clone(), target, address.to_owned(), pool.clone());
        let mut calls = Vec::new();
        for address in &self.storage {
            calls.push(devices_on(connect(Target::Any(Role::Storage), address)));
        }
        let named: BTreeMap<DeviceId, Remote> =
            futures::future::join_all(calls).await.into_iter().flatten().collect();
        let mut hosts = BTreeMap::new();
        for (id, record) in contents.hosts.iter().filter(|(_, record)| !record.revoked) {
            hosts.insert(*id, connect(Target::Host(*id), &record.address));
        }
        // A named host's failed disks are not at its old address either.
        hosts.extend(contents.devices.iter().filter_map(|(id, host)| Some((*host, named.get(id)?.clone()))));
        let elsewhere = contents.devices.iter().filter(|(id, _)| !self.local.contains_key(id));
        Ok(elsewhere
            .filter_map(|(id, host)| Some((*id, named.get(id).or(hosts.get(host))?.clone())))
            .collect())
    }

    /// The devices of `contents` that answer.
    pub async fn those_there(&self, cluster: &str, contents: &Contents) -> Result<LooseDevices, SystemError> {
        let mut devices = LooseDevices::new(self.reach(cluster, contents).await?);
        for (device, error) in devices.leave_out_absent().await {
            tracing::warn!(%device, %error, "ignoring an unreachable device: its shards are not read, and not marked missing");
        }
        Ok(devices)
    }

    /// The devices that the root names: those that are here, and those of storage nodes.
    async fn reach(
        &self,
        cluster: &str,
        contents: &Contents,
    ) -> Result<BTreeMap<DeviceId, DeviceAccess>, SystemError> {
        let remotes = self.remotes(contents).await?;
        let mut devices = BTreeMap::new();
        for (id, _) in &contents.devices {
            if let Some(device) = self.local.get(id) {
                devices.insert(*id, DeviceAccess::Local(Arc::new(device.clone())));
                continue;
            }
            if let Some(remote) = remotes.get(id) {
                devices.insert(*id, DeviceAccess::Remote(RemoteDevice::new(*id, remote.clone())));
            } else {
                tracing::warn!(device = %id, %cluster, "device not found");
            }
        }
        Ok(devices)
    }
}

/// A certificate of the cluster's own authority, for as long as a recovery takes.
pub fn temporary_tls(signer: &Authority, transport: &str) -> Result<Tls, SystemError> {
    let (key, request) = authority::request()?;
    let signed = authority::Signed { certificate: signer.certificate.clone(), key: signer.key.clone() };
    let roles = Roles::NONE.with(Role::Meta);
    let day = Duration::from_secs(24 * 60 * 60);
    let certificate = authority::sign(&signed, &request, authority::TEMPORARY_HOST, roles, day)?;
    let transport = transport::named(transport).map_err(SystemError::Cluster)?;
    Ok(Tls::new(&key, &certificate, &signer.certificate)?.over(transport))
}

/// The devices that a storage node has, each with that node. A node that does not answer has none.
async fn devices_on(node: Remote) -> Vec<(DeviceId, Remote)> {
    match node.call(Method::ListDevices(proto::ListDevices {}), Bytes::new(), PATIENCE).await {
        Ok((proto::reply::Result::Devices(list), _)) => {
            list.devices.into_iter().map(|id| (DeviceId(id), node.clone())).collect()
        }
        answer => {
            let error =
                answer.err().map_or_else(|| "unexpected answer".to_owned(), |error| error.to_string());
            tracing::warn!(address = node.address(), %error, "cannot list the devices of a storage node");
            Vec::new()
        }
    }
}

/// The devices and hosts that a member's state knows, or `None` if there is no pool yet.
pub fn contents_of(state: &Family) -> Result<Option<Contents>, MetaError> {
    let topology = TopologyNow {}.answer(state)?;
    let Some(pool) = topology.pool.clone() else { return Ok(None) };
    Ok(Some(Contents {
        authority: AuthorityNow {}.answer(state)?,
        pool,
        devices: topology.devices.iter().map(|(id, device)| (*id, device.host)).collect(),
        origin: Origin::of(&topology),
        hosts: topology.hosts,
        archive: Archive::default(),
    }))
}

impl Found {
    /// The archive of a partition, or `None` if no device has its root record.
    pub async fn of_partition(
        id: PartitionId,
        devices: &LooseDevices,
        keys: &ArchiveKeys,
    ) -> Result<Option<Self>, SystemError> {
        let failed = |error: String| {
            SystemError::Cluster(format!("cannot read the metadata archive of partition {id}: {error}"))
        };
        let found = devices.roots(id).await.map_err(|error| failed(error.to_string()))?;
        let Some(root) =
            found.iter().filter_map(|bytes| Root::from_bytes(bytes).ok()).max_by_key(|root| root.version)
        else {
            return Ok(None);
        };
        let (key, contents) = root
            .open_with(keys.of_root.clone())
            .or_else(|error| keys.other.as_ref().map_or(Err(error), |other| root.open(other)))
            .map_err(|error| {
                failed(format!(
                    "{error}. If the key was replaced lately, pass the other one with --other-key FILE"
                ))
            })?;
        if contents.origin.partition() != id {
            return Err(failed("a storage node runs an older release".to_owned()));
        }
        Ok(Some(Self {
            cluster: root.cluster,
            contents,
            devices: devices.clone(),
            key,
            version: root.version,
            holders: Mutex::default(),
        }))
    }

    /// A piece of the archive, if it was ever written.
    async fn piece(&self, stream: &StreamId, number: u64) -> Result<Option<Piece>, SystemError> {
        let mut there = false;
        for attempt in 0..ATTEMPTS {
            let id =
                self.key.name(stream, number, attempt, self.contents.pool.pg_count, self.contents.origin);
            // The pieces of a group lie on the same devices, unless the group has moved.
            let holders = self.holders().get(&id.pg()).cloned().unwrap_or_default();
            if let Ok(pack) = self.devices.find_on(id, |device| holders.contains(&device)).await
                && let Some(piece) = self.open(&pack, stream, number).await
            {
                return Ok(Some(piece));
            }
            let pack = self.devices.find(id).await;
            let pack = pack.map_err(|error| {
                SystemError::Cluster(format!("cannot search a device for the metadata archive: {error}"))
            })?;
            // Of one that was cut off while it was written, nobody was told that it is there.
            let shards = pack.shards.iter().map(|shard| shard.index).collect::<BTreeSet<_>>().len();
            let unasked = self.contents.devices.len().saturating_sub(self.devices.ids().count());
            there |= shards > 0 && shards + unasked >= self.contents.pool.profile.write_quorum();
            if let Some(piece) = self.open(&pack, stream, number).await {
                self.holders()
                    .entry(id.pg())
                    .or_default()
                    .extend(pack.shards.iter().map(|shard| shard.device));
                return Ok(Some(piece));
            }
        }
        // The end of a stream is where nothing is, and not where too little is.
        match there {
            true => Err(SystemError::Cluster(format!(
                "piece {number} of the metadata archive exists but cannot be read{MORE_DEVICES}"
            ))),
            false => Ok(None),
        }
    }

    fn holders(&self) -> MutexGuard<'_, BTreeMap<PgId, BTreeSet<DeviceId>>> {
        self.holders.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn open(&self, pack: &LoosePack, stream: &StreamId, number: u64) -> Option<Piece> {
        let (bytes, contents) = self.devices.read(pack, self.contents.pool.profile).await?;
        let (entry, key, stream) = (*contents.entries.first()?, self.key.clone(), *stream);
        let open = move || {
            let stored = bytes.slice(entry.offset as usize..(entry.offset + entry.stored) as usize);
            let sealed =
                holdfast_gateway_object::open_chunk(entry.chunk, entry.codec, stored, entry.plain as usize);
            Piece::open(&key, &stream, number, &sealed.ok()?).ok()
        };
        let piece = tokio::task::spawn_blocking(open).await.ok().flatten();
        if piece.is_none() {
            tracing::warn!(pack = %pack.id, "cannot decrypt or decode a piece of the metadata archive");
        }
        piece
    }

    /// The pieces of a stream in order. Several are read at the same time.
    fn pieces(
        &self,
        stream: StreamId,
        numbers: Range<u64>,
    ) -> impl Stream<Item = Result<Option<Piece>, SystemError>> {
        futures::stream::iter(numbers)
            .map(move |number| async move { self.piece(&stream, number).await })
            .buffered(PIECES_AT_ONCE)
    }

    /// Whether anything is behind a piece that is not there: then it is lost, and not the end.
    async fn goes_on(&self, stream: &StreamId, number: u64) -> Result<bool, SystemError> {
        for later in number + 1..=number + LOOKED_AHEAD {
            if self.piece(stream, later).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// The newest root that the key opens: one that is damaged must not hide the others.
fn newest(mut roots: Vec<Root>, key: &RecoveryKey) -> Result<(Root, ArchiveKey, Contents), SystemError> {
    roots.sort_by_key(|root| std::cmp::Reverse(root.version));
    let mut refused = None;
    for root in roots {
        match root.open(key) {
            Ok((archive, contents)) => return Ok((root, archive, contents)),
            Err(error) => refused = Some(error.to_string()),
        }
    }
    let text = "no metadata archive was found: name devices with --device DIR, or running storage nodes with --storage HOST:PORT";
    Err(SystemError::Cluster(refused.unwrap_or_else(|| text.to_owned())))
}

/// Puts the metadata together: the whole state, then the log behind it as far as it goes without a gap.
///
/// # Errors
/// Where a piece of the state cannot be read: nothing is made of it then.
pub async fn restore(found: &Found, config: &MetaConfig) -> Result<Restore, SystemError> {
    let archive = &found.contents.archive;
    let state = archive
        .state
        .ok_or_else(|| SystemError::Cluster("the metadata archive has no complete snapshot".to_owned()))?;
    let missing = |text: String| SystemError::Cluster(format!("{text}{MORE_DEVICES}"));
    let mut restore = Restore::begin(config)?;
    let mut pieces = pin!(found.pieces(state.stream, 0..state.pieces));
    for number in 0..state.pieces {
        match pieces.try_next().await?.flatten() {
            Some(Piece::State(records)) => restore.records(records)?,
            Some(Piece::Log(_)) | None => {
                return Err(missing(format!(
                    "piece {number} of {} of the archived snapshot cannot be read",
                    state.pieces
                )));
            }
        }
    }
    let began = restore.settle()?;
    restore.saw_term(found.version.0);
    let mut last_ms = 0;
    'logs: for (at, log) in archive.logs.iter().enumerate() {
        // Two streams overlap. If they differ there, the next one is from a reverted copy of the metadata, and must not be
        // appended to the rest of this one.
        let next = match archive.logs.get(at + 1) {
            Some(next) => found.piece(&next.stream, next.piece).await?,
            None => None,
        };
        let mut number = log.piece;
        let mut pieces = Box::pin(found.pieces(log.stream, number..u64::MAX));
        while let Some(Piece::Log(entries)) = pieces.try_next().await?.flatten() {
            for entry in entries {
                if next.as_ref().is_some_and(|next| next.contradicts(&entry)) {
                    println!(
                        "Warning: the archive has two histories from log entry {} on. Using the one that was written last.",
                        entry.index
                    );
                    continue 'logs;
                }
                if !restore.entry(entry.index, entry.term, &entry.data)? {
                    return Err(missing(format!(
                        "the archived log has a gap after entry {}",
                        restore.applied()
                    )));
                }
                last_ms = stamp(&entry.data).unwrap_or(last_ms);
            }
            number += 1;
        }
        drop(pieces);
        if found.goes_on(&log.stream, number).await? {
            return Err(missing(format!(
                "the archived log cannot be read after entry {}",
                restore.applied()
            )));
        }
        // A later stream begins where this one ended: what is missing between them was there.
        if let Some(next) = archive.logs.get(at + 1)
            && restore.applied() + 1 < next.index
        {
            return Err(missing(format!(
                "the archived log cannot be read after entry {}",
                restore.applied()
            )));
        }
    }
    println!(
        "Restored the metadata up to log entry {} (the snapshot ends at entry {began}).",
        restore.applied()
    );
    if last_ms != 0 {
        let last = std::time::UNIX_EPOCH + Duration::from_millis(last_ms);
        println!("The last archived change was made at {}.", humantime::format_rfc3339_millis(last));
    }
    Ok(restore)
}

/// When an entry was proposed, in milliseconds since 1970.
fn stamp(data: &[u8]) -> Option<u64> {
    holdfast_meta_raft_machine::command::LogEntry::from_bytes(data).ok().map(|entry| entry.stamp_ms)
}
