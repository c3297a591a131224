//! Looking at a cluster.

use super::Cluster;
use crate::{AdminError, Code, error::fail};
use holdfast_core::ids::{DeviceId, HostId, PgId};
use holdfast_meta_raft_machine::{
    ask::{BacklogNow, Packs, PoolShown, SettingsNow},
    records::{self, Duty, Job, Pg},
};
use holdfast_meta_raft_planner::{plan, stuck};
use holdfast_meta_raft_server::{Meta, MetaError};
use holdfast_proto::{DeviceBeat, HealthNow};
use holdfast_server_health::{
    Liveness, assess, backup,
    capacity::Capacity,
    disk_faults,
    load::{DeviceLoad, HostLoad, fill},
    model::{
        Device, Group, GroupDetail, GroupShard, JobStatus, Member, Node, Plan, PlannedChange, Pool, Status,
    },
    tolerance,
};

/// Packs that are counted; more are "at least".
pub(super) const COUNTED: u32 = 100_000;

/// Packs of one group that are looked at.
const GROUP_PACKS: u32 = 10_000;

fn duty_name(duty: Duty) -> &'static str {
    match duty {
        Duty::Serving => "serving",
        Duty::Draining => "draining",
        Duty::Out => "out",
        Duty::Removed => "removed",
    }
}

fn numbers(devices: &[DeviceId]) -> Vec<u32> {
    devices.iter().map(|device| device.0).collect()
}

impl Cluster {
    /// How hosts and devices are.
    ///
    /// # Errors
    /// As all here: where the metadata cannot be reached.
    pub async fn health(&self) -> Result<HealthNow, AdminError> {
        Ok(self.meta.health().await?)
    }

    pub async fn status(&self) -> Result<Status, AdminError> {
        let mut facts = self.facts().await?;
        facts.stuck = merged(&stuck(&self.topology, &facts.conditions())).into_iter().next();
        let (topology, health, live) = (&self.topology, &facts.heartbeats, facts.liveness());
        let mut assessed = assess(&facts);
        if facts.partitions.silent.is_empty() {
            assessed.reasons.extend(crate::protection::advice(&Meta::Remote(self.meta.clone())).await);
        }
        let problems = assessed.problems();
        let devices = self.device_rows(&live);
        let members_down = health.voters.iter().filter(|id| !live.is_member_up(HostId(**id))).count();
        let sum = |field: fn(&Device) -> Option<u64>| devices.iter().filter_map(field).sum::<u64>();
        Ok(Status {
            cluster: self.name.clone(),
            health: assessed,
            healthy: problems.is_empty(),
            problems,
            leader: health.leader,
            voters: health.voters.clone(),
            learners: health.learners.clone(),
            members_down,
            hosts_may_be_down: Some(tolerance::of_cluster(&facts, &live)),
            profile: topology.pool.as_ref().map(|pool| pool.profile.to_string()),
            domain: topology.pool.as_ref().map(|pool| pool.domain.to_string()),
            groups: live.groups(),
            degraded_packs: facts.packs.degraded as usize,
            unreadable_packs: facts.packs.lost + facts.packs.blocked,
            capacity: Capacity::of(&facts),
            worst_spare: facts.packs.worst_spare,
            durability: self.durability_line(&facts).await?,
            jobs: self.job_rows(health).await?,
            live: sum(|device| device.live),
            free: sum(|device| device.free),
            devices,
            archived_until_ms: health.archived_until_ms,
            backup: self.backup_status_of(&facts).await?,
            collection_stopped: facts.header.collection_stopped.clone(),
            cluster_version: facts.header.cluster_version,
        })
    }

    fn device_rows(&self, live: &Liveness<'_>) -> Vec<Device> {
        let row = |(id, device): &(DeviceId, records::Device)| {
            let beat = live.beat(*id);
            let pgs = &self.topology.pgs;
            let groups = pgs.iter().filter(|(_, pg)| pg.devices.contains(id)).count();
            let moving = |pg: &Pg| pg.leaves(*id) && !pg.devices.contains(id);
            let leaving = pgs.iter().filter(|(_, pg)| moving(pg)).count();
            let scrubbed =
                |beat: &DeviceBeat| 100.0 * beat.scrub_done as f64 / beat.scrub_total.max(1) as f64;
            Device {
                device: id.0,
                host: self.topology.host(device.host).map(|host| host.name.clone()),
                path: live.path(device.host, *id).map(str::to_owned),
                place: device.place.to_string(),
                duty: duty_name(device.duty).to_owned(),
                up: live.is_up(*id),
                empty: device.duty != Duty::Serving && !self.uses(*id),
                faults: disk_faults::of(live, *id, device)
                    .into_iter()
                    .map(|(code, _)| code.name().to_owned())
                    .collect(),
                read_errors: beat.map(|beat| beat.read_errors),
                weight: device.weight,
                groups,
                leaving,
                live: beat.map(|beat| beat.live),
                free: beat.map(|beat| beat.free),
                usable_total: beat.map(|beat| beat.total.saturating_sub(beat.reserve)),
                fill: beat.map(|beat| {
                    fill(beat.total.saturating_sub(beat.reserve), beat.free.saturating_sub(beat.reserve))
                }),
                load: beat
                    .filter(|_| live.is_up(*id))
                    .and_then(|beat| beat.load.as_ref())
                    .map(DeviceLoad::from),
                shards: beat.map(|beat| beat.shards),
                scrubbed: beat.map(scrubbed).map(|percent| (percent.min(100.0) * 10.0).round() / 10.0),
            }
        };
        self.topology.devices.iter().map(row).collect()
    }

    pub async fn devices(&self) -> Result<Vec<Device>, AdminError> {
        Ok(self.device_rows(&Liveness::new(&self.topology, &self.health().await?)))
    }

    pub async fn nodes(&self) -> Result<Vec<Node>, AdminError> {
        let health = self.health().await?;
        let live = Liveness::new(&self.topology, &health);
        let node = |(id, host): &(HostId, records::Host)| Node {
            host: id.0,
            name: host.name.clone(),
            roles: host.roles.to_string(),
            address: host.address.clone(),
            place: host.place.to_string(),
            devices: self.topology.devices.iter().filter(|(_, device)| device.host == *id).count(),
            state: match (host.revoked, live.is_host_up(*id)) {
                (true, _) => "revoked",
                (false, true) => "up",
                (false, false) => "down",
            }
            .to_owned(),
            version: live.host_facts(*id).map(|facts| facts.release.clone()),
            uptime_s: live.host(*id).and_then(|beat| beat.uptime_ms).map(|ms| ms / 1000),
            load: live
                .host_facts(*id)
                .filter(|_| live.is_host_up(*id))
                .and_then(|facts| facts.load.as_ref())
                .map(HostLoad::from),
            cluster_version: live.host(*id).map(|beat| beat.version).filter(|version| *version > 0),
        };
        Ok(self.topology.hosts.iter().map(node).collect())
    }

    pub fn pools(&self) -> Vec<Pool> {
        let pool = |shown: PoolShown<'_>| {
            let (parity, hosts) = (shown.pool.profile.parity(), tolerance::of_pool(&self.topology, &shown));
            Pool {
                pool: shown.id.0,
                class: shown.class.unwrap_or("all others").to_owned(),
                on: shown.on.map(str::to_owned),
                devices: shown.devices.len(),
                profile: shown.pool.profile.to_string(),
                domain: shown.pool.domain.to_string(),
                groups: shown.pool.pg_count,
                change: None,
                survives: match holdfast_server_health::exposed_groups(&shown) {
                    0 => format!("any {parity} devices, any one {}", shown.pool.domain),
                    _ => format!("any {parity} devices"),
                },
                hosts_may_be_down: Some(hosts),
            }
        };
        self.topology.pools().map(pool).collect()
    }

    fn group_row(&self, id: PgId, pg: &Pg, live: &Liveness<'_>) -> Group {
        Group {
            group: id.0,
            epoch: pg.epoch.0,
            devices: numbers(&pg.devices),
            from: pg.older.first().or(pg.previous.as_ref()).map(|before| numbers(&before.devices)),
            down: pg.devices.iter().filter(|device| !live.is_up(**device)).count(),
            state: live.group_state(id, pg).name().to_owned(),
        }
    }

    pub async fn groups(&self) -> Result<Vec<Group>, AdminError> {
        let (health, backup) = (self.health().await?, backup::read(&self.metadata()).await?);
        let live = Liveness::new(&self.topology, &health).with_backup(backup.as_ref());
        Ok(self.topology.pgs.iter().map(|(id, pg)| self.group_row(*id, pg, &live)).collect())
    }

    pub async fn group(&self, id: u32) -> Result<GroupDetail, AdminError> {
        let (health, backup) = (self.health().await?, backup::read(&self.metadata()).await?);
        let live = Liveness::new(&self.topology, &health).with_backup(backup.as_ref());
        let found = self.topology.pgs.iter().find(|(known, _)| known.0 == id);
        let Some((id, pg)) = found else {
            return fail(Code::NotFound, format!("there is no placement group {id}"));
        };
        let packs = self.meta.ask(Packs { pg: Some(*id), after: None, limit: GROUP_PACKS }).await?;
        let shard = |(shard, device): (usize, &DeviceId)| {
            let record = self.topology.devices.iter().find(|(known, _)| known == device);
            GroupShard {
                shard,
                device: device.0,
                place: record.map(|(_, record)| record.place.to_string()),
                duty: record.map(|(_, record)| duty_name(record.duty).to_owned()),
                up: live.is_up(*device),
            }
        };
        Ok(GroupDetail {
            group: self.group_row(*id, pg, &live),
            shards: pg.devices.iter().enumerate().map(shard).collect(),
            packs: packs.len(),
            left_behind: packs.iter().filter(|(_, pack)| pg.is_behind(pack.epoch)).count(),
            degraded: packs.iter().filter(|(_, pack)| pack.missing != 0).count(),
            live: packs.iter().map(|(_, pack)| pack.live).sum(),
            data: packs.iter().map(|(_, pack)| pack.data).sum(),
        })
    }

    pub async fn members(&self) -> Result<Vec<Member>, AdminError> {
        let health = self.health().await?;
        let live = Liveness::new(&self.topology, &health);
        let voters = health.voters.iter().map(|id| (id, "voter"));
        let members = voters.chain(health.learners.iter().map(|id| (id, "learner")));
        let member = |(id, kind): (&u64, &str)| {
            let host = self.topology.host(HostId(*id));
            Member {
                host: *id,
                name: host.map(|host| host.name.clone()),
                address: host.map(|host| host.address.clone()),
                member: kind.to_owned(),
                leads: *id == health.leader,
                up: live.is_member_up(HostId(*id)),
            }
        };
        Ok(members.map(member).collect())
    }

    pub async fn jobs(&self) -> Result<Vec<JobStatus>, AdminError> {
        self.job_rows(&self.health().await?).await
    }

    async fn job_rows(&self, health: &HealthNow) -> Result<Vec<JobStatus>, AdminError> {
        // Members of the version before know of no jobs.
        let settings = unless_refused(self.meta.ask(SettingsNow {}).await)?;
        let backlog =
            unless_refused(self.metadata().ask_each(BacklogNow { limit: COUNTED }).await)?.into_iter().sum();
        let rates = health.rates.unwrap_or_default();
        let row = |job: Job| JobStatus::of(job, settings.is_paused(job), &backlog, &rates, health);
        Ok(Job::ALL.into_iter().map(row).collect())
    }

    pub async fn plan(&self) -> Result<Plan, AdminError> {
        if self.topology.pool.is_none() {
            return fail(Code::NoPool, "there is no pool yet: create one with \"holdfast pool create\"");
        }
        let plan = plan(&self.topology, &self.facts().await?.conditions());
        let change = |change: holdfast_meta_raft_planner::Change| PlannedChange {
            group: change.pg.0,
            devices: numbers(&change.devices),
            reason: change.reason,
        };
        Ok(Plan { changes: plan.changes.into_iter().map(change).collect(), stuck: merged(&plan.stuck) })
    }
}

/// One line for each cause, out of lines of the form `group N: cause`.
fn merged(lines: &[String]) -> Vec<String> {
    let mut causes = std::collections::BTreeMap::<&str, usize>::new();
    let mut firsts: Vec<(&str, usize)> = Vec::new();
    for line in lines {
        let cause = line.split_once(": ").map_or(line.as_str(), |(_, cause)| cause);
        let at = *causes.entry(cause).or_insert(firsts.len());
        match firsts.get_mut(at) {
            Some((_, more)) => *more += 1,
            None => firsts.push((line.as_str(), 0)),
        }
    }
    let show = |(line, more): (&str, usize)| match more {
        0 => line.to_owned(),
        1 => format!("{line} (and 1 more group)"),
        _ => format!("{line} (and {more} more groups)"),
    };
    firsts.into_iter().map(show).collect()
}

fn unless_refused<T: Default>(answer: Result<T, MetaError>) -> Result<T, MetaError> {
    match answer {
        Err(MetaError::Refused(_)) => Ok(T::default()),
        other => other,
    }
}
