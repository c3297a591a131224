//! Fails calls at once while the members are known to have no quorum.
//!
//! Background work keeps its retries and their timeout, because those pace its loops and let it outlast a short outage.

use super::{GroupClient, Inner, PAUSE, TRY};
use crate::MetaError;
use bytes::Bytes;
use futures::{StreamExt, stream::FuturesUnordered};
use holdfast_meta_raft_machine::ask::{Ask, HeaderNow};
use holdfast_net::Remote;
use holdfast_proto::{self as proto, call::Method};
use std::{collections::BTreeMap, pin::pin, time::Duration};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

/// A diagnosis can be seconds old. If a member answers a read within this time, no call fails.
const CONFIRMATION: Duration = Duration::from_millis(500);

tokio::task_local! {
    static BACKGROUND: ();
}

/// Runs `work`, whose metadata calls wait for a lost quorum until their timeout. Tasks that it spawns do not inherit this.
pub fn in_background<F: Future>(work: F) -> impl Future<Output = F::Output> {
    BACKGROUND.scope((), work)
}

/// The next loss of the quorum, as one call sees it. For background work it never begins.
#[derive(Clone, Default)]
pub(super) struct Outage(Option<watch::Receiver<bool>>);

impl Outage {
    /// The outage that ends a call for all of `callers`.
    pub(super) fn of_any<'a>(mut callers: impl Iterator<Item = &'a Self>) -> Self {
        callers.find(|caller| caller.0.is_some()).cloned().unwrap_or_default()
    }

    pub(super) fn has_begun(&self) -> bool {
        self.0.as_ref().is_some_and(|lost| lost.has_changed().unwrap_or(false))
    }

    /// Runs `call` until the outage begins. As after a timeout, a write may or may not be applied then.
    pub(super) async fn interrupt<T>(
        self,
        call: impl Future<Output = Result<T, MetaError>>,
    ) -> Result<T, MetaError> {
        let begun = async { self.0?.changed().await.ok() };
        tokio::select! {
            biased;
            Some(()) = begun => Err(no_quorum()),
            result = call => result,
        }
    }
}

fn no_quorum() -> MetaError {
    MetaError::Unreachable("its members have no quorum".to_owned())
}

impl GroupClient {
    /// Fails new and waiting calls until a member answers a linearizable read. Background work is exempt: see
    /// [`in_background`]. Calls keep failing if the future is dropped.
    pub async fn fail_calls_until_quorum(&self) {
        let mut quorum = pin!(self.inner.until_quorum());
        if timeout(CONFIRMATION, &mut quorum).await.is_err() {
            self.inner.is_quorum_lost.send_replace(true);
            quorum.await;
            self.inner.is_quorum_lost.send_replace(false);
        }
    }
}

impl Inner {
    /// The outage that would end the current task's call. It is an error if that has begun.
    pub(super) fn next_outage(&self) -> Result<Outage, MetaError> {
        if BACKGROUND.try_with(|()| ()).is_ok() {
            return Ok(Outage(None));
        }
        let mut lost = self.is_quorum_lost.subscribe();
        if *lost.borrow_and_update() { Err(no_quorum()) } else { Ok(Outage(Some(lost))) }
    }

    /// Asks all members at once, so that one that hangs does not delay the others.
    async fn until_quorum(&self) {
        let members = self.members.load_full();
        let mut reads: FuturesUnordered<_> =
            members.values().chain(&self.seeds).map(until_it_reads).collect();
        if let Some(address) = reads.next().await {
            // Every member has timed out during the outage. Calls should try this one first.
            self.silent.rcu(|silent| {
                let mut silent = BTreeMap::clone(silent);
                silent.remove(address);
                silent
            });
        }
    }
}

/// Returns the member's address.
async fn until_it_reads(member: &Remote) -> &str {
    let query = Bytes::from(Ask::from(HeaderNow {}).to_bytes());
    while member.call(Method::Ask(proto::Ask::default()), query.clone(), TRY).await.is_err() {
        sleep(PAUSE).await;
    }
    member.address()
}
