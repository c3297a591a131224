//! A standby, which takes its state from checkpoint to checkpoint.

use super::{Env, Planted};
use holdfast_core::kv::MemStore;
use holdfast_meta_raft_archive::backup::next_chain;
use holdfast_meta_raft_machine::{query, records::Generation};

pub(super) struct Follower {
    state: MemStore,
    /// The saved position. A crash leaves the state ahead of it.
    generation: Generation,
    index: u64,
}

impl Follower {
    /// Applies the log of one chain, or loads the newest snapshot. This target damages nothing, so every state must be right.
    pub fn step(known: Option<Self>, env: &mut Env) -> Result<Option<Self>, String> {
        let catalog = env.catalog();
        let Some(newest) = catalog.last().filter(|_| env.reach().is_ok()) else { return Ok(known) };
        let continued = known.and_then(|known| {
            let crosses = env.planted == Planted::FollowedAcrossGenerations;
            let generation = if crosses { newest.checkpoint.generation } else { known.generation };
            Some((next_chain(&catalog, generation, known.index)?, known))
        });
        let Some((chain, known)) = continued else {
            let (generation, index) = (newest.checkpoint.generation, newest.end().index);
            env.count("follower loaded");
            return Ok(Some(Self { state: env.replay(&newest.checkpoint, index)?, generation, index }));
        };
        let (end, applied) = (
            chain.end().index,
            query::header(&known.state).expect("memory reads").unwrap_or_default().applied_index,
        );
        let crashes = applied < end && env.rng.chance(20);
        let last = if crashes { applied + env.rng.below(end - applied) } else { end };
        let state = env
            .apply_log(&chain.checkpoint, known.state, last)
            .map_err(|text| format!("the follower fails: {text}"))?;
        env.count("followed");
        let (generation, index) =
            if crashes { (known.generation, known.index) } else { (chain.checkpoint.generation, end) };
        Ok(Some(Self { state, generation, index }))
    }
}
