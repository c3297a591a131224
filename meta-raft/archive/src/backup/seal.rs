//! Encrypts a backup's objects. Each has its own key, derived from its name, so it opens under no other name.

use super::{CheckpointName, Name};
use crate::{ArchiveKey, Nonce, Piece, RecoveryKey, SealError, key};
use aws_lc_rs::{
    aead::{Aad, NONCE_LEN},
    cipher::{AES_256, DecryptingKey, DecryptionContext, UnboundCipherKey},
};
use holdfast_core::codec;
use holdfast_meta_raft_machine::records::{BackupKey, Checkpoint, Keyring, Record};
use serde::{Deserialize, Serialize};

const FORMAT: u8 = 1;
const TAG_LEN: usize = 16;

/// A stored object is this much larger than its content.
pub const OVERHEAD: u64 = (1 + NONCE_LEN + TAG_LEN) as u64;

/// The bytes of a stored object before its ciphertext.
pub const HEAD_BYTES: u64 = (1 + NONCE_LEN) as u64;

const BLOCK_LEN: u32 = 16;

const OBJECT: &str = "backup object";
const ENVELOPE: &str = "backup's key";
const ENVELOPE_ABOUT: &[u8] = b"backup key";
const ENVELOPE_NAMES: &str = "holdfast 2026 names of backup keys";

fn object_key(key: &BackupKey, name: Name) -> [u8; 32] {
    *blake3::keyed_hash(&key.0, name.to_string().as_bytes()).as_bytes()
}

pub fn seal(key: &BackupKey, name: Name, nonce: Nonce, plain: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(plain.len() + OVERHEAD as usize);
    bytes.push(FORMAT);
    bytes.extend_from_slice(&nonce);
    bytes.extend_from_slice(plain);
    let nonce = aws_lc_rs::aead::Nonce::assume_unique_for_key(nonce);
    let tag = key::cipher(&object_key(key, name))
        .seal_in_place_separate_tag(nonce, Aad::from([FORMAT]), &mut bytes[1 + NONCE_LEN..])
        .expect("an object in memory is below the cipher's limit");
    bytes.extend_from_slice(tag.as_ref());
    bytes
}

/// # Errors
/// If the object is damaged, or was sealed under another name or key.
pub fn open(key: &BackupKey, name: Name, sealed: &[u8]) -> Result<Vec<u8>, SealError> {
    match sealed.split_first() {
        Some((&FORMAT, rest)) => key::open(OBJECT, &object_key(key, name), &[FORMAT], rest),
        Some(_) | None => Err(SealError::Malformed(OBJECT)),
    }
}

/// Decrypts the part of an object's content that begins at `offset`. `head` has the object's first [`HEAD_BYTES`].
/// **The result is not authenticated**: the caller must check it against a hash that is.
pub fn decrypt_part(key: &BackupKey, name: Name, head: &[u8], offset: u32, part: &[u8]) -> Option<Vec<u8>> {
    // GCM encrypts in counter mode, and its first block of content has the counter 2.
    let counter: [u8; 16] =
        [head.strip_prefix(&[FORMAT])?, &(offset / BLOCK_LEN + 2).to_be_bytes()].concat().try_into().ok()?;
    let cipher = DecryptingKey::ctr(UnboundCipherKey::new(&AES_256, &object_key(key, name)).ok()?).ok()?;
    let skipped = (offset % BLOCK_LEN) as usize;
    let mut bytes = [&vec![0; skipped], part].concat();
    cipher.decrypt(&mut bytes, DecryptionContext::Iv128(counter.into())).ok()?;
    Some(bytes.split_off(skipped))
}

/// # Errors
/// If the piece cannot be compressed.
pub fn seal_piece(key: &BackupKey, name: Name, nonce: Nonce, piece: &Piece) -> Result<Vec<u8>, SealError> {
    Ok(seal(key, name, nonce, &piece.compress()?))
}

/// # Errors
/// As [`open`].
pub fn open_piece(key: &BackupKey, name: Name, sealed: &[u8]) -> Result<Piece, SealError> {
    Piece::decompress(&open(key, name, sealed)?)
}

pub fn seal_checkpoint(key: &BackupKey, nonce: Nonce, checkpoint: &Checkpoint) -> (Name, Vec<u8>) {
    let name = Name::Checkpoint(CheckpointName::of(checkpoint));
    (name, seal(key, name, nonce, &checkpoint.to_bytes()))
}

/// # Errors
/// As [`open`].
pub fn open_checkpoint(
    key: &BackupKey,
    name: CheckpointName,
    sealed: &[u8],
) -> Result<Checkpoint, SealError> {
    Checkpoint::from_bytes(&open(key, Name::Checkpoint(name), sealed)?)
        .map_err(|_| SealError::Malformed(OBJECT))
}

/// Leads from the recovery key to the backup's key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Envelope {
    V1 {
        /// The archive's key, sealed under the recovery key.
        wrapped: Vec<u8>,
        /// The backup's key and the cluster's name, sealed under the archive's key.
        sealed: Vec<u8>,
    },
}

/// The content of an [`Envelope`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenedKeys {
    pub key: BackupKey,
    pub cluster: String,
    /// The keyring that belongs to the recovery key.
    pub keyring: Keyring,
}

impl Envelope {
    pub fn name(keyring: &Keyring) -> Name {
        let hash = blake3::derive_key(ENVELOPE_NAMES, &keyring.wrapped);
        Name::Keys(hash[..8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    pub fn seal(keys: &OpenedKeys, nonce: Nonce) -> Vec<u8> {
        let archive = ArchiveKey::new(keys.keyring.archive);
        let plain = codec::encode(&(keys.key, &keys.cluster));
        let sealed = key::seal(&archive.contents(), nonce, ENVELOPE_ABOUT, &plain);
        codec::encode(&Self::V1 { wrapped: keys.keyring.wrapped.clone(), sealed })
    }

    /// Whether `bytes` are an intact envelope with these keys. This needs no recovery key.
    pub fn holds(bytes: &[u8], keys: &OpenedKeys) -> bool {
        codec::decode(ENVELOPE, bytes).is_ok_and(|Self::V1 { sealed, .. }| {
            sealed.first_chunk().is_some_and(|nonce| Self::seal(keys, *nonce) == bytes)
        })
    }

    /// # Errors
    /// If the recovery key is another one, or the bytes are damaged.
    pub fn open(bytes: &[u8], recovery: &RecoveryKey) -> Result<OpenedKeys, SealError> {
        let malformed = |_| SealError::Malformed(ENVELOPE);
        let Self::V1 { wrapped, sealed } = codec::decode(ENVELOPE, bytes).map_err(malformed)?;
        let archive = ArchiveKey::unwrap(recovery, &wrapped)?;
        let plain = key::open(ENVELOPE, &archive.contents(), ENVELOPE_ABOUT, &sealed)?;
        let (key, cluster) = codec::decode(ENVELOPE, &plain).map_err(malformed)?;
        Ok(OpenedKeys { key, cluster, keyring: Keyring { archive: *archive.as_bytes(), wrapped } })
    }
}
