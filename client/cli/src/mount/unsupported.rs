//! Systems without mounts.

use super::{NEEDS_LINUX, Running};
use holdfast_client_daemon::home::Home;
use holdfast_client_engine::error::{Result, plain};
use std::{
    future::{Ready, ready},
    path::Path,
};

pub fn mount(_: &Home, _: &Path, _: Option<&str>, _: Option<u64>, _: bool) -> Ready<Result<()>> {
    ready(plain(NEEDS_LINUX))
}

pub fn unmount(_: &Home, _: &Path, _: bool) -> Ready<Result<()>> {
    ready(plain(NEEDS_LINUX))
}

pub fn set_pinned(_: &Path, _: bool) -> Result<()> {
    plain(NEEDS_LINUX)
}

pub fn state_of(_: &Path) -> Result<String> {
    plain(NEEDS_LINUX)
}

pub(super) fn status(_: &Path) -> Result<Option<Running>> {
    plain(NEEDS_LINUX)
}
