//! Starts the role `meta`: the metadata member, the admin API and the background workers.

use super::{Duties, Host, Running};
use crate::{
    cluster::formation,
    system::{SystemError, io_at, refuse},
};
use futures::FutureExt;
use holdfast_core::history::LogPosition;
use holdfast_gateway_backup::{Coordinator, SCRATCH_DIR, restore::Restorer};
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_workers::{Lifecycle, journal::Journals, notify::Notifier, replicate::Replicator};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::TopologyNow,
    command::{Command, Request},
};
use holdfast_meta_raft_server::{
    Collector, CollectorConfig, MemberId, MetaConfig, MetaHandle, MetaMetrics, MetaNode, MetaService,
    NetPeers, Steward, StewardConfig,
};
use holdfast_server_admin::{http as admin, http::local};
use holdfast_server_config::{host::HostConfig, host_identity::HostIdentity, resources::Budgets};
use holdfast_storage_node_maintenance::Archivist;
use prometheus::Registry;
use std::{
    path::Path,
    sync::{Arc, mpsc},
    time::Duration,
};
use tokio::net::TcpListener;

pub(super) const AUDIT_EVERY: Duration = Duration::from_secs(60 * 60);

/// How often the log says that the metadata is not open yet.
const SLOW_OPEN: Duration = Duration::from_secs(10);

/// Starts the metadata member and what its leader does.
pub(super) fn start(
    config: &HostConfig,
    budgets: &Budgets,
    identity: &HostIdentity,
    peers: Arc<NetPeers>,
    service: MetaService,
    registry: &Registry,
    duties: &mut Duties,
) -> Result<MetaNode, SystemError> {
    let member = MemberId(identity.host().0);
    let mut meta_config = MetaConfig::new(config.data.join("meta"), member, false, rand::random());
    meta_config.tuning.block_cache_bytes = budgets.metadata_cache as usize;
    meta_config.log_bytes = budgets.metadata_log;
    // No election until the other hosts and the disks have been asked.
    meta_config.floor = LogPosition::MAX;
    let node = open(&meta_config, peers.clone(), MetaMetrics::new(registry)?)?;
    let handle = node.handle();
    service.open(handle.clone());
    let steward_config = StewardConfig { out_after: config.out_after };
    let steward = Steward::new(handle.clone(), service.beats().clone(), peers, steward_config);
    duties.spawn(async move { steward.run().await.map_err(SystemError::from) });
    let collector_config = CollectorConfig { grace: config.gc_grace, audit_every: AUDIT_EVERY };
    let collector = Collector::new(handle, collector_config);
    duties.spawn(async move { collector.run().await.map_err(SystemError::from) });
    Ok(node)
}

/// Opens the member, and names its directory in the log while that takes long.
fn open(config: &MetaConfig, peers: Arc<NetPeers>, metrics: MetaMetrics) -> Result<MetaNode, SystemError> {
    let ((_opening, opened), dir) = (mpsc::sync_channel::<()>(0), config.dir.clone());
    tokio::task::spawn_blocking(move || {
        while opened.recv_timeout(SLOW_OPEN) == Err(mpsc::RecvTimeoutError::Timeout) {
            tracing::warn!(path = %dir.display(), "still opening the metadata: if this lasts, check its disk");
        }
    });
    match MetaNode::start(config, peers, metrics) {
        // RocksDB reports its lock only as text. The advice for a damaged store would destroy a sound one.
        Err(error) if error.to_string().contains("While lock file") => refuse(format!(
            "another process still has {} open, perhaps because the disk hangs: start again when it has ended",
            config.dir.display()
        )),
        started => Ok(started?),
    }
}

/// Checks that other hosts can reach the member, upgrades a cluster of one host, and records that the member has started.
pub(super) async fn prepare(
    member: &MetaNode,
    data: &Path,
    identity: &mut HostIdentity,
    any_port: bool,
) -> Result<(), SystemError> {
    let hosts = member.handle().glance(&TopologyNow {})?.hosts;
    let others = hosts.iter().any(|(id, host)| *id != identity.host() && !host.revoked);
    if others && any_port {
        return refuse(
            "the cluster has other hosts, so this host needs a fixed address: set `listen` in the \
             configuration file, or pass --listen",
        );
    }
    if !others && member.handle().leads_alone() && member.handle().cluster_version() < CLUSTER_VERSION {
        // Nobody else has to be upgraded first.
        let raise = Command::RaiseClusterVersion { version: CLUSTER_VERSION };
        member.handle().request(Request::idempotent(raise)).await?;
    }
    if !identity.started {
        identity.started = true;
        identity.write(data)?;
    }
    Ok(())
}

pub(super) fn serve_socket(running: &mut Running) -> Result<(), SystemError> {
    let host = &running.host;
    if let Some(router) = running.socket_api.take() {
        let socket = local::bind(&host.config.data).map_err(io_at(&host.config.data))?;
        let serving = local::serve(socket, router);
        running.duties.spawn(serving.map(Ok));
    }
    Ok(())
}

pub(super) fn serve_admin_api(running: &mut Running, listener: Option<TcpListener>) {
    let host = &running.host;
    if let Some((listener, router)) = listener.zip(host.admin.get()) {
        // Before there is a pool: it is how one is made.
        let serving = admin::serve(listener, host.watch.tls.clone(), router.clone());
        running.duties.spawn(async move { serving.await.map_err(io_at("the admin API")) });
    }
}

/// The leader checks the LDAP directory for users who have left.
pub(super) fn follow_providers(running: &mut Running) {
    if let Some(node) = &running.node {
        let meta = holdfast_meta_raft_server::Meta::Remote(running.host.remote.clone());
        running.duties.spawn(holdfast_server_admin::sign_on::follow_providers(meta, node.handle()).map(Ok));
    }
}

/// With a cluster secret, the leader creates the pool once all hosts have joined.
pub(super) fn complete_formation(running: &mut Running) {
    let host = &running.host;
    if let Some(node) = running.node.as_ref().filter(|_| host.config.formation.is_some()) {
        let (remote, cluster) = (host.remote.clone(), host.cluster.clone());
        running.duties.spawn(formation::complete(host.config.clone(), node.handle(), remote, cluster));
    }
}

/// Starts the metadata archive, the backup, lifecycle rules, notifications and replication.
pub(super) fn start_workers(
    host: &Host,
    member: &MetaHandle,
    gateway: &Gateway,
    duties: &mut Duties,
) -> Result<(), SystemError> {
    let engine = gateway.engine.in_partition(member.partition());
    let archivist = Archivist::new(member.clone(), engine.clone(), host.cluster.clone());
    duties.spawn(async move { archivist.run().await.map_err(SystemError::from) });
    let scratch = host.config.data.join(SCRATCH_DIR);
    duties
        .spawn(Coordinator::new(member.clone(), engine.clone(), host.cluster.clone(), scratch).run().map(Ok));
    if member.partition().is_root() {
        duties
            .spawn(Restorer::new(member.clone(), gateway.clone(), host.backup_browser.clone()).run().map(Ok));
    }
    let lifecycle = Lifecycle::new(member.clone(), engine.clone(), host.config.lifecycle_day);
    duties.spawn(async move { lifecycle.run().await.map_err(SystemError::from) });
    let notifier = Notifier::new(member.clone())?;
    let replicator = Replicator::new(member.clone(), gateway.clone(), host.cluster.clone());
    let unread = engine.metrics().journal_unread.clone();
    let journals = Journals::new(
        member.clone(),
        engine.meta().clone(),
        vec![Box::new(notifier), Box::new(replicator)],
        unread,
    );
    duties.spawn(async move { journals.run().await.map_err(SystemError::from) });
    Ok(())
}
