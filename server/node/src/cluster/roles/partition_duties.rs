//! Runs a host's background work for each partition other than the root. A failure there stops nothing else.

use super::{Duties, Host, member};
use crate::system::SystemError;
use futures::FutureExt;
use holdfast_core::ids::PartitionId;
use holdfast_gateway_backup::Shipper;
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_pipeline::Engine;
use holdfast_meta_raft_machine::records::Partition;
use holdfast_meta_raft_server::{Collector, CollectorConfig, MetaHandle, in_background};
use holdfast_net_timers::next_tick;
use holdfast_storage_node_maintenance::Maintenance;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{task::JoinSet, time::sleep};

const PACE: Duration = Duration::from_millis(500);

/// The pause before duties that failed start again.
const RESTART_PAUSE: Duration = Duration::from_secs(5);

/// The roles for which a partition's duties were started.
#[derive(Clone)]
struct Roles {
    member: Option<Arc<MetaHandle>>,
    maintenance: Option<Maintenance>,
}

impl PartialEq for Roles {
    fn eq(&self, other: &Self) -> bool {
        self.member.as_ref().map(Arc::as_ptr) == other.member.as_ref().map(Arc::as_ptr)
            && self.maintenance.is_some() == other.maintenance.is_some()
    }
}

/// Follows the list of partitions until the future is dropped.
pub(super) async fn run(host: Host, engine: Engine, gateway: Option<Gateway>, shipper: Shipper) {
    let mut running: BTreeMap<PartitionId, (Roles, JoinSet<()>)> = BTreeMap::new();
    loop {
        let ids = engine.meta().other_partitions(Partition::is_running);
        let roles_in = |id| Roles {
            member: host.remote.local_members().get(id),
            maintenance: host.maintenance.get().cloned(),
        };
        running.retain(|id, (roles, _)| ids.contains(id) && *roles == roles_in(*id));
        for id in ids {
            running.entry(id).or_insert_with(|| {
                let (roles, mut tasks) = (roles_in(id), JoinSet::new());
                tasks.spawn(in_background(follow_placement(engine.in_partition(id))));
                tasks.spawn(supervise(
                    host.clone(),
                    id,
                    roles.clone(),
                    gateway.clone(),
                    shipper.in_partition(id),
                ));
                (roles, tasks)
            });
        }
        next_tick(PACE).await;
    }
}

async fn follow_placement(engine: Engine) {
    loop {
        if let Err(error) = engine.refresh_placement().await {
            tracing::warn!(partition = %engine.partition(), %error, "cannot read the placement groups of a partition");
        }
        next_tick(PACE).await;
    }
}

async fn supervise(host: Host, id: PartitionId, roles: Roles, gateway: Option<Gateway>, shipper: Shipper) {
    loop {
        let result = async {
            let mut duties = Duties::default();
            if let Some(maintenance) = &roles.maintenance {
                duties.spawn(
                    maintenance.clone().run_partition(id).map(|ended| ended.map_err(SystemError::from)),
                );
                duties.spawn(shipper.clone().run().map(Ok));
            }
            if let (Some(member), Some(gateway)) = (&roles.member, &gateway) {
                member::start_workers(&host, member, gateway, &mut duties)?;
                let config =
                    CollectorConfig { grace: host.config.gc_grace, audit_every: member::AUDIT_EVERY };
                duties.spawn(
                    Collector::new(MetaHandle::clone(member), config)
                        .run()
                        .map(|ended| ended.map_err(SystemError::from)),
                );
            }
            duties.join_next().await.map_or(Ok(()), super::flatten)
        };
        let Err(error) = result.await else { return };
        // If the member was stopped on purpose, this task ends during the pause.
        sleep(RESTART_PAUSE).await;
        tracing::error!(partition = %id, %error, "background work of a partition failed; starting it again");
    }
}
