//! Restricts the folders of a restore's destination before their files arrive.

use super::{Opened, RestoreJob, plan::live_folder};
use crate::BackupError;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_meta_raft_machine::{
    ask::RestrictionsOf,
    cluster_version::RESTRICTED_FOLDERS,
    command::{Command, Request, ShareChange},
    nodes,
    records::Restriction,
    restrictions,
};
use holdfast_meta_raft_server::Meta;
use std::collections::BTreeMap;

type Restrictions = BTreeMap<NodeId, Restriction>;

async fn present(meta: &Meta, bucket: BucketId) -> Result<Restrictions, BackupError> {
    let (mut all, mut has_more) = (Restrictions::new(), true);
    while has_more {
        let after = all.keys().next_back().copied().unwrap_or(NodeId::ROOT);
        let page = meta.ask(RestrictionsOf { bucket, after }).await?;
        all.extend(page.folders.into_iter().map(|(record, _)| (record.node, record)));
        has_more = page.has_more;
    }
    all.retain(|_, record| record.reserved_until_ms.is_none());
    Ok(all)
}

fn backed_up(opened: &Opened, bucket: BucketId) -> Result<Restrictions, BackupError> {
    let (mut all, mut has_more) = (Restrictions::new(), true);
    while has_more {
        let after = all.keys().next_back().copied().unwrap_or(NodeId::ROOT);
        let page = restrictions::page(opened.state(), bucket, after)?;
        all.extend(page.folders.into_iter().map(|(record, _)| (record.node, record)));
        has_more = page.has_more;
    }
    all.retain(|_, record| record.reserved_until_ms.is_none());
    Ok(all)
}

/// Where a folder of the backup returns. `None` if the job restores nothing of it, or takes files out of it on purpose.
fn destination(job: &RestoreJob, path: &[u8]) -> Option<Vec<u8>> {
    if job.path.as_bytes().starts_with(path) && job.path.as_bytes() != path {
        return (job.to_bucket == job.bucket && job.to_path.as_bytes().starts_with(path))
            .then(|| path.to_vec());
    }
    (!job.is_single_file() && path.starts_with(job.path.as_bytes()))
        .then(|| job.destination_of(path))
        .filter(|path| !path.is_empty())
}

/// The present restrictions count while the bucket `from` exists, and those of the backup otherwise.
pub(super) async fn restrict(
    meta: &Meta,
    opened: &Opened,
    job: &mut RestoreJob,
    (from, exists): (BucketId, bool),
    to: BucketId,
) -> Result<(), BackupError> {
    if !meta.has_version(RESTRICTED_FOLDERS).await? {
        return Ok(());
    }
    let then = backed_up(opened, from)?;
    let (source, mut wanted) =
        (if exists { present(meta, from).await? } else { then.clone() }, BTreeMap::new());
    for (node, record) in &source {
        let live = nodes::key_of(opened.state(), *node)?.map(|(_, key)| key);
        let Some(path) = live.or_else(|| then.get(node)?.path.clone()) else { continue };
        match destination(job, &path) {
            Some(path) => drop(wanted.insert(path, record.clone())),
            None if job.path.as_bytes().starts_with(&path) => {
                job.notes.push("The files come from a restricted folder, and the destination does not get its restriction.".to_owned());
            }
            None => {}
        }
    }
    let known = present(meta, to).await?;
    let known =
        BTreeMap::from_iter(known.values().filter_map(|record| Some((record.path.as_ref()?, record))));
    wanted.retain(|path, record| known.get(path).is_none_or(|known| known.members != record.members));
    for path in wanted.keys() {
        if known.contains_key(path) || live_folder(meta, to, path).await?.is_some() {
            return Err(BackupError::Refused(format!(
                "the files of a restricted folder would enter {:?}, which other people may read: rename that folder, or \
                 choose another destination with --to",
                String::from_utf8_lossy(path)
            )));
        }
    }
    job.notes.extend(
        (!wanted.is_empty()).then(|| "Restricted folders are restricted at the destination too.".to_owned()),
    );
    let folders = wanted.into_iter().map(|(path, record)| ShareChange::Restrict {
        path,
        node: None,
        members: Some(record.members),
    });
    // Earlier versions name the folders of the source.
    let histories = source
        .into_values()
        .filter(|_| to != from)
        .map(|record| ShareChange::RestrictHistory { node: record.node, members: record.members });
    for change in Vec::from_iter(folders.chain(histories)) {
        meta.request(Request::idempotent(Command::ChangeShares { bucket: to, change })).await?.accepted()?;
    }
    Ok(())
}
