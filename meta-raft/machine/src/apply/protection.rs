//! Starts and ends a [protection period](crate::protection), and releases what has outlived it.

use super::{Step, Tx, undo_log::size_of_record};
use crate::{
    attached::counter,
    cluster_version::{CAUTIOUS_PROTECTION, LEGAL_HOLDS, PROTECTION_PERIOD},
    command::{Demand, Outcome, ProtectionChange, Rejection},
    people,
    protection::{Section, allowed_by, credit_key, last_number, owner_key, pin_key, segment_key},
    records::{
        BucketConfig, DeletedBucket, HeldVersion, PROTECTION, Period, Pin, Protection, Stamp, UNDELETES,
    },
};
use holdfast_core::{
    codec,
    ids::BucketId,
    kv::{View, scan_prefix},
};

/// The longest time between two looks at a log, because its stamps can turn out to be from a wrong clock.
const TRIM_PAUSE_MAX_MS: u64 = 24 * 3_600_000;

/// The owner of the logs on a legal hold, so that they count towards nobody's limit. No user can have this name.
const ON_HOLD: &str = "(legal hold)";

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn stamp(&self) -> Stamp {
        Stamp { wall_ms: self.wall_ms, clock_ms: self.now() }
    }

    pub(super) fn change_protection(&mut self, bucket: BucketId, change: ProtectionChange) -> Step<Outcome> {
        match change {
            ProtectionChange::Rewind { actor, step, undoes, is_privileged } => {
                (self.cause.undoes, self.cause.is_privileged) = (undoes, is_privileged);
                self.begin_action(bucket, actor)?;
                self.rewind(bucket, *step)?;
            }
            ProtectionChange::Erase(versions) => {
                let known = self.undo_log(bucket).state()?.ok_or(Rejection::NoSuchBucket)?;
                if known.period == Period::HOLD {
                    return Err(Rejection::Locked.into());
                }
                let mut state = known.clone();
                for (node, version) in versions {
                    self.unpin(bucket, &mut state, pin_key(bucket, node, version), |pin| pin.held.is_some())?;
                }
                self.save_protection(bucket, &known, state)?;
            }
            ProtectionChange::DeleteVersion { key, version, precondition, bypass, author } => {
                self.cause.author = Some(author);
                let removed =
                    self.delete_version(bucket, &key, version, precondition, bypass, Demand::None)?;
                return Ok(Outcome::Removed(removed));
            }
        }
        Ok(Outcome::Done)
    }

    /// Brings the state in line with the bucket's configuration.
    pub(super) fn adopt_period(&mut self, bucket: BucketId) -> Step<()> {
        let (config, known) = (self.config(bucket)?, self.undo_log(bucket).state()?);
        let period = match self.header.cluster_version < CAUTIOUS_PROTECTION {
            true => config.documents.get(PROTECTION).and_then(|text| Period::parse(text)),
            false => Period::of(&config),
        };
        let (period, owner) = match self.header.cluster_version >= LEGAL_HOLDS && config.is_on_hold() {
            true => (Period::HOLD, ON_HOLD.to_owned()),
            false => (period.unwrap_or_default(), config.owner),
        };
        if self.header.cluster_version < PROTECTION_PERIOD || (known.is_none() && period.days == 0) {
            return Ok(());
        }
        if let Some(known) = known.as_ref().filter(|known| known.owner != owner) {
            // The new owner has not written any of this, and may have to delete the files.
            let files = if known.owner == ON_HOLD { 0 } else { self.usage(bucket)?.bytes };
            self.add_credit(&owner, (known.bytes + files).cast_signed())?;
        }
        let known = known.unwrap_or_default();
        let mut state = Protection { period, owner, deleted: None, ..known.clone() };
        if known.period.days == 0 {
            (state.since, state.floor, state.last_wall_ms) = (self.stamp(), state.next, self.wall_ms);
        }
        if known.period == Period::HOLD && period != Period::HOLD && period.days > 0 {
            // A hold that is released by mistake can be set again within one period.
            state.due_ms = Some(self.expiry_ms + period.millis());
        } else if period != known.period
            && (period.days < known.period.days
                || known.period.days == 0
                || self.header.cluster_version < LEGAL_HOLDS)
        {
            state.due_ms = Some(0);
        }
        self.save_protection(bucket, &known, state)
    }

    /// Changes what an owner's logs may hold beyond the limit that follows from the quota.
    fn add_credit(&mut self, owner: &str, bytes: i64) -> Step<()> {
        if self.header.cluster_version >= LEGAL_HOLDS && people::account(&self.kv, owner)?.is_some() {
            self.add_to_counter(credit_key(owner), bytes)?;
        }
        Ok(())
    }

    /// Before a change of the quota: keeps a lower one from counting against the logs what the owner, who has `used` bytes,
    /// was allowed to store. Deleting that to meet the quota would otherwise stop all writes.
    pub(super) fn credit_lower_quota(&mut self, owner: &str, quota: Option<u64>, used: u64) -> Step<()> {
        if self.header.cluster_version < LEGAL_HOLDS {
            return Ok(());
        }
        let known = counter(&self.kv, &credit_key(owner))?;
        let before = people::account(&self.kv, owner)?.map_or(u64::MAX, |account| allowed_by(account.quota));
        let credit = match quota.map(allowed_by) {
            None => 0,
            Some(now) if now < before => {
                let stored = used + counter(&self.kv, &owner_key(owner))?;
                stored.min(before.saturating_add(known) - now)
            }
            Some(_) => known,
        };
        Ok(self.add_to_counter(credit_key(owner), credit.cast_signed() - known.cast_signed()).map(drop)?)
    }

    pub(super) fn keep_deleted_bucket(&mut self, deleted: DeletedBucket) -> Step<()> {
        let bucket = deleted.bucket.id;
        let Some(known) = self.undo_log(bucket).state()? else { return Ok(()) };
        let state = Protection { deleted: Some(Box::new(deleted)), due_ms: Some(0), ..known.clone() };
        self.save_protection(bucket, &known, state)
    }

    /// The id and the journal position that a new bucket takes over from a deleted one, if it asks for that.
    pub(super) fn undelete_bucket(&self, config: &mut Option<BucketConfig>) -> Step<Option<(BucketId, u64)>> {
        let Some((bucket, config)) = config.as_ref().and_then(BucketConfig::undeletes).zip(config.as_mut())
        else {
            return Ok(None);
        };
        config.documents.remove(UNDELETES);
        let deleted = self.undo_log(bucket).state()?.and_then(|state| state.deleted);
        Ok(Some((bucket, deleted.ok_or(Rejection::NoSuchBucket)?.journal_next)))
    }

    /// Writes the state, its place in the queue and its owner's total.
    pub(super) fn save_protection(
        &mut self,
        bucket: BucketId,
        known: &Protection,
        mut state: Protection,
    ) -> Step<()> {
        if state.due_ms.is_none() && state.first < state.next {
            state.due_ms = Some(self.expiry_ms + TRIM_PAUSE_MAX_MS);
        }
        if state.due_ms != known.due_ms {
            known.due_ms.into_iter().for_each(|due_ms| self.kv.delete(Section::Due.key(&[due_ms, bucket.0])));
            state
                .due_ms
                .into_iter()
                .for_each(|due_ms| self.kv.put(Section::Due.key(&[due_ms, bucket.0]), Vec::new()));
        }
        // The credit falls as the owner's logs do, so it ends with what it was given for.
        let kept = if state.owner == known.owner { state.bytes } else { 0 };
        if kept < known.bytes {
            self.add_credit(&known.owner, -(known.bytes - kept).cast_signed())?;
        }
        if state != *known {
            self.add_to_counter(owner_key(&state.owner), state.bytes.cast_signed())?;
            self.add_to_counter(owner_key(&known.owner), -known.bytes.cast_signed())?;
            self.write(Section::State.key(&[bucket.0]), &state);
        }
        Ok(())
    }

    /// Counts one more held version, or with `-1` one fewer. Returns the bytes that no other held version shares.
    pub(super) fn count_held(&mut self, bucket: BucketId, held: &HeldVersion, change: i64) -> Step<u64> {
        let mut bytes = codec::encode(held).len() as u64;
        for segment in held.segments() {
            if self.add_to_counter(segment_key(bucket, segment.id), change)? == u64::from(change > 0) {
                bytes += segment.bytes;
            }
        }
        Ok(bytes)
    }

    fn unpin(
        &mut self,
        bucket: BucketId,
        state: &mut Protection,
        key: Vec<u8>,
        is_due: impl Fn(&Pin) -> bool,
    ) -> Step<()> {
        let Some(pin) = self.read::<Pin>(&key)?.filter(is_due) else { return Ok(()) };
        self.kv.delete(key);
        if let Some(held) = pin.held {
            self.release_later(held.segments());
            state.bytes = state.bytes.saturating_sub(self.count_held(bucket, &held, -1)?);
        }
        Ok(())
    }

    /// Removes records that are older than their period, in about `limit` steps. Returns the steps taken.
    pub(super) fn trim_undo_logs(&mut self, limit: u32) -> Step<u32> {
        let (mut steps, not_due) = (0, Section::Due.key(&[self.expiry_ms + 1]));
        for (key, _) in scan_prefix(&self.kv, &Section::Due.key(&[]), limit as usize)? {
            if key >= not_due || steps >= limit {
                break;
            }
            steps += 1 + self.trim_undo_log(BucketId(last_number(&key)), limit - steps)?;
        }
        Ok(steps)
    }

    fn trim_undo_log(&mut self, bucket: BucketId, limit: u32) -> Step<u32> {
        let known = self.undo_log(bucket).state()?.unwrap_or_default();
        let (mut state, mut steps) = (Protection { due_ms: None, ..known.clone() }, 0);
        while state.first < state.next {
            let (position, record) = (state.first, self.undo_log(bucket).record(state.first)?);
            let is_needed = state.period.days > 0 && position >= state.floor;
            let ends_ms =
                if is_needed { state.time_of(record.stamp, self.stamp()) + state.period.millis() } else { 0 };
            if ends_ms > self.expiry_ms || steps == limit {
                state.due_ms = Some(ends_ms.min(self.expiry_ms + TRIM_PAUSE_MAX_MS));
                break;
            }
            if let Some(version) = record.ended_version() {
                self.unpin(bucket, &mut state, pin_key(bucket, record.node, version), |pin| {
                    pin.position == position
                })?;
            }
            self.kv.delete(Section::Log.key(&[bucket.0, position]));
            self.kv.delete(Section::ByNode.key(&[bucket.0, record.node.0, position]));
            state.bytes = state.bytes.saturating_sub(size_of_record(&record));
            (state.first, steps) = (position + 1, steps + 1);
            if state.first > state.floor {
                (state.floor, state.since) = (state.first, record.stamp);
            }
        }
        let mut has_ended = state.first == state.next && (state.period.days == 0 || state.deleted.is_some());
        if has_ended {
            let indexed = scan_prefix(&self.kv, &Section::Trash.key(&[bucket.0]), limit as usize)?;
            has_ended = indexed.len() < limit as usize;
            (state.due_ms, steps) = ((!has_ended).then_some(0), steps + indexed.len() as u32);
            indexed.into_iter().for_each(|(key, _)| self.kv.delete(key));
        }
        self.save_protection(bucket, &known, state)?;
        if has_ended && known.deleted.is_some() {
            self.forget_restrictions(bucket)?;
        }
        if has_ended {
            self.kv.delete(Section::State.key(&[bucket.0]));
        }
        Ok(steps)
    }
}
