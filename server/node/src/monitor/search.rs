//! A gateway reports a failing search index in its heartbeats.

use super::{Monitor, PACE};
use crate::system::SystemError;
use holdfast_gateway_search::Search;
use holdfast_net_timers::next_tick;
use holdfast_proto::HostFacts;
use std::sync::Arc;

impl Monitor {
    /// Runs until the future is dropped.
    pub async fn watch_search(self: Arc<Self>, search: Search) -> Result<(), SystemError> {
        loop {
            next_tick(PACE).await;
            let error = search.lasting_failure().unwrap_or_default();
            if self.own.load().search_error != error {
                self.own.rcu(|own| HostFacts { search_error: error.clone(), ..HostFacts::clone(own) });
            }
        }
    }
}
