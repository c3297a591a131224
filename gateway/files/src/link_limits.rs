//! The size limits of upload links, and the resumable uploads that reserve room under them.
//!
//! Bytes are charged durably before their file is committed, and refunded only if the commit certainly failed. A
//! crash can therefore count a file that did not arrive, but never admits more than the limit.

use crate::{
    LinkKind, LinkSettings, LinkVisit, NewUpload, OnConflict, Space, Upload, fail,
    link_settings::SETTINGS,
    link_use::{LEDGER, Ledger, OpenUpload, records_of},
    uploads::{format_id, missing, parse_id},
};
use async_recursion::async_recursion as boxed;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_identity::attached::Attached;
use holdfast_meta_raft_machine::{ask::UploadWith, cluster_version::LINK_SETTINGS, command::Command};

/// Unfinished uploads of one link. With the longest keys they still fit into its record.
const OPEN_UPLOADS_MAX: usize = 32;

/// A limit of an upload link that refused a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkLimit {
    FileSize,
    TotalSize,
    OpenUploads,
}

impl LinkLimit {
    fn message(self) -> &'static str {
        match self {
            Self::FileSize => {
                "the file is larger than this link allows: ask the recipient to raise the limit"
            }
            Self::TotalSize => "this link has too little room left: ask the recipient to raise the limit",
            Self::OpenUploads => "this link has too many unfinished uploads: try again later",
        }
    }

    pub(crate) fn error(self) -> GatewayError {
        GatewayError::new(ErrorKind::Quota, self.message())
    }

    /// The limit that caused an error, if one did.
    pub fn of(error: &GatewayError) -> Option<Self> {
        let text = error.to_string();
        [Self::FileSize, Self::TotalSize, Self::OpenUploads].into_iter().find(|limit| limit.message() == text)
    }
}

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
            return Err(LinkLimit::FileSize.error());
        }
        if self.bytes_left.is_some_and(|left| bytes > left) {
            return Err(LinkLimit::TotalSize.error());
        }
        Ok(())
    }

    /// [`admit`](Self::admit) with the room that `ledger` leaves.
    fn admit_to(&self, ledger: &Ledger, bytes: u64) -> Result<()> {
        Self { bytes_left: self.max_total_bytes.map(|limit| ledger.room(limit)), ..*self }.admit(bytes)
    }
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
        let LinkSettings { max_file_bytes, max_total_bytes, .. } =
            self.records().get(SETTINGS).await?.unwrap_or_default();
        let bytes_left = match max_total_bytes {
            Some(limit) => Some(self.release_ended().await?.room(limit)),
            None => None,
        };
        Ok(UploadLimits { max_file_bytes, max_total_bytes, bytes_left })
    }

    /// Ends the reservations of uploads that have expired, or that the owner has cancelled. Returns the ledger.
    async fn release_ended(&self) -> Result<Ledger> {
        let mut ledger = self.ledger().await?;
        for (name, open) in ledger.open.clone() {
            let Some((id, _, key)) = parse_id(&open.upload) else { continue };
            let query = UploadWith { bucket: self.bucket.bucket.id, key, id };
            if self.files.gateway().meta().ask(query).await?.is_none() {
                self.release(&name).await?;
                ledger.open.remove(&name);
            }
        }
        Ok(ledger)
    }

    async fn release(&self, id: &str) -> Result<()> {
        self.change_ledger(&|ledger| {
            ledger.open.remove(id);
            Ok(())
        })
        .await
    }

    pub(crate) async fn charge(&self, limits: UploadLimits, bytes: u64) -> Result<()> {
        self.change_ledger(&|ledger| {
            limits.admit_to(ledger, bytes)?;
            ledger.usage.bytes = ledger.usage.bytes.saturating_add(bytes);
            Ok(())
        })
        .await
    }

    /// Takes back a charge, and restores the reservation that it replaced.
    pub(crate) async fn refund(&self, bytes: u64, reservation: Option<(String, OpenUpload)>) {
        let refund = |ledger: &mut Ledger| -> Result<()> {
            ledger.usage.bytes = ledger.usage.bytes.saturating_sub(bytes);
            ledger.open.extend(reservation.clone());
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
        let (path, limits) = (self.received_path(&space, folder, path, false).await?, self.limits().await?);
        limits.admit(bytes)?;
        if self.release_ended().await?.open.len() >= OPEN_UPLOADS_MAX {
            return Err(LinkLimit::OpenUploads.error());
        }
        let file = NewUpload { bytes, mtime_ns: None, on_conflict: OnConflict::KeepBoth };
        let upload = space.start_upload(&path, file).await?;
        let id = hex::encode(rand::random::<[u8; 16]>());
        let open =
            OpenUpload { upload: format_id(upload.id, "", &upload.key), bytes, sender: self.sender.clone() };
        let reserve = |ledger: &mut Ledger| -> Result<()> {
            if ledger.open.len() >= OPEN_UPLOADS_MAX {
                return Err(LinkLimit::OpenUploads.error());
            }
            limits.admit_to(ledger, bytes)?;
            ledger.open.insert(id.clone(), open.clone());
            Ok(())
        };
        if let Err(error) = self.change_ledger(&reserve).await {
            upload.abort().await?;
            return Err(error);
        }
        Ok((id, upload))
    }

    /// The visit of the upload's sender, the upload, and its reservation.
    async fn reserved(&self, id: &str) -> Result<(Self, Upload, OpenUpload)> {
        let open = self.ledger().await?.open.remove(id).ok_or_else(missing)?;
        let visit = self.clone().sent_by(open.sender.as_deref().unwrap_or_default());
        let space = visit.space(LinkKind::Upload).await?;
        let (upload, _, key) = parse_id(&open.upload).ok_or_else(missing)?;
        let path = key.strip_prefix(space.base.as_slice()).ok_or_else(missing)?.to_vec();
        Ok((visit, space.open_upload(upload, path).await?, open))
    }

    /// Opens an upload to list or write its pieces. End it with [`complete_upload`](Self::complete_upload) or
    /// [`cancel_upload`](Self::cancel_upload).
    ///
    /// # Errors
    /// `NotFound` if it has ended, or is not this link's.
    #[boxed]
    pub async fn open_upload(&self, id: &str) -> Result<Upload> {
        Ok(self.reserved(id).await?.1)
    }

    /// Creates the file from its pieces.
    ///
    /// # Errors
    /// As [`open_upload`](Self::open_upload) and [`Upload::complete`].
    #[boxed]
    pub async fn complete_upload(&self, id: &str) -> Result<()> {
        let ((visit, upload, open), id) = (self.reserved(id).await?, id.to_owned());
        let complete = async move {
            // Only one of several concurrent requests finds the reservation.
            let claim = |ledger: &mut Ledger| -> Result<()> {
                let claimed = ledger.open.remove(&id).ok_or_else(missing)?;
                ledger.usage.bytes = ledger.usage.bytes.saturating_add(claimed.bytes);
                Ok(())
            };
            visit.change_ledger(&claim).await?;
            if let Err(error) = upload.complete().await {
                if is_certain(&error) {
                    visit.refund(open.bytes, Some((id, open))).await;
                }
                return Err(error);
            }
            visit.announce(&upload.space, 0).await;
            Result::<()>::Ok(())
        };
        // The task goes on if the sender disconnects between the charge and the commit.
        tokio::spawn(complete)
            .await
            .unwrap_or_else(|_| fail(ErrorKind::Busy, "the server is stopping: try again"))
    }

    /// # Errors
    /// As [`open_upload`](Self::open_upload).
    #[boxed]
    pub async fn cancel_upload(&self, id: &str) -> Result<()> {
        self.open_upload(id).await?.abort().await?;
        self.release(id).await
    }
}

impl Space {
    /// Removes a link, and frees the pieces of its unfinished uploads.
    pub(crate) async fn end_link(&self, id: [u8; 32]) -> Result<()> {
        let bucket = self.bucket.bucket.id;
        let ledger: Ledger = records_of(self.meta(), bucket, id).get(LEDGER).await?.unwrap_or_default();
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
