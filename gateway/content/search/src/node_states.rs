//! Reads the current state of files and folders.

use holdfast_core::ids::NodeId;
use holdfast_meta_raft_machine::{
    ask::NodeStates,
    node_state::{NODES_MAX, NodeState},
};
use holdfast_meta_raft_server::{Meta, MetaError};

/// The states of `nodes` in order, with `None` for a deleted node. An answer can end early, so this asks for the rest.
///
/// # Errors
/// If the metadata cannot be read.
pub async fn node_states(meta: &Meta, nodes: &[NodeId]) -> Result<Vec<Option<NodeState>>, MetaError> {
    let mut states = Vec::with_capacity(nodes.len());
    while states.len() < nodes.len() {
        let rest = nodes[states.len()..nodes.len().min(states.len() + NODES_MAX)].to_vec();
        let answer = meta.ask(NodeStates { nodes: rest }).await?;
        if answer.is_empty() {
            break;
        }
        states.extend(answer);
    }
    Ok(states)
}
