//! The backup's phases and its queue of packs.

mod history;

use super::{Step, Tx};
use crate::{
    backup::{self, PACKS_MAX},
    cluster_version,
    command::{BackupChange, BackupStep, Command, Outcome, Rejection, Shipment},
    keys, query,
    records::{
        ARCHIVE_BUCKET, ARCHIVE_DOMAIN, Backup, BackupLimits, BackupPhase, BackupProblem, BackupProgress,
        BackupTotals, Checkpoint, Generation, HandOver, Pack, QueuedPack, Verification, VerifyRequest,
    },
};
use holdfast_core::{ids::PackId, kv::View};

fn require(condition: bool) -> Step<()> {
    if condition { Ok(()) } else { Err(Rejection::PreconditionFailed.into()) }
}

fn check_count<T>(packs: &[T]) -> Step<()> {
    if packs.len() <= PACKS_MAX { Ok(()) } else { Err(Rejection::Malformed.into()) }
}

fn shorten(text: &str) -> String {
    text.chars().take(BackupProblem::TEXT_MAX).collect()
}

impl<V: View + ?Sized> Tx<'_, V> {
    fn backup(&self) -> Step<Option<Backup>> {
        if self.header.cluster_version < cluster_version::BACKUP {
            return Ok(None);
        }
        Ok(backup::settings(&self.kv)?)
    }

    /// Refuses changes during a hand-over, and changes of objects after another site has taken over. They would be in no
    /// backup, and nobody would see them.
    pub(super) fn check_not_superseded(&self, command: &Command) -> Step<()> {
        let changes_comments = matches!(command, Command::Attached(change) if change.concerns_file());
        let is_stopped = self.hand_over()?.is_some()
            || (command.changes_objects() || changes_comments)
                && self.backup()?.is_some_and(|backup| backup.phase == BackupPhase::Superseded);
        if is_stopped
            && !command.is_local_to_site(query::bucket(&self.kv, ARCHIVE_BUCKET)?.map(|bucket| bucket.id))
        {
            return Err(Rejection::Superseded.into());
        }
        Ok(())
    }

    fn hand_over(&self) -> Step<Option<HandOver>> {
        if self.header.cluster_version < cluster_version::HAND_OVER {
            return Ok(None);
        }
        Ok(backup::hand_over(&self.kv)?)
    }

    /// Queues a new pack.
    pub(super) fn back_up_pack(&mut self, id: PackId, pack: &Pack) -> Step<()> {
        if pack.needs_backup() && self.backup()?.is_some_and(|backup| backup.phase.ships()) {
            self.enqueue(id, pack, false)?;
        }
        Ok(())
    }

    /// Records a pack's deletion, or refuses it while a checkpoint may need the pack's upload.
    pub(super) fn release_backed_up_pack(&mut self, id: PackId, pack: &Pack) -> Step<()> {
        let Some(backup) = self.backup()?.filter(|_| pack.domain != ARCHIVE_DOMAIN) else { return Ok(()) };
        if self.dequeue(id)?.is_some() && matches!(backup.phase, BackupPhase::Following { .. }) {
            return Err(Rejection::PackInUse.into());
        }
        if backup.phase.ships() {
            self.kv.put(backup::deleted_key(id), self.index.to_be_bytes().to_vec());
        }
        Ok(())
    }

    /// After a recovery the log's indexes are used again, so the backup continues in a new generation.
    pub(super) fn interrupt_backup(&mut self) -> Step<()> {
        let Some(mut backup) = self.backup()?.filter(|backup| backup.phase.ships()) else { return Ok(()) };
        if let BackupPhase::Following { since } = &mut backup.phase {
            *since = self.index;
        }
        (backup.run, backup.changed_ms, backup.is_claimed) = (self.index, self.wall_ms, false);
        self.write(backup::settings_key(), &backup);
        Ok(())
    }

    fn enqueue(&mut self, id: PackId, pack: &Pack, may_exist: bool) -> Step<()> {
        let may_exist = self.dequeue(id)?.is_none_or(|queued| queued.may_exist) && may_exist;
        let queued = QueuedPack { id, index: self.index, bytes: pack.bytes_without_parity(), may_exist };
        self.write(backup::queue_key(queued.index, id), &queued);
        self.write(backup::queued_key(id), &queued);
        self.change_totals(|totals| {
            totals.queued_packs += 1;
            totals.queued_bytes += queued.bytes;
        })
    }

    fn dequeue(&mut self, id: PackId) -> Step<Option<QueuedPack>> {
        let Some(queued) = self.read::<QueuedPack>(&backup::queued_key(id))? else { return Ok(None) };
        self.kv.delete(backup::queue_key(queued.index, id));
        self.kv.delete(backup::queued_key(id));
        self.change_totals(|totals| {
            totals.queued_packs = totals.queued_packs.saturating_sub(1);
            totals.queued_bytes = totals.queued_bytes.saturating_sub(queued.bytes);
        })?;
        Ok(Some(queued))
    }

    fn change_totals(&mut self, change: impl FnOnce(&mut BackupTotals)) -> Step<()> {
        let mut totals = self.read(&backup::totals_key())?.unwrap_or_default();
        change(&mut totals);
        self.write(backup::totals_key(), &totals);
        Ok(())
    }

    fn change_progress(&mut self, change: impl FnOnce(&mut BackupProgress)) -> Step<()> {
        let mut progress = self.read(&backup::progress_key())?.unwrap_or_default();
        change(&mut progress);
        self.write(backup::progress_key(), &progress);
        Ok(())
    }

    /// Begins a run that has no recovery point yet.
    fn begin_run(&mut self, backup: &mut Backup, phase: BackupPhase) -> Step<()> {
        (backup.phase, backup.run, backup.changed_ms) = (phase, self.index, self.wall_ms);
        self.change_totals(|totals| totals.lost_packs = 0)?;
        self.change_progress(|progress| *progress = BackupProgress::default())
    }

    pub(super) fn change_backup(&mut self, change: BackupChange) -> Step<Outcome> {
        let known = self.backup()?;
        let existing = || known.clone().ok_or(Rejection::PreconditionFailed);
        let blank = |target, key, generation| Backup {
            target,
            access: None,
            key,
            limits: BackupLimits::default(),
            phase: BackupPhase::Off,
            changed_ms: 0,
            run: 0,
            generation,
            is_claimed: false,
            refilling: false,
            jobs_paused: false,
        };
        let backup = match change {
            BackupChange::Enable { target, access, limits, key, site } => {
                let first = || blank(target.clone(), key, Generation { number: 0, site });
                let mut before = known.clone().unwrap_or_else(first);
                require(!before.phase.ships())?;
                if self.is_key_retired()? {
                    (before.key, before.generation) = (key, Generation { number: 0, site });
                }
                self.forget_target()?;
                let mut backup =
                    Backup { target, access, limits, is_claimed: false, refilling: false, ..before };
                self.begin_run(&mut backup, BackupPhase::Scanning { after: None })?;
                backup
            }
            BackupChange::Disable => {
                let mut backup = Backup { access: None, refilling: false, ..existing()? };
                self.begin_run(&mut backup, BackupPhase::Off)?;
                // Without a target, it could never be cancelled. The other partitions follow the root.
                if self.header.partition().is_root() {
                    self.remove(backup::hand_over_key())?;
                }
                backup
            }
            BackupChange::RetireKey if known.is_none() => return Ok(Outcome::Done),
            BackupChange::RetireKey => self.retire_key(existing()?)?,
            BackupChange::Diverged => {
                let mut backup = existing()?;
                require(backup.phase.ships())?;
                self.begin_run(&mut backup, BackupPhase::Diverged)?;
                backup
            }
            BackupChange::HandOver { id } => {
                let (index, since_ms, generation) = (self.index, self.wall_ms, existing()?.generation.number);
                let hand_over = self.hand_over()?.unwrap_or(HandOver {
                    id,
                    index,
                    since_ms,
                    generation,
                    is_cancelled: false,
                });
                require(existing()?.phase.ships() && hand_over.id == id && !hand_over.is_cancelled)?;
                self.write(backup::hand_over_key(), &hand_over);
                return self.change_backup(BackupChange::RequestCheckpoint);
            }
            BackupChange::CancelHandOver { id } => {
                if let Some(hand_over) = self.hand_over()?.filter(|own| own.id == id) {
                    self.write(backup::hand_over_key(), &HandOver { is_cancelled: true, ..hand_over });
                }
                return Ok(Outcome::Done);
            }
            BackupChange::EndHandOver { id } => {
                if self.hand_over()?.is_some_and(|own| own.id == id) {
                    self.kv.delete(backup::hand_over_key());
                }
                return Ok(Outcome::Done);
            }
            BackupChange::History(change) => self.order_history(existing()?, change)?,
            BackupChange::SetRestore { id, was, now } => {
                let key = backup::restore_key(id);
                require(self.kv.get(&key)?.as_deref() == was.as_deref().map(str::as_bytes))?;
                match now {
                    Some(text) => self.kv.put(key, text.into_bytes()),
                    None => self.kv.delete(key),
                }
                return Ok(Outcome::Done);
            }
            BackupChange::SetLimits(limits) => Backup { limits, ..existing()? },
            BackupChange::ResumeJobs => Backup { jobs_paused: false, ..existing()? },
            BackupChange::Restored { target, access, key, generation, read_only } => {
                self.forget_target()?;
                let mut backup = Backup {
                    access,
                    limits: known.as_ref().map(|backup| backup.limits).unwrap_or_default(),
                    is_claimed: !read_only,
                    refilling: true,
                    jobs_paused: true,
                    ..blank(target, key, generation)
                };
                let following = BackupPhase::Following { since: self.index };
                self.begin_run(&mut backup, if read_only { BackupPhase::ReadOnly } else { following })?;
                backup
            }
            BackupChange::RequestVerification { read_all } => {
                require(existing()?.phase.ships())?;
                let index = self.index;
                self.change_progress(|progress| {
                    let read_all = read_all || progress.verify_request.is_some_and(|other| other.read_all);
                    progress.verify_request = Some(VerifyRequest { index, read_all });
                })?;
                return Ok(Outcome::Done);
            }
            BackupChange::Problem(text) => {
                require(existing()?.phase != BackupPhase::Off)?;
                let problem = BackupProblem { at_ms: self.wall_ms, text: shorten(&text) };
                self.change_progress(|progress| progress.problem = Some(problem))?;
                return Ok(Outcome::Done);
            }
            BackupChange::RequestCheckpoint => {
                require(existing()?.phase.ships())?;
                let index = self.index;
                self.change_progress(|progress| progress.checkpoint_request = Some(index))?;
                return Ok(Outcome::Done);
            }
            BackupChange::Shipped { run, packs } => {
                require(existing()?.run == run)?;
                return self.note_shipped(&packs);
            }
            BackupChange::Step { run, step } => {
                let mut backup = existing()?;
                require(backup.run == run && backup.phase != BackupPhase::Off)?;
                self.backup_step(&mut backup, step)?;
                backup
            }
        };
        if !backup.limits.is_valid() {
            return Err(Rejection::Malformed.into());
        }
        if known.as_ref() != Some(&backup) {
            self.write(backup::settings_key(), &backup);
        }
        Ok(Outcome::Done)
    }

    /// A pack that was queued again meanwhile stays: the report may be of the copy that was found damaged.
    fn note_shipped(&mut self, packs: &[(PackId, u64, Shipment)]) -> Step<Outcome> {
        check_count(packs)?;
        for &(id, index, shipment) in packs {
            let queued = self.read::<QueuedPack>(&backup::queued_key(id))?;
            let Some(queued) = queued.filter(|queued| queued.index == index) else { continue };
            self.dequeue(id)?;
            let wall_ms = self.wall_ms;
            self.change_totals(|totals| totals.shipped_ms = wall_ms)?;
            self.change_totals(|totals| match shipment {
                Shipment::Uploaded => {
                    totals.shipped_packs += 1;
                    totals.shipped_bytes += queued.bytes;
                }
                Shipment::AlreadyThere => {}
                Shipment::Lost => totals.lost_packs += 1,
            })?;
        }
        Ok(Outcome::Done)
    }

    fn backup_step(&mut self, backup: &mut Backup, step: BackupStep) -> Step<()> {
        require(backup.phase.ships() || matches!(step, BackupStep::SetAccess(_) | BackupStep::Refilled))?;
        match step {
            BackupStep::SetAccess(access) => backup.access = Some(access),
            BackupStep::Refilled => backup.refilling = false,
            BackupStep::Claimed(number) => {
                require(!backup.is_claimed && number > backup.generation.number)?;
                (backup.generation.number, backup.is_claimed) = (number, true);
            }
            BackupStep::Scan { limit } => self.scan_packs(backup, limit)?,
            BackupStep::Follow => {
                require(backup.phase == BackupPhase::Seeding)?;
                backup.phase = BackupPhase::Following { since: self.index };
            }
            BackupStep::Release => {
                require(matches!(backup.phase, BackupPhase::Following { .. }))?;
                backup.phase = BackupPhase::Seeding;
            }
            BackupStep::Restart => {
                backup.is_claimed = false;
                self.begin_run(backup, BackupPhase::Scanning { after: None })?;
            }
            BackupStep::Superseded => {
                (backup.phase, backup.changed_ms) = (BackupPhase::Superseded, self.wall_ms);
            }
            BackupStep::Checkpoint(checkpoint) => self.note_checkpoint(backup, *checkpoint)?,
            BackupStep::Requeue(packs) => {
                check_count(&packs)?;
                for id in packs {
                    if let Some(pack) = query::pack(&self.kv, id)?.filter(Pack::needs_backup) {
                        self.enqueue(id, &pack, false)?;
                        let index = self.index;
                        self.change_progress(|progress| progress.requeued = Some(index))?;
                    }
                }
            }
            BackupStep::Orphans(packs) => {
                check_count(&packs)?;
                for id in packs {
                    let key = backup::deleted_key(id);
                    if self.kv.get(&keys::pack(id))?.is_none() && self.kv.get(&key)?.is_none() {
                        self.kv.put(key, self.index.to_be_bytes().to_vec());
                    }
                }
            }
            BackupStep::Forget(packs) => {
                check_count(&packs)?;
                packs.into_iter().for_each(|id| self.kv.delete(backup::deleted_key(id)));
            }
            BackupStep::Pruned(result) => self.change_progress(|progress| {
                progress.oldest_ms = result.as_ref().ok().copied().or(progress.oldest_ms);
                progress.prune_problem = result.err().as_deref().map(shorten);
            })?,
            BackupStep::Found(finding) => self.note_finding(finding)?,
            BackupStep::Verified { result, request } => self.note_verification(backup, result, request)?,
        }
        Ok(())
    }

    fn scan_packs(&mut self, backup: &mut Backup, limit: u32) -> Step<()> {
        let BackupPhase::Scanning { after } = backup.phase else {
            return Err(Rejection::PreconditionFailed.into());
        };
        let limit = (limit as usize).clamp(1, PACKS_MAX);
        let packs = query::packs(&self.kv, None, after, limit)?;
        for (id, pack) in packs.iter().filter(|(_, pack)| pack.needs_backup()) {
            self.enqueue(*id, pack, true)?;
        }
        backup.phase = match packs.last().filter(|_| packs.len() == limit) {
            Some((last, _)) => BackupPhase::Scanning { after: Some(*last) },
            None => BackupPhase::Seeding,
        };
        Ok(())
    }

    fn note_checkpoint(&mut self, backup: &Backup, checkpoint: Checkpoint) -> Step<()> {
        require(backup.continues(&checkpoint))?;
        self.change_progress(|progress| {
            progress.oldest_ms.get_or_insert(checkpoint.snapshot.time_ms);
            progress.checkpoint_request.take_if(|index| *index <= checkpoint.mark.index);
            progress.requeued.take_if(|index| *index <= checkpoint.mark.index);
            progress.checkpoint = Some(checkpoint);
            progress.problem = None;
        })
    }

    fn note_verification(
        &mut self,
        backup: &mut Backup,
        result: Verification,
        request: Option<u64>,
    ) -> Step<()> {
        let is_broken = result.metadata_damaged > 0;
        if let BackupPhase::Following { since } = &mut backup.phase
            && is_broken
        {
            (*since, backup.changed_ms) = (self.index, self.wall_ms);
        }
        // The result counts lost packs as missing.
        self.change_totals(|totals| totals.lost_packs = 0)?;
        self.change_progress(|progress| {
            progress.checkpoint.take_if(|_| is_broken);
            progress.verify_request.take_if(|wanted| Some(wanted.index) == request);
            let first_fault = result.first_fault.as_deref().map(shorten);
            progress.verification = Some(Verification { first_fault, ..result });
        })
    }
}
