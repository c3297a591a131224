//! Multipart uploads: parts hold references to segments, and completion hands them to the version in one command.

use super::{Step, Tx, namespace::check_key, versions::Draft};
use crate::{
    cluster_version,
    command::{Condition, NamedPart, Outcome, Rejection, UPLOADS_ENDED_MAX},
    keys, query,
    records::{
        Attributes, Checksum, ChecksumAlgorithm, Content, Etag, Extra, INITIATOR, Part, PartSummary, Record,
        SegmentRef, Upload,
    },
};
use holdfast_core::{
    ids::{BucketId, UploadId},
    kv::{View, scan_prefix},
    limits::{OBJECT_BYTES_MAX, PART_BYTES_MIN, PARTS_MAX},
};
use std::collections::BTreeMap;

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn create_upload(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        id: UploadId,
        attributes: Attributes,
        checksum: Option<(ChecksumAlgorithm, bool)>,
        extra: &Extra,
    ) -> Step<Outcome> {
        check_key(key)?;
        let mut usage = self.usage(bucket)?;
        let baseline = self.baseline(bucket)?;
        usage.uploads += 1;
        self.write_usage(bucket, &usage)?;
        self.check_growth(bucket, baseline)?;
        let created_ms = self.wall_ms;
        self.write(keys::upload(bucket, key, id), &Upload { created_ms, attributes, checksum });
        if *extra != Extra::default() {
            self.write(keys::upload_extra(id), extra);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn put_part(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        id: UploadId,
        number: u16,
        part: Part,
    ) -> Step<Outcome> {
        if self.kv.get(&keys::upload(bucket, key, id))?.is_none() {
            return Err(Rejection::NoSuchUpload.into());
        }
        if number == 0 || number > PARTS_MAX {
            return Err(Rejection::InvalidPart(number).into());
        }
        self.reference(&part.segments)?;
        let part_key = keys::part(id, number);
        let replaced = self.read::<Part>(&part_key)?;
        if let Some(replaced) = &replaced {
            self.release_later(&replaced.segments);
        }
        let (baseline, before) = (self.baseline(bucket)?, replaced.map_or((0, 0), |part| (1, part.bytes)));
        self.charge(bucket, before.1, part.bytes)?;
        self.check_quota(bucket)?;
        self.count_parts(bucket, before, (1, part.bytes))?;
        self.check_growth(bucket, baseline)?;
        self.write(part_key, &part);
        Ok(Outcome::Done)
    }

    #[expect(clippy::too_many_arguments, reason = "the command's own fields")]
    pub(super) fn complete_upload(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        id: UploadId,
        condition: Condition,
        named: &[NamedPart],
        etag: Etag,
        checksum: Option<Checksum>,
    ) -> Step<Outcome> {
        let upload_key = keys::upload(bucket, key, id);
        let upload: Upload = self.read(&upload_key)?.ok_or(Rejection::NoSuchUpload)?;
        let mut parts = self.parts(id)?;
        let mut bytes = 0u64;
        let mut segments: Vec<SegmentRef> = Vec::new();
        let mut summaries = Vec::with_capacity(named.len());
        if !named.is_sorted_by(|a, b| a.number < b.number) {
            return Err(Rejection::InvalidPartOrder.into());
        }
        for (i, NamedPart { number, md5 }) in named.iter().enumerate() {
            let part = parts.remove(number).filter(|part| part.md5 == *md5);
            let part = part.ok_or(Rejection::InvalidPart(*number))?;
            if part.bytes < PART_BYTES_MIN && i + 1 < named.len() {
                return Err(Rejection::PartTooSmall(*number).into());
            }
            bytes += part.bytes;
            segments.extend(part.segments);
            summaries.push(PartSummary { number: *number, bytes: part.bytes, checksum: part.checksum });
        }
        if named.is_empty() {
            return Err(Rejection::Malformed.into());
        }
        if bytes > OBJECT_BYTES_MAX {
            return Err(Rejection::TooLarge.into());
        }
        let mut extra = self.read::<Extra>(&keys::upload_extra(id))?.unwrap_or_default();
        if self.header.cluster_version >= cluster_version::DROP_UPLOAD_INITIATOR {
            extra.documents.remove(INITIATOR);
        }
        // The named parts' references become the version's; the others are given up.
        for part in parts.into_values() {
            self.release_later(&part.segments);
        }
        let baseline = self.baseline(bucket)?;
        self.remove_upload(bucket, upload_key, id)?;
        let draft = Draft {
            saved_ms: None,
            bytes,
            etag,
            content: Content::Segments(segments),
            inline: None,
            attributes: upload.attributes,
            checksum,
            parts: summaries,
            upload: Some(id),
            extra,
        };
        let committed = self.commit(bucket, key, condition, draft)?;
        self.check_growth(bucket, baseline)?;
        Ok(Outcome::Committed(committed))
    }

    pub(super) fn abort_upload(&mut self, bucket: BucketId, key: &[u8], id: UploadId) -> Step<Outcome> {
        let upload_key = keys::upload(bucket, key, id);
        if self.kv.get(&upload_key)?.is_none() {
            return Err(Rejection::NoSuchUpload.into());
        }
        for part in self.parts(id)?.into_values() {
            self.release_later(&part.segments);
        }
        self.remove_upload(bucket, upload_key, id)?;
        Ok(Outcome::Done)
    }

    pub(super) fn abort_all_uploads(&mut self, bucket: BucketId) -> Step<()> {
        for (key, id, _) in query::uploads(&self.kv, bucket, None, UPLOADS_ENDED_MAX as usize)? {
            self.abort_upload(bucket, &key, id)?;
        }
        Ok(())
    }

    fn parts(&self, id: UploadId) -> Step<BTreeMap<u16, Part>> {
        let mut parts = BTreeMap::new();
        for (key, value) in scan_prefix(&self.kv, &keys::parts_of(id), usize::from(PARTS_MAX))? {
            let number = keys::tail(&key).map_or(0, u16::from_be_bytes);
            parts.insert(number, Part::from_bytes(&value)?);
        }
        Ok(parts)
    }

    fn remove_upload(&mut self, bucket: BucketId, upload_key: Vec<u8>, id: UploadId) -> Step<()> {
        let mut bytes = 0;
        let parts = scan_prefix(&self.kv, &keys::parts_of(id), usize::from(PARTS_MAX))?;
        for (_, value) in &parts {
            bytes += Part::from_bytes(value)?.bytes;
        }
        self.count_parts(bucket, (parts.len() as u64, bytes), (0, 0))?;
        parts.into_iter().for_each(|(key, _)| self.kv.delete(key));
        self.charge(bucket, bytes, 0)?;
        self.kv.delete(upload_key);
        self.remove(keys::upload_extra(id))?;
        let mut usage = self.usage(bucket)?;
        usage.uploads -= 1;
        self.write_usage(bucket, &usage)?;
        Ok(())
    }
}
