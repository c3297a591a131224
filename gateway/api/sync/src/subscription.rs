//! One call that waits for changes of many spaces. See "Subscriptions" in docs/formats/sync-protocol.md.

use crate::{Answer, Ended, LIMIT_PATIENCE, Refused, Session, incoming::mark_of, refuse, say, say_done};
use holdfast_client_link::{PATIENCE, Stream, failure};
use holdfast_gateway_bucket::rates::Payer;
use holdfast_gateway_common::meter::Meter;
use holdfast_gateway_files::SpaceWatch;
use holdfast_meta_raft_machine::cluster_version::SUBSCRIPTIONS;
use holdfast_proto::sync::{Failure, Notice, Watch, failure::Code, reply::Reply};
use std::{collections::HashMap, sync::Arc};
use tokio::{
    sync::OwnedSemaphorePermit,
    task::{AbortHandle, JoinSet},
};

/// Watches of one connection, in all its subscriptions.
pub(crate) const WATCHES_MAX: usize = 2048;

/// Fits a space's name and the ids of all watches.
const WATCH_BYTES_MAX: usize = 32 << 10;

fn failed(id: u64, failure: Failure) -> Notice {
    Notice { id, failure: Some(failure), ..Notice::default() }
}

/// Watches of all connections that are checked again at once.
pub(super) const RECHECKS_MAX: usize = 64;

/// New watches of one connection that are checked at once. They run outside the priorities of requests.
pub(super) const FIRST_CHECKS_MAX: usize = 4;

impl Session {
    pub(super) async fn subscribe(self: &Arc<Self>, stream: &mut Stream) -> Answer {
        self.verified().await?;
        if self.door.gateway().is_before(SUBSCRIPTIONS).await? {
            let text = format!(
                "subscriptions need cluster version {SUBSCRIPTIONS}: finish the upgrade of all hosts"
            );
            return Err(Ended::Refused(Refused(failure(Code::Invalid, text))));
        }
        Meter::current().set_waiting();
        stream.set_idle();
        say_done(stream).await?;
        // Each watch is a task: polled from here, it could hold a shared lock while a slow client blocks the stream.
        let (mut tasks, mut by_id) = (JoinSet::<Notice>::new(), HashMap::<u64, AbortHandle>::new());
        loop {
            let finished = tokio::select! {
                biased;
                Some(finished) = tasks.join_next() => Some(finished),
                readable = stream.readable() => readable.map(|()| None)?,
            };
            let notice = match finished {
                Some(Ok(notice)) => notice,
                Some(Err(error)) if error.is_cancelled() => continue,
                Some(Err(_)) => {
                    return Err(Ended::Refused(Refused(failure(Code::Internal, "a watch failed"))));
                }
                None => {
                    let Some(length) = stream.length(PATIENCE, WATCH_BYTES_MAX).await? else { return Ok(()) };
                    let mut call: Watch = stream.body(length).await?;
                    let id = call.id;
                    let cancelled = std::mem::take(&mut call.cancel).into_iter().chain([id]);
                    cancelled.filter_map(|id| by_id.remove(&id)).for_each(|task| task.abort());
                    if let Ok(permit) = self.watches.clone().try_acquire_owned() {
                        by_id.insert(id, tasks.spawn(self.clone().notice(call, permit)));
                        continue;
                    }
                    failed(
                        id,
                        failure(Code::Busy, format!("a connection can watch at most {WATCHES_MAX} folders")),
                    )
                }
            };
            by_id.remove(&notice.id);
            say(stream, Reply::Notice(notice)).await?;
        }
    }

    async fn notice(self: Arc<Self>, call: Watch, _permit: OwnedSemaphorePermit) -> Notice {
        let waited = Meter::default().scope(self.wait_for_notice(&call));
        waited.await.unwrap_or_else(|Refused(failure)| failed(call.id, failure))
    }

    /// The steps are boxed, so that a waiting task is small.
    async fn wait_for_notice(&self, call: &Watch) -> Result<Notice, Refused> {
        let (signed, _) = self.caller()?;
        let mut turn = self.first_checks.acquire().await;
        let (mut watch, grants) = Box::pin(self.begin_watch(call)).await?;
        loop {
            let uploads_changed = self.door.incoming.changed(&signed.user);
            if let Some(notice) = Box::pin(self.check_watch(call, &mut watch, &grants)).await? {
                return Ok(notice);
            }
            drop(turn);
            tokio::select! {
                () = watch.changed(call.cursor) => {}
                () = uploads_changed, if call.incoming_mark.is_some() => {}
            }
            turn = self.door.rechecking.acquire().await;
        }
    }

    /// Also returns the shares that give the caller access now, and the digest of the closed folders.
    async fn begin_watch(&self, call: &Watch) -> Result<(SpaceWatch, (Vec<u64>, u32)), Refused> {
        let (signed, _) = self.caller()?;
        self.door.gateway().charge_within(Payer::User(&signed.user), LIMIT_PATIENCE).await?;
        let at = self.at(&call.space).await?;
        Ok((at.watch().await, (at.grants(), at.closed_digest())))
    }

    /// Authorizes the caller again, so that no notice follows a revocation.
    async fn check_watch(
        &self,
        call: &Watch,
        watch: &mut SpaceWatch,
        grants: &(Vec<u64>, u32),
    ) -> Result<Option<Notice>, Refused> {
        loop {
            let at = self.at(&call.space).await?;
            if !watch.is_of(&at) {
                return refuse(Code::NotFound, "the space was deleted, and a new one has its name");
            }
            if !watch.covers(&at) {
                *watch = at.watch().await;
                continue;
            }
            let head = at.changes_without_totals(call.cursor, 1).await?.head;
            let read_only = at.is_read_only();
            let incoming = call.incoming_mark.map(|_| self.door.incoming.list(&at)).unwrap_or_default();
            let incoming_mark = mark_of(&incoming);
            let has_other_grants = (at.grants(), at.closed_digest()) != *grants;
            let is_news = head != call.cursor
                || has_other_grants
                || call.read_only.is_some_and(|known| known != read_only)
                || call.incoming_mark.is_some_and(|known| known != incoming_mark);
            return Ok(is_news.then_some(Notice {
                id: call.id,
                head,
                read_only,
                failure: None,
                incoming,
                incoming_mark,
                has_other_grants: Some(has_other_grants),
            }));
        }
    }
}
