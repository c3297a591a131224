//! What commands ask of the daemon over its socket, and what it answers: a line of JSON each.

use super::{Daemon, Worker};
use crate::{
    home::Home,
    hub::{Found, Hub, Work},
};
use futures::future::join_all;
use holdfast_client_engine::{
    engine::{HELD, Keep},
    error::{Result, at, plain},
    question::{Question, QuestionKind},
    system::Names,
};
use holdfast_client_link::traffic;
use holdfast_client_platform::ipc::{self, Stream};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    ops::ControlFlow,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    time::timeout,
};

/// What a directory is doing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    pub space: String,
    pub directory: String,
    /// `USER@SERVER`, on a computer with several accounts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// synced, syncing, problems, paused, offline, stopped
    pub state: String,
    /// Why it is not synced, or may not be.
    pub reason: Option<String>,
    /// Somebody has to say whether so many files are to be deleted.
    #[serde(default)]
    pub asks: bool,
    /// The question, if `asks` is set. An older daemon leaves it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<Question>,
    /// Files that are not synced, and why; of very many, some.
    pub problems: BTreeMap<String, String>,
    /// The problems that wait for `hf conflicts resolve`. Read it with [`Shown::is_held`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub held: BTreeSet<String>,
    /// Folders that stay for their ignored files, which needs no action.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub notes: BTreeMap<String, String>,
    pub files: usize,
    /// Files, directories and links that are not synced yet, and bytes that have to come or go for them, at most.
    pub files_left: u64,
    pub bytes_left: u64,
    /// One of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_file: Option<String>,
    /// Bytes that the daemon has sent and received since it was started, for all directories.
    pub sent: u64,
    pub received: u64,
    /// Directories of the space that are not kept here.
    pub unselected: Vec<String>,
    /// Where that was asked for: files that both sides changed and somebody decides about, and conflicted copies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
    /// How often somebody asked for a look, and up to which of these it is answered.
    pub asked: u64,
    pub answered: u64,
}

impl Shown {
    /// Whether a file was changed on both sides and waits for `hf conflicts resolve`.
    pub fn is_held(&self, path: &str) -> bool {
        // An older daemon sends only the problem's text.
        self.held.contains(path) || self.problems.get(path).is_some_and(|why| why == HELD)
    }

    /// Whether the folder asks before it syncs with a different space of the same name.
    pub fn is_space_replaced(&self) -> bool {
        self.question.as_ref().is_some_and(|question| question.kind == QuestionKind::SpaceReplaced)
    }

    /// Whether the folder asks before it sends its changes.
    pub fn asks_before_sending(&self) -> bool {
        self.question.as_ref().is_some_and(|question| question.kind.is_about_sending())
    }

    pub(crate) fn set_question(&mut self, question: Option<&Question>) {
        (self.asks, self.question) = (question.is_some(), question.cloned());
    }
}

/// What is asked of a daemon.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Order {
    Status,
    /// Ends the daemon.
    Stop,
    /// Directories were added, removed, paused. It is answered when those are left alone that are not synced any more.
    Reload,
    /// Looks at everything now.
    Look,
    /// So much may be deleted; or nothing, and what is missing on one side comes back. Of the directory that asks, or one of
    /// them.
    Confirm {
        directory: Option<PathBuf>,
        undo: bool,
    },
    /// [`Shown`] with conflicts.
    Conflicts,
    /// Decides about a file that both sides changed.
    Resolve {
        directory: PathBuf,
        path: Names,
        keep: Keep,
    },
    /// Has a directory of the space be kept here, or not.
    Select {
        directory: PathBuf,
        path: Names,
        selected: bool,
    },
}

/// What the daemon says to an order.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Said {
    Shown(Vec<Shown>),
    Refused(String),
}

impl Daemon {
    /// Breaks if the daemon is to end.
    pub(super) async fn answer(&mut self, stream: Stream) -> Result<ControlFlow<()>> {
        let mut stream = BufReader::new(stream);
        let mut line = String::new();
        let read = timeout(Duration::from_secs(1), stream.read_line(&mut line)).await;
        if !matches!(read, Ok(Ok(_))) {
            return plain("no command was received");
        }
        let order: Order = serde_json::from_str(&line).or_else(|_| plain("the command is not valid"))?;
        match order {
            Order::Status => {}
            Order::Stop => {
                let _client_gone = say(&mut stream, &Said::Shown(Vec::new())).await;
                return Ok(ControlFlow::Break(()));
            }
            Order::Reload => {
                let ended = self.reload()?;
                crate::accounts::start_daemons(&self.home).await;
                tokio::spawn(async move {
                    ended.await;
                    say(&mut stream, &Said::Shown(Vec::new())).await
                });
                return Ok(ControlFlow::Continue(()));
            }
            Order::Look => self.workers.values().for_each(|worker| worker.hub.ask()),
            order @ (Order::Conflicts
            | Order::Confirm { .. }
            | Order::Resolve { .. }
            | Order::Select { .. }) => {
                // An engine may be busy with a pass for a while: meanwhile others are answered.
                let hubs = self.hubs(&order);
                tokio::spawn(async move { say(&mut stream, &have(hubs, &order).await).await });
                return Ok(ControlFlow::Continue(()));
            }
        }
        let show = |worker: &Worker| {
            let asked = worker.hub.asked.load(Ordering::Acquire);
            let (sent, received) = traffic();
            let mut shown = Shown { asked, sent, received, ..worker.shown.borrow().clone() };
            if shown.state == "synced" && worker.hub.is_dirty() {
                shown.state = "syncing".to_owned();
            }
            shown
        };
        let mut shown: Vec<Shown> = self.workers.values().map(show).collect();
        shown.sort_by(|a, b| a.directory.cmp(&b.directory));
        say(&mut stream, &Said::Shown(shown)).await.map(ControlFlow::Continue)
    }

    /// Whom an order is for.
    fn hubs(&self, order: &Order) -> Vec<(PathBuf, Arc<Hub>)> {
        let is_meant = |directory: &PathBuf, worker: &Worker| match order {
            Order::Conflicts => true,
            Order::Confirm { directory: wanted, .. } => {
                worker.shown.borrow().asks && wanted.as_ref().is_none_or(|wanted| wanted == directory)
            }
            Order::Resolve { directory: wanted, .. } | Order::Select { directory: wanted, .. } => {
                wanted == directory
            }
            Order::Status | Order::Stop | Order::Reload | Order::Look => false,
        };
        let meant =
            self.workers.iter().filter(|(directory, worker)| !worker.paused && is_meant(directory, worker));
        meant.map(|(directory, worker)| (directory.clone(), worker.hub.clone())).collect()
    }
}

async fn say(stream: &mut BufReader<Stream>, said: &Said) -> Result<()> {
    let text = serde_json::to_string(said).or_else(|error| plain(error.to_string()))?;
    stream.write_all(format!("{text}\n").as_bytes()).await.map_err(at("the daemon's socket"))
}

/// Has engines do what was ordered.
async fn have(hubs: Vec<(PathBuf, Arc<Hub>)>, order: &Order) -> Said {
    let refused = match (order, hubs.len()) {
        (Order::Confirm { .. }, 0) => Some("no folder is waiting for confirmation: see \"hf status\""),
        (Order::Confirm { .. }, 2..) => Some(crate::control::SEVERAL_ASK),
        (Order::Resolve { .. } | Order::Select { .. }, 0) => {
            Some("the folder is paused: run \"hf sync resume\" first")
        }
        _ => None,
    };
    if let Some(why) = refused {
        return Said::Refused(why.to_owned());
    }
    let each = hubs.iter().map(async |(directory, hub)| {
        let work = match order {
            Order::Resolve { path, keep, .. } => Work::Resolve(path.clone(), *keep),
            Order::Select { path, selected, .. } => Work::Select(path.clone(), *selected),
            Order::Confirm { undo, .. } => Work::Confirm { undo: *undo },
            Order::Conflicts | Order::Status | Order::Stop | Order::Reload | Order::Look => Work::Conflicts,
        };
        let directory = directory.display().to_string();
        match hub.have(work).await {
            Ok(Found { conflicts, copies }) => Ok(Shown { directory, conflicts, copies, ..Shown::default() }),
            Err(why) => Err(format!("{directory}: {why}")),
        }
    });
    let done: std::result::Result<_, _> = join_all(each).await.into_iter().collect();
    done.map_or_else(Said::Refused, Said::Shown)
}

/// Gives an order to the daemon; `None` where none runs.
///
/// # Errors
/// Where it does not answer, or refuses.
pub async fn order(home: &Home, order: &Order) -> Result<Option<Vec<Shown>>> {
    let stream = match ipc::connect(home.path()).await {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            return plain(
                "the daemon runs as another user or as administrator: run hf that way too, or restart the daemon",
            );
        }
        Err(_) => return Ok(None),
        Ok(stream) => stream,
    };
    let mut stream = BufReader::new(stream);
    let text = serde_json::to_string(order).or_else(|error| plain(error.to_string()))?;
    stream.write_all(format!("{text}\n").as_bytes()).await.map_err(at("the daemon's socket"))?;
    let mut line = String::new();
    stream.read_line(&mut line).await.map_err(at("the daemon's socket"))?;
    match serde_json::from_str(&line) {
        Ok(Said::Shown(shown)) => Ok(Some(shown)),
        Ok(Said::Refused(why)) => plain(why),
        Err(_) => plain(
            "the daemon did not answer. If hf was upgraded, restart the daemon or log in to this computer again",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn held_files_are_recognized_in_the_status_of_an_older_daemon() {
        let older = r#"{"space": "docs", "directory": "/d", "state": "problems", "reason": null, "asks": false,
            "problems": {"plan": "both sides changed it: \"hf conflicts resolve\"", "key": "it cannot be read"},
            "files": 2, "files_left": 0, "bytes_left": 0, "sent": 0, "received": 0, "unselected": [],
            "asked": 0, "answered": 0}"#;
        let older: Shown = serde_json::from_str(older).expect("it is a status");
        assert!(older.is_held("plan") && !older.is_held("key"));
        let current = Shown { held: ["plan".to_owned()].into(), ..Shown::default() };
        assert!(current.is_held("plan") && !current.is_held("key"));
    }
}
