//! Records which metadata commands the simulators reach.

use holdfast_core::kv::{KvError, MemStore};
use holdfast_meta_raft_machine::{
    Applied,
    command::{Command, LogEntry, Outcome},
};
use std::{cell::RefCell, collections::BTreeSet, fmt::Debug};

thread_local! {
    static ACCEPTED: RefCell<Option<BTreeSet<String>>> = const { RefCell::new(None) };
}

/// The names of the commands and tree changes that were accepted during `run`.
pub fn accepted_during(run: impl FnOnce()) -> BTreeSet<String> {
    ACCEPTED.set(Some(BTreeSet::new()));
    run();
    ACCEPTED.take().unwrap_or_default()
}

/// The state machine's `apply`, with the record for [`accepted_during`].
pub(crate) fn apply(state: &MemStore, index: u64, entry: Option<LogEntry>) -> Result<Applied, KvError> {
    ACCEPTED.with_borrow_mut(|accepted| {
        let requests = entry.iter().filter(|_| accepted.is_some()).flat_map(|entry| &entry.requests);
        let sent: Vec<_> = requests.map(|request| names(&request.command)).collect();
        let applied = holdfast_meta_raft_machine::apply(state, index, entry)?;
        for (names, outcome) in sent.into_iter().zip(&applied.outcomes) {
            if !matches!(outcome, Outcome::Rejected(_)) {
                accepted.get_or_insert_default().extend(names);
            }
        }
        Ok(applied)
    })
}

fn names(command: &Command) -> Vec<String> {
    let variant = |value: &dyn Debug| -> String {
        format!("{value:?}").chars().take_while(char::is_ascii_alphabetic).collect()
    };
    let mut names = vec![variant(command)];
    if let Command::ChangeTreeAs { changes, .. } = command {
        names.extend(changes.iter().map(|guarded| variant(&guarded.change)));
    }
    names
}
