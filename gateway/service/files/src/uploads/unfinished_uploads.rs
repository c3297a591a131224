//! Lets the owner of a space see and cancel all unfinished uploads in it, because they count towards the quota.

use crate::{
    Caller, Files, Operation, Space, fail,
    tree::paths::explain,
    uploads::{Plan, format_id, parse_id},
};
use holdfast_gateway_bucket::{Action, ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::{PartsOf, UploadWith, UploadsAfter},
    command::{Command, Request},
    records::INITIATOR,
};

/// Uploads in one page. The parts of each are read to add up its size.
const PAGE: u32 = 100;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnfinishedUpload {
    /// What [`Files::cancel_upload`] takes, and `after` for the next page.
    pub id: String,
    pub path: Vec<u8>,
    /// The user who started it, or the ARN of an S3 client if that is known.
    pub user: Option<String>,
    pub created_ms: u64,
    /// The bytes that have arrived.
    pub bytes: u64,
}

impl Space {
    fn require_upload_access(&self, action: Action, key: Option<&[u8]>) -> Result<()> {
        let key = key.map(String::from_utf8_lossy);
        if !self.base.is_empty()
            || self.require_owner().is_err()
            || self.auth.is_denied_on(action, key.as_deref(), None)
        {
            return fail(
                ErrorKind::Denied,
                "you do not have permission to manage the unfinished uploads of this space: ask its owner or an administrator",
            );
        }
        Ok(())
    }

    /// A page of the space's unfinished uploads by path, those of S3 clients included. An empty page is the last.
    ///
    /// # Errors
    /// If the caller is neither the owner nor a member of the team, or `after` is no upload's id.
    pub async fn unfinished_uploads(&self, after: Option<&str>) -> Result<Vec<UnfinishedUpload>> {
        self.require_upload_access(Action::ListBucketMultipartUploads, None)?;
        let after = match after.map(parse_id) {
            Some(Some((id, _, key))) => Some((key, id)),
            Some(None) => {
                return fail(
                    ErrorKind::Invalid,
                    "`after` must be the id of an upload from the previous page",
                );
            }
            None => None,
        };
        let (bucket, mut uploads) = (self.bucket.bucket.id, Vec::new());
        for (key, id, upload) in self.meta().ask(UploadsAfter { bucket, after, limit: PAGE }).await? {
            let found = self.meta().ask(UploadWith { bucket, key: key.clone(), id }).await?;
            let user = found.and_then(|(_, extra)| {
                Plan::of(&extra).map(|plan| plan.user).or_else(|| extra.documents.get(INITIATOR).cloned())
            });
            let bytes = self.meta().ask(PartsOf { id }).await?.iter().map(|(_, part)| part.bytes).sum();
            let id = format_id(id, &self.name, &key);
            uploads.push(UnfinishedUpload { id, path: key, user, created_ms: upload.created_ms, bytes });
        }
        Ok(uploads)
    }

    /// Cancels the uploads that a user, or a group's members, may no longer finish. The share has changed by then, so a
    /// failure is only logged.
    #[holdfast_boxed::boxed]
    pub(crate) async fn cancel_lapsed_uploads(&self, guest: &str) {
        let (bucket, identities) = (self.bucket.bucket.id, self.gateway().identities.directory.now());
        let is_of_guest = |plan: &Plan| {
            !plan.space.is_empty()
                && identities.subjects_of(&plan.user).iter().any(|subject| subject == guest)
        };
        let work = async {
            let mut after = None;
            loop {
                let page = self.meta().ask(UploadsAfter { bucket, after, limit: PAGE }).await?;
                let Some((key, id, _)) = page.last() else { return Result::<()>::Ok(()) };
                after = Some((key.clone(), *id));
                for (key, id, _) in page {
                    let found = self.meta().ask(UploadWith { bucket, key: key.clone(), id }).await?;
                    if let Some(plan) = found.and_then(|(_, extra)| Plan::of(&extra)).filter(is_of_guest)
                        && let may_write = self.write_access_of(&plan.user, &plan.space).await
                        && !may_write(&key)
                    {
                        self.meta()
                            .request(Request::idempotent(Command::AbortUpload { bucket, key, id }))
                            .await?;
                    }
                }
            }
        };
        if let Err(error) = work.await {
            tracing::warn!(%error, "cannot cancel the uploads of a former guest, so they remain until they expire");
        }
    }
}

impl Files {
    /// Cancels an upload of the caller, or any upload in a space of the caller or the caller's team.
    ///
    /// # Errors
    /// `NotFound` if it has ended, or is another user's in another owner's space.
    pub async fn cancel_upload(&self, caller: &Caller, id: &str) -> Result<()> {
        let error = match self.open_upload(caller, id).await {
            Ok(upload) => return upload.abort().await,
            Err(error) => error,
        };
        let Some((id, space, key)) = parse_id(id) else { return Err(error) };
        let space = self.open(caller, &space).await?;
        if space.require_upload_access(Action::AbortMultipartUpload, Some(&key)).is_err() {
            return Err(error);
        }
        space.require(Operation::Write, Some(&key))?;
        let abort = Command::AbortUpload { bucket: space.bucket.bucket.id, key, id };
        self.gateway().engine.run(abort).await.map(drop).map_err(|error| explain(error.into()))
    }
}
