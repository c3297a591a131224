//! Compares an old folder with the server's history, at a first sync or after a restore from a backup.
//!
//! A file whose content the server had at that path counts as synced at that version. The ordinary merge then updates, moves
//! or removes it. Every such file exists locally, so the comparison never causes a deletion on the server.

use crate::{engine::Engine, error::Result, state::key_of};
use holdfast_client_sync::Id;
use holdfast_core::ids::NodeId;
use holdfast_proto::sync::{FoundVersion, SoughtFile};

/// Files in one batch; the server takes no more in a call.
const BATCH_FILES: usize = 1000;

/// A batch ends after this many bytes, so that the pass can end between two of them.
const BATCH_BYTES: u64 = 1 << 30;

impl Engine {
    /// Continues a pending comparison. Returns whether none is left.
    pub(in crate::engine) async fn compare_with_history(&mut self) -> Result<bool> {
        let Some(mut after) = self.store.comparison()? else { return Ok(true) };
        // A space with an empty journal has no history.
        while self.store.life()?.cursor != Some(0) {
            let batch = self.next_batch(after)?;
            let Some(&last) = batch.last() else { break };
            self.compare_batch(batch).await?;
            after = last;
            self.store.compare_after(after)?;
            self.store.keep()?;
            if self.is_late() {
                return Ok(false);
            }
        }
        self.store.adopt_deleted_directories()?;
        self.store.end_comparison()?;
        self.store.keep().map(|()| true)
    }

    /// Whether the server's versions are a sufficient copy of a local file that is replaced or removed. If not, the file goes
    /// to the local trash. A version that was only matched may be purged at any time, and the user never synced it from here.
    pub(in crate::engine) fn is_kept_by_server(&self, content: Option<[u8; 32]>) -> bool {
        self.versioned && content.is_none_or(|content| self.store.is_matched(content).is_ok_and(|is| !is))
    }

    fn next_batch(&self, after: Id) -> Result<Vec<Id>> {
        let (mut batch, mut bytes) = (Vec::new(), 0u64);
        for id in self.store.brought_along(after, BATCH_FILES.min(self.pace.part))? {
            batch.push(id);
            bytes = bytes.saturating_add(self.store.local(id)?.map_or(0, |local| local.info.size));
            if bytes >= BATCH_BYTES {
                break;
            }
        }
        Ok(batch)
    }

    /// Asks by size first, so that only the files that may match are read.
    async fn compare_batch(&mut self, batch: Vec<Id>) -> Result<()> {
        let (mut likely, mut others) = (Vec::new(), Vec::new());
        for id in batch {
            let Some(local) = self.store.local(id)? else { continue };
            if self.store.is_hidden(id)? {
                continue;
            }
            let there = self.store.counterpart(id)?.map(|other| self.store.remote(other)).transpose()?;
            match there.flatten().and_then(|remote| remote.file) {
                Some(file) if file.bytes == local.info.size => likely.push(id),
                Some(_) | None => others.push(id),
            }
        }
        likely.extend(self.find_versions(others, false).await?.into_iter().map(|(id, _)| id));
        self.read_now(&likely).await?;
        let mut differing = Vec::new();
        for id in likely {
            match self.equal_counterpart(id)? {
                Some(node) if self.is_unclaimed(node)? => self.store.adopt(id, node)?,
                Some(_) => {}
                None => differing.push(id),
            }
        }
        for (id, found) in self.find_versions(differing, true).await? {
            self.store.add_matched(id)?;
            self.adopt_match(id, &found)?;
        }
        Ok(())
    }

    /// The server's node in the place of a local one, if both are known to hold the same.
    pub(in crate::engine) fn equal_counterpart(&self, id: Id) -> Result<Option<Id>> {
        let here = self.store.local(id)?.filter(|local| !local.unread).and_then(|local| local.node());
        let (Some(here), Some(other)) = (here, self.store.counterpart(id)?) else { return Ok(None) };
        let there = self.store.seen(other)?.unwrap_or_default();
        Ok(there.filter(|there| there.kind == here.kind).map(|_| other))
    }

    /// The files that the history has by size, or `by_content`.
    async fn find_versions(&mut self, ids: Vec<Id>, by_content: bool) -> Result<Vec<(Id, FoundVersion)>> {
        let (mut asked, mut files) = (Vec::new(), Vec::new());
        for id in ids {
            let Some(local) = self.store.local(id)? else { continue };
            let content = local.content.filter(|_| by_content && !local.unread).map(Vec::from);
            // A file that has changed since the folder was linked is the user's work.
            if by_content && (content.is_none() || !self.store.is_brought_along(id)?) {
                continue;
            }
            let path = key_of(&self.store.disk_names(id)?, false);
            files.push(SoughtFile { path, bytes: local.info.size, content });
            asked.push(id);
        }
        if files.is_empty() {
            return Ok(Vec::new());
        }
        let found = self.means.api.find_versions(&self.means.space, files).await?;
        Ok(found.into_iter().filter_map(|found| Some((*asked.get(found.at as usize)?, found))).collect())
    }

    /// Whether no local node is linked to a node of the server's, and it is selected.
    fn is_unclaimed(&self, node: Id) -> Result<bool> {
        Ok(self.store.local(node)?.is_none()
            && self.store.base(node)?.is_none()
            && !self.store.is_hidden(node)?)
    }

    /// Whether a local node can be linked to a live node. Another local node at the live one's path has the better claim.
    fn can_become(&self, id: Id, node: Id) -> Result<bool> {
        let here = self.store.local(id)?.and_then(|local| local.node());
        let there = self.store.seen(node)?.unwrap_or_default();
        let (Some(here), Some(there), Some(names)) = (here, there, self.store.remote_names(node)?) else {
            return Ok(false);
        };
        let rival =
            self.store.local_named(&names)?.filter(|other| *other != id && matches!(other, Id::Fresh(_)));
        Ok(here.kind.same_class(&there.kind) && rival.is_none() && self.is_unclaimed(node)?)
    }

    /// Links a file to the node whose version it is, and the folders above it to those that were renamed with it.
    fn adopt_match(&self, id: Id, found: &FoundVersion) -> Result<()> {
        let mut node = Id::Known(NodeId(found.node));
        if found.deleted {
            let is_gone = self.store.remote(node)?.is_none() && self.is_unclaimed(node)?;
            return if is_gone { self.store.adopt(id, node) } else { Ok(()) };
        }
        if !self.can_become(id, node)? {
            return Ok(());
        }
        self.store.adopt(id, node)?;
        for _ in 0..found.moved_folders {
            let (Some(here), Some(there)) = (self.store.local(node)?, self.store.remote(node)?) else {
                break;
            };
            let folder = here.place.parent;
            node = there.place().parent;
            let is_renamed = matches!(folder, Id::Fresh(_)) && !self.store.has_remote_directory(folder)?;
            if !is_renamed || !self.can_become(folder, node)? {
                break;
            }
            self.store.adopt(folder, node)?;
        }
        Ok(())
    }
}
