//! Changes of identity records, and their log.

use super::{Step, Tx};
use crate::{
    cluster_version,
    command::{Outcome, Rejection},
    identities::{self, Logged},
    keys, query,
};
use holdfast_core::{codec, kv::View};

/// The log covers this many raft entries. A gateway that is further behind reads all identities again.
const LOGGED_ENTRIES: u64 = 1_000_000;

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn change_identities(
        &mut self,
        number: u64,
        changes: Vec<(String, Option<String>)>,
    ) -> Step<Outcome> {
        if query::identity_number(&self.kv)? != number {
            return Err(Rejection::IdentitiesChanged.into());
        }
        let mut names = Vec::with_capacity(changes.len());
        for (name, text) in changes {
            match text {
                Some(text) => self.kv.put(keys::identity(&name), text.into_bytes()),
                None => self.kv.delete(keys::identity(&name)),
            }
            names.push(name);
        }
        // Two changes in one entry are two.
        let next = self.index.max(number + 1);
        self.kv.put(keys::identity_number(), next.to_be_bytes().to_vec());
        if self.header.cluster_version >= cluster_version::IDENTITY_LOG {
            for key in identities::oldest(&self.kv, next.saturating_sub(LOGGED_ENTRIES))? {
                self.kv.delete(key);
            }
            self.kv.put(keys::identity_change(number), codec::encode(&Logged { number: next, names }));
        }
        Ok(Outcome::Done)
    }
}
