//! The policy field of a browser's POST upload.
#![no_main]

extern crate self as s3s;

#[path = "../../../gateway/api/s3/src/forms/policy.rs"]
mod policy;
mod s3_types;

mod digest {
    pub const CHECKSUM: &str = "x-amz-checksum-";
}

pub use s3_types::*;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use time::OffsetDateTime;

type Fields = std::collections::BTreeMap<String, String>;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let _any_result = policy::Policy::parse(&String::from_utf8_lossy(data));
    let Ok(policy) = policy::Policy::parse(&BASE64_STANDARD.encode(data)) else { return };
    assert!(*policy.bytes().end() <= holdfast_core::limits::PUT_BYTES_MAX);
    let fields = [("bucket", "b"), ("key", "a/b"), ("content-type", "text/a, text/b")];
    let mut fields: Fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let _any_result = policy.check(&fields, OffsetDateTime::UNIX_EPOCH);
    // The name is longer than any input, so no condition allows this field.
    fields.insert("z".repeat(data.len() + 1), String::new());
    assert!(policy.check(&fields, OffsetDateTime::UNIX_EPOCH).is_err());
});
