//! Describes reads and changes for the file log.

use crate::{Files, Space, VersionRef, link::name_of};
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::{BucketView, ErrorKind, GatewayError, Result};
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_meta_raft_machine::{
    command::{Command, MoveStep, TreeChange},
    records::{Extra, FileAction, FileEvent, FileOrigin, Version, Via},
};
use std::sync::Arc;

/// Logs the events of one caller in one bucket.
pub(crate) struct Recorder {
    pub(crate) files: Files,
    pub(crate) bucket: Arc<BucketView>,
    origin: FileOrigin,
}

pub(crate) fn event(action: FileAction, key: &[u8]) -> FileEvent {
    FileEvent { time_ms: unix_ms(), action, key: key.to_vec(), to: None, confirmed: true }
}

impl Recorder {
    /// For a visitor of the link `id`.
    pub(crate) fn of_link(
        files: &Files,
        bucket: &Arc<BucketView>,
        creator: &str,
        id: &[u8; 32],
        peer: Peer,
    ) -> Self {
        Self::new(files, bucket, creator, peer, (Via::Link, name_of(id), String::new()))
    }

    fn new(
        files: &Files,
        bucket: &Arc<BucketView>,
        user: &str,
        peer: Peer,
        (via, credential, credential_name): (Via, String, String),
    ) -> Self {
        let origin = FileOrigin {
            user: user.to_owned(),
            via,
            credential,
            credential_name,
            source: peer.address.ip().to_canonical().to_string(),
            bucket: bucket.bucket.name.clone(),
        };
        Self { files: files.clone(), bucket: bucket.clone(), origin }
    }

    /// Logs a read or a copy of a version. Repetitions make one entry.
    pub(crate) fn read(&self, action: FileAction, key: &[u8], version: VersionId) {
        self.files.0.log.push_read(&self.bucket, &self.origin, event(action, key), version.0);
    }

    pub(crate) fn record(&self, events: Vec<FileEvent>) {
        if !events.is_empty() {
            self.files.0.log.push(&self.bucket, &self.origin, events);
        }
    }

    pub(crate) fn pending(self, events: Vec<FileEvent>) -> PendingEvents {
        PendingEvents { recorder: self, events }
    }
}

/// The log entries of a change that is being submitted. If this is dropped, they are logged as unconfirmed, so a client
/// cannot avoid the log by disconnecting.
#[must_use]
pub struct PendingEvents {
    recorder: Recorder,
    events: Vec<FileEvent>,
}

impl PendingEvents {
    /// The change was applied.
    pub fn confirm(mut self) {
        self.recorder.record(std::mem::take(&mut self.events));
    }

    /// The change was refused.
    pub fn discard(mut self) {
        self.events.clear();
    }

    /// Confirms or discards the entries, unless `result` leaves open whether the change was applied.
    pub(crate) fn settle<T>(self, result: &Result<T>) {
        match result.as_ref().err().map(GatewayError::kind) {
            None => self.confirm(),
            Some(ErrorKind::Busy | ErrorKind::Internal) => drop(self),
            Some(_) => self.discard(),
        }
    }

    /// Logs the writes as restores.
    pub(crate) fn restoring(mut self) -> Self {
        for event in self.events.iter_mut().filter(|event| event.action == FileAction::Write) {
            event.action = FileAction::Restore;
        }
        self
    }
}

impl Drop for PendingEvents {
    fn drop(&mut self) {
        let unconfirmed = self.events.drain(..).map(|event| FileEvent { confirmed: false, ..event });
        self.recorder.record(unconfirmed.collect());
    }
}

/// Changes of times and other properties are not logged.
fn event_of(change: &TreeChange) -> Option<FileEvent> {
    match change {
        TreeChange::MakeDirectory { path } | TreeChange::Put { path, .. } => {
            Some(event(FileAction::Write, path))
        }
        TreeChange::Move { from, to, .. } => {
            Some(FileEvent { to: Some(to.clone()), ..event(FileAction::Move, from) })
        }
        TreeChange::RemoveFile { path, .. }
        | TreeChange::RemoveDirectory { path, .. }
        | TreeChange::Discard { path, .. } => Some(event(FileAction::Delete, path)),
        TreeChange::Undelete { path, .. } | TreeChange::RestoreDirectory { path, .. } => {
            Some(event(FileAction::Restore, path))
        }
        TreeChange::PurgeDirectory { path, .. } => Some(event(FileAction::Purge, path)),
        TreeChange::Transfer { path, step } => match step {
            MoveStep::Copy(moved) => (moved.depth == 0).then(|| event(FileAction::Write, path)),
            MoveStep::Withdraw { .. } => Some(event(FileAction::Purge, path)),
            MoveStep::Forward { .. } => None,
        },
        TreeChange::Describe { .. }
        | TreeChange::Redescribe { .. }
        | TreeChange::TouchDirectory { .. }
        | TreeChange::SetAsideDirectory { .. } => None,
    }
}

impl Space {
    pub(crate) fn recorder(&self) -> Recorder {
        let (user, peer) = (&self.caller.user, self.caller.peer);
        if let Some(link) = &self.link {
            return Recorder::of_link(&self.files, &self.bucket, user, &link.id, peer);
        }
        let (via, id) = (self.caller.via, self.caller.device.clone().unwrap_or_default());
        Recorder::new(&self.files, &self.bucket, user, peer, (via, id, self.auth.author().device))
    }

    /// The log entries for a command of [`batch`](Self::batch). Call it before the command is submitted.
    pub fn pending_events(&self, command: &Command) -> PendingEvents {
        let mut events = Vec::new();
        if let Command::ChangeTree { changes, .. } | Command::ChangeTreeAs { changes, .. } = command {
            events.extend(changes.iter().filter_map(|guarded| event_of(&guarded.change)));
        }
        self.recorder().pending(events)
    }

    /// The log entry for one change that is about to be submitted.
    pub(crate) fn pending_event(&self, action: FileAction, key: &[u8]) -> PendingEvents {
        self.recorder().pending(vec![event(action, key)])
    }

    /// [`version`](Self::version) for a front end that reads the content by itself. It is logged as a read.
    ///
    /// # Errors
    /// If the version does not exist, or the caller may not read it.
    pub async fn version_to_read(&self, path: &[u8], of: Option<VersionRef>) -> Result<(Version, Extra)> {
        let found = self.version(path, of).await?;
        self.recorder().read(FileAction::Read, &self.to_key(path), found.0.id);
        Ok(found)
    }

    /// Logs a read of a file that is still being uploaded, and so has no version.
    pub fn log_early_read(&self, path: &[u8]) {
        self.recorder().read(FileAction::Read, &self.to_key(path), VersionId(0));
    }
}
