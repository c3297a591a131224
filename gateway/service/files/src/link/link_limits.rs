//! The size limits of upload links, and the resumable uploads that reserve room under them.
//!
//! Bytes are charged or reserved durably before their file is committed, and freed only if the commit certainly
//! failed. A crash can therefore count a file that did not arrive. Only a recorded completion is reported as one.

use crate::{
    LinkKind, LinkSettings, LinkVisit, NewUpload, OnConflict, Space, Upload, fail,
    link::{
        link_settings::SETTINGS,
        link_use::{LEDGER, Ledger, OpenUpload, records_of},
    },
    uploads::{format_id, missing, parse_id},
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, LinkLimit, Result};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::attached::Attached;
use holdfast_meta_raft_machine::{ask::UploadWith, cluster_version::LINK_SETTINGS, command::Command};

/// Unfinished uploads of one link. With the longest keys they still fit into its record.
const OPEN_UPLOADS_MAX: usize = 32;

/// Completed uploads that a link remembers, for senders who missed the answer. They also fit into its record.
const DONE_MAX: usize = 64;

/// How long one request may take to complete an upload. After a crash, the sender waits this long.
const CLAIM_MS: u64 = 60_000;

/// Empty files and folders have no size, so a total limit also bounds names: this many, and one for each KiB.
const NAMES_BASE: u64 = 10_000;

/// The limits that the visitor of an upload link may know.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UploadLimits {
    pub max_file_bytes: Option<u64>,
    pub max_total_bytes: Option<u64>,
    /// The room under the total limit.
    pub bytes_left: Option<u64>,
}

impl UploadLimits {
    pub(crate) fn admit(&self, bytes: u64) -> Result<()> {
        if self.max_file_bytes.is_some_and(|limit| bytes > limit) {
            return Err(LinkLimit::FileSize.into());
        }
        if self.bytes_left.is_some_and(|left| bytes.max(1) > left) {
            return Err(LinkLimit::TotalSize.into());
        }
        Ok(())
    }

    /// [`admit`](Self::admit) with the room that `ledger` leaves. It counts the names in `path`.
    fn admit_to(&self, ledger: &mut Ledger, path: &[u8], bytes: u64) -> Result<()> {
        if let Some(limit) = self.max_total_bytes {
            ledger.names += path.split(|byte| *byte == b'/').count() as u64;
            if ledger.names > NAMES_BASE + limit / 1024 {
                return Err(LinkLimit::TotalSize.into());
            }
        }
        Self { bytes_left: self.max_total_bytes.map(|limit| ledger.room(limit)), ..*self }.admit(bytes)
    }
}

fn require_unclaimed(open: &OpenUpload) -> Result<()> {
    let is_claimed = open.claimed_until_ms.is_some_and(|until| unix_ms() < until);
    if is_claimed { fail(ErrorKind::Busy, "the upload is being completed: ask again") } else { Ok(()) }
}

async fn first_folder_node(space: &Space, path: &[u8]) -> Result<Option<u64>> {
    let Some(end) = path.iter().position(|byte| *byte == b'/') else { return Ok(None) };
    Ok(space.directory_at(&[space.base.as_slice(), &path[..=end]].concat()).await?.map(|node| node.0))
}

/// Whether a failed commit is known to have stored nothing.
pub(crate) fn is_certain(error: &GatewayError) -> bool {
    ![ErrorKind::Busy, ErrorKind::Internal].contains(&error.kind())
}

impl LinkVisit {
    fn records(&self) -> Attached {
        records_of(self.files.gateway().meta(), self.bucket.bucket.id, self.id)
    }

    async fn ledger(&self) -> Result<Ledger> {
        Ok(self.records().get(LEDGER).await?.unwrap_or_default())
    }

    async fn change_ledger(&self, change: &(dyn Fn(&mut Ledger) -> Result<()> + Sync)) -> Result<()> {
        self.records()
            .update(LEDGER, |ledger: &mut Option<Ledger>| change(ledger.get_or_insert_default()))
            .await
    }

    /// The link's size limits.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn limits(&self) -> Result<UploadLimits> {
        let limits = self.stored_limits().await?;
        let Some(limit) = limits.max_total_bytes else { return Ok(limits) };
        Ok(UploadLimits { bytes_left: Some(self.release_ended().await?.room(limit)), ..limits })
    }

    async fn stored_limits(&self) -> Result<UploadLimits> {
        let LinkSettings { max_file_bytes, max_total_bytes, .. } =
            self.records().get(SETTINGS).await?.unwrap_or_default();
        Ok(UploadLimits { max_file_bytes, max_total_bytes, bytes_left: None })
    }

    /// Ends the reservations of uploads that have expired, were cancelled, or have lost their folder. Returns the ledger.
    async fn release_ended(&self) -> Result<Ledger> {
        let mut ledger = self.ledger().await?;
        for (name, open) in ledger.open.clone() {
            let Some((id, _, key)) = parse_id(&open.upload) else { continue };
            // The space does not open if the folder has moved since this request began.
            let has_moved = !key.starts_with(&self.link.path) && self.space(LinkKind::Upload).await.is_ok();
            let query = UploadWith { bucket: self.bucket.bucket.id, key, id };
            if require_unclaimed(&open).is_ok()
                && (has_moved || self.files.gateway().meta().ask(query).await?.is_none())
            {
                self.discard(&name, &open).await?;
                ledger.release(&name);
            }
        }
        Ok(ledger)
    }

    /// Frees an upload's pieces and its reservation.
    async fn discard(&self, id: &str, open: &OpenUpload) -> Result<()> {
        let (upload, _, key) = parse_id(&open.upload).ok_or_else(missing)?;
        let abort = Command::AbortUpload { bucket: self.bucket.bucket.id, key, id: upload };
        let aborted = self.files.gateway().engine.run(abort).await;
        if let Some(error) = aborted.err().map(GatewayError::from).filter(|error| !is_certain(error)) {
            return Err(error);
        }
        self.change_ledger(&|ledger| {
            ledger.release(id);
            Ok(())
        })
        .await
    }

    /// Admits a file or folder under the limits as they are now. Returns whether a total limit was charged.
    pub(crate) async fn charge(&self, path: &[u8], bytes: u64) -> Result<bool> {
        let limits = self.stored_limits().await?;
        if limits.max_total_bytes.is_none() {
            return limits.admit(bytes).map(|()| false);
        }
        let charge = |ledger: &mut Ledger| -> Result<()> {
            limits.admit_to(ledger, path, bytes)?;
            ledger.usage.bytes = ledger.usage.bytes.saturating_add(bytes);
            Ok(())
        };
        self.change_ledger(&charge).await.map(|()| true)
    }

    pub(crate) async fn refund(&self, bytes: u64) {
        let refund = |ledger: &mut Ledger| -> Result<()> {
            ledger.usage.bytes = ledger.usage.bytes.saturating_sub(bytes);
            Ok(())
        };
        if let Err(error) = self.change_ledger(&refund).await {
            tracing::warn!(%error, "a failed upload still counts towards its link's size limit");
        }
    }

    /// Starts a resumable upload, and returns its secret id. `folder` and `path` are as for [`upload_to`](Self::upload_to).
    ///
    /// # Errors
    /// As [`upload_to`](Self::upload_to), or if the link has too many unfinished uploads.
    #[boxed]
    pub async fn start_upload(
        &self,
        folder: Option<&str>,
        path: &str,
        bytes: u64,
    ) -> Result<(String, Upload)> {
        self.files.require_cluster_version(LINK_SETTINGS).await?;
        let space = self.space(LinkKind::Upload).await?;
        let path = self.received_path(&space, folder, path, false).await?;
        let (limits, mut ledger) = (self.stored_limits().await?, self.release_ended().await?);
        let admit = |ledger: &mut Ledger| -> Result<()> {
            limits.admit_to(ledger, &path, bytes)?;
            if ledger.open.len() < OPEN_UPLOADS_MAX { Ok(()) } else { Err(LinkLimit::OpenUploads.into()) }
        };
        admit(&mut ledger)?;
        let folder = first_folder_node(&space, &path).await?;
        let file = NewUpload { bytes, mtime_ns: None, on_conflict: OnConflict::KeepBoth };
        let upload = space.start_upload(&path, file).await?;
        let id = hex::encode(rand::random::<[u8; 16]>());
        let (name, sender) = (format_id(upload.id, "", &upload.key), self.sender.clone());
        let open = OpenUpload { upload: name, bytes, sender, folder, claimed_until_ms: None };
        let reserve = |ledger: &mut Ledger| -> Result<()> {
            admit(ledger)?;
            ledger.open.insert(id.clone(), open.clone());
            Ok(())
        };
        if let Err(error) = self.change_ledger(&reserve).await {
            upload.abort().await?;
            return Err(error);
        }
        Ok((id, upload))
    }

    /// The visit of the upload's sender, the upload, and its reservation. `None` if it was completed.
    async fn reserved(&self, id: &str) -> Result<Option<(Self, Upload, OpenUpload)>> {
        let mut ledger = self.ledger().await?;
        if ledger.done.iter().any(|done| done == id) {
            return Ok(None);
        }
        let open = ledger.open.remove(id).ok_or_else(missing)?;
        require_unclaimed(&open)?;
        let visit = self.clone().sent_by(open.sender.as_deref().unwrap_or_default());
        let space = visit.space(LinkKind::Upload).await?;
        let (upload, _, key) = parse_id(&open.upload).ok_or_else(missing)?;
        if let Some(path) = key.strip_prefix(space.base.as_slice())
            && first_folder_node(&space, path).await? == open.folder
        {
            return Ok(Some((visit, space.open_upload(upload, path.to_vec()).await?, open)));
        }
        self.discard(id, &open).await?;
        Err(missing())
    }

    /// Opens an upload to list or write its pieces. `None` if it was [completed](Self::complete_upload).
    ///
    /// # Errors
    /// `NotFound` if it has ended otherwise, its folder has moved, or it is not this link's. `Busy` during completion.
    #[boxed]
    pub async fn open_upload(&self, id: &str) -> Result<Option<Upload>> {
        Ok(self.reserved(id).await?.map(|(_, upload, _)| upload))
    }

    /// Creates the file from its pieces. It can be repeated, also after a failure.
    ///
    /// # Errors
    /// As [`open_upload`](Self::open_upload) and [`Upload::complete`].
    #[boxed]
    pub async fn complete_upload(&self, id: &str) -> Result<()> {
        let Some((visit, upload, open)) = self.reserved(id).await? else { return Ok(()) };
        let id = id.to_owned();
        let complete = async move {
            let claim = |ledger: &mut Ledger| -> Result<()> {
                let unchanged = |now: &&mut OpenUpload| now.claimed_until_ms == open.claimed_until_ms;
                let Some(now) = ledger.open.get_mut(&id).filter(unchanged) else {
                    return fail(ErrorKind::Busy, "another request has changed the upload: ask again");
                };
                now.claimed_until_ms = Some(unix_ms() + CLAIM_MS);
                Ok(())
            };
            visit.change_ledger(&claim).await?;
            let outcome = upload.complete().await.map(drop);
            let settle = |ledger: &mut Ledger| -> Result<()> {
                if outcome.is_ok() {
                    ledger.release(&id);
                    ledger.done.push(id.clone());
                    ledger.done.drain(..ledger.done.len().saturating_sub(DONE_MAX));
                } else if let Some(now) = ledger.open.get_mut(&id) {
                    let stored_nothing = outcome.as_ref().is_err_and(is_certain);
                    now.claimed_until_ms = if stored_nothing { open.claimed_until_ms } else { Some(0) };
                }
                Ok(())
            };
            if let Err(error) = visit.change_ledger(&settle).await {
                tracing::warn!(%error, "cannot record the outcome of an upload to a link");
            }
            if outcome.is_ok() {
                visit.announce(&upload.space, 0).await;
            }
            outcome
        };
        // The task goes on if the sender disconnects between the claim and the commit.
        tokio::spawn(complete)
            .await
            .unwrap_or_else(|_| fail(ErrorKind::Busy, "the server is stopping: try again"))
    }

    /// # Errors
    /// As [`open_upload`](Self::open_upload).
    #[boxed]
    pub async fn cancel_upload(&self, id: &str) -> Result<()> {
        let (_, _, open) = self.reserved(id).await?.ok_or_else(missing)?;
        self.discard(id, &open).await
    }
}

impl Space {
    /// Removes a link, and frees the pieces of its unfinished uploads.
    pub(crate) async fn end_link(&self, id: [u8; 32]) -> Result<()> {
        let bucket = self.bucket.bucket.id;
        let ledger: Ledger =
            records_of(self.gateway().meta(), bucket, id).get(LEDGER).await?.unwrap_or_default();
        self.change_link(Command::RemoveLink { bucket, id }).await?;
        for open in ledger.open.into_values() {
            let Some((id, _, key)) = parse_id(&open.upload) else { continue };
            if let Err(error) = self.gateway().engine.run(Command::AbortUpload { bucket, key, id }).await {
                tracing::debug!(%error, "cannot abort an upload of a removed link: it has ended, or will expire");
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_total_limit_bounds_empty_files_and_folders() {
        let limits = UploadLimits { max_total_bytes: Some(1), ..UploadLimits::default() };
        let mut ledger = Ledger { names: NAMES_BASE - 2, ..Ledger::default() };
        assert!(limits.admit_to(&mut ledger, b"a/b", 0).is_ok());
        assert!(limits.admit_to(&mut ledger, b"c", 0).is_err());
    }
}
