//! The metadata, wherever it is.

use crate::{BucketChange, MetaError, MetaHandle, RemoteMeta, Reply};
use futures::future::Either;
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, ChunkId, DomainId};
use holdfast_meta_raft_machine::{
    ask::{AnyAnswer, Ask, BucketsAfter, ConfiguredBuckets, Question, Topology},
    changes::{BucketChanges, ChangeCursor},
    command::{Outcome, Request},
    records::{Bucket, BucketConfig},
};
use holdfast_meta_raft_router::Call;
use holdfast_net::{
    timing::Wait,
    trace::{Span, SpanKind},
};
use std::sync::Arc;

/// The metadata as gateways and devices use it. Cheap to clone.
#[derive(Clone)]
pub enum Meta {
    /// In this process.
    Local(MetaHandle),
    Remote(RemoteMeta),
}

impl Meta {
    /// Has the metadata carry out `requests`; durable when the future ends. Whoever submits next is behind them.
    ///
    /// # Errors
    /// The future's: where they were not carried out, or it is not known.
    pub fn submit(&self, requests: Vec<Request>) -> Call<'static, Vec<Outcome>, MetaError> {
        let span = Span::child("metadata write", SpanKind::Client).waiting_for(Wait::Metadata);
        let _current = span.enter();
        Box::pin(span.wrap(match self {
            Self::Local(handle) => Either::Left(handle.submit(requests)),
            Self::Remote(remote) => Either::Right(remote.submit(requests)),
        }))
    }

    /// Submits one request; see [`Meta::submit`].
    ///
    /// # Errors
    /// As [`Meta::submit`].
    #[boxed(Sync)]
    pub async fn request(&self, request: Request) -> Result<Outcome, MetaError> {
        self.submit(vec![request]).await?.pop().ok_or(MetaError::Stopped)
    }

    /// The one value that all clones of a remote handle share, which is the identity cache. A local handle gets a new value.
    pub fn shared<T: std::any::Any + Default + Send + Sync>(&self) -> Arc<T> {
        match self {
            Self::Local(_) => Arc::default(),
            Self::Remote(remote) => remote.shared(),
        }
    }

    /// Whether the cluster version has reached `version`.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed(Sync)]
    pub async fn has_version(&self, version: u32) -> Result<bool, MetaError> {
        match self {
            Self::Local(handle) => Ok(handle.cluster_version() >= version),
            Self::Remote(remote) => remote.has_version(version).await,
        }
    }

    /// Who belongs to the cluster, and what is where. It is the same allocation for as long as it does not change.
    ///
    /// # Errors
    /// Where the state cannot be read or reached.
    #[boxed(Sync)]
    pub async fn shared_topology(&self) -> Result<Arc<Topology>, MetaError> {
        match self {
            Self::Local(handle) => handle.topology().await,
            Self::Remote(remote) => remote.topology().await,
        }
    }

    /// A copy of [`Meta::shared_topology`].
    ///
    /// # Errors
    /// As that.
    pub async fn topology(&self) -> Result<Topology, MetaError> {
        Ok(Arc::unwrap_or_clone(self.shared_topology().await?))
    }

    /// The buckets of the chosen partition in which anything changed after a cursor.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed(Sync)]
    pub async fn changed_buckets(&self, after: ChangeCursor) -> Result<BucketChanges, MetaError> {
        match self {
            Self::Local(handle) => handle.changed_buckets(BucketChange::Any, after).await,
            Self::Remote(remote) => remote.changed_buckets(after).await,
        }
    }

    /// Waits until [`Self::changed_buckets`] may have news. Without a member in this process, that is at once. Use a timeout,
    /// because the member can lag or be cut off.
    pub async fn until_changed(&self, after: ChangeCursor) {
        match self {
            Self::Local(handle) => handle.applied_after(after.index).await,
            Self::Remote(remote) => {
                if let Some(member) = remote.local_member() {
                    member.applied_after(after.index).await;
                }
            }
        }
    }

    /// All buckets with their configurations, by name, or those of one `owner`.
    ///
    /// # Errors
    /// Where the state cannot be read or reached.
    #[boxed(Sync)]
    pub async fn buckets(&self, owner: Option<&str>) -> Result<Vec<(Bucket, BucketConfig)>, MetaError> {
        let mut buckets: Vec<(Bucket, BucketConfig)> = Vec::new();
        loop {
            let after = buckets.last().map(|(bucket, _)| bucket.name.clone()).unwrap_or_default();
            let question = BucketsAfter { owner: owner.map(str::to_owned), after };
            let (page, more) = match self.ask(question).await {
                // A member of the version before.
                Err(MetaError::Refused(_)) => {
                    let mut all = self.ask(ConfiguredBuckets {}).await?;
                    all.retain(|(_, config)| owner.is_none_or(|owner| config.owner == owner));
                    return Ok(all);
                }
                answer => answer?,
            };
            buckets.extend(page);
            if !more {
                return Ok(buckets);
            }
        }
    }

    /// The ids of the chosen partition's buckets. They are read in pages, and other tasks run in between.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed(Sync)]
    pub async fn bucket_ids(&self) -> Result<Vec<BucketId>, MetaError> {
        let (mut ids, mut after) = (Vec::new(), String::new());
        loop {
            let (page, more) = self.ask_in(self.chosen(), BucketsAfter { owner: None, after }).await?;
            ids.extend(page.iter().map(|(bucket, _)| bucket.id));
            let Some((last, _)) = page.last().filter(|_| more) else { return Ok(ids) };
            after = last.name.clone();
            tokio::task::yield_now().await;
        }
    }

    /// The linearizable answer to a question.
    ///
    /// # Errors
    /// Where the state cannot be read or reached.
    pub fn ask<Q: Question>(&self, question: Q) -> Reply<'_, Q::Answer> {
        Reply::new(self.answer(question.into()))
    }

    /// Whether a member in this host's zone has none of these chunks, in a state that **can be old**. It is asked only if the
    /// leader may be in another zone.
    #[boxed(Sync)]
    pub async fn seem_new(&self, domain: DomainId, ids: &[ChunkId]) -> bool {
        match self {
            Self::Local(_) => false,
            Self::Remote(remote) => remote.seem_new(domain, ids).await,
        }
    }

    #[boxed(Sync)]
    async fn answer(&self, ask: Ask) -> Result<AnyAnswer, MetaError> {
        let span = Span::child("metadata read", SpanKind::Client).waiting_for(Wait::Metadata);
        span.set("holdfast.query", ask.type_name());
        let answer = match self {
            Self::Local(handle) => handle.answer(ask),
            Self::Remote(remote) => remote.answer(ask),
        };
        span.wrap(answer).await
    }
}
