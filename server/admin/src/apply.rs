//! Makes the cluster match a state file: computes the changes, then makes each as an entry of the audit log.

mod change;
mod declared;
mod iam;
mod plan;

pub use change::Change;
pub use declared::DeclaredState;

use crate::{Admin, AdminError, audit::Origin, people::refuse_lockout};
use holdfast_core::text::in_one_line;
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::state::{State, StateFile};
use plan::{Planned, plan};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// Hosts that start together apply the same file, so a change can fail because another host has just made it.
const TRIES_AT_START: u32 = 5;

/// How long other hosts leave the changes to the leader, to keep such failures out of the audit log.
const HEAD_START: Duration = Duration::from_secs(1);

/// A kind of record that is deleted if the state does not list it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Prune {
    Keys,
    Users,
    Policies,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ApplyRequest {
    pub state: DeclaredState,
    #[serde(default)]
    pub prune: Vec<Prune>,
    /// Lists the changes without making them.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Applied {
    /// In the order in which they are made.
    pub changes: Vec<Change>,
    pub warnings: Vec<String>,
}

impl Admin {
    /// Makes the cluster match a state. A conflict changes nothing. If a change fails, the earlier ones stay.
    pub async fn apply(&self, origin: &Origin, request: ApplyRequest) -> Result<Applied, AdminError> {
        let meta = self.metadata();
        let checked = async {
            let plan = plan(&meta, &State::try_from(request.state)?, &request.prune).await?;
            for planned in plan.steps.iter().filter(|planned| planned.step.ends_console_access()) {
                refuse_lockout(origin, &planned.change.target)?;
            }
            Ok(plan)
        };
        let plan = match checked.await {
            Err(error) if !request.dry_run => {
                return Err(origin.record_refusal(&meta, "state.apply", error).await);
            }
            checked => checked?,
        };
        if !request.dry_run {
            let mut made = String::new();
            let result =
                carry_out(&meta, Some(self), origin, &plan.steps, |change| made += &format!("\n  {change}"))
                    .await;
            result.map_err(|error| AdminError::new(error.code(), format!("{error}{made}")))?;
        }
        Ok(Applied {
            changes: plan.steps.into_iter().map(|planned| planned.change).collect(),
            warnings: plan.warnings,
        })
    }
}

/// Makes the changes in order, and calls `done` after each. It stops when the caller of `admin` is revoked.
async fn carry_out(
    meta: &Meta,
    admin: Option<&Admin>,
    origin: &Origin,
    steps: &[Planned],
    mut done: impl FnMut(&Change),
) -> Result<(), AdminError> {
    for (made, Planned { change, step }) in steps.iter().enumerate() {
        let action = origin.action(&change.action).with("target", &change.target).with("apply", change);
        let make = async {
            if let Some(admin) = admin {
                admin.check_caller().await?;
            }
            step.make(meta, &change.target, &origin.actor).await
        };
        let result = meta.audited(action, make, |error| error.to_string()).await;
        if let Err(error) = result.unwrap_or_else(|error| Err(error.into())) {
            let text = format!("{change}: {error}. Changes made before this one: {made} of {}", steps.len());
            return Err(AdminError::new(error.code(), text));
        }
        done(change);
    }
    Ok(())
}

/// Applies the file of the key `apply`. A failure is logged, because the stored data must be served regardless.
pub async fn at_start(meta: &Meta, file: &StateFile, host: &str, is_leader: bool) {
    let origin = Origin { actor: format!("host:{host}"), source: file.path.display().to_string() };
    let report =
        |cause: &str| tracing::error!("{} is not applied: {}", file.path.display(), in_one_line(cause));
    let state = match &file.state {
        Ok(state) => state,
        Err(errors) => return report(&errors.join("; ")),
    };
    let attempt = async || {
        let mut planned = plan(meta, state, &[]).await?;
        if !planned.steps.is_empty() && !is_leader {
            tokio::time::sleep(HEAD_START).await;
            planned = plan(meta, state, &[]).await?;
        }
        planned.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        carry_out(meta, None, &origin, &planned.steps, |change| tracing::info!("applied: {change}")).await
    };
    for tried in 1..=TRIES_AT_START {
        match attempt().await {
            Ok(()) => return,
            Err(error) if tried == TRIES_AT_START => report(&error.to_string()),
            Err(_) => tokio::time::sleep(Duration::from_millis(rand::random_range(100..1000))).await,
        }
    }
}
