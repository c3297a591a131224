//! The multipart body of a browser's POST upload.
#![no_main]

extern crate self as s3s;

#[path = "../../../gateway/api/s3/src/forms/reading.rs"]
mod reading;
mod s3_types;

pub use s3_types::*;

use bytes::Bytes;
use futures::{executor::block_on, stream};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use std::{collections::BTreeMap, convert::Infallible};

type Fields = BTreeMap<String, String>;

async fn read(wire: &[u8], piece: usize) -> Option<(Fields, Bytes)> {
    let frame = |piece| Ok::<_, Infallible>(Frame::data(Bytes::copy_from_slice(piece)));
    let body = StreamBody::new(stream::iter(wire.chunks(piece).map(frame).collect::<Vec<_>>()));
    let form = reading::Form::read("multipart/form-data; boundary=b", body).await.ok()?;
    Some((form.fields, form.file.0.collect().await.ok()?.to_bytes()))
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let whole = block_on(read(data, usize::MAX));
    // The result must not depend on how the network splits the body.
    assert_eq!(whole, block_on(read(data, 1 + data.len() % 13)));
    if let Some((fields, _)) = whole {
        assert!(fields.keys().all(|name| name.bytes().all(|byte| (b' '..=b'~').contains(&byte))));
    }
});
