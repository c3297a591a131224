//! Replaces the keys of a running cluster, with the operator identity.
//!
//! A thief of the old authority can pass for any host, so no host may fetch its new identity. The operator's process makes
//! the new authority and calls each host at its recorded address. The metadata gets new secrets only after all hosts have
//! stopped trusting the old authority. Every step can be repeated.

mod secrets;

pub use secrets::Ended;

use crate::{
    cluster::found::{certify, make_authority, new_operator, save_operator},
    system::{SystemError, io_at, lock, refuse},
};
use bytes::Bytes;
use futures::future::{join_all, select_ok};
use holdfast_boxed::boxed;
use holdfast_core::{
    buffer::BufferPool,
    ids::{HostId, PartitionId},
    roles::{Role, Roles},
    text::in_one_line,
};
use holdfast_gateway_identity::root_key::RootKey;
use holdfast_kv::durable::{self, DirLock};
use holdfast_meta_raft_machine::{
    ask::{BackupNow, BackupReportNow, HeaderNow, PartitionsNow, Topology},
    cluster_version::KEY_ROTATION,
    command::{BackupChange, Command},
    records::{Authority, Host, Partition},
};
use holdfast_meta_raft_server::{Meta, RemoteMeta};
use holdfast_net::{Remote, Target, Tls, authority::Signed};
use holdfast_proto::{ReplaceIdentity, call::Method};
use holdfast_server_admin::{
    client::{self, AdminClient, operator_origin},
    submit,
};
use holdfast_server_config::{flags::Keep, host_identity::HostIdentity};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::time::{sleep, timeout};

/// Holds the [`Plan`] in the operator directory until the rotation has ended.
const PLAN_FILE: &str = "rotation.json";

const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_millis(200);

/// How long a partition may take to stop its backup, and the metadata archive to get the new keys.
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(60);

const REMOVE_HOST: &str = "Start each of them. For a host that stays down, run \"holdfast node rejoin NAME\", which revokes its \
                           identity and keeps its disks";

/// All that is needed to continue while the hosts have different authorities, and the metadata has no quorum.
#[derive(Serialize, Deserialize)]
struct Plan {
    old_operator: HostIdentity,
    authority: Authority,
    hosts: Vec<(HostId, Host)>,
}

/// A rotation that is ready to run.
pub struct Rotation {
    dir: PathBuf,
    plan: Plan,
    is_resumed: bool,
    _lock: DirLock,
}

pub struct Rotated {
    pub recovery_key: PathBuf,
    pub root_key: RootKey,
    pub ended: Ended,
    /// Otherwise a recovery of the metadata from the disks would undo the rotation.
    pub is_archived: bool,
}

/// An operator that joined with a token has a host's record, but no process.
fn is_server(host: &Host) -> bool {
    !host.revoked && host.roles.without(Role::Operator) != Roles::NONE
}

fn servers(topology: &Topology) -> Vec<(HostId, Host)> {
    topology.hosts.iter().filter(|(_, host)| is_server(host)).cloned().collect()
}

fn partitions(meta: &Meta) -> Vec<PartitionId> {
    [vec![PartitionId::ROOT], meta.other_partitions(Partition::is_ready)].concat()
}

fn connect(operator: &HostIdentity) -> Result<RemoteMeta, SystemError> {
    Ok(RemoteMeta::start(operator.tls()?, &operator.members, BufferPool::new(0)))
}

async fn call(tls: &Tls, (id, host): &(HostId, Host), new: ReplaceIdentity) -> Result<(), String> {
    let remote = Remote::new(tls.clone(), Target::Host(*id), host.address.clone(), BufferPool::new(0));
    let answer = remote.call(Method::ReplaceIdentity(new), Bytes::new(), CALL_TIMEOUT).await;
    answer.map(drop).map_err(|error| in_one_line(&format!("{}: {error}", host.name)))
}

/// Succeeds if the host has the authority of `tls`, and can save its identity.
async fn probe(tls: &Tls, host: &(HostId, Host)) -> Result<(), String> {
    call(tls, host, ReplaceIdentity::default()).await
}

/// Waits until the backup has all changes so far, and with them the beginning of the rotation.
async fn last_checkpoint(meta: &Meta) -> Result<(), SystemError> {
    if meta.ask(BackupNow {}).await?.is_some_and(|backup| backup.phase.ships()) {
        submit(meta, BackupChange::RequestCheckpoint.into()).await?;
        while meta
            .ask(BackupReportNow {})
            .await?
            .is_some_and(|report| report.progress.checkpoint_request.is_some())
        {
            sleep(RETRY).await;
        }
    }
    Ok(())
}

/// Waits until the metadata archive has all changes so far. The third round that is seen began after this call.
async fn until_archived(remote: &RemoteMeta) -> Result<(), SystemError> {
    let (has_archive, mut rounds) = (remote.refresh().await?.pool.is_some(), BTreeSet::new());
    while has_archive && rounds.len() < 3 {
        rounds.extend(Some(remote.health().await?.archived_until_ms).filter(|began_ms| *began_ms > 0));
        sleep(RETRY).await;
    }
    Ok(())
}

impl Plan {
    async fn new(operator: HostIdentity) -> Result<Self, SystemError> {
        let (remote, tls) = (connect(&operator)?, operator.tls()?);
        let (hosts, meta) = (servers(&*remote.refresh().await?), Meta::Remote(remote.clone()));
        if !meta.has_version(KEY_ROTATION).await? {
            return refuse(format!(
                "replacing the keys needs cluster version {KEY_ROTATION}: upgrade every host first"
            ));
        }
        let probes = join_all(hosts.iter().map(|host| probe(&tls, host))).await;
        let faults = Vec::from_iter(probes.into_iter().filter_map(Result::err));
        if !faults.is_empty() {
            return refuse(format!(
                "this computer must reach the cluster port of every host, and these fail:\n  {}\n{REMOVE_HOST}. Nothing was changed",
                faults.join("\n  ")
            ));
        }
        let mut groups = vec![remote.health().await?.voters.into_iter().map(HostId).collect()];
        groups.extend(meta.ask(PartitionsNow {}).await?.into_values().map(|partition| partition.enrolled));
        for members in groups.iter().filter(|members| !members.is_empty()) {
            if 2 * hosts.iter().filter(|(id, _)| members.contains(id)).count() <= members.len() {
                return refuse(
                    "the metadata still needs the vote of a removed host: try again in a minute. Nothing was changed",
                );
            }
        }
        for id in partitions(&meta) {
            meta.ask_in(id, HeaderNow {}).await?;
        }
        Ok(Self { authority: make_authority(&operator.cluster)?, old_operator: operator, hosts })
    }

    /// The saved plan, unless another rotation has overtaken it.
    fn read(file: &Path, operator: &HostIdentity) -> Result<Option<Self>, SystemError> {
        if !file.try_exists().map_err(io_at(file))? {
            return Ok(None);
        }
        let Ok(plan) = serde_json::from_slice::<Self>(&std::fs::read(file).map_err(io_at(file))?) else {
            return refuse(format!("{} is damaged: remove it, and run the command again", file.display()));
        };
        let own = operator.authority()?;
        Ok((own == plan.authority.certificate || own == plan.old_operator.authority()?).then_some(plan))
    }

    /// Gives a host its new identity, unless it has one.
    async fn switch(&self, old: &Tls, new: &Tls, host: &(HostId, Host)) -> Result<(), String> {
        let Signed { key, certificate } =
            certify(&self.authority, host.0, host.1.roles).map_err(|error| error.to_string())?;
        let identity = ReplaceIdentity { key, certificate, authority: self.authority.certificate.clone() };
        let began = Instant::now();
        loop {
            // Success ends the connection, so only the probe tells.
            let sent = call(old, host, identity.clone()).await;
            match probe(new, host).await {
                Err(_) if began.elapsed() < CALL_TIMEOUT => sleep(RETRY).await,
                probed => return probed.map_err(|fault| sent.err().unwrap_or(fault)),
            }
        }
    }
}

impl Rotation {
    /// Checks that every host can take a new identity, or finds an unfinished rotation. It changes nothing.
    ///
    /// # Errors
    /// If `dir` has no working operator identity, or a host fails the check.
    #[boxed(?Send)]
    pub async fn prepare(dir: &Path) -> Result<Self, SystemError> {
        let is_operator = |identity: &HostIdentity| identity.roles == Role::Operator.name();
        let Some(operator) = HostIdentity::read(dir)?.filter(is_operator) else {
            return refuse(format!(
                "{} holds no operator identity: name its directory with --operator",
                dir.display()
            ));
        };
        if rustix::process::geteuid().is_root() && dir.metadata().map_err(io_at(dir))?.uid() != 0 {
            return refuse(format!(
                "run this as the owner of {}, who could not read the new files otherwise",
                dir.display()
            ));
        }
        let (_lock, saved) = (lock(dir)?, Plan::read(&dir.join(PLAN_FILE), &operator)?);
        let is_resumed = saved.is_some();
        let plan = match saved {
            Some(mut plan) => {
                // Hosts may have moved, or been removed. A single host has another port after each start.
                let switched = new_operator(&plan.authority, &operator.transport, operator.members.clone())?;
                let remotes = [connect(&switched)?, connect(&operator)?];
                if let Ok((topology, _)) =
                    select_ok(remotes.iter().map(|remote| Box::pin(remote.refresh()))).await
                {
                    plan.hosts = servers(&topology);
                }
                plan
            }
            None => Plan::new(operator).await?,
        };
        Ok(Self { dir: dir.to_owned(), plan, is_resumed, _lock })
    }

    pub fn is_resumed(&self) -> bool {
        self.is_resumed
    }

    /// The hosts that get the new keys.
    pub fn hosts(&self) -> Vec<Host> {
        self.plan.hosts.iter().map(|(_, host)| host.clone()).collect()
    }

    /// # Errors
    /// If a step fails. A new [`Self::prepare`] then continues.
    #[boxed(?Send)]
    pub async fn run(self, keep: &[Keep]) -> Result<Rotated, SystemError> {
        if !self.is_resumed {
            let (meta, action) = (
                Meta::Remote(connect(&self.plan.old_operator)?),
                operator_origin().action("cluster.rotate-keys"),
            );
            meta.audited(action, submit(&meta, Command::BeginKeyRotation), ToString::to_string).await??;
        }
        let file = self.dir.join(PLAN_FILE);
        durable::replace(&file, serde_json::json!(self.plan).to_string().as_bytes(), 0o600)
            .map_err(io_at(&file))?;
        let steps = async { self.replace_secrets(&self.switch_hosts().await?, keep).await };
        let rotated = steps.await.or_else(|error| {
            refuse(format!("{error}.\nThe rotation is unfinished, and old keys may still work. Run the same command again"))
        })?;
        std::fs::remove_file(&file).and_then(|()| durable::sync_dir(&self.dir)).map_err(io_at(&file))?;
        Ok(rotated)
    }

    /// Moves the hosts and the operator identity to the new authority.
    async fn switch_hosts(&self) -> Result<RemoteMeta, SystemError> {
        let Plan { old_operator, authority, hosts } = &self.plan;
        let members =
            hosts.iter().filter(|(_, host)| host.roles.has(Role::Meta)).map(|(_, host)| host.address.clone());
        let operator = new_operator(authority, &old_operator.transport, members.collect())?;
        let (old, new) = (old_operator.tls()?, operator.tls()?);
        let (first, others) = hosts.split_at(usize::from(!self.is_resumed).min(hosts.len()));
        let mut switched = BTreeMap::new();
        // Of two rotations at once, only the one that gets the first host goes on.
        for host in first {
            self.plan.switch(&old, &new, host).await.or_else(refuse)?;
            switched.insert(host.0, Ok(()));
        }
        switched.extend(
            join_all(others.iter().map(async |host| (host.0, self.plan.switch(&old, &new, host).await)))
                .await,
        );
        let remote = connect(&operator)?;
        let topology = remote.refresh().await;
        if topology.is_ok() {
            save_operator(&operator, &self.dir)?;
        }
        let current = topology.as_ref().map_or_else(|_| hosts.clone(), |topology| servers(topology));
        let fault = |(id, host): (HostId, Host)| {
            switched
                .remove(&id)
                .unwrap_or_else(|| {
                    Err(format!("{:?} has joined meanwhile: check that it is yours", host.name))
                })
                .err()
        };
        let faults = Vec::from_iter(current.into_iter().filter_map(fault));
        if !faults.is_empty() {
            return refuse(format!(
                "these hosts lack the new keys:\n  {}\n{REMOVE_HOST}",
                faults.join("\n  ")
            ));
        }
        let meta = Meta::Remote(remote.clone());
        for (id, _) in topology?.hosts.iter().filter(|(_, host)| !host.revoked && !is_server(host)) {
            submit(&meta, Command::RevokeHost { id: *id }).await?;
        }
        Ok(remote)
    }

    async fn replace_secrets(&self, remote: &RemoteMeta, keep: &[Keep]) -> Result<Rotated, SystemError> {
        let (meta, mut ended) = (&Meta::Remote(remote.clone()), Ended::keeping(keep));
        // A dead target must not delay the lock-out for long.
        if !matches!(timeout(CALL_TIMEOUT, last_checkpoint(meta)).await, Ok(Ok(()))) {
            tracing::warn!(
                "the old backup does not record that its keys are replaced: restore it only with --rotate-keys"
            );
        }
        ended.stop_backup(meta).await?;
        let recovery_key =
            AdminClient::new(client::Target::Operator(self.dir.clone()))?.rotate_recovery_key().await?;
        for id in partitions(meta) {
            ended.remove_links(meta, id).await?;
            let began = Instant::now();
            while meta.ask_in(id, BackupNow {}).await?.is_some_and(|backup| backup.phase.ships()) {
                if began.elapsed() > FOLLOW_TIMEOUT {
                    return refuse(format!("partition {id} has not stopped its backup"));
                }
                sleep(RETRY).await;
            }
        }
        let root_key = ended.replace(meta, &self.plan.authority).await?;
        let is_archived = matches!(timeout(FOLLOW_TIMEOUT, until_archived(remote)).await, Ok(Ok(())));
        Ok(Rotated { recovery_key, root_key, ended, is_archived })
    }
}
