//! The dates by which the iOS app's gallery sorts. They are those of the web app's Photos.

use crate::{Session, error::Result, item::Item, multistatus::seconds};
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::{Entry, Space};
use std::collections::HashMap;

#[derive(Default)]
pub(crate) struct DatesTaken(HashMap<NodeId, i64>);

impl DatesTaken {
    pub async fn add(&mut self, session: &Session, space: &Space, entries: Vec<&Entry>) -> Result<()> {
        self.0.extend(session.search.dates_taken(space, entries).await?);
        Ok(())
    }

    /// When the item was taken, or else when it was modified, in seconds since 1970.
    pub fn seconds(&self, item: &Item) -> i64 {
        self.0.get(&item.entry.node).copied().unwrap_or_else(|| seconds(item.modified_ms()))
    }
}
