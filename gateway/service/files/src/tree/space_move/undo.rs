//! Undoes a move between buckets: it restores the originals from the trash, and then erases the copies.
//!
//! The undo is itself a [`SpaceMove`], whose source has the copies.

use super::SpaceMove;
use crate::{
    Operation, Placement, SharingCounts, Space, VersionRef, fail,
    trash::undelete::Selection,
    tree::{
        paths::{Node, explain, quoted, with_slash},
        walk::{Step, Walk},
    },
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_identity::attached;
use holdfast_meta_raft_machine::{
    ask::{LookedUp, VersionsOf},
    cluster_version::SPACE_MOVES,
    command::{MoveStep, TreeChange},
    moves::{ARRIVED, MOVED_AWAY},
};

/// For this long, the user who moved a file can erase its copy. That is the only way in which a member takes something
/// out of a protection period, so it is short.
pub(super) const UNDO_MS: u64 = 3_600_000;

fn refuse<T>(key: &[u8], reason: &str) -> Result<T> {
    let name = quoted(key.strip_suffix(b"/").unwrap_or(key));
    fail(
        ErrorKind::Conflict,
        format!("the move cannot be undone, because {name} {reason}: move it back instead"),
    )
}

const CHANGED: &str = "is new, has changed or has replaced a file";
const GONE: &str = "has been moved or deleted since";
const NO_ORIGINAL: &str = "was renamed, has left the trash, or has lost its old name";

impl Space {
    /// Takes back the move from the path `from` to the path `to` in `target`, where it has the id `node`.
    ///
    /// # Errors
    /// `Conflict` if either side has changed since, or the move is too old; or if the caller may not change both sides.
    #[boxed]
    pub async fn undo_move_to(&self, from: &[u8], target: &Self, to: &[u8], node: NodeId) -> Result<()> {
        if self.name == target.name {
            return self.undo_move(node, from, to).await;
        }
        let (from, to) = (&self.resolve_in_history(from).await?, &target.resolve(to).await?);
        let Some(copy) = target.node_at(to).await?.filter(|copy| copy.id() == node) else {
            return refuse(to, GONE);
        };
        let placement = Placement { create_parents: true, ..Placement::default() };
        if self.bucket.bucket.id == target.bucket.bucket.id || self.gateway().is_before(SPACE_MOVES).await? {
            return target.move_to(to, self, from, placement).await.map(drop);
        }
        if target.count_sharing(std::slice::from_ref(to)).await? != SharingCounts::default() {
            return refuse(to, "has been shared since");
        }
        let mut undo = SpaceMove::new(target, &target.entry_key(to)?, self, placement).await?;
        (undo.to, undo.is_undo) = (self.entry_key(from)?, true);
        undo.check_copies(&copy).await?;
        let details =
            vec![("path", String::from_utf8_lossy(to).into_owned()), ("to_space", self.name.clone())];
        let work = async {
            if self.keeps_versions() {
                return undo.restore_originals(&copy).await.map_err(explain);
            }
            undo.choose_destination(&copy, from).await?;
            undo.run(&copy).await.map_err(explain)
        };
        target.audited("space.undo-move", details, work).await
    }

    pub(super) async fn has_version(&self, of: VersionRef) -> Result<bool> {
        let found = self.meta().ask(VersionsOf { bucket: self.bucket.bucket.id, wanted: vec![of] }).await?;
        Ok(found.iter().any(Option::is_some))
    }

    /// A user who may delete a copy may erase it, unless the space's rules forbid deleting permanently.
    fn require_withdrawal(&self, key: &[u8]) -> Result<()> {
        let (action, _) = Operation::Purge.actions();
        if self.bucket.config.object_lock
            || self.auth.is_denied_on(action, Some(&String::from_utf8_lossy(key)), None)
            || (self.is_purge_reserved() && self.require_purge(key).is_err())
        {
            return refuse(key, "is in a space where you may not delete permanently");
        }
        self.require_detach(key)
    }

    /// The change that erases the copy at `key`, unless it has a comment that the file in `other` lacks.
    #[boxed]
    pub(super) async fn withdrawal(
        &self,
        key: &[u8],
        on: VersionRef,
        other: &Self,
        other_key: &[u8],
    ) -> Result<TreeChange> {
        self.require_withdrawal(key)?;
        let attached =
            attached::counts(self.gateway().meta(), &[self.holder_of(on.0)]).await?.into_iter().sum();
        if attached > 0
            && other.missing_comments(other_key, self.comments_of(key, on.0).await?).await?.is_some()
        {
            return refuse(key, "has a new comment");
        }
        Ok(TreeChange::Transfer { path: key.to_vec(), step: MoveStep::Withdraw { on, attached } })
    }
}

impl SpaceMove {
    /// Refuses unless everything in the copy is as the caller's recent move has left it.
    #[boxed]
    async fn check_copies(&self, copy: &Node) -> Result<()> {
        self.source.require_unlocked(&self.from).await?;
        let deleted = self.source.trash_entries(&with_slash(&self.from), Vec::new()).await?.entries;
        if let Some(entry) = deleted.iter().find(|entry| entry.extra.documents.contains_key(ARRIVED)) {
            return refuse(&entry.key, GONE);
        }
        let (mut walk, has_trash) = (Walk::of(&self.from, copy), self.target.keeps_versions());
        while let Some(steps) = walk.next(&self.source).await? {
            for step in steps {
                let (Step::Enter(key) | Step::File(key, _) | Step::Leave(key, _)) = &step;
                self.source.require_withdrawal(key)?;
                self.target.require(Operation::Write, Some(&self.new_key(key)))?;
                match step {
                    Step::File(ref key, on) => {
                        let Some((arrival, age_ms)) = self.source.arrival_of(on).await? else {
                            return refuse(key, CHANGED);
                        };
                        if arrival.user != self.source.caller.user
                            || arrival.original.bucket != self.target.bucket.bucket.id
                        {
                            return refuse(key, "was not moved there by you");
                        }
                        if age_ms > UNDO_MS {
                            return refuse(key, "was moved more than an hour ago");
                        }
                        if has_trash {
                            self.original_file(key, on).await?;
                            self.source.withdrawal(key, on, &self.target, &self.new_key(key)).await?;
                        }
                    }
                    Step::Leave(ref key, node) => {
                        // An unfinished move has left some folders in place.
                        if has_trash && self.target.directory_at(&self.new_key(key)).await?.is_none() {
                            self.action_of(key, node).await?;
                        }
                    }
                    Step::Enter(_) => {}
                }
            }
        }
        Ok(())
    }

    /// The original of the copy at `key`, and whether the move still has it in the trash. It must still have the moved version.
    async fn original_file(&self, key: &[u8], on: VersionRef) -> Result<(NodeId, bool)> {
        let Some((arrival, _)) = self.source.arrival_of(on).await? else { return refuse(key, CHANGED) };
        let (original, name) = (arrival.original, &self.target.bucket.bucket.name);
        let (_, found) = self.target.gateway().lookup(name, Some((self.new_key(key), None))).await?;
        if let LookedUp::Found(file) = found
            && file.version.node == original.node
            && self.target.has_version((original.node, original.version)).await?
            // A new file with the name of a deleted one continues its node.
            && self.target.comments_since(&self.new_key(key), original.node).await? < original.version.0
        {
            return Ok((original.node, file.extra.documents.contains_key(MOVED_AWAY)));
        }
        refuse(key, NO_ORIGINAL)
    }

    /// The action that deleted the original of the copy `node`. An interrupted undo may already have restored it.
    async fn action_of(&self, key: &[u8], node: NodeId) -> Result<u64> {
        let original = match self.target.node_with_key(&self.new_key(key)).await? {
            Some(live) => Some(live.id()),
            None => self.target.trash_entry(&self.new_key(key)).await?.map(|entry| entry.node),
        };
        let Some(original) = original else {
            return refuse(key, "is new, or its original has left the trash");
        };
        match self.target.forward_of(original).await? {
            Some(forward) if forward.to == node => Ok(forward.action),
            Some(_) | None => refuse(key, NO_ORIGINAL),
        }
    }

    /// Refuses if a copy has left its place, because it would stay in the other space.
    async fn check_originals(&self, root: &[u8], action: u64) -> Result<()> {
        let mut next = Some(Vec::new());
        while let Some(after) = next {
            let page = self.target.trash_entries(root, after).await?;
            for entry in page.entries {
                let key = [&self.from, &entry.key[self.to.len()..]].concat();
                if entry.action == Some(action) && self.source.node_with_key(&key).await?.is_none() {
                    return refuse(&key, GONE);
                }
            }
            next = page.after;
        }
        Ok(())
    }

    #[boxed]
    async fn restore_originals(&mut self, copy: &Node) -> Result<()> {
        let key = if matches!(copy, Node::Folder(_)) { with_slash(&self.from) } else { self.from.clone() };
        let (root, action) = (self.new_key(&key), self.action_of(&key, copy.id()).await?);
        self.check_originals(&root, action).await?;
        self.target.undelete_below(&root, Selection::Action(action)).await?;
        let mut walk = Walk::of(&self.from, copy);
        while let Some(steps) = walk.next(&self.source).await? {
            self.reauthorize().await?;
            for step in &steps {
                let Step::File(key, on) = step else { continue };
                let (original, false) = self.original_file(key, *on).await? else {
                    return refuse(key, "was not restored from the trash");
                };
                self.copies.insert(self.new_key(key), original);
            }
            self.remove_from_source(&steps).await?;
        }
        Ok(())
    }
}
