//! Tells apart the files that have had one name. S3 needs them in one node, but a link or a share belongs to one of them.

use super::{Step, Tx};
use crate::{
    cluster_version::PRIVATE_HISTORY,
    query,
    records::{ANOTHER_FILE, ENDED_IN, Extra, FILE_SINCE, RESTORES},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::View,
};
use std::collections::BTreeMap;

type Documents = BTreeMap<String, String>;

impl<V: View + ?Sized> Tx<'_, V> {
    /// The documents of a node's newest version that a delete marker above it takes over.
    pub(super) fn carried_documents(
        &mut self,
        bucket: BucketId,
        newest: Option<(NodeId, VersionId)>,
        is_import: bool,
    ) -> Step<Documents> {
        let Some((node, id)) = newest.filter(|_| self.header.cluster_version >= PRIVATE_HISTORY) else {
            return Ok(Documents::new());
        };
        let mut documents = query::extra(&self.kv, bucket, node, id)?.documents;
        // A restored history says itself where its versions ended.
        documents.retain(|name, _| name == FILE_SINCE || (is_import && name == ENDED_IN));
        self.cause.keeps_end |= documents.contains_key(ENDED_IN);
        Ok(documents)
    }

    /// Records which file the next version of `key` belongs to. If that is another than before, the key's links and shares
    /// end. `carried` is `None` for a new node, and `is_replaced` says that a new file takes the name of a deleted one.
    pub(super) fn identify_file(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        carried: Option<Documents>,
        is_replaced: bool,
        extra: &mut Extra,
    ) -> Step<()> {
        if self.header.cluster_version < PRIVATE_HISTORY {
            return Ok(());
        }
        let known = carried.map(|mut documents| documents.remove(FILE_SINCE));
        let new = Some(self.header.next_version.to_string());
        let since = match extra.documents.remove(RESTORES) {
            Some(text) if text == ANOTHER_FILE => new,
            Some(text) => Some(text).filter(|text| !text.is_empty()),
            None if is_replaced => new,
            None => known.clone().flatten(),
        };
        if known.is_some_and(|known| known != since) {
            self.move_links(bucket, key, None)?;
        }
        extra.documents.remove(FILE_SINCE);
        extra.documents.extend(since.map(|since| (FILE_SINCE.to_owned(), since)));
        Ok(())
    }
}
