//! Writes [attached records](crate::attached), and removes those of files and links that are gone.

use super::{Step, Tx};
use crate::{
    attached::{
        AttachedChange, BATCH_BYTES_MAX, BATCH_MAX, BUCKET_BYTES_MAX, Edit, Expect, FILES_BYTES_MAX, Holder,
        NAME_BYTES_MAX, REPLACED_AT, VALUE_BYTES_MAX, bytes_key, counter,
    },
    cluster_version,
    command::{Outcome, Rejection},
    keys::{self, LinkKey, Table},
    query,
};
use holdfast_core::{
    ids::{NodeId, VersionId},
    kv::{KvError, View, scan_prefix},
};
use std::ops::ControlFlow;

/// Delete markers under which newer content is looked for. S3 clients can delete a key again and again.
const MARKERS_MAX: usize = 64;

/// The file or the link that may have ended when `key` was deleted.
fn holder_of(key: &[u8]) -> Option<Holder> {
    if keys::is_in(Table::Version, key) {
        let node = NodeId(u64::from_be_bytes(*key.get(keys::TABLE_LEN + 8..)?.first_chunk()?));
        return Some(Holder::File { bucket: keys::leading_bucket(key)?, node });
    }
    match keys::is_in(Table::Link, key).then(|| keys::parse_link(key))?? {
        (bucket, LinkKey::Download(id) | LinkKey::Upload(id)) => Some(Holder::Link { bucket, id }),
        (_, LinkKey::FileShare(_)) => None,
    }
}

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn change_attached(&mut self, change: AttachedChange) -> Step<Outcome> {
        match change {
            AttachedChange::Edit { holder, edits } => self.edit_attached(&holder, edits)?,
            AttachedChange::RemoveUser(user) => self.remove_attached(&Holder::User(user))?,
        }
        Ok(Outcome::Done)
    }

    fn edit_attached(&mut self, holder: &Holder, edits: Vec<Edit>) -> Step<()> {
        let size = |edit: &Edit| edit.value.as_ref().map_or(0, String::len);
        if edits.len() > BATCH_MAX
            || edits.iter().any(|edit| edit.name.len() > NAME_BYTES_MAX || size(edit) > VALUE_BYTES_MAX)
            || edits.iter().map(size).sum::<usize>() > BATCH_BYTES_MAX
        {
            return Err(Rejection::Malformed.into());
        }
        if !self.holder_exists(holder)? {
            return Err(Rejection::NoSuchKey.into());
        }
        let (mut records, mut bytes) = (0, 0);
        for Edit { name, expect, value } in edits {
            let key = holder.record_key(&name);
            let old = self.kv.get(&key)?;
            if matches!(&expect, Expect::Value(value) if value.as_deref().map(str::as_bytes) != old.as_deref())
            {
                return Err(Rejection::PreconditionFailed.into());
            }
            if let Some(old) = old {
                (records, bytes) = (records - 1, bytes - (key.len() + old.len()) as i64);
                self.kv.delete(key.clone());
            }
            if let Some(value) = value {
                (records, bytes) = (records + 1, bytes + (key.len() + value.len()) as i64);
                self.kv.put(key, value.into_bytes());
            }
        }
        let is_too_many =
            self.add_to_counter(holder.count_key(), records)? > holder.records_max() && records > 0;
        let bytes_max =
            if matches!(holder, Holder::File { .. }) { FILES_BYTES_MAX } else { BUCKET_BYTES_MAX };
        let is_too_large = match holder.bucket() {
            Some(bucket) => self.add_to_counter(bytes_key(bucket), bytes)? > bytes_max && bytes > 0,
            None => false,
        };
        if is_too_many || is_too_large { Err(Rejection::TooLarge.into()) } else { Ok(()) }
    }

    fn holder_exists(&self, holder: &Holder) -> Result<bool, KvError> {
        Ok(match holder {
            Holder::Cluster | Holder::User(_) => true,
            Holder::File { bucket, node } => {
                !scan_prefix(&self.kv, &keys::versions_of(*bucket, *node), 1)?.is_empty()
            }
            Holder::Link { bucket, id } => {
                self.kv.get(&keys::link(*bucket, id))?.is_some()
                    || self.kv.get(&keys::upload_link(*bucket, id))?.is_some()
            }
        })
    }

    /// Returns the sum. A counter at zero is not stored.
    pub(super) fn add_to_counter(&mut self, key: Vec<u8>, amount: i64) -> Result<u64, KvError> {
        let sum = counter(&self.kv, &key)?.saturating_add_signed(amount);
        match sum {
            0 => self.remove(key)?,
            _ if amount != 0 => self.kv.put(key, sum.to_be_bytes().to_vec()),
            _ => {}
        }
        Ok(sum)
    }

    fn remove_attached(&mut self, holder: &Holder) -> Result<(), KvError> {
        let mut bytes = 0;
        for (key, value) in scan_prefix(&self.kv, &holder.record_key(""), usize::MAX)? {
            bytes += (key.len() + value.len()) as i64;
            self.kv.delete(key);
        }
        self.remove(holder.count_key())?;
        holder.bucket().map_or(Ok(()), |bucket| self.add_to_counter(bytes_key(bucket), -bytes).map(drop))
    }

    /// Follows the entry's writes, so that no command has to know about attached records. A deleted version costs one
    /// lookup, which a bloom filter usually answers.
    pub(super) fn follow_attached(&mut self, before: &V) -> Result<(), KvError> {
        if self.header.cluster_version < cluster_version::ATTACHED_RECORDS {
            return Ok(());
        }
        let deleted = self.kv.writes().filter(|(_, value)| value.is_none());
        let deleted: Vec<_> = deleted.filter_map(|(key, _)| Some((holder_of(key)?, key.to_vec()))).collect();
        // A file's versions are adjacent, and each check steps over all that the entry deleted.
        let mut existing = None;
        for (holder, key) in deleted {
            if counter(&self.kv, &holder.count_key())? == 0 {
                continue;
            }
            if existing.as_ref() != Some(&holder) && !self.holder_exists(&holder)? {
                self.remove_attached(&holder)?;
                continue;
            }
            if let Some(marker) = covered_marker(before, &holder, &key)? {
                self.keep_replacement(&holder, marker)?;
            }
            existing = Some(holder);
        }
        Ok(())
    }

    /// Writes [`REPLACED_AT`], which no limit refuses.
    fn keep_replacement(&mut self, file: &Holder, marker: VersionId) -> Result<(), KvError> {
        let (key, value) = (file.record_key(REPLACED_AT), marker.0.to_string());
        let old = self.kv.get(&key)?;
        let known = old.as_ref().and_then(|old| str::from_utf8(old).ok()?.parse::<u64>().ok());
        if known >= Some(marker.0) {
            return Ok(());
        }
        let bytes =
            (key.len() + value.len()) as i64 - old.as_ref().map_or(0, |old| key.len() + old.len()) as i64;
        self.kv.put(key, value.into_bytes());
        self.add_to_counter(file.count_key(), i64::from(old.is_none()))?;
        file.bucket().map_or(Ok(()), |bucket| self.add_to_counter(bytes_key(bucket), bytes).map(drop))
    }
}

/// The id of the version with this key, if it is a delete marker with newer content above it.
fn covered_marker(
    view: &(impl View + ?Sized),
    file: &Holder,
    key: &[u8],
) -> Result<Option<VersionId>, KvError> {
    let id_in = |key: &[u8]| keys::tail(key).map(|id| VersionId(!u64::from_be_bytes(id)));
    let (Holder::File { bucket, node }, Some(id)) = (file, id_in(key)) else { return Ok(None) };
    let is_marker = |id| query::extra(view, *bucket, *node, id).map(|extra| extra.marker);
    if !is_marker(id)? {
        return Ok(None);
    }
    let mut newer = Vec::new();
    view.scan(&keys::versions_of(*bucket, *node), key, &mut |key, _| {
        newer.extend(id_in(key));
        if newer.len() < MARKERS_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    for version in newer {
        if !is_marker(version)? {
            return Ok(Some(id));
        }
    }
    Ok(None)
}
