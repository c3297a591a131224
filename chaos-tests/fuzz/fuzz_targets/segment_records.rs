//! The header of a shard's record in a segment file.
#![no_main]

#[path = "../../../storage-node/store/src/disk.rs"]
mod disk;
#[path = "../../../storage-node/store/src/record.rs"]
mod record;

use disk::SegmentId;
use holdfast_core::ids::Incarnation;
use record::{HEADER_BYTES, Header};

const DEVICE: Incarnation = Incarnation([0; 16]);

fn parse(page: &[u8]) -> Option<Header> {
    let generation = Header::generation_of(page, DEVICE, SegmentId(0), 0)?;
    Some(Header::from_page(page, DEVICE, SegmentId(0), generation, 0).expect("generation_of accepted it"))
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    parse(data);
    // A fuzzer cannot guess a checksum, so the input also becomes the fields of a page with a valid one.
    let mut page = [b"HFSHRD01", data].concat();
    page.resize(HEADER_BYTES - 8, 0);
    page.extend(crc_fast::checksum(crc_fast::CrcAlgorithm::Crc64Nvme, &page).to_le_bytes());
    if let Some(header) = parse(&page) {
        assert!(header.record_bytes() >= HEADER_BYTES as u64 + u64::from(header.len));
        assert_eq!(parse(&header.to_page().0), Some(header));
    }
});
