//! One user's notifications: an attached record for each, and a summary that every change compares and swaps.

use crate::{Channels, DAY_MS, Event, HOUR_MS, MINUTE_MS};
use holdfast_boxed::boxed;
use holdfast_gateway_identity::{
    IdentityError,
    attached::{Attached, Edit, Expect, to_text},
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{collections::BTreeMap, time::Duration};

const PREFIX: &str = "notification/";
const SUMMARY: &str = "notifications";

/// Notifications of one user. Each change reads them all.
const KEPT_MAX: usize = 200;

/// Notifications that one user or link may have in a list, and may add in an hour. It cannot push the others out.
const PER_SOURCE_MAX: usize = 50;

/// Notifications from one source in an hour that are mailed promptly. Further ones wait an hour for one mail.
const PROMPT_MAILS_MAX: usize = 10;

/// Uploads by one sender through one link are one notification until they pause this long.
const MERGE_MS: u64 = 10 * MINUTE_MS;

/// Attempts while other requests change the same list.
const ATTEMPTS: u64 = 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Mailing {
    Unwanted,
    Pending,
    /// The mail with this id carries the notification.
    In(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    /// Grows with each notification of a user.
    pub id: u64,
    pub at_ms: u64,
    pub read: bool,
    pub event: Event,
    /// False if the user wants it only by mail.
    listed: bool,
    mailing: Mailing,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Summary {
    revision: u64,
    last_id: u64,
    unread: u64,
    /// When the queued mail for the pending notifications is due.
    mail_due_ms: u64,
}

#[derive(Clone, Default, PartialEq)]
pub(crate) struct List {
    summary: Summary,
    entries: BTreeMap<u64, Notification>,
}

impl List {
    /// Merges an event into a recent notification, or recognizes it as a repetition.
    fn absorb(&mut self, event: &Event, now_ms: u64) -> bool {
        for entry in self.entries.values_mut().rev() {
            let age_ms = now_ms.saturating_sub(entry.at_ms);
            match (&mut entry.event, event) {
                (
                    Event::Uploaded { link, sender, files, .. },
                    Event::Uploaded { link: new_link, sender: new_sender, files: more, .. },
                ) if *link == *new_link && *sender == *new_sender && age_ms < MERGE_MS => {
                    *files = files.saturating_add(*more);
                    entry.at_ms = now_ms;
                    entry.read = false;
                    return true;
                }
                (Event::NewFiles { target, files }, Event::NewFiles { target: new, files: more })
                    if target == new && !entry.read && age_ms < MERGE_MS =>
                {
                    *files = files.saturating_add(*more);
                    return true;
                }
                (Event::Shared { target, .. }, Event::Shared { target: new, .. })
                    if target.node == new.node && target.bucket == new.bucket && age_ms < DAY_MS =>
                {
                    return true;
                }
                (
                    Event::Mentioned { target, comment, .. },
                    Event::Mentioned { target: new, comment: new_comment, .. },
                ) if target.node == new.node && *comment == *new_comment => {
                    return true;
                }
                _ => {}
            }
        }
        false
    }

    /// Adds an event. Returns the time for which the caller must queue a mail, if it must.
    pub fn add(&mut self, event: &Event, channels: Channels, now_ms: u64, bundle_ms: u64) -> Option<u64> {
        if self.absorb(event, now_ms) {
            return None;
        }
        let same = self.entries.values().filter(|entry| entry.event.source() == event.source());
        let same: Vec<(u64, u64)> = same.map(|entry| (entry.id, entry.at_ms)).collect();
        let recent = same.iter().filter(|(_, at_ms)| now_ms.saturating_sub(*at_ms) < HOUR_MS).count();
        if recent >= PER_SOURCE_MAX {
            return None;
        }
        if let Some((oldest, _)) = same.first().filter(|_| same.len() >= PER_SOURCE_MAX) {
            self.entries.remove(oldest);
        }
        while self.entries.len() >= KEPT_MAX {
            self.entries.pop_first();
        }
        self.summary.last_id += 1;
        let (id, mailing) =
            (self.summary.last_id, if channels.mail { Mailing::Pending } else { Mailing::Unwanted });
        let entry = Notification {
            id,
            at_ms: now_ms,
            read: false,
            event: event.clone(),
            listed: channels.app,
            mailing,
        };
        self.entries.insert(id, entry);
        let due_ms = now_ms + if recent < PROMPT_MAILS_MAX { bundle_ms } else { bundle_ms.max(HOUR_MS) };
        let is_queued = now_ms < self.summary.mail_due_ms && self.summary.mail_due_ms <= due_ms;
        if !channels.mail || is_queued {
            return None;
        }
        self.summary.mail_due_ms = due_ms;
        Some(due_ms)
    }

    /// Assigns the pending notifications to the mail `id`, and returns its unread ones, oldest first.
    pub fn take_for_mail(&mut self, id: &str) -> Vec<Event> {
        let taken = Mailing::In(id.to_owned());
        self.summary.mail_due_ms = 0;
        for entry in self.entries.values_mut().filter(|entry| entry.mailing == Mailing::Pending) {
            entry.mailing = taken.clone();
        }
        let unread = self.entries.values().filter(|entry| entry.mailing == taken && !entry.read);
        unread.map(|entry| entry.event.clone()).collect()
    }

    fn unread(&self) -> u64 {
        self.entries.values().filter(|entry| entry.listed && !entry.read).count() as u64
    }

    /// The edits that turn `old` into this list, if the stored summary is still `stored`.
    fn edits(&self, old: &Self, stored: Option<&Value>) -> Result<Vec<Edit>, IdentityError> {
        let summary =
            Summary { revision: old.summary.revision + 1, unread: self.unread(), ..self.summary.clone() };
        // Written through `Value`, so that any release can rebuild the exact text for compare-and-swap.
        let value = Some(serde_json::json!(summary).to_string());
        let expect = Expect::Value(stored.map(Value::to_string));
        let mut edits = vec![Edit { name: SUMMARY.to_owned(), expect, value }];
        let edit = |id: u64, value: Option<String>| Edit {
            name: format!("{PREFIX}{id:020}"),
            expect: Expect::Any,
            value,
        };
        edits.extend(
            old.entries.keys().filter(|id| !self.entries.contains_key(*id)).map(|id| edit(*id, None)),
        );
        for entry in self.entries.values().filter(|entry| old.entries.get(&entry.id) != Some(*entry)) {
            edits.push(edit(entry.id, Some(to_text(entry)?)));
        }
        Ok(edits)
    }
}

async fn entries(records: &Attached) -> Result<BTreeMap<u64, Notification>, IdentityError> {
    let page = records.page::<Notification>(PREFIX, None, 2 * KEPT_MAX as u32).await?;
    Ok(page.records.into_iter().map(|(_, entry)| (entry.id, entry)).collect())
}

/// Lets `change` edit a user's list, and calls it again if another request was faster.
pub(crate) async fn update<R>(
    meta: &Meta,
    user: &str,
    change: impl Fn(&mut List) -> R,
) -> Result<R, IdentityError> {
    let records = Attached::of_user(meta, user);
    for attempt in 1..=ATTEMPTS {
        let stored = records.get::<Value>(SUMMARY).await?;
        let summary: Summary =
            stored.clone().and_then(|value| serde_json::from_value(value).ok()).unwrap_or_default();
        let old = List { summary, entries: entries(&records).await? };
        let mut new = old.clone();
        let result = change(&mut new);
        if new == old {
            return Ok(result);
        }
        let edits = new.edits(&old, stored.as_ref())?;
        if records.edit(edits).await? {
            return Ok(result);
        }
        let pause = Duration::from_millis(rand::random_range(0..=10 * attempt));
        tokio::time::sleep(pause).await;
    }
    Err(IdentityError::Busy("too many notifications are arriving at once: try again"))
}

/// All notifications that a user gets in the app, newest first. The caller must check that the user may still see a
/// comment's excerpt.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn notifications(meta: &Meta, user: &str) -> Result<Vec<Notification>, IdentityError> {
    let all = entries(&Attached::of_user(meta, user)).await?;
    Ok(all.into_values().rev().filter(|entry| entry.listed).collect())
}

/// Reads one small record.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn unread_count(meta: &Meta, user: &str) -> Result<u64, IdentityError> {
    Ok(Attached::of_user(meta, user).get::<Summary>(SUMMARY).await?.map_or(0, |summary| summary.unread))
}

/// Marks the notifications with these ids as read, or with `None` all. Returns how many stay unread.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn mark_read(meta: &Meta, user: &str, ids: Option<Vec<u64>>) -> Result<u64, IdentityError> {
    let mark = |list: &mut List| {
        for entry in list.entries.values_mut().filter(|entry| entry.listed) {
            entry.read |= ids.as_ref().is_none_or(|ids| ids.contains(&entry.id));
        }
        list.unread()
    };
    update(meta, user, mark).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Target;

    fn target(node: u64) -> Target {
        Target { node, bucket: "docs".to_owned(), name: "plans".to_owned(), is_folder: true }
    }

    fn shared(by: &str, node: u64) -> Event {
        Event::Shared { by: by.to_owned(), target: target(node), can_edit: false }
    }

    fn uploaded(sender: &str, files: u64) -> Event {
        Event::Uploaded { link: "l".to_owned(), target: target(1), sender: Some(sender.to_owned()), files }
    }

    fn add(list: &mut List, event: Event, now_ms: u64) -> Option<u64> {
        list.add(&event, Channels::default(), now_ms, 1000)
    }

    #[test]
    fn bursts_are_merged_and_repetitions_are_dropped() {
        let mut list = List::default();
        assert_eq!(add(&mut list, uploaded("a", 1), 0), Some(1000));
        for event in [uploaded("a", 4), uploaded("b", 1), shared("ann", 2), shared("ann", 2)] {
            assert_eq!(add(&mut list, event, 5), None);
        }
        assert_eq!(list.take_for_mail("m"), [uploaded("a", 5), uploaded("b", 1), shared("ann", 2)]);
        assert!(add(&mut list, uploaded("a", 1), 5 + MERGE_MS).is_some());
        assert_eq!(list.unread(), 4);
    }

    #[test]
    fn one_mail_carries_each_unread_notification() {
        let mut list = List::default();
        add(&mut list, shared("ann", 1), 0);
        add(&mut list, shared("ann", 2), 0);
        list.add(&shared("ann", 3), Channels { app: true, mail: false }, 0, 1000);
        list.entries.get_mut(&1).expect("the first").read = true;
        assert_eq!(list.take_for_mail("first"), [shared("ann", 2)]);
        assert!(list.take_for_mail("second").is_empty());
        assert_eq!(list.take_for_mail("first"), [shared("ann", 2)], "a retry has the same content");
    }

    #[test]
    fn one_user_cannot_flood_a_list_or_a_mailbox() {
        let (mut list, mut mails) = (List::default(), 0);
        add(&mut list, shared("ann", 0), 0);
        for node in 1..300 {
            mails += usize::from(add(&mut list, shared("bob", node), node * 2000).is_some());
        }
        assert_eq!(mails, PROMPT_MAILS_MAX + 1);
        assert_eq!(add(&mut list, shared("ann", 300), 600_000), Some(601_000));
        add(&mut list, shared("bob", 301), DAY_MS);
        assert_eq!(list.entries.len(), PER_SOURCE_MAX + 2);
        assert!(list.entries.contains_key(&1));
        for node in 400..700 {
            add(&mut list, shared(&format!("user{node}"), node), DAY_MS);
        }
        assert_eq!(list.entries.len(), KEPT_MAX);
        assert!(!list.entries.contains_key(&1));
    }
}
