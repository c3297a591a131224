//! Adds the files and folders that are older than the node index to it, in small steps between other writes.

use crate::{MetaError, MetaHandle};
use holdfast_meta_raft_machine::{
    ask::NodesIndexed,
    cluster_version::NODE_INDEX,
    command::{Command, Outcome, Request},
    nodes::BACKFILL_STEP_MAX,
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a member waits while it does not lead, the cluster version is too old, or a step was refused.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Returns when the index is complete. The progress is replicated, so a new leader continues where the last one stopped.
pub(crate) async fn index_nodes(meta: &MetaHandle) -> Result<(), MetaError> {
    let mut has_started = false;
    while !meta.glance(&NodesIndexed {})? {
        if !meta.leads() || meta.cluster_version() < NODE_INDEX {
            sleep(RETRY_AFTER).await;
            continue;
        }
        if !has_started {
            tracing::info!("indexing existing files in the background: folder sizes appear space by space");
            has_started = true;
        }
        let began = Instant::now();
        match meta.request(Request::idempotent(Command::BackfillNodes(BACKFILL_STEP_MAX))).await {
            // Requests keep at least half of the state machine's time.
            Ok(Outcome::Done) => sleep(began.elapsed()).await,
            Err(error) if !error.is_passing() => return Err(error),
            // The member is overloaded, has lost the lead, or is short of disk space.
            Ok(_) | Err(_) => sleep(RETRY_AFTER).await,
        }
    }
    if has_started {
        tracing::info!("finished indexing existing files");
    }
    Ok(())
}
