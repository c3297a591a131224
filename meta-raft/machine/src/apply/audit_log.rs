//! Appending to the audit log, and removing entries that are past its retention.

use super::{Step, Tx};
use crate::{
    audit_log,
    command::{Audited, Outcome, Rejection},
    keys,
    records::{AuditClass, AuditEntry, AuditEvent, AuditRetention, AuditState},
};
use holdfast_core::kv::View;

/// Event ids that are remembered. A retry that comes later than so many other events makes a second entry.
const RECENT_MAX: usize = 64;

/// Old entries that one new entry removes. Garbage collection removes the rest.
const TRIMMED_ON_APPEND: u32 = 4;

impl<V: View + ?Sized> Tx<'_, V> {
    /// A rejected command makes no entry: its sender may retry, and records the final failure itself.
    pub(super) fn audited(&mut self, audited: Audited) -> Step<Outcome> {
        let outcome = match audited.command()? {
            Some(command) => self.command(command)?,
            None => Outcome::Done,
        };
        self.append_audit_entry(audited.event, self.wall_ms)?;
        Ok(outcome)
    }

    pub(super) fn append_audit_entry(&mut self, mut event: AuditEvent, time_ms: u64) -> Step<()> {
        let mut state = audit_log::state(&self.kv)?;
        if state.recent.contains(&event.id) {
            return Ok(());
        }
        state.recent.insert(0, event.id);
        state.recent.truncate(RECENT_MAX);
        state.last_number += 1;
        event.truncate();
        let class = event.class;
        let entry = AuditEntry { number: state.last_number, time_ms, clock_ms: self.now(), event };
        let next = &mut state.queues[class as usize].1;
        self.write(keys::audit_entry(class, *next), &entry);
        *next += 1;
        self.trim_audit_class(&mut state, class, TRIMMED_ON_APPEND)?;
        self.write(keys::audit_state(), &state);
        // The root logs another partition's entry when it imports it.
        if self.header.partition().is_root() {
            self.audit_entries.push(entry);
        }
        Ok(())
    }

    pub(super) fn set_audit_retention(
        &mut self,
        max_age_ms: Option<u64>,
        max_entries: Option<u64>,
    ) -> Step<Outcome> {
        let mut state = audit_log::state(&self.kv)?;
        let retention = &mut state.retention;
        retention.max_age_ms = max_age_ms.unwrap_or(retention.max_age_ms);
        retention.max_entries = max_entries.unwrap_or(retention.max_entries);
        let min = AuditRetention::MIN;
        if retention.max_age_ms < min.max_age_ms || retention.max_entries < min.max_entries {
            return Err(Rejection::Malformed.into());
        }
        self.write(keys::audit_state(), &state);
        Ok(Outcome::Done)
    }

    /// Removes up to `limit` entries, and returns how many. An empty log causes no write, so members without
    /// an audit log compute the same state.
    pub(super) fn trim_audit_log(&mut self, limit: u32) -> Step<u32> {
        let mut state = audit_log::state(&self.kv)?;
        let mut removed = 0;
        for class in AuditClass::ALL {
            removed += self.trim_audit_class(&mut state, class, limit - removed)?;
        }
        if removed > 0 {
            self.write(keys::audit_state(), &state);
        }
        Ok(removed)
    }

    fn trim_audit_class(&mut self, state: &mut AuditState, class: AuditClass, limit: u32) -> Step<u32> {
        let oldest_kept = self.now().saturating_sub(state.retention.max_age_ms);
        let (first, next) = &mut state.queues[class as usize];
        let mut removed = 0;
        while removed < limit && *first < *next {
            let over_cap = *next - *first > state.retention.cap(class);
            if !over_cap && audit_log::entry(&self.kv, class, *first)?.clock_ms >= oldest_kept {
                break;
            }
            self.kv.delete(keys::audit_entry(class, *first));
            *first += 1;
            removed += 1;
        }
        Ok(removed)
    }
}
