//! The calls for thumbnails and installers, which only desktops need.

use crate::{Answer, Session, refuse, say};
use futures::TryStreamExt;
use holdfast_client_link::Stream;
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::admission::Party;
use holdfast_gateway_files::list_client_packages;
use holdfast_gateway_preview::{Failure, Refusal, SIDES};
use holdfast_proto::sync::{ClientPackages, ReadThumbnail, Thumbnail, failure::Code, reply::Reply};

impl Session {
    pub(super) async fn read_thumbnail(&self, stream: &mut Stream, call: ReadThumbnail) -> Answer {
        let at = self.at(&call.space).await?;
        let file = at.open_file(&call.path, Some(VersionId(call.version))).await?;
        let name = String::from_utf8_lossy(call.path.rsplit(|byte| *byte == b'/').next().unwrap_or_default());
        let party = Party::User(at.who.user.clone());
        let preview = match self.door.previews.thumbnail(&party, &file, &name, SIDES[0]).await {
            Ok(preview) => preview,
            // The cause can name the server's paths. The log has it.
            Err(Failure::Refused(Refusal::Failed(_))) => {
                return Ok(refuse(Code::Busy, "the server could not make the thumbnail")?);
            }
            Err(Failure::Refused(refusal)) => return Ok(refuse(Code::Invalid, refusal.to_string())?),
            Err(Failure::Throttled(throttled)) => return Err(throttled.into()),
            Err(Failure::Read(error)) => return Err(error.into()),
        };
        let pieces: Vec<bytes::Bytes> = preview.content.try_collect().await?;
        say(stream, Reply::Thumbnail(Thumbnail { picture: pieces.concat() })).await
    }

    pub(super) async fn list_client_packages(&self, stream: &mut Stream) -> Answer {
        self.caller()?;
        let Ok(packages) = list_client_packages(self.door.client_packages.to_path_buf()).await else {
            return Ok(refuse(Code::Busy, "the server cannot read its client packages")?);
        };
        let names = packages.into_iter().map(|(name, _)| name).collect();
        say(stream, Reply::ClientPackages(ClientPackages { names })).await
    }
}
