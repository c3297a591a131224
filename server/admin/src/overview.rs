//! The cluster's status for `holdfast status`, which also answers without a quorum.

use crate::{Admin, AdminError};
use holdfast_core::ids::HostId;
use holdfast_meta_raft_machine::ask::TopologyNow;
use holdfast_server_config::host_identity::members_of;
use holdfast_server_health::{
    Health,
    model::{Pool, Status},
    quorum::{self, Outage},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Overview {
    /// If false, the status has only the health and the metadata members.
    pub metadata_available: bool,
    pub status: Status,
    /// The name of the host that leads the metadata.
    pub leader: Option<String>,
    /// The first pool.
    pub pool: Option<Pool>,
}

impl Overview {
    pub(crate) fn of_outage(cluster: String, outage: Outage) -> Self {
        let health = Health::of(vec![outage.reason]);
        let status = Status {
            cluster,
            problems: health.problems(),
            health,
            voters: outage.heartbeats.voters,
            learners: outage.heartbeats.learners,
            members_down: outage.members_down,
            ..Status::default()
        };
        Self { metadata_available: false, status, leader: None, pool: None }
    }
}

impl Admin {
    /// The status, or within seconds the reason why the metadata does not answer.
    pub async fn overview(&self) -> Overview {
        let read = async {
            self.meta.find_leader().await;
            let cluster = self.look().await?;
            let status = cluster.status().await?;
            let leader = cluster.topology.host(HostId(status.leader)).map(|host| host.name.clone());
            let pool = cluster.pools().into_iter().next();
            Ok::<_, AdminError>(Overview { metadata_available: true, status, leader, pool })
        };
        let stored = self.member.as_ref().and_then(|member| member.glance(&TopologyNow {}).ok());
        let members = stored.map_or_else(|| self.seeds.to_vec(), |topology| members_of(&topology));
        let outage = match quorum::unless_lost(&self.tls, &members, read).await {
            Ok(Ok(overview)) => return overview,
            Ok(Err(error)) => Outage::other(&error),
            Err(outage) => *outage,
        };
        Overview::of_outage(self.cluster.clone(), outage)
    }
}
