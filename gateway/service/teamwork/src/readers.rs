//! Decides who can read a file, and names people.

use futures::future::try_join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::{Caller, ErrorKind, Files, Result};
use holdfast_gateway_identity::{Identities, discovery::Discovery, shown};

/// Files or users that one request looks up at once.
pub(crate) const LOOKUPS_AT_ONCE: usize = 16;

/// A user or a group, with the name to show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Named {
    /// A login, or `group:NAME`.
    pub subject: String,
    pub display_name: String,
}

impl Named {
    pub fn new(identities: &Identities, subject: &str) -> Self {
        let subject = shown(subject);
        Self { subject: identities.shown_login(subject), display_name: identities.display_name(subject) }
    }
}

/// Whether the discovery setting lets `user` find `other`. `by_login` says that `user` has typed the complete login.
pub(crate) fn may_find(identities: &Identities, user: &str, other: &str, by_login: bool) -> bool {
    match Discovery::of_cluster(&identities.records) {
        _ if identities.is_guest(user) => false,
        Discovery::Everyone => true,
        Discovery::Groups => {
            identities.groups_of(user).any(|own| identities.groups_of(other).any(|group| group == own))
        }
        Discovery::Exact => by_login,
    }
}

/// `None` if the item is gone or refused. A failure of the server stays an error.
pub(crate) fn if_reachable<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error)
            if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Denied | ErrorKind::Conflict) =>
        {
            Ok(None)
        }
        other => other.map(Some),
    }
}

#[boxed]
async fn require_reader(files: &Files, reader: &Caller, node: NodeId) -> Result<()> {
    let found = files.locate(reader, node).await?;
    files.open(reader, &found.space).await?.version(&found.path, None).await.map(drop)
}

async fn can_read(files: &Files, reader: Caller, node: NodeId) -> Result<bool> {
    match require_reader(files, &reader, node).await {
        Err(error) if error.kind() == ErrorKind::Unauthenticated => Ok(false),
        other => Ok(if_reachable(other)?.is_some()),
    }
}

/// The users who can read the file now. Policies that test the network address see that of `caller`.
pub(crate) async fn readers_among(
    files: &Files,
    caller: &Caller,
    node: NodeId,
    users: &[String],
) -> Result<Vec<String>> {
    let mut readers = Vec::new();
    for some in users.chunks(LOOKUPS_AT_ONCE) {
        let mut checks = Vec::new();
        for user in some {
            checks.push(can_read(files, Caller { user: user.clone(), device: None, ..caller.clone() }, node));
        }
        let answers = try_join_all(checks).await?;
        readers.extend(some.iter().zip(answers).filter(|(_, reads)| *reads).map(|(user, _)| user.clone()));
    }
    Ok(readers)
}
