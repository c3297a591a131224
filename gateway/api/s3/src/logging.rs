//! Writes the lines of access logs into their target buckets.

mod target;

pub use target::{get_bucket_logging, put_bucket_logging};

use super::S3Door;
use bytes::Bytes;
use holdfast_core::ids::PoolId;
use holdfast_gateway_bucket::{
    BucketView, GatewayError,
    acl::{ACL, Acl},
    encryption::Encryption,
    logging::Target,
    settings::Ownership,
    write::{NewVersion, Writer},
};
use holdfast_gateway_pipeline::{digest::BodyDigest, engine::EngineError, upload::Incoming};
use holdfast_meta_raft_machine::{
    command::{Condition, NewObject},
    records::{Attributes, Etag, Extra},
};
use std::{sync::Arc, time::Duration};
use target::locks;
use time::{Date, OffsetDateTime};

/// How often lines become objects.
pub const FLUSH_EVERY: Duration = Duration::from_secs(5);

impl S3Door {
    /// Writes the lines that wait.
    pub async fn flush_log(&self) {
        for ((target, day), lines) in self.log.take() {
            if let Err(error) = self.write_log(&target, day, lines).await {
                tracing::warn!(bucket = target.bucket, %error, "cannot write access log lines to the target bucket");
            }
        }
    }

    async fn write_log(&self, target: &Target, day: Option<Date>, lines: String) -> Result<(), GatewayError> {
        let found = self.look(&target.bucket, None).await.ok().and_then(|(bucket, _)| bucket);
        // A bucket of that name may be somebody else's now, or keep for years what is put into it.
        let fits = |bucket: &Arc<BucketView>| bucket.config.owner == target.owner && !locks(bucket);
        let bucket = found.filter(fits).ok_or(EngineError::Gone)?;
        let key = target.key(&self.account_of(&target.owner), day, OffsetDateTime::now_utc());
        let body = Bytes::from(lines);
        let bytes = body.len() as u64;
        let mut digest = BodyDigest::new(&self.engine.shared.md5, Some(bytes), [None, None]);
        let encryption = Encryption::by_default(self, None, &bucket).await?;
        let stream = futures::stream::once(std::future::ready(Ok(body)));
        let seal = encryption.as_ref().map(|encryption| &encryption.seal);
        let incoming = Incoming {
            body: stream,
            length: Some(bytes),
            limit: bytes,
            digest: &mut digest,
            seal,
            pool: PoolId::FIRST,
            chunker: bucket.bucket.chunker,
        };
        let ingested = self.engine.of(bucket.bucket.id).ingest(incoming, true).await?;
        let (md5, _) = digest.finish().await.ok_or(EngineError::ShuttingDown)?;
        let mut extra = Extra { owner: bucket.config.owner.clone(), ..Extra::default() };
        // Of a user who is gone since, nobody reads it.
        let readers =
            crate::acl::of_log(&target.grants(), &self.identities.directory.now()).unwrap_or_default();
        if !readers.grants.is_empty() && bucket.ownership != Ownership::BucketOwnerEnforced {
            let mut acl = Acl::private(&extra.owner);
            acl.grants.extend(readers.grants);
            extra.documents.insert(ACL.to_owned(), acl.to_text()?);
        }
        let (key, encryption) = (key.as_bytes(), encryption.as_ref());
        let new =
            NewVersion { bucket: &bucket, key, writer: Writer::System, extra, encryption, replica: None };
        let mut version = self.prepare_version(new).await?;
        version.record_content(&ingested);
        let attributes = Attributes { content_type: Some("text/plain".to_owned()), ..Attributes::default() };
        let command = |content| {
            let etag = Etag::Md5(md5);
            let (attributes, parts) = (attributes.clone(), Vec::new());
            let object = NewObject { bytes, etag, content, attributes, checksum: None, parts };
            version.put(Condition::Always, object)
        };
        self.engine.commit(ingested, command).await?;
        Ok(())
    }
}
