//! A file or folder of the tree: its ids, entity tag and permissions as the apps know them.

use crate::{
    empty,
    error::{Answer, not_found},
    mounts::{Mount, MountKind},
    request::Incoming,
    set_header,
    tree::{Branch, Place},
};
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{Entry, Operation, Properties, VersionRef};
use hyper::StatusCode;

/// Marks the `oc:fileid` of the root and of a mount's folder. Nodes stay below 2^53, and Android reads a signed number.
pub(crate) const MOUNT_IDS: u64 = 1 << 62;

pub(crate) const FOLDER_TYPE: &str = "httpd/unix-directory";

#[derive(Clone)]
pub(crate) struct Item {
    pub place: Place,
    pub entry: Entry,
}

/// What the caller may do with an item. For a folder, `write` means adding entries.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rights {
    pub write: bool,
    pub delete: bool,
    pub share: bool,
}

pub(crate) fn hash(parts: &[&[u8]]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    let mut bytes = [0; 8];
    hasher.finalize_xof().fill(&mut bytes);
    u64::from_le_bytes(bytes)
}

/// The entity tag of a version of a file, without quotes.
pub(crate) fn file_etag((node, version): VersionRef) -> String {
    format!("{:x}-{:x}", node.0, version.0)
}

/// The end of the entity tag of a file that has a time of its own. It lasts through a move into another space, which gives
/// the file another id.
pub(crate) fn content_mark(bytes: u64, properties: &Properties) -> String {
    let checksum = properties.checksum.map(|checksum| checksum.to_string()).unwrap_or_default();
    let mark =
        |ns: i64| format!("-{:x}", hash(&[&bytes.to_le_bytes(), &ns.to_le_bytes(), checksum.as_bytes()]));
    properties.mtime_ns.map(mark).unwrap_or_default()
}

/// The version and the [`content_mark`] of an entity tag, with or without quotes. Compressing proxies add `W/` or `-gzip`.
pub(crate) fn parse_etag(text: &str) -> Option<(VersionRef, &str)> {
    let text = text.trim().trim_start_matches("W/").trim_matches('"').trim_end_matches("-gzip");
    let (node, rest) = text.split_once('-')?;
    let (version, mark) = rest.split_at(rest.find('-').unwrap_or(rest.len()));
    let number = |hex| u64::from_str_radix(hex, 16).ok();
    Some(((NodeId(number(node)?), VersionId(number(version)?)), mark))
}

pub(crate) fn media_type(name: &str) -> &'static str {
    let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
    mime_guess::from_ext(extension).first_raw().unwrap_or("application/octet-stream")
}

/// The path and query of the web app's page for a file or folder.
pub(crate) fn web_app_path(id: u64) -> String {
    if id & MOUNT_IDS == 0 { format!("/files?id={id}") } else { "/".to_owned() }
}

/// Opens an app's "internal link".
pub(crate) fn redirect_to_web_app(request: &Incoming, id: &str) -> Answer {
    let Ok(id) = id.parse() else { return not_found() };
    let mut response = empty(StatusCode::FOUND);
    set_header(&mut response, "location", &format!("{}{}", request.base, web_app_path(id)));
    Ok(response)
}

impl Branch {
    /// The `oc:fileid` of the branch's top folder. All buckets have the same root node, and a shared file has no folder.
    pub fn top_id(&self) -> u64 {
        self.mount.as_ref().map_or(MOUNT_IDS | self.space.bucket().bucket.id.0, Mount::file_id)
    }

    pub fn kind(&self) -> MountKind {
        self.mount.as_ref().map_or(MountKind::Own, |mount| mount.kind)
    }

    pub fn unique_id(&self, file_id: u64) -> String {
        unique_id(file_id, self.top_id())
    }
}

impl Mount {
    pub fn file_id(&self) -> u64 {
        MOUNT_IDS | (hash(&[self.space.as_bytes(), &self.bucket.to_le_bytes()]) >> 2)
    }
}

/// The `oc:id` of an `oc:fileid` below the top folder `top_id`. Two shares can show one file, and the apps need an id that
/// is unique in the tree. The iOS app reads the digits before `oc`.
pub(crate) fn unique_id(file_id: u64, top_id: u64) -> String {
    format!("{file_id:08}oc{:012x}", top_id & 0xffff_ffff_ffff)
}

impl Item {
    pub fn is_folder(&self) -> bool {
        self.entry.file.is_none()
    }

    pub fn name(&self) -> &str {
        self.place.shown.rsplit('/').next().unwrap_or_default()
    }

    pub fn version(&self) -> Option<VersionRef> {
        self.entry.file.as_ref().map(|file| (self.entry.node, file.version))
    }

    /// The `oc:fileid`.
    pub fn file_id(&self) -> u64 {
        if self.place.is_top() { self.place.branch.top_id() } else { self.entry.node.0 }
    }

    /// The `oc:id`.
    pub fn unique_id(&self) -> String {
        self.place.branch.unique_id(self.file_id())
    }

    /// Without quotes. A folder's changes with everything below it, and with the caller's permissions.
    pub fn etag(&self) -> String {
        if let Some((version, file)) = self.version().zip(self.entry.file.as_ref()) {
            return file_etag(version) + &content_mark(file.bytes, &file.properties);
        }
        // A folder that is not indexed yet counts as just changed.
        let tag = self.entry.folder.map_or_else(unix_ms, |folder| folder.tag);
        format!("{:016x}", tag ^ self.place.branch.access_tag)
    }

    /// Whether an entity tag names this version, or the file that was moved here from another space.
    pub fn has_etag(&self, tag: &str) -> bool {
        let Some((((node, version), mark), file)) = parse_etag(tag).zip(self.entry.file.as_ref()) else {
            return tag.trim().trim_matches('"') == self.etag();
        };
        match node == self.entry.node {
            true => version == file.version,
            false => !mark.is_empty() && mark == content_mark(file.bytes, &file.properties),
        }
    }

    pub fn bytes(&self) -> u64 {
        self.entry
            .file
            .as_ref()
            .map(|file| file.bytes)
            .or(self.entry.folder.map(|folder| folder.bytes))
            .unwrap_or(0)
    }

    pub fn modified_ms(&self) -> i64 {
        self.entry.modified_ms().unwrap_or_else(|| unix_ms().cast_signed())
    }

    pub fn media_type(&self) -> &'static str {
        if self.is_folder() { FOLDER_TYPE } else { media_type(self.name()) }
    }

    /// The key in the bucket. A folder's ends with a slash, unless it is the whole bucket.
    pub fn key(&self) -> Vec<u8> {
        let mut key = self.place.space().to_key(&self.place.path);
        key.extend((self.is_folder() && !self.place.is_top()).then_some(b'/'));
        key
    }

    pub fn rights(&self) -> Rights {
        let (space, key) = (self.place.space(), self.key());
        let may = |operation, key: &[u8]| space.require(operation, Some(key)).is_ok();
        let write = match self.is_folder() {
            true => may(Operation::Write, &[key.as_slice(), b"*"].concat()),
            false => may(Operation::Write, &key),
        };
        let delete = !self.place.is_top() && may(Operation::Delete, &key);
        Rights { write, delete, share: !self.place.shown.is_empty() && space.may_share() }
    }

    /// The letters of `oc:permissions`.
    ///
    /// The desktop app deletes new local files in a folder that does not allow adding them. So only phones are told that a
    /// folder is read-only. The desktop app's upload is refused instead, and it keeps the file.
    pub fn permissions(&self, is_phone: bool) -> String {
        let Rights { write, delete, share } = self.rights();
        let is_mount = self.place.is_top() && self.place.branch.mount.is_some();
        let letters = [
            ("S", self.place.branch.kind() == MountKind::Shared),
            ("R", share),
            ("G", true),
            ("D", delete),
            // Without both letters the desktop app uploads a renamed folder as a new one.
            ("NV", delete || is_mount),
            ("W", write && !self.is_folder()),
            ("CK", self.is_folder() && (write || !is_phone)),
        ];
        letters.into_iter().filter(|(_, applies)| *applies).map(|(letters, _)| letters).collect()
    }

    /// The rights as the bits of the sharing API: read, update, create, delete and share.
    pub fn permission_bits(&self) -> u8 {
        let Rights { write, delete, share } = self.rights();
        let is_folder = self.is_folder();
        let bits = [(2, write), (4, write && is_folder), (8, is_folder && (delete || write)), (16, share)];
        bits.into_iter().filter(|(_, applies)| *applies).fold(1, |all, (bit, _)| all | bit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entity_tag_names_its_version() {
        let version = (NodeId(26), VersionId(1 << 52));
        for form in ["{}", "\"{}\"", "W/\"{}\"", "\"{}-gzip\""] {
            for mark in ["", "-1f"] {
                let tag = form.replace("{}", &(file_etag(version) + mark));
                assert_eq!(parse_etag(&tag), Some((version, mark)), "{tag}");
            }
        }
        assert_eq!(parse_etag("\"00000000000000ff\""), None);
    }
}
