//! Reading the audit log. (The module `audit` checks reference counts, and is unrelated.)

use crate::{
    keys,
    records::{AuditClass, AuditEntry, AuditState, Record},
};
use holdfast_core::kv::{KvError, View};
use serde::{Deserialize, Serialize};

/// Entries in one page, and entries that one query examines.
pub const PAGE_MAX: u32 = 1000;
const EXAMINED_MAX: usize = 5000;

/// Selects entries. All conditions must hold.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AuditFilter {
    /// Inclusive.
    pub since_ms: Option<u64>,
    /// Exclusive.
    pub until_ms: Option<u64>,
    /// The whole actor, or one of its parts between `:` and `/`.
    pub actor: Option<String>,
    /// The whole action, or its noun.
    pub action: Option<String>,
}

impl AuditFilter {
    fn matches(&self, AuditEntry { time_ms, event, .. }: &AuditEntry) -> bool {
        let is_actor = |wanted: &String| {
            event.actor == *wanted || event.actor.split([':', '/']).any(|part| part == wanted)
        };
        let is_action = |wanted: &String| {
            event.action.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        self.since_ms.is_none_or(|since| *time_ms >= since)
            && self.until_ms.is_none_or(|until| *time_ms < until)
            && self.actor.as_ref().is_none_or(is_actor)
            && self.action.as_ref().is_none_or(is_action)
    }
}

/// Entries, newest first. A page can be short or empty although more follow.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AuditPage {
    pub entries: Vec<AuditEntry>,
    /// The `before` of the next page; `None` at the end of the log.
    pub next: Option<u64>,
}

/// # Errors
/// If the state cannot be read.
pub fn state<V: View + ?Sized>(view: &V) -> Result<AuditState, KvError> {
    view.get(&keys::audit_state())?
        .map_or_else(|| Ok(AuditState::default()), |bytes| AuditState::from_bytes(&bytes))
}

pub(crate) fn entry<V: View + ?Sized>(
    view: &V,
    class: AuditClass,
    position: u64,
) -> Result<AuditEntry, KvError> {
    let missing = || KvError::Damaged(format!("entry {position} of the audit log is missing"));
    AuditEntry::from_bytes(&view.get(&keys::audit_entry(class, position))?.ok_or_else(missing)?)
}

/// Up to `limit` matching entries whose numbers are below `before`.
///
/// # Errors
/// If the state cannot be read.
pub fn page<V: View + ?Sized>(
    view: &V,
    filter: &AuditFilter,
    before: Option<u64>,
    limit: u32,
) -> Result<AuditPage, KvError> {
    let queues = state(view)?.queues;
    let previous = |class: AuditClass, position: u64| -> Result<Option<(u64, AuditEntry)>, KvError> {
        if position == queues[class as usize].0 {
            return Ok(None);
        }
        Ok(Some((position - 1, entry(view, class, position - 1)?)))
    };
    // The newest unread entry of each class, found by binary search.
    let mut heads = Vec::new();
    for class in AuditClass::ALL {
        heads.extend(previous(
            class,
            position_of(view, class, queues[class as usize], before.unwrap_or(u64::MAX))?,
        )?);
    }
    let mut page = AuditPage::default();
    for _ in 0..EXAMINED_MAX {
        heads.sort_unstable_by_key(|(_, entry)| entry.number);
        let Some((position, entry)) = heads.pop() else { break };
        heads.extend(previous(entry.event.class, position)?);
        page.next = (!heads.is_empty()).then_some(entry.number);
        if filter.matches(&entry) {
            page.entries.push(entry);
        }
        if page.entries.len() >= limit.clamp(1, PAGE_MAX) as usize {
            break;
        }
    }
    Ok(page)
}

/// The position in a class's queue of the first entry whose number is at least `number`.
fn position_of<V: View + ?Sized>(
    view: &V,
    class: AuditClass,
    (mut low, mut high): (u64, u64),
    number: u64,
) -> Result<u64, KvError> {
    while low < high {
        let middle = low + (high - low) / 2;
        match entry(view, class, middle)?.number < number {
            true => low = middle + 1,
            false => high = middle,
        }
    }
    Ok(low)
}

/// Some of the entries that follow the number `after`, oldest first.
///
/// # Errors
/// If the state cannot be read.
pub fn following<V: View + ?Sized>(view: &V, after: u64) -> Result<Vec<AuditEntry>, KvError> {
    const COUNT: usize = 200;
    let (state, mut found) = (state(view)?, Vec::new());
    for class in AuditClass::ALL.into_iter().filter(|_| state.last_number > after) {
        let queue = state.queues[class as usize];
        for position in (position_of(view, class, queue, after + 1)?..queue.1).take(COUNT) {
            found.push(entry(view, class, position)?);
        }
    }
    found.sort_unstable_by_key(|entry| entry.number);
    found.truncate(COUNT);
    Ok(found)
}
