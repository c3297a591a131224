//! Whoever has an engine work, as the engine sees them while a pass is under way.

use crate::{
    engine::{Called, Dirty},
    store::Left,
};
use async_trait::async_trait;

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
}
