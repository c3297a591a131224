//! Systems without mounts.

use super::{NEEDS_LINUX, Running};
use crate::args::MountOptions;
use holdfast_client_daemon::{home::Home, mounts::Removal};
use holdfast_client_engine::error::{Result, plain};
use std::{
    future::{Ready, ready},
    path::Path,
    time::Duration,
};

pub fn mount(_: &Home, _: &Path, _: Option<&str>, _: &MountOptions) -> Ready<Result<()>> {
    ready(plain(NEEDS_LINUX))
}

pub fn unmount(_: &Home, _: &Path, _: bool) -> Ready<Result<Removal>> {
    ready(plain(NEEDS_LINUX))
}

pub fn remove_leftover(_: &Home, _: &Path) -> Ready<Result<Removal>> {
    ready(plain(NEEDS_LINUX))
}

pub fn stopped_changes(_: &Path, _: Duration) -> Ready<Result<Option<u64>>> {
    ready(plain(NEEDS_LINUX))
}

pub fn set_pinned(_: &Path, _: bool) -> Result<()> {
    plain(NEEDS_LINUX)
}

pub fn state_of(_: &Path) -> Result<String> {
    plain(NEEDS_LINUX)
}

pub fn hurry(_: &Path) {}

pub(super) fn status(_: &Path) -> Result<Option<Running>> {
    plain(NEEDS_LINUX)
}
