//! Growing a cluster: join tokens for hosts, and new disks.

use crate::{Admin, AdminError, Cluster, Code, error::fail};
use bytes::Bytes;
use holdfast_core::{
    buffer::BufferPool,
    ids::DeviceId,
    roles::{Role, Roles},
};
use holdfast_meta_raft_machine::{
    command::Command,
    records::{Device, Duty},
};
use holdfast_net::{NetError, Remote, Secret, Target};
use holdfast_proto::{AddDisk, call::Method, failure, reply};
use holdfast_server_health::limits::check_new_device;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

const TOKEN_LIFETIME: Duration = Duration::from_secs(60 * 60);

/// How long a host may take to format a disk.
const ADD_DISK_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinOrder {
    /// Of `meta`, `storage` and `gateway`.
    pub roles: Vec<String>,
    /// The token's lifetime. The default is one hour.
    pub ttl_ms: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct JoinToken {
    /// For `holdfast server --join ADDRESS --token TOKEN`.
    pub address: String,
    pub token: String,
    pub seconds: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Rejoin {
    /// Also allows the role `meta`, which a recovery takes from the former members.
    #[serde(default)]
    pub meta: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDevice {
    /// The host's name.
    pub node: String,
    /// The absolute path of an empty directory on that host.
    pub dir: String,
}

impl Admin {
    /// Creates a token with which one host can join.
    pub async fn create_join_token(&self, order: JoinOrder) -> Result<JoinToken, AdminError> {
        let role = |name: &String| {
            name.parse::<Role>().ok().filter(|role| self.has_local_access || *role != Role::Operator)
        };
        let roles: Option<Roles> = order.roles.iter().map(role).collect();
        let Some(roles) = roles.filter(|roles| *roles != Roles::NONE) else {
            return fail(
                Code::InvalidRequest,
                "choose from the roles meta, storage and gateway. A token for the role operator needs --operator or --data",
            );
        };
        let ttl = order.ttl_ms.map_or(TOKEN_LIFETIME, Duration::from_millis);
        // A longer token could outlive the admin token or the role that created it by years.
        if ttl > TOKEN_LIFETIME && !self.has_local_access {
            return fail(
                Code::LocalOnly,
                "a join token from the admin API must expire within one hour: for a longer --ttl, use --operator or --data",
            );
        }
        let cluster = self.look().await?;
        let secret = cluster.make_token(roles, ttl).await?;
        self.join_token(&cluster, secret, ttl).await
    }

    /// Lets a stopped host that lost its data directory join again with its disks.
    pub async fn rejoin_node(&self, node: &str, rejoin: Rejoin) -> Result<JoinToken, AdminError> {
        let cluster = self.look().await?;
        let mut roles = cluster.retire_identity(node).await?;
        if rejoin.meta {
            roles = roles.with(Role::Meta);
        }
        if !self.has_local_access {
            roles = roles.without(Role::Operator);
        }
        let secret = cluster.make_rejoin_token(roles, TOKEN_LIFETIME).await?;
        self.join_token(&cluster, secret, TOKEN_LIFETIME).await
    }

    async fn join_token(
        &self,
        cluster: &Cluster,
        secret: [u8; 32],
        ttl: Duration,
    ) -> Result<JoinToken, AdminError> {
        let leader_id = cluster.health().await?.leader;
        let leader = cluster.topology.members().find(|(id, _)| id.0 == leader_id);
        let address =
            leader.map(|(_, host)| &host.address).or(self.seeds.first()).cloned().unwrap_or_default();
        Ok(JoinToken {
            address,
            token: Secret::new(&self.tls.authority(), secret).to_string(),
            seconds: ttl.as_secs(),
        })
    }

    /// Asks a storage node to format a directory and add it as a device.
    pub async fn add_device(&self, NewDevice { node, dir }: NewDevice) -> Result<String, AdminError> {
        let cluster = self.look().await?;
        let (id, host) = cluster.host_named(&node)?;
        if !host.roles.has(Role::Storage) {
            return fail(
                Code::Conflict,
                format!("{node} cannot have devices, because it does not have the role storage"),
            );
        }
        check_new_device(&cluster.topology).map_err(|text| AdminError::new(Code::LimitReached, text))?;
        let remote =
            Remote::new(self.tls.clone(), Target::Host(id), host.address.clone(), BufferPool::new(0));
        let add = Method::AddDisk(AddDisk { dir: dir.clone() });
        match remote.call(add, Bytes::new(), ADD_DISK_TIMEOUT).await {
            Ok((reply::Result::Devices(added), _)) => {
                let id = added.devices.first().copied().unwrap_or_default();
                let is_removed =
                    |(known, device): &(DeviceId, Device)| known.0 == id && device.duty == Duty::Removed;
                if cluster.topology.devices.iter().any(is_removed) {
                    cluster.order(Command::SetDuty { id: DeviceId(id), duty: Duty::Serving }).await?;
                }
                Ok(format!("{dir} is device {id} of {node}: data is rebalanced automatically"))
            }
            Ok(_) => fail(Code::Internal, format!("{node} sent an unexpected reply: check its log")),
            // Older releases accept this call only from the operator identity.
            Err(error) if error.code() == Some(failure::Code::Denied) && self.member.is_some() => fail(
                Code::UpgradeRequired,
                format!(
                    "{node} accepts new disks only from the operator identity: upgrade it, or use --operator"
                ),
            ),
            Err(NetError::Failed(failure)) => {
                fail(Code::InvalidRequest, format!("{node} did not add the disk: {}", failure.message))
            }
            Err(error) => {
                fail(Code::HostUnreachable, format!("{node} did not confirm the new disk: {error}"))
            }
        }
    }
}
