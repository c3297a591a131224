//! Gives each of an owner's partitions the owner's quota and caps, and what the owner uses elsewhere.

use crate::{ATTEMPTS, Contended, Groups, ROOT, Router, with_root};
use holdfast_meta_raft_machine::{
    ask::{OwnerStateOf, UnsettledOwners},
    command::{DirectoryChange, PartitionChange},
    partitions::OwnerState,
    records::{Allowance, OwnerUse},
};

impl<G: Groups> Router<'_, G> {
    /// Refreshes the owners who have buckets in several partitions, and those whose limits have changed.
    pub async fn refresh_unsettled(&self) -> Result<(), G::Error> {
        let mut after = String::new();
        loop {
            let owners = self.0.ask(ROOT, UnsettledOwners { after: after.clone() }).await?;
            if owners.is_empty() {
                return Ok(());
            }
            for (owner, stamp) in owners {
                after.clone_from(&owner);
                // One owner's failure must not hold up the others. The next round tries again.
                if self.refresh_allowances(&owner).await.unwrap_or(false) {
                    self.note(DirectoryChange::Settled { owner, stamp }).await?;
                }
            }
        }
    }

    /// Returns whether the owner needs no further refresh, because it has one partition and that is up to date.
    pub(crate) async fn refresh_allowances(&self, owner: &str) -> Result<bool, G::Error> {
        let owner_in = self.presence(owner).await?.owner_in;
        let (partitions, query) = (with_root(owner_in.clone()), OwnerStateOf { owner: owner.to_owned() });
        if owner.is_empty() || partitions.len() == 1 {
            return Ok(true);
        }
        for _ in 0..ATTEMPTS {
            // The limits are read after the copies. A write is conditional on its copy, so it never undoes a later one.
            let mut states = self.ask_those_up(&partitions[1..], query.clone()).await?;
            let root = self.0.ask(ROOT, query.clone()).await?;
            states.insert(0, Some(root));
            assert_eq!(states.len(), partitions.len(), "each partition has one state, also if it is down");
            let (is_in_root, are_all_up) = (
                owner_in.contains(&ROOT) || root.used.counts.buckets > 0,
                states.iter().all(Option::is_some),
            );
            let mut must_repeat = false;
            for (at, partition) in partitions.iter().enumerate().skip(usize::from(!is_in_root)) {
                let Some(OwnerState { allowance: was, .. }) = states[at] else { continue };
                let elsewhere = if are_all_up { used_by_others(&states, at) } else { was.elsewhere };
                let now = Allowance { elsewhere, ..root.allowance };
                if now != was {
                    let allow =
                        PartitionChange::Allow { owner: owner.to_owned(), was: was.into(), now: now.into() };
                    self.0.step(*partition, allow.into()).await?;
                    // New limits are read back. A partition also counts bytes only once it has the quota.
                    must_repeat |= (now.quota, now.caps) != (was.quota, was.caps);
                }
            }
            if !must_repeat {
                return Ok(are_all_up && !is_in_root && partitions.len() == 2);
            }
        }
        Err(Contended.into())
    }
}

fn used_by_others(states: &[Option<OwnerState>], but: usize) -> OwnerUse {
    states
        .iter()
        .enumerate()
        .filter(|(at, _)| *at != but)
        .filter_map(|(_, state)| Some(state.as_ref()?.used))
        .sum()
}
