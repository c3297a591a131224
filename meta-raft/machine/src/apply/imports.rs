//! Versions and delete markers that are copied from another store.

use super::{Step, Tx};
use crate::{
    cluster_version::PRIVATE_HISTORY,
    command::{Condition, NewObject, Outcome, Precondition, Rejection},
    keys::{self, Tree},
    query,
    records::{BucketConfig, Change, Extra, IMPORT, IMPORTED, INTERIM, Import, Versioning},
    restrictions,
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{View, scan_prefix},
};

/// Takes the import out of a new version's documents, and leaves its id. A version that is no import gets no id,
/// even if it is a copy of an imported one.
pub(super) fn take(extra: &mut Extra) -> Step<Option<Import>> {
    extra.documents.remove(IMPORTED);
    let Some(text) = extra.documents.remove(IMPORT) else { return Ok(None) };
    let import = Import::parse(&text).ok_or(Rejection::Malformed)?;
    extra.documents.insert(IMPORTED.to_owned(), import.id.clone());
    Ok(Some(import))
}

/// The versioning state under which a version is written. An import keeps the kind of name that it had.
pub(super) fn versioning(config: &BucketConfig, import: Option<&Import>) -> Step<Versioning> {
    Ok(match (import, config.versioning) {
        (None, state) => state,
        (Some(import), Versioning::Off) if import.is_null => Versioning::Off,
        (Some(_), Versioning::Off) => return Err(Rejection::BucketState.into()),
        // The null version that it would replace may be locked.
        (Some(import), Versioning::Enabled | Versioning::Suspended)
            if import.is_null && !config.object_lock =>
        {
            Versioning::Suspended
        }
        (Some(_), Versioning::Enabled | Versioning::Suspended) => Versioning::Enabled,
    })
}

impl<V: View + ?Sized> Tx<'_, V> {
    /// Writes a version. An [`INTERIM`] import gets a delete marker in the same command, so that it is never the current
    /// version for people who may read only that.
    pub(super) fn put_version(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        condition: Condition,
        object: NewObject,
        mut extra: Extra,
    ) -> Step<Outcome> {
        let import = extra.documents.get(IMPORT).filter(|_| self.header.cluster_version >= PRIVATE_HISTORY);
        let Some(import) = import.and_then(|text| Import::parse(text)) else {
            return self.put_object(bucket, key, condition, object, extra);
        };
        let (is_interim, owner) = (extra.documents.remove(INTERIM).is_some(), extra.owner.clone());
        let outcome =
            self.after_interim(bucket, key, |tx| tx.put_object(bucket, key, condition, object, extra))?;
        if is_interim && !import.is_null && self.has_limited_readers(bucket)? {
            let marker = Import { modified_ms: self.wall_ms, after: Some(import.id.clone()), ..import };
            self.delete_object(
                bucket,
                key,
                Precondition::default(),
                (owner, None),
                Change::Delete,
                Some(&marker),
            )?;
            if let Some((node, marker)) = self.walk(Tree::Hidden, bucket, key)?.file {
                let mut extra = query::extra(&self.kv, bucket, node, marker.version)?;
                extra.documents.insert(INTERIM.to_owned(), String::new());
                self.write(keys::extra(bucket, node, marker.version), &extra);
            }
        }
        Ok(outcome)
    }

    fn has_limited_readers(&self, bucket: BucketId) -> Step<bool> {
        for prefix in [keys::shares_of(bucket), keys::links_of(bucket), restrictions::nodes_of(bucket)] {
            if !scan_prefix(&self.kv, &prefix, 1)?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Runs an import, which takes the place of the key's [`INTERIM`] marker if there is one.
    fn after_interim<T>(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        import: impl FnOnce(&mut Self) -> Step<T>,
    ) -> Step<T> {
        let newest = self.walk(Tree::Hidden, bucket, key)?.file;
        let done = import(self)?;
        if let Some((node, marker)) = newest
            && query::extra(&self.kv, bucket, node, marker.version)?.documents.contains_key(INTERIM)
        {
            let mut usage = self.usage(bucket)?;
            self.drop_version(bucket, node, marker.version, &mut usage)?;
            self.write_usage(bucket, &usage)?;
        }
        Ok(done)
    }

    pub(super) fn import_marker(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        owner: String,
        import: &str,
    ) -> Step<Outcome> {
        let import = Import::parse(import).ok_or(Rejection::Malformed)?;
        if self.config(bucket)?.versioning == Versioning::Off {
            return Err(Rejection::BucketState.into());
        }
        let removed = self.after_interim(bucket, key, |tx| {
            tx.delete_object(
                bucket,
                key,
                Precondition::default(),
                (owner, None),
                Change::Delete,
                Some(&import),
            )
        })?;
        Ok(Outcome::Removed(removed))
    }

    /// Checks [`Import::after`] against a key's newest version.
    pub(super) fn check_import(
        &self,
        bucket: BucketId,
        newest: Option<(NodeId, VersionId)>,
        import: Option<&Import>,
    ) -> Step<()> {
        let Some(import) = import else { return Ok(()) };
        let follows = match (newest, &import.after) {
            (None, None) => true,
            (Some((node, version)), Some(after)) => self
                .read::<Extra>(&keys::extra(bucket, node, version))?
                .is_some_and(|extra| extra.documents.get(IMPORTED) == Some(after)),
            (None, Some(_)) | (Some(_), None) => false,
        };
        if follows { Ok(()) } else { Err(Rejection::PreconditionFailed.into()) }
    }
}
