//! The frames that hosts send to each other.
#![no_main]

#[path = "../../../net/src/frame.rs"]
mod frame;

use frame::Limits;
use futures::executor::block_on;
use holdfast_core::buffer::BufferPool;

/// Whether the next frame announces a payload that is allowed but takes long to allocate. No input has that many bytes.
fn is_slow(wire: &[u8]) -> bool {
    let length = wire.get(8..).and_then(<[u8]>::first_chunk).map(|bytes| u32::from_le_bytes(*bytes));
    length.is_some_and(|length| (16 << 10..=frame::PAYLOAD_MAX).contains(&(length as usize)))
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let pool = BufferPool::new(1);
    // The padding lets short inputs reach the code for large payloads.
    let padded = [data, &[0; 8192]].concat();
    for (mut wire, limits) in [(data, Limits::STRANGER), (&padded[..], Limits::HOST)] {
        let mut left = wire.len();
        while !is_slow(wire)
            && let Ok(Some(read)) = block_on(frame::read(&mut wire, &pool, limits))
        {
            let mut written = Vec::new();
            block_on(frame::write(&mut written, &read)).expect("a vector takes every write");
            assert_eq!(written.len(), left - wire.len());
            assert_eq!(block_on(frame::read(&mut &written[..], &pool, limits)).ok(), Some(Some(read)));
            left = wire.len();
        }
    }
});
