//! The calls that list, create and remove spaces.

use crate::{Answer, Session, say, say_done};
use holdfast_client_link::Stream;
use holdfast_gateway_files::{NewSpace, SpaceInfo, SpaceList};
use holdfast_proto::sync::{MakeSpace, RemoveSpace, Space, Spaces, reply::Reply};

impl Session {
    pub(super) async fn list_spaces(&self, stream: &mut Stream) -> Answer {
        let (_, caller) = self.caller()?;
        let SpaceList { spaces, used, quota, .. } = self.door.files.list_spaces(&caller).await?;
        let encode = |SpaceInfo { name, id, role, bytes, files, .. }| Space {
            name,
            id,
            role: role.name().to_owned(),
            bytes,
            files,
        };
        say(stream, Reply::Spaces(Spaces { spaces: spaces.into_iter().map(encode).collect(), used, quota }))
            .await
    }

    pub(super) async fn make_space(&self, stream: &mut Stream, call: MakeSpace) -> Answer {
        let (_, caller) = self.caller()?;
        let MakeSpace { name, versions, days, spacing, encrypted, conflicts } = call;
        let new = NewSpace { name, versions, days, spacing_seconds: spacing, encrypted, conflicts };
        self.door.files.create_space(&caller, new).await?;
        say_done(stream).await
    }

    pub(super) async fn remove_space(&self, stream: &mut Stream, call: RemoveSpace) -> Answer {
        self.at(&call.space).await?.remove().await?;
        say_done(stream).await
    }
}
