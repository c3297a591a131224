//! The few s3s types that the form parsers return. A target names itself `s3s` and exports these, because s3s takes
//! minutes to compile. None of them takes part in parsing.

use bytes::Bytes;
use http_body_util::{BodyExt, combinators::UnsyncBoxBody};

pub type StdError = Box<dyn std::error::Error + Send + Sync>;
pub type S3Result<T> = Result<T, S3Error>;

#[derive(Debug)]
pub struct S3Error(pub String);

#[macro_export]
macro_rules! s3_error {
    ($code:ident, $($message:tt)+) => { $crate::S3Error(format!($($message)+)) };
}

pub struct Body(pub UnsyncBoxBody<Bytes, StdError>);

impl Body {
    pub fn http_body_unsync<B>(body: B) -> Self
    where
        B: hyper::body::Body<Data = Bytes, Error: Into<StdError>> + Send + 'static,
    {
        Self(body.map_err(Into::into).boxed_unsync())
    }
}

pub mod error {
    pub fn custom(code: &'static str, _: hyper::StatusCode, message: &str) -> super::S3Error {
        super::S3Error(format!("{code}: {message}"))
    }
}
