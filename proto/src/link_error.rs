//! Why a call of a sync client comes to nothing.

use crate::sync::{Failure, failure::Code};
use std::io;
use thiserror::Error;

/// Why a call came to nothing.
#[derive(Debug, Error)]
pub enum LinkError {
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    #[error("sync protocol error: {0}")]
    Malformed(&'static str),
    #[error(
        "the server's certificate does not match the expected fingerprint {0}: the server was set up again, \
     or the connection is intercepted"
    )]
    OtherServer(String),
    #[error("{}", .0.message)]
    Refused(Failure),
    #[error("{0} is not an address: use HOST:PORT")]
    BadAddress(String),
    #[error("TLS error: {0}")]
    Tls(String),
}

impl LinkError {
    /// What the server says it is about, where it is the server that refuses.
    pub fn code(&self) -> Option<Code> {
        if let Self::Refused(failure) = self { Some(failure.code()) } else { None }
    }
}
