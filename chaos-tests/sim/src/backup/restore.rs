//! Restores from the target's bytes, and the checks of the backup's three invariants.

use super::{
    Env, KEY,
    site::{BUCKET, KEYS, Objects, Site, TENANT, load, object_key},
};
use holdfast_core::{
    ids::PackId,
    kv::{Durability, MemStore, Store},
};
use holdfast_meta_raft_archive::{
    Piece,
    backup::{Chain, CheckpointName, Name, Place, Search, chains, open, open_piece},
};
use holdfast_meta_raft_machine::{
    apply,
    command::LogEntry,
    query,
    records::{Checkpoint, Content},
};
use std::collections::{BTreeMap, BTreeSet};

/// Every object, read through the metadata. `None` if a part of one is gone.
fn read_objects(site: &Site) -> Option<Objects> {
    let mut objects = Objects::new();
    for key in 0..KEYS {
        let Some(version) = query::object(&site.state, BUCKET, &object_key(key)).expect("memory reads")
        else {
            continue;
        };
        let Content::Segments(segments) = version.content else { return None };
        for segment in segments {
            let segment = query::segment(&site.state, segment.id).expect("memory reads")?;
            let ids = segment.chunks.iter().map(|chunk| chunk.id);
            for place in query::chunks(&site.state, TENANT, ids).expect("memory reads") {
                let place = place?;
                let range = place.offset as usize..(place.offset + place.stored) as usize;
                objects.entry(key).or_default().extend_from_slice(site.disks.get(&place.pack)?.get(range)?);
            }
        }
    }
    Some(objects)
}

impl Env {
    /// The recovery point that `site` reports, unless it was lost with the target.
    pub(super) fn reported(&self, site: &Site) -> Option<Checkpoint> {
        site.backup()?.progress.checkpoint.filter(|last| Some(last.generation) > self.wiped)
    }

    /// Whether the checkpoint must be restorable. A late write can bring back one whose snapshot has expired.
    fn is_retained(&self, name: &CheckpointName) -> bool {
        Some(name.generation) > self.wiped
            && self.plans.iter().all(|(current, retained)| {
                name >= current || retained.iter().any(|kept| kept.shares_snapshot(name))
            })
    }

    pub(super) fn catalog(&self) -> Vec<Chain> {
        let names = self.target.checkpoint_names();
        let last = names.chunk_by(CheckpointName::shares_snapshot).filter_map(<[CheckpointName]>::last);
        let retained =
            last.filter(|name| self.is_retained(name)).filter_map(|name| self.target.checkpoint(*name));
        chains(retained.collect(), &self.floors)
    }

    fn locate(&self, catalog: &[Chain], at_ms: u64) -> Option<Place> {
        let mut search = Search::new(catalog, at_ms);
        let found = catalog.iter().enumerate().rev().try_for_each(|(number, chain)| {
            search.enter(number)?;
            for (name, last_index) in chain.log_pieces().into_iter().rev() {
                if let Ok(Piece::Log(entries)) = self.piece(name) {
                    search.piece(&entries, last_index)?;
                }
            }
            search.leave()
        });
        found.break_value().or_else(|| search.finish())
    }

    /// Checks that a restore from `checkpoint` to the entry `index` has all that `site` acknowledged before `time_ms`.
    fn check_covers(
        &self,
        site: &Site,
        time_ms: u64,
        checkpoint: &Checkpoint,
        index: u64,
    ) -> Result<(), String> {
        let (log, history) = (site.log.borrow(), self.histories[&checkpoint.generation].borrow());
        let needed = log.partition_point(|logged| logged.stamp_ms < time_ms);
        let Some(last) = needed.checked_sub(1) else { return Ok(()) };
        if needed as u64 <= index && log[last].state_hash == history[last].state_hash {
            return Ok(());
        }
        Err(format!(
            "entry {needed} was acknowledged before {time_ms}, but is not in entry {index} of {checkpoint:?}"
        ))
    }

    /// Checks without a replay that the target has the pieces and packs of each retained checkpoint, and the recovery point.
    pub(super) fn audit(&self, site: &Site) -> Result<(), String> {
        let catalog = self.catalog();
        for Chain { checkpoint, first_index, .. } in &catalog {
            let Checkpoint { generation, snapshot, mark, .. } = *checkpoint;
            let history = self.histories[&generation].borrow();
            let mut packs: BTreeSet<PackId> = BTreeSet::new();
            let entries = &history[*first_index as usize - 1..mark.index as usize];
            for equal in entries.chunk_by(|a, b| a.packs == b.packs) {
                packs.extend(equal[0].packs.iter().copied());
            }
            let mut names: Vec<Name> = packs.into_iter().map(Name::Pack).collect();
            names.extend((0..snapshot.pieces).map(|number| Name::Piece(generation, snapshot.stream, number)));
            for run in &checkpoint.logs {
                names.extend(
                    (run.first_piece..run.end_piece)
                        .map(|number| Name::Piece(generation, run.stream, number)),
                );
            }
            if let Some(name) = names.into_iter().find(|name| self.target.object(*name).is_none()) {
                return Err(format!("{name} is missing for {checkpoint:?}"));
            }
        }
        let Some(reported) = self.reported(site) else { return Ok(()) };
        let newest =
            &catalog.last().ok_or("a recovery point is reported, but there is no checkpoint")?.checkpoint;
        self.check_covers(site, reported.mark.time_ms, newest, newest.mark.index)
    }

    fn piece(&self, name: Name) -> Result<Piece, String> {
        let sealed = self.target.object(name).ok_or_else(|| format!("{name} is missing"))?;
        open_piece(&KEY, name, sealed).map_err(|error| format!("{name}: {error}"))
    }

    /// The state after the entry `last`.
    pub(super) fn replay(&self, checkpoint: &Checkpoint, last: u64) -> Result<MemStore, String> {
        let Checkpoint { generation, snapshot, .. } = *checkpoint;
        let mut records = Vec::new();
        for number in 0..snapshot.pieces {
            let Piece::State(page) = self.piece(Name::Piece(generation, snapshot.stream, number))? else {
                return Err("a snapshot has log entries".to_owned());
            };
            records.extend(page);
        }
        self.apply_log(checkpoint, load(records), last)
    }

    /// Takes a state to the entry `last`.
    pub(super) fn apply_log(
        &self,
        checkpoint: &Checkpoint,
        state: MemStore,
        last: u64,
    ) -> Result<MemStore, String> {
        let Checkpoint { generation, mark, .. } = *checkpoint;
        let mut index = query::header(&state).expect("memory reads").unwrap_or_default().applied_index;
        for run in &checkpoint.logs {
            for number in run.first_piece..run.end_piece {
                let Piece::Log(entries) = self.piece(Name::Piece(generation, run.stream, number))? else {
                    return Err("a log has records".to_owned());
                };
                let new = index + 1..=run.last_index;
                for logged in entries.into_iter().filter(|logged| new.contains(&logged.index)) {
                    if logged.index != index + 1 {
                        return Err(format!("the log has a gap after entry {index} in {checkpoint:?}"));
                    }
                    let entry = LogEntry::from_bytes(&logged.data).map_err(|error| error.to_string())?;
                    if index == last {
                        return Ok(state);
                    }
                    index += 1;
                    let applied = apply(&state, index, Some(entry)).expect("memory reads");
                    state.write(&applied.batch, Durability::Synced).expect("memory writes");
                }
            }
        }
        let header = query::header(&state).expect("memory reads").unwrap_or_default();
        if (header.applied_index, header.state_hash) != (mark.index, mark.state_hash) {
            return Err(format!("the replay ends at entry {index} with another state than {checkpoint:?}"));
        }
        Ok(state)
    }

    /// Restores the metadata and the packs, and compares them with the truth.
    fn restore(&self, checkpoint: &Checkpoint, place: Place, at: Option<u64>) -> Result<Site, String> {
        let state = self.replay(checkpoint, place.index)?;
        let header = query::header(&state).expect("memory reads").unwrap_or_default();
        let history = self.histories[&checkpoint.generation].borrow();
        let mut site = Site::resume(state, &history, BTreeMap::new(), self.now_ms);
        for (id, pack) in site.packs() {
            let name = Name::Pack(id);
            if let Some(sealed) = self.target.object(name) {
                site.disks
                    .insert(id, open(&KEY.for_packs(), name, sealed).map_err(|error| error.to_string())?);
            } else if pack.entries > 0 {
                return Err(format!("{name} is missing for {checkpoint:?}"));
            }
        }
        let index = header.applied_index as usize;
        let (truth, time_ms) = (&history[index - 1], place.time_ms);
        if at.is_some_and(|at| truth.stamp_ms > at)
            || history.get(index).is_some_and(|next| next.stamp_ms < time_ms)
        {
            return Err(format!("entry {index} is not the state at {time_ms} in {checkpoint:?}"));
        }
        if header.state_hash != truth.state_hash || read_objects(&site).as_ref() != Some(&*truth.objects) {
            return Err(format!("entry {index} is restored with other contents from {checkpoint:?}"));
        }
        Ok(site)
    }

    /// Restores after the loss of `lost`: to the time `at` if a snapshot is old enough, else to the newest time.
    pub(super) fn restore_site(&mut self, lost: &Site, at: Option<u64>) -> Result<Site, String> {
        let (catalog, reported) = (self.catalog(), self.reported(lost).ok_or("there is no recovery point")?);
        let first_ms = self
            .floors
            .get(&reported.generation)
            .map_or(0, |floor| floor.time_ms)
            .max(reported.snapshot.time_ms);
        let is_promised = |at: &u64| *at >= first_ms && self.is_retained(&CheckpointName::of(&reported));
        let at = at.filter(|at| is_promised(at) || self.locate(&catalog, *at).is_some());
        let place = at.map_or(Place::end_of(&catalog), |at| self.locate(&catalog, at));
        let place = place.ok_or_else(|| format!("no checkpoint has the time {at:?}"))?;
        let checkpoint = &catalog[place.chain].checkpoint;
        let site = self.restore(checkpoint, place, at)?;
        if at.as_ref().is_none_or(is_promised) {
            self.check_covers(lost, at.unwrap_or(reported.mark.time_ms), checkpoint, site.applied())?;
        }
        self.count(if at.is_some() { "restored to a time" } else { "restored newest" });
        Ok(site)
    }
}
