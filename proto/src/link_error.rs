//! Why a call of a sync client comes to nothing.

use crate::sync::{Failure, failure::Code};
use std::io;
use thiserror::Error;

/// Why a call came to nothing.
#[derive(Debug, Error)]
pub enum LinkError {
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    #[error("the other side does not speak this protocol: {0}")]
    Malformed(&'static str),
    #[error("the server's certificate is another one than {0}: somebody may be in between")]
    OtherServer(String),
    #[error("{}", .0.message)]
    Refused(Failure),
    #[error("{0} is no address: write HOST:PORT")]
    BadAddress(String),
    #[error("the certificate: {0}")]
    Tls(String),
}

impl LinkError {
    /// What the server says it is about, where it is the server that refuses.
    pub fn code(&self) -> Option<Code> {
        if let Self::Refused(failure) = self { Some(failure.code()) } else { None }
    }
}
