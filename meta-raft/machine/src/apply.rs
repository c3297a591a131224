//! Applying raft entries: the clock, repeated requests, the version gate and the state hash. What each command does is in
//! the modules below.
//!
//! Commands of one entry run one after another over an [`Overlay`], each seeing those before it. A rejected command is
//! rolled back alone: a batch of writes shares an fsync, never a fate.

mod attached;
mod audit_log;
mod backup;
mod chunks;
mod collect;
mod counters;
mod directory;
mod ends;
mod expiring;
mod file_identity;
mod file_log;
mod file_shares;
mod history;
mod hosts;
mod identities;
mod imports;
mod indexes;
mod journal;
mod layout;
mod links;
mod moves;
mod names;
mod namespace;
mod nodes;
mod partition;
mod people;
mod placement;
mod protection;
mod quotas;
mod rename;
mod restrictions;
mod rewind;
mod share_issuers;
mod time;
mod trash;
mod tree;
mod undo_log;
pub(crate) use tree::{components, leaf, split};
mod uploads;
mod versions;

#[cfg(test)]
mod tests;

use crate::{
    cluster_version::{self, CLUSTER_VERSION},
    command::{Command, Demand, LogEntry, Outcome, Precondition, Rejection, Request},
    keys,
    records::{AdminToken, AuditEntry, Change, Extra, Header, Record, Remembered, Settings, Token},
};
use holdfast_core::{
    ids::{HostId, RequestId},
    kv::{Batch, KvError, Overlay, View},
    limits::{CLOCK_STEP_MAX_MS, REQUEST_WINDOW_MS},
    topology::FailureDomain,
};

/// What applying an entry gives: writes, which the caller makes durable in log order, and one outcome a request.
#[derive(Debug)]
pub struct Applied {
    pub batch: Batch,
    pub outcomes: Vec<Outcome>,
    pub header: Header,
    /// What was appended to the audit log.
    pub audit_entries: Vec<AuditEntry>,
}

/// Why a command stops.
enum Stop {
    /// The others do not notice.
    Rejected(Rejection),
    /// The counters contradict each other. Nothing is deleted any more until a person has looked; all else goes on.
    Inconsistent(String),
    /// The store failed, which ends everything.
    Failed(KvError),
}

impl From<KvError> for Stop {
    fn from(error: KvError) -> Self {
        Self::Failed(error)
    }
}

impl From<Rejection> for Stop {
    fn from(rejection: Rejection) -> Self {
        Self::Rejected(rejection)
    }
}

type Step<T> = Result<T, Stop>;

/// The state under one entry's commands.
struct Tx<'a, V: ?Sized> {
    kv: Overlay<'a, V>,
    header: Header,
    /// See [`LogEntry::stamp_ms`]. Commands use the next two, and grace periods use the header's clock.
    stamp_ms: u64,
    /// The latest that the time can be. It dates new data, starts locks and ends access.
    wall_ms: u64,
    /// The earliest that the time can be. It ends locks and deletes expired records.
    expiry_ms: u64,
    index: u64,
    /// Directory entries that this raft entry adds to the node index's backfill.
    backfill_limit: u32,
    /// Of the command that is being applied.
    moved: ends::Moved,
    /// Who gave the command that is being applied, if it says so.
    acting: Option<crate::records::Acted>,
    cause: undo_log::Cause,
    audit_entries: Vec<AuditEntry>,
}

/// Applies the entry at `index` to `view`. An entry without commands only moves the index.
///
/// # Errors
/// Where the state cannot be read. Nothing may be written then, and the process must not go on.
///
/// # Panics
/// Where `index` does not follow the applied one: the log would be applied with a gap.
pub fn apply<V: View + ?Sized>(view: &V, index: u64, entry: Option<LogEntry>) -> Result<Applied, KvError> {
    let mut tx = Tx::begin(view, index, entry.as_ref())?;
    if entry.is_some() {
        tx.observe_stamp()?;
    }
    let first_new_node = tx.header.next_node;
    let is_change = entry.as_ref().map_or(Ok(false), |entry| tx.is_change(entry))?;
    let is_election = entry.as_ref().is_some_and(crate::history::is_election);
    let mut outcomes = Vec::new();
    for request in entry.into_iter().flat_map(|entry| entry.requests) {
        outcomes.push(tx.request(request)?);
    }
    tx.follow_attached(view)?;
    tx.index_shares(view)?;
    tx.index_nodes(view, first_new_node)?;
    if is_change {
        tx.advance_head(is_election)?;
    }
    let Tx { mut kv, mut header, audit_entries, .. } = tx;
    header.state_hash = chain(&header.state_hash, &kv);
    kv.put(keys::header(), header.to_bytes());
    Ok(Applied { batch: kv.into_batch(), outcomes, header, audit_entries })
}

/// The hash of the state after one more entry's writes.
fn chain<V: View + ?Sized>(before: &[u8; 32], writes: &Overlay<'_, V>) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    hasher.update(before);
    for (key, value) in writes.writes() {
        hasher.update(&(key.len() as u64).to_le_bytes()).update(key);
        match value {
            Some(value) => hasher.update(&(value.len() as u64 + 1).to_le_bytes()).update(value),
            None => hasher.update(&0u64.to_le_bytes()),
        };
    }
    *hasher.finalize().as_bytes()
}

impl<'a, V: View + ?Sized> Tx<'a, V> {
    fn begin(view: &'a V, index: u64, entry: Option<&LogEntry>) -> Result<Self, KvError> {
        let kv = Overlay::new(view);
        let fresh = || Header {
            cluster_version: cluster_version::INITIAL,
            next_node: 1,
            next_version: 1,
            next_bucket: 1,
            ..Header::default()
        };
        let mut header = read::<Header>(&kv, &keys::header())?.unwrap_or_else(fresh);
        assert!(index > header.applied_index, "entries are applied once, in order");
        header.applied_index = index;
        let wall_ms = entry.map_or(header.clock_ms, |entry| entry.stamp_ms);
        // The wall clock may jump. Grace periods follow time that has passed, from wherever the first entry set them.
        header.clock_ms = match header.clock_ms {
            0 => wall_ms,
            clock_ms => clock_ms + entry.map_or(0, |entry| entry.elapsed_ms.min(CLOCK_STEP_MAX_MS)),
        };
        Ok(Self {
            kv,
            header,
            stamp_ms: wall_ms,
            wall_ms,
            expiry_ms: wall_ms,
            index,
            backfill_limit: 0,
            moved: ends::Moved::default(),
            acting: None,
            cause: undo_log::Cause::default(),
            audit_entries: Vec::new(),
        })
    }

    /// One command, whose writes stay only if it is not rejected.
    fn request(&mut self, request: Request) -> Result<Outcome, KvError> {
        if let Some(id) = request.id {
            if let Some(remembered) = read::<Remembered>(&self.kv, &keys::request(id))? {
                return Ok(remembered.outcome);
            }
            if id.unix_ms() < self.header.clock_ms.saturating_sub(REQUEST_WINDOW_MS) {
                return Ok(Outcome::Rejected(Rejection::RequestExpired));
            }
        }
        self.kv.mark();
        self.moved = ends::Moved::default();
        self.acting = None;
        self.cause = undo_log::Cause::default();
        let header = self.header.clone();
        let outcome =
            match self.command(request.command).and_then(|outcome| self.finish_command().map(|()| outcome)) {
                Ok(outcome) => {
                    self.assert_follows(&header);
                    outcome
                }
                Err(Stop::Rejected(rejection)) => {
                    self.kv.rollback();
                    self.header = header;
                    Outcome::Rejected(rejection)
                }
                Err(Stop::Inconsistent(reason)) => {
                    self.kv.rollback();
                    self.header = Header { collection_stopped: Some(reason.clone()), ..header };
                    Outcome::Rejected(Rejection::CollectionStopped(reason))
                }
                Err(Stop::Failed(error)) => return Err(error),
            };
        self.remember(request.id, &outcome);
        Ok(outcome)
    }

    fn finish_command(&mut self) -> Step<()> {
        self.settle_restrictions()?;
        self.log_changes()
    }

    /// Asserts what no command may do to the header.
    fn assert_follows(&self, before: &Header) {
        let after = &self.header;
        // A new partition starts its own range of ids.
        let is_new_partition = after.partition() != before.partition();
        let ids_grow = after.next_bucket >= before.next_bucket
            && after.next_node >= before.next_node
            && after.next_version >= before.next_version;
        assert!(ids_grow || is_new_partition, "id counters only grow");
        assert!(after.cluster_version >= before.cluster_version, "the cluster version only grows");
        assert_eq!(
            (after.applied_index, after.clock_ms),
            (self.index, before.clock_ms),
            "only a new entry moves the applied index and the clock"
        );
    }

    fn remember(&mut self, id: Option<RequestId>, outcome: &Outcome) {
        if let Some(id) = id {
            let remembered = Remembered { outcome: outcome.clone() };
            self.kv.put(keys::request(id), remembered.to_bytes());
        }
    }

    fn command(&mut self, command: Command) -> Step<Outcome> {
        if command.since_version() > self.header.cluster_version {
            return Err(Rejection::NeedsClusterVersion(command.since_version()).into());
        }
        self.check_scope(&command)?;
        self.check_not_superseded(&command)?;
        match command {
            Command::ConfirmTime { time_ms } => self.confirm_time(time_ms),
            Command::Protection { bucket, change } => self.change_protection(bucket, *change),
            Command::SettleTime => self.settle_time(),
            Command::BeginBranch { term, branch } => self.begin_branch(term, branch),
            Command::RaiseEpoch { by } => self.raise_epoch(by),
            Command::Directory(change) => self.change_directory(*change),
            Command::Partition(change) => self.change_partition(*change),
            Command::Attached(change) => self.change_attached(*change),
            Command::EditLink(edit) => self.edit_link(*edit),
            Command::Backup(change) => self.change_backup(*change),
            Command::CreateBucket { name, domain, chunker } => {
                self.create_bucket(name, domain, chunker, None)
            }
            Command::Audited(audited) => self.audited(*audited),
            Command::SetAuditRetention { max_age_ms, max_entries } => {
                self.set_audit_retention(max_age_ms, max_entries)
            }
            Command::FileLog(change) => self.change_file_log(change),
            Command::DeleteBucket { name } => self.delete_bucket(&name),
            Command::RegisterPack(pack) => self.register_pack(pack),
            Command::RegisterSegment { id, domain, chunks } => self.register_segment(id, domain, chunks),
            Command::KeepSegments { ids, for_ms } => self.keep_segments(ids, for_ms),
            Command::NameChunks { segment, plain } => self.name_chunks(segment, plain),
            Command::PutObject { bucket, key, condition, object } => {
                self.put_object(bucket, &key, condition, object, Extra::default())
            }
            Command::DeleteObject { bucket, key, condition } => {
                let precondition = Precondition { condition, ..Precondition::default() };
                let removed = self.delete_object(
                    bucket,
                    &key,
                    precondition,
                    (String::new(), None),
                    Change::Delete,
                    None,
                )?;
                Ok(Outcome::Deleted { existed: removed.existed })
            }
            Command::CreateUpload { bucket, key, id, attributes, checksum } => {
                self.create_upload(bucket, &key, id, attributes, checksum, &Extra::default())
            }
            Command::PutPart { bucket, key, id, number, bytes, md5, checksum, segments } => {
                let modified_ms = self.wall_ms;
                let part = crate::records::Part { bytes, md5, checksum, modified_ms, segments };
                self.put_part(bucket, &key, id, number, part)
            }
            Command::CompleteUpload { bucket, key, id, condition, parts, etag, checksum } => {
                self.complete_upload(bucket, &key, id, condition, &parts, etag, checksum)
            }
            Command::AbortUpload { bucket, key, id } => self.abort_upload(bucket, &key, id),
            Command::CommitUpload(commit) => {
                self.abort_upload(commit.bucket, &commit.key, commit.id)?;
                self.command(commit.command()?)
            }
            Command::HoldLease { id, since_ms, ttl_ms } => self.hold_lease(id, since_ms, ttl_ms),
            Command::DropLease { id } => {
                self.kv.delete(keys::lease(id));
                Ok(Outcome::Done)
            }
            Command::Collect { grace_ms, steps } => self.collect(grace_ms, steps),
            Command::DeletePacks { packs } => self.delete_packs(&packs),
            Command::TombstonePacks { packs } => self.tombstone_packs(&packs),
            Command::ReportShards { shards } => self.report_shards(&shards),
            Command::RepairShards { pack, epoch, mask } => self.repair_shards(pack, epoch, mask),
            Command::PutDevice { id, device } => {
                self.write(keys::device(id), &device.on(HostId::LOCAL));
                Ok(Outcome::Done)
            }
            Command::ReplaceDevice { id, incarnation } => self.replace_device(id, incarnation),
            Command::CreatePool { pool, pgs } => self.create_pool(pool, FailureDomain::Device, pgs),
            Command::StopCollection { reason } => {
                self.header.collection_stopped = Some(reason);
                Ok(Outcome::Done)
            }
            Command::ResumeCollection => {
                self.header.collection_stopped = None;
                Ok(Outcome::Done)
            }
            Command::RaiseClusterVersion { version } => {
                let known = version <= CLUSTER_VERSION;
                assert!(
                    known,
                    "the cluster was raised to version {version}, which this binary does not know: upgrade it"
                );
                let (had_indexes, had_quotas) = (self.has_indexes(), self.has_quotas());
                let new_versions = self.header.cluster_version + 1..=version;
                self.header.cluster_version = self.header.cluster_version.max(version);
                if new_versions.contains(&cluster_version::PROTECTION_PERIOD) {
                    crate::query::buckets(&self.kv)?
                        .iter()
                        .try_for_each(|bucket| self.adopt_period(bucket.id))?;
                }
                if new_versions.contains(&cluster_version::TRUSTED_TIME) {
                    self.change_time(crate::time::TrustedTime::begin)?;
                }
                if self.has_indexes() && !had_indexes {
                    self.build_indexes()?;
                }
                if self.has_quotas() && !had_quotas {
                    self.build_counters()?;
                }
                Ok(Outcome::Done)
            }
            Command::FoundCluster { authority, host, key } => self.found_cluster(&authority, &host, &key),
            Command::MakeToken { hash, roles, ttl_ms } => {
                let expires_ms = self.now().saturating_add(ttl_ms);
                self.write(keys::token(&hash), &Token { roles, expires_ms });
                Ok(Outcome::Done)
            }
            Command::BeginKeyRotation => {
                self.kv.put(keys::key_rotation(), vec![1]);
                Ok(Outcome::Done)
            }
            Command::ReplaceAuthority(authority) => self.replace_authority(&authority),
            Command::AdmitHost { token, host } => self.admit_host(&token, &host),
            Command::MoveHost { id, address, place } => self.move_host(id, address, place),
            Command::UpdateHost { id, name, place } => self.update_host(id, name, &place),
            Command::ReplaceFoundingKey { key } => self.replace_founding_key(&key),
            Command::RestoreDevice { id } => self.restore_device(id),
            Command::RevokeHost { id } => self.revoke_host(id),
            Command::AddDevice { id, host, device } => self.add_device(id, host, device),
            Command::SetDuty { id, duty } => self.set_duty(id, duty),
            Command::Reweigh { id, weight } => self.change_device(id, |device| device.weight = weight),
            Command::AllowReplacement { id } => self.change_device(id, |device| device.replaceable = true),
            Command::CancelReplacement { id, incarnation } => self.cancel_replacement(id, incarnation),
            Command::ConfirmRecoveryKey { wrapped } => self.confirm_recovery_key(wrapped),
            Command::FoundPool { pool, domain, pgs } => self.create_pool(pool, domain, pgs),
            Command::ReassignPg { pg, epoch, devices } => self.reassign_pg(pg, epoch, devices),
            Command::PlacePack { pack, was, epoch, missing } => self.place_pack(pack, was, epoch, missing),
            Command::ReportMissing { shards } => self.report_missing(&shards),
            Command::SettlePg { pg, epoch, after, steps } => self.settle_pg(pg, epoch, after, steps),
            Command::SetKeyring { keyring } => {
                self.write(keys::keyring(), &keyring);
                Ok(Outcome::Done)
            }
            Command::NoteArchive { archive } => {
                self.write(keys::archive(), &archive);
                Ok(Outcome::Done)
            }
            Command::TakeOver { id, host, skip_epochs } => {
                self.interrupt_backup()?;
                self.take_over(id, &host, skip_epochs)
            }
            Command::RestoreShards { pack, was, epoch, mask } => self.restore_shards(pack, was, epoch, mask),
            Command::ChangeDuty { id, was, duty } => self.change_duty(id, was, duty),
            Command::SetSettings { was, settings } => self.set_settings(&was, &settings),
            Command::MakeAdminToken { hash, name, read_only, ttl_ms } => {
                let expires_ms = self.now().saturating_add(ttl_ms);
                self.write(keys::admin_token(&hash), &AdminToken { name, read_only, expires_ms });
                Ok(Outcome::Done)
            }
            Command::DropAdminToken { hash } => {
                self.kv.delete(keys::admin_token(&hash));
                Ok(Outcome::Done)
            }
            Command::LetHostIn { token, request, host } => self.let_host_in(&token, &request, &host),
            Command::SetMaintenance { host, for_ms, reason } => self.set_maintenance(host, for_ms, reason),
            Command::SwapExpiring { key, expected, value, for_ms } => {
                self.swap_expiring(&key, (expected, value), for_ms)
            }
            Command::ChangeRoles { id, roles } => self.change_roles(id, roles),
            Command::MakeBucket { name, domain, chunker, config } => {
                self.create_bucket(name, domain, chunker, Some(config))
            }
            Command::RemoveBucket { bucket } => self.remove_bucket(bucket),
            Command::ConfigureBucket { bucket, change } => self.configure_bucket(bucket, change),
            Command::PutVersion { bucket, key, condition, object, extra } => {
                self.put_version(bucket, &key, condition, object, extra)
            }
            Command::DeleteVersion { bucket, key, version, precondition, bypass, owner, demand } => {
                let removed = match version {
                    None => {
                        let change = if demand == Demand::Current { Change::Expire } else { Change::Delete };
                        self.delete_object(bucket, &key, precondition, (owner, None), change, None)?
                    }
                    Some(name) => self.delete_version(bucket, &key, name, precondition, bypass, demand)?,
                };
                Ok(Outcome::Removed(removed))
            }
            Command::ChangeVersion { bucket, key, version, judged, change } => {
                self.change_version(bucket, &key, version, judged, change)
            }
            Command::StartUpload { bucket, key, id, attributes, checksum, extra } => {
                self.create_upload(bucket, &key, id, attributes, checksum, &extra)
            }
            Command::ChangeIdentities { number, changes } => self.change_identities(number, changes),
            Command::NoteCursor { bucket, name, position } => self.note_cursor(bucket, &name, position),
            Command::FoundClassPool { id, pool, pgs } => self.create_class_pool(id, &pool, pgs),
            Command::ChangePool { id, change } => self.change_pool(id, change),
            Command::SetDeviceClass { id, class } => self.set_device_class(id, class),
            Command::MoveContent { bucket, key, version, judged, segments, document, from, to } => {
                self.move_content(bucket, &key, (version, judged), segments, document, (from, to))
            }
            Command::ChangeTree { bucket, owner, changes } => self.change_tree(bucket, &owner, changes),
            Command::ChangeTreeAs { bucket, owner, changes, actor } => {
                self.begin_action(bucket, actor)?;
                self.change_tree(bucket, &owner, changes)
            }
            Command::DeleteObjectAs { bucket, key, precondition, owner, author } => {
                let by = (owner, Some(author));
                self.delete_object(bucket, &key, precondition, by, Change::Delete, None).map(Outcome::Removed)
            }
            Command::RenameObject(rename) => self.rename_object(*rename),
            Command::SetCaps { owner, caps } => {
                self.unsettle(&owner).and_then(|()| self.set_caps(&owner, caps))
            }
            Command::BackfillNodes(limit) => Ok(self.request_backfill(limit)),
            Command::SetQuota { owner, bytes } => {
                self.unsettle(&owner).and_then(|()| self.set_quota(&owner, bytes))
            }
            Command::Share { bucket, path, user, writes } => self.share(bucket, path, &user, writes, None),
            Command::ChangeShares { bucket, change } => self.change_shares(bucket, change),
            Command::MakeLink { bucket, id, link } => self.make_link(bucket, keys::link(bucket, &id), &link),
            Command::MakeUploadLink { bucket, id, link } => self.make_upload_link(bucket, &id, &link),
            Command::ShareFile { bucket, path, user, writes } => {
                self.share_file(bucket, path, user, writes, None)
            }
            Command::ImportMarker { bucket, key, owner, import } => {
                self.import_marker(bucket, &key, owner, &import)
            }
            Command::RemoveLink { bucket, id } => self.remove_link(bucket, &id),
            Command::CountDownload { bucket, id } => self.count_download(bucket, &id),
        }
    }

    fn set_settings(&mut self, was: &Settings, settings: &Settings) -> Step<Outcome> {
        if self.read::<Settings>(&keys::settings())?.unwrap_or_default() != *was {
            return Err(Rejection::PreconditionFailed.into());
        }
        self.write(keys::settings(), settings);
        Ok(Outcome::Done)
    }

    fn read<R: Record>(&self, key: &[u8]) -> Result<Option<R>, KvError> {
        read(&self.kv, key)
    }

    fn write<R: Record>(&mut self, key: Vec<u8>, record: &R) {
        self.kv.put(key, record.to_bytes());
    }

    /// Deletes a record that may not be there. Earlier versions did not know of it, and the state's hash counts every write:
    /// where there is nothing to delete, nothing is written.
    fn remove(&mut self, key: Vec<u8>) -> Result<(), KvError> {
        if self.kv.get(&key)?.is_some() {
            self.kv.delete(key);
        }
        Ok(())
    }

    fn now(&self) -> u64 {
        self.header.clock_ms
    }
}

/// Reads and decodes a record.
fn read<R: Record>(view: &(impl View + ?Sized), key: &[u8]) -> Result<Option<R>, KvError> {
    view.get(key)?.map(|bytes| R::from_bytes(&bytes)).transpose()
}
