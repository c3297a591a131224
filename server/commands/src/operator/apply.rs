//! `holdfast apply`.

use super::{Connection, show::say};
use crate::args::ApplyArgs;
use holdfast_server_admin::apply::{Applied, ApplyRequest};
use holdfast_server_config::state::State;
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::json;

impl Connection {
    /// # Errors
    /// If the cluster cannot be reached, or a change cannot be made.
    pub async fn apply(&self, args: &ApplyArgs, state: State) -> Result<(), SystemError> {
        let prune = args.prune.iter().map(|kind| (*kind).into()).collect();
        let request = ApplyRequest { state: state.into(), prune, dry_run: args.dry_run };
        let Applied { changes, warnings } = self.client.send(Method::POST, "/v1/apply", &request).await?;
        warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        if self.json {
            say(json!({ "dry_run": args.dry_run, "changes": changes }));
            return Ok(());
        }
        changes.iter().for_each(say);
        match changes.len() {
            0 => say("Nothing to change."),
            count if args.dry_run => say(format!("Dry run. Changes to make: {count}")),
            count => say(format!("Changes made: {count}")),
        }
        Ok(())
    }
}
