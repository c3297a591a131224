//! Makes the cluster match a state file: computes the changes, then makes each as an entry of the audit log.

mod change;
mod plan;

pub use change::Change;
pub use plan::plan;

use crate::{audit::Origin, system::SystemError};
use holdfast_core::text::in_one_line;
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::state::State;
use std::{path::Path, time::Duration};

/// Hosts that start together apply the same file, so a change can fail because another host has just made it.
const TRIES_AT_START: u32 = 5;

/// How long other hosts leave the changes to the leader, to keep such failures out of the audit log.
const HEAD_START: Duration = Duration::from_secs(1);

/// A kind of record that is deleted if the state does not list it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prune {
    Keys,
    Users,
    Policies,
}

/// Makes the changes in order, and calls `done` after each.
///
/// # Errors
/// With the first change that fails. The earlier ones stay.
pub async fn carry_out(
    meta: &Meta,
    origin: &Origin,
    changes: &[Change],
    mut done: impl FnMut(&Change),
) -> Result<(), SystemError> {
    for change in changes {
        let action = origin.action(change.action).with("target", &change.target).with("apply", change);
        let made = meta.audited(action, change.step.make(meta, &change.target), ToString::to_string).await?;
        made.map_err(|error| SystemError::Cluster(format!("{change}: {error}")))?;
        done(change);
    }
    Ok(())
}

/// Applies the file of the key `apply`. A failure is logged, because the stored data must be served regardless.
pub async fn at_start(meta: &Meta, path: &Path, host: &str, is_leader: bool) {
    let origin = Origin { actor: format!("host:{host}"), source: path.display().to_string() };
    let attempt = async || {
        let state = State::from_file(path).map_err(|error| SystemError::Cluster(error.0.join("; ")))?;
        let mut changes = plan(meta, &state, &[]).await?;
        if !changes.is_empty() && !is_leader {
            tokio::time::sleep(HEAD_START).await;
            changes = plan(meta, &state, &[]).await?;
        }
        carry_out(meta, &origin, &changes, |change| tracing::info!("applied: {change}")).await
    };
    for tried in 1..=TRIES_AT_START {
        match attempt().await {
            Ok(()) => return,
            Err(error) if tried == TRIES_AT_START => {
                tracing::error!("{} is not applied: {}", path.display(), in_one_line(&error.to_string()));
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(rand::random_range(100..1000))).await,
        }
    }
}
