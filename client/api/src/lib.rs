//! The server, as this device calls it: one connection that is made again where it ends.

mod account;
mod bulk;
mod desktop;
mod downward;
pub mod limits;
mod outgoing;
mod receipts;
mod search;
mod small_files;
mod streaming;
mod subscription;
mod trash;
mod upward;

pub use account::Account;
use async_trait::async_trait;
use bytes::Bytes;
use downward::Downward;
use holdfast_client_engine::{
    error::{Result, plain},
    server::{Life, Listed, Receiving, Sending, Server, reference},
};
use holdfast_client_link::Route;
use holdfast_client_link::{Connection, Fingerprint, LinkError, PATIENCE, Stream, Transport, failure};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{
    Call, ChangePassword, Changes, ChunkRef, Commit, CommitChunks, Device, Emptied, EmptyTrash, Fetch,
    FilePart, FindFolders, FindVersions, FoundVersion, Have, IncomingFile, KeepSegments, Link, ListDevices,
    ListDirectory, ListLinks, ListNames, ListShares, ListSpaces, ListTrash, ListVersions, MadeLink, MakeCode,
    MakeLink, MakeSpace, Manifest, NameChange, NameVersion, NamedVersion, Names, Outcome, Pair, Paired,
    PairingCode, Range, ReadChanges, ReadManifest, ReadSignatures, RemoveLink, RemoveSpace, Restore,
    RestoreTo, Restored, RevokeDevice, Share, ShareFolder, SignIn, SignedIn, SoughtFile, Spaces, Stage,
    Trash, Version, VersionOf, call::Call as Asked, failure::Code, find_folders, name_change, reply::Reply,
};
use limits::Limits;
pub use outgoing::{ChunkSource, Outgoing};
pub use receipts::ReceiptStore;
use receipts::Receipts;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;
use upward::Upward;

/// Names and changes in one answer.
const PAGE: u32 = 1000;

/// How long it may take to bring a version back.
const RESTORING: Duration = Duration::from_secs(1800);

/// How much longer a commit may take for each segment that it names.
const READING_SEGMENT: Duration = Duration::from_millis(20);

/// Chunks in one question.
const ASKED: usize = 4096;

/// Chunks that a commit names in its first frame, and in those that follow.
const CHUNKS_IN_FRAME: usize = 50_000;

/// Takes from changes the chunks that their frame has no room for, with the number of the change.
fn take_rest(changes: &mut [NameChange]) -> Vec<(u32, Vec<ChunkRef>)> {
    let (mut room, mut rest) = (CHUNKS_IN_FRAME, Vec::new());
    for (at, change) in changes.iter_mut().enumerate() {
        let Some(name_change::Change::Put(put)) = &mut change.change else { continue };
        if put.chunks.len() > room {
            rest.push((at as u32, put.chunks.split_off(room)));
        }
        room -= put.chunks.len();
    }
    rest
}

#[derive(Clone)]
pub struct Api {
    account: Arc<Account>,
    open: Arc<Mutex<Option<Open>>>,
    limits: Arc<Limits>,
    receipts: Arc<Receipts>,
    /// When a long transfer last failed over TCP.
    tcp_failed: Arc<Mutex<Option<Instant>>>,
}

/// A connection on which somebody is signed in, and since when.
struct Open {
    connection: Connection,
    /// Which process it leads to, where that says so.
    gateway: Option<u64>,
    /// The gateway keeps its sending rate over QUIC under random loss.
    loss_tolerant: bool,
    life: Life,
    since: Instant,
    /// From the first watch on.
    subscription: Option<subscription::Subscription>,
}

impl Open {
    /// The cluster's life, with what time it is there by now.
    fn life(&self) -> Life {
        self.life.clone().after(self.since.elapsed())
    }
}

fn unexpected<T>() -> Result<T> {
    Err(LinkError::Malformed("the reply does not match the request").into())
}

async fn ask(connection: &Connection, asked: Asked, patience: Duration) -> Result<Reply> {
    let mut stream = connection.stream().await?;
    stream.send(&Call { call: Some(asked) }).await?;
    stream.finish().await?;
    stream.reply(patience).await?.ok_or(LinkError::Malformed("no answer").into())
}

/// How somebody is known whose device is to be paired.
pub enum Secret {
    Password(String),
    /// Of another device, or an operator.
    Code(String),
}

/// What everything goes over, where somebody says so: `HF_TRANSPORT`.
fn transport() -> Result<Option<Transport>> {
    let set = std::env::var("HF_TRANSPORT").ok().filter(|set| !set.is_empty());
    set.map(|set| set.parse::<Transport>())
        .transpose()
        .or_else(|error| plain(format!("HF_TRANSPORT {error}")))
}

/// The fingerprint of the certificate that a server shows.
///
/// # Errors
/// If the server cannot be reached.
pub async fn fingerprint_of(route: &Route) -> Result<Fingerprint> {
    let connection = route.connect(None, transport()?).await?;
    connection.close();
    Ok(connection.fingerprint)
}

/// Makes this device one of a user's.
///
/// # Errors
/// Where the server does not know the user or its password.
pub async fn pair(
    route: &Route,
    user: &str,
    secret: Secret,
    name: &str,
    known: Option<Fingerprint>,
) -> Result<Account> {
    let connection = route.connect(known, transport()?).await?;
    let (password, code) = match secret {
        Secret::Password(password) => (password, String::new()),
        Secret::Code(code) => (String::new(), code),
    };
    let pair = Pair { user: user.to_owned(), password, device: name.to_owned(), code };
    let Reply::Paired(Paired { device, secret, user: name_there }) =
        ask(&connection, Asked::Pair(pair), PATIENCE).await?
    else {
        return unexpected();
    };
    connection.close();
    let user = if name_there.is_empty() { user } else { &name_there };
    let account = Account::new(&route.address, user, name, device, &secret, connection.fingerprint);
    Ok(account.reached_by(route, connection.transport()))
}

impl Api {
    pub fn new(account: Account) -> Self {
        Self {
            account: Arc::new(account),
            open: Arc::default(),
            limits: Arc::default(),
            receipts: Arc::default(),
            tcp_failed: Arc::default(),
        }
    }

    /// The same with receipts that outlast the process.
    pub fn lasting(account: Account, store: Box<dyn ReceiptStore>) -> Self {
        Self { receipts: Arc::new(Receipts::lasting(store)), ..Self::new(account) }
    }

    /// How fast bytes of files go.
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// The connection, signed in, and which life of which cluster is behind it.
    async fn connection(&self) -> Result<(Connection, Life)> {
        let mut open = self.open.lock().await;
        if let Some(open) = open.as_ref() {
            return Ok((open.connection.clone(), open.life()));
        }
        let connection = self.account.connect(transport()?).await?;
        tracing::info!(transport = ?connection.transport(), "connected");
        let SignedIn { epoch, lives, now_ms, gateway, loss_tolerant } =
            self.sign_in(&connection, None).await?;
        let life = Life::new(epoch, lives, now_ms);
        let since = Instant::now();
        *open = Some(Open {
            connection: connection.clone(),
            gateway,
            loss_tolerant,
            life: life.clone(),
            since,
            subscription: None,
        });
        Ok((connection, life))
    }

    /// Makes a connection this device's, at any gateway or at one alone.
    async fn sign_in(&self, connection: &Connection, gateway: Option<u64>) -> Result<SignedIn> {
        let sign_in = SignIn {
            user: self.account.user.clone(),
            device: self.account.device.clone(),
            secret: self.account.secret()?,
            gateway,
        };
        let signing_in = Asked::SignIn(sign_in);
        let Reply::SignedIn(signed) = ask(connection, signing_in.clone(), PATIENCE).await? else {
            return unexpected();
        };
        connection.greet(Call { call: Some(signing_in) }, signed.gateway);
        Ok(signed)
    }

    /// What time it is at the server, in milliseconds since 1970: this device's clock may be wrong.
    ///
    /// # Errors
    /// Where it cannot be reached.
    pub async fn now_ms(&self) -> Result<u64> {
        Ok(self.connection().await?.1.now_ms)
    }

    async fn forget(&self) {
        *self.open.lock().await = None;
    }

    /// A stream on which `asked` was said.
    async fn say(&self, asked: Asked) -> Result<Stream> {
        let (connection, _) = self.connection().await?;
        let call = Call { call: Some(asked) };
        let begun = async {
            let mut stream = connection.stream().await?;
            stream.send(&call).await?;
            Ok::<_, LinkError>(stream)
        };
        match begun.await {
            Ok(stream) => Ok(stream),
            Err(error) => {
                self.forget().await;
                Err(error.into())
            }
        }
    }

    /// The next reply. Where the connection has failed, another is made for the next call.
    async fn next(&self, stream: &mut Stream, patience: Duration) -> Result<Option<Reply>> {
        match stream.reply(patience).await {
            Ok(reply) => Ok(reply),
            Err(error) => {
                if !matches!(error, LinkError::Refused(_)) {
                    self.forget().await;
                }
                Err(error.into())
            }
        }
    }

    async fn call_within(&self, asked: Asked, patience: Duration) -> Result<Reply> {
        let mut stream = self.say(asked).await?;
        stream.finish().await?;
        self.next(&mut stream, patience).await?.ok_or(LinkError::Malformed("no answer").into())
    }

    async fn call(&self, asked: Asked) -> Result<Reply> {
        self.call_within(asked, PATIENCE).await
    }

    pub async fn spaces(&self) -> Result<Spaces> {
        let list = ListSpaces { provide_personal: true };
        let Reply::Spaces(spaces) = self.call(Asked::ListSpaces(list)).await? else { return unexpected() };
        Ok(spaces)
    }

    /// Removes a space in which nothing is, nor in its trash.
    pub async fn remove_space(&self, space: &str) -> Result<()> {
        match self.call(Asked::RemoveSpace(RemoveSpace { space: space.to_owned() })).await {
            Err(error) if error.code() == Some(Code::Malformed) => {
                plain("the server is too old to delete spaces: ask your administrator to upgrade it")
            }
            done => done.map(drop),
        }
    }

    /// The Unicode form in which a path is stored. The path stays as it is if the server is too old or has no such space.
    pub async fn resolve_path(&self, space: &str, path: String) -> Result<String> {
        if path.is_ascii() {
            return Ok(path);
        }
        let call =
            holdfast_proto::sync::ResolvePath { space: space.to_owned(), path: path.clone().into_bytes() };
        match self.call(Asked::ResolvePath(call)).await {
            Ok(Reply::ResolvedPath(resolved)) => Ok(String::from_utf8(resolved.path).unwrap_or(path)),
            Ok(_) => unexpected(),
            Err(error) if matches!(error.code(), Some(Code::Malformed | Code::NotFound)) => Ok(path),
            Err(error) => Err(error),
        }
    }

    /// Sets a space's display name, or removes it with an empty one.
    pub async fn rename_space(&self, space: &str, display_name: String) -> Result<()> {
        let call = holdfast_proto::sync::RenameSpace { space: space.to_owned(), display_name };
        match self.call(Asked::RenameSpace(call)).await {
            Err(error) if error.code() == Some(Code::Malformed) => {
                plain("the server is too old to rename spaces: ask your administrator to upgrade it")
            }
            done => done.map(drop),
        }
    }

    pub async fn make_space(&self, make: MakeSpace) -> Result<()> {
        self.call(Asked::MakeSpace(make)).await.map(drop)
    }

    /// What has changed since `cursor`, of which the server has said `mark`; waits for it so long at most.
    pub async fn changes_within(
        &self,
        space: &str,
        (cursor, mark): (u64, u64),
        wait: Duration,
    ) -> Result<Changes> {
        let wait_ms = wait.as_millis() as u32;
        let read = ReadChanges { space: space.to_owned(), cursor, limit: PAGE, wait_ms, mark };
        let answer = self.call_within(Asked::ReadChanges(read), PATIENCE + wait).await?;
        let Reply::Changes(changes) = answer else { return unexpected() };
        Ok(changes)
    }

    pub async fn restore(&self, space: &str, path: &[u8], version: Option<u64>) -> Result<()> {
        let restore = Restore { space: space.to_owned(), path: path.to_vec(), version };
        // What was written before the space encrypted is read and sealed first.
        self.call_within(Asked::Restore(restore), RESTORING).await.map(drop)
    }

    /// Calls a version something, so that it is kept; nothing, where the name is empty.
    pub async fn name_version(&self, space: &str, path: &[u8], version: u64, name: &str) -> Result<()> {
        let (space, path, name) = (space.to_owned(), path.to_vec(), name.to_owned());
        self.call(Asked::NameVersion(NameVersion { space, path, version, name })).await.map(drop)
    }

    /// Makes some of what is below a path what it was at a moment: how many files, and where to go on.
    pub async fn restore_to(&self, asked: RestoreTo) -> Result<Restored> {
        let is_selective = asked.preview || asked.user.is_some();
        let reply = match self
            .call(if is_selective { Asked::RestoreSelectively(asked) } else { Asked::RestoreTo(asked) })
            .await
        {
            Err(error) if is_selective && error.code() == Some(Code::Malformed) => {
                return plain(
                    "the server is too old for --by and --dry-run: ask your administrator to upgrade it",
                );
            }
            other => other?,
        };
        let Reply::Restored(restored) = reply else { return unexpected() };
        Ok(restored)
    }

    /// Has what was renamed since a moment be taken back; `heard` is told of it part by part.
    ///
    /// # Errors
    /// The network's and the server's.
    pub async fn restore_names(&self, asked: RestoreTo, mut heard: impl FnMut(Restored)) -> Result<()> {
        let mut stream = self.say(Asked::RestoreTo(RestoreTo { names: true, ..asked })).await?;
        stream.finish().await?;
        while let Some(reply) = self.next(&mut stream, PATIENCE).await? {
            let Reply::Restored(some) = reply else { return unexpected() };
            heard(some);
        }
        Ok(())
    }

    /// A page of the names that are in a directory itself, and its node.
    pub async fn directory(&self, space: &str, path: impl AsRef<[u8]>, after: Vec<u8>) -> Result<Names> {
        let list =
            ListDirectory { space: space.to_owned(), path: path.as_ref().to_vec(), after, limit: PAGE };
        let reply = match self.call(Asked::ListDirectory(list)).await {
            Err(error) if error.code() == Some(Code::Malformed) => {
                return plain("the server is too old to list folders: ask your administrator to upgrade it");
            }
            other => other?,
        };
        let Reply::Names(names) = reply else { return unexpected() };
        Ok(names)
    }

    pub async fn trash(&self, space: &str, after: Vec<u8>) -> Result<Trash> {
        let list = ListTrash { space: space.to_owned(), after };
        let Reply::Trash(trash) = self.call(Asked::ListTrash(list)).await? else { return unexpected() };
        Ok(trash)
    }

    /// Removes for good some of what was deleted, behind a path.
    pub async fn empty_trash(&self, space: &str, after: Vec<u8>) -> Result<Emptied> {
        let empty = EmptyTrash { space: space.to_owned(), after };
        let Reply::Emptied(emptied) = self.call(Asked::EmptyTrash(empty)).await? else { return unexpected() };
        Ok(emptied)
    }

    /// Shares a directory of a space with a user, or no longer, where `role` is empty.
    pub async fn share(&self, space: &str, path: &str, user: &str, role: &str) -> Result<()> {
        let share = ShareFolder {
            space: space.to_owned(),
            path: path.as_bytes().to_vec(),
            user: user.to_owned(),
            role: role.to_owned(),
        };
        self.call(Asked::ShareFolder(share)).await.map(drop)
    }

    pub async fn shares(&self, space: &str) -> Result<Vec<Share>> {
        let list = ListShares { space: space.to_owned() };
        let Reply::Shares(shares) = self.call(Asked::ListShares(list)).await? else { return unexpected() };
        Ok(shares.shares)
    }

    pub async fn devices(&self) -> Result<Vec<Device>> {
        let Reply::Devices(devices) = self.call(Asked::ListDevices(ListDevices {})).await? else {
            return unexpected();
        };
        Ok(devices.devices)
    }

    pub async fn make_link(&self, make: MakeLink) -> Result<MadeLink> {
        let Reply::MadeLink(made) = self.call(Asked::MakeLink(make)).await? else { return unexpected() };
        Ok(made)
    }

    pub async fn links(&self, space: &str) -> Result<Vec<Link>> {
        let list = ListLinks { space: space.to_owned() };
        let Reply::Links(links) = self.call(Asked::ListLinks(list)).await? else { return unexpected() };
        Ok(links.links)
    }

    pub async fn remove_link(&self, space: &str, name: &str) -> Result<()> {
        let remove = RemoveLink { space: space.to_owned(), name: name.to_owned() };
        self.call(Asked::RemoveLink(remove)).await.map(drop)
    }

    pub async fn make_code(&self) -> Result<PairingCode> {
        let Reply::Code(made) = self.call(Asked::MakeCode(MakeCode {})).await? else { return unexpected() };
        Ok(made)
    }

    pub async fn change_password(&self, current: String, new: String) -> Result<()> {
        match self.call(Asked::ChangePassword(ChangePassword { current, new })).await {
            Err(error) if error.code() == Some(Code::Malformed) => {
                plain("the server is too old to change passwords: ask your administrator to change yours")
            }
            done => done.map(drop),
        }
    }

    pub async fn revoke(&self, id: &str) -> Result<()> {
        self.call(Asked::RevokeDevice(RevokeDevice { id: id.to_owned() })).await.map(drop)
    }
}

#[async_trait]
impl Server for Api {
    fn copy_author(&self) -> String {
        let account = &self.account;
        holdfast_client_engine::names::copy_author(&account.user, &account.name, &account.device)
    }

    async fn life(&self) -> Result<Life> {
        Ok(self.connection().await?.1)
    }

    async fn names(&self, space: &str, after: Vec<u8>) -> Result<Names> {
        let list = ListNames { space: space.to_owned(), after, limit: PAGE };
        let Reply::Names(names) = self.call(Asked::ListNames(list)).await? else { return unexpected() };
        Ok(names)
    }

    async fn changes(&self, space: &str, cursor: u64, mark: u64) -> Result<Changes> {
        self.changes_within(space, (cursor, mark), Duration::ZERO).await
    }

    async fn have(&self, space: &str, chunks: &[ChunkId], versions: &[NamedVersion]) -> Result<Vec<bool>> {
        let mut known = Vec::with_capacity(chunks.len());
        for some in chunks.chunks(ASKED) {
            let have = Have {
                space: space.to_owned(),
                chunks: some.iter().map(|id| id.as_bytes().to_vec()).collect(),
                versions: versions.to_vec(),
                receipts: self.receipts.show(some),
            };
            let Reply::Had(had) = self.call(Asked::Have(have)).await? else { return unexpected() };
            if had.known.len() != some.len() {
                return unexpected();
            }
            known.extend(had.known);
        }
        Ok(known)
    }

    async fn upload(&self, space: &str, bytes: u64) -> Result<Box<dyn Sending + '_>> {
        Ok(Box::new(Upward::begin(self, space, bytes).await?))
    }

    async fn keep_segments(&self, asked: KeepSegments) -> Result<Vec<bool>> {
        let count = asked.segments.len();
        match self.call(Asked::KeepSegments(asked)).await {
            Ok(Reply::Had(had)) if had.known.len() == count => Ok(had.known),
            Ok(_) => unexpected(),
            Err(error) if error.code() == Some(Code::Malformed) => {
                let text =
                    "the server is too old to accept a file this large: ask your administrator to upgrade it";
                Err(LinkError::Refused(failure(Code::Invalid, text)).into())
            }
            Err(error) => Err(error),
        }
    }

    async fn stage(&self, space: &str, chunks: &[(ChunkId, u32)], part: Option<FilePart>) -> Result<()> {
        let stage = Stage { space: space.to_owned(), chunks: chunks.iter().map(reference).collect(), part };
        self.call(Asked::Stage(stage)).await?;
        self.receipts.forget(&chunks.iter().map(|(id, _)| *id).collect::<Vec<_>>());
        Ok(())
    }

    async fn commit(&self, space: &str, mut changes: Vec<NameChange>) -> Result<Vec<Outcome>> {
        let (count, leant_on) = (changes.len(), self.receipts.of(&changes));
        let segments = |change: &NameChange| match &change.change {
            Some(name_change::Change::Put(put)) => put.segments.len() as u32,
            _ => 0,
        };
        let segments: u32 = changes.iter().map(segments).sum();
        let patience = PATIENCE + READING_SEGMENT * segments;
        let rest = take_rest(&mut changes);
        let commit = Commit { space: space.to_owned(), changes, more: !rest.is_empty() };
        let asked = if segments == 0 { Asked::Commit(commit) } else { Asked::CommitStaged(commit) };
        let mut stream = self.say(asked).await?;
        for (at, chunks) in &rest {
            for chunks in chunks.chunks(CHUNKS_IN_FRAME) {
                let sent = stream.send(&CommitChunks { at: *at, chunks: chunks.to_vec() }).await;
                if let Err(error) = sent {
                    // Whoever refuses says why.
                    self.next(&mut stream, Duration::from_secs(1)).await?;
                    return Err(error.into());
                }
            }
        }
        stream.finish().await?;
        let Some(Reply::Committed(done)) = self.next(&mut stream, patience).await? else {
            return unexpected();
        };
        self.receipts.forget(&leant_on);
        if done.outcomes.len() == count { Ok(done.outcomes) } else { unexpected() }
    }

    async fn manifest(&self, space: &str, path: &[u8], of: Option<VersionOf>) -> Result<Listed> {
        let read = ReadManifest { space: space.to_owned(), path: path.to_vec(), of };
        let mut stream = self.say(Asked::ReadManifest(read)).await?;
        stream.finish().await?;
        let (mut chunks, mut first) = (Vec::new(), None);
        while let Some(reply) = self.next(&mut stream, PATIENCE).await? {
            let Reply::Manifest(Manifest { chunks: some, file, node }) = reply else { return unexpected() };
            first = first.or(file.zip(node));
            for chunk in some {
                let id = ChunkId::from_slice(&chunk.id).ok_or(LinkError::Malformed("invalid chunk ID"))?;
                chunks.push((id, chunk.bytes));
            }
        }
        let (file, node) = first.ok_or(LinkError::Malformed(
            "the list of a file's chunks does not say which file it describes",
        ))?;
        Ok(Listed { node, file, chunks })
    }

    async fn versions(&self, space: &str, path: &[u8]) -> Result<Vec<Version>> {
        let list = ListVersions { space: space.to_owned(), path: path.to_vec() };
        let Reply::Versions(versions) = self.call(Asked::ListVersions(list)).await? else {
            return unexpected();
        };
        Ok(versions.versions)
    }

    async fn find_versions(&self, space: &str, files: Vec<SoughtFile>) -> Result<Vec<FoundVersion>> {
        match self.call(Asked::FindVersions(FindVersions { space: space.to_owned(), files })).await {
            Ok(Reply::FoundVersions(versions)) => Ok(versions.found),
            Ok(_) => unexpected(),
            // An older server does not know the call.
            Err(error) if error.code() == Some(Code::Malformed) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    async fn find_folders(
        &self,
        space: &str,
        paths: Vec<Vec<u8>>,
        kind: find_folders::Kind,
    ) -> Result<Vec<bool>> {
        let call = FindFolders { space: space.to_owned(), paths, kind: kind.into() };
        match self.call(Asked::FindFolders(call)).await {
            Ok(Reply::Had(found)) => Ok(found.known),
            Ok(_) => unexpected(),
            // An older server does not know the call.
            Err(error) if error.code() == Some(Code::Malformed) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    async fn fetch(
        &self,
        space: &str,
        path: &[u8],
        of: VersionOf,
        ranges: Vec<Range>,
    ) -> Result<Box<dyn Receiving + '_>> {
        let fetch =
            Fetch { space: space.to_owned(), path: path.to_vec(), of: Some(of), ranges, incoming: None };
        Ok(Box::new(Downward::new(self, fetch)))
    }

    fn fetch_incoming(
        &self,
        space: &str,
        file: &IncomingFile,
        start: u64,
    ) -> Option<Box<dyn Receiving + '_>> {
        let (path, ranges) = (file.path.clone(), vec![Range { start, end: file.staged_bytes }]);
        // No version has this ID, so a gateway that does not know `incoming` refuses.
        let of = Some(VersionOf::default());
        let fetch = Fetch { space: space.to_owned(), path, of, ranges, incoming: Some(file.content.clone()) };
        Some(Box::new(Downward::new(self, fetch)))
    }

    async fn fetch_files(
        &self,
        space: &str,
        files: Vec<NamedVersion>,
    ) -> Result<Option<Box<dyn Receiving + '_>>> {
        small_files::fetch(self, space, files).await
    }

    async fn signatures(
        &self,
        space: &str,
        path: &[u8],
        of: VersionOf,
        ranges: Vec<Range>,
    ) -> Result<Vec<Bytes>> {
        let read = ReadSignatures { space: space.to_owned(), path: path.to_vec(), of: Some(of), ranges };
        let mut stream = self.say(Asked::ReadSignatures(read)).await?;
        stream.finish().await?;
        let mut signatures = Vec::new();
        while let Some(reply) = self.next(&mut stream, PATIENCE).await? {
            let Reply::Chunk(chunk) = reply else { return unexpected() };
            signatures.push(chunk.data);
        }
        Ok(signatures)
    }
}
