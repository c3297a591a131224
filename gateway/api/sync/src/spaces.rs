//! The calls that list, create, rename and remove spaces, and resolve paths in them.

use crate::{Answer, Session, say, say_done};
use holdfast_client_link::Stream;
use holdfast_gateway_files::{NewSpace, SpaceInfo, SpaceLabel, SpaceList};
use holdfast_proto::sync::{
    FindFolders, Had, ListSpaces, MakeSpace, RemoveSpace, RenameSpace, ResolvePath, ResolvedPath, Space,
    Spaces, find_folders::Kind, reply::Reply,
};

impl Session {
    pub(super) async fn list_spaces(&self, stream: &mut Stream, call: ListSpaces) -> Answer {
        let (_, caller) = self.caller()?;
        let SpaceList { spaces: listed, used, quota, labels, .. } = match call.provide_personal {
            true => self.door.files.list_spaces(&caller).await?,
            false => self.door.files.list_spaces_for_older_client(&caller).await?,
        };
        let mut spaces = Vec::with_capacity(listed.len());
        for SpaceInfo { name, id, owner, role, bytes, files } in listed {
            let label = labels.get(&name).cloned().unwrap_or_else(|| SpaceLabel::shared(&name));
            let visible_to_others = self.door.files.is_visible_to_others(&label).await?;
            spaces.push(Space {
                name,
                id,
                role: role.name().to_owned(),
                bytes,
                files,
                display_name: label.display_name,
                kind: label.kind.name().to_owned(),
                owner,
                visible_to_others,
            });
        }
        say(stream, Reply::Spaces(Spaces { spaces, used, quota })).await
    }

    pub(super) async fn resolve_path(&self, stream: &mut Stream, call: ResolvePath) -> Answer {
        let path = self.at(&call.space).await?.resolve(&call.path).await?;
        say(stream, Reply::ResolvedPath(ResolvedPath { path })).await
    }

    pub(super) async fn find_folders(&self, stream: &mut Stream, call: FindFolders) -> Answer {
        let (at, paths) = (self.at(&call.space).await?, call.paths.iter());
        let known = match call.kind() {
            Kind::Restricted => paths.map(|path| at.is_restricted_folder(path, false)).collect(),
            Kind::RestrictedOrClosed => paths.map(|path| at.is_restricted_folder(path, true)).collect(),
            Kind::HasRestricted => paths.map(|path| at.has_restricted_folder(path)).collect(),
            Kind::Shared => at.are_shared_folders(&call.paths).await?,
        };
        say(stream, Reply::Had(Had { known })).await
    }

    pub(super) async fn make_space(&self, stream: &mut Stream, call: MakeSpace) -> Answer {
        let (_, caller) = self.caller()?;
        let MakeSpace { name, versions, days, spacing, encrypted, conflicts, display_name } = call;
        let new = NewSpace { name, versions, days, spacing_seconds: spacing, encrypted, conflicts };
        self.door.files.create_named_space(&caller, new, &display_name).await?;
        say_done(stream).await
    }

    pub(super) async fn rename_space(&self, stream: &mut Stream, call: RenameSpace) -> Answer {
        self.at(&call.space).await?.set_display_name(&call.display_name).await?;
        say_done(stream).await
    }

    pub(super) async fn remove_space(&self, stream: &mut Stream, call: RemoveSpace) -> Answer {
        self.at(&call.space).await?.remove().await?;
        say_done(stream).await
    }
}
