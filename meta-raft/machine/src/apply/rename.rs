//! Renames an object for S3. Unlike a sync client's move, it takes any key, leaves no empty folder behind, and never
//! sets the destination's history aside: programs find earlier versions by their key.

use super::{Step, Tx, leaf, namespace::check_key, versions::Draft};
use crate::{
    command::{Actor, Condition, Outcome, Precondition, Receipt, Rejection, Rename},
    keys::Tree,
    query,
    records::{Change, Content, DirEntry, Extra, Summary, Versioning},
};
use holdfast_core::{ids::NodeId, kv::View};

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn rename_object(&mut self, mut rename: Rename) -> Step<Outcome> {
        let Rename { bucket, ref from, ref to, .. } = rename;
        self.usage(bucket)?;
        check_key(to)?;
        if from == to || from.ends_with(b"/") || to.ends_with(b"/") {
            return Err(Rejection::Malformed.into());
        }
        if self.config(bucket)?.object_lock {
            return Err(Rejection::BucketState.into());
        }
        if let Some(Receipt { token, request }) = rename.receipt {
            let record = (None, Some(request.to_vec()));
            self.swap_expiring(&Receipt::key(bucket, token), record, Receipt::LIFETIME_MS)?;
        }
        let source = self.walk(Tree::Live, bucket, from)?;
        self.check_condition(bucket, Condition::Unchanged(rename.source), &source)?;
        let file = source.file.ok_or(Rejection::PreconditionFailed)?;
        match rename.new_version.take() {
            None => self.move_object(rename, file),
            Some(extra) => self.replace_object(rename, file, extra),
        }
    }

    fn move_object(&mut self, rename: Rename, (node, current): (NodeId, Summary)) -> Step<Outcome> {
        let Rename { bucket, from, to, condition, author, .. } = rename;
        if query::newest(&self.kv, bucket, &to)?.is_some() {
            return Err(Rejection::PreconditionFailed.into());
        }
        self.check_condition(bucket, condition, &self.walk(Tree::Live, bucket, &to)?)?;
        self.begin_action(bucket, Actor { author, action: None })?;
        self.move_links(bucket, &to, None)?;
        let version = current.version;
        // The new name comes first, so that a folder whose only file is renamed stays the same folder.
        let parent = self.attach(bucket, Tree::Live, &to, &DirEntry::File { node, current })?;
        self.record_file_move(bucket, (node, version), parent, (&from, &to))?;
        self.detach(bucket, Tree::Live, &from, leaf(&from).1)?;
        Ok(Outcome::Done)
    }

    fn replace_object(
        &mut self,
        rename: Rename,
        (node, current): (NodeId, Summary),
        extra: Extra,
    ) -> Step<Outcome> {
        let Rename { bucket, from, to, condition, owner, author, .. } = rename;
        let (version, _) =
            query::version(&self.kv, bucket, node, current.version)?.ok_or(Rejection::NoSuchVersion)?;
        if let Content::Segments(segments) = &version.content {
            self.reference(segments)?;
        }
        let draft = Draft::repeating(version, query::inline(&self.kv, bucket, node, current.version)?, extra);
        let delete_source = |tx: &mut Self| {
            let by = (owner, Some(author));
            tx.delete_object(bucket, &from, Precondition::default(), by, Change::Delete, None)
        };
        let baseline = self.baseline(bucket)?;
        // Deleting first frees the source's quota. That is safe for the folders only if the destination keeps them.
        let frees_quota = self.config(bucket)?.versioning != Versioning::Enabled
            && query::entry(&self.kv, bucket, &to)?.is_some();
        let committed = if frees_quota {
            delete_source(self)?;
            self.commit(bucket, &to, condition, draft)?
        } else {
            let committed = self.commit(bucket, &to, condition, draft)?;
            delete_source(self)?;
            committed
        };
        self.check_growth(bucket, baseline)?;
        Ok(Outcome::Committed(committed))
    }
}
