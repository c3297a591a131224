//! A file's time and mode. They are one document, and change without a new version: who changes the one leaves the other as it is
//! by then.

use crate::{Properties, Space};
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::{ask::VersionsOf, command::TreeChange, records::FILE};

/// A file's path, and its newest version.
type Newest = (Vec<u8>, (NodeId, VersionId));

impl Space {
    /// The change that gives a file another mode.
    pub(crate) async fn marked(&self, file: Newest, wanted: Properties) -> Result<TreeChange> {
        let Properties { mtime_ns, executable, link, .. } = wanted;
        let change =
            |was: Properties| Properties { mtime_ns: was.mtime_ns.or(mtime_ns), executable, link, ..was };
        self.redescribed(file, change).await
    }

    /// The change that gives it another time.
    pub(crate) async fn touched(&self, file: Newest, mtime_ns: i64) -> Result<TreeChange> {
        self.redescribed(file, |was| Properties { mtime_ns: Some(mtime_ns), ..was }).await
    }

    async fn redescribed(
        &self,
        (path, on): Newest,
        change: impl FnOnce(Properties) -> Properties,
    ) -> Result<TreeChange> {
        let question = VersionsOf { bucket: self.bucket.bucket.id, wanted: vec![on] };
        let found = self.meta().ask(question).await?.pop().flatten();
        let was = found.and_then(|(_, mut extra)| extra.documents.remove(FILE));
        let text = change(Properties::parse(was.as_deref())).to_document();
        Ok(TreeChange::Redescribe { path, on, was, text })
    }
}
