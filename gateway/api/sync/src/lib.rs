//! The sync door: people's devices, over QUIC. See docs/formats/sync-protocol.md.
//!
//! A connection is a device's; each of its streams carries one call. Who may do what is judged as at the S3 door, by the same
//! policies and on the metadata's newest state, so that whoever is revoked is so at once.

mod account;
mod arriving;
mod commit;
mod delta;
mod desktop;
mod history;
mod incoming;
mod limit;
mod listing;
mod matching;
mod parked;
mod read;
mod receipts;
mod record;
mod search;
mod sent;
mod sharing;
mod shelf;
mod small_files;
mod spaces;
mod stage;
mod store;
mod subscription;
mod trash;

use arc_swap::ArcSwapOption;
use futures::FutureExt;
use holdfast_boxed::boxed;
use holdfast_client_link::{
    FRAME_BYTES_MAX, Identity, LinkError, Listener, PATIENCE, Peer, Stream, decode, failure,
};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{NodeId, VersionId},
    seats::{Seat, Seats, address_of},
};
use holdfast_gateway_bucket::{
    Gateway,
    admission::{Party, Throttled, Work},
    rates::Payer,
};
use holdfast_gateway_common::{
    Operation,
    meter::Meter,
    priority::prioritized,
    proxy::{Proxies, read_proxy_header},
};
use holdfast_gateway_files::{Caller, ErrorKind, Files, GatewayError, Space, VersionRef, parse_pinned};
use holdfast_gateway_identity::IdentityError;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_gateway_preview::Previews;
use holdfast_gateway_search::Search;
use holdfast_meta_raft_machine::command::{Changed, Rejection};
use holdfast_meta_raft_server::{Meta, MetaError};
use holdfast_net::trace::Span;
use holdfast_proto::sync::{
    Call, Committed, Done, Failure, Outcome, Reply, VersionOf, call::Call as Asked, failure::Code, reply,
};
use receipts::Receipts;
use sent::Sent;
use std::{
    net::{IpAddr, SocketAddr},
    ops::Deref,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, Semaphore},
    task::JoinSet,
    time::{Instant, timeout_at},
};

pub use account::{found, renew_epoch};
pub use limit::ConnectionLimit;

/// The TLS version of every sync connection, for policy conditions. QUIC has no other.
const SYNC_TLS: &str = "1.3";

/// Devices cut files with this profile in every bucket, whatever the bucket's own profile is.
const DEVICE_CHUNKER: ChunkerProfile = ChunkerProfile::V1;

/// Connections of one device. Over WebSocket, each running call has its own.
const CONNECTIONS_OF_DEVICE: usize = 256;

/// Files of one user on their way at once, from all devices and to all: each has a chunk in memory. That is more than devices ask for.
const FILES_OF_USER: usize = 512;

/// Commits at once that are told as runs: each is written out in memory.
const EXPANDING: usize = 4;

/// Staged files of one user that are committed at once: all their chunks are read.
const STAGED_OF_USER: usize = 2;

/// Pairings that wait for their password check.
const PASSWORDS_WAITING: usize = 64;

/// Strangers at once, who have so long to say who they are, in frames of so many bytes, one call at a time.
const STRANGERS_MAX: usize = 1000;
const STRANGERS_OF_ONE: usize = 200;
const STRANGE_FOR: Duration = Duration::from_secs(60);
const STRANGE_BYTES: usize = 4 << 10;

/// Calls of more bytes than this are charged for: what is made of them takes many times as much.
const LARGE_CALL: usize = 64 << 10;
const LARGE_CALLS: usize = FRAME_BYTES_MAX / LARGE_CALL;
const LARGE_OF_ONE: usize = 4;

/// How long a call waits for a request limit. A refusal makes a device repeat its whole pass, so waiting is cheaper.
const LIMIT_PATIENCE: Duration = Duration::from_secs(20);

/// The message for [`Rejection::OverQuota`], in the terms that users of `hf` know.
const OVER_QUOTA: &str = "the owner of the space has reached the storage quota: ask an administrator to raise \
    it, or delete files and empty the trash with \"hf trash SPACE --empty\"";

/// The sync door of one gateway.
#[derive(Clone)]
pub struct SyncDoor {
    files: Files,
    search: Search,
    previews: Previews,
    client_packages: Arc<std::path::Path>,
    waiting: Arc<Semaphore>,
    strangers: Arc<Semaphore>,
    connections: ConnectionLimit,
    seats: Seats<IpAddr>,
    of_device: Seats<String>,
    of_user: Seats<String>,
    transfers: Seats<String>,
    staged: Seats<String>,
    expanding: Arc<Semaphore>,
    /// A new leader or a changed group wakes every watch at once.
    rechecking: Arc<Semaphore>,
    large: Arc<Semaphore>,
    sent: Arc<Sent>,
    incoming: Arc<incoming::Incoming>,
    receipts: Receipts,
    /// Tells this process from other gateways, which do not know what was sent to it.
    id: u64,
}

/// Why a call is refused.
struct Refused(Failure);

type Answer = Result<(), Ended>;

/// How a call ends that does not end well.
enum Ended {
    /// The device is told why.
    Refused(Refused),
    /// There is nobody to tell.
    Gone,
}

impl From<LinkError> for Ended {
    fn from(error: LinkError) -> Self {
        match error {
            LinkError::Malformed(what) => Self::Refused(Refused(failure(Code::Malformed, what))),
            LinkError::Io(_)
            | LinkError::OtherServer(_)
            | LinkError::Refused(_)
            | LinkError::BadAddress(_)
            | LinkError::Tls(_) => Self::Gone,
        }
    }
}

impl<E: Into<Refused>> From<E> for Ended {
    fn from(error: E) -> Self {
        Self::Refused(error.into())
    }
}

fn refuse<T>(code: Code, message: impl Into<String>) -> Result<T, Refused> {
    Err(Refused(failure(code, message)))
}

/// Converts the errors of lower layers by way of [`GatewayError`], which decides their kind.
macro_rules! refused_from {
    ($($error:ty),*) => {$(
        impl From<$error> for Refused {
            fn from(error: $error) -> Self {
                GatewayError::from(error).into()
            }
        }
    )*};
}
refused_from!(EngineError, IdentityError, MetaError, Rejection);

impl From<Throttled> for Refused {
    fn from(throttled: Throttled) -> Self {
        Self(failure(Code::Busy, throttled.to_string()))
    }
}

impl From<GatewayError> for Refused {
    fn from(error: GatewayError) -> Self {
        let code = match error.kind() {
            ErrorKind::Malformed => Code::Malformed,
            ErrorKind::Unauthenticated => Code::NotSignedIn,
            // Every client keeps a denied edit as a conflicted copy, and goes on with its other files.
            ErrorKind::Denied | ErrorKind::Locked => Code::Denied,
            ErrorKind::NotFound => Code::NotFound,
            ErrorKind::Exists => Code::Exists,
            ErrorKind::Conflict => Code::Overtaken,
            ErrorKind::ChunksGone => Code::ChunksGone,
            ErrorKind::Quota => Code::Quota,
            ErrorKind::Full => Code::Full,
            // A client retries both codes, but only this one lets it download its other files meanwhile.
            ErrorKind::Busy if error.is_from_key_service() => Code::Internal,
            ErrorKind::Busy => Code::Busy,
            ErrorKind::Invalid => Code::Invalid,
            ErrorKind::Internal => {
                tracing::error!(%error, "sync request failed");
                Code::Internal
            }
        };
        let at = if let Some(Rejection::Overtaken { at }) = error.rejection() { *at } else { 0 };
        let text = if matches!(error.rejection(), Some(Rejection::OverQuota)) {
            OVER_QUOTA.to_owned()
        } else if matches!(error, GatewayError::TooManyShares) {
            format!("{error}. Remove some with \"hf unshare\", or share a parent folder instead")
        } else {
            error.to_string()
        };
        if let GatewayError::Locked { user, .. } = error {
            return Self(Failure { locked_by: user, ..failure(code, text) });
        }
        Self(Failure { at, ..failure(code, text) })
    }
}

/// A device whose user is signed in.
struct Signed {
    user: String,
    device: String,
    /// The sync epoch that the device was told.
    epoch: String,
}

/// One connection.
struct Session {
    door: SyncDoor,
    address: SocketAddr,
    signed: ArcSwapOption<Signed>,
    /// Its share of the [`ConnectionLimit`], from its first sign-in on.
    admitted: OnceLock<OwnedSemaphorePermit>,
    /// Large calls that are read at once.
    large: Semaphore,
    watches: Arc<Semaphore>,
    first_checks: Semaphore,
    /// Ends the connection after a recovery of the metadata.
    recovered: Notify,
    /// The [`Space::closed_digest`] with which the last listing of each space began, until its changes are read.
    listed: std::sync::Mutex<std::collections::HashMap<u64, u32>>,
}

/// A device at a space.
struct At {
    who: Arc<Signed>,
    space: Space,
}

impl Deref for At {
    type Target = Space;

    fn deref(&self) -> &Space {
        &self.space
    }
}

impl SyncDoor {
    /// The door to `files`.
    ///
    /// # Errors
    /// Where the metadata does not say which cluster this is.
    pub async fn new(
        files: Files,
        search: Search,
        previews: Previews,
        client_packages: &std::path::Path,
        connections: ConnectionLimit,
    ) -> Result<(Self, Identity), IdentityError> {
        let identity = found(files.gateway().meta()).await?;
        let door = Self {
            waiting: Arc::new(Semaphore::new(PASSWORDS_WAITING)),
            strangers: Arc::new(Semaphore::new(STRANGERS_MAX)),
            seats: Seats::new(STRANGERS_OF_ONE),
            of_device: Seats::new(CONNECTIONS_OF_DEVICE),
            of_user: Seats::new(connections.of_user()),
            connections,
            transfers: Seats::new(FILES_OF_USER),
            staged: Seats::new(STAGED_OF_USER),
            expanding: Arc::new(Semaphore::new(EXPANDING)),
            rechecking: Arc::new(Semaphore::new(subscription::RECHECKS_MAX)),
            large: Arc::new(Semaphore::new(LARGE_CALLS)),
            sent: Arc::default(),
            incoming: Arc::default(),
            receipts: Receipts::new(&identity),
            id: rand::random(),
            files,
            search,
            previews,
            client_packages: client_packages.into(),
        };
        Ok((door, identity))
    }

    fn gateway(&self) -> &Gateway {
        self.files.gateway()
    }

    fn meta(&self) -> &Meta {
        self.gateway().meta()
    }

    /// Serves devices until `stop`.
    pub async fn serve(self, listener: Listener, proxies: Proxies, stop: impl Future<Output = ()>) {
        let mut connections = JoinSet::new();
        let mut stop = std::pin::pin!(stop);
        let (parking, _until_it_stops) = self.clone().park_uploads().remote_handle();
        tokio::spawn(parking);
        loop {
            while connections.try_join_next().is_some() {}
            tokio::select! {
                arriving = listener.accept() => {
                    let Some(arriving) = arriving else { break };
                    // One whose address may be another's shows first that it is there, where many come.
                    let crowded = self.strangers.available_permits() < STRANGERS_MAX / 2;
                    let Some(mut arriving) = arriving.unless_unseen(crowded) else { continue };
                    // The connection limit applies at sign-in, where the device can be told why it is refused.
                    let Ok(stranger) = self.strangers.clone().try_acquire_owned() else {
                        arriving.refuse();
                        continue;
                    };
                    let door = self.clone();
                    let is_proxied = proxies.sync_protocol && proxies.trusts(arriving.address().ip());
                    connections.spawn(async move {
                        if is_proxied && let Some((socket, address)) = arriving.tcp() {
                            let Ok(client) = read_proxy_header(socket, *address).await else { return };
                            *address = client.map_or(*address, |client| client.address);
                        }
                        let Some(seat) = door.seats.take(address_of(arriving.address())) else {
                            return arriving.refuse();
                        };
                        match arriving.shake().await {
                            Ok(peer) => door.connection(peer, (stranger, seat)).await,
                            Err(error) => tracing::debug!(%error, "sync handshake failed"),
                        }
                    });
                }
                () = &mut stop => break,
            }
        }
        listener.close();
    }

    #[boxed]
    async fn connection(self, peer: Peer, stranger: (OwnedSemaphorePermit, Seat<IpAddr>)) {
        let session = Arc::new(Session {
            door: self,
            address: peer.address(),
            signed: ArcSwapOption::empty(),
            admitted: OnceLock::new(),
            large: Semaphore::new(LARGE_OF_ONE),
            watches: Arc::new(Semaphore::new(subscription::WATCHES_MAX)),
            first_checks: Semaphore::new(subscription::FIRST_CHECKS_MAX),
            recovered: Notify::new(),
            listed: std::sync::Mutex::default(),
        });
        // One after another, and soon: who does not say who it is goes.
        let until = Instant::now() + STRANGE_FOR;
        while session.signed.load().is_none() {
            let Ok(Some(stream)) = timeout_at(until, peer.stream()).await else { return };
            if timeout_at(until, session.clone().stream(stream)).await.is_err() {
                return;
            }
        }
        drop(stranger);
        let Some(signed) = session.signed.load_full() else { return };
        let Some(_seat) = session.door.of_device.take(signed.device.clone()) else { return };
        let Some(_place) = session.door.of_user.take(signed.user.clone()) else { return };
        peer.trust();
        // Calls end with their connection.
        let mut calls = JoinSet::new();
        loop {
            let stream = tokio::select! {
                stream = peer.stream() => stream,
                () = session.recovered.notified() => None,
            };
            let Some(stream) = stream else { break };
            while calls.try_join_next().is_some() {}
            calls.spawn(prioritized(session.clone().stream(stream)));
        }
    }
}

impl Session {
    #[boxed]
    async fn stream(self: Arc<Self>, mut stream: Stream) {
        let mut request = self.door.gateway().requests.begin(Operation::named("Sync"), "", self.address.ip());
        let pace = request.meter.clone();
        stream.set_pace(move |bytes| pace.delay(bytes));
        let call = request.meter.scope(self.call(&mut stream));
        match request.timed(Span::default()).wrap(call).await {
            Ok(()) => request.set_status(200),
            Err(Ended::Gone) => {}
            Err(Ended::Refused(Refused(mut failure))) => {
                request.set_status(record::status(failure.code()));
                request.meter.facts(|facts| facts.error = format!("{:?}", failure.code()));
                if failure.code() == Code::NotSignedIn {
                    self.add_life(&mut failure);
                }
                let _unheard = stream.send(&Reply { reply: Some(reply::Reply::Failure(failure)) }).await;
            }
        }
        let (received, sent) = stream.transferred();
        request.meter.facts(|facts| facts.bytes_in = received);
        request.bytes_out = sent;
        drop(request);
        let _gone = stream.finish().await;
    }

    /// Leave for one more file of the caller's to be on its way.
    fn one_of_few(&self) -> Result<Seat<String>, Refused> {
        let user = self.signed.load().as_ref().map(|signed| signed.user.clone()).unwrap_or_default();
        let many = || {
            Refused(failure(
                Code::Busy,
                "too many of your files are being transferred at once: try again in a moment",
            ))
        };
        self.door.transfers.take(user).ok_or_else(many)
    }

    async fn call(self: &Arc<Self>, stream: &mut Stream) -> Answer {
        let Some(asked) = self.asked(stream).await? else {
            return Err(Ended::Refused(Refused(failure(
                Code::Malformed,
                "the request is empty or unknown to this server",
            ))));
        };
        Meter::note(|facts| facts.operation = record::operation(&asked).to_owned());
        if let Some(signed) = self.signed.load_full() {
            let gateway = self.door.gateway();
            gateway.charge_within(Payer::User(&signed.user), LIMIT_PATIENCE).await?;
            if matches!(
                asked,
                Asked::ListNames(_) | Asked::FindVersions(_) | Asked::ListDirectory(_) | Asked::ListTrash(_)
            ) {
                gateway.admit(&Party::User(signed.user.clone()), Work::Listing).await?;
            }
        }
        match asked {
            Asked::Pair(pair) => self.pair(stream, pair).await,
            Asked::SignIn(sign_in) => self.sign_in(stream, sign_in).await,
            Asked::ListSpaces(list) => self.list_spaces(stream, list).await,
            Asked::RenameSpace(rename) => self.rename_space(stream, rename).await,
            Asked::MakeSpace(make) => self.make_space(stream, make).await,
            Asked::RemoveSpace(remove) => self.remove_space(stream, remove).await,
            Asked::ResolvePath(resolve) => self.resolve_path(stream, resolve).await,
            Asked::FindFolders(find) => self.find_folders(stream, find).await,
            Asked::ListDevices(_) => self.list_devices(stream).await,
            Asked::RevokeDevice(revoke) => self.revoke_device(stream, revoke).await,
            Asked::ChangePassword(change) => self.change_password(stream, change).await,
            Asked::ListNames(list) => self.list_names(stream, list).await,
            Asked::ListDirectory(list) => self.list_directory(stream, list).await,
            Asked::ReadChanges(read) => self.read_changes(stream, read).await,
            Asked::Subscribe(_) => self.subscribe(stream).await,
            Asked::Have(have) => self.have(stream, have).await,
            Asked::Upload(upload) => self.upload(stream, upload).await,
            Asked::Stage(stage) => self.stage(stream, stage).await,
            Asked::KeepSegments(keep) => self.keep_segments(stream, keep).await,
            Asked::Commit(commit) | Asked::CommitStaged(commit) => self.commit(stream, commit).await,
            Asked::ReadManifest(read) => self.read_manifest(stream, read).await,
            Asked::Fetch(fetch) => self.fetch(stream, fetch).await,
            Asked::FetchFiles(fetch) => self.fetch_files(stream, fetch).await,
            Asked::ListVersions(list) => self.list_versions(stream, list).await,
            Asked::Restore(restore) => self.restore(stream, restore).await,
            Asked::ListTrash(list) => self.list_trash(stream, list).await,
            Asked::ListTrashItems(list) => self.list_trash_items(stream, list).await,
            Asked::RestoreTrashItem(item) => self.restore_trash_item(stream, item).await,
            Asked::PurgeTrashItem(item) => self.purge_trash_item(stream, item).await,
            Asked::EmptyTrash(empty) => self.empty_trash(stream, empty).await,
            Asked::ShareFolder(share) => self.share_folder(stream, share).await,
            Asked::NameVersion(name) => self.name_version(stream, name).await,
            Asked::RestoreTo(restore) | Asked::RestoreSelectively(restore) => {
                self.restore_to(stream, restore).await
            }
            Asked::FindVersions(find) => self.find_versions(stream, find).await,
            Asked::ReadSignatures(read) => self.read_signatures(stream, read).await,
            Asked::MakeLink(make) => self.make_link(stream, make).await,
            Asked::ListLinks(list) => self.list_links(stream, list).await,
            Asked::RemoveLink(remove) => self.remove_link(stream, remove).await,
            Asked::MakeCode(_) => self.make_code(stream).await,
            Asked::ListShares(list) => self.list_shares(stream, list).await,
            Asked::Search(search) => self.search(stream, search).await,
            Asked::ReadThumbnail(read) => Box::pin(self.read_thumbnail(stream, read)).await,
            Asked::ListClientPackages(_) => self.list_client_packages(stream).await,
        }
    }

    /// What is asked.
    async fn asked(&self, stream: &mut Stream) -> Result<Option<Asked>, Ended> {
        let max = if self.signed.load().is_some() { FRAME_BYTES_MAX } else { STRANGE_BYTES };
        let Some(length) = stream.length(PATIENCE, max).await? else { return Ok(None) };
        if length < LARGE_CALL {
            return Ok(stream.body::<Call>(length).await?.call);
        }
        // Whoever is slow keeps nobody waiting but itself.
        let _own = self.large.acquire().await;
        let body = stream.bytes(length).await?;
        let _all = self.door.large.acquire_many(length.div_ceil(LARGE_CALL) as u32).await;
        Ok(decode::<Call>(body)?.call)
    }

    /// The device of this connection, and the same as the file service knows it.
    fn caller(&self) -> Result<(Arc<Signed>, Caller), Refused> {
        let Some(signed) = self.signed.load_full() else {
            return refuse(Code::NotSignedIn, "this device is not signed in: run \"hf login\"");
        };
        let peer = self.peer();
        let via = holdfast_gateway_files::Via::Sync;
        let caller = Caller { user: signed.user.clone(), device: Some(signed.device.clone()), peer, via };
        Ok((signed, caller))
    }

    /// The device of this connection, if it is still paired and its user is enabled.
    async fn verified(&self) -> Result<Arc<Signed>, Refused> {
        let (signed, caller) = self.caller()?;
        self.door.files.identify(&caller).await?;
        self.end_if_recovered(&signed).await;
        Ok(signed)
    }

    /// The caller at a space that it may see: as things are now, so that whoever goes on for long asks again.
    async fn at(&self, name: &str) -> Result<At, Refused> {
        let (who, caller) = self.caller()?;
        let opened = self.door.files.open(&caller, name).await;
        self.end_if_recovered(&who).await;
        match opened {
            Ok(space) => {
                self.door
                    .gateway()
                    .charge_within(Payer::Bucket(&space.bucket().bucket.name), LIMIT_PATIENCE)
                    .await?;
                Ok(At { who, space })
            }
            Err(error) if error.kind() == ErrorKind::NotFound && parse_pinned(name).is_some() => {
                let hint = "Ask its owner to share it again, or stop syncing it with \"hf sync remove\"";
                refuse(Code::NotFound, format!("{error}. {hint}"))
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Sends a reply.
async fn say(stream: &mut Stream, reply: reply::Reply) -> Answer {
    Ok(stream.send(&Reply { reply: Some(reply) }).await?)
}

/// Sends the reply of a call that returns nothing.
async fn say_done(stream: &mut Stream) -> Answer {
    say(stream, reply::Reply::Done(Done::default())).await
}

fn version_ref(of: VersionOf) -> VersionRef {
    (NodeId(of.node), VersionId(of.version))
}

fn committed(changed: Vec<Changed>) -> reply::Reply {
    let outcome =
        |changed: Changed| Outcome { node: changed.node.0, version: changed.version.map(|id| id.0) };
    reply::Reply::Committed(Committed { outcomes: changed.into_iter().map(outcome).collect() })
}
