//! End-to-end tests of S3, IAM and STS with the AWS SDK for Rust.

mod rust_sdk;
mod sdk;

use holdfast_e2e as common;
