//! Computes a file's digest, with which a browser can tell whether the server already has a file's content.

use super::{
    content::open,
    error::ApiResult,
    extract::{Json, Query, User},
};
use crate::app::App;
use futures::TryStreamExt;
use holdfast_gateway_bucket::admission::Work;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

/// A browser can hash only what it holds in memory, so the digest is made from the hashes of blocks.
const BLOCK_BYTES: usize = 4 << 20;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(get_digest))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct DigestQuery {
    space: String,
    path: String,
    /// The current version by default.
    version: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct ContentDigest {
    /// In hexadecimal digits.
    digest: String,
    /// The version that was read.
    version: String,
}

/// Compute the digest of a file
///
/// The digest is the SHA-256 hash of the joined SHA-256 hashes of the file's blocks of 4 MiB. An empty file has no blocks.
/// The server reads the whole file, which counts as a download.
#[utoipa::path(get, path = "/content/digest", params(DigestQuery), responses((status = 200, body = ContentDigest)))]
async fn get_digest(user: User, Query(query): Query<DigestQuery>) -> ApiResult<Json<ContentDigest>> {
    let file = open(&user, &query.space, &query.path, query.version.as_deref()).await?;
    user.admit(Work::Download(file.version.bytes)).await?;
    let mut content = file.read(0..file.version.bytes).await?;
    let (mut whole, mut block, mut filled) = (Sha256::new(), Sha256::new(), 0);
    while let Some(mut piece) = content.try_next().await? {
        while !piece.is_empty() {
            let part = piece.split_to(piece.len().min(BLOCK_BYTES - filled));
            block.update(&part);
            filled = (filled + part.len()) % BLOCK_BYTES;
            if filled == 0 {
                whole.update(block.finalize_reset());
            }
        }
        tokio::task::yield_now().await;
    }
    if filled > 0 {
        whole.update(block.finalize());
    }
    Ok(Json(ContentDigest { digest: hex::encode(whole.finalize()), version: file.version.id.to_string() }))
}
