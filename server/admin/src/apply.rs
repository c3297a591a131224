//! Makes the cluster match a state file: computes the changes, then makes each as an entry of the audit log.

mod change;
mod declared;
mod iam;
mod plan;

pub use change::Change;
pub use declared::DeclaredState;

use crate::{
    Admin, AdminError, Code, audit::Origin, error::fail, people::refuse_lockout, settings::s3::S3Route,
};
use holdfast_core::text::in_one_line;
use holdfast_gateway_server::LocalS3;
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::state::{State, StateFile};
use plan::{Planned, plan};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};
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
            let plan = plan(&meta, &State::try_from(request.state)?, &request.prune, None).await?;
            if !plan.conflicts.is_empty() {
                return fail(
                    Code::StateConflict,
                    format!("the file cannot be applied:\n  {}", plan.conflicts.join("\n  ")),
                );
            }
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
            let result = carry_out(&meta, Some(self), self.s3_route(), origin, &plan.steps, |change| {
                made += &format!("\n  {change}")
            })
            .await;
            result.map_err(|(at, error)| {
                let text =
                    format!("{error}. Changes made before this one: {at} of {}{made}", plan.steps.len());
                AdminError::new(error.code(), text)
            })?;
        }
        Ok(Applied {
            changes: plan.steps.into_iter().map(|planned| planned.change).collect(),
            warnings: [plan.warnings, plan.revoked].concat(),
        })
    }
}

/// Makes the changes in order, and calls `done` after each. It stops when the caller of `admin` is revoked.
///
/// # Errors
/// With the index of the step that failed.
async fn carry_out(
    meta: &Meta,
    admin: Option<&Admin>,
    s3: S3Route<'_>,
    origin: &Origin,
    steps: &[Planned],
    mut done: impl FnMut(&Change),
) -> Result<(), (usize, AdminError)> {
    for (at, Planned { change, step, .. }) in steps.iter().enumerate() {
        let action = origin.action(&change.action).with("target", &change.target).with("apply", change);
        let make = async {
            if let Some(admin) = admin {
                admin.check_caller().await?;
            }
            step.make(meta, s3, &change.target, &origin.actor).await
        };
        let result = meta.audited(action, make, |error| error.to_string()).await;
        if let Err(error) = result.unwrap_or_else(|error| Err(error.into())) {
            return Err((at, AdminError::new(error.code(), format!("{change}: {error}"))));
        }
        done(change);
    }
    Ok(())
}

/// Applies the file of the key `apply`, without the entries that are wrong. Returns what was left out, and logs it. That is
/// no error, because the stored data must be served regardless.
pub async fn at_start(
    meta: &Meta,
    s3: &LocalS3,
    file: &StateFile,
    host: &str,
    is_leader: bool,
) -> Vec<String> {
    let path = file.path.display().to_string();
    let origin = Origin { actor: format!("host:{host}"), source: path.clone() };
    // An error comes with its entry, unless the cluster is at fault.
    let attempt = async |failed: &BTreeMap<String, String>| {
        let mut planned = plan(meta, &file.state, &[], Some(failed)).await.map_err(|error| (None, error))?;
        if !planned.steps.is_empty() && !is_leader && failed.is_empty() {
            tokio::time::sleep(HEAD_START).await;
            planned = plan(meta, &file.state, &[], Some(failed)).await.map_err(|error| (None, error))?;
        }
        let made = carry_out(meta, None, S3Route::Local(Some(s3)), &origin, &planned.steps, |change| {
            tracing::info!("applied: {change}")
        });
        made.await.map_err(|(at, error)| {
            ((error.code() != Code::Unavailable).then(|| planned.steps[at].entry.clone()), error)
        })?;
        planned.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        Ok([planned.conflicts, planned.revoked].concat())
    };
    let (mut failed, mut last_entry, mut tries) = (BTreeMap::new(), None, 0);
    let left_out = loop {
        tries += 1;
        match attempt(&failed).await {
            Ok(left_out) => break left_out,
            // The first failure may be a race with another host.
            Err((Some(entry), error)) if last_entry.as_ref() == Some(&entry) => {
                failed.insert(entry, error.to_string());
                (last_entry, tries) = (None, 0);
            }
            Err((_, error)) if tries == TRIES_AT_START => break vec![error.to_string()],
            Err((entry, _)) => {
                last_entry = entry;
                tokio::time::sleep(Duration::from_millis(rand::random_range(100..1000))).await;
            }
        }
    };
    let describe = |cause: &String| format!("a part of {path} is not applied: {}", in_one_line(cause));
    let problems = Vec::from_iter(file.errors.iter().chain(&left_out).map(describe));
    problems.iter().for_each(|problem| tracing::error!("{problem}"));
    problems
}
