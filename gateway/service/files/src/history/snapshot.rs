//! Lets an administrator browse and export a space on a legal hold as it was at an earlier time. Every use is audited.

use crate::{
    ARCHIVE_ENTRIES_MAX, AdminRole, ArchiveItem, Caller, Files, OpenFile, Space, content::read::Reauthorize,
    fail, no_such_file,
};
use futures::{
    FutureExt, StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result, encryption::Encryption};
use holdfast_gateway_common::clock::{rfc3339_s, unix_ms};
pub use holdfast_meta_raft_machine::protection::snapshot::Item as SnapshotItem;
use holdfast_meta_raft_machine::{
    ask::{KeptVersion, SnapshotOf},
    protection::snapshot::Request,
};
use std::{collections::BTreeMap, sync::Arc};

/// A space at one time.
#[derive(Clone)]
pub struct Snapshot {
    space: Space,
    at_ms: u64,
}

impl Files {
    /// # Errors
    /// Unless the caller is an administrator with a browser session, and the bucket is on a legal hold.
    #[boxed]
    pub async fn snapshot(&self, caller: &Caller, bucket: &str, at_ms: u64) -> Result<Snapshot> {
        let (identities, _) = self.accounts().account(caller).await?;
        if identities.role_of(&caller.user) != Some(AdminRole::Administrator) {
            return fail(ErrorKind::Denied, "only an administrator can browse a space at an earlier time");
        }
        let space = self.open_if(caller, bucket, |space| space.base.is_empty()).await?;
        if !space.bucket.config.is_on_hold() {
            return fail(ErrorKind::Denied, "this space is not on a legal hold: put it on one first");
        }
        Ok(Snapshot { space, at_ms: at_ms.min(unix_ms()) })
    }
}

impl Snapshot {
    /// The key of `node`, and the items in the order of their keys. The use is recorded before anything is returned.
    async fn items(&self, action: &str, node: NodeId, is_deep: bool) -> Result<(Vec<u8>, Vec<SnapshotItem>)> {
        let mut request = Request { at_ms: self.at_ms, now_ms: unix_ms(), node, is_deep, cursor: None };
        let mut items = BTreeMap::new();
        loop {
            let query = SnapshotOf { bucket: self.space.bucket.bucket.id, request: request.clone() };
            let Some(page) = self.space.meta().ask(query).await? else {
                return fail(
                    ErrorKind::Invalid,
                    "the space's history does not reach back to that time: choose a later one",
                );
            };
            let Some(root) = page.root else {
                return fail(ErrorKind::NotFound, "this file or folder did not exist at that time");
            };
            items.extend(page.items.into_iter().map(|item| (item.key.clone(), item)));
            if items.len() > ARCHIVE_ENTRIES_MAX {
                let text = format!(
                    "this folder had more than {ARCHIVE_ENTRIES_MAX} files and folders: choose a subfolder"
                );
                return fail(ErrorKind::Invalid, text);
            }
            request.cursor = page.next;
            if request.cursor.is_none() {
                let details = vec![
                    ("path", String::from_utf8_lossy(&root).into_owned()),
                    ("at", rfc3339_s(self.at_ms)),
                ];
                self.space.audited(action, details, async { Ok(()) }).await?;
                return Ok((root, items.into_values().collect()));
            }
        }
    }

    /// The key of a folder, and what was directly in it.
    ///
    /// # Errors
    /// If the folder did not exist, or the history does not reach back to the time.
    #[boxed]
    pub async fn list(&self, folder: NodeId) -> Result<(Vec<u8>, Vec<SnapshotItem>)> {
        self.items("hold.browse", folder, false).await
    }

    /// A file with its key.
    ///
    /// # Errors
    /// As [`list`](Self::list), and if the server cannot read its content.
    #[boxed]
    pub async fn open_file(&self, file: NodeId) -> Result<(Vec<u8>, OpenFile)> {
        let (key, items) = self.items("hold.export", file, false).await?;
        let item = items.iter().find(|item| item.node == file).ok_or_else(no_such_file)?;
        let unreadable =
            |cause| GatewayError::new(ErrorKind::NotFound, format!("this file's content is {cause}"));
        Ok((key, self.open(item).await?.map_err(unreadable)?))
    }

    /// The key of a folder, and everything that was in it. An empty folder with the cause in its name stands for a file that
    /// cannot be read.
    ///
    /// # Errors
    /// As [`list`](Self::list).
    #[boxed]
    pub async fn archive(self, folder: NodeId) -> Result<(Vec<u8>, BoxStream<'static, Result<ArchiveItem>>)> {
        let (root, items) = self.items("hold.export", folder, true).await?;
        let skipped = root.iter().rposition(|byte| *byte == b'/').map_or(0, |end| end + 1);
        let entries = stream::iter(items).map(Ok).and_then(move |item| {
            let snapshot = self.clone();
            async move {
                let path = item.key[skipped..].to_vec();
                if let Some(path) = path.strip_suffix(b"/") {
                    return Ok(ArchiveItem { path: path.to_vec(), file: None });
                }
                Ok(match snapshot.open(&item).await? {
                    Ok(file) => ArchiveItem { path, file: Some(file) },
                    Err(cause) => {
                        ArchiveItem { path: [path, format!(" ({cause})").into_bytes()].concat(), file: None }
                    }
                })
            }
        });
        Ok((root, entries.boxed()))
    }

    /// The file, or why its content cannot be read.
    async fn open(&self, item: &SnapshotItem) -> Result<std::result::Result<OpenFile, &'static str>> {
        let (space, bucket) = (&self.space, self.space.bucket.bucket.id);
        let kept = match item.version {
            Some(id) => space.meta().ask(KeptVersion { bucket, of: (item.node, id) }).await?,
            None => None,
        };
        let Some((version, extra)) = kept else { return Ok(Err("no longer kept")) };
        if Encryption::is_by_client(&extra) {
            return Ok(Err("encrypted with its uploader's key"));
        }
        let seal = Encryption::opened(space.gateway(), None, None, &extra).await?.map(|opened| opened.seal);
        let snapshot = Arc::new(self.clone());
        let reauthorize: Reauthorize = Arc::new(move || {
            let snapshot = snapshot.clone();
            async move {
                let Space { files, caller, name, .. } = &snapshot.space;
                match files.snapshot(caller, name, snapshot.at_ms).await {
                    Err(error) if error.kind() != ErrorKind::Busy => Err(error),
                    Ok(_) | Err(_) => Ok(()),
                }
            }
            .boxed()
        });
        let (key, recheck) = (item.key.clone(), space.recheck.clone());
        Ok(Ok(OpenFile::authorized(space.recorder(), key, version, &extra, seal, recheck, reauthorize)))
    }
}
