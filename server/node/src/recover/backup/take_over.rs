//! Makes restored metadata that of a new site: with one host, no disk in service, and all packs in the backup.

use super::former_site::Return;
use crate::{
    recover::{take_over, take_over_without_loss},
    system::{SystemError, io_at},
};
use holdfast_core::{
    ids::{HostId, PackId, PartitionId},
    limits::COLLECT_STEPS_MAX,
};
use holdfast_gateway_backup::{show_time, store::Location};
use holdfast_gateway_identity::{
    change::put_remote,
    history_id,
    targets::{Remote, is_same_store},
};
use holdfast_meta_raft_archive::backup::OpenedKeys;
use holdfast_meta_raft_machine::{
    ask::{
        BackupNow, BackupQueue, BucketNamed, HandOverNow, Listing, MaintenanceNow, PackOf, ReclaimablePacks,
    },
    backup::PACKS_MAX,
    command::{BackupChange, Command, Condition, Outcome, Request, Shipment},
    list::ListRequest,
    records::{
        ARCHIVE_BUCKET, Archive, AuditClass, AuditEvent, BackupTarget, Duty, Generation, HandOver, Host,
        RemoteAccess,
    },
};
use holdfast_meta_raft_server::{Meta, MetaNode};
use holdfast_server_admin::{submit, submit_all};
use std::time::Duration;

/// The name of the backup's remote, if the old site had none with its URL.
const REMOTE: &str = "backup";

/// Commands in one raft entry.
const BATCH: usize = 1000;

pub struct TakeOver<'a> {
    pub id: HostId,
    pub host: Host,
    pub location: &'a Location,
    pub keys: &'a OpenedKeys,
    pub generation: Generation,
    /// The restored time.
    pub time_ms: u64,
    pub read_only: bool,
    pub is_handed_over: bool,
    pub returning: &'a Return,
}

impl TakeOver<'_> {
    pub async fn run(self, node: &MetaNode) -> Result<(), SystemError> {
        let Self { id, host, location, keys, generation, time_ms, read_only, is_handed_over, returning } =
            self;
        let meta = Meta::Local(node.handle());
        end_hand_over(&meta).await?;
        match is_handed_over {
            true => {
                // With another number, Nextcloud's apps would upload what others have deleted.
                let history = history_id::current(&meta).await?;
                take_over_without_loss(node, id, host, returning.recoveries()).await?;
                history_id::keep(&meta, history).await?;
            }
            false => take_over(node, id, host, returning.recoveries()).await?,
        }
        if read_only {
            submit(&meta, Command::RaiseEpoch { by: holdfast_core::history::COPY_EPOCHS }).await?;
        }
        remove_old_hardware(&meta, id).await?;
        let (target, access) = match location {
            Location::S3 { access, bucket, prefix } => {
                let remote = save_remote(&meta, access).await?;
                (
                    BackupTarget::S3 { remote, bucket: bucket.clone(), prefix: prefix.clone() },
                    Some(access.clone()),
                )
            }
            Location::Directory(path) => {
                let path = std::path::absolute(path).map_err(io_at(path))?;
                (BackupTarget::Directory { path: path.to_string_lossy().into_owned() }, None)
            }
        };
        let event = AuditEvent {
            id: rand::random(),
            class: AuditClass::Admin,
            actor: "recovery-key".to_owned(),
            source: "local".to_owned(),
            action: "backup.restore".to_owned(),
            details: vec![
                ("from".to_owned(), location.to_string()),
                ("time".to_owned(), show_time(time_ms)),
                ("copy".to_owned(), read_only.to_string()),
            ],
            error: None,
        };
        let commands = vec![
            Command::SetKeyring { keyring: keys.keyring.clone() },
            BackupChange::Restored { target, access, key: keys.key, generation, read_only }.into(),
            Command::NoteArchive { archive: Archive::default() },
            Command::audited(event, None),
        ];
        submit_batches(&meta, commands).await?;
        clear_old_site(&meta).await?;
        returning.revive_devices(&meta).await?;
        returning.reassign_groups(PartitionId::ROOT, &meta).await
    }
}

/// Lets a state that was restored from a hand-over accept changes.
pub async fn end_hand_over(meta: &Meta) -> Result<(), SystemError> {
    let Some(HandOver { id, .. }) = meta.ask(HandOverNow {}).await? else { return Ok(()) };
    Ok(submit(meta, BackupChange::EndHandOver { id }.into()).await?)
}

/// Empties the backup's queue, and deletes what was only on the old disks.
pub async fn clear_old_site(meta: &Meta) -> Result<(), SystemError> {
    clear_queue(meta).await?;
    delete_archive_objects(meta).await?;
    if collect_garbage(meta).await? {
        return delete_empty_packs(meta).await;
    }
    println!(
        "Garbage collection is stopped in the restored metadata. Until \"holdfast job resume-collection\", the packs of \
         the old metadata archive show as lost. They hold no files."
    );
    Ok(())
}

pub async fn submit_batches(meta: &Meta, commands: Vec<Command>) -> Result<(), SystemError> {
    for batch in commands.chunks(BATCH) {
        submit_all(meta, batch.iter().cloned().map(Request::idempotent).collect()).await?;
    }
    Ok(())
}

/// Revokes every host but `new`, ends their maintenance windows and removes all devices.
async fn remove_old_hardware(meta: &Meta, new: HostId) -> Result<(), SystemError> {
    let (topology, windows) = (meta.topology().await?, meta.ask(MaintenanceNow {}).await?);
    let hosts =
        topology.hosts.iter().filter(|(id, _)| *id != new).map(|(id, _)| Command::RevokeHost { id: *id });
    let devices = topology.devices.iter().map(|(id, _)| Command::SetDuty { id: *id, duty: Duty::Removed });
    let windows = windows.iter().map(|(host, _)| Command::SetMaintenance {
        host: *host,
        for_ms: 0,
        reason: String::new(),
    });
    submit_batches(meta, hosts.chain(devices).chain(windows).collect()).await
}

/// Stores the credentials in a remote, from which the leader takes them, and returns its name. A remote with another URL is
/// left alone, because replication rules may use it.
async fn save_remote(meta: &Meta, access: &RemoteAccess) -> Result<String, SystemError> {
    let identities = holdfast_gateway_identity::current(meta).await?;
    let known = |name: &str| -> Option<Remote> {
        serde_json::from_str(&identities.records.get(&Remote::path(name))?).ok()
    };
    let (old, old_access) = match meta.ask(BackupNow {}).await?.map(|backup| (backup.target, backup.access)) {
        Some((BackupTarget::S3 { remote, .. }, access)) => (Some(remote), access),
        Some((BackupTarget::Directory { .. }, _)) | None => (None, None),
    };
    // The URL of the backup's remote cannot change.
    let moved = old.clone().filter(|_| old_access.is_some_and(|old| !is_same_store(&old.url, &access.url)));
    let mut names = old
        .into_iter()
        .chain([REMOTE.to_owned()])
        .chain((2..u32::MAX).map(|number| format!("{REMOTE}-{number}")));
    let has_url = |remote: Remote| is_same_store(&remote.url, &access.url);
    let name = names
        .find(|name| moved.as_ref() != Some(name) && known(name).is_none_or(has_url))
        .unwrap_or_default();
    let users = known(&name).map(|remote| remote.users).unwrap_or_default();
    let RemoteAccess { url, region, access_key, secret_key } = access.clone();
    put_remote(meta, &Remote { name: name.clone(), url, region, access_key, secret_key, users }).await?;
    println!("Saved the backup's address and credentials as the remote {name}.");
    Ok(name)
}

/// The checkpoint says that every pack that was queued at the restored time has been uploaded since.
async fn clear_queue(meta: &Meta) -> Result<(), SystemError> {
    let run = meta.ask(BackupNow {}).await?.map_or(0, |backup| backup.run);
    let mut next = Some((0, PackId([0; 16])));
    while let Some(from) = next {
        let page = meta.ask(BackupQueue { groups: None, from, limit: PACKS_MAX as u32 }).await?;
        let packs = page.packs.iter().map(|pack| (pack.id, pack.index, Shipment::AlreadyThere)).collect();
        submit(meta, BackupChange::Shipped { run, packs }.into()).await?;
        next = page.next;
    }
    Ok(())
}

/// The metadata archive was on the old disks only.
async fn delete_archive_objects(meta: &Meta) -> Result<(), SystemError> {
    let Some(bucket) = meta.ask(BucketNamed { name: ARCHIVE_BUCKET.to_owned() }).await? else {
        return Ok(());
    };
    let (bucket, mut after) = (bucket.id, Vec::new());
    loop {
        let wanted = ListRequest { after, max: BATCH, ..ListRequest::default() };
        let page = meta.ask(Listing { bucket, wanted }).await?;
        let Some(last) = page.items.last() else { return Ok(()) };
        after = last.name().to_vec();
        let keys = page.items.iter().map(|item| item.name().to_vec());
        let deletes = keys.map(|key| Command::DeleteObject { bucket, key, condition: Condition::Always });
        submit_batches(meta, deletes.collect()).await?;
    }
}

/// Collects all garbage without a grace period, since no request is in flight. Returns false if collection is stopped.
async fn collect_garbage(meta: &Meta) -> Result<bool, SystemError> {
    let mut was_idle = false;
    loop {
        let collect = Request::idempotent(Command::Collect { grace_ms: 0, steps: COLLECT_STEPS_MAX });
        let Outcome::Collected(done) = meta.request(collect).await? else { return Ok(false) };
        if done.steps == 0 && was_idle {
            return Ok(true);
        }
        was_idle = done.steps == 0;
        if was_idle {
            // Garbage of the current millisecond is not due yet.
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

/// The backup need not have a pack without live chunks, so such a pack could not be refilled.
async fn delete_empty_packs(meta: &Meta) -> Result<(), SystemError> {
    loop {
        // The empty ones are first in this queue.
        let mut packs = Vec::new();
        for id in meta.ask(ReclaimablePacks { limit: PACKS_MAX as u32 }).await? {
            packs.extend(meta.ask(PackOf { id }).await?.is_some_and(|pack| pack.entries == 0).then_some(id));
        }
        if packs.is_empty() {
            return Ok(());
        }
        submit(meta, Command::DeletePacks { packs }).await?;
    }
}

#[cfg(test)]
mod tests;
