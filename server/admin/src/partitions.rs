//! Adding, listing and closing partitions of the metadata.

use crate::{Admin, AdminError, Cluster, Code, error::fail};
use futures::future::try_join_all;
use holdfast_core::ids::{HostId, PartitionId};
use holdfast_meta_raft_machine::{
    ask::{AuditImported, AuditStateNow, BackupNow, BucketNamed, HasKeyring, RouteOf},
    cluster_version,
    command::{Command, DirectoryChange, Outcome, Rejection, Request},
    records::{BackupPhase, Partition, PartitionPhase},
};
use holdfast_meta_raft_planner::partitions::follow_backup;
use holdfast_meta_raft_server::{
    Meta,
    audit_log::{add_detail, outside_action},
};
use holdfast_proto::HealthNow;
pub use holdfast_server_health::partitions::PartitionStatus;
use holdfast_server_health::{
    Liveness,
    partitions::{list, voters},
};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::sleep;
use utoipa::ToSchema;

/// How often, and how many times, a partition is asked whether it has copied something from another.
const FOLLOW_PAUSE: Duration = Duration::from_millis(250);
const FOLLOW_POLLS: usize = 40;

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewPartition {
    /// 3 or 5. The default is 5 whenever the cluster has five metadata hosts, and otherwise 3.
    pub members: Option<u8>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PartitionOrder {
    /// A closed partition serves its buckets, and gets no new ones. Closing one that is starting abandons it.
    pub closed: bool,
}

/// Repeats a command of the root in the other partitions. A partition for which it has no meaning rejects it.
pub(crate) async fn submit_to_others(meta: &Meta, command: &Command) -> Result<Vec<Outcome>, AdminError> {
    let others: Vec<Meta> =
        meta.other_partitions(Partition::is_ready).into_iter().map(|id| meta.partition(id)).collect();
    let calls: Vec<_> =
        others.iter().map(|other| other.request(Request::idempotent(command.clone()))).collect();
    Ok(outside_action(try_join_all(calls)).await?)
}

/// Gives the root's leader time to copy the audit entries that the other partitions have now.
pub(crate) async fn until_audit_imported(meta: &Meta) -> Result<(), AdminError> {
    let mut polls = 0..FOLLOW_POLLS;
    for (partition, state) in meta.ask_others(AuditStateNow {}).await? {
        let last = state.filter(|state| state.entries() > 0).map_or(0, |state| state.last_number);
        while meta.ask(AuditImported { partition }).await? < last && polls.next().is_some() {
            sleep(FOLLOW_PAUSE).await;
        }
    }
    Ok(())
}

impl Cluster {
    /// # Errors
    /// Like every call here: if the metadata cannot be reached, or the change is refused.
    pub async fn partition_list(&self) -> Result<Vec<PartitionStatus>, AdminError> {
        let health = self.health().await?;
        Ok(list(&self.partitions, &health, &Liveness::new(&self.topology, &health)))
    }

    /// Refuses to take away a metadata host that a partition needs for its quorum.
    pub(crate) fn check_partitions_without(
        &self,
        host: HostId,
        health: &HealthNow,
        live: &Liveness<'_>,
    ) -> Result<(), AdminError> {
        for (id, record) in
            self.partitions.records.iter().filter(|(id, record)| !id.is_root() && record.is_running())
        {
            let voters = voters(*id, record, health, live);
            // A host that was just removed may still seem to run.
            let stays = |other: HostId| other != host && self.topology.members().any(|(id, _)| id == other);
            let up = voters.iter().filter(|(other, runs)| stays(**other) && **runs).count();
            // The host cannot be counted on to vote for its own removal.
            if voters.contains_key(&host) && 2 * up <= voters.len() {
                let (name, all) = (live.host_name(host), voters.len());
                return fail(
                    Code::QuorumAtRisk,
                    format!(
                        "without {name}, only {up} of the {all} members of partition {id} would be up. Start those that are \
                         down, wait until removed ones are replaced, or add a metadata host; see \"holdfast partition list\""
                    ),
                );
            }
        }
        Ok(())
    }
}

impl Admin {
    /// Plans a partition. It opens by itself once it has its members, an archive and a backup.
    pub async fn add_partition(
        &self,
        NewPartition { members }: NewPartition,
    ) -> Result<PartitionStatus, AdminError> {
        let cluster = self.look().await?;
        if members.is_some_and(|members| ![3, 5].contains(&members)) {
            return fail(Code::InvalidRequest, "a partition must have 3 or 5 members");
        }
        cluster.require_version(cluster_version::PARTITIONS, "a partition").await?;
        if cluster.topology.pool.is_none() {
            return fail(Code::NoPool, "there is no pool yet: create one with \"holdfast pool create\"");
        }
        if !self.meta.ask(HasKeyring {}).await? {
            return fail(
                Code::Conflict,
                "the cluster has no recovery key, so a partition could not be archived: run \"holdfast cluster recovery-key\"",
            );
        }
        if self.meta.ask(BackupNow {}).await?.is_some_and(|backup| backup.phase == BackupPhase::Superseded) {
            return Err(Rejection::Superseded.into());
        }
        let Some(id) = PartitionId::new(cluster.partitions.records.len().max(1) as u64) else {
            return fail(
                Code::LimitReached,
                format!(
                    "the cluster has reached its limit of {} partitions: start another cluster",
                    PartitionId::COUNT
                ),
            );
        };
        add_detail("partition", id);
        let add = DirectoryChange::Add { id, nonce: rand::random(), size: members };
        self.change_directory(
            add,
            "another partition was added at the same time: see \"holdfast partition list\"",
        )
        .await?;
        Ok(self.partition(id.number()).await?.1)
    }

    pub async fn order_partition(
        &self,
        number: u32,
        PartitionOrder { closed }: PartitionOrder,
    ) -> Result<PartitionStatus, AdminError> {
        const LAST: &str =
            "new buckets need an open partition: first open another, or run \"holdfast partition add\"";
        let (id, status) = self.partition(number).await?;
        match self.meta.known_partitions().get(&id) {
            None if closed => return fail(Code::Conflict, LAST),
            None => return Ok(status),
            Some(record) if record.phase == PartitionPhase::Abandoned && !closed => {
                return fail(
                    Code::Conflict,
                    format!("partition {id} was abandoned: run \"holdfast partition add\""),
                );
            }
            Some(_) => self.change_directory(DirectoryChange::Close { id, closed }, LAST).await?,
        }
        Ok(self.partition(number).await?.1)
    }

    /// The partition of a bucket. It is found by its route, so also while the partition is down.
    pub async fn partition_of(&self, name: String) -> Result<PartitionStatus, AdminError> {
        let route = match self.metadata().has_version(cluster_version::PARTITIONS).await? {
            true => self.meta.ask(RouteOf { name: name.clone() }).await?,
            false => None,
        };
        if route.is_none() && self.meta.ask(BucketNamed { name: name.clone() }).await?.is_none() {
            return fail(Code::BucketNotFound, format!("there is no bucket {name:?}"));
        }
        Ok(self.partition(route.map_or(0, |route| route.partition.number())).await?.1)
    }

    async fn partition(&self, number: u32) -> Result<(PartitionId, PartitionStatus), AdminError> {
        let status =
            self.look().await?.partition_list().await?.into_iter().find(|status| status.partition == number);
        let missing = || {
            AdminError::new(
                Code::NotFound,
                format!("there is no partition {number}: see \"holdfast partition list\""),
            )
        };
        PartitionId::new(number.into()).zip(status).ok_or_else(missing)
    }

    async fn change_directory(&self, change: DirectoryChange, conflict: &str) -> Result<(), AdminError> {
        match self.metadata().request(Request::idempotent(change.into())).await?.accepted() {
            Err(Rejection::PreconditionFailed) => fail(Code::Conflict, conflict),
            other => Ok(other.map(drop)?),
        }
    }

    /// Waits briefly for the partitions to follow a new target, so that the status shows no progress of the old one.
    pub(crate) async fn until_partitions_follow_backup(&self) -> Result<(), AdminError> {
        self.meta.refresh().await?;
        let Some(root) = self.meta.ask(BackupNow {}).await? else { return Ok(()) };
        for _ in 0..FOLLOW_POLLS {
            let others = self.metadata().ask_others(BackupNow {}).await?;
            if others
                .into_iter()
                .filter_map(|(_, own)| own)
                .all(|own| follow_backup(&root, own.as_ref(), false, 0).is_none())
            {
                break;
            }
            sleep(FOLLOW_PAUSE).await;
        }
        Ok(())
    }
}
