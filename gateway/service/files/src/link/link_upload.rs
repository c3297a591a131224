//! Receives a file through an upload link. The sender replaces nothing, and learns nothing about the folder.

use crate::{
    LinkKind, LinkUse, LinkVisit, OnConflict, Operation, Placement, Space, WriteOptions,
    content::write::Body,
    fail,
    link::{link_limits::is_certain, name_of},
    tree::paths::{join, split},
};
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use holdfast_boxed::boxed;
use holdfast_core::{file_names::is_system_litter, ids::NodeId};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result, lifecycle::RESUMABLE_UPLOAD_DAYS};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{keyring::LINK_KEY, teams};
use holdfast_gateway_inbox::{Event, Target, notify};
use holdfast_gateway_pipeline::upload::BoxError;
use holdfast_meta_raft_machine::{ask::KeyOfNode, cluster_version::LINK_SETTINGS};
use holdfast_meta_raft_server::audit_log::outside_action;
use std::sync::OnceLock;

/// Names in a path below a received folder. Real folders are not deeper.
const DEPTH_MAX: usize = 32;

/// Characters of a sender's name that are kept, so that it fits into a row of a list.
const SENDER_CHARS_MAX: usize = 60;

/// A received folder takes files for as long as an upload can be resumed.
const FOLDER_OPEN_MS: u64 = RESUMABLE_UPLOAD_DAYS * 24 * 3600 * 1000;

/// Bytes of a received file's name, so that a prefix and a number still fit.
const NAME_BYTES_MAX: usize = 230;

/// The name under which a stranger's file is stored. It is never hidden, because hidden files configure programs on
/// the devices that sync the folder.
fn stored_name(name: &str) -> Result<String> {
    let problem = if name.is_empty() || name.chars().all(|letter| letter == '.') {
        "the file needs a name".to_owned()
    } else if name.contains(['/', '\\']) || name.chars().any(char::is_control) {
        "a file's name cannot contain slashes or control characters".to_owned()
    } else if name.len() > NAME_BYTES_MAX {
        format!("a file's name must be at most {NAME_BYTES_MAX} bytes long")
    } else {
        return Ok(if name.starts_with('.') { format!("_{name}") } else { name.to_owned() });
    };
    fail(ErrorKind::Invalid, problem)
}

/// A sender's name on one line, without the invisible characters that reorder the text around it.
fn clean_sender(name: &str) -> Option<String> {
    let is_visible = |letter: &char| {
        !letter.is_control()
            && !matches!(letter, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    let words = name.split_whitespace().collect::<Vec<_>>().join(" ");
    let name: String = words.chars().filter(is_visible).take(SENDER_CHARS_MAX).collect();
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}

const KEEP_BOTH: Placement =
    Placement { on_conflict: OnConflict::KeepBoth, create_parents: false, expected: None };

impl LinkVisit {
    /// The same visit with the name that the sender gave. An empty name is none.
    #[must_use]
    pub fn sent_by(mut self, name: &str) -> Self {
        self.sender = clean_sender(name);
        self
    }

    /// Creates a folder under a free name, and returns the token with which files are added to it. With the token of a
    /// `parent`, it creates an empty folder at a path in that one, and returns the same token.
    ///
    /// # Errors
    /// As [`upload_to`](Self::upload_to).
    #[boxed]
    pub async fn create_folder(&self, parent: Option<&str>, path: &str) -> Result<String> {
        self.files.require_cluster_version(LINK_SETTINGS).await?;
        let space = self.space(LinkKind::Upload).await?;
        self.limits().await?.admit(1)?;
        let path = self.received_path(&space, parent, path, true).await?;
        self.charge(&path, 0).await?;
        if let Some(token) = parent {
            return match space.create_folder(&path, true).await {
                Err(error) if error.kind() != ErrorKind::Exists => Err(error),
                Ok(_) | Err(_) => Ok(token.to_owned()),
            };
        }
        let (version, seal) =
            outside_action(self.files.gateway().identities.keyring.newest(LINK_KEY)).await?;
        let node = space.place_folder(&path, KEEP_BOTH).await?.entry.node;
        // The token has a fixed length, so it does not tell which name the folder got.
        let plain =
            [&self.id[..], &node.0.to_be_bytes(), &(unix_ms() + FOLDER_OPEN_MS).to_be_bytes()].concat();
        Ok(format!("{version}-{}", hex::encode(seal.seal(&plain))))
    }

    /// The path of the folder that a token names, while it is directly in the link's folder.
    async fn folder_of(&self, space: &Space, token: &str) -> Result<Vec<u8>> {
        let gone =
            || GatewayError::new(ErrorKind::Invalid, "the folder no longer takes files: send it again");
        let (version, sealed) = token.split_once('-').ok_or_else(gone)?;
        let (version, sealed) = version.parse::<u32>().ok().zip(hex::decode(sealed).ok()).ok_or_else(gone)?;
        let seal = match self.files.gateway().identities.keyring.version(LINK_KEY, version).await {
            Ok(seal) => seal,
            Err(error) => {
                let error = GatewayError::from(error);
                return Err(if error.kind() == ErrorKind::Busy { error } else { gone() });
            }
        };
        let plain = seal.open(sealed.into()).map_err(|_| gone())?;
        let (node, until_ms) = plain
            .strip_prefix(&self.id[..])
            .and_then(|rest| rest.split_first_chunk::<8>())
            .ok_or_else(gone)?;
        let node = NodeId(u64::from_be_bytes(*node));
        if !<[u8; 8]>::try_from(until_ms).is_ok_and(|until| unix_ms() < u64::from_be_bytes(until)) {
            return Err(gone());
        }
        let (found, _) = space.meta().ask(KeyOfNode { node }).await?;
        let (_, key) = found.ok_or_else(gone)?;
        let name = key.strip_prefix(space.base.as_slice()).and_then(|name| name.strip_suffix(b"/"));
        let name = name.filter(|name| !name.contains(&b'/')).ok_or_else(gone)?.to_vec();
        if space.directory_at(&key).await? == Some(node) { Ok(name) } else { Err(gone()) }
    }

    /// The path under which a sent file or folder is placed. Only a path in a received folder can have several names.
    pub(crate) async fn received_path(
        &self,
        space: &Space,
        folder: Option<&str>,
        sent: &str,
        is_folder: bool,
    ) -> Result<Vec<u8>> {
        let (parent, names) = match folder {
            Some(token) => (self.folder_of(space, token).await?, sent.split('/').collect()),
            None => (Vec::new(), vec![sent]),
        };
        if names.len() > DEPTH_MAX {
            return fail(ErrorKind::Invalid, format!("a folder must be at most {DEPTH_MAX} levels deep"));
        }
        let stored = names.into_iter().map(stored_name).collect::<Result<Vec<_>>>()?.join("/");
        // A denied name is refused, and not stored under another.
        space.require(Operation::Write, Some(&space.to_key(&join(&parent, sent.as_bytes()))))?;
        let path = join(&parent, stored.as_bytes());
        let placement = Placement { create_parents: folder.is_some(), ..KEEP_BOTH };
        match space.destination(&path, placement, is_folder).await {
            // All numbered names are taken.
            Err(error) if error.kind() == ErrorKind::Exists => {
                let (parent, name) = split(&path);
                Ok(join(parent, &[format!("{:08x} ", rand::random::<u32>()).as_bytes(), name].concat()))
            }
            Err(error) => Err(error),
            Ok(_) => Ok(path),
        }
    }

    /// [`upload_to`](Self::upload_to) the link's folder itself.
    ///
    /// # Errors
    /// See there.
    pub async fn upload<S>(&self, name: &str, length: Option<u64>, mut body: S) -> Result<()>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Send + Unpin,
    {
        Box::pin(self.upload_to(None, name, length, &mut body)).await
    }

    /// Stores a file in the link's folder, or at a path in the folder of a [token](Self::create_folder). If the name is
    /// taken, the file gets another, which the sender is not told.
    ///
    /// # Errors
    /// If this is no upload link, the name is invalid, the body is incomplete, a limit of the link or the owner's quota
    /// is too small, or the link is removed meanwhile.
    pub async fn upload_to(
        &self,
        folder: Option<&str>,
        path: &str,
        length: Option<u64>,
        body: Body<'_>,
    ) -> Result<()> {
        let space = self.space(LinkKind::Upload).await?;
        let is_skipped = folder.is_some() && is_system_litter(split(path.as_bytes()).1);
        let path = self.received_path(&space, folder, path, false).await?;
        if is_skipped {
            return Ok(());
        }
        let limits = self.limits().await?;
        limits.admit(length.unwrap_or(0))?;
        // The bytes are charged when the last one arrives, before the file can be committed.
        let charge = OnceLock::<Option<u64>>::new();
        let (charged, stored_at) = (&charge, path.as_slice());
        let metered = stream::try_unfold((body, 0_u64), move |(body, before)| async move {
            let piece = body.next().await.transpose()?;
            let bytes = before + piece.as_ref().map_or(0, |piece| piece.len() as u64);
            limits.admit(bytes)?;
            let is_last = length.map_or(piece.is_none(), |length| length == bytes);
            if is_last && charged.get().is_none() {
                let is_charged = self.charge(stored_at, bytes).await?;
                charged.get_or_init(|| is_charged.then_some(bytes));
            }
            Ok::<_, BoxError>(piece.map(|piece| (piece, (body, bytes))))
        });
        let metered = metered.fuse().boxed();
        let placement = Placement { create_parents: folder.is_some(), ..KEEP_BOTH };
        let options = WriteOptions { length, mtime_ns: None, placement, checksum: None };
        let written = space.write_file(&path, options, metered).await;
        let charge = charge.get().copied().flatten();
        match written {
            Ok(placed) => {
                let bytes = placed.entry.file.map_or(0, |file| file.bytes);
                self.announce(&space, if charge.is_some() { 0 } else { bytes }).await;
                Ok(())
            }
            Err(error) => {
                if let Some(bytes) = charge.filter(|_| is_certain(&error)) {
                    self.refund(bytes).await;
                }
                Err(error)
            }
        }
    }

    /// Counts a received file with the bytes that were not charged already, and notifies the link's creator, or a team's managers.
    pub(crate) async fn announce(&self, space: &Space, bytes: u64) {
        self.count(LinkUse { files: 1, bytes, ..LinkUse::default() });
        let bucket = self.bucket.bucket.name.clone();
        let (node, name) = match space.base.strip_suffix(b"/") {
            Some(key) => {
                let node = space.directory_at(&space.base).await.ok().flatten();
                (node.map_or(0, |node| node.0), String::from_utf8_lossy(split(key).1).into_owned())
            }
            None => (0, bucket.clone()),
        };
        let target = Target { node, bucket, name, is_folder: true };
        let event =
            Event::Uploaded { link: name_of(&self.id), target, sender: self.sender.clone(), files: 1 };
        let identities = space.gateway().identities.directory.now();
        let creators = teams::managers(&identities, self.bucket.bucket.id, &self.link.creator);
        notify(space.gateway().meta(), &identities, &creators, event).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_senders_name_is_one_short_line() {
        assert_eq!(clean_sender(" Zoë\r\n\u{202e}Li\0 ").as_deref(), Some("Zoë Li"));
        assert_eq!(clean_sender(" \t"), None);
        assert_eq!(clean_sender(&"é".repeat(999)), Some("é".repeat(SENDER_CHARS_MAX)));
    }

    #[test]
    fn a_received_name_is_one_visible_name() {
        assert_eq!(stored_name("Résumé 2.pdf").expect("a name"), "Résumé 2.pdf");
        assert_eq!(stored_name(".profile").expect("a name"), "_.profile");
        for bad in ["", ".", "..", "../a", "a\\b", "a\nb", "a\0", &"x".repeat(NAME_BYTES_MAX + 1)] {
            assert!(stored_name(bad).is_err(), "{bad:?}");
        }
    }
}
