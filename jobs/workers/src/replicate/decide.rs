//! Decides what one task asks of the destination, and does it.

use super::{
    Copied, Copier, Task, amend,
    copy::Outgoing,
    existing::{Present, has_etag, source_of},
    source_name,
};
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::{
    encryption::Encryption,
    remote::{Fault, RemoteBucket, is_from_holdfast},
    replication::{
        AMENDED, FAILED, OUTDATED, PENDING, REPLICA, Rule, SOURCE_HEADER, STATUS_HEADER, exclusion,
        hidden_source, hidden_version, rules_for,
    },
    versions::{name_of, version_id},
};
use holdfast_gateway_common::s3_client::Refusal;
use holdfast_gateway_identity::targets::BACKUP_BUCKET_REFUSAL;
use holdfast_meta_raft_machine::{
    ask::CurrentVersion,
    records::{Change, Etag},
};
use reqwest::{Body, Method, header::HeaderMap};
use std::sync::Arc;

const IS_REPLICA: &str = "it is itself a replica, which only \"holdfast remote copy-existing\" sends on";

const HAS_LATER_COPY: &str = "the destination keeps no versions, and has the only copy of a later version that this site lacks. \
                              \"holdfast remote copy-existing\" replaces it";

impl Copier {
    fn status_of<'a>(&self, task: &Task<'a>) -> Option<&'a str> {
        task.extra.documents.get(&self.to.document()).map(String::as_str)
    }

    /// Whether an operator asked for the copy of existing objects.
    fn is_ordered(&self) -> bool {
        self.scan.as_ref().is_some_and(|scan| scan.all_rules)
    }

    fn concerns(&self, task: &Task<'_>) -> bool {
        let (is_marker, is_pending) = (task.extra.marker, self.status_of(task) == Some(PENDING));
        match task.record.change {
            // The journal still has the versions that are pending.
            Change::Put if task.is_existing() => !is_pending && !is_marker,
            Change::Put | Change::Move => !is_marker && !task.is_replica(),
            // One that was deleted for good is not there any more: a version that is has got another key.
            Change::Delete => is_marker || !task.is_replica(),
            // A pending version is sent with its present tags and locks.
            Change::Describe => {
                task.extra.documents.contains_key(AMENDED)
                    && !is_pending
                    && !self.to.lacks(task.extra).is_empty()
            }
            // As in S3, what rules do here they do not do there.
            Change::Expire => false,
            // Directories are no objects; and the rest is for those who are told of events.
            Change::Make | Change::Vanish | Change::TouchDirectory | Change::Leave | Change::GiveWay => false,
            Change::Remove | Change::Prune | Change::Tag | Change::Untag => false,
            Change::Grant | Change::Transition | Change::Uncopied => false,
        }
    }

    fn target(&self) -> Result<&RemoteBucket, Fault> {
        if self.is_backup {
            return Err(Fault::Setup(BACKUP_BUCKET_REFUSAL.to_owned()));
        }
        let missing = || {
            format!(
                "remote {} does not exist, or the bucket's owner is not allowed to use it",
                self.to.remote
            )
        };
        self.target.1.as_deref().ok_or_else(|| Fault::Setup(missing()))
    }

    /// Copies what a task asks for, where a rule does.
    pub(super) async fn copy(&self, task: &Task<'_>) -> Result<Copied, Fault> {
        // Keys that are no text came by another door, and S3 could not name them.
        let Some(key) = std::str::from_utf8(&task.record.key).ok().filter(|_| self.concerns(task)) else {
            return Ok(Copied::Never);
        };
        let rule = rules_for(&self.bucket.replication, key, &task.extra.tags)
            .into_iter()
            .find(|rule| rule.to == self.to);
        let excluded = rule.and_then(|rule| exclusion(&self.bucket, rule, task.extra));
        if task.is_restored
            && let Some(rule) = rule.filter(|_| excluded.is_none())
        {
            return self.copy_restored(task, key, rule).await;
        }
        if task.record.change == Change::Put && !task.is_existing() && !self.to.awaits(task.extra) {
            return Ok(excluded
                .filter(|_| Some(task.number) >= self.since)
                .map_or(Copied::Never, Copied::Skipped));
        }
        let Some(rule) = rule else {
            let keeps_status = task.is_existing() || (task.is_amended() && !self.to.lacks_lock(task.extra));
            return Ok(if keeps_status { Copied::Never } else { Copied::NoMore });
        };
        if task.goes_away() {
            return match rule.markers {
                true => self.delete(task, key, rule, self.target()?).await.map(|()| Copied::Done(None)),
                false => Ok(Copied::Never),
            };
        }
        if task.is_existing() && !rule.existing && !self.is_ordered() && self.status_of(task).is_none() {
            return Ok(Copied::Never);
        }
        if let Some(cause) = excluded {
            return Ok(Copied::Skipped(cause));
        }
        let target = self.target()?;
        if task.is_amended() {
            self.amend(task, key, target).await
        } else if task.is_existing() {
            self.copy_existing(task, key, rule, target, self.present(task, key, target).await?).await
        } else if self.unsure && self.was_sent(task, key, target).await? {
            self.complete(task, key, target).await
        } else {
            self.put(task, key, rule, target, task.record.change != Change::Move).await
        }
    }

    /// Copies a restored version above the destination's delete marker. A restore adds a new version instead, unless the quota
    /// has no room for that.
    async fn copy_restored(&self, task: &Task<'_>, key: &str, rule: &Rule) -> Result<Copied, Fault> {
        if self.status_of(task).is_none() || !self.is_latest(task).await? {
            return Ok(Copied::Never);
        }
        let target = self.target()?;
        match self.present(task, key, target).await {
            // Deletions do not reach a destination that cannot be read either.
            Err(Fault::Refused(Refusal { status: 403, .. })) => Ok(Copied::Never),
            present => self.copy_existing(task, key, rule, target, present?).await,
        }
    }

    async fn copy_existing(
        &self,
        task: &Task<'_>,
        key: &str,
        rule: &Rule,
        target: &RemoteBucket,
        present: Option<Present>,
    ) -> Result<Copied, Fault> {
        let status = self.status_of(task);
        if task.is_replica() {
            // The destination may be the original's site, so a replica only fills a key that has no history there.
            return match present.is_some() || super::existing::is_deleted(target, key).await? {
                true => Ok(Copied::Never),
                false if self.is_ordered() => self.put(task, key, rule, target, true).await,
                false => Ok(Copied::Skipped(IS_REPLICA)),
            };
        }
        let is_locked = task.extra.legal_hold || task.extra.retention.is_some();
        let is_retried = status == Some(FAILED) || (status.is_some() && self.to.lacks_lock(task.extra));
        match present {
            // The same content may be there without its locks.
            Some(Present::Same) if is_locked && status.is_none_or(|status| status == FAILED) => {}
            Some(Present::Same) => return self.complete(task, key, target).await,
            // A copy of an older version may have been written after the version that then failed.
            Some(Present::Newer) if !is_retried => return Ok(Copied::Never),
            Some(Present::Abandoned) if !self.is_ordered() && !target.probe().await?.keeps_versions => {
                return Ok(Copied::Skipped(HAS_LATER_COPY));
            }
            Some(Present::Newer | Present::Older | Present::Abandoned) | None => {}
        }
        // After a restore, the copy must go above the later versions and delete markers that the destination has.
        self.put(task, key, rule, target, status.is_none() && present != Some(Present::Abandoned)).await
    }

    /// What copies of this bucket's versions say of themselves, before the version.
    pub(super) fn origin(&self) -> String {
        format!("{}/{}/", self.cluster, self.bucket.bucket.name)
    }

    /// Deletes a key there, if what it names is a copy of an older version of it, or what the deleted version here was a
    /// copy of. Everything else was written later, or there: two clusters that copy each other must not hide it.
    async fn delete(
        &self,
        task: &Task<'_>,
        key: &str,
        rule: &Rule,
        target: &RemoteBucket,
    ) -> Result<(), Fault> {
        let Some(there) = target.head(key).await? else {
            // A bucket that is missing looks the same.
            return target.probe().await.map(drop);
        };
        if !is_from_holdfast(&there) {
            // With versioning, any deletion can be undone.
            let is_wanted = rule.explicit_markers && self.is_deleted_copy(task, &there).await?;
            if !is_wanted && !target.probe().await?.keeps_versions {
                let bucket = &self.bucket.bucket.name;
                tracing::info!(bucket, key, to = %self.to, "deletion not replicated: the destination has no versioning");
                return Ok(());
            }
            return target.send(Method::DELETE, key, &[], Vec::new(), (Body::default(), 0)).await.map(drop);
        }
        let text = |name: &str| there.get(name).and_then(|value| value.to_str().ok());
        let (origin, marker) = (self.origin(), source_name(task.version));
        let copied = text(SOURCE_HEADER).and_then(|source| source.strip_prefix(&origin));
        // It is the same where it has another key here now.
        let is_older = copied.is_some_and(|version| version <= marker.as_str());
        let source = match is_older {
            true => None,
            false => {
                let marker = (task.record.node, name_of(task.version.id, task.extra));
                let hidden =
                    hidden_source(&self.gateway, self.bucket.bucket.id, &task.record.key, marker).await;
                hidden.map_err(|error| Fault::Source(error.to_string()))?
            }
        };
        let is_source = text("x-amz-version-id")
            .zip(source)
            .is_some_and(|(version, source)| source.ends_with(&format!("/{}/{version}", self.to.bucket)));
        if !is_older && !is_source {
            return Ok(());
        }
        let mut pairs = vec![(STATUS_HEADER.to_owned(), REPLICA.to_owned())];
        // What was written there since stays.
        pairs.extend(text("etag").map(|tag| ("if-match".to_owned(), tag.to_owned())));
        match target.send(Method::DELETE, key, &[], pairs, (Body::default(), 0)).await {
            Ok(_) | Err(Fault::Refused(Refusal { status: 404 | 412, .. })) => Ok(()),
            Err(fault) => Err(fault),
        }
    }

    /// Whether the destination's object is the copy of the version that was deleted or renamed here.
    async fn is_deleted_copy(&self, task: &Task<'_>, there: &HeaderMap) -> Result<bool, Fault> {
        if !task.extra.marker {
            return Ok(self.is_copy_of(there, task.version.id, &task.version.etag));
        }
        let marker = name_of(task.version.id, task.extra);
        let hidden = hidden_version(&self.gateway, self.bucket.bucket.id, &task.record.key, marker).await;
        let hidden = hidden.map_err(|error| Fault::Source(error.to_string()))?;
        Ok(hidden.is_some_and(|hidden| self.is_copy_of(there, hidden.id, &hidden.etag)))
    }

    /// Whether the destination's object is the copy of a version. Older releases left other stores only the ETag to tell by.
    fn is_copy_of(&self, there: &HeaderMap, id: VersionId, etag: &Etag) -> bool {
        match source_of(there) {
            Some(source) => source == self.origin() + &version_id(id),
            None => !is_from_holdfast(there) && has_etag(there, etag),
        }
    }

    async fn is_latest(&self, task: &Task<'_>) -> Result<bool, Fault> {
        let latest = self
            .meta
            .ask(CurrentVersion { bucket: self.bucket.bucket.id, key: task.record.key.clone() })
            .await;
        Ok(latest
            .map_err(|error| Fault::Source(error.to_string()))?
            .is_some_and(|latest| latest.id == task.version.id))
    }

    /// Gives the copy of a version the tags and locks that the version has now. Any other object there is left alone.
    async fn amend(&self, task: &Task<'_>, key: &str, target: &RemoteBucket) -> Result<Copied, Fault> {
        let mut newest = target
            .head(key)
            .await?
            .filter(|there| self.is_copy_of(there, task.version.id, &task.version.etag));
        // Two versions can have one ETag.
        if newest.as_ref().is_some_and(|there| source_of(there).is_none()) && !self.is_latest(task).await? {
            newest = None;
        }
        let needs_lock = self.status_of(task).is_some() && self.to.lacks_lock(task.extra);
        let id = match (&newest, task.extra.documents.get(&self.to.copy_id())) {
            (Some(there), _) => amend::version_id(there),
            (None, _) if !needs_lock => return Ok(Copied::Never),
            (None, Some(id)) => Some(id.clone()),
            (None, None) => return Err(Fault::UnknownCopy),
        };
        let copy = amend::Replica { target, key, id: id.as_deref() };
        let (mut lacks, there) = (self.to.lacks(task.extra), newest.unwrap_or_default());
        if task.is_existing() {
            lacks.extend(amend::weaker_locks(task.extra, &there));
        }
        copy.amend(task.extra, &lacks, &there).await?;
        Ok(Copied::Done(id))
    }

    /// The destination has the content, but perhaps not the later tags and locks.
    async fn complete(&self, task: &Task<'_>, key: &str, target: &RemoteBucket) -> Result<Copied, Fault> {
        if self.to.lacks(task.extra).is_empty() && !self.bucket.config.object_lock {
            return Ok(Copied::Done(None));
        }
        let amended = self.amend(task, key, target).await?;
        Ok(if amended == Copied::Never { Copied::Done(None) } else { amended })
    }

    /// Whether an earlier attempt or leader has sent the version.
    async fn was_sent(&self, task: &Task<'_>, key: &str, target: &RemoteBucket) -> Result<bool, Fault> {
        let known = match target.head(key).await {
            // Who may not look sends it again.
            Err(Fault::Refused(Refusal { status: 403, .. })) => None,
            other => other?,
        };
        let source = known.as_ref().and_then(|headers| headers.get(SOURCE_HEADER)?.to_str().ok());
        // Versions go in order: a later one there has this one below it. What comes from another key may be older.
        let (name, is_moved) = (source_name(task.version), task.record.change == Change::Move);
        let there = source.and_then(|source| source.strip_prefix(&self.origin()));
        Ok(there.is_some_and(|there| there == name || !is_moved && there > name.as_str()))
    }

    async fn put(
        &self,
        task: &Task<'_>,
        key: &str,
        rule: &Rule,
        target: &RemoteBucket,
        in_order: bool,
    ) -> Result<Copied, Fault> {
        let Task { version, extra, .. } = *task;
        let opening = Encryption::opened(&self.gateway, None, None, extra).await;
        let opening = opening.map_err(|error| Fault::Source(error.to_string()))?;
        let mut outgoing = Outgoing {
            gateway: &self.gateway,
            bucket: &self.bucket.bucket,
            key,
            version,
            extra,
            tags: &extra.tags,
            seal: opening.as_ref().map(|encryption| encryption.seal.clone()),
            source: self.origin() + &source_name(version),
            in_order,
            to_holdfast: target.is_holdfast().await,
            storage_class: rule.storage_class.as_deref(),
            encryption: opening.as_ref().and_then(|encryption| encryption.asked_of(rule.kms_key.as_deref())),
            unread: Arc::default(),
        };
        let mut sent = outgoing.send(target).await;
        if !outgoing.to_holdfast && !extra.tags.is_empty() && sent.as_ref().is_err_and(amend::is_unsupported)
        {
            outgoing.tags = &[];
            sent = outgoing.send(target).await;
            if sent.is_ok() {
                target.seen().tags = Some(false);
            }
        }
        let id = match sent {
            // Somebody else has sent it, or a later one.
            Err(Fault::Refused(refusal)) if refusal.status == 412 && refusal.code == OUTDATED => {
                return self.complete(task, key, target).await;
            }
            sent => amend::version_id(&sent?),
        };
        let replica = amend::Replica { target, key, id: id.as_deref() };
        replica.check_tags(outgoing.tags).await;
        replica.check_locks(extra).await?;
        Ok(Copied::Done(id))
    }
}
