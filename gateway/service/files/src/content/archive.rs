//! The files and folders for a download of several at once.

use crate::{
    OpenFile, Operation, Space, fail,
    tree::{
        paths::{Node, join, not_found, with_slash},
        walk::{Step, Walk},
    },
};
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use holdfast_core::file_names::is_system_litter;
use holdfast_gateway_bucket::{ErrorKind, Result, encryption::Encryption, recheck::Recheck};
use std::collections::{BTreeSet, VecDeque};

/// Files and folders in one archive. Its writer keeps an index of them in memory.
pub const ARCHIVE_ENTRIES_MAX: usize = 100_000;

/// Bytes of all their paths.
const PATH_BYTES_MAX: usize = 16 << 20;

pub struct ArchiveItem {
    /// Relative to the archive's root. It can have any name that S3 allows, also `..`.
    pub path: Vec<u8>,
    /// `None` for a folder.
    pub file: Option<OpenFile>,
}

/// Yields the steps for a selection.
struct Selection {
    space: Space,
    /// The selected paths that have not been visited.
    paths: VecDeque<Vec<u8>>,
    walk: Option<Walk>,
    steps: VecDeque<Step>,
    /// The length of the key of the archive's root.
    root_len: usize,
    /// Keeps `space` current, so that the next file is not authorized by an old policy.
    recheck: Recheck,
    /// The size of the file that was opened last.
    sent: u64,
}

impl Selection {
    /// A link's archive leaves out system litter, and everything in a folder that is litter.
    fn is_hidden(&self, step: &Step) -> bool {
        let (Step::Enter(key) | Step::File(key, _)) = step else { return false };
        let path = key.get(self.root_len..).unwrap_or_default();
        self.space.link.is_some() && path.split(|byte| *byte == b'/').any(is_system_litter)
    }

    async fn next_step(&mut self) -> Result<Option<Step>> {
        loop {
            if let Some(step) = self.steps.pop_front() {
                if self.is_hidden(&step) {
                    continue;
                }
                return Ok(Some(step));
            }
            if let Some(walk) = &mut self.walk
                && let Some(steps) = walk.next(&self.space).await?
            {
                self.space = self.space.reopen_in_place().await?;
                self.steps = steps.into();
                continue;
            }
            let Some(path) = self.paths.pop_front() else { return Ok(None) };
            let key = self.space.checked_key(&path)?;
            match self.space.node_at(&path).await?.ok_or_else(|| not_found(&path))? {
                Node::File(file) => return Ok(Some(Step::File(key, (file.version.node, file.version.id)))),
                Node::Folder(node) => {
                    let key = if path.is_empty() { key } else { with_slash(&key) };
                    self.steps.extend((key.len() > self.root_len).then(|| Step::Enter(key.clone())));
                    self.walk = Some(Walk::new(key, node));
                }
            }
        }
    }

    async fn next_item(&mut self) -> Result<Option<ArchiveItem>> {
        if self.recheck.is_due(std::mem::take(&mut self.sent)) {
            self.space = self.space.reopen_in_place().await?;
        }
        while let Some(step) = self.next_step().await? {
            match step {
                Step::Leave(..) => {}
                Step::Enter(key) => {
                    return Ok(Some(ArchiveItem {
                        path: key[self.root_len..key.len() - 1].to_vec(),
                        file: None,
                    }));
                }
                Step::File(key, of) => {
                    let (version, extra) = self.space.readable_version(&key, of).await?;
                    self.sent = version.bytes;
                    let path = self.space.to_path(key.clone());
                    let file = Some(self.space.open_version(Operation::Read, path, version, extra).await?);
                    return Ok(Some(ArchiveItem { path: key[self.root_len..].to_vec(), file }));
                }
            }
        }
        Ok(None)
    }

    /// Finds what would break the download while an error can still be shown.
    async fn check(mut self) -> Result<()> {
        let (mut entries, mut path_bytes) = (0, 0);
        while let Some(step) = self.next_step().await? {
            let key = match step {
                Step::Leave(..) => continue,
                Step::Enter(key) => key,
                Step::File(key, of) => {
                    if Encryption::is_by_client(&self.space.readable_version(&key, of).await?.1) {
                        return Err(crate::content::read::customer_key());
                    }
                    key
                }
            };
            (entries, path_bytes) = (entries + 1, path_bytes + key.len() - self.root_len);
            if entries > ARCHIVE_ENTRIES_MAX || path_bytes > PATH_BYTES_MAX {
                let message = format!(
                    "one download can have at most {ARCHIVE_ENTRIES_MAX} files and folders, and \
                     fewer if their paths are long: select fewer items"
                );
                return fail(ErrorKind::Invalid, message);
            }
        }
        Ok(())
    }
}

impl Space {
    /// Everything in the folder `path`, or only its children `names` with their content. Files are opened as the
    /// stream reaches them.
    ///
    /// # Errors
    /// If something is missing or unreadable, or there are more than [`ARCHIVE_ENTRIES_MAX`] entries.
    pub async fn archive(
        &self,
        path: &[u8],
        names: Vec<Vec<u8>>,
    ) -> Result<BoxStream<'static, Result<ArchiveItem>>> {
        let path = &self.resolve(path).await?;
        match self.node_at(path).await?.ok_or_else(|| not_found(path))? {
            Node::Folder(_) => {}
            Node::File(_) => return fail(ErrorKind::Invalid, "this is a file, not a folder"),
        }
        if names.iter().any(|name| name.is_empty() || name.contains(&b'/')) {
            return fail(ErrorKind::Invalid, "a selected name cannot be empty or contain a slash");
        }
        let mut paths = BTreeSet::new();
        for name in &names {
            paths.insert(self.resolve(&join(path, name)).await?);
        }
        if paths.is_empty() {
            paths.insert(path.clone());
        }
        let root_len = self.to_key(path).len() + usize::from(!path.is_empty());
        let selection = || Selection {
            space: self.clone(),
            paths: paths.iter().cloned().collect(),
            walk: None,
            steps: VecDeque::new(),
            root_len,
            recheck: Recheck::default(),
            sent: 0,
        };
        selection().check().await?;
        let items = stream::try_unfold(selection(), |mut selection| async move {
            Ok(selection.next_item().await?.map(|item| (item, selection)))
        });
        Ok(items.boxed())
    }
}
