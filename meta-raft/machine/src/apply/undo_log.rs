//! Derives the [undo log](crate::protection) from a command's writes, so that no command can bypass it.

use super::{Step, Tx};
use crate::{
    cluster_version::PROTECTION_PERIOD,
    command::Rejection,
    keys::{self, Table},
    nodes::Place,
    protection::{Log, Section, THINNING_MS, pin_key},
    quotas::Limit,
    records::{
        AUTHOR, Authors, DirEntry, Extra, FileImage, HeldVersion, Location, NodeImage, Period, Pin,
        Protection, Record, Stamp, UndoRecord, Version,
    },
    time::AGREEMENT_MS,
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, Values, View},
};
use std::collections::{BTreeMap, BTreeSet};

/// See [`UndoRecord::is_follow_up`].
const FOLLOW_UP_MS: u64 = 60_000;

/// Clock corrections that a log remembers.
const CORRECTIONS_MAX: usize = 16;

/// What a record's keys, index entry and pin add to its size, roughly.
const INDEX_BYTES: u64 = 128;

const FOLLOWED: [Table; 5] =
    [Table::DirEntry, Table::HiddenEntry, Table::Version, Table::Extra, Table::Inline];

/// What the end of a command needs to know about it besides its writes.
#[derive(Default)]
pub(super) struct Cause {
    /// The author of an S3 request. Other commands name an actor.
    pub author: Option<String>,
    /// The node that a rewind changes. A purged file gets this id again, and quotas do not apply.
    pub rewound: Option<NodeId>,
    /// See [`ProtectionChange::Rewind`](crate::command::ProtectionChange::Rewind).
    pub undoes: Option<Authors>,
    pub is_privileged: bool,
    pub is_pruning: bool,
    /// See [`UndoRecord::is_routine_move`].
    pub is_routine_move: bool,
    /// The command erases copies whose originals exist, so they are not held.
    pub is_withdrawal: bool,
    /// The version that the command replaces ended earlier, and keeps its record of where.
    pub keeps_end: bool,
    /// The keys of the directory entries of files whose properties may have changed.
    pub described: Vec<Vec<u8>>,
    /// The folders at or below which a restriction may have lost its folder.
    pub vacated: BTreeSet<(BucketId, Vec<u8>)>,
    /// The keys that restricted folders have left, with their members.
    pub left_paths: Vec<(BucketId, Vec<u8>, crate::records::Members)>,
}

pub(super) fn size_of_record(record: &UndoRecord) -> u64 {
    record.to_bytes().len() as u64 + INDEX_BYTES
}

/// The directory entry of each node before and after a command.
type Entries = BTreeMap<NodeId, [Option<(Location, DirEntry)>; 2]>;

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn undo_log(&self, bucket: BucketId) -> Log<'_> {
        Log { view: &self.kv, bucket }
    }

    /// Runs after each command. A command changes the files of one bucket at most.
    pub(super) fn log_changes(&mut self) -> Step<()> {
        if self.header.cluster_version < PROTECTION_PERIOD {
            return Ok(());
        }
        let is_followed = |key: &[u8]| FOLLOWED.iter().any(|table| keys::is_in(*table, key));
        let bucket = self.kv.written_since_mark().find(|key| is_followed(key)).and_then(keys::leading_bucket);
        let Some(bucket) = bucket else { return Ok(()) };
        let Some(known) = self.undo_log(bucket).state()? else { return Ok(()) };
        let mut old = self.kv.values_at_mark(is_followed)?;
        for (node, [_, after]) in self.entries(&old, Table::HiddenEntry)? {
            let key = Section::Trash.key(&[bucket.0, node.0]);
            match after {
                Some((location, _)) => self.write(key, &location),
                None => self.kv.delete(key),
            }
        }
        if known.period.days == 0 {
            return Ok(());
        }
        for key in std::mem::take(&mut self.cause.described) {
            let value = self.kv.get(&key)?;
            old.entry(key).or_insert(value);
        }
        let (mut state, mut adds) = (known.clone(), false);
        // Files come first, so that a deleted file's folders still exist at the position of its record.
        let mut entries = Vec::from_iter(self.entries(&old, Table::DirEntry)?);
        entries.sort_by_key(|(_, sides)| sides.iter().flatten().any(|(_, entry)| entry.is_directory()));
        for (node, sides) in entries {
            let exists = sides[1].is_some();
            adds |= self.log_node(bucket, &mut state, &old, node, sides)? && exists;
        }
        // Rewinds go on above the limit, until the records' index alone takes twice as much.
        let counted = if self.cause.rewound.is_some() {
            (known.next - known.first) * INDEX_BYTES / 2
        } else {
            known.bytes
        };
        if adds
            && !self.cause.is_privileged
            && let Some(limit) = self.undo_log(bucket).limit(&known)?.filter(|limit| counted > *limit)
        {
            return Err(Rejection::OverLimit(Limit::ProtectedBytes(limit)).into());
        }
        if !self.cause.is_withdrawal || state.period == Period::HOLD {
            self.hold_removed(bucket, &mut state, &old)?;
        }
        self.save_protection(bucket, &known, state)
    }

    /// Records where entries of the hidden tree are. Folders that are older than the log are not yet known.
    pub(super) fn index_trash(
        &mut self,
        bucket: BucketId,
        all: impl Iterator<Item = (NodeId, Location)>,
    ) -> Step<()> {
        if self.undo_log(bucket).state()?.is_some() {
            all.for_each(|(node, location)| self.write(Section::Trash.key(&[bucket.0, node.0]), &location));
        }
        Ok(())
    }

    /// The written entries of a tree. S3's folder markers have no name, and the log records only their folders.
    fn entries(&self, old: &Values, table: Table) -> Result<Entries, KvError> {
        let mut entries = Entries::new();
        for (key, before) in old.iter().filter(|(key, _)| keys::is_in(table, key)) {
            let Some(Place { parent, name, .. }) = Place::of_key(key).filter(|place| !place.name.is_empty())
            else {
                continue;
            };
            for (side, value) in [before, &self.kv.get(key)?].into_iter().enumerate() {
                if let Some(entry) = value.as_deref().map(DirEntry::from_bytes).transpose()? {
                    let sides = entries.entry(entry.node()).or_default();
                    sides[side] = Some((Location { parent, name: name.clone() }, entry));
                }
            }
        }
        Ok(entries)
    }

    /// Reads a record from `old` if that has its key.
    fn read_through<R: Record>(&self, old: &Values, key: &[u8]) -> Result<Option<R>, KvError> {
        old.get(key).map_or_else(|| self.read(key), |value| value.as_deref().map(R::from_bytes).transpose())
    }

    fn current_version(
        &self,
        bucket: BucketId,
        old: &Values,
        entry: Option<&(Location, DirEntry)>,
    ) -> Result<Option<(Version, Extra)>, KvError> {
        let Some((_, DirEntry::File { node, current })) = entry else { return Ok(None) };
        let extra = self.read_through(old, &keys::extra(bucket, *node, current.version))?.unwrap_or_default();
        Ok(self
            .read_through(old, &keys::version(bucket, *node, current.version))?
            .map(|version| (version, extra)))
    }

    /// Appends a record if the node has changed, and returns whether it has.
    fn log_node(
        &mut self,
        bucket: BucketId,
        state: &mut Protection,
        old: &Values,
        node: NodeId,
        [before, after]: [Option<(Location, DirEntry)>; 2],
    ) -> Step<bool> {
        let was = self.current_version(bucket, old, before.as_ref())?;
        let now = self.current_version(bucket, &Values::new(), after.as_ref())?;
        let [before, after] = [(before, &was), (after, &now)].map(|(entry, stored)| {
            let file = stored.as_ref().map(|(version, extra)| FileImage::of(version, extra));
            entry.map(|(location, _)| NodeImage { location, file })
        });
        let [old_id, new_id] = [&was, &now].map(|stored| stored.as_ref().map(|(version, _)| version.id));
        if before == after && old_id == new_id {
            return Ok(false);
        }
        let author = self.acting.as_ref().map(|acting| &acting.author).or(self.cause.author.as_ref());
        let (author, stamp) = (author.cloned().unwrap_or_default(), self.next_stamp(state));
        let own_save_ms = was.filter(|(_, extra)| extra.documents.get(AUTHOR) == Some(&author));
        let own_save_ms = own_save_ms.map(|(version, _)| version.modified_ms);
        let is_follow_up =
            own_save_ms.is_some_and(|saved_ms| saved_ms.abs_diff(stamp.wall_ms) < FOLLOW_UP_MS);
        let (position, is_rewind) = (state.next, self.cause.rewound.is_some());
        let (undoes, is_routine_move) = (self.cause.undoes.clone(), self.cause.is_routine_move);
        let record = UndoRecord {
            node,
            stamp,
            author,
            is_rewind,
            undoes,
            is_follow_up,
            before,
            after,
            is_routine_move,
        };
        if let Some(version) = record.ended_version() {
            let key = pin_key(bucket, node, version);
            let may_be_thinned = is_follow_up
                && !is_rewind
                && new_id > old_id
                && own_save_ms.is_some_and(|saved_ms| saved_ms / THINNING_MS == stamp.wall_ms / THINNING_MS);
            self.write(key, &Pin { position, may_be_thinned, held: None });
        }
        self.write(Section::Log.key(&[bucket.0, position]), &record);
        self.kv.put(Section::ByNode.key(&[bucket.0, node.0, position]), Vec::new());
        state.next += 1;
        state.bytes += size_of_record(&record);
        Ok(true)
    }

    /// Stamps never go back by the small differences between hosts. A larger step back is a correction of the clocks.
    fn next_stamp(&self, state: &mut Protection) -> Stamp {
        let now = self.stamp();
        if state.last_wall_ms.saturating_sub(now.wall_ms) > AGREEMENT_MS {
            state.corrections.insert(0, now);
            state.corrections.truncate(CORRECTIONS_MAX);
            state.last_wall_ms = now.wall_ms;
        }
        state.last_wall_ms = state.last_wall_ms.max(now.wall_ms);
        Stamp { wall_ms: state.last_wall_ms, ..now }
    }

    /// Holds the pinned versions that the command has removed.
    fn hold_removed(&mut self, bucket: BucketId, state: &mut Protection, old: &Values) -> Step<()> {
        for (key, value) in old.iter().filter(|(key, _)| keys::is_in(Table::Version, key)) {
            let (Some(value), None) = (value, self.kv.get(key)?) else { continue };
            let version = Version::from_bytes(value)?;
            let (node, id) = (version.node, version.id);
            let pin = self.read::<Pin>(&pin_key(bucket, node, id))?;
            let is_on_hold = state.period == Period::HOLD;
            // The log cannot hold a version that ended before it began.
            if is_on_hold && pin.is_none() && version.bytes > 0 {
                return Err(Rejection::Locked.into());
            }
            let Some(pin) = pin.filter(|pin| is_on_hold || !(pin.may_be_thinned && self.cause.is_pruning))
            else {
                continue;
            };
            let extra = self.read_through(old, &keys::extra(bucket, node, id))?.unwrap_or_default();
            let held = HeldVersion {
                version,
                extra,
                inline: old.get(&keys::inline(bucket, node, id)).cloned().flatten(),
            };
            self.reference(held.segments())?;
            state.bytes += self.count_held(bucket, &held, 1)?;
            self.write(pin_key(bucket, node, id), &Pin { held: Some(held), ..pin });
        }
        Ok(())
    }
}
