//! The types that several parts of the API share.

use super::{
    error::{ApiError, ApiResult},
    locks::FileLock,
};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_core::ids::VersionId;
use holdfast_gateway_files as files;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum EntryKind {
    File,
    Folder,
}

/// A file or a folder.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Entry {
    /// The same for every user, and after a rename or a move within the space. /files/by-id takes it.
    pub id: String,
    pub name: String,
    pub kind: EntryKind,
    /// For a folder, the size of all files below it; 0 while `tag` is absent.
    pub bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub modified_ms: Option<i64>,
    /// The current version of a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The number of files below a folder, at any depth.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files: Option<u64>,
    /// The number of folders below a folder, at any depth.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folders: Option<u64>,
    /// Changes whenever anything below a folder changes. The tag and the counts are absent in the answer to a change, and
    /// while the space is being indexed after an upgrade.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tag: Option<String>,
    /// Only in folder listings and from /files/entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lock: Option<FileLock>,
    /// Present if the folder itself is restricted. It is absent wherever `tag` is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restricted: Option<FolderAccess>,
}

/// What you may do in a restricted folder. A closed one looks empty.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FolderAccess {
    Closed,
    Viewer,
    Editor,
}

impl From<files::FolderAccess> for FolderAccess {
    fn from(access: files::FolderAccess) -> Self {
        match access {
            files::FolderAccess::Closed => Self::Closed,
            files::FolderAccess::Viewer => Self::Viewer,
            files::FolderAccess::Editor => Self::Editor,
        }
    }
}

impl From<files::Entry> for Entry {
    fn from(entry: files::Entry) -> Self {
        let (file, folder) = (entry.file.as_ref(), entry.folder);
        let restricted = folder.and_then(|folder| folder.restricted).map(FolderAccess::from);
        Self {
            restricted,
            id: entry.node.to_string(),
            kind: if file.is_some() { EntryKind::File } else { EntryKind::Folder },
            bytes: file.map(|file| file.bytes).or(folder.map(|folder| folder.bytes)).unwrap_or(0),
            modified_ms: entry.modified_ms().filter(|_| !matches!(restricted, Some(FolderAccess::Closed))),
            version: file.map(|file| file.version.to_string()),
            files: folder.map(|folder| folder.files),
            folders: folder.map(|folder| folder.folders),
            tag: folder.map(|folder| folder.tag_text()),
            lock: None,
            name: text(entry.name),
        }
    }
}

/// An entry with its path in the space.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Found {
    pub path: String,
    pub entry: Entry,
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct InSpace {
    /// The id of a space.
    pub space: String,
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct AtPath {
    /// The id of a space.
    pub space: String,
    /// Has no slash at either end, and is empty for the root.
    pub path: String,
}

/// A name as text. Bytes that are not UTF-8 become replacement characters.
pub(crate) fn text(name: Vec<u8>) -> String {
    String::from_utf8(name).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}

/// A path as text, without the slash that ends a directory's path.
pub(crate) fn path_text(mut path: Vec<u8>) -> String {
    path.pop_if(|last| *last == b'/');
    text(path)
}

pub(crate) fn parse_version(text: &str) -> ApiResult<VersionId> {
    text.parse()
        .map(VersionId)
        .map_err(|_| ApiError::invalid("the version must be a number that /versions lists"))
}

/// The position of the next page. It is opaque because a name need not be UTF-8.
pub(crate) fn page_token(after: Option<Vec<u8>>) -> Option<String> {
    after.map(|after| BASE64_URL_SAFE_NO_PAD.encode(after))
}

pub(crate) fn parse_page_token(token: Option<&str>) -> ApiResult<Vec<u8>> {
    let decoded = BASE64_URL_SAFE_NO_PAD.decode(token.unwrap_or_default());
    decoded.map_err(|_| {
        ApiError::invalid("invalid page token: set \"after\" to the \"next\" value of the previous response")
    })
}
