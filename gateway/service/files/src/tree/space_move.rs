//! Moves a file or folder to another bucket, a page of files at a time: it copies their versions and comments, and then
//! puts the originals into the trash. Repeating an interrupted move continues it. See docs/adr/0029-moves-between-spaces.md.

mod copy;
mod undo;

use crate::{
    OnConflict, Operation, Placement, Space, VersionRef, fail,
    history::MOVED_BY,
    trash::delete::BATCH,
    tree::{
        paths::{
            ATTEMPTS, COPIES_MAX, Destination, Node, explain, kept_changing, labelled, lost_race, quoted,
            with_slash,
        },
        walk::{Step, Walk},
    },
};
use holdfast_boxed::boxed;
use holdfast_core::{ids::NodeId, limits::OBJECT_BYTES_MAX};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_meta_raft_machine::{
    ask::{ArrivalOf, ForwardsOf, KeyOfNode, Object},
    cluster_version::SPACE_MOVES,
    command::{Guarded, MoveStep, TreeChange},
    records::{Arrival, FileAction, Forward, Period},
};
use std::collections::BTreeMap;

pub(crate) struct SpaceMove {
    source: Space,
    target: Space,
    /// The keys of the moved file or folder, without a slash at the end.
    from: Vec<u8>,
    to: Vec<u8>,
    placement: Placement,
    /// Before cluster version 29, only current versions and comments move, and nothing can be resumed.
    is_recorded: bool,
    /// The target may already have some of the files.
    is_resumed: bool,
    /// The files go back to where they came from, and leave nothing in the trash.
    is_undo: bool,
    /// The target's members see the moved history, and its guests do not. If the caller is a guest, this is the `ENDED_IN`
    /// that keeps it readable for the caller alone.
    ended_in: Option<String>,
    /// Changes of the target that are not committed yet.
    pending: Vec<Guarded>,
    /// The nodes of this page's copies, by key.
    copies: BTreeMap<Vec<u8>, NodeId>,
    /// Bytes of comments that the rate limit has admitted and that are not used yet.
    comment_credit: usize,
}

impl Space {
    async fn forward_of(&self, node: NodeId) -> Result<Option<Forward>> {
        Ok(self.meta().ask(ForwardsOf { nodes: vec![node] }).await?.pop().map(|(_, forward, _)| forward))
    }

    /// Where a version was moved from, and how many milliseconds ago.
    async fn arrival_of(&self, of: VersionRef) -> Result<Option<(Arrival, u64)>> {
        Ok(self.meta().ask(ArrivalOf { bucket: self.bucket.bucket.id, of }).await?)
    }

    async fn node_with_key(&self, key: &[u8]) -> Result<Option<Node>> {
        self.node_at(&self.to_path(key.strip_suffix(b"/").unwrap_or(key).to_vec())).await
    }
}

fn version_of(file: &Object) -> VersionRef {
    (file.version.node, file.version.id)
}

impl SpaceMove {
    /// A move of the key `from`, still without a destination.
    pub(crate) async fn new(
        source: &Space,
        from: &[u8],
        target: &Space,
        placement: Placement,
    ) -> Result<Box<Self>> {
        Ok(Box::new(Self {
            is_recorded: source.has_restorable_deletes() && !source.gateway().is_before(SPACE_MOVES).await?,
            source: source.new_action(),
            target: target.new_action(),
            from: from.to_vec(),
            to: Vec::new(),
            placement,
            is_resumed: false,
            is_undo: false,
            ended_in: None,
            pending: Vec::new(),
            copies: BTreeMap::new(),
            comment_credit: 0,
        }))
    }

    /// Chooses the path in the target. What an unfinished move of the same node has put there is no conflict.
    #[boxed]
    pub(crate) async fn choose_destination(&mut self, node: &Node, path: &[u8]) -> Result<Destination> {
        let unfinished = self.find_unfinished(node, self.target.entry_key(path)?).await?;
        self.is_resumed = unfinished.is_some();
        let destination = match unfinished {
            Some(key) => Destination {
                path: self.target.to_path(key.clone()),
                key,
                existing: None,
                missing_folder: None,
            },
            None => self.target.destination(path, self.placement, matches!(node, Node::Folder(_))).await?,
        };
        self.to.clone_from(&destination.key);
        if self.target.is_guest() {
            self.ended_in = Some(format!("{MOVED_BY}{}", self.target.caller.user));
        }
        Ok(destination)
    }

    async fn find_unfinished(&mut self, node: &Node, key: Vec<u8>) -> Result<Option<Vec<u8>>> {
        if !self.is_recorded {
            return Ok(None);
        }
        let forward = self.source.forward_of(node.id()).await?;
        if let Node::File(file) = node {
            let Some(Node::File(copy)) = self.target.node_with_key(&key).await? else { return Ok(None) };
            let arrival = self.target.arrival_of(version_of(&copy)).await?;
            let is_unfinished = arrival.is_some_and(|(arrival, _)| {
                (arrival.original.node, arrival.original.version) == version_of(file)
            }) && forward.is_none_or(|forward| forward.to != copy.version.node);
            return Ok(is_unfinished.then_some(key));
        }
        let Some(forward) = forward.filter(|forward| !forward.is_complete) else { return Ok(None) };
        let (found, _) = self.target.gateway().meta().ask(KeyOfNode { node: forward.to }).await?;
        let Some((_, mut copy)) = found.filter(|(bucket, _)| *bucket == self.target.bucket.bucket.id) else {
            return Ok(None);
        };
        copy.pop();
        let is_numbered = self.placement.on_conflict == OnConflict::KeepBoth
            && (2..=COPIES_MAX).any(|number| labelled(&key, number, true) == copy);
        if copy != key && !is_numbered {
            return Ok(None);
        }
        self.target.require(Operation::Write, Some(&with_slash(&copy)))?;
        // The trash then shows all parts as one item.
        self.source.action = Some(forward.action);
        Ok(Some(copy))
    }

    /// Refuses a move that would stop halfway at the quota, or at a file with too many versions.
    #[boxed]
    pub(crate) async fn check_room(&self, node: &Node, destination: &Destination) -> Result<()> {
        let frees_room = (self.has_one_owner() && !self.source.keeps_versions())
            || (destination.existing.is_some() && !self.target.keeps_versions());
        let replaces_file = matches!((node, &destination.existing), (Node::File(_), Some(Node::File(_))));
        if self.is_resumed || frees_room || replaces_file {
            return Ok(());
        }
        let (mut walk, mut current, mut all) = (Walk::of(&self.from, node), 0, 0);
        while let Some(steps) = walk.next(&self.source).await? {
            for step in steps {
                let Step::File(key, of) = step else { continue };
                for (depth, (version, _)) in self.history(&key, of).await?.versions {
                    current += if depth == 0 { version.bytes } else { 0 };
                    all += version.bytes;
                }
            }
        }
        if all == 0 {
            return Ok(());
        }
        self.target.room_for(current.min(OBJECT_BYTES_MAX), None).await?;
        match self.target.room_for(all.min(OBJECT_BYTES_MAX), None).await {
            Err(error) if error.kind() == ErrorKind::Quota => fail(
                ErrorKind::Quota,
                "the destination's quota has room for the files, but not for their earlier versions: ask an administrator \
                 for more, or copy the files and delete the originals",
            ),
            room => room.map(drop),
        }
    }

    /// Makes a file the next version of `old`, which keeps its own history.
    #[boxed]
    pub(crate) async fn replace(mut self: Box<Self>, file: &Object, old: &Object) -> Result<()> {
        let comments = self.comments(&self.from, file.version.node).await?;
        self.target.require_room_for_comments(&self.to, &comments).await?;
        self.source.recorder().read(FileAction::Copy, &self.from, file.version.id);
        let content = self.source.for_copy(&self.from, (file.version.clone(), file.extra.clone()));
        let (put, _) = self.target.copy_of(&self.source, content, &self.to, Some(old)).await?;
        self.add(put, true).await?;
        // The copy exists, so a lost race must not start another attempt.
        let steps = [Step::File(self.from.clone(), version_of(file))];
        self.carry_comments(&steps).await?;
        self.remove_from_source(&steps).await.map_err(explain)
    }

    /// Moves a file or folder to a free name.
    #[boxed]
    pub(crate) async fn run(mut self: Box<Self>, node: &Node) -> Result<()> {
        let Node::Folder(folder) = *node else { return self.move_all(node.id()).await };
        if !self.is_resumed {
            let create = TreeChange::MakeDirectory { path: with_slash(&self.to) };
            let copy = self.target.commit_guarded(vec![self.placement.guard(create)]).await?.node;
            if let Some(begin) = self.forward(&with_slash(&self.from), folder, copy, false) {
                self.source.change_all(vec![begin]).await?;
            }
        }
        self.placement.create_parents = false;
        self.move_all(folder).await.map_err(|error| {
            use ErrorKind::{Conflict, Denied, Invalid, Quota};
            if !self.is_recorded || !matches!(error.kind(), Conflict | Denied | Invalid | Quota) {
                return error;
            }
            let advice =
                format!("The move of {} is unfinished, and continues when you repeat it", quoted(&self.from));
            GatewayError::new(error.kind(), format!("{error}. {advice}"))
        })
    }

    /// Starts over with the remaining files whenever the source changes.
    async fn move_all(&mut self, id: NodeId) -> Result<()> {
        for _ in 0..ATTEMPTS {
            let node = self.source.node_with_key(&self.from).await?.filter(|node| node.id() == id);
            let node = node.ok_or_else(kept_changing)?;
            match self.move_pages(&node).await {
                // Nothing is copied yet, so the caller can choose another name.
                Err(error) if matches!(node, Node::File(_)) && self.copies.is_empty() => return Err(error),
                Err(error) if lost_race(&error) && self.is_recorded => self.is_resumed = true,
                done => return done.map_err(explain),
            }
            self.pending.clear();
        }
        Err(kept_changing())
    }

    #[boxed]
    async fn move_pages(&mut self, node: &Node) -> Result<()> {
        let mut walk = Walk::of(&self.from, node);
        while let Some(steps) = walk.next(&self.source).await? {
            self.reauthorize().await?;
            self.copy_page(&steps).await?;
            self.carry_comments(&steps).await?;
            self.remove_from_source(&steps).await?;
        }
        Ok(())
    }

    async fn reauthorize(&mut self) -> Result<()> {
        (self.source, self.target) =
            (self.source.reopen_in_place().await?, self.target.reopen_in_place().await?);
        Ok(())
    }

    fn new_key(&self, key: &[u8]) -> Vec<u8> {
        [&self.to, &key[self.from.len()..]].concat()
    }

    fn has_one_owner(&self) -> bool {
        self.source.bucket.config.owner == self.target.bucket.config.owner
    }

    fn forward(&self, key: &[u8], node: NodeId, to: NodeId, is_complete: bool) -> Option<TreeChange> {
        let forward = Forward { to, action: self.source.action.filter(|_| self.is_recorded)?, is_complete };
        let stays_with_owner =
            self.has_one_owner() || self.source.bucket.config.owner == self.source.caller.user;
        let is_routine = self.is_undo || (stays_with_owner && Period::applies_to(&self.target.bucket.config));
        Some(TreeChange::Transfer {
            path: key.to_vec(),
            step: MoveStep::Forward {
                node,
                forward,
                is_routine,
                may_give_way: !self.source.policies_vary_under(key),
            },
        })
    }

    /// Removes the files of a page unless they have changed, and the folders that it leaves. Their ids lead to the copies.
    #[boxed]
    async fn remove_from_source(&mut self, steps: &[Step]) -> Result<()> {
        // A step takes up to three changes.
        for batch in steps.chunks(BATCH / 3) {
            let mut changes = Vec::new();
            for step in batch {
                let (key, node, copy) = match step {
                    Step::Enter(_) => continue,
                    Step::File(key, on) => {
                        changes.push(match self.is_undo {
                            true => {
                                self.source.withdrawal(key, *on, &self.target, &self.new_key(key)).await?
                            }
                            false => TreeChange::RemoveFile { path: key.clone(), on: *on },
                        });
                        (key, on.0, self.copies.get(&self.new_key(key)).copied())
                    }
                    Step::Leave(key, node) => {
                        changes.push(TreeChange::RemoveDirectory { node: *node, path: key.clone() });
                        // Without an original, nothing proves that the move has created this folder.
                        if self.is_undo && self.target.keeps_versions() {
                            changes.push(TreeChange::PurgeDirectory { node: *node, path: key.clone() });
                        }
                        (key, *node, self.target.directory_at(&self.new_key(key)).await?)
                    }
                };
                self.source.require_detach(key)?;
                changes.extend(self.forward(key, node, copy.ok_or_else(kept_changing)?, true));
            }
            if !changes.is_empty() {
                self.source.change_all(changes).await?;
            }
        }
        self.copies.clear();
        Ok(())
    }
}
