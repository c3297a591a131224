//! `holdfast apply`.

use super::{audit, meta_of, show::say};
use crate::args::ApplyArgs;
use holdfast_server_admin::{apply, system::SystemError};
use holdfast_server_config::state::State;
use serde_json::json;
use std::{io::Write, path::Path};

/// # Errors
/// If the cluster cannot be reached, or a change cannot be made.
pub async fn run(dir: &Path, json: bool, args: &ApplyArgs, state: &State) -> Result<(), SystemError> {
    let meta = meta_of(dir).await?;
    let changes =
        apply::plan(&meta, state, &Vec::from_iter(args.prune.iter().map(|kind| (*kind).into()))).await?;
    // Not `say`, which ends the process if the reader has gone.
    let show = |change: &apply::Change| {
        if !json {
            let _unread = writeln!(std::io::stdout(), "{change}");
        }
    };
    match args.dry_run {
        true => changes.iter().for_each(show),
        false => apply::carry_out(&meta, &audit::origin(), &changes, show).await?,
    }
    match changes.len() {
        _ if json => say(json!({ "dry_run": args.dry_run, "changes": changes })),
        0 => say("Nothing to change."),
        count if args.dry_run => say(format!("Dry run. Changes to make: {count}")),
        count => say(format!("Changes made: {count}")),
    }
    Ok(())
}
