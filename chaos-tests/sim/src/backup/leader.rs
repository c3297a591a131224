//! The metadata leader's work. The steps are those of the backup's coordinator, cut where it waits.

use super::{Call, Env, Failed, KEY, Planted, RETENTION_MS, prune::Prune, site::Site};
use holdfast_meta_raft_archive::{
    LoggedEntry, Piece,
    backup::{CheckpointName, Name, Tracker, seal, seal_checkpoint, seal_piece},
};
use holdfast_meta_raft_machine::{
    backup::BackupState,
    command::{BackupChange, BackupStep, Outcome},
    records::{BackupPhase, BackupSnapshot, BackupStream, Checkpoint, Generation, HandOver},
};

/// Small, so that a log and a snapshot have several pieces.
const PIECE_ENTRIES: u64 = 30;
const PIECE_RECORDS: usize = 300;

/// One leader's view of the settings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Session {
    term: u64,
    run: u64,
    generation: Generation,
    is_claimed: bool,
}

impl Session {
    fn of(term: u64, state: &BackupState) -> Self {
        let backup = &state.backup;
        Self { term, run: backup.run, generation: backup.generation, is_claimed: backup.is_claimed }
    }

    /// A deposed leader can neither read nor change the metadata.
    pub fn check_term(self, site: &Site) -> Call<()> {
        if self.term == site.term { Ok(()) } else { Err(Failed) }
    }

    pub fn submit(self, step: BackupStep, site: &mut Site, env: &mut Env) -> Call<()> {
        self.check_term(site)?;
        let outcome = site.command(env.now_ms, BackupChange::Step { run: self.run, step }.into());
        let is_answer_lost = !env.is_calm && env.rng.chance(3);
        if outcome == Outcome::Done && !is_answer_lost { Ok(()) } else { Err(Failed) }
    }

    fn restart<T>(self, site: &mut Site, env: &mut Env) -> Call<T> {
        self.submit(BackupStep::Restart, site, env)?;
        env.count("restarted");
        Err(Failed)
    }

    fn generations(self, site: &mut Site, env: &mut Env) -> Call<Vec<Generation>> {
        let generations = env.reach()?.generations();
        if generations.last().is_some_and(|last| last.site != self.generation.site) {
            self.submit(BackupStep::Superseded, site, env)?;
            return Err(Failed);
        }
        Ok(generations)
    }

    pub fn check_generation(self, site: &mut Site, env: &mut Env) -> Call<()> {
        if self.generations(site, env)?.last() == Some(&self.generation) {
            Ok(())
        } else {
            self.restart(site, env)
        }
    }
}

enum Stage {
    Observe,
    PutMarker(Generation),
    Claim(Generation),
    /// The withdrawal of this hand-over is on the target.
    Withdrawn(HandOver),
    EndHandOver(u64),
    /// Ships the log up to this entry. The name is that of the recovery point.
    ShipLog(u64, Option<CheckpointName>),
    /// The checkpoints, and how many of them are on the target.
    PutCheckpoints(Vec<Checkpoint>, usize),
}

enum Upload {
    /// With the metadata's clock.
    Export(BackupStream, u64),
    /// With the pieces that are left.
    Put(BackupSnapshot, Vec<Piece>),
    Ended(Option<BackupSnapshot>),
}

struct Following {
    tracker: Tracker,
    upload: Option<Upload>,
    prune: Option<Prune>,
}

pub(super) struct Leader {
    term: u64,
    session: Option<Session>,
    stage: Stage,
    following: Option<Following>,
}

fn put_piece(name: Name, piece: &Piece, env: &mut Env) -> Call<()> {
    let sealed = seal_piece(&KEY, name, env.rng.bytes(), piece).expect("a piece is compressed");
    env.put(name, sealed)
}

impl Upload {
    fn step(self, generation: Generation, site: &Site, env: &mut Env) -> Self {
        match self {
            Self::Export(stream, clock_ms) => {
                let records = site.records();
                let left: Vec<Piece> =
                    records.chunks(PIECE_RECORDS).map(|page| Piece::State(page.to_vec())).collect();
                let (pieces, index, time_ms) = (left.len() as u64, site.applied(), env.now_ms);
                Self::Put(BackupSnapshot { stream, pieces, bytes: 0, index, time_ms, clock_ms }, left)
            }
            Self::Put(snapshot, mut left) => {
                let Some(piece) = left.pop() else { return Self::Ended(Some(snapshot)) };
                let name = Name::Piece(generation, snapshot.stream, left.len() as u64);
                put_piece(name, &piece, env).map_or(Self::Ended(None), |()| Self::Put(snapshot, left))
            }
            ended @ Self::Ended(_) => ended,
        }
    }
}

impl Leader {
    pub fn new(term: u64) -> Self {
        Self { term, session: None, stage: Stage::Observe, following: None }
    }

    pub fn is_claiming(&self) -> bool {
        matches!(self.stage, Stage::PutMarker(_))
    }

    /// Lets each of the leader's tasks take a step, or not.
    pub fn step(&mut self, site: &mut Site, env: &mut Env) {
        if env.rng.chance(30) && self.term == site.term {
            self.advance_phase(site, env);
        }
        if env.rng.chance(75) {
            let stage = std::mem::replace(&mut self.stage, Stage::Observe);
            self.stage = self.ship(stage, site, env).unwrap_or(Stage::Observe);
        }
        let (Some(session), Some(following)) = (self.session, &mut self.following) else { return };
        if env.rng.chance(60) {
            following.upload =
                following.upload.take().map(|upload| upload.step(session.generation, site, env));
        }
        if env.rng.chance(60) {
            following.prune.take_if(|prune| !prune.step(session, site, env).unwrap_or(false));
        }
    }

    fn advance_phase(&self, site: &mut Site, env: &mut Env) {
        let Some(state) = site.backup() else { return };
        let step = match state.backup.phase {
            BackupPhase::Scanning { .. } => BackupStep::Scan { limit: 8 },
            BackupPhase::Seeding if env.rng.chance(20) => BackupStep::Follow,
            BackupPhase::Seeding
            | BackupPhase::Off
            | BackupPhase::Following { .. }
            | BackupPhase::ReadOnly
            | BackupPhase::Diverged
            | BackupPhase::Superseded => return,
        };
        let _tried_again_later = Session::of(self.term, &state).submit(step, site, env);
    }

    fn ship(&mut self, stage: Stage, site: &mut Site, env: &mut Env) -> Call<Stage> {
        let session = self.session.ok_or(Failed);
        match stage {
            Stage::Observe => self.observe(site, env),
            Stage::PutMarker(generation) => {
                let name = Name::Generation(generation);
                let sealed = seal(&KEY, name, env.rng.bytes(), &[]);
                env.put(name, sealed).map(|()| Stage::Claim(generation))
            }
            Stage::Claim(generation) => {
                session?.submit(BackupStep::Claimed(generation.number), site, env).map(|()| Stage::Observe)
            }
            Stage::Withdrawn(cancelled) => {
                let (session, generations) = (session?, env.reach()?.generations());
                let is_taken = generations
                    .into_iter()
                    .any(|marker| cancelled.is_taken_by(marker, &[session.generation.site]));
                if is_taken && env.planted != Planted::UncheckedCancellation {
                    return session.submit(BackupStep::Superseded, site, env).and(Err(Failed));
                }
                Ok(Stage::EndHandOver(cancelled.id))
            }
            Stage::EndHandOver(id) => {
                session?.check_term(site)?;
                site.command(env.now_ms, BackupChange::EndHandOver { id }.into());
                env.count("hand-over cancelled");
                Ok(Stage::Observe)
            }
            Stage::ShipLog(index, previous) => self.ship_log(session?, index, previous, site, env),
            Stage::PutCheckpoints(checkpoints, done) => {
                if let Some(checkpoint) = checkpoints.get(done) {
                    let (name, sealed) = seal_checkpoint(&KEY, env.rng.bytes(), checkpoint);
                    env.put(name, sealed)?;
                    env.note(&name.to_string());
                    if self.term != site.term {
                        env.count("deposed leader wrote");
                    }
                    return Ok(Stage::PutCheckpoints(checkpoints, done + 1));
                }
                let newest = checkpoints.last().ok_or(Failed)?;
                session?.submit(BackupStep::Checkpoint(Box::new(newest.clone())), site, env)?;
                self.following.as_mut().ok_or(Failed)?.tracker.checkpoint_written(newest);
                env.count("checkpoint");
                Ok(Stage::Observe)
            }
        }
    }

    fn observe(&mut self, site: &mut Site, env: &mut Env) -> Call<Stage> {
        let state = site.backup().filter(|state| self.term == site.term && state.backup.phase.ships());
        let current = state.as_ref().map(|state| Session::of(self.term, state));
        if current != self.session {
            (self.session, self.following) = (current, None);
        }
        let (Some(mut state), Some(session)) = (state, current) else { return Err(Failed) };
        if !session.is_claimed {
            let generations = session.generations(site, env)?;
            if state.progress.checkpoint.is_some_and(|last| !generations.contains(&last.generation)) {
                return session.restart(site, env);
            }
            let number = generations.last().map_or(0, |last| last.number).max(session.generation.number) + 1;
            return Ok(Stage::PutMarker(Generation { number, ..session.generation }));
        }
        env.histories.entry(session.generation).or_insert_with(|| site.log.clone());
        if let Some(cancelled) = site.hand_over().filter(|own| own.is_cancelled) {
            // The coordinator checks its generation first. That can be any time ago, so the decision must not need it.
            let name = Name::Withdrawal(cancelled.id);
            let sealed = seal(&KEY, name, env.rng.bytes(), &[]);
            return env.put(name, sealed).map(|()| Stage::Withdrawn(cancelled));
        }
        if env.rng.chance(5) {
            session.check_generation(site, env)?;
        }
        if env.planted == Planted::EarlyCheckpoint {
            state.oldest_queued = None;
        }
        let last = state.progress.checkpoint.as_ref().filter(|last| state.backup.continues(last));
        self.following.take_if(|following| !following.tracker.observe(&state, env.now_ms));
        if self.following.is_none() {
            let resume = last.is_some_and(|last| last.mark.index >= site.compacted);
            let mut tracker = Tracker::new(&state, self.term, env.rng.bits(), resume).ok_or(Failed)?;
            assert!(tracker.observe(&state, env.now_ms), "a new tracker accepts its own state");
            self.following = Some(Following { tracker, upload: None, prune: None });
            if resume {
                env.count("log resumed");
            }
        }
        let following = self.following.as_mut().ok_or(Failed)?;
        if let Some(Upload::Ended(snapshot)) =
            following.upload.take_if(|upload| matches!(upload, Upload::Ended(_)))
        {
            following.tracker.snapshot_ended(snapshot);
        }
        let header = &state.header;
        if following.tracker.start_snapshot(header.clock_ms, RETENTION_MS) {
            let stream = BackupStream { began: header.applied_index, random: env.rng.bits() };
            following.upload = Some(Upload::Export(stream, header.clock_ms));
        }
        let previous = last.map(CheckpointName::of);
        if following.prune.is_none() && env.rng.chance(10) {
            following.prune = previous.map(Prune::new);
        }
        Ok(if env.rng.chance(25) { Stage::ShipLog(header.applied_index, previous) } else { Stage::Observe })
    }

    fn ship_log(
        &mut self,
        session: Session,
        index: u64,
        previous: Option<CheckpointName>,
        site: &mut Site,
        env: &mut Env,
    ) -> Call<Stage> {
        let tracker = &mut self.following.as_mut().ok_or(Failed)?.tracker;
        let shipped = tracker.shipped();
        if shipped >= index {
            let checkpoints = tracker.checkpoints();
            if checkpoints.is_empty() {
                return Ok(Stage::Observe);
            }
            session.check_generation(site, env)?;
            if let Some(previous) = previous
                && env.reach()?.object(Name::Checkpoint(previous)).is_none()
            {
                return session.restart(site, env);
            }
            return Ok(Stage::PutCheckpoints(checkpoints, 0));
        }
        if shipped < site.compacted {
            self.following = None;
            env.count("log gap");
            return Ok(Stage::Observe);
        }
        let last = tracker.piece_end(site.applied().min(shipped + PIECE_ENTRIES));
        let log = site.log.borrow();
        let entry = |index: u64| {
            let logged = &log[index as usize - 1];
            LoggedEntry { index, term: logged.term, data: logged.data.to_vec() }
        };
        let entries: Vec<LoggedEntry> = (shipped + 1..=last).map(entry).collect();
        let bytes = entries.iter().map(|entry| entry.data.len() as u64).sum();
        let (stream, number) = tracker.next_piece();
        put_piece(Name::Piece(session.generation, stream, number), &Piece::Log(entries), env)?;
        tracker.piece_shipped(last, bytes);
        Ok(Stage::ShipLog(index, previous))
    }
}
