//! The public links of all users.

use crate::{Admin, AdminError, Code, buckets::find, users::Search};
use holdfast_meta_raft_machine::{
    ask::LinksAfter,
    command::{Command, Request},
    people::PublicLink,
};
use serde::Serialize;
use utoipa::ToSchema;

/// A link without its secret, which is not stored.
#[derive(Serialize, ToSchema)]
pub struct LinkShown {
    /// Pass the last one as `after` to continue.
    pub position: String,
    pub id: String,
    pub bucket: String,
    pub path: String,
    /// `download` or `upload`.
    pub kind: &'static str,
    pub creator: String,
    pub created_ms: u64,
    pub expires_ms: Option<u64>,
    pub has_password: bool,
    pub downloads_left: Option<u64>,
}

impl From<PublicLink> for LinkShown {
    fn from(PublicLink { position, bucket, id, is_upload, link }: PublicLink) -> Self {
        Self {
            position: hex::encode(position),
            id: hex::encode(id),
            bucket,
            path: String::from_utf8_lossy(&link.path).into_owned(),
            kind: if is_upload { "upload" } else { "download" },
            creator: link.creator,
            created_ms: link.created_ms,
            expires_ms: link.until_ms,
            has_password: link.password.is_some(),
            downloads_left: link.downloads,
        }
    }
}

impl Admin {
    /// Public links, by bucket. The search looks at the bucket, the path and the creator.
    pub async fn public_links(&self, page: Search) -> Result<Vec<LinkShown>, AdminError> {
        let meta = self.metadata();
        let after = hex::decode(page.after.as_deref().unwrap_or_default());
        let mut after = after.map_err(|_| {
            AdminError::invalid("invalid page token: `after` must be a value from the previous page of links")
        })?;
        let (matches, mut links, mut more) = (page.matcher(), Vec::new(), true);
        while more && links.len() < page.limit() {
            let found;
            (found, more) = meta.ask(LinksAfter { after }).await?;
            after = found.last().map(|link| link.position.clone()).unwrap_or_default();
            let shown = found.into_iter().map(LinkShown::from);
            links.extend(
                shown.filter(|link| {
                    [&link.bucket, &link.path, &link.creator].iter().any(|text| matches(text))
                }),
            );
        }
        links.truncate(page.limit());
        Ok(links)
    }

    /// Revokes a public link.
    pub async fn delete_public_link(&self, bucket: String, id: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        let missing = || AdminError::new(Code::NotFound, "there is no such link");
        let id = hex::decode(id).ok().and_then(|id| id.try_into().ok()).ok_or_else(missing)?;
        let remove = Command::RemoveLink { bucket: find(&meta, &bucket).await?.bucket.id, id };
        meta.request(Request::idempotent(remove)).await?.accepted().map(drop).map_err(|_| missing())
    }
}
