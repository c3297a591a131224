//! What a device shows to any gateway: that it has sent a chunk, and which journal its cursor is of.
//!
//! Nothing of that is kept: receipts and marks are hashes under a key that all gateways of a cluster have.

use super::shelf::Shelf;
use holdfast_client_link::Identity;
use holdfast_core::ids::{BucketId, ChunkId, SegmentId};
use holdfast_meta_raft_machine::records::JournalRecord;
use holdfast_proto::sync::Segment;
use subtle::ConstantTimeEq;

/// Bytes of a receipt by which it is known to be one.
const RECEIPT_BYTES: usize = 16;

/// Makes them, and knows them again.
#[derive(Clone)]
pub(super) struct Receipts {
    key: [u8; 32],
}

impl Receipts {
    pub fn new(identity: &Identity) -> Self {
        Self { key: blake3::derive_key("holdfast 2026-12-23 receipts of sync gateways", &identity.key) }
    }

    fn hash(&self, what: &str, parts: &[&[u8]]) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_keyed(&self.key);
        for part in [&[what.as_bytes()], parts].concat() {
            hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
        }
        hasher.finalize()
    }

    /// That a device has sent a chunk, which it calls `id`. Where that is sealed, also what is stored of it: that follows from
    /// its bytes alone.
    pub fn of(&self, device: &str, shelf: Shelf, id: ChunkId, stored: ChunkId) -> Vec<u8> {
        let parts = [device.as_bytes(), &shelf.name_bytes(), id.as_bytes(), stored.as_bytes()];
        let hash = self.hash("sent", &parts);
        let stored: &[u8] = if shelf.is_sealed() { stored.as_bytes() } else { &[] };
        [&hash.as_bytes()[..RECEIPT_BYTES], stored].concat()
    }

    /// Bytes of each that is given for chunks on a shelf.
    pub fn bytes_of(shelf: Shelf) -> u32 {
        (RECEIPT_BYTES + if shelf.is_sealed() { ChunkId::LEN } else { 0 }) as u32
    }

    /// What is stored of a chunk that a device shows a receipt for; `None` where it is none.
    pub fn known(&self, device: &str, shelf: Shelf, id: ChunkId, receipt: &[u8]) -> Option<ChunkId> {
        let stored = receipt.get(RECEIPT_BYTES..)?;
        let stored = if shelf.is_sealed() { ChunkId::from_slice(stored)? } else { id };
        let good = self.of(device, shelf, id, stored).ct_eq(receipt);
        bool::from(good).then_some(stored)
    }

    /// What a segment is called that a device stages in a bucket. Nobody else's has that name: that it is there shows that the device
    /// had its chunks, and that they are so many bytes.
    pub fn segment(&self, device: &str, bucket: BucketId, shelf: Shelf, segment: &Segment) -> SegmentId {
        let numbers = [bucket.0, segment.bytes].map(u64::to_le_bytes).concat();
        let hash = self.hash("staged", &[device.as_bytes(), &shelf.name_bytes(), &numbers, &segment.content]);
        SegmentId(std::array::from_fn(|at| hash.as_bytes()[at]))
    }

    /// Appends a signature to the cursor of a user's rewind in a space.
    pub fn sign_cursor(&self, user: &str, space: &str, cursor: &[u8]) -> Vec<u8> {
        let hash = self.hash("rewind", &[user.as_bytes(), space.as_bytes(), cursor]);
        [cursor, &hash.as_bytes()[..RECEIPT_BYTES]].concat()
    }

    /// The cursor without its signature, if that is valid.
    pub fn verify_cursor(&self, user: &str, space: &str, signed: &[u8]) -> Option<Vec<u8>> {
        let cursor = &signed[..signed.len().checked_sub(RECEIPT_BYTES)?];
        bool::from(self.sign_cursor(user, space, cursor).ct_eq(signed)).then(|| cursor.to_vec())
    }

    /// By what a journal is known that has this record; never 0.
    pub fn mark(&self, record: &JournalRecord) -> u64 {
        let JournalRecord { key, node, version, index, change: _ } = record;
        let numbers = [node.0, version.0, *index].map(u64::to_le_bytes).concat();
        let hash = self.hash("journal", &[key, &numbers]);
        let mut mark = [0; 8];
        mark.copy_from_slice(&hash.as_bytes()[..8]);
        u64::from_le_bytes(mark).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::DomainId;
    use holdfast_gateway_common::seal::{Purpose, Seal};

    #[test]
    fn a_cursor_is_valid_only_unchanged_and_for_its_user_and_space() {
        let receipts = Receipts::new(&Identity { certificate: Vec::new(), key: b"secret".to_vec() });
        let signed = receipts.sign_cursor("ada", "docs", b"cursor");
        assert_eq!(receipts.verify_cursor("ada", "docs", &signed), Some(b"cursor".to_vec()));
        for (user, space, signed) in [
            ("bob", "docs", &signed[..]),
            ("ada", "team", &signed),
            ("ada", "docs", &signed[1..]),
            ("ada", "docs", b""),
        ] {
            assert_eq!(receipts.verify_cursor(user, space, signed), None);
        }
    }

    #[test]
    fn a_receipt_is_one_devices_and_one_chunks() {
        let receipts = |key: &[u8]| Receipts::new(&Identity { certificate: Vec::new(), key: key.to_vec() });
        let (here, id, stored) = (receipts(b"secret"), ChunkId([1; 32]), ChunkId([2; 32]));
        let seal = |secret| Seal::new(Purpose::Kept, &[secret; 32]);
        let plain = Shelf::new(DomainId(1), None);
        for (shelf, stored) in [(plain, id), (Shelf::new(DomainId(1), Some(&seal(1))), stored)] {
            let receipt = here.of("laptop", shelf, id, stored);
            assert_eq!(receipt.len(), Receipts::bytes_of(shelf) as usize);
            assert_eq!(here.known("laptop", shelf, id, &receipt), Some(stored));
            assert_eq!(here.known("phone", shelf, id, &receipt), None);
            for other in [Shelf::new(DomainId(2), None), Shelf::new(DomainId(1), Some(&seal(2)))] {
                assert_eq!(here.known("laptop", other, id, &receipt), None);
            }
            assert_eq!(here.known("laptop", shelf, ChunkId([3; 32]), &receipt), None);
            assert_eq!(here.known("laptop", shelf, id, &receipt[..15]), None);
            assert_eq!(here.known("laptop", shelf, id, b""), None);
            assert_eq!(receipts(b"another").known("laptop", shelf, id, &receipt), None);
        }
    }
}
