//! Walks through everything in a folder, one page at a time.

use crate::{
    Operation, Space, VersionRef,
    tree::paths::{Node, kept_changing, with_slash},
};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::{
    ask::{NamesAfter, VersionsOf},
    records::{Extra, Version},
};

/// Names in a page. The changes for one page fit into one commit.
const PAGE: u32 = 100;

/// One step of a walk, with the key of its file or folder. A folder's key ends with a slash.
pub(crate) enum Step {
    Enter(Vec<u8>),
    File(Vec<u8>, VersionRef),
    /// Everything in the folder has been visited. The last step leaves the folder of the walk itself.
    Leave(Vec<u8>, NodeId),
}

pub(crate) struct Walk {
    root: (Vec<u8>, NodeId),
    /// The folders that were entered and not left, outermost first.
    open: Vec<(Vec<u8>, NodeId)>,
    /// `None` after the last page.
    after: Option<Vec<u8>>,
    /// The only step of a walk over one file.
    file: Option<Step>,
}

impl Walk {
    /// `key` ends with a slash, or is empty.
    pub(crate) fn new(key: Vec<u8>, node: NodeId) -> Self {
        Self { open: vec![(key.clone(), node)], root: (key, node), after: Some(Vec::new()), file: None }
    }

    /// A walk over a file or through a folder. `key` has no slash at its end.
    pub(crate) fn of(key: &[u8], node: &Node) -> Self {
        let walk = Self::new(with_slash(key), node.id());
        let Node::File(file) = node else { return walk };
        Self {
            after: None,
            file: Some(Step::File(key.to_vec(), (file.version.node, file.version.id))),
            ..walk
        }
    }

    /// The next steps. Fails if a folder that is being visited was moved or replaced.
    pub(crate) async fn next(&mut self, space: &Space) -> Result<Option<Vec<Step>>> {
        let Some(after) = self.after.take() else { return Ok(self.file.take().map(|step| vec![step])) };
        let (bucket, base) = (space.bucket.bucket.id, self.root.0.clone());
        let page = space.ask(NamesAfter { bucket, base, after, limit: PAGE }).await?;
        if page.base != Some(self.root.1) {
            return Err(kept_changing());
        }
        let mut steps = Vec::new();
        for named in page.names {
            let depth =
                self.open.iter().rposition(|(_, node)| *node == named.parent).ok_or_else(kept_changing)?;
            let key = [self.open[depth].0.as_slice(), &named.name].concat();
            self.leave(depth + 1, &mut steps);
            steps.push(match named.file {
                Some(file) => Step::File(key, (named.node, file.version)),
                None => {
                    self.open.push((with_slash(&key), named.node));
                    Step::Enter(with_slash(&key))
                }
            });
        }
        self.after = page.after;
        if self.after.is_none() {
            self.leave(0, &mut steps);
        }
        Ok(Some(steps))
    }

    fn leave(&mut self, depth: usize, steps: &mut Vec<Step>) {
        steps.extend(self.open.drain(depth..).rev().map(|(key, node)| Step::Leave(key, node)));
    }
}

impl Space {
    /// A version that a walk found, if the caller may read it.
    pub(crate) async fn readable_version(&self, key: &[u8], of: VersionRef) -> Result<(Version, Extra)> {
        let found = self.meta().ask(VersionsOf { bucket: self.bucket.bucket.id, wanted: vec![of] }).await?;
        let (version, extra) = found.into_iter().next().flatten().ok_or_else(kept_changing)?;
        self.require_on_object(Operation::Read, key, &extra)?;
        Ok((version, extra))
    }

    /// The version of `key` as a copy gets it: without its tags, unless the caller may read them.
    pub(crate) fn for_copy(&self, key: &[u8], (version, mut extra): (Version, Extra)) -> (Version, Extra) {
        if !self.is_allowed_on_object(Operation::ReadTags, Some(key), Some(&extra)) {
            extra.tags.clear();
        }
        (version, extra)
    }

    /// [`reopen`](Self::reopen) for an operation that holds keys, which must keep their meaning.
    pub(crate) async fn reopen_in_place(&self) -> Result<Self> {
        let space = self.reopen().await?;
        let is_same = space.bucket.bucket.id == self.bucket.bucket.id && space.base == self.base;
        if is_same { Ok(space) } else { Err(kept_changing()) }
    }
}
