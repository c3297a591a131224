//! Commits the changes of a space, and deals with the server's refusals.

use super::{BATCH_MAX, prepare::Prepared, progress::shown_path};
use crate::{
    content::FileVersion,
    follow,
    store::{Action, Kind, Plan, Planning, Space, Step, change, clock_ms},
    tree::{Tree, block},
};
use holdfast_client_engine::{
    error::{Error, Result},
    server::{FolderKind, Server},
};
use holdfast_proto::{
    LinkError,
    sync::{NameChange, Outcome, failure::Code, name_change::Change},
};
use std::collections::HashMap;
use time::OffsetDateTime;

/// Chunks and segments that the files of one commit name, unless one file has more.
const REFERENCES_MAX: usize = 30_000;

/// How often in a row a change may fail for a reason that should pass, before that counts as a refusal.
const ATTEMPTS_MAX: u32 = 6;

/// The bounds of the pause of an entry that waits for another. It grows with the age of the change.
const WAIT_MS: (i64, i64) = (50, 5000);

#[derive(Default)]
pub struct Committer {
    /// A refusal does not say which change caused it, so commits shrink until one change is left.
    steps_max: HashMap<u64, usize>,
}

impl Committer {
    /// Commits the changes of these entries, as far as possible. Returns whether another commit should follow at once.
    pub async fn commit(
        &mut self,
        tree: &Tree,
        space: u64,
        ids: &[i64],
        prepared: &mut HashMap<i64, Prepared>,
    ) -> Result<bool> {
        // This also notices if the space's name now leads to another bucket.
        tree.while_online(follow::catch_up(tree, space)).await?;
        hold_replaced_folders(tree, space, ids).await?;
        let label = label(tree).await?;
        let mut commits = tree.commits.write().await;
        let Some(space) = tree.store.read(|store| store.space(space))? else {
            prepared.retain(|_, prepared| prepared.space != space);
            return Ok(false);
        };
        let steps_max = self.steps_max.get(&space.id).copied().unwrap_or(BATCH_MAX);
        let mut steps = plan(tree, &space, ids, prepared, (&label, steps_max))?;
        let planned = steps.len();
        let changes = with_chunks(&steps, prepared);
        steps.truncate(changes.len());
        if steps.is_empty() {
            tree.uploads.announce_progress();
            return Ok(false);
        }
        // What is sent must be recognizable after a power failure.
        block(|| tree.store.sync())?;
        *commits += 1;
        let outcomes = match tree.while_online(tree.api.commit(&space.remote, changes)).await {
            Ok(outcomes) => outcomes,
            Err(error) => {
                if !error.is_passing() && error.code().is_some() {
                    tree.store.write(|store| store.record_refusal(&steps))?;
                }
                drop(commits);
                tracing::debug!(%error, changes = steps.len(), "a commit failed");
                return self
                    .handle_failure(tree, &space, &steps, error, prepared, &label)
                    .await
                    .map(|()| true);
            }
        };
        tree.check_life().await?;
        let is_recorded = tree.store.write(|store| {
            if store.same_generation(&space)?.is_none() {
                return Ok(false);
            }
            steps
                .iter()
                .zip(&outcomes)
                .try_for_each(|(step, outcome)| store.record(space.id, step, outcome))?;
            Ok(true)
        })?;
        drop(commits);
        if is_recorded {
            self.steps_max.insert(space.id, (steps_max * 2).min(BATCH_MAX));
            finish(tree, space.id, &steps, &outcomes, prepared).await?;
        }
        Ok(planned > steps.len()
            || planned == steps_max
            || prepared.values().any(|file| file.space == space.id))
    }

    async fn handle_failure(
        &mut self,
        tree: &Tree,
        space: &Space,
        steps: &[Step],
        error: Error,
        prepared: &mut HashMap<i64, Prepared>,
        label: &str,
    ) -> Result<()> {
        let Error::Link(LinkError::Refused(failure)) = &error else {
            // The next gateway may not have the chunks, and the files may be on the server already.
            prepare_again(tree, steps, prepared)?;
            return Err(error);
        };
        let step = steps.get(failure.at as usize).unwrap_or(&steps[0]);
        match failure.code() {
            Code::Busy | Code::NotSignedIn => return Err(error),
            Code::Internal if tree.uploads.count_attempt(step.id) < ATTEMPTS_MAX => return Err(error),
            Code::ChunksGone if tree.uploads.count_attempt(step.id) < ATTEMPTS_MAX => {
                return prepare_again(tree, steps, prepared);
            }
            Code::Overtaken => {
                let attempt = tree.uploads.count_attempt(step.id);
                if attempt < ATTEMPTS_MAX {
                    // The journal explains it, unless a listing is outdated.
                    return if attempt > 1 { list_again(tree, step.id).await } else { Ok(()) };
                }
            }
            Code::Internal
            | Code::ChunksGone
            | Code::Malformed
            | Code::Denied
            | Code::NotFound
            | Code::Exists
            | Code::Quota
            | Code::Full
            | Code::Invalid => {
                if steps.len() > 1 {
                    self.steps_max.insert(space.id, steps.len() / 2);
                    return Ok(());
                }
            }
        }
        refuse_step(tree, step, &error, prepared, label)
    }
}

/// Keeps the work in a folder that the server has deleted out of a new, shared folder of the same name.
async fn hold_replaced_folders(tree: &Tree, space: u64, ids: &[i64]) -> Result<()> {
    let (space, folders) =
        tree.store.read(|store| Ok((store.space(space)?, store.deleted_folders_around(ids)?)))?;
    let Some(space) = space.filter(|_| !folders.is_empty()) else { return Ok(()) };
    let paths = folders.iter().map(|(_, path)| path.clone()).collect();
    let shared = tree.while_online(tree.api.find_folders(&space.remote, paths, FolderKind::Shared)).await?;
    for ((id, path), _) in folders.iter().zip(shared).filter(|(_, is_shared)| *is_shared) {
        let text = format!(
            "{} was deleted on the server, and a new shared folder has its name: move your files to another folder",
            String::from_utf8_lossy(path)
        );
        tree.uploads.fail(*id, &Error::Plain(text));
    }
    Ok(())
}

/// The author and the date for the names of conflicted copies.
async fn label(tree: &Tree) -> Result<String> {
    let now_ms = tree.while_online(tree.api.now_ms()).await?;
    let now =
        OffsetDateTime::from_unix_timestamp((now_ms / 1000) as i64).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    Ok(format!("{}, {}", tree.api.copy_author(), now.date()))
}

/// Plans a commit, and puts off the entries that must wait.
fn plan(
    tree: &Tree,
    space: &Space,
    ids: &[i64],
    prepared: &mut HashMap<i64, Prepared>,
    (label, steps_max): (&str, usize),
) -> Result<Vec<Step>> {
    let snapshots = prepared.iter().map(|(id, prepared)| (*id, prepared.snapshot)).collect();
    let refused = tree.uploads.refused();
    let planning = Planning {
        space,
        snapshots: &snapshots,
        refused: &refused,
        label,
        steps_max,
        hurried_ns: tree.uploads.hurried_ns(),
    };
    let mut obsolete = Vec::new();
    let steps = tree.store.write(|store| {
        let Plan { steps, waiting } = store.plan(&planning, ids)?;
        for (id, cause) in waiting {
            let Some(entry) = store.entry(id)? else { continue };
            let now = clock_ms();
            let retry_ms = match cause {
                Some(cause) if cause != id => tree.uploads.fail_with(id, cause),
                Some(_) | None => tree.uploads.retry_time(id),
            };
            store.set_due(
                id,
                retry_ms.unwrap_or(now + ((now - entry.since_ms) / 8).clamp(WAIT_MS.0, WAIT_MS.1)),
            )?;
            obsolete.push(id);
        }
        for (id, file) in prepared.iter() {
            let is_wanted =
                store.by_inode(file.snapshot.inode)?.is_some_and(|entry| entry.has(change::CONTENT));
            obsolete.extend((!is_wanted).then_some(*id));
        }
        Ok(steps)
    })?;
    for id in obsolete.into_iter().filter(|id| steps.iter().all(|step| step.id != *id)) {
        prepared.remove(&id);
    }
    Ok(steps)
}

/// The changes of the first steps that fit into a commit.
fn with_chunks(steps: &[Step], prepared: &HashMap<i64, Prepared>) -> Vec<NameChange> {
    let (mut changes, mut references) = (Vec::new(), 0);
    for step in steps {
        let mut change = step.change.clone();
        if let Some(Change::Put(put)) = &mut change.change {
            let Some(file) = prepared.get(&step.id) else { break };
            let count = file.put.chunks.len() + file.put.segments.len();
            if references > 0 && references + count > REFERENCES_MAX {
                break;
            }
            references += count;
            (put.chunks, put.segments) = (file.put.chunks.clone(), file.put.segments.clone());
        }
        changes.push(change);
    }
    changes
}

/// Switches the drafts of a recorded commit to their new versions.
async fn finish(
    tree: &Tree,
    space_id: u64,
    steps: &[Step],
    outcomes: &[Outcome],
    prepared: &mut HashMap<i64, Prepared>,
) -> Result<()> {
    for (step, outcome) in steps.iter().zip(outcomes) {
        tree.uploads.succeed(step.id);
        if let Action::Write(snapshot) = step.action
            && let Some(Prepared { chunks, draft, .. }) = prepared.remove(&step.id)
        {
            let version = outcome.version.unwrap_or_default();
            let file = FileVersion { space_id, node: outcome.node, version, bytes: snapshot.bytes };
            tree.contents.add_manifest(file, chunks).await;
            draft.finish_upload(&tree.drafts, file, snapshot.layer).await?;
        }
    }
    tree.pins.wake();
    tree.uploads.announce_progress();
    Ok(())
}

fn prepare_again(tree: &Tree, steps: &[Step], prepared: &mut HashMap<i64, Prepared>) -> Result<()> {
    tree.store.write(|store| steps.iter().try_for_each(|step| store.set_due(step.id, 0)))?;
    for step in steps {
        prepared.remove(&step.id);
    }
    Ok(())
}

/// Lists the folders that an entry's change depends on, from the root down.
pub async fn list_again(tree: &Tree, id: i64) -> Result<()> {
    let (mut folders, shown) =
        tree.store.read(|store| Ok((store.server_ancestry(id)?, store.ancestry(id)?)))?;
    folders.extend(shown);
    folders.retain(|folder| folder.kind == Kind::Folder && folder.server.is_some());
    tree.store.write(|store| folders.iter().try_for_each(|folder| store.distrust_listing(folder.id)))?;
    for folder in folders.iter().rev() {
        if let Some(folder) = tree.store.read(|store| store.entry(folder.id))?
            && let Err(error) = tree.ensure_listed(&folder).await
        {
            if error.is_passing() {
                return Err(error);
            }
            tracing::debug!(%error, "cannot list a folder again");
        }
    }
    Ok(())
}

/// New content and folders stay, and are tried again later. Other changes are undone.
fn refuse_step(
    tree: &Tree,
    step: &Step,
    error: &Error,
    prepared: &mut HashMap<i64, Prepared>,
    label: &str,
) -> Result<()> {
    let (undone, what) = match step.action {
        Action::Write(_) | Action::MakeFolder => (0, ""),
        Action::Move => (change::PLACE, "renaming"),
        Action::Remove => (!0, "deleting"),
        Action::Describe | Action::Touch => (change::EXECUTABLE | change::TIME, "changing the attributes of"),
    };
    if undone == 0 {
        // Dropping a draft takes a lock that comes before the store's.
        prepared.remove(&step.id);
    }
    tree.store.write(|store| {
        let Some(entry) = store.entry(step.id)? else { return Ok(()) };
        if undone != 0 {
            let path = shown_path(store, entry.id)?;
            store.revert(&entry, undone)?;
            // A program that waits in `fsync` learns of it.
            tree.uploads.fail(entry.id, error);
            tree.uploads.lift_delay(entry.id);
            let why = match (step.action, error.code()) {
                (Action::Remove, Some(Code::Overtaken)) if entry.kind == Kind::Folder => {
                    "it holds names that the mount cannot show".to_owned()
                }
                (_, _) => error.to_string(),
            };
            tree.uploads.report(format!("{what} {path} was undone: {why}"));
            Ok(())
        } else if error.locked_by().is_some() && entry.server.is_some() && !entry.is_deleted() {
            store.keep_as_copy(&entry, label)?;
            store.set_due(entry.id, 0)
        } else if error.code() == Some(Code::Quota) && store.rename_instead_of_copy(entry.id)? {
            Ok(())
        } else {
            store.set_due(entry.id, tree.uploads.fail(entry.id, error))
        }
    })
}
