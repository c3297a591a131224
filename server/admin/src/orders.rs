//! Ordering a cluster. Each order says what it did.

use super::{Cluster, pools::write_warning};
use crate::{
    Admin, AdminError, Code,
    error::fail,
    leaving::Leaving,
    pools::{NewPool, describe_choices, groups_of},
};
use bytes::Bytes;
use holdfast_core::{
    buffer::BufferPool,
    ids::{DeviceId, HostId, PoolId},
    limits::REPLACEMENT_PERIOD,
    roles::{Role, Roles},
};
use holdfast_meta_raft_machine::{
    ask::{HeaderNow, SettingsNow},
    cluster_version::REPLACEMENTS_EXPIRE,
    command::{Command, Outcome, Rejection, Request},
    records::{ClassPool, Device, Duty, Host, Job, Pool, PoolSpec, Settings},
};
use holdfast_meta_raft_planner::{default_groups, layouts::Hardware};
use holdfast_meta_raft_server::{MetaError, disks_of_devices};
use holdfast_net::{Remote, Target};
use holdfast_proto as proto;
use holdfast_proto::call::Method;
use holdfast_server_health::{
    Liveness,
    model::{DeviceOrder, DutyOrder},
};
use std::time::Duration;

type Said = Result<String, AdminError>;

/// Longer than a host waits for its disk, so that its error arrives.
const ACKNOWLEDGE_TIMEOUT: Duration = Duration::from_secs(35);

/// A member normally loses its vote within a few seconds.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(20);

const KEYS_LEFT: &str = ". Its data directory holds the cluster's keys, and may hold the operator identity and the recovery key: \
                         copy those two if you have no other copy, then erase it or run \"holdfast cluster rotate-keys\"";

fn still_voting(name: &str) -> String {
    format!(
        "{name} is being removed, but may still have a vote: keep it running until \"holdfast meta members\" no longer lists it"
    )
}

impl Admin {
    /// Asks a device's host to reset its count of read errors.
    pub async fn acknowledge_device(&self, device: u32) -> Said {
        let cluster = self.look().await?;
        let (id, record) = cluster.device(device)?;
        let health = cluster.health().await?;
        let has_errors =
            Liveness::new(&cluster.topology, &health).beat(id).is_some_and(|beat| beat.read_errors > 0);
        let Some(host) = cluster.topology.host(record.host).filter(|_| has_errors) else {
            return Ok(format!("device {id} has reported no read errors: nothing was changed"));
        };
        let remote = Remote::new(
            self.tls.clone(),
            Target::Host(record.host),
            host.address.clone(),
            BufferPool::new(0),
        );
        let call = Method::AcknowledgeReadErrors(proto::AcknowledgeReadErrors { device });
        match remote.call(call, Bytes::new(), ACKNOWLEDGE_TIMEOUT).await {
            Ok(_) => Ok(format!("the read errors of device {id} are acknowledged")),
            Err(error) => fail(
                Code::HostUnreachable,
                format!("{} did not confirm: {error}. Try again when device {id} is up", host.name),
            ),
        }
    }
}

impl Cluster {
    /// A token that lets one host join, once: its secret.
    ///
    /// # Errors
    /// As all here: where the metadata cannot be reached, or refuses.
    pub async fn make_token(&self, roles: Roles, ttl: Duration) -> Result<[u8; 32], AdminError> {
        holdfast_server_health::limits::check_new_host(&self.topology)
            .map_err(|text| AdminError::new(Code::LimitReached, text))?;
        self.make_rejoin_token(roles, ttl).await
    }

    /// The same for a host that replaces its own retired identity, which the limit on hosts does not prevent.
    pub async fn make_rejoin_token(&self, roles: Roles, ttl: Duration) -> Result<[u8; 32], AdminError> {
        let secret: [u8; 32] = rand::random();
        let ttl_ms = ttl.as_millis() as u64;
        self.order(Command::MakeToken { hash: *blake3::hash(&secret).as_bytes(), roles, ttl_ms }).await?;
        Ok(secret)
    }

    fn device(&self, id: u32) -> Result<(DeviceId, &Device), AdminError> {
        let known = self.topology.devices.iter().find(|(known, _)| known.0 == id);
        known
            .map(|(id, device)| (*id, device))
            .ok_or_else(|| AdminError::new(Code::DeviceNotFound, format!("there is no device {id}")))
    }

    /// Changes what becomes of a device.
    pub async fn order_device(&self, id: u32, order: &DeviceOrder) -> Said {
        let (id, record) = self.device(id)?;
        let leaving = match order.duty {
            Some(DutyOrder::Removed) if order.force => Some(Leaving::Removal),
            _ if order.replaceable => Some(Leaving::Replacement),
            Some(DutyOrder::Draining) => Some(Leaving::Drain),
            Some(DutyOrder::Serving | DutyOrder::Removed) | None => None,
        };
        if let Some(how) = leaving.filter(|_| !order.skip_checks) {
            self.check_leaving(&format!("device {id}"), &[id], how).await?;
        }
        let mut said = Vec::new();
        if let Some(weight) = order.weight {
            self.order(Command::Reweigh { id, weight }).await?;
            said.push(format!("device {id} now has weight {weight}: data is rebalanced automatically"));
        }
        if let Some(class) = &order.class {
            let letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '-';
            if class.len() > 64 || !class.chars().all(letter) {
                return fail(
                    Code::InvalidRequest,
                    "a device class must have at most 64 letters, digits and hyphens",
                );
            }
            let class = Some(class.clone()).filter(|class| !class.is_empty());
            said.push(match &class {
                Some(class) => format!(
                    "device {id} now has the class {class}: shards of pools on other classes move off it"
                ),
                None => format!(
                    "device {id} now has no class: it serves the pools that were created without --on"
                ),
            });
            self.order(Command::SetDeviceClass { id, class }).await?;
        }
        if order.cancel_replacement {
            if !record.replaceable || order.replaceable {
                return fail(
                    Code::Conflict,
                    format!("device {id} awaits no replacement, or its new disk is in service already"),
                );
            }
            self.order(Command::CancelReplacement { id, incarnation: record.incarnation }).await?;
            said.push(format!("device {id} accepts only its present disk again"));
        }
        if order.replaceable {
            self.order(Command::AllowReplacement { id }).await?;
            said.push(format!(
                "device {id} now accepts an empty disk, and will be rebuilt on it: check \"holdfast status\""
            ));
            if self.health().await.is_ok_and(|health| Liveness::new(&self.topology, &health).is_up(id))
                && self.metadata().has_version(REPLACEMENTS_EXPIRE).await.unwrap_or_default()
            {
                said.push(format!(
                    "Its old disk was in service a moment ago: check with \"holdfast device list\" that you named the \
                     right device, or withdraw this with --cancel. This confirmation expires when the old disk has been in service for {} hours \
                     without a restart of its host",
                    REPLACEMENT_PERIOD.as_secs() / 3600
                ));
            }
        }
        if let Some(duty) = order.duty {
            let (duty, text) = match duty {
                DutyOrder::Serving => (Duty::Serving, "is in service"),
                DutyOrder::Draining => {
                    (Duty::Draining, "is draining: unplug it when \"holdfast device list\" shows it as empty")
                }
                DutyOrder::Removed => (Duty::Removed, "was removed from the cluster"),
            };
            self.set_duty(id, duty, order.force).await?;
            said.push(format!("device {id} {text}"));
        }
        Ok(said.join("\n"))
    }

    /// Changes a device's duty. If the device has just entered or left the state `out`, the order is checked again against
    /// the new state. Any other change is a conflict. Only `force` removes a device that holds shards.
    async fn set_duty(&self, id: DeviceId, duty: Duty, force: bool) -> Result<(), AdminError> {
        let mut newer;
        let mut cluster = self;
        loop {
            if duty == Duty::Removed && !force {
                cluster.check_empty(&format!("device {id}"), &[id])?;
            }
            let was = cluster.device(id.0)?.1.duty;
            let change = Request::idempotent(Command::ChangeDuty { id, was, duty });
            match self.meta.submit(vec![change]).await?.pop() {
                // Members of the version before take part.
                Some(Outcome::Rejected(Rejection::NeedsClusterVersion(_))) => {
                    return self.order(Command::SetDuty { id, duty }).await;
                }
                Some(Outcome::Rejected(Rejection::PreconditionFailed)) => {}
                Some(Outcome::Rejected(rejection)) => return Err(rejection.into()),
                Some(_) | None => return Ok(()),
            }
            newer = Self::look(self.meta.clone(), self.name.clone()).await?;
            cluster = &newer;
            let now = cluster.device(id.0)?.1.duty;
            let is_automatic = now != Duty::Removed && [was, now].contains(&Duty::Out);
            if now != duty && !is_automatic {
                return fail(
                    Code::Conflict,
                    format!(
                        "device {id} has just changed its state: check \"holdfast device list\", and try again"
                    ),
                );
            }
        }
    }

    /// Drains all devices of a host.
    pub async fn drain_node(&self, node: &str, skip_checks: bool) -> Said {
        let (host, _) = self.host_named(node)?;
        let devices = self.devices_of(host);
        if !skip_checks {
            self.check_leaving(&format!("host {node}"), &devices, Leaving::Drain).await?;
        }
        for id in &devices {
            self.set_duty(*id, Duty::Draining, false).await?;
        }
        Ok(format!(
            "{} devices of {node} are draining: unplug them when \"holdfast device list\" shows them as empty",
            devices.len()
        ))
    }

    /// Removes a host from the cluster permanently.
    pub async fn remove_node(&self, node: &str, force: bool, skip_checks: bool) -> Said {
        let (host, record) = self.host_named(node)?;
        let devices = self.devices_of(host);
        if !force {
            self.check_empty(&format!("host {node}"), &devices)?;
        }
        self.check_members_left(host, node).await?;
        if !skip_checks {
            self.check_gateways_left(host, node).await?;
            self.check_leaving(&format!("host {node}"), &devices, Leaving::Removal).await?;
        }
        for id in devices {
            self.set_duty(id, Duty::Removed, force).await?;
        }
        if !self.revoke(host, record).await? {
            return Ok(still_voting(node));
        }
        let warning = if record.roles.has(Role::Meta) { KEYS_LEFT } else { "" };
        Ok(format!("{node} was removed from the cluster and can be unplugged{warning}"))
    }

    /// Revokes a host, and waits [until its vote ends](Self::until_vote_ends).
    async fn revoke(&self, id: HostId, host: &Host) -> Result<bool, AdminError> {
        let health = self.health().await?;
        let live = Liveness::new(&self.topology, &health);
        let up = health
            .voters
            .iter()
            .filter(|other| **other != id.0 && live.is_member_up(HostId(**other)))
            .count();
        // A revoked host exits, so one whose vote is needed for its own removal must lose that vote first.
        if health.voters.contains(&id.0) && 2 * up <= health.voters.len() {
            self.order(Command::ChangeRoles { id, roles: host.roles.without(Role::Meta) }).await?;
            if !self.until_vote_ends(id, &host.name).await? {
                let text = format!(
                    "{} is leaving the metadata group: run \"holdfast node remove\" for it on another member",
                    host.name
                );
                return fail(Code::Conflict, text);
            }
        }
        self.order(Command::RevokeHost { id }).await?;
        self.until_vote_ends(id, &host.name).await
    }

    async fn check_gateways_left(&self, id: HostId, name: &str) -> Result<(), AdminError> {
        let gateways =
            self.topology.hosts.iter().filter(|(_, host)| !host.revoked && host.roles.has(Role::Gateway));
        if gateways.map(|(id, _)| *id).ne([id])
            || !Liveness::new(&self.topology, &self.health().await?).is_host_up(id)
        {
            return Ok(());
        }
        let text = format!(
            "{name} is the only gateway, so no client could connect without it. First add another. To go on regardless, \
             pass --force --skip-checks"
        );
        fail(Code::Conflict, text)
    }

    /// Revokes the identity of a stopped host and leaves its devices as they are. Returns its roles.
    pub async fn retire_identity(&self, node: &str) -> Result<Roles, AdminError> {
        // It may be revoked already, by a recovery or for an earlier token.
        let last = self.topology.hosts.iter().rfind(|(_, host)| host.name == node);
        let (id, host) = match (self.host_named(node), last) {
            (Ok(found), _) => found,
            (Err(_), Some((id, host))) => (*id, host),
            (Err(error), None) => return Err(error),
        };
        if !host.revoked {
            if Liveness::new(&self.topology, &self.health().await?).is_host_up(id) {
                return fail(Code::Conflict, format!("{node} is running: stop it first"));
            }
            self.check_members_left(id, node).await?;
            self.order(Command::RevokeHost { id }).await?;
        }
        Ok(host.roles)
    }

    /// Refuses to take a metadata member away without whom nothing could be agreed on any more.
    async fn check_members_left(&self, host: HostId, name: &str) -> Result<(), AdminError> {
        if !self.topology.members().any(|(id, _)| id != host) {
            return fail(
                Code::QuorumAtRisk,
                format!(
                    "{name} is the last metadata member and cannot be removed: add another with \"holdfast meta add\" first"
                ),
            );
        }
        let health = self.health().await?;
        let others: Vec<u64> = health.voters.iter().copied().filter(|id| *id != host.0).collect();
        let live = Liveness::new(&self.topology, &health);
        self.check_partitions_without(host, &health, &live)?;
        let up = others.iter().filter(|id| live.is_member_up(HostId(**id))).count();
        if others.len() == health.voters.len() || 2 * up > others.len() {
            return Ok(());
        }
        fail(
            Code::QuorumAtRisk,
            format!(
                "only {up} of the {} other metadata members are up, so the cluster would lose its quorum without {name}. Start them, \
             or first remove the members that are permanently lost",
                others.len()
            ),
        )
    }

    /// Waits until the metadata no longer counts on a host, so that it can be stopped. Returns false if this request runs
    /// on that host, which may no longer ask.
    async fn until_vote_ends(&self, host: HostId, name: &str) -> Result<bool, AdminError> {
        let wait = async {
            loop {
                match self.meta.health().await {
                    Ok(health) if !health.voters.contains(&host.0) => return true,
                    Err(MetaError::Refused(_)) => return false,
                    Ok(_) | Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
                }
            }
        };
        tokio::time::timeout(LEAVE_TIMEOUT, wait)
            .await
            .or_else(|_| fail(Code::QuorumAtRisk, still_voting(name)))
    }

    /// Makes a pool: the first one, or one for the objects of a storage class.
    pub async fn create_pool(&self, wanted: &NewPool) -> Said {
        let NewPool { profile, domain, groups, class, on } = wanted;
        if class.is_none() && self.topology.pool.is_some() {
            return fail(
                Code::AlreadyExists,
                "there is a pool already: change it with \"holdfast pool set\", or add one for a storage class with --class",
            );
        }
        if class.is_some() && self.topology.pool.is_none() {
            return fail(Code::NoPool, "the cluster has no pool yet: create the first pool without --class");
        }
        if class.is_none() && on.is_some() {
            return fail(
                Code::InvalidRequest,
                "the first pool must use the devices that have no class: --on needs --class",
            );
        }
        let devices = self.topology.devices_of(on.as_deref());
        // Without heartbeats, each device counts as a disk.
        let disks = self.health().await.map(|health| disks_of_devices(&health.devices)).unwrap_or_default();
        let hardware = Hardware { devices: &devices, disks };
        let layout = hardware
            .default_layout(*profile, *domain)
            .map_err(|error| AdminError::new(Code::LayoutImpossible, error.to_string()))?;
        let (profile, domain, choices) = (layout.profile, layout.domain, describe_choices(&hardware, layout));
        let count = groups.unwrap_or(default_groups(profile, devices.len()));
        if count == 0 {
            return fail(Code::InvalidRequest, "a pool must have at least one placement group");
        }
        let pool = Pool { profile, pg_count: count, domain };
        let made =
            format!("created a pool with profile {profile} over {domain}s, with {count} placement groups");
        let Some(class) = class else {
            let pgs = groups_of(PoolId::FIRST, &pool, &devices)?;
            let warning = write_warning(&pool, &devices, &pgs);
            let pool = PoolSpec { profile, pg_count: count };
            self.order(Command::FoundPool { pool, domain, pgs }).await?;
            return Ok(made + &choices + &warning);
        };
        let Some(id) = self.topology.next_pool() else {
            return fail(Code::LimitReached, "the cluster already has the maximum number of pools");
        };
        let pgs = groups_of(id, &pool, &devices)?;
        let warning = write_warning(&pool, &devices, &pgs);
        let pool = ClassPool { class: class.clone(), pool, devices: on.clone() };
        self.order(Command::FoundClassPool { id, pool, pgs }).await?;
        Ok(format!("{made}, for the storage class {class}{choices}{warning}"))
    }

    /// Hands leadership of the metadata to a member.
    pub async fn transfer_leader(&self, host: &str) -> Said {
        let (id, _) = self.host_named(host)?;
        let call = Method::TransferLeader(proto::TransferLeader { host: id.0 });
        self.meta.call(call, Bytes::new()).await?;
        Ok(format!("leadership is being transferred to {host}"))
    }

    /// Takes the metadata off a host: it leaves the group, and keeps its other roles.
    pub async fn remove_member(&self, host: &str) -> Said {
        let (id, record) = self.host_named(host)?;
        if !record.roles.has(Role::Meta) {
            return fail(
                Code::Conflict,
                format!("{host} is not a metadata member: see \"holdfast meta members\""),
            );
        }
        self.check_members_left(id, host).await?;
        let roles = record.roles.without(Role::Meta);
        let (has_left, text) = if roles == Roles::NONE {
            (self.revoke(id, record).await?, ", and from the cluster because it had no other role")
        } else {
            self.order(Command::ChangeRoles { id, roles }).await?;
            let next = ". Stop it, remove meta from its `roles` and its own address from `members`, move DATA/meta away, and \
                        start it";
            (self.until_vote_ends(id, host).await?, next)
        };
        Ok(if has_left {
            format!("{host} was removed from the metadata group{text}")
        } else {
            still_voting(host)
        })
    }

    async fn change_settings(&self, change: impl Fn(&mut Settings)) -> Result<(), AdminError> {
        let was = self.meta.ask(SettingsNow {}).await?;
        let mut settings = was.clone();
        change(&mut settings);
        self.order(Command::SetSettings { was, settings }).await
    }

    /// Pauses a job, or lets it go on.
    pub async fn pause_job(&self, job: Job, paused: bool) -> Said {
        self.change_settings(|settings| settings.set_paused(job, paused)).await?;
        Ok(format!("{job} {}", if paused { "is paused" } else { "is resumed" }))
    }

    /// Ends a stop of garbage collection: the auditor looks again within the hour.
    pub async fn resume_collection(&self) -> Said {
        self.order(Command::ResumeCollection).await?;
        crate::partitions::submit_to_others(&self.metadata(), &Command::ResumeCollection).await?;
        Ok("garbage collection is resumed".to_owned())
    }

    /// Limits what the cluster's own work takes of each node; 0 is the default.
    pub async fn limit_jobs(&self, bytes_per_s: u64) -> Said {
        self.change_settings(|settings| settings.upkeep_bytes_per_s = bytes_per_s).await?;
        Ok(match bytes_per_s {
            0 => "background jobs use the default rate limit again".to_owned(),
            rate => format!("background jobs are limited to {rate} bytes per second on each host"),
        })
    }

    /// Has every device scrubbed now.
    pub async fn start_scrub(&self) -> Said {
        let now = self.meta.ask(HeaderNow {}).await?.map_or(0, |header| header.clock_ms);
        self.change_settings(|settings| settings.scrub_asked_ms = now.max(settings.scrub_asked_ms + 1))
            .await?;
        Ok("a scrub of all devices has started: \"holdfast job list\" shows the progress".to_owned())
    }

    /// Refuses to remove a device or a host whose `devices` are in use, or may be.
    fn check_empty(&self, name: &str, devices: &[DeviceId]) -> Result<(), AdminError> {
        let problem = if devices.iter().any(|id| self.holds_shards(*id)) {
            "still holds shards: drain it first, or pass --force to rebuild them elsewhere"
        } else if devices.iter().any(|id| self.awaits_partitions(*id)) {
            "is not yet known to be empty in every partition: check \"holdfast status\", and try again"
        } else {
            return Ok(());
        };
        fail(Code::NotEmpty, format!("{name} {problem}"))
    }

    /// Whether any placement group has shards on a device, or may have.
    pub(crate) fn uses(&self, id: DeviceId) -> bool {
        self.awaits_partitions(id) || self.holds_shards(id)
    }

    pub(crate) fn holds_shards(&self, id: DeviceId) -> bool {
        self.topology.pgs.iter().any(|(_, pg)| pg.uses(id))
    }

    /// Whether a partition does not answer, or may still place shards on a device.
    fn awaits_partitions(&self, id: DeviceId) -> bool {
        !self.partitions.silent.is_empty() || self.partitions.unmirrored.contains(&id)
    }

    /// The host that people call so.
    ///
    /// # Errors
    /// Where there is none.
    pub fn host_named(&self, name: &str) -> Result<(HostId, &Host), AdminError> {
        let found = self.topology.hosts.iter().find(|(_, host)| host.name == name && !host.revoked);
        let found = found.map(|(id, host)| (*id, host));
        found.ok_or_else(|| {
            AdminError::new(
                Code::HostNotFound,
                format!("there is no host {name}: see \"holdfast node list\""),
            )
        })
    }

    fn devices_of(&self, host: HostId) -> Vec<DeviceId> {
        let devices = self.topology.devices.iter();
        let mine = devices.filter(|(_, device)| device.host == host && device.duty != Duty::Removed);
        mine.map(|(id, _)| *id).collect()
    }
}
