//! The footer and the table of contents of a pack.
#![no_main]

use holdfast_core::pack::{self, ENTRY_BYTES, FOOTER_BYTES};

libfuzzer_sys::fuzz_target!(|input: (u32, &[u8])| {
    let (pack_len, data) = (input.0 as usize, input.1);
    let _any_result = pack::contents(data, pack_len);
    // A fuzzer cannot guess a hash, so the input also becomes a table under a valid footer.
    let count = data.len() / ENTRY_BYTES;
    let table = &data[..count * ENTRY_BYTES];
    let mut tail = [table, b"HFPACK01", &[7; 24], &(count as u32).to_le_bytes(), &[0; 4]].concat();
    let hash = blake3::hash(&tail);
    tail.extend(&hash.as_bytes()[..24]);
    assert_eq!(pack::table_bytes(&tail[tail.len() - FOOTER_BYTES..]), Ok(tail.len()));
    match pack::contents(&tail, pack_len) {
        Ok(contents) => {
            assert_eq!(contents.entries.len(), count);
            for entry in contents.entries {
                assert!(entry.offset as usize + entry.stored as usize + tail.len() <= pack_len);
            }
        }
        Err(error) => assert!(matches!(error, pack::PackError::Bounds | pack::PackError::Codec)),
    }
});
