//! Keeps the best results of a search, in bounded memory.

use super::query::{Field, Order, Query, Value};
use crate::{
    Session,
    dates_taken::DatesTaken,
    error::{Result, fail},
    item::Item,
    multistatus::seconds,
};
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::{Entry, Space};
use hyper::StatusCode;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// Results of one answer. They are held in memory until the response is sent.
const RESULTS_MAX: usize = 20_000;

/// An item's position by one order. The least comes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Ascending(Value),
    Descending(Reverse<Value>),
}

pub(super) struct Results {
    query: Query,
    favourites: BTreeSet<NodeId>,
    dates: DatesTaken,
    /// By the rank in the first order, if there is one.
    best: Best<Option<Rank>, Item>,
}

impl Results {
    pub fn new(query: Query, favourites: BTreeSet<NodeId>) -> Self {
        Self { best: Best::new(query.limit, RESULTS_MAX), query, favourites, dates: DatesTaken::default() }
    }

    /// Reads what the query needs to know of these entries. It comes before they are offered.
    pub async fn prepare(&mut self, session: &Session, space: &Space, entries: Vec<&Entry>) -> Result<()> {
        if self.query.uses(Field::Taken) {
            self.dates.add(session, space, entries).await?;
        }
        Ok(())
    }

    /// Whether the item matches, and is not behind the results that were dropped.
    pub fn accepts(&self, item: &Item) -> bool {
        !self.is_settled()
            && self.query.condition.holds(&|field| self.value(item, field))
            && self.best.accepts(&self.first_rank(item))
    }

    pub fn offer(&mut self, item: Item) {
        if self.accepts(&item) {
            self.best.insert(self.first_rank(&item), item);
        }
    }

    /// Whether the same file or folder was found in the same branch.
    pub fn has(&self, item: &Item) -> bool {
        let is_same = |known: &Item| {
            known.entry.node == item.entry.node && known.place.branch.top_id() == item.place.branch.top_id()
        };
        self.best.groups.values().flatten().any(is_same)
    }

    /// Whether no further item can change the answer.
    pub fn is_settled(&self) -> bool {
        let is_unordered = self.query.orders.is_empty();
        (is_unordered && self.best.count >= self.query.limit)
            || (self.best.has_overflowed() && (is_unordered || self.query.limit > RESULTS_MAX))
    }

    /// The results in order. In an order by time, all with the time of the last are included, even beyond the limit: the
    /// apps start their next page after that time.
    pub fn finish(mut self) -> Result<Vec<Item>> {
        if self.best.has_overflowed() {
            let message = format!("a search can return at most {RESULTS_MAX} results: narrow it");
            return fail(StatusCode::FORBIDDEN, message);
        }
        let mut items: Vec<Item> = std::mem::take(&mut self.best.groups).into_values().flatten().collect();
        let orders = &self.query.orders;
        items.sort_by_cached_key(|item| {
            orders.iter().map(|order| self.rank(item, *order)).collect::<Vec<_>>()
        });
        if orders.first().is_none_or(|order| !matches!(order.field, Field::Modified | Field::Taken)) {
            items.truncate(self.query.limit);
        }
        Ok(items)
    }

    fn first_rank(&self, item: &Item) -> Option<Rank> {
        self.query.orders.first().map(|order| self.rank(item, *order))
    }

    fn rank(&self, item: &Item, order: Order) -> Rank {
        let value = self.value(item, order.field);
        if order.is_descending { Rank::Descending(Reverse(value)) } else { Rank::Ascending(value) }
    }

    fn value(&self, item: &Item, field: Field) -> Value {
        match field {
            Field::Name => Value::text(item.name()),
            Field::MediaType => Value::text(item.media_type()),
            // The apps know only whole seconds.
            Field::Modified => Value::Number(seconds(item.modified_ms()) * 1000),
            Field::Taken => Value::Number(self.dates.seconds(item) * 1000),
            Field::Size => Value::Number(i64::try_from(item.bytes()).unwrap_or(i64::MAX)),
            Field::FileId => Value::Number(item.file_id().cast_signed()),
            Field::Favourite => Value::Number(self.favourites.contains(&item.entry.node).into()),
            Field::IsFolder => Value::Number(item.is_folder().into()),
        }
    }
}

/// The `limit` items with the least keys, and all that tie with the last of them.
struct Best<K, T> {
    limit: usize,
    capacity: usize,
    groups: BTreeMap<K, Vec<T>>,
    count: usize,
    /// The least key that was dropped.
    cutoff: Option<K>,
}

impl<K: Ord, T> Best<K, T> {
    fn new(limit: usize, capacity: usize) -> Self {
        Self { limit, capacity, groups: BTreeMap::new(), count: 0, cutoff: None }
    }

    fn accepts(&self, key: &K) -> bool {
        self.cutoff.as_ref().is_none_or(|cutoff| key < cutoff)
    }

    fn insert(&mut self, key: K, item: T) {
        if !self.accepts(&key) {
            return;
        }
        self.groups.entry(key).or_default().push(item);
        self.count += 1;
        while let Some(last) = self.groups.last_entry() {
            let others = self.count - last.get().len();
            if others < self.limit && self.count <= self.capacity {
                break;
            }
            (self.count, self.cutoff) = (others, Some(last.remove_entry().0));
        }
    }

    /// Whether items within the limit were dropped for lack of capacity. Better items can still replace them.
    fn has_overflowed(&self) -> bool {
        self.cutoff.is_some() && self.count < self.limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    #[test]
    fn the_best_are_complete_with_their_ties_unless_they_exceed_the_capacity() {
        const CAPACITY: usize = 8;
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..5000 {
            let limit: usize = random.random_range(1..12);
            let mut keys: Vec<u8> =
                (0..random.random_range(0..40)).map(|_| random.random_range(0..6)).collect();
            let mut best = Best::new(limit, CAPACITY);
            for key in &keys {
                best.insert(*key, *key);
                assert!(best.count <= CAPACITY);
            }
            keys.sort_unstable();
            let last = keys.get(limit - 1).copied().unwrap_or(u8::MAX);
            keys.retain(|key| *key <= last);
            assert_eq!(best.has_overflowed(), keys.len() > CAPACITY, "{limit} {keys:?}");
            if !best.has_overflowed() {
                assert_eq!(best.groups.into_values().flatten().collect::<Vec<u8>>(), keys);
            }
        }
    }
}
