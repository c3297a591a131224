//! Answers the queries whose scope is `Routed`. A merged answer has no common snapshot.
//!
//! A listing fails if a partition that may hold a part of it is down. The exceptions are `GrantingBuckets` and the
//! usage of owners. Otherwise one outage would fail every list of spaces, and the administration of users.

use crate::{Call, Groups, ROOT, Router, with_root};
use futures::future::try_join_all;
use holdfast_core::ids::{BucketId, PartitionId};
use holdfast_meta_raft_machine::{
    ask::{
        AccountOf, AnyAnswer, Ask, AttachedCounts, AttachedValues, BucketNamed, BucketUsageAfter,
        BucketsAfter, CapsOf, DamagedObjects, JournalHeads, NodeStates, OwnerStateOf, Question, UsedByOwners,
    },
    attached::Holder,
    buckets::BucketPage,
    health::{BUCKETS_MAX, DamageCursor, DamagePage},
    quotas::CapStatus,
    records::{Account, BucketUsage, OwnerUse},
};
use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet},
};

fn erased<'a, T: Any + Send + Sync, E>(
    answer: impl Future<Output = Result<T, E>> + Send + Sync + 'a,
) -> Call<'a, AnyAnswer, E> {
    Box::pin(async move { Ok(Box::new(answer.await?) as AnyAnswer) })
}

/// Merges sorted pages, each with a flag that more follow. The result ends where the first unfinished page ends.
fn merge_pages<T, K: Ord>(pages: Vec<(Vec<T>, bool)>, key: fn(&T) -> K) -> (Vec<T>, bool) {
    let end = pages.iter().filter(|(_, more)| *more).filter_map(|(items, _)| items.last().map(key)).min();
    let mut items: Vec<T> = pages.into_iter().flat_map(|(items, _)| items).collect();
    items.retain(|item| end.as_ref().is_none_or(|end| key(item) <= *end));
    items.sort_by_cached_key(key);
    // Every partition has an archive bucket, and a name can move between two reads.
    items.dedup_by_key(|item| key(item));
    assert!(items.is_sorted_by(|a, b| key(a) < key(b)), "a merged page is sorted and has each key once");
    (items, end.is_some())
}

impl<G: Groups> Router<'_, G> {
    /// The answer to a query, or `None` if its scope is not `Routed`.
    #[expect(clippy::wildcard_enum_match_arm, reason = "`scope` lists the other queries")]
    pub fn answer(&self, ask: Ask) -> Option<Call<'_, AnyAnswer, G::Error>> {
        Some(match ask {
            Ask::LookAt(query) => erased(self.by_name(query)),
            Ask::LookToRead(query) => erased(self.by_name(query)),
            Ask::BucketNamed(query) => erased(self.by_name(query)),
            Ask::AllBuckets(query) => erased(self.joined(None, query)),
            Ask::ConfiguredBuckets(query) => erased(self.joined(None, query)),
            Ask::SharesOf(query) => erased(self.joined(query.user.clone(), query)),
            Ask::FileSharesOf(query) => erased(self.joined(query.user.clone(), query)),
            Ask::IssuedSharesOf(query) => erased(self.joined(query.user.clone(), query)),
            Ask::IssuedFileSharesOf(query) => erased(self.joined(query.user.clone(), query)),
            Ask::ShareListing(query) => erased(async move {
                let limit = query.filter.limit as usize;
                let mut shares = self.joined(query.filter.guest.clone(), query).await?;
                shares.truncate(limit);
                Ok(shares)
            }),
            Ask::LinksAfter(query) => erased(async move {
                Ok(merge_pages(self.ask_all(&self.ready().await?, query).await?, |link| {
                    link.position.clone()
                }))
            }),
            Ask::BucketsAfter(query) => erased(self.buckets(query)),
            Ask::GrantingBuckets(query) => erased(async move {
                let pages = self.ask_those_up(&self.ready().await?, query).await?;
                Ok(merge_pages(pages.into_iter().flatten().collect(), |(bucket, _)| bucket.name.clone()))
            }),
            Ask::BucketUsageAfter(query) => erased(self.usage(query)),
            Ask::UsedByOwners(query) => erased(self.used_by_owners(query)),
            Ask::BucketOwners(query) => erased(async move {
                let partitions: BTreeSet<PartitionId> =
                    query.ids.iter().copied().map(BucketId::partition).collect();
                let found = self.ask_all(&Vec::from_iter(partitions), query).await?;
                Ok(found.into_iter().flatten().collect::<BTreeMap<_, _>>())
            }),
            Ask::AccountOf(query) => erased(self.account(query)),
            Ask::CapsOf(query) => erased(self.caps(query)),
            Ask::JournalHeads(JournalHeads { buckets }) => {
                erased(self.by_item(buckets, |id| id.partition(), |buckets| JournalHeads { buckets }))
            }
            Ask::NodeStates(NodeStates { nodes }) => {
                erased(self.by_item(nodes, |id| id.partition(), |nodes| NodeStates { nodes }))
            }
            Ask::AttachedValues(AttachedValues { wanted }) => erased(self.by_item(
                wanted,
                |(holder, _)| holder.partition(),
                |wanted| AttachedValues { wanted },
            )),
            Ask::AttachedCounts(AttachedCounts { holders }) => {
                erased(self.by_item(holders, Holder::partition, |holders| AttachedCounts { holders }))
            }
            Ask::DamagedObjects(query) => erased(self.damaged(query)),
            _ => return None,
        })
    }

    /// The lists of the partitions in which `guest` may have shares, or of all. They stay in the order of bucket ids.
    async fn joined<T, Q: Question<Answer = Vec<T>>>(
        &self,
        guest: Option<String>,
        query: Q,
    ) -> Result<Vec<T>, G::Error> {
        let partitions = match guest {
            Some(guest) => with_root(self.presence(&guest).await?.guest_in),
            None => self.ready().await?,
        };
        Ok(self.ask_all(&partitions, query).await?.into_iter().flatten().collect())
    }

    async fn buckets(&self, query: BucketsAfter) -> Result<BucketPage, G::Error> {
        let partitions = match &query.owner {
            Some(owner) => with_root(self.presence(owner).await?.owner_in),
            None => self.ready().await?,
        };
        Ok(merge_pages(self.ask_all(&partitions, query).await?, |(bucket, _)| bucket.name.clone()))
    }

    async fn usage(&self, query: BucketUsageAfter) -> Result<(Vec<(String, BucketUsage)>, bool), G::Error> {
        let limit = query.limit.clamp(1, BUCKETS_MAX) as usize;
        let (mut found, more) =
            merge_pages(self.ask_all(&self.ready().await?, query).await?, |(name, _)| name.clone());
        let more = more || found.len() > limit;
        found.truncate(limit);
        Ok((found, more))
    }

    /// Leaves out partitions that are down, so that users can be listed and disabled during an outage.
    async fn used_by_owners(&self, query: UsedByOwners) -> Result<BTreeMap<String, u64>, G::Error> {
        let mut sums = BTreeMap::new();
        for (owner, bytes) in
            self.ask_those_up(&self.ready().await?, query).await?.into_iter().flatten().flatten()
        {
            *sums.entry(owner).or_default() += bytes;
        }
        Ok(sums)
    }

    async fn account(&self, query: AccountOf) -> Result<Option<Account>, G::Error> {
        let Some(account) = self.0.ask(ROOT, query.clone()).await? else { return Ok(None) };
        Ok(Some(Account { used: account.used + self.used_outside_root(query.owner).await?.bytes, ..account }))
    }

    async fn caps(&self, query: CapsOf) -> Result<CapStatus, G::Error> {
        let status = self.0.ask(ROOT, query.clone()).await?;
        let used = [OwnerUse { bytes: 0, counts: status.used }, self.used_outside_root(query.owner).await?];
        Ok(CapStatus { used: used.into_iter().sum::<OwnerUse>().counts, ..status })
    }

    /// Uploads check this early, so it leaves out partitions that are down. The commit enforces the limits.
    async fn used_outside_root(&self, owner: String) -> Result<OwnerUse, G::Error> {
        if !self.0.seems_partitioned() {
            return Ok(OwnerUse::default());
        }
        let partitions = with_root(self.presence(&owner).await?.owner_in);
        let states = self.ask_those_up(&partitions[1..], OwnerStateOf { owner }).await?;
        Ok(states.into_iter().flatten().map(|state| state.used).sum())
    }

    /// Asks each item's partition, and answers in the order of the items. If a partition's answer ends early, so does this.
    async fn by_item<I, T, Q: Question<Answer = Vec<T>>>(
        &self,
        items: Vec<I>,
        partition_of: fn(&I) -> PartitionId,
        query: fn(Vec<I>) -> Q,
    ) -> Result<Vec<T>, G::Error> {
        let order: Vec<PartitionId> = items.iter().map(partition_of).collect();
        let mut parts = BTreeMap::<PartitionId, Vec<I>>::new();
        order.iter().zip(items).for_each(|(id, item)| parts.entry(*id).or_default().push(item));
        let (ids, calls): (Vec<_>, Vec<_>) =
            parts.into_iter().map(|(id, part)| (id, self.0.ask(id, query(part)))).unzip();
        let answers = try_join_all(calls).await?;
        let mut answers: BTreeMap<_, _> =
            ids.into_iter().zip(answers.into_iter().map(Vec::into_iter)).collect();
        Ok(order.iter().map_while(|id| answers.get_mut(id)?.next()).collect())
    }

    /// Searches the cursor's bucket in its partition, and then moves the cursor to the next name of any partition.
    async fn damaged(&self, query: DamagedObjects) -> Result<DamagePage, G::Error> {
        if self.ready().await?.len() == 1 {
            return self.0.ask(ROOT, query).await;
        }
        let name = query.from.bucket.clone();
        let mut page = match self.by_name(BucketNamed { name: name.clone() }).await? {
            Some(bucket) => self.0.ask(bucket.id.partition(), query).await?,
            None => DamagePage::default(),
        };
        page.versions.retain(|found| found.bucket == name);
        if page.next.as_ref().is_none_or(|next| next.bucket != name) {
            let (mut later, _) = self.usage(BucketUsageAfter { after: name, limit: 1 }).await?;
            page.next = later.pop().map(|(name, _)| DamageCursor::start_of(name));
        }
        Ok(page)
    }
}

#[cfg(test)]
mod tests {
    use super::merge_pages;

    #[test]
    fn a_merged_page_skips_nothing_that_an_unfinished_page_still_has() {
        let merged =
            |more| merge_pages(vec![(vec![1, 4], more), (vec![1, 2, 9], false), (vec![], false)], |n| *n);
        assert_eq!(merged(true), (vec![1, 2, 4], true));
        assert_eq!(merged(false), (vec![1, 2, 4, 9], false));
    }
}
