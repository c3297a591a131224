//! Reads identity records in pages, and follows their changes.

use crate::{
    keys::{self, Table},
    query,
};
use holdfast_core::{
    codec,
    kv::{KvError, View, prefix_end},
};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

/// An answer ends after this many bytes of records.
const PAGE_BYTES: usize = 1 << 20;

/// Log entries in one answer.
const CHANGES_MAX: usize = 1000;

/// An entry of the log. Its key holds the number of the change before it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Logged {
    pub number: u64,
    pub names: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdentityPage {
    /// The last change that the page includes.
    pub number: u64,
    /// Current values; `None` for a removed record.
    pub records: Vec<(String, Option<String>)>,
    pub more: bool,
}

/// The records whose names begin with `prefix` and sort after `after`.
///
/// # Errors
/// If the state cannot be read.
pub fn page(view: &(impl View + ?Sized), prefix: &str, after: &str) -> Result<IdentityPage, KvError> {
    let mut page = IdentityPage { number: query::identity_number(view)?, ..IdentityPage::default() };
    let (skipped, mut bytes) = (keys::identity("").len(), 0);
    let start = keys::identity(prefix).max([keys::identity(after), vec![0]].concat());
    view.scan(&start, &prefix_end(&keys::identity(prefix)), &mut |key, value| {
        page.more = bytes >= PAGE_BYTES;
        if page.more {
            return ControlFlow::Break(());
        }
        bytes += key.len() + value.len();
        page.records.push((text(&key[skipped..]), Some(text(value))));
        ControlFlow::Continue(())
    })?;
    Ok(page)
}

/// The records that changed after change number `after`; `None` if the log does not reach back so far.
/// A reader has a consistent state once it has applied a page without `more`.
///
/// # Errors
/// If the state cannot be read.
pub fn changes(view: &(impl View + ?Sized), after: u64) -> Result<Option<IdentityPage>, KvError> {
    let newest = query::identity_number(view)?;
    let (mut page, mut bytes) = (IdentityPage { number: after, ..IdentityPage::default() }, 0);
    for _ in 0..CHANGES_MAX {
        if page.number == newest || bytes >= PAGE_BYTES {
            break;
        }
        let Some(entry) = view.get(&keys::identity_change(page.number))? else { return Ok(None) };
        let Logged { number, names } =
            codec::decode("the metadata record of a change to users, access keys or policies", &entry)?;
        for name in names {
            let value = view.get(&keys::identity(&name))?.map(|value| text(&value));
            bytes += name.len() + value.as_ref().map_or(0, String::len);
            page.records.push((name, value));
        }
        page.number = number;
    }
    page.more = page.number != newest;
    Ok(Some(page))
}

/// The keys of up to two log entries that are older than change number `before`.
pub(crate) fn oldest(view: &(impl View + ?Sized), before: u64) -> Result<Vec<Vec<u8>>, KvError> {
    let entries = holdfast_core::kv::scan_prefix(view, &keys::table(Table::IdentityLog), 2)?;
    let is_old = |value: &[u8]| {
        codec::decode::<Logged>("the metadata record of a change to users, access keys or policies", value)
            .is_ok_and(|entry| entry.number < before)
    };
    Ok(entries.into_iter().filter(|(_, value)| is_old(value)).map(|(key, _)| key).collect())
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
