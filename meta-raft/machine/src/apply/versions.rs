//! Versions of objects: what a write keeps of what was there, what a delete hides or removes, and what locks forbid.
//!
//! A key with versions has one node, whose entry is in the tree of what is there, or, where its newest version is a delete
//! marker, in the tree of what is hidden.

use super::{Step, Tx, imports, namespace::check_key, quotas::property_bytes, tree::Walk};
use crate::{
    cluster_version,
    command::{
        Committed, Condition, Demand, NewContent, NewObject, Outcome, Precondition, Rejection, Removed,
        VersionChange,
    },
    keys::{self, Tree},
    records::{
        ACL, AMENDED, Attributes, BucketConfig, BucketUsage, Change, Checksum, Content, DirEntry, EXPIRED,
        Etag, Extra, FILE_SINCE, IMPORTED, Import, LockMode, MADE, Made, PartSummary, REPLICATION, Record,
        Retention, STORAGE_CLASS, SegmentRef, Summary, UNCOPIED, Version, VersionName, Versioning,
    },
};
use holdfast_core::{
    ids::{BucketId, NodeId, UploadId, VersionId},
    kv::{KvError, View, prefix_end, scan_prefix},
};
use std::ops::ControlFlow;

/// A version that is about to be committed, whose segments are referenced already.
pub(super) struct Draft {
    pub bytes: u64,
    pub etag: Etag,
    pub content: Content,
    pub inline: Option<Vec<u8>>,
    pub attributes: Attributes,
    pub checksum: Option<Checksum>,
    pub parts: Vec<PartSummary>,
    pub upload: Option<UploadId>,
    pub extra: Extra,
    /// The time of a moved version. Others get the present time.
    pub saved_ms: Option<u64>,
}

impl Draft {
    /// A new version with the content and the headers of `version`.
    pub(super) fn repeating(version: Version, inline: Option<Vec<u8>>, extra: Extra) -> Self {
        let Version { bytes, etag, content, attributes, checksum, parts, .. } = version;
        Self {
            bytes,
            etag,
            content,
            inline,
            attributes,
            checksum,
            parts,
            upload: None,
            extra,
            saved_ms: None,
        }
    }
}

/// What the journal calls a version's change, where it is an event.
fn event_of(change: &VersionChange) -> Option<Change> {
    match change {
        VersionChange::Tags(tags) => Some(if tags.is_empty() { Change::Untag } else { Change::Tag }),
        VersionChange::Document(name, text) => match name.as_str() {
            ACL => Some(Change::Grant),
            STORAGE_CLASS => Some(Change::Transition),
            REPLICATION => (text.as_deref() == Some(UNCOPIED)).then_some(Change::Uncopied),
            _ => None,
        },
        VersionChange::Retention { .. } | VersionChange::LegalHold(_) => None,
    }
}

/// A key's place in both trees; it is in one at most.
struct Place {
    live: Walk,
    hidden: Walk,
}

impl Place {
    /// The node, and its newest version.
    fn newest(&self) -> Option<(NodeId, VersionId)> {
        let found = self.live.file.as_ref().or(self.hidden.file.as_ref());
        found.map(|(node, current)| (*node, current.version))
    }
}

impl<V: View + ?Sized> Tx<'_, V> {
    fn find(&self, versioning: Versioning, bucket: BucketId, key: &[u8]) -> Result<Place, KvError> {
        let live = self.walk(Tree::Live, bucket, key)?;
        // Nothing was ever hidden in a bucket that never kept versions.
        let hidden = match versioning {
            Versioning::Off => Walk::nowhere(Tree::Hidden),
            Versioning::Enabled | Versioning::Suspended => self.walk(Tree::Hidden, bucket, key)?,
        };
        Ok(Place { live, hidden })
    }

    pub(super) fn put_object(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        condition: Condition,
        object: NewObject,
        extra: Extra,
    ) -> Step<Outcome> {
        let (draft, baseline) = (self.draft(object, extra)?, self.baseline(bucket)?);
        let committed = self.commit(bucket, key, condition, draft)?;
        self.check_growth(bucket, baseline)?;
        Ok(Outcome::Committed(committed))
    }

    pub(super) fn draft(&mut self, object: NewObject, extra: Extra) -> Step<Draft> {
        let (content, inline) = match object.content {
            NewContent::Inline(bytes) => (Content::Inline, Some(bytes)),
            NewContent::Segments(segments) => (Content::Segments(segments), None),
        };
        if let Content::Segments(segments) = &content {
            self.reference(segments)?;
        }
        Ok(Draft {
            bytes: object.bytes,
            etag: object.etag,
            content,
            inline,
            attributes: object.attributes,
            checksum: object.checksum,
            parts: object.parts,
            upload: None,
            extra,
            saved_ms: None,
        })
    }

    pub(super) fn default_retention(&self, config: &BucketConfig) -> Option<Retention> {
        let (mode, ms) = config.default_retention.filter(|_| config.object_lock)?;
        Some(Retention { mode, until_ms: self.wall_ms.saturating_add(ms) })
    }

    fn next_version(&mut self) -> VersionId {
        self.header.next_version += 1;
        VersionId(self.header.next_version - 1)
    }

    /// Makes `draft` the current version of `key`.
    pub(super) fn commit(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        condition: Condition,
        mut draft: Draft,
    ) -> Step<Committed> {
        check_key(key)?;
        let mut usage = self.usage(bucket)?;
        let config = self.config(bucket)?;
        if (draft.extra.retention.is_some() || draft.extra.legal_hold) && !config.object_lock {
            return Err(Rejection::BucketState.into());
        }
        let mut place = self.find(config.versioning, bucket, key)?;
        if let Some((node, marker)) = &place.hidden.file
            && self.clear_moved(bucket, key, (*node, marker.version))?
        {
            place = self.find(config.versioning, bucket, key)?;
        }
        self.check_condition(bucket, condition, &place.live)?;
        let import = imports::take(&mut draft.extra)?;
        self.check_import(bucket, place.newest(), import.as_ref())?;
        let versioning = imports::versioning(&config, import.as_ref())?;
        if config.object_lock && config.versioning == Versioning::Enabled {
            assert!(versioning == Versioning::Enabled, "a write replaces no version under object lock");
        }
        let is_replaced = match &place.hidden.file {
            Some((node, _)) => self.end_links_of_deleted(bucket, key, *node, draft.etag)?,
            None => false,
        };
        let earlier = place.newest().filter(|_| versioning != Versioning::Off);
        let carried = self.carried_documents(bucket, earlier, import.is_some())?;
        self.identify_file(bucket, key, earlier.map(|_| carried), is_replaced, &mut draft.extra)?;
        let node = self.make_room(versioning, bucket, &place, &mut usage)?;
        let default = self.default_retention(&config).filter(|_| import.is_none());
        let extra = Extra {
            named: versioning == Versioning::Enabled,
            marker: false,
            retention: draft.extra.retention.or(default),
            ..draft.extra.clone()
        };
        self.cause.author = extra.documents.get(crate::records::AUTHOR).cloned();
        let by_upload = draft.upload.is_some();
        let modified_ms = import.map_or(self.wall_ms, |import| import.modified_ms);
        let (version, saved_ms) = (self.next_version(), draft.saved_ms.unwrap_or(modified_ms));
        let summary = self.write_version(bucket, (node, version), draft, &extra, saved_ms, &mut usage);
        let is_told = self.header.cluster_version >= cluster_version::JOURNAL_OBJECT_DETAILS
            && self.records_events(&config);
        let made = is_told.then(|| Made {
            modified_ms,
            bytes: summary.bytes,
            etag: summary.etag,
            by_upload,
            by: extra.documents.get(MADE).cloned(),
        });
        self.write_usage(bucket, &usage)?;
        self.count_properties(bucket, 0, property_bytes(&extra))?;
        if self.cause.rewound.is_none() {
            self.check_quota(bucket)?;
        }
        let parent = self.place(bucket, key, &place.live, &DirEntry::File { node, current: summary })?;
        if place.hidden.file.is_some() {
            self.unplace(bucket, key, &place.hidden)?;
        }
        self.journal_made(bucket, Change::Put, (node, version), parent, key, made)?;
        Ok(Committed { version, node, modified_ms })
    }

    /// Checks a write's condition against the file at the end of a walk.
    pub(super) fn check_condition(&self, bucket: BucketId, condition: Condition, live: &Walk) -> Step<()> {
        match (condition, &live.file) {
            (Condition::Unchanged(expected), Some((node, current)))
                if self.extra(bucket, *node, current.version)?.fingerprint(current.version) == expected =>
            {
                Ok(())
            }
            _ => check(condition, live.file.as_ref().map(|(_, current)| current)),
        }
    }

    /// Removes or keeps what the next version of a key stands in for, and says which node it belongs to.
    fn make_room(
        &mut self,
        versioning: Versioning,
        bucket: BucketId,
        place: &Place,
        usage: &mut BucketUsage,
    ) -> Step<NodeId> {
        let Some((node, newest)) = place.newest() else {
            return Ok(self.cause.rewound.unwrap_or_else(|| self.next_node()));
        };
        if versioning != Versioning::Off && place.live.file.is_some() {
            self.end_version(bucket, (node, newest), &place.live)?;
        }
        match versioning {
            Versioning::Off => self.drop_version(bucket, node, newest, usage)?,
            Versioning::Suspended => {
                if let Some(null) = self.null_version(bucket, node, newest)? {
                    self.drop_version(bucket, node, null, usage)?;
                    self.remove(keys::null_version(bucket, node))?;
                }
            }
            Versioning::Enabled => {
                if !self.extra(bucket, node, newest)?.named {
                    self.kv.put(keys::null_version(bucket, node), newest.0.to_be_bytes().to_vec());
                }
            }
        }
        Ok(node)
    }

    pub(super) fn write_version(
        &mut self,
        bucket: BucketId,
        (node, version): (NodeId, VersionId),
        draft: Draft,
        extra: &Extra,
        modified_ms: u64,
        usage: &mut BucketUsage,
    ) -> Summary {
        if let Some(bytes) = draft.inline {
            self.kv.put(keys::inline(bucket, node, version), bytes);
        }
        let record = Version {
            id: version,
            node,
            modified_ms,
            bytes: draft.bytes,
            etag: draft.etag,
            content: draft.content,
            attributes: draft.attributes,
            checksum: draft.checksum,
            parts: draft.parts,
            upload: draft.upload,
        };
        self.write(keys::version(bucket, node, version), &record);
        if *extra != Extra::default() {
            self.write(keys::extra(bucket, node, version), extra);
        }
        usage.objects += 1;
        usage.bytes += record.bytes;
        record.summary()
    }

    fn extra(&self, bucket: BucketId, node: NodeId, version: VersionId) -> Result<Extra, KvError> {
        Ok(self.read(&keys::extra(bucket, node, version))?.unwrap_or_default())
    }

    /// The node's null version.
    fn null_version(
        &self,
        bucket: BucketId,
        node: NodeId,
        newest: VersionId,
    ) -> Result<Option<VersionId>, KvError> {
        if !self.extra(bucket, node, newest)?.named {
            return Ok(Some(newest));
        }
        let kept = self.kv.get(&keys::null_version(bucket, node))?;
        Ok(kept.and_then(|bytes| bytes.try_into().ok()).map(|bytes| VersionId(u64::from_be_bytes(bytes))))
    }

    /// Deletes what a key names: for good where versions are not kept, and behind a marker where they are. `change` is what
    /// the journal calls it.
    pub(super) fn delete_object(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        precondition: Precondition,
        (owner, author): (String, Option<String>),
        change: Change,
        import: Option<&Import>,
    ) -> Step<Removed> {
        check_key(key)?;
        let mut usage = self.usage(bucket)?;
        let versioning = imports::versioning(&self.config(bucket)?, import)?;
        let place = self.find(versioning, bucket, key)?;
        self.check_import(bucket, place.newest(), import)?;
        check_delete(precondition, place.live.file.as_ref().map(|(_, current)| current))?;
        if versioning == Versioning::Off {
            let Some((node, current)) = &place.live.file else {
                return Ok(Removed { existed: false, version: None, marker: false });
            };
            self.drop_version(bucket, *node, current.version, &mut usage)?;
            self.write_usage(bucket, &usage)?;
            self.journal(bucket, change, (*node, current.version), place.live.last(), key)?;
            self.end_links(bucket, key)?;
            self.unplace(bucket, key, &place.live)?;
            return Ok(Removed { existed: true, version: None, marker: false });
        }
        // A marker that hides nothing would only take space. Above a limit, the delete succeeds without one.
        if place.live.file.is_none()
            && let Some(limit) = self.object_limit_reached(bucket)?
        {
            return match import {
                Some(_) => Err(Rejection::OverLimit(limit).into()),
                None => Ok(Removed { existed: false, version: None, marker: false }),
            };
        }
        let carried = self.carried_documents(bucket, place.newest(), import.is_some())?;
        let node = self.make_room(versioning, bucket, &place, &mut usage)?;
        self.cause.author.clone_from(&author);
        let by_rule = (change == Change::Expire).then(|| (EXPIRED.to_owned(), String::new()));
        let extra = Extra {
            named: versioning == Versioning::Enabled,
            marker: true,
            owner,
            documents: by_rule
                .into_iter()
                .chain(carried)
                .chain(self.actor_documents())
                .chain(author.map(|author| (crate::records::AUTHOR.to_owned(), author)))
                .chain(import.map(|import| (IMPORTED.to_owned(), import.id.clone())))
                .collect(),
            ..Extra::default()
        };
        let marker = Draft {
            bytes: 0,
            etag: Etag::Md5([0; 16]),
            content: Content::Segments(Vec::new()),
            inline: None,
            attributes: Attributes::default(),
            checksum: None,
            parts: Vec::new(),
            upload: None,
            extra: Extra::default(),
            saved_ms: None,
        };
        let modified_ms = import.map_or(self.wall_ms, |import| import.modified_ms);
        let version = self.next_version();
        let summary = self.write_version(bucket, (node, version), marker, &extra, modified_ms, &mut usage);
        self.end_version(bucket, (node, version), &place.live)?;
        self.write_usage(bucket, &usage)?;
        self.journal(bucket, change, (node, version), place.live.last(), key)?;
        if place.live.file.is_some() {
            self.unplace(bucket, key, &place.live)?;
        }
        self.place(bucket, key, &place.hidden, &DirEntry::File { node, current: summary })?;
        let name = if extra.named { VersionName::Id(version) } else { VersionName::Null };
        Ok(Removed { existed: place.live.file.is_some(), version: Some(name), marker: true })
    }

    /// The version of a node that a client names.
    fn named(
        &self,
        bucket: BucketId,
        node: NodeId,
        newest: VersionId,
        name: VersionName,
    ) -> Result<Option<(Version, Extra)>, KvError> {
        let id = match name {
            VersionName::Null => self.null_version(bucket, node, newest)?,
            VersionName::Id(id) => Some(id),
        };
        let Some(id) = id else { return Ok(None) };
        let Some(version) = self.read::<Version>(&keys::version(bucket, node, id))? else { return Ok(None) };
        let extra = self.extra(bucket, node, id)?;
        // A null version has no other name.
        Ok((extra.named == (name != VersionName::Null)).then_some((version, extra)))
    }

    /// Removes one version for good.
    pub(super) fn delete_version(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        name: VersionName,
        precondition: Precondition,
        bypass: bool,
        demand: Demand,
    ) -> Step<Removed> {
        check_key(key)?;
        let mut usage = self.usage(bucket)?;
        let config = self.config(bucket)?;
        let place = self.find(config.versioning, bucket, key)?;
        let absent = Removed { existed: false, version: Some(name), marker: false };
        let Some((node, newest)) = place.newest() else {
            check_delete(precondition, None)?;
            return Ok(absent);
        };
        let Some((version, extra)) = self.named(bucket, node, newest, name)? else {
            check_delete(precondition, None)?;
            return Ok(absent);
        };
        check_delete(precondition, (!extra.marker).then(|| version.summary()).as_ref())?;
        let demanded = match demand {
            Demand::None | Demand::Current => true,
            Demand::Noncurrent(id) => version.id == id && id != newest,
            Demand::Deleted(id, marker) => version.id == id && id != newest && marker == newest,
            Demand::LastMarker(id) => {
                version.id == id && id == newest && extra.marker && self.is_alone(bucket, node)?
            }
        };
        if !demanded {
            return Err(Rejection::PreconditionFailed.into());
        }
        if extra.is_locked(self.expiry_ms, bypass) {
            return Err(Rejection::Locked.into());
        }
        self.cause.is_pruning = matches!(demand, Demand::Noncurrent(_));
        self.drop_version(bucket, node, version.id, &mut usage)?;
        if !extra.named {
            self.remove(keys::null_version(bucket, node))?;
        }
        let removed = Removed { existed: true, version: Some(name), marker: extra.marker };
        self.write_usage(bucket, &usage)?;
        if self.records_events(&config) {
            // A rewind drops a version that it has just repeated, and nobody has asked to delete the file.
            let is_spare = self.header.cluster_version >= cluster_version::LISTENER_EVENTS
                && self.cause.rewound.is_some()
                && version.id != newest;
            let change = if demand == Demand::None && !is_spare { Change::Remove } else { Change::Prune };
            // The null version has no other name.
            let gone = if extra.named { version.id } else { VersionId(0) };
            self.journal(bucket, change, (node, gone), place.live.last(), key)?;
        }
        if version.id == newest {
            self.uncover(bucket, key, &place, (node, version.id), &extra)?;
        }
        Ok(removed)
    }

    /// Nothing is left under a key: whatever gets it later is not what links to it lead to.
    fn end_links(&mut self, bucket: BucketId, key: &[u8]) -> Step<()> {
        match self.header.cluster_version >= cluster_version::REMOVE_LINKS_WITH_FILE {
            true => self.move_links(bucket, key, None),
            false => Ok(()),
        }
    }

    /// What was under a version that is gone becomes the current one.
    fn uncover(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        place: &Place,
        (node, gone): (NodeId, VersionId),
        of_gone: &Extra,
    ) -> Step<()> {
        let was_live = place.live.file.is_some();
        let Some(next) = self.version_below(bucket, node, gone)? else {
            self.journal(bucket, Change::Delete, (node, gone), place.live.last(), key)?;
            self.end_links(bucket, key)?;
            return self.unplace(bucket, key, if was_live { &place.live } else { &place.hidden });
        };
        let extra = self.extra(bucket, node, next.id)?;
        if !extra.named {
            self.remove(keys::null_version(bucket, node))?;
        }
        if extra.documents.get(FILE_SINCE) != of_gone.documents.get(FILE_SINCE) {
            self.end_links(bucket, key)?;
        }
        let entry = DirEntry::File { node, current: next.summary() };
        let (target, other) =
            if extra.marker { (&place.hidden, &place.live) } else { (&place.live, &place.hidden) };
        let change = if extra.marker { Change::Delete } else { Change::Put };
        if other.file.is_some() {
            self.unplace(bucket, key, other)?;
        }
        let parent = self.place(bucket, key, target, &entry)?;
        self.journal(bucket, change, (node, next.id), parent, key)
    }

    /// The newest version that is older than the deleted version `gone`.
    fn version_below(
        &self,
        bucket: BucketId,
        node: NodeId,
        gone: VersionId,
    ) -> Result<Option<Version>, KvError> {
        let end = prefix_end(&keys::versions_of(bucket, node));
        let mut found = Ok(None);
        self.kv.scan(&keys::version(bucket, node, gone), &end, &mut |_, value| {
            found = Version::from_bytes(value).map(Some);
            ControlFlow::Break(())
        })?;
        found
    }

    /// Whether a node has one version only.
    fn is_alone(&self, bucket: BucketId, node: NodeId) -> Result<bool, KvError> {
        Ok(scan_prefix(&self.kv, &keys::versions_of(bucket, node), 2)?.len() == 1)
    }

    pub(super) fn change_version(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        name: Option<VersionName>,
        judged: VersionId,
        change: VersionChange,
    ) -> Step<Outcome> {
        check_key(key)?;
        let config = self.config(bucket)?;
        let place = self.find(config.versioning, bucket, key)?;
        let (node, newest) = place.newest().ok_or(Rejection::NoSuchKey)?;
        let (id, mut extra) = match name {
            None if place.live.file.is_none() => return Err(Rejection::NoSuchKey.into()),
            None => (newest, self.extra(bucket, node, newest)?),
            Some(name) => {
                let (version, extra) =
                    self.named(bucket, node, newest, name)?.ok_or(Rejection::NoSuchVersion)?;
                (version.id, extra)
            }
        };
        if id != judged {
            return Err(Rejection::PreconditionFailed.into());
        }
        if extra.marker {
            return Err(Rejection::IsMarker.into());
        }
        let event = event_of(&change).filter(|_| self.records_events(&config));
        let is_amended = matches!(&change, VersionChange::Document(name, _) if name == AMENDED)
            && self.header.cluster_version >= cluster_version::AMENDED_OLD_VERSIONS;
        let event = event.or(is_amended.then_some(Change::Describe));
        let compliance =
            extra.retention.filter(|was| was.mode == LockMode::Compliance && was.until_ms > self.expiry_ms);
        match change {
            VersionChange::Tags(tags) => extra.tags = tags,
            VersionChange::Retention { .. } | VersionChange::LegalHold(_) if !config.object_lock => {
                return Err(Rejection::BucketState.into());
            }
            VersionChange::LegalHold(held) => extra.legal_hold = held,
            VersionChange::Retention { retention, bypass } => {
                if !may_retain(extra.retention, retention, self.expiry_ms, bypass) {
                    return Err(Rejection::Locked.into());
                }
                extra.retention = retention;
            }
            VersionChange::Document(name, Some(text)) => drop(extra.documents.insert(name, text)),
            VersionChange::Document(name, None) => drop(extra.documents.remove(&name)),
        }
        if let Some(was) = compliance {
            assert!(
                extra.retention.is_some_and(|now| now.mode == was.mode && now.until_ms >= was.until_ms),
                "a compliance retention is never shortened"
            );
        }
        self.write(keys::extra(bucket, node, id), &extra);
        if let Some(event) = event {
            self.journal(bucket, event, (node, id), place.live.last(), key)?;
        }
        Ok(Outcome::Done)
    }

    /// Has a version's bytes be those of other segments, which hold the same.
    pub(super) fn move_content(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        (name, judged): (VersionName, VersionId),
        segments: Vec<SegmentRef>,
        document: String,
        (from, to): (Option<String>, Option<String>),
    ) -> Step<Outcome> {
        check_key(key)?;
        let config = self.config(bucket)?;
        let place = self.find(config.versioning, bucket, key)?;
        let (node, newest) = place.newest().ok_or(Rejection::NoSuchKey)?;
        let found = self.named(bucket, node, newest, name)?;
        let (mut version, mut extra) = found.ok_or(Rejection::NoSuchVersion)?;
        // One for one, so that whoever reads the old ones goes on with the new.
        let bytes =
            |segments: &[SegmentRef]| -> Vec<u64> { segments.iter().map(|segment| segment.bytes).collect() };
        let Content::Segments(was) = &version.content else {
            return Err(Rejection::PreconditionFailed.into());
        };
        // Whoever moved it meanwhile changed its class.
        let same = version.id == judged && extra.documents.get(&document) == from.as_ref() && from != to;
        if !same || bytes(was) != bytes(&segments) {
            return Err(Rejection::PreconditionFailed.into());
        }
        self.reference(&segments)?;
        self.release_later(was);
        version.content = Content::Segments(segments);
        let event = event_of(&VersionChange::Document(document.clone(), to.clone()));
        let event = event.filter(|_| self.records_events(&config));
        match to {
            Some(text) => drop(extra.documents.insert(document, text)),
            None => drop(extra.documents.remove(&document)),
        }
        self.write(keys::version(bucket, node, judged), &version);
        self.write(keys::extra(bucket, node, judged), &extra);
        if let Some(event) = event {
            self.journal(bucket, event, (node, judged), place.live.last(), key)?;
        }
        Ok(Outcome::Done)
    }

    /// Forgets a version; its segments are released when readers have had time to finish.
    pub(super) fn drop_version(
        &mut self,
        bucket: BucketId,
        node: NodeId,
        id: VersionId,
        usage: &mut BucketUsage,
    ) -> Step<()> {
        let key = keys::version(bucket, node, id);
        let version: Version = self.read(&key)?.ok_or_else(|| {
            KvError::Storage(format!(
                "the metadata record of version {id} of file {node} is missing, although its directory lists it"
            ))
        })?;
        usage.objects -= 1;
        usage.bytes -= version.bytes;
        match version.content {
            Content::Inline => self.kv.delete(keys::inline(bucket, node, id)),
            Content::Segments(segments) => self.release_later(&segments),
        }
        if let Some(extra) = self.read::<Extra>(&keys::extra(bucket, node, id))? {
            self.count_properties(bucket, property_bytes(&extra), 0)?;
            self.kv.delete(keys::extra(bucket, node, id));
        }
        self.kv.delete(key);
        Ok(self.remove(crate::moves::arrival_key(node, id))?)
    }
}

/// Whether a retention may be replaced: compliance is only ever made longer; governance too, but for who may bypass it.
fn may_retain(was: Option<Retention>, wanted: Option<Retention>, now_ms: u64, bypass: bool) -> bool {
    let Some(was) = was.filter(|was| was.until_ms > now_ms) else { return true };
    let longer = wanted.is_some_and(|wanted| wanted.mode == was.mode && wanted.until_ms >= was.until_ms);
    longer || (was.mode == LockMode::Governance && bypass)
}

/// Holds a condition against what the key names now.
fn check(condition: Condition, current: Option<&Summary>) -> Step<()> {
    let holds = match (condition, current) {
        (Condition::Always, _) | (Condition::Absent, None) | (Condition::Present, Some(_)) => true,
        // Only `check_condition` can confirm a fingerprint.
        (Condition::Absent, Some(_)) | (Condition::Unchanged(_), _) => false,
        (Condition::Matches(etag), Some(current)) => current.etag == etag,
        (Condition::Differs(etag), current) => current.is_none_or(|current| current.etag != etag),
        // S3 answers 404, not 412, where there is nothing to match.
        (Condition::Present | Condition::Matches(_), None) => return Err(Rejection::NoSuchKey.into()),
    };
    if holds { Ok(()) } else { Err(Rejection::PreconditionFailed.into()) }
}

/// Holds a delete's conditions against what would be deleted.
fn check_delete(precondition: Precondition, current: Option<&Summary>) -> Step<()> {
    check(precondition.condition, current)?;
    let Some(current) = current else { return Ok(()) };
    let size = precondition.size.is_none_or(|size| size == current.bytes);
    let modified = precondition.modified_s.is_none_or(|at| at == current.modified_ms / 1000);
    if size && modified { Ok(()) } else { Err(Rejection::PreconditionFailed.into()) }
}
