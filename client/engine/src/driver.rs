//! Whoever has an engine work, as the engine sees them while a pass is under way.

use crate::{
    engine::{Called, Dirty},
    store::Left,
    system::Names,
};
use async_trait::async_trait;

/// A change that was synced.
pub struct Activity {
    pub kind: ActivityKind,
    pub path: Names,
    /// The user whose lock is the cause.
    pub locked_by: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActivityKind {
    Uploaded,
    Downloaded,
    MovedOnServer,
    MovedHere,
    DeletedOnServer,
    DeletedHere,
    /// A conflicted copy has appeared.
    Conflict,
    /// A rename, a deletion or a change of mode was taken back because of a lock.
    Locked,
}

#[async_trait]
pub trait Driver: Send + Sync {
    /// What has happened on either side since the pass began.
    fn called(&self) -> Called;

    /// Waits until that is anything.
    async fn until_called(&self);

    /// All that was touched on the disk up to this moment, and that the engine has not been told of yet.
    fn touched(&self) -> Dirty;

    /// Is told where the space's journal was read to, as soon as it was.
    fn heard(&self, cursor: Option<u64>);

    /// Is told what is still to be synced, as it becomes less.
    fn left(&self, left: Left);

    /// Receives the path of one of the files that are still to be synced, when a pass begins.
    fn pending(&self, _path: Option<String>) {}

    /// Receives the new name of the space, after its folder was renamed or moved on the server.
    fn space_renamed(&self, _space: &str) {}

    /// Receives whether the user may only read the space, each time the server says so.
    fn heard_role(&self, _is_read_only: bool) {}

    /// Receives each change after it was carried out.
    fn report(&self, _activity: Activity) {}
}
