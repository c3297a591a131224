//! Takes back a move.

use crate::{
    Change, Operation, Space, fail,
    tree::paths::{Node, explain, lost_race, quoted, with_slash},
};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::renames::Rename;

impl Space {
    /// Whether the journal records that `node` was moved away from the key `from`, which has no slash at its end.
    async fn was_moved_from(&self, node: NodeId, from: &[u8]) -> Result<bool> {
        let plain = |key: &[u8]| crate::composed(String::from_utf8_lossy(key).trim_end_matches('/'));
        let wanted = plain(from);
        let is_the_move = |rename: Rename| match rename {
            Rename::Moved { node: moved, from, .. } => moved == node && plain(&from) == wanted,
            Rename::Made(_) | Rename::Removed(_) => false,
        };
        self.search_renames(is_the_move).await
    }

    /// Takes back the move of the file or folder `node` from the path `from` to the path `to`.
    ///
    /// # Errors
    /// `Conflict` if it is no longer at `to`, did not come from `from`, or `from` is taken; or if the caller may not move it.
    pub async fn undo_move(&self, node: NodeId, from: &[u8], to: &[u8]) -> Result<()> {
        self.require(Operation::Write, Some(&self.entry_key(from)?))?;
        self.entry_key(to)?;
        let change = match self.node_at(to).await? {
            Some(Node::File(file)) if file.version.node == node => {
                Change::Move { node, from: to.to_vec(), to: from.to_vec() }
            }
            Some(Node::Folder(found)) if found == node => {
                Change::Move { node, from: with_slash(to), to: with_slash(from) }
            }
            Some(_) | None => {
                return fail(
                    ErrorKind::Conflict,
                    format!("the move cannot be undone: {} has been moved or deleted since", quoted(to)),
                );
            }
        };
        if !self.was_moved_from(node, &self.to_key(from)).await? {
            return fail(
                ErrorKind::Conflict,
                format!(
                    "the move cannot be undone: {} was not recently moved from {}",
                    quoted(to),
                    quoted(from)
                ),
            );
        }
        match self.apply(vec![change]).await {
            Err(error) if lost_race(&error) => fail(
                ErrorKind::Conflict,
                format!("the move cannot be undone: rename what has taken the place of {}", quoted(from)),
            ),
            done => done.map(drop).map_err(explain),
        }
    }
}
