//! Keeps the host's encryption keys open, and reports the state of its key service.

use super::Monitor;
use crate::system::SystemError;
use holdfast_gateway_identity::external_keys::{self, Refreshed};
use holdfast_meta_raft_server::Meta;
use holdfast_proto::HostFacts;
use std::sync::Arc;

impl Monitor {
    /// Refreshes the keys until the future is dropped.
    pub async fn watch_key_service(self: Arc<Self>, meta: Meta) -> Result<(), SystemError> {
        let mut reported = String::new();
        loop {
            let Refreshed { problem, pause } = Box::pin(external_keys::refresh(&meta)).await;
            let problem = problem.unwrap_or_default();
            if problem != reported {
                if problem.is_empty() {
                    tracing::info!("the key service works again");
                } else {
                    tracing::warn!("{problem}");
                }
                self.own.rcu(|own| HostFacts { key_service_error: problem.clone(), ..HostFacts::clone(own) });
                reported = problem;
            }
            tokio::time::sleep(pause).await;
        }
    }
}
