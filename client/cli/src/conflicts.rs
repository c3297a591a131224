//! `hf conflicts`: what two devices changed at once.

use crate::{
    args::ConflictsCommand,
    daemon::{Order, order},
    database::Database,
    home::Home,
    saying::say,
    syncing::inside,
};
use holdfast_client_engine::{
    error::{Result, plain},
    store::LISTED_MAX,
};

pub async fn run(home: &Home, command: Option<ConflictsCommand>) -> Result<()> {
    match command {
        None => list(home).await,
        Some(ConflictsCommand::Resolve { file, keep }) => {
            let (directory, path) = inside(home, &file)?;
            match order(home, &Order::Resolve { directory, path, keep: keep.into() }).await? {
                Some(_) => Ok(()),
                None => plain("no daemon runs: start it with \"hf daemon\""),
            }
        }
    }
}

async fn list(home: &Home) -> Result<()> {
    if Database::open(home)?.roots()?.iter().any(|root| root.paused) {
        return plain("conflicts are not known while syncing is paused: \"hf sync resume\"");
    }
    let Some(shown) = order(home, &Order::Conflicts).await? else {
        return plain("no daemon runs: start it with \"hf daemon\"");
    };
    for root in shown {
        if root.conflicts.len().max(root.copies.len()) >= LISTED_MAX as usize {
            eprintln!(
                "{} may have more than the first {LISTED_MAX}: others are listed as these go",
                root.directory
            );
        }
        for path in root.conflicts {
            say!("{}/{path}: kept apart until \"hf conflicts resolve\"", root.directory);
        }
        for path in root.copies {
            say!("{}/{path}: a copy", root.directory);
        }
    }
    Ok(())
}
