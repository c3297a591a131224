//! Finds a bucket by its name.
//!
//! At most one partition has a bucket with some name, so a bucket that is found is the right one. A miss counts only if the
//! root routes the name to the same partition during the lookup.

use crate::{Groups, ROOT, Router};
use futures::future::try_join;
use holdfast_core::ids::PartitionId;
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, LookAt, LookToRead, Question, RouteOf},
    records::BucketRoute,
};

/// A query about the bucket with some name.
pub(crate) trait ByName: Question {
    fn name(&self) -> &str;

    fn is_found(answer: &Self::Answer) -> bool;

    /// Gives the answer the number of the root's last change of identities, if it has a place for it.
    fn set_identities(answer: &mut Self::Answer, number: u64);
}

impl ByName for BucketNamed {
    fn name(&self) -> &str {
        &self.name
    }

    fn is_found(answer: &Self::Answer) -> bool {
        answer.is_some()
    }

    fn set_identities(_: &mut Self::Answer, _: u64) {}
}

impl ByName for LookAt {
    fn name(&self) -> &str {
        &self.bucket
    }

    fn is_found(answer: &Self::Answer) -> bool {
        answer.bucket.is_some()
    }

    fn set_identities(answer: &mut Self::Answer, number: u64) {
        answer.identities = number;
    }
}

impl ByName for LookToRead {
    fn name(&self) -> &str {
        &self.at.bucket
    }

    fn is_found((look, _): &Self::Answer) -> bool {
        look.bucket.is_some()
    }

    fn set_identities((look, _): &mut Self::Answer, number: u64) {
        look.identities = number;
    }
}

impl<G: Groups> Router<'_, G> {
    pub(crate) async fn by_name<Q: ByName>(&self, query: Q) -> Result<Q::Answer, G::Error> {
        let (name, guess) = (query.name(), self.0.cached_route(query.name()));
        // The name may have left a partition that is down now.
        let answer = self.look_in(guess, &query).await.inspect_err(|_| self.0.cache_route(name, ROOT))?;
        if Q::is_found(&answer) || name.is_empty() {
            return Ok(answer);
        }
        let partition = self.route(name).await?.map_or(ROOT, |route| route.partition);
        if partition == guess {
            return Ok(answer);
        }
        self.0.cache_route(name, partition);
        self.look_in(partition, &query).await
    }

    pub(crate) async fn route(&self, name: &str) -> Result<Option<BucketRoute>, G::Error> {
        self.0.ask_directory(RouteOf { name: name.to_owned() }).await
    }

    async fn look_in<Q: ByName>(&self, partition: PartitionId, query: &Q) -> Result<Q::Answer, G::Error> {
        if partition.is_root() {
            return self.0.ask(ROOT, query.clone()).await;
        }
        // The root is read for every request, so a revocation takes effect at once.
        let identities = self.0.ask(ROOT, LookAt::identities());
        let (mut answer, root) = try_join(self.0.ask(partition, query.clone()), identities).await?;
        Q::set_identities(&mut answer, root.identities);
        Ok(answer)
    }
}
