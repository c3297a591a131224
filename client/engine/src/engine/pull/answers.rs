//! What became of commits whose answers were lost.
//!
//! Where the server has what it was asked for, that is seen when it is heard of. Where somebody else has built on it already,
//! what is heard of is that alone, and looks like a change on both sides; the file's versions tell that it is none.

use crate::engine::{Engine, Means, key_of};
use crate::{error::Result, store::Unanswered};
use holdfast_client_sync::{Content, Id};
use holdfast_core::{ids::NodeId, manifest::content_of};
use holdfast_proto::sync::{Version, VersionOf};

impl Engine {
    /// Finds out whether the server had what it was asked for, where it has something else now.
    pub(in crate::engine) async fn find_answers(&mut self) -> Result<()> {
        for unanswered in self.store.unanswered()? {
            let made = match self.store.remote_names(Id::Known(unanswered.node))? {
                Some(names) => self.means.was_made(&unanswered, &key_of(&names, false)).await?,
                None => false,
            };
            match made {
                true => self.store.was_made(&unanswered)?,
                false => self.store.answered(unanswered.id)?,
            }
        }
        self.store.keep()
    }
}

impl Means {
    /// Whether the version that followed the one that it builds on is what the server was asked for. Nobody knows it of
    /// versions that are gone: then it counts as not made, which costs a conflict and loses nothing.
    async fn was_made(&self, unanswered: &Unanswered, path: &[u8]) -> Result<bool> {
        let Unanswered { node: NodeId(node), kind, on, .. } = unanswered;
        let Some(Content(wanted)) = kind.content() else { return Ok(false) };
        match self.content_above(path, *node, *on).await {
            Ok(content) => Ok(content == Some(wanted)),
            // It was moved or deleted meanwhile, which is heard of by and by.
            Err(error) if error.code().is_some() => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// What the eldest version of a file above one, or since it was made, holds.
    async fn content_above(&self, path: &[u8], node: u64, on: Option<u64>) -> Result<Option<[u8; 32]>> {
        let versions = self.api.versions(&self.space, path).await?;
        // What is made where a file was deleted goes on with that one's versions.
        let on = on.or_else(|| {
            versions.iter().filter(|version| version.deleted).map(|version| version.version).max()
        });
        let above = |version: &Version| {
            version.node == node && !version.deleted && on.is_none_or(|on| version.version > on)
        };
        let Some(version) =
            versions.iter().filter(|version| above(version)).map(|version| version.version).min()
        else {
            return Ok(None);
        };
        let listed = self.api.manifest(&self.space, path, Some(VersionOf { node, version })).await?;
        Ok(Some(content_of(listed.chunks)))
    }
}
