//! The calls for shares and public links.

use crate::{Answer, Session, refuse, say, say_done};
use holdfast_client_link::Stream;
use holdfast_gateway_files::{CreatedLink, LinkDetails, LinkKind, LinkSettings, NewLink, Role, ShareInfo};
use holdfast_proto::sync::{
    Link, Links, ListLinks, ListShares, MadeLink, MakeLink, RemoveLink, Share, ShareFolder, Shares,
    failure::Code, reply::Reply,
};

impl Session {
    pub(super) async fn share_folder(&self, stream: &mut Stream, call: ShareFolder) -> Answer {
        let at = self.at(&call.space).await?;
        match call.role.as_str() {
            "viewer" => at.share(&call.path, &call.user, Role::Viewer).await?,
            "editor" => at.share(&call.path, &call.user, Role::Editor).await?,
            "" if call.user.is_empty() => at.decline_share(&call.path).await?,
            "" => at.unshare(&call.path, &call.user).await?,
            _ => refuse(Code::Invalid, "the role must be viewer or editor")?,
        }
        say_done(stream).await
    }

    pub(super) async fn list_shares(&self, stream: &mut Stream, call: ListShares) -> Answer {
        let shares = self.at(&call.space).await?.list_shares().await?;
        let encode = |ShareInfo {
                          path, user, role, suspended, recipient_disabled, is_restricted, ..
                      }| Share {
            path,
            user,
            role: if suspended || recipient_disabled || is_restricted { "suspended" } else { role.name() }
                .to_owned(),
        };
        say(stream, Reply::Shares(Shares { shares: shares.into_iter().map(encode).collect() })).await
    }

    pub(super) async fn make_link(&self, stream: &mut Stream, call: MakeLink) -> Answer {
        let MakeLink { space, path, password, until_ms, downloads, label } = call;
        let settings = LinkSettings { label, ..LinkSettings::default() };
        let new = NewLink { path, kind: LinkKind::Download, password, until_ms, downloads, settings };
        let CreatedLink { url, name } = self.at(&space).await?.create_link(new).await?;
        let has_listen_address = !self.door.files.has_public_url();
        say(stream, Reply::MadeLink(MadeLink { url, name, has_listen_address })).await
    }

    pub(super) async fn list_links(&self, stream: &mut Stream, call: ListLinks) -> Answer {
        let mut links = self.at(&call.space).await?.describe_links().await?;
        // Clients take every listed link for a download link.
        links.retain(|link| link.info.kind == LinkKind::Download && link.info.active);
        let has_listen_address = !self.door.files.has_public_url();
        let encode = |LinkDetails { info, created_ms, settings, usage, address }: LinkDetails| Link {
            name: info.name,
            path: info.path,
            until_ms: info.until_ms,
            downloads: info.downloads,
            password: info.has_password,
            label: settings.label,
            url: address.url().map(str::to_owned),
            has_listen_address,
            created_ms: Some(created_ms),
            views: Some(usage.views),
            downloaded: Some(usage.downloads),
            last_used_ms: usage.last_used_ms,
        };
        say(stream, Reply::Links(Links { links: links.into_iter().map(encode).collect() })).await
    }

    pub(super) async fn remove_link(&self, stream: &mut Stream, call: RemoveLink) -> Answer {
        self.at(&call.space).await?.remove_link(&call.name).await?;
        say_done(stream).await
    }
}
