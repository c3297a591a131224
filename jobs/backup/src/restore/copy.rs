//! Restores one file. Doing it again continues it, and never writes a version twice.

use super::{
    RestoreJob,
    plan::live_folder,
    source::{self, Source},
};
use crate::BackupError;
use holdfast_boxed::boxed;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{
    BucketView, ErrorKind, Gateway,
    classes::class_of,
    encryption::Encryption,
    lifecycle::VERSION_NAME,
    write::{NewVersion, Writer},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    ask::{CurrentVersion, LookedUp, Object, TimeNow},
    cluster_version::PRIVATE_HISTORY,
    command::{Command, Condition, NewContent, NewObject, Rejection, Request},
    query,
    records::{
        ANOTHER_FILE, AUTHOR, CONTENT, CUSTOM_PROPERTIES, Content, ENCRYPTION, ENDED_IN, Extra, FILE,
        FILE_SINCE, IMPORT, IMPORTED, INTERIM, Import, PLAIN_CHUNK, RESTORES, Retention, STORAGE_CLASS,
        Version, VersionName, Versioning,
    },
};
use std::sync::Arc;

/// The documents that a version keeps. Its ACL may have been revoked since, and the others describe the original's place.
const KEPT_DOCUMENTS: [&str; 9] = [
    AUTHOR,
    CONTENT,
    CUSTOM_PROPERTIES,
    ENCRYPTION,
    FILE,
    PLAIN_CHUNK,
    STORAGE_CLASS,
    VERSION_NAME,
    "redirect",
];

pub(super) const CLASH: &str =
    "a file and a folder would have the same name: rename the present one, or choose another destination";

/// Ends the import ID of a version below which one is missing.
const AFTER_GAP: char = '!';

/// A key of the backup with its versions, newest first.
pub(super) struct File {
    pub key: Vec<u8>,
    pub versions: Vec<VersionName>,
}

#[derive(Default)]
pub(super) struct Copied {
    pub versions: u64,
    pub bytes: u64,
    pub failure: Option<String>,
    /// The destination has its own history of the file, which lacks an earlier version of the backup.
    pub lacks_history: bool,
}

impl Copied {
    /// Counts an attempt, and returns whether it succeeded. An error that is not the file's own ends the work.
    fn count(&mut self, object: &Object, result: Result<(), BackupError>) -> Result<bool, BackupError> {
        let Err(error) = result else {
            self.versions += u64::from(!object.extra.marker);
            self.bytes += object.version.bytes;
            return Ok(true);
        };
        let is_unfit =
            matches!(rejection_of(&error), Some(Rejection::BadKey | Rejection::TooLarge | Rejection::Locked));
        if !(is_unfit || error.is_damage() || matches!(error, BackupError::Refused(_))) {
            return Err(error);
        }
        self.failure = Some(format!(
            "{}: {error}",
            if object.latest { "its current version" } else { "an older version" }
        ));
        Ok(false)
    }
}

/// Whether `present` has all that restoring a version would give it. Ransomware can change the key and keep the ETag.
fn is_intact(present: &Object, version: &Version, extra: &Extra) -> bool {
    let Object { version: now, extra: now_extra, .. } = present;
    let until_ms = |extra: &Extra| extra.retention.map(|retention| retention.until_ms);
    !now_extra.marker
        && (now.etag, now.bytes, &now.attributes, &now_extra.tags)
            == (version.etag, version.bytes, &version.attributes, &extra.tags)
        && [ENCRYPTION, FILE, CUSTOM_PROPERTIES]
            .iter()
            .all(|name| now_extra.documents.get(*name) == extra.documents.get(*name))
        && (now_extra.legal_hold || !extra.legal_hold)
        && until_ms(now_extra) >= until_ms(extra)
}

pub(super) fn rejection_of(error: &BackupError) -> Option<&Rejection> {
    if let BackupError::Rejected(rejection) | BackupError::Engine(EngineError::Rejected(rejection)) = error {
        return Some(rejection);
    }
    None
}

pub(super) struct Copier {
    pub gateway: Gateway,
    pub source: Source,
    /// The bucket in the backup.
    pub bucket: BucketId,
    pub job: RestoreJob,
}

impl Copier {
    /// The destination, and the newest version of a key in it.
    pub async fn look(
        &self,
        key: Option<&[u8]>,
    ) -> Result<(Arc<BucketView>, Option<Box<Object>>), BackupError> {
        let (view, found) =
            self.gateway.lookup(&self.job.to_bucket, key.map(|key| (key.to_vec(), None))).await?;
        let view = view.filter(|view| format!("{:x}", view.bucket.id.0) == self.job.to_bucket_id);
        Ok((
            view.ok_or(Rejection::NoSuchBucket)?,
            if let LookedUp::Found(object) = found { Some(object) } else { None },
        ))
    }

    fn backed_up(&self, file: &File, name: VersionName) -> Result<Box<Object>, BackupError> {
        let LookedUp::Found(object) =
            query::look_up(self.source.opened.state(), self.bucket, &file.key, Some(name))?
        else {
            return Err(BackupError::Inconsistent("a listed version is unknown".to_owned()));
        };
        Ok(object)
    }

    /// Only a restore of the same position continues the history that another has begun.
    fn import_id(&self, version: &Version) -> String {
        format!(
            "backup-{:x}-{:x}-{:x}",
            self.source.opened.part.origin.place.index, self.bucket.0, version.id.0
        )
    }

    /// Whether restoring a key would give a file and a folder one name, which devices cannot sync. It may if the backup has both.
    pub async fn clashes(&self, bucket: BucketId, original: &[u8]) -> Result<bool, BackupError> {
        let (meta, opened, key) =
            (self.gateway.meta(), &self.source.opened, self.job.destination_of(original));
        if live_folder(meta, bucket, &[&key[..], b"/"].concat()).await?.is_some() {
            return Ok(opened.folder_node(self.bucket, &[original, b"/"].concat())?.is_none());
        }
        for end in Vec::from_iter((1..key.len()).rev().filter(|at| key[*at] == b'/')) {
            if live_folder(meta, bucket, &key[..=end]).await?.is_some() {
                break;
            }
            if meta.ask(CurrentVersion { bucket, key: key[..end].to_vec() }).await?.is_some() {
                let then = original
                    .strip_suffix(&key[end..])
                    .map(|name| query::object(opened.state(), self.bucket, name));
                return Ok(then.transpose()?.flatten().is_none());
            }
        }
        Ok(false)
    }

    #[boxed]
    pub async fn restore(&self, file: &File) -> Result<Copied, BackupError> {
        let (key, mut copied) = (self.job.destination_of(&file.key), Copied::default());
        // The marker of a folder that becomes the bucket's top.
        if key.is_empty() {
            return Ok(copied);
        }
        let (view, present) = self.look(Some(&key)).await?;
        if present.as_ref().is_none_or(|present| present.extra.marker)
            && !self.backed_up(file, file.versions[0])?.extra.marker
            && self.clashes(view.bucket.id, &file.key).await?
        {
            return Ok(Copied { failure: Some(CLASH.to_owned()), ..copied });
        }
        let keeps_versions = view.config.versioning != Versioning::Off;
        let mut wanted = &file.versions[..if keeps_versions { file.versions.len() } else { 1 }];
        let mut after = present.as_ref().and_then(|present| present.extra.documents.get(IMPORTED).cloned());
        if let Some(present) = present {
            let last = after.as_deref().map(|id| id.trim_end_matches(AFTER_GAP));
            let is_last = |name: &VersionName| {
                last.is_some_and(|last| {
                    self.backed_up(file, *name).is_ok_and(|object| self.import_id(&object.version) == last)
                })
            };
            let Some(done_from) =
                wanted.iter().position(is_last).filter(|at| *at > 0 || last != after.as_deref())
            else {
                let lacks_history = self.lacks_any(&key, file, &wanted[1..]).await?;
                let copied =
                    self.restore_over(&view, &key, &*self.backed_up(file, wanted[0])?, &present).await?;
                // A finished restore of this position has written all of them, under new IDs.
                return Ok(Copied { lacks_history: lacks_history && !is_last(&wanted[0]), ..copied });
            };
            wanted = &wanted[..done_from];
            copied.failure =
                (last != after.as_deref()).then(|| "an earlier attempt left an older version out".to_owned());
        }
        for name in wanted.iter().rev() {
            let object = self.backed_up(file, *name)?;
            if object.extra.marker && after.is_none() {
                continue;
            }
            let mut id = self.import_id(&object.version);
            id.extend(copied.failure.as_ref().map(|_| AFTER_GAP));
            let import = Import {
                modified_ms: object.version.modified_ms,
                is_null: !keeps_versions,
                id,
                after: after.clone(),
            };
            if copied
                .count(&object, self.write(&view, &key, &object, Some(import.to_string()), None).await)?
            {
                after = Some(import.id);
            }
        }
        Ok(copied)
    }

    /// Whether the destination lacks one of these versions of a file.
    async fn lacks_any(
        &self,
        key: &[u8],
        file: &File,
        versions: &[VersionName],
    ) -> Result<bool, BackupError> {
        for name in versions {
            if self.backed_up(file, *name)?.extra.marker {
                continue;
            }
            let (_, found) =
                self.gateway.lookup(&self.job.to_bucket, Some((key.to_vec(), Some(*name)))).await?;
            if !matches!(found, LookedUp::Found(_)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The key has a history of its own, so only the backup's current version can be added.
    async fn restore_over(
        &self,
        view: &BucketView,
        key: &[u8],
        object: &Object,
        present: &Object,
    ) -> Result<Copied, BackupError> {
        let mut copied = Copied::default();
        if object.extra.marker
            || is_intact(present, &object.version, &self.extra_for(view, object.extra.clone())?)
        {
            return Ok(copied);
        }
        if view.config.versioning == Versioning::Enabled && (present.extra.marker || self.job.overwrite) {
            copied.count(object, self.write(view, key, object, None, Some(present)).await)?;
        } else {
            copied.failure =
                Some("the destination has a different file of this name: overwrite it, or choose another destination".to_owned());
        }
        Ok(copied)
    }

    fn extra_for(&self, view: &BucketView, mut extra: Extra) -> Result<Extra, BackupError> {
        extra.documents.retain(|name, _| KEPT_DOCUMENTS.contains(&name.as_str()));
        if extra.owner == query::bucket_config(self.source.opened.state(), self.bucket)?.owner {
            extra.owner.clone_from(&view.config.owner);
        }
        if !view.config.object_lock {
            (extra.retention, extra.legal_hold) = (None, false);
        }
        Ok(extra)
    }

    fn inline(&self, version: &Version) -> Result<Vec<u8>, BackupError> {
        let found = query::inline(self.source.opened.state(), self.bucket, version.node, version.id)?;
        let found = found.or((version.bytes == 0).then(Vec::new));
        found.ok_or_else(|| BackupError::Inconsistent("the file's content is unknown".to_owned()))
    }

    /// Chunks are copied as they are stored, so the running site must still have their key.
    async fn check_key(&self, Object { version, extra, .. }: &Object) -> Result<(), BackupError> {
        if Encryption::is_by_client(extra) {
            return Ok(());
        }
        let unusable =
            |cause: String| BackupError::Refused(format!("its encryption key cannot be used here: {cause}"));
        let seal = match Encryption::opened(&self.gateway, None, None, extra).await {
            Ok(Some(encryption)) if version.bytes > 0 => encryption.seal,
            Ok(_) => return Ok(()),
            Err(error) if error.kind() == ErrorKind::Busy => return Err(error.into()),
            Err(error) => return Err(unusable(error.to_string())),
        };
        let sealed = match &version.content {
            Content::Inline => self.inline(version)?.into(),
            Content::Segments(segments) => {
                let first = segments.iter().find(|segment| segment.bytes > 0).ok_or(EngineError::Gone)?;
                let (segment, _) = self.source.read_segment(first.id)?;
                self.source.chunk(segment.domain, *segment.chunks.first().ok_or(EngineError::Gone)?).await?
            }
        };
        seal.open(sealed).map(drop).map_err(|_| unusable("another key has its name".to_owned()))
    }

    #[boxed]
    async fn write(
        &self,
        view: &BucketView,
        key: &[u8],
        object: &Object,
        import: Option<String>,
        over: Option<&Object>,
    ) -> Result<(), BackupError> {
        let condition = match over {
            None => Condition::Always,
            Some(present) if present.extra.marker => Condition::Absent,
            Some(present) => Condition::Matches(present.version.etag),
        };
        let (bucket, version) = (view.bucket.id, &object.version);
        let (engine, mut extra) =
            (self.gateway.engine.of(bucket), self.extra_for(view, object.extra.clone())?);
        let submit = async |command| {
            Ok(engine.meta().request(Request::idempotent(command)).await?.accepted().map(drop)?)
        };
        if let Some(import) = import.clone().filter(|_| extra.marker) {
            return submit(Command::ImportMarker { bucket, key: key.to_vec(), owner: extra.owner, import })
                .await;
        }
        self.check_key(object).await?;
        if import.is_some() && !object.latest {
            // The guests of the destination get no version that was hidden from them.
            let ended_in = object.extra.documents.get(ENDED_IN).cloned().unwrap_or_default();
            extra.documents.insert(ENDED_IN.to_owned(), ended_in);
            if !self.gateway.is_before(PRIVATE_HISTORY).await? {
                extra.documents.insert(INTERIM.to_owned(), String::new());
            }
        }
        if let Some(present) = over
            && !self.gateway.is_before(PRIVATE_HISTORY).await?
        {
            let file = match present.version.node == version.node {
                true => object.extra.documents.get(FILE_SINCE).cloned().unwrap_or_default(),
                false => ANOTHER_FILE.to_owned(),
            };
            extra.documents.insert(RESTORES.to_owned(), file);
        }
        // The metadata gives an import no default retention.
        if let Some((mode, for_ms)) = view.config.default_retention {
            let now_ms = engine.meta().ask(TimeNow {}).await?.range(unix_ms()).latest_ms;
            let default = Retention { mode, until_ms: now_ms.saturating_add(for_ms) };
            extra.retention = extra.retention.filter(|own| own.until_ms > now_ms).or(Some(default));
        }
        extra.documents.extend(import.map(|text| (IMPORT.to_owned(), text)));
        let pool = engine.pool_for(class_of(&extra));
        let new =
            NewVersion { bucket: view, key, writer: Writer::System, extra, encryption: None, replica: None };
        let prepared = self.gateway.prepare_version(new).await?;
        let Version { bytes, etag, attributes, checksum, parts, .. } = version.clone();
        let put = move |content| {
            prepared.put(condition, NewObject { bytes, etag, content, attributes, checksum, parts })
        };
        match &version.content {
            Content::Inline => submit(put(NewContent::Inline(self.inline(version)?))).await,
            Content::Segments(segments) => {
                let transfer = engine
                    .transfer_from(&self.source, segments, pool, |moved| put(NewContent::Segments(moved)));
                transfer.await.map(drop).map_err(source::unwrap)
            }
        }
    }
}
