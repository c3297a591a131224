//! The error numbers that programs get.

use holdfast_client_engine::error::{Error, Result};
use holdfast_proto::sync::failure::Code;
use std::io;

/// Fails a request for a reason that the error number explains completely.
pub fn refuse<T>(errno: i32) -> Result<T> {
    Err(Error::File(String::new(), io::Error::from_raw_os_error(errno)))
}

/// Whether the error is an ordinary answer to a program, and no fault.
pub fn is_refusal(error: &Error) -> bool {
    matches!(error, Error::File(path, _) if path.is_empty())
}

pub fn errno(error: &Error) -> i32 {
    if let Error::File(_, cause) = error {
        return cause.raw_os_error().unwrap_or(libc::EIO);
    }
    if error.is_broken_link() {
        libc::ENETDOWN
    } else if error.code() == Some(Code::NotFound) || matches!(error, Error::Changed(_)) {
        libc::ESTALE
    } else if matches!(error.code(), Some(Code::Denied | Code::NotSignedIn)) {
        libc::EACCES
    } else if matches!(error, Error::Database { why, .. } if why.contains("disk is full")) {
        libc::ENOSPC
    } else {
        libc::EIO
    }
}
