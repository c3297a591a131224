//! The engine's in-memory state, grouped by purpose. None of it outlasts a restart.

use super::vain::Vain;
use crate::{question::Question, system::Names};
use holdfast_client_sync::Id;
use std::collections::{BTreeMap, BTreeSet};

/// The progress of the current pass.
#[derive(Default)]
pub(super) struct Pass {
    /// Nodes that wait for their large files.
    pub late: BTreeSet<Id>,
    /// The pass has changed something on either side.
    pub has_changed: bool,
    /// One of those changes may have freed a name.
    pub has_freed: bool,
    /// When the scan ended, and how long the pass had taken until then.
    pub began_ns: i64,
    pub looked_ns: u64,
    /// How long it took to count the pending nodes.
    pub counted_ns: u64,
    /// A file is on its way that shows how fast the line is.
    pub is_probing: bool,
    /// Changes are being made, so an interruption needs recovery.
    pub is_under_way: bool,
}

/// What earlier attempts have shown, so that the next one waits or takes another way.
#[derive(Default)]
pub(super) struct RetryState {
    /// The server lacked chunks of a base version, so commits list all chunks of their files.
    pub whole: bool,
    /// Files that are being written, and since when the engine has waited for them.
    pub written: BTreeMap<Id, i64>,
    /// Local and remote contents of equal length that were compared and differ.
    pub others: BTreeSet<([u8; 32], [u8; 32])>,
    /// Failed transfers, with their backoff.
    pub vain: Vain,
    /// Consecutive scans that were discarded.
    pub taken_back: u32,
    /// Directories that could not be created. Nothing is downloaded for them.
    pub unmade: BTreeSet<Id>,
    /// Files that the disk refused to replace. They are removed first, because each failed exchange costs a pass.
    pub unreplaced: BTreeSet<Id>,
    /// Conflicted copies of git references whose rename was tried, each with its new path.
    pub renamed_git_copies: BTreeSet<(Names, Option<Names>)>,
}

/// The questions that hold back deletions, and their answers.
#[derive(Default)]
pub(super) struct DeleteGuard {
    /// The user has allowed the pending deletions.
    pub confirmed: bool,
    /// The question about a mass deletion that waits for an answer.
    pub question: Option<Question>,
    /// The last question was whether to send the local changes.
    pub asks_about_access: bool,
    /// The user has allowed those changes to be sent.
    pub may_send: bool,
    /// Directories that are gone on one side, and that need no question or were confirmed by the user.
    pub cleared: BTreeSet<Id>,
}
