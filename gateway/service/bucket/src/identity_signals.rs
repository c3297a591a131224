//! Wakes those who watch a space when a user, a device, a group or a policy changes that their access may depend on.

use holdfast_gateway_identity::Affected;
use holdfast_meta_raft_machine::ask::{IdentitiesAfter, IdentityChanges};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::hash::{BuildHasher, RandomState};
use tokio::sync::watch;

/// Users share this many signals, so nothing is kept for each user. A collision costs one needless check.
const SIGNALS: usize = 4096;

/// No record's name begins with this, so a page of them has only the number of the last change.
const NO_RECORDS: &str = "none/";

pub struct IdentitySignals {
    signals: Vec<watch::Sender<()>>,
    hasher: RandomState,
}

impl Default for IdentitySignals {
    fn default() -> Self {
        Self { signals: (0..SIGNALS).map(|_| watch::Sender::new(())).collect(), hasher: RandomState::new() }
    }
}

impl IdentitySignals {
    pub fn slot_of(&self, user: &str) -> usize {
        self.hasher.hash_one(user) as usize % SIGNALS
    }

    pub fn subscribe(&self, slot: usize) -> watch::Receiver<()> {
        self.signals[slot].subscribe()
    }

    /// Signals the changes after number `seen`, and advances it. If they are unknown, it signals all users.
    pub async fn catch_up(&self, meta: &Meta, seen: &mut Option<u64>) -> Result<(), MetaError> {
        while let Some(after) = *seen {
            let Some(page) = meta.ask(IdentityChanges { after }).await? else { break };
            for (name, _) in &page.records {
                self.signal(Affected::by_record(name));
            }
            *seen = Some(page.number);
            if !page.more {
                return Ok(());
            }
        }
        let newest = IdentitiesAfter { prefix: NO_RECORDS.to_owned(), after: String::new() };
        *seen = Some(meta.ask(newest).await?.number);
        self.signal(Affected::Everyone);
        Ok(())
    }

    fn signal(&self, affected: Affected<'_>) {
        match affected {
            Affected::Nobody => {}
            Affected::User(user) => self.signals[self.slot_of(user)].send_replace(()),
            Affected::Everyone => self.signals.iter().for_each(|signal| signal.send_replace(())),
        }
    }
}
