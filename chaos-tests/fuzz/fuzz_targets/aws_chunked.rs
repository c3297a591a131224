//! The framing of `aws-chunked` request bodies. The result must not depend on how the network splits a body.
#![no_main]

#[path = "../../../gateway/api/s3/src/aws_chunked.rs"]
mod aws_chunked;

use bytes::Bytes;
use futures::{executor::block_on_stream, stream};
use std::convert::Infallible;

fn pass(wire: &[u8], piece: usize, trailers: bool) -> Option<Vec<u8>> {
    let pieces = wire.chunks(piece).map(|piece| Ok::<_, Infallible>(Bytes::copy_from_slice(piece)));
    let declared = trailers.then(|| vec!["x-amz-checksum-crc32".to_owned()]);
    let passed = block_on_stream(aws_chunked::Bounded::new(stream::iter(pieces), declared));
    Some(passed.collect::<Result<Vec<Bytes>, _>>().ok()?.concat())
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    // Each `*` stands for 8 KiB, the smallest chunk, so that short inputs reach the code for large chunks.
    let mut wire = Vec::new();
    for &byte in data {
        if byte == b'*' && wire.len() < 600 << 10 {
            wire.extend_from_slice(&[byte; 8192])
        } else {
            wire.push(byte)
        }
    }
    let piece = 1 + data.len() % 7 + wire.len() / 200;
    for trailers in [false, true] {
        assert!(pass(&wire, usize::MAX, trailers) == pass(&wire, piece, trailers));
    }
});
