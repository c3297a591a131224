//! Waits for changes of all folders in one call. See "Subscriptions" in docs/formats/sync-protocol.md.

use super::Api;
use holdfast_client_engine::error::Result;
use holdfast_client_link::{Connection, LinkError, PATIENCE, Stream};
use holdfast_proto::sync::{Call, Notice, Subscribe, Watch, call::Call as Asked, reply::Reply};
use std::{
    collections::HashMap,
    io,
    time::{Duration, Instant},
};
use tokio::sync::{mpsc, oneshot};

/// How long a refusal to subscribe is believed. A cluster accepts once its upgrade is finished.
const RETRY_AFTER: Duration = Duration::from_secs(600);

/// Watches that wait to be sent.
const QUEUE: usize = 64;

/// Gets `None` if the gateway has no subscriptions.
type Waiter = oneshot::Sender<Option<Notice>>;

/// The handle of a connection's subscription, which ends when this is dropped.
pub(super) struct Subscription(mpsc::Sender<(Watch, Waiter)>);

impl Subscription {
    fn start(connection: Connection) -> Self {
        let (sender, mut watches) = mpsc::channel(QUEUE);
        tokio::spawn(async move {
            if let Err(error) = run(&connection, &mut watches).await {
                tracing::debug!(%error, "the subscription failed");
            }
        });
        Self(sender)
    }
}

impl Api {
    /// Waits until a space's journal no longer ends at `cursor`, or the role or the incoming files differ from those given.
    /// Returns `None` at once if the server has no subscriptions; [`Api::changes_within`] then does the waiting.
    ///
    /// # Errors
    /// If the access ends or the connection fails.
    pub async fn watch(
        &self,
        space: &str,
        cursor: u64,
        read_only: Option<bool>,
        incoming_mark: Option<u64>,
    ) -> Result<Option<Notice>> {
        let watch = Watch { space: space.to_owned(), cursor, read_only, incoming_mark, ..Watch::default() };
        let (waiter, answer) = oneshot::channel();
        self.connection().await?;
        self.queue_watch(watch, waiter).await;
        match answer.await {
            Ok(Some(Notice { failure: Some(failure), .. })) => Err(LinkError::Refused(failure).into()),
            Ok(notice) => Ok(notice),
            Err(_) => {
                // Another folder may have connected again already.
                let mut open = self.open.lock().await;
                open.take_if(|open| open.subscription.as_ref().is_some_and(|ended| ended.0.is_closed()));
                Err(LinkError::Io(io::ErrorKind::ConnectionAborted.into()).into())
            }
        }
    }

    /// Drops `waiter` if the connection has ended.
    async fn queue_watch(&self, watch: Watch, waiter: Waiter) {
        let sender = self.open.lock().await.as_mut().map(|open| {
            open.subscription.get_or_insert_with(|| Subscription::start(open.connection.clone())).0.clone()
        });
        if let Some(sender) = sender {
            let _has_ended = sender.send((watch, waiter)).await.is_err();
        }
    }
}

async fn run(
    connection: &Connection,
    watches: &mut mpsc::Receiver<(Watch, Waiter)>,
) -> Result<(), LinkError> {
    loop {
        match subscribe(connection).await {
            Ok(mut stream) => {
                let mut waiters = HashMap::new();
                let ended = relay(&mut stream, watches, &mut waiters).await;
                // A waiter that wakes must find the subscription closed.
                watches.close();
                return ended;
            }
            // If the cause is not the server's age, the long poll reports it.
            Err(LinkError::Refused(failure)) => {
                tracing::debug!(reason = %failure.message, "no subscription; using long polls");
            }
            Err(error) => return Err(error),
        }
        let refused = Instant::now();
        while refused.elapsed() < RETRY_AFTER {
            let Some((_, waiter)) = watches.recv().await else { return Ok(()) };
            let _was_cancelled = waiter.send(None).is_err();
        }
    }
}

async fn subscribe(connection: &Connection) -> Result<Stream, LinkError> {
    let mut stream = connection.stream().await?;
    stream.send(&Call { call: Some(Asked::Subscribe(Subscribe {})) }).await?;
    let Some(Reply::Done(_)) = stream.reply(PATIENCE).await? else {
        return Err(LinkError::Malformed("the reply does not match the request"));
    };
    stream.set_idle();
    Ok(stream)
}

async fn relay(
    stream: &mut Stream,
    watches: &mut mpsc::Receiver<(Watch, Waiter)>,
    waiters: &mut HashMap<u64, Waiter>,
) -> Result<(), LinkError> {
    let mut id = 0;
    loop {
        tokio::select! {
            next = watches.recv() => {
                let Some((watch, waiter)) = next else { return Ok(()) };
                let cancel = waiters.extract_if(|_, waiter| waiter.is_closed()).map(|(id, _)| id).collect();
                id += 1;
                waiters.insert(id, waiter);
                stream.send(&Watch { id, cancel, ..watch }).await?;
            }
            readable = stream.readable() => {
                readable?;
                let Some(Reply::Notice(notice)) = stream.reply(PATIENCE).await? else {
                    return Err(LinkError::Malformed("the server ended the subscription"));
                };
                if let Some(waiter) = waiters.remove(&notice.id) {
                    let _was_cancelled = waiter.send(Some(notice)).is_err();
                }
            }
        }
    }
}
