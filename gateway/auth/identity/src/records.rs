//! Identity records by name. A copy shares its memory with the original, so a change costs the same at any size.

use crate::paged::PagedMap;
use rpds::RedBlackTreeMapSync;
use std::{collections::BTreeSet, ops::Bound};

/// A sorted map that is cheap to clone.
pub type Map<V> = RedBlackTreeMapSync<String, V>;

/// The entries of a map whose names begin with `prefix` and sort after `prefix + after`, with the rest of their names.
pub fn entries<'a, V>(
    map: &'a Map<V>,
    prefix: &str,
    after: Option<&str>,
) -> impl Iterator<Item = (&'a str, &'a V)> + use<'a, V> {
    let start = after.map_or_else(
        || Bound::Included(prefix.to_owned()),
        |after| Bound::Excluded(format!("{prefix}{after}")),
    );
    let prefix = prefix.to_owned();
    map.range((start, Bound::Unbounded))
        .map_while(move |(name, value)| Some((name.strip_prefix(&prefix)?, value)))
}

#[derive(Clone, Default)]
pub struct Records {
    map: PagedMap,
    /// The names that were written or removed.
    touched: BTreeSet<String>,
    count: usize,
    bytes: usize,
    /// `HOLDER/ACCESS_KEY` for each access key.
    key_holders: PagedMap,
    /// The number and the bytes of the IAM records, by `iam/ACCOUNT/KIND/`.
    iam_usage: Map<(usize, usize)>,
}

/// The entry of a record in [`Records::key_holders`].
fn holder_entry(name: &str, text: &str) -> Option<String> {
    let access = name.strip_prefix("key/")?;
    let key: crate::Key = serde_json::from_str(text).ok()?;
    Some(format!("{}/{access}", key.user))
}

/// `iam/ACCOUNT/KIND/` of an IAM record's name.
fn iam_prefix(name: &str) -> Option<&str> {
    name.strip_prefix("iam/")?;
    name.match_indices('/').nth(2).map(|(at, _)| &name[..=at])
}

impl Records {
    pub fn get(&self, name: &str) -> Option<String> {
        self.map.get(name)
    }

    pub fn contains_key(&self, name: &str) -> bool {
        self.map.contains_key(name)
    }

    /// Whether a user of this name was deleted. The name cannot be used again.
    pub fn was_deleted(&self, user: &str) -> bool {
        self.contains_key(&format!("gone/{user}"))
    }

    /// The document of a shared policy.
    pub fn policy(&self, name: &str) -> Option<String> {
        self.get(&format!("policy/{name}"))
    }

    /// The names and documents of the shared policies, by name.
    pub fn policies_after<'a>(
        &'a self,
        after: Option<&str>,
    ) -> impl Iterator<Item = (String, String)> + use<'a> {
        self.page("policy/", after)
    }

    pub fn access_key(&self, access: &str) -> Option<crate::Key> {
        self.parse(&format!("key/{access}"))
    }

    /// The access keys of a user, or of the IAM user `ACCOUNT:NAME`.
    pub fn access_keys_of<'a>(&'a self, holder: &str) -> impl Iterator<Item = String> + use<'a> {
        self.key_holders.names(&format!("{holder}/"), None)
    }

    /// The access keys of all IAM users in an account.
    pub fn iam_access_keys<'a>(&'a self, account: &str) -> impl Iterator<Item = String> + use<'a> {
        self.key_holders
            .names(&format!("{account}:"), None)
            .filter_map(|rest| Some(rest.split_once('/')?.1.to_owned()))
    }

    /// The number of records below `iam/ACCOUNT/KIND/`.
    pub fn iam_count(&self, prefix: &str) -> usize {
        self.iam_usage.get(prefix).map_or(0, |(count, _)| *count)
    }

    /// The bytes of an account's IAM records.
    pub fn iam_bytes(&self, account: &str) -> usize {
        entries(&self.iam_usage, &format!("iam/{account}/"), None).map(|(_, (_, bytes))| *bytes).sum()
    }

    /// A JSON record; `None` if it is missing or damaged.
    pub fn parse<T: serde::de::DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_str(&self.get(name)?).ok()
    }

    /// The records whose names begin with `prefix`, with the rest of their names.
    pub fn below<'a>(&'a self, prefix: &str) -> impl Iterator<Item = (String, String)> + use<'a> {
        self.map.below(prefix, None)
    }

    /// [`Self::below`], after a name.
    pub fn page<'a>(
        &'a self,
        prefix: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = (String, String)> + use<'a> {
        self.map.below(prefix, after)
    }

    /// [`Self::page`] for JSON records. Damaged ones are left out.
    pub fn parse_below<'a, T: serde::de::DeserializeOwned>(
        &'a self,
        prefix: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = (String, T)> + use<'a, T> {
        self.page(prefix, after).filter_map(|(name, text)| Some((name, serde_json::from_str(&text).ok()?)))
    }

    /// The JSON records whose names begin with `prefix`. Damaged ones are left out.
    pub fn values_below<'a, T: serde::de::DeserializeOwned>(
        &'a self,
        prefix: &str,
    ) -> impl Iterator<Item = T> + use<'a, T> {
        self.parse_below(prefix, None).map(|(_, value)| value)
    }

    pub fn insert(&mut self, name: String, text: String) {
        self.remove(&name);
        self.count += 1;
        self.bytes += name.len() + text.len();
        if let Some(entry) = holder_entry(&name, &text) {
            self.key_holders.set(&entry, Some(""));
        }
        if let Some(prefix) = iam_prefix(&name) {
            let (count, bytes) = self.iam_usage.get(prefix).copied().unwrap_or_default();
            self.iam_usage.insert_mut(prefix.to_owned(), (count + 1, bytes + name.len() + text.len()));
        }
        self.map.set(&name, Some(&text));
        self.touched.insert(name);
    }

    pub fn remove(&mut self, name: &str) -> Option<String> {
        let text = self.map.get(name)?;
        self.map.set(name, None);
        self.count -= 1;
        self.bytes -= name.len() + text.len();
        if let Some(entry) = holder_entry(name, &text) {
            self.key_holders.set(&entry, None);
        }
        if let Some(prefix) = iam_prefix(name)
            && let Some((count, bytes)) = self.iam_usage.get(prefix).copied()
        {
            self.iam_usage.insert_mut(prefix.to_owned(), (count - 1, bytes - name.len() - text.len()));
        }
        self.touched.insert(name.to_owned());
        Some(text)
    }

    pub(crate) fn remove_below(&mut self, prefix: &str) {
        for name in self.below(prefix).map(|(rest, _)| format!("{prefix}{rest}")).collect::<Vec<_>>() {
            self.remove(&name);
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn maps(&mut self) -> [&mut PagedMap; 2] {
        [&mut self.map, &mut self.key_holders]
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn is_touched_below(&self, prefix: &str) -> bool {
        self.touched.iter().any(|name| name.starts_with(prefix))
    }

    /// The names that were written or removed since the last call.
    pub(crate) fn take_touched(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.touched)
    }
}
