//! Systems without mounts. Only a state directory that was copied from Linux lists one.

use super::{Item, Place, monitor::Folder, states::State};
use holdfast_client_daemon::Shown;
use holdfast_client_engine::{
    error::{Result, plain},
    store::view::Known,
};

const NEEDS_LINUX: &str = "files on demand need Linux";

pub fn folder(place: Place, _may_be_starting: bool) -> Folder {
    let (directory, reason) = (place.directory.display().to_string(), Some(NEEDS_LINUX.to_owned()));
    Folder::new(place, Shown { directory, state: "stopped".to_owned(), reason, ..Shown::default() })
}

pub fn state(_: &Item) -> Result<State> {
    plain(NEEDS_LINUX)
}

pub fn children(_: &Item) -> Result<Vec<(String, bool, State)>> {
    plain(NEEDS_LINUX)
}

pub fn revision(_: &Item) -> Result<u64> {
    plain(NEEDS_LINUX)
}

pub fn on_server(_: &Item) -> Result<Option<(String, Known)>> {
    plain(NEEDS_LINUX)
}

pub fn keep_offline(_: &Item, _: bool) -> Result<()> {
    plain(NEEDS_LINUX)
}

pub fn retry(_: &Place) {}
