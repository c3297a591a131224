//! The housekeeping of a partition's leader: it follows the root's records, and plans its own placement groups.

use super::{CATCH_UP, PACE, Planned, Steward};
use crate::{MemberId, MetaError, RemoteMeta};
use holdfast_boxed::boxed;
use holdfast_core::ids::HostId;
use holdfast_meta_raft_machine::{
    ask::{BackupHistoryNow, BackupNow, HandOverNow, MirrorNow, PartitionsNow, Topology},
    command::{Command, DirectoryChange, PartitionChange, Request},
    records::Partition,
};
use holdfast_meta_raft_planner::partitions::{
    follow_backup, follow_hand_over, follow_pools, preferred_leaders,
};
use holdfast_net_timers::next_tick;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

/// A read of the root never ends while the root has no quorum, so a round is given up after this time.
const ROUND_TIMEOUT: Duration = Duration::from_secs(60);

/// Leadership moves to the preferred member after all members have run for this long. A failed move stops writes for a second.
const BALANCE_AFTER: Duration = Duration::from_secs(20);

/// Runs on every member of a partition other than the root, and works on its leader.
pub struct PartitionSteward {
    steward: Steward,
    remote: RemoteMeta,
    planned: Option<Planned>,
    /// The partition's and the root's topology when the pools last needed no change.
    followed: Option<[Arc<Topology>; 2]>,
    all_up_since: Instant,
    balanced_at: Instant,
}

impl PartitionSteward {
    /// `steward` is made with the partition's member.
    pub fn new(steward: Steward, remote: RemoteMeta) -> Self {
        let now = Instant::now();
        Self { steward, remote, planned: None, followed: None, all_up_since: now, balanced_at: now }
    }

    /// Works until the future is dropped.
    #[boxed]
    pub async fn run(mut self) {
        let leadership = self.steward.leadership.clone();
        tokio::select! {
            () = self.rounds() => {}
            never = leadership.run() => match never {},
        }
    }

    async fn rounds(&mut self) {
        let (meta, partition) = (self.steward.meta.clone(), self.steward.meta.partition());
        loop {
            next_tick(PACE).await;
            let status = meta.status();
            if status
                .voters
                .iter()
                .chain(&status.learners)
                .any(|id| !self.steward.beats.runs(HostId(*id), partition))
            {
                self.all_up_since = Instant::now();
            }
            meta.set_member_away(self.all_up_since.elapsed() < CATCH_UP);
            if !status.leads {
                (self.planned, self.balanced_at) = (None, Instant::now());
            } else if let Ok(Err(error)) = timeout(ROUND_TIMEOUT, self.round()).await {
                tracing::debug!(%partition, %error, "partition housekeeping failed; will retry");
            }
        }
    }

    async fn round(&mut self) -> Result<(), MetaError> {
        let meta = self.steward.meta.clone();
        let (id, all) = (meta.partition(), meta.ask(PartitionsNow {}).await?);
        let Some(record) = all.get(&id).filter(|record| record.is_running()) else { return Ok(()) };
        // This begins with a linearizable read, so the raft configuration is at least as new as the record.
        self.follow_root(record).await?;
        self.steward.plan(&meta.local_topology()?, &mut self.planned).await?;
        self.members(record).await?;
        let status = meta.status();
        if let Some(preferred) = preferred_leaders(&all).get(&id).map(|host| MemberId(host.0))
            && status.leader != Some(preferred)
            && self.all_up_since.max(self.balanced_at).elapsed() > BALANCE_AFTER
            && self.steward.leadership.may_lead(HostId(preferred.0))
        {
            self.balanced_at = Instant::now();
            meta.transfer_leader(preferred)?;
        }
        Ok(())
    }

    async fn follow_root(&mut self, record: &Partition) -> Result<(), MetaError> {
        let (steward, meta, root) = (&self.steward, &self.steward.meta, self.steward.meta.root());
        let (revision, copy) = meta.ask(MirrorNow {}).await?;
        let (_, mirror) = root.ask(MirrorNow {}).await?;
        if !copy.follows(&mirror) {
            steward.command(PartitionChange::Mirror { revision, mirror }.into()).await?;
        }
        if meta.cluster_version() < root.cluster_version() {
            steward.command(Command::RaiseClusterVersion { version: root.cluster_version() }).await?;
        }
        let ships = meta.glance(&BackupNow {})?.is_some_and(|own| own.phase.ships());
        let own = meta.glance(&HandOverNow {})?;
        let wanted =
            if own.is_some() { root.ask(HandOverNow {}).await? } else { root.glance(&HandOverNow {})? };
        // A hand-over cannot begin without a backup, which the next step starts.
        if let Some(change) = follow_hand_over(wanted, own).filter(|_| ships || own.is_some()) {
            steward.command(change.into()).await?;
        }
        let (own, (history, _)) = (meta.glance(&BackupNow {})?, meta.glance(&BackupHistoryNow {})?);
        if let Some(change) = root
            .glance(&BackupNow {})?
            .and_then(|root| follow_backup(&root, own.as_ref(), history.is_key_retired, record.nonce))
        {
            steward.command(change.into()).await?;
        }
        let both = [meta.local_topology()?, root.local_topology()?];
        if self.followed.as_ref().is_none_or(|known| known.iter().zip(&both).any(|(a, b)| !Arc::ptr_eq(a, b)))
        {
            let (id, [own, root]) = (meta.partition(), both.clone());
            let commands = tokio::task::spawn_blocking(move || follow_pools(id, &own, &root))
                .await
                .map_err(|_| MetaError::Stopped)?;
            self.followed = commands.is_empty().then_some(both);
            steward.commands(commands).await?;
        }
        Ok(())
    }

    /// A host is enrolled in the root before it enters the raft configuration, and until it has left.
    async fn members(&self, record: &Partition) -> Result<(), MetaError> {
        let (id, status) = (self.steward.meta.partition(), self.steward.meta.status());
        let runs = |host: &HostId| self.steward.beats.runs(*host, id);
        let configured = status.voters.iter().chain(&status.learners).map(|host| HostId(*host));
        let joining =
            record.members.iter().copied().filter(|host| runs(host) || record.enrolled.contains(host));
        let enrolled: BTreeSet<HostId> = configured.chain(joining).collect();
        if enrolled != record.enrolled {
            let update = DirectoryChange::Update {
                id,
                was: record.clone(),
                now: Partition { enrolled, ..record.clone() },
            };
            return self.remote.submit(vec![Request::idempotent(update.into())]).await.map(drop);
        }
        let mut wanted: BTreeSet<u64> = record.members.intersection(&enrolled).map(|host| host.0).collect();
        if record.members.iter().any(|host| !status.voters.contains(&host.0)) {
            // A sound member leaves only after its replacement votes.
            let root = self.steward.meta.root().local_topology()?;
            wanted.extend(
                root.members()
                    .map(|(host, _)| host)
                    .filter(|host| runs(host) && status.voters.contains(&host.0))
                    .map(|host| host.0),
            );
        }
        self.steward.members(&wanted, &wanted).await
    }
}
