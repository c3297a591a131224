//! The call that compares a device's files with the history of a space.

use crate::{Answer, Session, refuse, say};
use holdfast_client_link::Stream;
use holdfast_gateway_files::{LocalFile, VersionMatch};
use holdfast_proto::sync::{FindVersions, FoundVersion, FoundVersions, failure::Code, reply::Reply};

fn encode_match((at, found): (usize, VersionMatch)) -> FoundVersion {
    let VersionMatch { node, version, is_deleted, moved_folders } = found;
    FoundVersion { at: at as u32, node: node.0, version: version.0, deleted: is_deleted, moved_folders }
}

impl Session {
    pub(super) async fn find_versions(&self, stream: &mut Stream, call: FindVersions) -> Answer {
        let at = self.at(&call.space).await?;
        let mut files = Vec::new();
        for file in call.files {
            let content = match file.content.map(<[u8; 32]>::try_from).transpose() {
                Ok(content) => content,
                Err(_) => refuse(Code::Malformed, "a content hash must have 32 bytes")?,
            };
            files.push(LocalFile { path: file.path, bytes: file.bytes, content });
        }
        let found = at.find_versions(&files).await?.into_iter().map(encode_match).collect();
        say(stream, Reply::FoundVersions(FoundVersions { found })).await
    }
}
