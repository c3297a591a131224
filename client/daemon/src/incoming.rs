//! Passes the files that the user's other devices are uploading to a folder's [`Prefetch`].

use holdfast_client_engine::prefetch::{IncomingFile, Prefetch};
use std::sync::Arc;
use tokio::sync::watch;

/// The incoming files of the server's last notice.
#[derive(Clone, Default)]
pub struct Incoming {
    pub space: String,
    pub files: Vec<IncomingFile>,
    pub mark: u64,
}

pub async fn prefetch(prefetch: Arc<Prefetch>, mut incoming: watch::Receiver<Incoming>) {
    while incoming.changed().await.is_ok() {
        let Incoming { space, files, .. } = incoming.borrow_and_update().clone();
        for file in files {
            let is_uncommitted = incoming.borrow().files.iter().any(|now| now.content == file.content);
            if is_uncommitted && let Err(error) = prefetch.fetch(&space, &file).await {
                tracing::debug!(%error, "cannot download a file during its upload");
            }
        }
    }
}
