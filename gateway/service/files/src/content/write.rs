//! Writes a whole file from a byte stream. The file appears in one commit after its bytes are durable, or not at all.

use crate::{
    Checksum, Entry, FileInfo, Operation, Placed, Placement, Properties, Space,
    content::read::customer_key,
    fail,
    tree::{
        custom_properties::CUSTOM_PROPERTIES,
        paths::{
            ATTEMPTS, Destination, Node, explain, first_change, kept_changing, lost_race, quota_exceeded,
            split,
        },
        save::{Arrival, Original},
    },
};
use bytes::Bytes;
use futures::{FutureExt, Stream};
use holdfast_core::{ids::PoolId, limits::OBJECT_BYTES_MAX};
use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, Result,
    encryption::Encryption,
    recheck::Recheck,
    write::{NewVersion, PreparedVersion, Writer},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_pipeline::{
    EngineError,
    digest::BodyDigest,
    upload::{BoxError, Incoming, Ingested},
};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, Object},
    command::{Changed, Command, NewContent, NewObject, TreeChange},
    records::{Attributes, ENCRYPTION, Etag, Extra, FILE, FileAction, Versioning},
};
use std::sync::OnceLock;

#[derive(Debug, Clone, Copy, Default)]
pub struct WriteOptions {
    /// The number of bytes, if it is known. A body of another length is refused.
    pub length: Option<u64>,
    /// The modification time, in nanoseconds since 1970.
    pub mtime_ns: Option<i64>,
    pub placement: Placement,
    /// A body with another checksum is refused. Listings have it afterwards, unless the file is encrypted.
    pub checksum: Option<Checksum>,
}

/// A file whose content is durable, and that has no name yet.
pub(crate) struct StoredFile {
    pub bytes: u64,
    pub etag: Etag,
    pub mtime_ns: Option<i64>,
    /// Verified against the content.
    pub checksum: Option<Checksum>,
    pub encryption: Option<Encryption>,
    /// Documents that describe the stored content.
    pub extra: Extra,
}

/// An authorized new version at its destination.
pub(crate) struct PendingFile<'a> {
    file: &'a StoredFile,
    destination: Destination,
    placement: Placement,
    properties: Properties,
    version: PreparedVersion,
}

impl PendingFile<'_> {
    pub(crate) fn command(&self, space: &Space, content: NewContent) -> Command {
        space.tree_command(vec![self.placement.guard(self.change(content))])
    }

    fn change(&self, content: NewContent) -> TreeChange {
        let StoredFile { bytes, etag, .. } = *self.file;
        let attributes = Attributes::default();
        let object = NewObject { bytes, etag, content, attributes, checksum: None, parts: Vec::new() };
        let replaced = self.destination.replaced_file().ok().flatten();
        let on = replaced.map(|replaced| (replaced.version.node, replaced.version.id));
        self.version.clone().tree_change(on, object)
    }

    pub(crate) fn placed(self, changed: Changed) -> Placed {
        let Destination { path, existing, .. } = self.destination;
        let file = changed.version.map(|version| FileInfo {
            version,
            bytes: self.file.bytes,
            modified_ms: unix_ms(),
            content: None,
            properties: self.properties,
        });
        let name = split(&path).1.to_vec();
        let entry = Entry { node: changed.node, parent: None, name, file, mtime_ns: None, folder: None };
        Placed { path, entry, replaced: existing.is_some() }
    }
}

impl Space {
    /// Creates a file or a new version of one. A body that is cut off must end with an error.
    ///
    /// # Errors
    /// If the path is invalid or taken, the caller may not write it, the body is incomplete or damaged, or the quota is too small.
    pub async fn write_file<S>(&self, path: &[u8], options: WriteOptions, body: S) -> Result<Placed>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Send + Unpin,
    {
        // One instance of the large future, for all types of bodies.
        let mut body = body;
        Box::pin(self.write_stream(path, options, &mut body)).await
    }

    async fn write_stream(&self, path: &[u8], options: WriteOptions, body: Body<'_>) -> Result<Placed> {
        let WriteOptions { length, mtime_ns, placement, checksum } = options;
        let engine = &self.gateway().engine;
        let destination = self.destination(path, placement, false).await?;
        let replaced = destination.replaced_file()?;
        // A save is recognized now, because the upload can take longer than a save's steps may be apart.
        let (room, (), original) = futures::try_join!(
            self.room_for(length.unwrap_or(0), replaced),
            self.require_unlocked(&destination.key),
            self.original_at(&destination, Arrival::Upload),
        )?;
        let previous = replaced.or(original.as_ref().map(|original| &original.file));
        let encryption = self.encryption_over(previous).await?;

        let algorithm = checksum.as_ref().map(Checksum::algorithm);
        let mut digest = BodyDigest::new(&engine.shared.md5, length, [algorithm, None]);
        let mut body = self.while_writable(&destination.path, body);
        let stored = self.store(&mut body, length, room, encryption.as_ref(), &mut digest, true);
        let ingested = stored.await?;
        let (md5, [computed, _]) = digest.finish().await.ok_or(EngineError::ShuttingDown)?;
        if computed.as_deref() != checksum.as_ref().map(Checksum::digest) {
            return Err(checksum_mismatch());
        }
        let mut extra = Extra::default();
        ingested.name_plain(&mut extra);
        let file =
            StoredFile { bytes: ingested.bytes, etag: Etag::Md5(md5), mtime_ns, checksum, encryption, extra };

        let space = self.reopen().await?;
        if original.is_some() {
            let content = engine.register(ingested).await?;
            return space.commit_content(path, placement, &file, &content, original).await.map_err(explain);
        }
        let checked = destination.key;
        let (destination, ()) =
            futures::try_join!(space.destination(path, placement, false), space.require_unlocked(&checked))?;
        if destination.key != checked {
            space.require_unlocked(&destination.key).await?;
        }
        let pending = space.prepare_file(&file, destination, placement).await?;
        // The first attempt also registers the content, which further attempts then refer to.
        let registered = OnceLock::<NewContent>::new();
        let command = |content| pending.command(&space, registered.get_or_init(|| content).clone());
        let events = space.pending_event(FileAction::Write, &pending.destination.key);
        let outcome = engine.commit(ingested, command).await.map_err(GatewayError::from);
        events.settle(&outcome);
        match (outcome, registered.get()) {
            (Ok(outcome), _) => Ok(pending.placed(first_change(outcome)?)),
            (Err(error), Some(content)) if lost_race(&error) => {
                space.commit_file(path, placement, &file, content).await.map_err(explain)
            }
            (Err(error), _) => Err(explain(error)),
        }
    }

    /// A body that breaks off when the caller may no longer write `path`.
    pub(crate) fn while_writable<'a>(&self, path: &[u8], body: Body<'a>) -> BoxedBody<'a> {
        let (space, path) = (self.clone(), path.to_vec());
        Box::new(Recheck::default().guard(body, move || {
            let (space, path) = (space.clone(), path.clone());
            async move { space.reauthorize(Operation::Write, &path, None).await.map_err(BoxError::from) }
                .boxed()
        }))
    }

    /// Makes a body of exactly `length` bytes durable, or one of unknown length up to `room`.
    pub(crate) async fn store(
        &self,
        body: Body<'_>,
        length: Option<u64>,
        room: u64,
        encryption: Option<&Encryption>,
        digest: &mut BodyDigest,
        may_inline: bool,
    ) -> Result<Ingested> {
        let seal = encryption.map(|encryption| &encryption.seal);
        let limit = length.unwrap_or(room);
        // The pipeline needs a body that is `Sync`. The mutex is never locked.
        let mut body = tokio::sync::Mutex::new(body);
        let body =
            futures::stream::poll_fn(move |cx| futures::StreamExt::poll_next_unpin(body.get_mut(), cx));
        let chunker = self.bucket.bucket.chunker;
        let incoming = Incoming { body, length, limit, digest, seal, pool: PoolId::FIRST, chunker };
        let incomplete = "the upload was cut off, and nothing of it was saved: send it again";
        match self.engine().ingest(incoming, may_inline).await {
            Ok(ingested) if length.is_none_or(|length| length == ingested.bytes) => Ok(ingested),
            Err(EngineError::Body(source)) => match source.downcast::<GatewayError>() {
                Ok(revoked) => Err(*revoked),
                Err(_) => fail(ErrorKind::Malformed, incomplete),
            },
            Ok(_) | Err(EngineError::Stalled) => fail(ErrorKind::Malformed, incomplete),
            Err(EngineError::TooLarge) if length.is_some() => {
                fail(ErrorKind::Malformed, format!("the upload has more than the expected {limit} bytes"))
            }
            Err(EngineError::TooLarge) if room < OBJECT_BYTES_MAX => Err(quota_exceeded()),
            Err(EngineError::TooLarge) => Err(too_large()),
            Err(error) => Err(error.into()),
        }
    }

    /// Gives registered content a name, and decides again whenever another change comes first.
    pub(crate) async fn commit_file(
        &self,
        path: &[u8],
        placement: Placement,
        file: &StoredFile,
        content: &NewContent,
    ) -> Result<Placed> {
        let destination = self.destination(path, placement, false).await?;
        let original = self.original_at(&destination, Arrival::Upload).await?;
        self.commit_content(path, placement, file, content, original).await
    }

    /// [`commit_file`](Self::commit_file) for content that is the next version of `original`, if its name is still free.
    async fn commit_content(
        &self,
        path: &[u8],
        placement: Placement,
        file: &StoredFile,
        content: &NewContent,
        mut original: Option<Original>,
    ) -> Result<Placed> {
        for _ in 0..ATTEMPTS {
            let mut destination = self.destination(path, placement, false).await?;
            if let Some(original) = original.take()
                && destination.existing.is_none()
                && destination.key == original.key
                && (file.encryption.is_some() || !original.file.extra.documents.contains_key(ENCRYPTION))
            {
                destination.existing = Some(Node::File(Box::new(original.file.clone())));
                let pending = self.prepare_file(file, destination, placement).await?;
                match self.commit_save(&original, pending.change(content.clone()), None).await? {
                    Some(changed) => return Ok(Placed { replaced: false, ..pending.placed(changed) }),
                    None => continue,
                }
            }
            let pending = self.prepare_file(file, destination, placement).await?;
            let command = pending.command(self, content.clone());
            match self.run_logged(self.pending_events(&command), command).await {
                Err(error) if lost_race(&error) => {}
                outcome => return Ok(pending.placed(first_change(outcome?)?)),
            }
        }
        Err(kept_changing())
    }

    pub(crate) async fn prepare_file<'a>(
        &self,
        file: &'a StoredFile,
        destination: Destination,
        placement: Placement,
    ) -> Result<PendingFile<'a>> {
        let documents = destination.replaced_file()?.map(|replaced| &replaced.extra.documents);
        let must_encrypt = self.bucket.encryption.is_some()
            || documents.is_some_and(|documents| documents.contains_key(ENCRYPTION));
        if must_encrypt && file.encryption.is_none() {
            return fail(
                ErrorKind::Conflict,
                "encryption was turned on during the upload: send the file again",
            );
        }
        let before =
            Properties::parse(documents.and_then(|documents| documents.get(FILE)).map(String::as_str));
        let properties = Properties {
            mtime_ns: file.mtime_ns,
            executable: before.executable && !before.link,
            link: false,
            checksum: file.checksum.filter(|_| file.encryption.is_none()),
        };
        let mut extra = file.extra.clone();
        let custom = documents.and_then(|documents| documents.get(CUSTOM_PROPERTIES));
        extra.documents.extend(custom.map(|text| (CUSTOM_PROPERTIES.to_owned(), text.clone())));
        extra.documents.extend(properties.to_document().map(|text| (FILE.to_owned(), text)));
        let version = self.prepare(&destination.key, file.encryption.as_ref(), extra).await?;
        self.replace_deleted_folder(&destination).await?;
        Ok(PendingFile { file, destination, placement, properties, version })
    }

    /// The metadata of a version that the caller is authorized to write.
    pub(crate) async fn prepare(
        &self,
        key: &[u8],
        encryption: Option<&Encryption>,
        extra: Extra,
    ) -> Result<PreparedVersion> {
        let writer = Writer::Client { auth: &self.auth, operation: "Put", request_ids: None };
        let extra = Extra { owner: self.auth.writer(), ..extra };
        let new = NewVersion { bucket: &self.bucket, key, writer, extra, encryption, replica: None };
        self.gateway().prepare_version(new).await
    }

    /// The space's encryption. In a space without one, a file that S3 encrypted stays encrypted.
    pub(crate) async fn encryption_over(&self, replaced: Option<&Object>) -> Result<Option<Encryption>> {
        let encrypted = replaced.filter(|replaced| replaced.extra.documents.contains_key(ENCRYPTION));
        match (self.encryption().await?, encrypted) {
            (None, Some(replaced)) => {
                let before = Encryption::as_before(self.gateway(), &self.auth, &replaced.extra).await?;
                before.ok_or_else(customer_key).map(Some)
            }
            (encryption, _) => Ok(encryption),
        }
    }

    /// The largest file that fits now, which must be at least `bytes`. The commit checks the quota again.
    pub(crate) async fn room_for(&self, bytes: u64, replaced: Option<&Object>) -> Result<u64> {
        if bytes > OBJECT_BYTES_MAX {
            return Err(too_large());
        }
        self.require_bucket_room(bytes, replaced).await?;
        let owner = self.bucket.config.owner.clone();
        let Some(account) = self.meta().ask(AccountOf { owner }).await? else { return Ok(OBJECT_BYTES_MAX) };
        let freed = replaced.filter(|_| self.bucket.config.versioning != Versioning::Enabled);
        let used = account.used.saturating_sub(freed.map_or(0, |freed| freed.version.bytes));
        match account.quota.checked_sub(used) {
            Some(room) if bytes <= room => Ok(room.min(OBJECT_BYTES_MAX)),
            Some(_) | None => Err(quota_exceeded()),
        }
    }
}

pub(crate) type Body<'a> = &'a mut (dyn Stream<Item = Result<Bytes, BoxError>> + Send + Unpin);

pub(crate) type BoxedBody<'a> = Box<dyn Stream<Item = Result<Bytes, BoxError>> + Send + Unpin + 'a>;

pub(crate) fn checksum_mismatch() -> GatewayError {
    let message = "the upload does not match its checksum, and nothing of it was saved: send it again";
    GatewayError::new(ErrorKind::Malformed, message)
}

pub(crate) fn too_large() -> GatewayError {
    GatewayError::new(ErrorKind::Invalid, "a file must not be larger than 5 TiB")
}
