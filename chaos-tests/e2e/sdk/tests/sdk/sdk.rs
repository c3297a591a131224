//! The AWS SDK for Rust, as tests use it.

use aws_sdk_s3::{
    Client,
    config::{Builder, Credentials, Region, SharedHttpClient},
    error::{ProvideErrorMetadata, SdkError},
    primitives::ByteStream,
    types::{ChecksumAlgorithm, ChecksumType, CompletedMultipartUpload, CompletedPart},
};
use std::fmt::Debug;

/// Plain HTTP. The SDK's HTTPS client would turn on features of rustls for the whole workspace.
pub fn http() -> SharedHttpClient {
    aws_smithy_http_client::Builder::new().build_http()
}

/// A client of a store.
pub fn client(address: &str, access: &str, secret: &str) -> Client {
    client_as(address, Credentials::new(access, secret, None, None, "test"))
}

pub fn client_as(address: &str, keys: Credentials) -> Client {
    let config = Builder::new()
        .http_client(http())
        .region(Region::new("us-east-1"))
        .endpoint_url(format!("http://{address}"))
        .credentials_provider(keys)
        .force_path_style(true)
        .build();
    Client::from_conf(config)
}

/// The name that S3 gives to the error.
pub fn code<T: Debug, E: ProvideErrorMetadata + Debug, R: Debug>(
    result: Result<T, SdkError<E, R>>,
) -> String {
    let error = result.expect_err("it is refused");
    match error.raw_code() {
        Some(code) => code.to_owned(),
        None => format!("{error:?}"),
    }
}

/// The error's name, of services and of what comes before them.
trait RawCode {
    fn raw_code(&self) -> Option<&str>;
}

impl<E: ProvideErrorMetadata, R> RawCode for SdkError<E, R> {
    fn raw_code(&self) -> Option<&str> {
        self.as_service_error().and_then(ProvideErrorMetadata::code)
    }
}

pub async fn put(s3: &Client, key: &str, body: &[u8]) {
    let body = ByteStream::from(body.to_vec());
    s3.put_object().bucket("box").key(key).body(body).send().await.expect("a put");
}

/// An upload to `box` whose parts are there, and the list that completes it.
pub async fn begin(s3: &Client, key: &str, parts: &[Vec<u8>]) -> (String, CompletedMultipartUpload) {
    let begun =
        s3.create_multipart_upload().bucket("box").key(key).checksum_algorithm(ChecksumAlgorithm::Crc32C);
    let begun = begun.checksum_type(ChecksumType::FullObject).send().await.expect("an upload");
    let id = begun.upload_id().expect("an id").to_owned();
    let mut list = CompletedMultipartUpload::builder();
    for (number, part) in (1..).zip(parts) {
        let sent = s3.upload_part().bucket("box").key(key).upload_id(&id).part_number(number);
        let sent = sent.checksum_algorithm(ChecksumAlgorithm::Crc32C).body(ByteStream::from(part.clone()));
        let sent = sent.send().await.expect("a part");
        let done = CompletedPart::builder().part_number(number).set_e_tag(sent.e_tag().map(str::to_owned));
        list = list.parts(done.set_checksum_crc32_c(sent.checksum_crc32_c().map(str::to_owned)).build());
    }
    (id, list.build())
}
