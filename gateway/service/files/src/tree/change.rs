//! Changes to the tree of a space: new files, moves, deletions and properties. A batch applies whole or not at all.

use crate::{Operation, PendingEvents, Properties, Space, fail};
use holdfast_boxed::boxed;
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, Result,
    encryption::Encryption,
    write::{NewVersion, Writer},
};
use holdfast_meta_raft_machine::{
    command::{Changed, Command, Guarded, NewObject, Outcome, TreeChange, Within},
    records::{Extra, FILE},
};
use holdfast_meta_raft_server::MetaError;

/// One version of one file.
pub type VersionRef = (NodeId, VersionId);

/// A change that needs no new content. `node` and `on` say what the caller expects at the path; if another change came
/// first, the batch fails with [`ErrorKind::Conflict`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    MakeDirectory {
        path: Vec<u8>,
    },
    Move {
        node: NodeId,
        from: Vec<u8>,
        to: Vec<u8>,
    },
    /// Sets the executable bit and the link type. A file that has a modification time keeps it.
    SetProperties {
        path: Vec<u8>,
        on: VersionRef,
        properties: Properties,
    },
    SetFileTime {
        path: Vec<u8>,
        on: VersionRef,
        mtime_ns: i64,
    },
    SetDirectoryTime {
        node: NodeId,
        path: Vec<u8>,
        mtime_ns: i64,
    },
    RemoveFile {
        path: Vec<u8>,
        on: VersionRef,
    },
    /// Removes an empty directory.
    RemoveDirectory {
        node: NodeId,
        path: Vec<u8>,
    },
}

/// A new version of a file, whose content is stored already.
pub struct NewFile<'a> {
    pub path: &'a [u8],
    /// The current version, or `None` if the file must not exist yet.
    pub replaces: Option<VersionRef>,
    pub object: NewObject,
    pub properties: Properties,
    /// The key that the content is encrypted with.
    pub encryption: Option<&'a Encryption>,
    /// Documents that describe the stored content.
    pub extra: Extra,
}

impl Space {
    /// Authorizes and applies changes atomically.
    ///
    /// # Errors
    /// If the caller may not make one of them, or one conflicts with the current state.
    pub async fn apply(&self, changes: Vec<Change>) -> Result<Vec<Changed>> {
        let mut authorized = Vec::with_capacity(changes.len());
        for change in changes {
            authorized.push(self.authorize_change(change).await?);
        }
        self.commit(authorized).await
    }

    /// Applies authorized changes atomically.
    ///
    /// # Errors
    /// If one of them conflicts with the current state, or see [`batch`](Self::batch).
    pub async fn commit(&self, changes: Vec<TreeChange>) -> Result<Vec<Changed>> {
        self.run_batch(self.batch(changes.into_iter().map(Guarded::from).collect()).await?).await
    }

    /// Authorizes one change for a [`commit`](Self::commit) or a [`batch`](Self::batch).
    ///
    /// # Errors
    /// If the caller may not make it.
    #[boxed]
    pub async fn authorize_change(&self, change: Change) -> Result<TreeChange> {
        Ok(match change {
            Change::MakeDirectory { path } => {
                TreeChange::MakeDirectory { path: self.key_for(Operation::Write, &path)? }
            }
            Change::Move { node, from, to } => {
                let (from, to) = (self.checked_key(&from)?, self.checked_key(&to)?);
                self.may_move(&from, &to).await?;
                TreeChange::Move { node, from, to }
            }
            Change::SetProperties { path, on, properties } => {
                self.marked((self.key_for(Operation::Write, &path)?, on), properties).await?
            }
            Change::SetFileTime { path, on, mtime_ns } => {
                self.touched((self.key_for(Operation::Write, &path)?, on), mtime_ns).await?
            }
            Change::SetDirectoryTime { node, path, mtime_ns } => {
                refuse_root(&path)?;
                let path = self.key_for(Operation::Write, &path)?;
                TreeChange::TouchDirectory { node, path, mtime_ns }
            }
            Change::RemoveFile { path, on } => {
                TreeChange::RemoveFile { path: self.key_for(Operation::Delete, &path)?, on }
            }
            Change::RemoveDirectory { node, path } => {
                refuse_root(&path)?;
                if !path.ends_with(b"/") {
                    return fail(ErrorKind::Malformed, "the path of a folder must end with a slash");
                }
                let path = self.checked_key(&path)?;
                self.require_detach(&path)?;
                TreeChange::RemoveDirectory { node, path }
            }
        })
    }

    /// Authorizes a new version of a file for a [`commit`](Self::commit) or a [`batch`](Self::batch).
    ///
    /// # Errors
    /// If the caller may not write the file.
    pub async fn authorize_file(&self, file: NewFile<'_>) -> Result<TreeChange> {
        let NewFile { path, replaces, object, properties, encryption, mut extra } = file;
        let key = self.key_for(Operation::Write, path)?;
        extra.documents.extend(properties.to_document().map(|text| (FILE.to_owned(), text)));
        self.new_version(&key, replaces, object, encryption, extra).await
    }

    /// The condition that a new name lands in the directory `parent`, or in any existing one. Node 0 is the space's root.
    pub fn within(&self, parent: Option<NodeId>) -> Within {
        match parent {
            Some(NodeId(0)) if !self.base.is_empty() => Within::There,
            Some(node) => Within::Node(node),
            None => Within::There,
        }
    }

    /// The command that applies authorized changes atomically, for a front end that submits it together with new content.
    /// That front end must also call [`check_locks`](Self::check_locks).
    ///
    /// # Errors
    /// If the changes together would move deleted files out of the reach of a policy.
    pub async fn batch(&self, changes: Vec<Guarded>) -> Result<Command> {
        self.may_displace(&changes.iter().map(|guarded| &guarded.change).collect::<Vec<_>>()).await?;
        Ok(self.tree_command(changes))
    }

    pub(crate) fn tree_command(&self, changes: Vec<Guarded>) -> Command {
        let (bucket, owner) = (self.bucket.bucket.id, self.auth.writer());
        match self.actor() {
            Some(actor) => Command::ChangeTreeAs { bucket, owner, changes, actor },
            None => Command::ChangeTree { bucket, owner, changes },
        }
    }

    /// Runs a command, and logs `events` if it is applied.
    pub(crate) async fn run_logged(&self, events: PendingEvents, command: Command) -> Result<Outcome> {
        if let Err(error) = self.check_locks(&command).await {
            events.discard();
            return Err(error);
        }
        let outcome = self.gateway().engine.run(command).await.map_err(GatewayError::from);
        events.settle(&outcome);
        outcome
    }

    pub(crate) async fn run_batch(&self, command: Command) -> Result<Vec<Changed>> {
        self.run_batch_as(self.pending_events(&command), command).await
    }

    /// [`change_all`](Self::change_all) for changes that restore files or folders.
    pub(crate) async fn restore_changes(&self, changes: Vec<TreeChange>) -> Result<Vec<Changed>> {
        let command = self.tree_command(changes.into_iter().map(Guarded::from).collect());
        self.run_batch_as(self.pending_events(&command).restoring(), command).await
    }

    async fn run_batch_as(&self, events: PendingEvents, command: Command) -> Result<Vec<Changed>> {
        let Outcome::Changed(changed) = self.run_logged(events, command).await? else {
            return Err(MetaError::Unreachable("unexpected response to a file change".to_owned()).into());
        };
        Ok(changed)
    }

    /// Applies changes that the caller has checked completely.
    pub(crate) async fn change_all(&self, changes: Vec<TreeChange>) -> Result<Vec<Changed>> {
        self.run_batch(self.tree_command(changes.into_iter().map(Guarded::from).collect())).await
    }

    pub(crate) async fn new_version(
        &self,
        key: &[u8],
        replaces: Option<VersionRef>,
        object: NewObject,
        encryption: Option<&Encryption>,
        extra: Extra,
    ) -> Result<TreeChange> {
        let new = NewVersion {
            bucket: &self.bucket,
            key,
            writer: Writer::Client { auth: &self.auth, operation: "Put", request_ids: None },
            extra: Extra { owner: self.auth.writer(), ..extra },
            encryption,
            replica: None,
        };
        Ok(self.gateway().prepare_version(new).await?.tree_change(replaces, object))
    }

    /// The key of `path`, if the caller may perform `action` on it.
    fn key_for(&self, operation: Operation, path: &[u8]) -> Result<Vec<u8>> {
        let key = self.checked_key(path)?;
        self.require(operation, Some(&key))?;
        Ok(key)
    }

    /// Refuses to move what the caller may not take from where it is and write to where it goes: of a directory, all that
    /// is, or might be, in it.
    pub(crate) async fn may_move(&self, from: &[u8], to: &[u8]) -> Result<()> {
        self.may_move_key(from, to)?;
        if from.ends_with(b"/") {
            return Ok(());
        }
        match self.version(&self.to_path(from.to_vec()), None).await {
            // Another change of the commit brings it there, which was judged as well.
            Err(missing) if missing.kind() == ErrorKind::NotFound => Ok(()),
            other => other.map(drop),
        }
    }

    /// The part of [`may_move`](Self::may_move) that does not depend on a file's tags or owner.
    pub(crate) fn may_move_key(&self, from: &[u8], to: &[u8]) -> Result<()> {
        self.require_detach(from)?;
        self.require(Operation::Write, Some(to))?;
        // It is read by another name, then.
        self.require(Operation::Read, Some(from))?;
        for on_history in [Operation::ReadVersion, Operation::Purge] {
            if self.is_allowed(on_history, Some(to)) {
                self.require(on_history, Some(from))?;
            }
        }
        if from.ends_with(b"/") && [from, to].into_iter().any(|path| self.policies_vary_under(path)) {
            let text = "access policies differ within this folder, so it cannot be moved as a whole: move \
                 its files one by one";
            return fail(ErrorKind::Invalid, text);
        }
        Ok(())
    }
}

fn refuse_root(path: &[u8]) -> Result<()> {
    if path.is_empty() {
        fail(ErrorKind::Denied, "the top folder of a space cannot be changed or deleted")
    } else {
        Ok(())
    }
}
