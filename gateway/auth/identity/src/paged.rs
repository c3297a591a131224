//! A sorted map of strings that keeps recent writes in memory and the rest in pages on disk. A clone is a cheap snapshot.

mod file;

pub(crate) use file::PageFile;

use crate::records::{Map, entries};
use file::{Entries, Page};
use std::{io, sync::Arc};

/// The text of a full page. With the entries' bounds, it usually fits a slot of 32 KiB.
const PAGE_BYTES: usize = 24 << 10;
/// The memory of an entry in a map or a cache, beside its text.
const ENTRY_OVERHEAD: usize = 160;

fn memory_of(name: &str, value: Option<&str>) -> usize {
    ENTRY_OVERHEAD + name.len() + value.map_or(0, str::len)
}

#[derive(Clone, Default)]
pub(crate) struct PagedMap {
    /// The writes since the last spill. `None` hides an entry of a page.
    recent: Map<Option<String>>,
    recent_bytes: usize,
    pages: Arc<Vec<Arc<Page>>>,
}

/// Applies sorted changes to sorted entries.
fn overlay<T: Ord>(
    stored: impl Iterator<Item = (T, T)>,
    changes: impl Iterator<Item = (T, Option<T>)>,
) -> impl Iterator<Item = (T, T)> {
    let (mut stored, mut changes) = (stored.peekable(), changes.peekable());
    std::iter::from_fn(move || {
        while let Some((name, value)) =
            changes.next_if(|(name, _)| stored.peek().is_none_or(|(next, _)| name <= next))
        {
            stored.next_if(|(next, _)| *next == name);
            if let Some(value) = value {
                return Some((name, value));
            }
        }
        stored.next()
    })
}

/// Writes the changed entries as pages of about equal size.
fn rewrite(
    file: &Arc<PageFile>,
    old: &Entries,
    changes: Vec<(&str, Option<&str>)>,
) -> io::Result<Vec<Arc<Page>>> {
    let all: Vec<_> = overlay((0..).map_while(|index| old.get(index)), changes.into_iter()).collect();
    let bytes: usize = all.iter().map(|(name, value)| name.len() + value.len()).sum();
    let share = bytes.div_ceil(bytes / PAGE_BYTES + 1);
    let (mut pages, mut entries) = (Vec::new(), Entries::default());
    for (index, (name, value)) in all.iter().enumerate() {
        entries.push(name, value);
        if entries.bytes() >= share || index + 1 == all.len() {
            pages.push(Arc::new(file.write(&std::mem::take(&mut entries), name)?));
        }
    }
    Ok(pages)
}

impl PagedMap {
    /// The pages that can hold `name` or a later name.
    fn pages_from(&self, name: &str) -> &[Arc<Page>] {
        &self.pages[self.pages.partition_point(|page| &*page.last < name)..]
    }

    pub fn get(&self, name: &str) -> Option<String> {
        self.recent.get(name).cloned().unwrap_or_else(|| self.pages_from(name).first()?.get(name))
    }

    pub fn contains_key(&self, name: &str) -> bool {
        self.recent.get(name).map_or_else(|| self.get(name).is_some(), Option::is_some)
    }

    /// The entries whose names begin with `prefix` and sort after `prefix + after`, with the rest of their names.
    pub fn below(
        &self,
        prefix: &str,
        after: Option<&str>,
    ) -> Box<dyn Iterator<Item = (String, String)> + Send + Sync + '_> {
        let recent =
            entries(&self.recent, prefix, after).map(|(name, value)| (name.to_owned(), value.clone()));
        let prefix = prefix.to_owned();
        let start = after.map_or_else(|| prefix.clone(), |after| format!("{prefix}{after}\0"));
        let places = self.pages_from(&start).iter().flat_map(move |page| {
            let entries = page.entries();
            (entries.position(&start)..entries.len()).map(move |index| (entries.clone(), index))
        });
        let stored = places.map_while(move |(entries, index)| {
            let (name, value) = entries.get(index)?;
            Some((name.strip_prefix(&prefix)?.to_owned(), value.to_owned()))
        });
        Box::new(overlay(stored.fuse(), recent.fuse()))
    }

    /// [`Self::below`] without the values.
    pub fn names(&self, prefix: &str, after: Option<&str>) -> impl Iterator<Item = String> + use<'_> {
        self.below(prefix, after).map(|(name, _)| name)
    }

    /// Writes an entry, or removes it. This never reads or writes the disk.
    pub fn set(&mut self, name: &str, value: Option<&str>) {
        self.recent_bytes -= self.recent.get(name).map_or(0, |old| memory_of(name, old.as_deref()));
        if value.is_none() && self.pages.is_empty() {
            self.recent.remove_mut(name);
        } else {
            self.recent_bytes += memory_of(name, value);
            self.recent.insert_mut(name.to_owned(), value.map(str::to_owned));
        }
    }

    /// The memory that [`Self::spill`] would free.
    pub fn recent_bytes(&self) -> usize {
        self.recent_bytes
    }

    /// Moves the recent writes to disk. After an error, the map is unchanged.
    pub fn spill(&mut self, file: &Arc<PageFile>) -> io::Result<()> {
        *self = Self { pages: Arc::new(self.merged_pages(file)?), ..Self::default() };
        Ok(())
    }

    fn merged_pages(&self, file: &Arc<PageFile>) -> io::Result<Vec<Arc<Page>>> {
        let mut changes =
            self.recent.iter().map(|(name, value)| (name.as_str(), value.as_deref())).peekable();
        let mut pages = Vec::with_capacity(self.pages.len());
        for page in self.pages.iter() {
            let own: Vec<_> =
                std::iter::from_fn(|| changes.next_if(|(name, _)| *name <= &*page.last)).collect();
            match own.is_empty() {
                true => pages.push(page.clone()),
                false => pages.extend(rewrite(file, &page.read()?, own)?),
            }
        }
        pages.extend(rewrite(file, &Entries::default(), changes.collect())?);
        Ok(pages)
    }
}

#[cfg(test)]
mod tests;
