//! Applies the steps of a [move between buckets](crate::moves). A step that finds another state than it expects gives `None`.

use super::{Step, Tx, quotas::property_bytes, versions::Draft};
use crate::{
    attached::{Holder, counter},
    command::{Changed, Condition, MoveStep, MovedVersion, Precondition},
    keys::{self, Tree},
    moves::{ARRIVED, GIVES_WAY, MOVED_AWAY, arrival_key, forward_key},
    query,
    records::{Arrival, Change, Extra, REPLICATION, Versioning},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::View,
};

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn transfer(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        step: MoveStep,
        looks: &mut usize,
    ) -> Step<Option<Changed>> {
        self.cause.is_routine_move = !matches!(step, MoveStep::Forward { is_routine: false, .. });
        match step {
            MoveStep::Copy(mut moved) => {
                moved.extra.documents.insert(ARRIVED.to_owned(), self.wall_ms.to_string());
                let baseline = self.baseline(bucket)?;
                let changed = match moved.depth {
                    0 => self.arrive(bucket, key, *moved, looks)?,
                    _ => self.add_earlier(bucket, key, *moved)?,
                };
                self.check_growth(bucket, baseline).map(|()| changed)
            }
            MoveStep::Forward { node, forward, may_give_way, .. } => {
                if let Some((_, marker)) =
                    self.walk(Tree::Hidden, bucket, key)?.file.filter(|(found, _)| *found == node)
                {
                    let mut extra = query::extra(&self.kv, bucket, node, marker.version)?;
                    extra
                        .documents
                        .insert(MOVED_AWAY.to_owned(), if may_give_way { GIVES_WAY } else { "" }.to_owned());
                    self.write(keys::extra(bucket, node, marker.version), &extra);
                }
                self.write(forward_key(node), &forward);
                Ok(Some(Changed { node, version: None }))
            }
            MoveStep::Withdraw { on, attached } => self.withdraw(bucket, key, on, attached),
        }
    }

    /// Keeps a new file from taking over the id, history and links of one that was moved away. Returns whether the deleted
    /// file at `key`, which has this marker, was renamed for that.
    pub(super) fn clear_moved(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        (node, marker): (NodeId, VersionId),
    ) -> Step<bool> {
        let documents = query::extra(&self.kv, bucket, node, marker)?.documents;
        match documents.get(MOVED_AWAY).filter(|_| self.cause.rewound.is_none()) {
            Some(text) if text == GIVES_WAY => self.clear_hidden(bucket, key, &mut 0).map(|()| true),
            Some(_) => self.move_links(bucket, key, None).map(|()| false),
            None => Ok(false),
        }
    }

    fn arrive(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        moved: MovedVersion,
        looks: &mut usize,
    ) -> Step<Option<Changed>> {
        if key.ends_with(b"/") || self.is_taken(bucket, key)? || self.is_barred(bucket, key)? {
            return Ok(None);
        }
        self.clear_name(bucket, key, looks)?;
        let MovedVersion { original, saved_ms, object, extra, .. } = moved;
        self.header.next_version += u64::from(original.earlier);
        let draft = Draft { saved_ms, ..self.draft(object, extra)? };
        let done = self.commit(bucket, key, Condition::Absent, draft)?;
        let user = self
            .acting
            .as_ref()
            .and_then(|acting| acting.author.lines().next())
            .unwrap_or_default()
            .to_owned();
        self.write(arrival_key(done.node, done.version), &Arrival { original, user, clock_ms: self.now() });
        Ok(Some(Changed { node: done.node, version: Some(done.version) }))
    }

    /// The file at `key`, if a move has made its current version.
    fn arrived(&self, bucket: BucketId, key: &[u8]) -> Step<Option<(NodeId, VersionId, Arrival)>> {
        let Some((node, current)) = self.walk(Tree::Live, bucket, key)?.file else { return Ok(None) };
        Ok(self.read(&arrival_key(node, current.version))?.map(|arrival| (node, current.version, arrival)))
    }

    /// The version has never been current here, so it gets no journal record.
    fn add_earlier(&mut self, bucket: BucketId, key: &[u8], moved: MovedVersion) -> Step<Option<Changed>> {
        let MovedVersion { original, depth, saved_ms, object, extra } = moved;
        let Some((node, current, arrival)) = self.arrived(bucket, key)? else { return Ok(None) };
        let config = self.config(bucket)?;
        if arrival.original != original
            || depth > original.earlier
            || config.versioning != Versioning::Enabled
        {
            return Ok(None);
        }
        let id = VersionId(current.0 - u64::from(depth));
        if self.kv.get(&keys::version(bucket, node, id))?.is_none() {
            let extra = Extra { named: true, retention: self.default_retention(&config), ..extra };
            let (draft, mut usage) = (self.draft(object, Extra::default())?, self.usage(bucket)?);
            self.write_version(
                bucket,
                (node, id),
                draft,
                &extra,
                saved_ms.unwrap_or(self.wall_ms),
                &mut usage,
            );
            self.write_usage(bucket, &usage)?;
            self.count_properties(bucket, 0, property_bytes(&extra))?;
            self.check_quota(bucket)?;
        }
        Ok(Some(Changed { node, version: Some(current) }))
    }

    fn withdraw(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        on: (NodeId, VersionId),
        attached: u64,
    ) -> Step<Option<Changed>> {
        let Some((node, current, arrival)) = self.arrived(bucket, key)? else { return Ok(None) };
        if (node, current) != on || counter(&self.kv, &Holder::File { bucket, node }.count_key())? != attached
        {
            return Ok(None);
        }
        let mut versions = Vec::new();
        for depth in 0..=u64::from(arrival.original.earlier) {
            versions.extend(query::version(&self.kv, bucket, node, VersionId(current.0 - depth))?);
        }
        self.cause.is_withdrawal = true;
        self.keep_above(bucket, key)?;
        let config = self.config(bucket)?;
        // A replica learns of a deletion only from a delete marker.
        if config.versioning == Versioning::Enabled && config.documents.contains_key(REPLICATION) {
            self.delete_object(
                bucket,
                key,
                Precondition::default(),
                (config.owner, None),
                Change::Delete,
                None,
            )?;
        }
        self.delete_versions(bucket, key, &versions)?;
        Ok(Some(Changed { node, version: None }))
    }
}
