//! Versions and delete markers that are copied from another store.

use super::{Step, Tx};
use crate::{
    command::{Outcome, Precondition, Rejection},
    keys,
    records::{BucketConfig, Change, Extra, IMPORT, IMPORTED, Import, Versioning},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::View,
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
        let removed = self.delete_object(
            bucket,
            key,
            Precondition::default(),
            (owner, None),
            Change::Delete,
            Some(&import),
        )?;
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
