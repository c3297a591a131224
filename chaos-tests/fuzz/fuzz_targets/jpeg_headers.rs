//! The headers of a JPEG image, from which a thumbnail's memory is estimated.
#![no_main]

#[path = "../../../gateway/web/src/thumbnail/jpeg.rs"]
mod jpeg;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    // A component needs at most 32 bytes, and takes more than one byte of the input.
    assert!(jpeg::jpeg_coefficient_bytes(data).is_none_or(|bytes| bytes <= 32 * data.len() as u64));
});
