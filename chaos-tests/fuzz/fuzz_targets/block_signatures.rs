//! The signatures that a client receives for a delta download.
#![no_main]

#[path = "../../../client/engine/src/delta/blocks.rs"]
mod blocks;

use fast_rsync::{Signature, SignatureOptions};

libfuzzer_sys::fuzz_target!(|input: (u16, u8, &[u8], &[u8])| {
    let (length, block, new, old) = input;
    let _any_result = blocks::fill(new, length.into(), old);
    // A fuzzer cannot guess a hash, so the input also gets a valid signature.
    let options = SignatureOptions { block_size: u32::from(block) + 1, crypto_hash_size: 8 };
    let signature = Signature::calculate(new, options).into_serialized();
    let (mut data, missing) = blocks::fill(&signature, new.len(), old).expect("the signature is valid");
    for range in missing {
        data[range.clone()].copy_from_slice(&new[range]);
    }
    assert_eq!(data, new);
});
