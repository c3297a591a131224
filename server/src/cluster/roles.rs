//! Running a host's roles: metadata member, storage node, gateway, in any mixture.

use super::{
    formation::{self, Admission},
    found,
    identity::HostIdentity,
    opener::Opener,
    ports::{Ports, listening},
    renewal::renew_for_ever,
    storage::{Disks, Seen, Shelf},
    watch::Watch,
};
use crate::{
    admin::{console, http as admin, local},
    config::{host::HostConfig, resources::Budgets},
    logging::output_is_logged,
    monitor::{Monitor, Phase},
    single::SingleHost,
    system::{SystemError, flatten, io_at, panicked, refuse, told_to_stop},
};
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use holdfast_client_link::Listener as SyncListener;
use holdfast_core::{buffer::BufferPool, ids::HostId, roles::Role, simd, size::MIB};
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_files::Files;
use holdfast_gateway_identity::Credentials;
use holdfast_gateway_pipeline::{DeviceSlots, Engine, EngineConfig, GatewayMetrics, ReadCacheConfig};
use holdfast_gateway_server::{Endpoints, LocalS3, WebApp, serve, serve_metrics};
use holdfast_gateway_sync::{ConnectionLimit, SyncDoor};
use holdfast_gateway_workers::{Lifecycle, journal::Journals, notify::Notifier, replicate::Replicator};
use holdfast_kv::durable::DirLock;
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{AccessKeys, Topology, TopologyNow},
    cluster_version::HOST_UPDATES,
    command::{Command, Outcome, Request},
};
use holdfast_meta_raft_server::{
    Collector, CollectorConfig, MemberId, Meta, MetaConfig, MetaError, MetaMetrics, MetaNode, MetaService,
    NetPeers, RemoteMeta, Steward, StewardConfig,
};
use holdfast_net::{Answer, Caller, Handler, Listener, at_once};
use holdfast_proto::{self as proto, Failure, call::Method, failure::Code, reply};
use holdfast_storage_node_maintenance::{Archivist, Maintenance, MaintenanceConfig, OpenDevice};
use holdfast_storage_node_server::{Foreground, Revoked, ShardService};
use prometheus::Registry;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock, atomic::AtomicBool},
    time::Duration,
};
use tokio::{
    net::TcpListener,
    sync::watch,
    task::JoinSet,
    time::{Instant, interval},
};

/// Buffers for payloads that are kept for the next ones.
const IDLE_BUFFERS: usize = 32;

/// A host whose disks are not open this long after its start sends heartbeats without them. Until then the others could take
/// its disks' last heartbeats for recent ones.
const EARLY_HEARTBEATS_AFTER: Duration = Duration::from_secs(5);

const RECONCILE_EVERY: Duration = Duration::from_secs(10 * 60);
const AUDIT_EVERY: Duration = Duration::from_secs(60 * 60);

/// Calls go to the role that they are for.
struct Services {
    meta: Option<MetaService>,
    shards: Option<ShardService>,
    shelf: Arc<Shelf>,
    /// Set once a metadata member with a cluster secret runs.
    admission: Arc<OnceLock<Admission>>,
    /// Set once a metadata member runs.
    admin: Arc<OnceLock<axum::Router>>,
}

impl Handler for Services {
    fn call(&self, from: Caller, method: Method, payload: Bytes) -> BoxFuture<'static, Answer> {
        if let Some(answer) = self.admission.get().and_then(|admission| admission.answer(&method)) {
            return answer;
        }
        if let Method::Admin(request) = method {
            return Box::pin(console::answer(self.admin.get().cloned(), from, request, payload));
        }
        let for_shards = matches!(
            method,
            Method::PutShard(_)
                | Method::ReadShard(_)
                | Method::DeleteShards(_)
                | Method::ListDevices(_)
                | Method::ListShards(_)
                | Method::WriteRoot(_)
                | Method::ReadRoot(_)
        );
        if let (Method::AddDisk(wanted), Some(_)) = (&method, &self.shards) {
            return Box::pin(add_disk(self.shelf.clone(), from, wanted.dir.clone()));
        }
        match (&self.meta, &self.shards) {
            (_, Some(shards)) if for_shards => shards.call(from, method, payload),
            (Some(meta), _) if !for_shards => meta.call(from, method, payload),
            _ => {
                // Whoever took this host for a member asks another. Who joins knows no other.
                let joins = matches!(method, Method::Join(_));
                let code = if joins { Code::Unimplemented } else { Code::NotLeader };
                let other = Failure::new(code, "this host does not have the role that the request needs");
                at_once(Err(other))
            }
        }
    }
}

async fn add_disk(shelf: Arc<Shelf>, from: Caller, dir: String) -> Answer {
    if !from.has(Role::Operator) {
        return Err(Failure::new(Code::Denied, "only an operator may add a disk"));
    }
    let added = shelf.add_disk(std::path::Path::new(&dir)).await;
    let id = added.map_err(|error| Failure::new(Code::BadRequest, error.to_string()))?;
    Ok((reply::Result::Devices(proto::DeviceList { devices: vec![id.0] }), Bytes::new()))
}

type Duties = JoinSet<Result<(), SystemError>>;

/// A running host. Dropped in order.
struct Running {
    duties: Duties,
    node: Option<MetaNode>,
    _lock: DirLock,
    host: Host,
}

/// What a host's roles share.
#[derive(Clone)]
struct Host {
    config: Arc<HostConfig>,
    budgets: Budgets,
    single: Option<Arc<SingleHost>>,
    id: HostId,
    cluster: String,
    registry: Registry,
    remote: RemoteMeta,
    /// A member's way to the others, which it does not know by itself when it is new.
    peers: Option<Arc<NetPeers>>,
    shelf: Arc<Shelf>,
    /// What this node does for clients.
    foreground: Foreground,
    watch: Arc<Watch>,
    /// The admin API, on a metadata member.
    admin: Arc<OnceLock<axum::Router>>,
    local_s3: Arc<OnceLock<LocalS3>>,
    stopped: watch::Receiver<bool>,
    started: Instant,
}

async fn until(mut stopped: watch::Receiver<bool>) {
    // An error means that the sender is gone, which is as good.
    let _either = stopped.wait_for(|stop| *stop).await;
}

/// Runs the host until it is told to stop.
///
/// # Errors
/// Where it cannot start, or a role fails while it runs.
pub async fn run(
    config: HostConfig,
    lock: DirLock,
    ports: Ports,
    single: Option<SingleHost>,
) -> Result<(), SystemError> {
    let (stop, stopped) = watch::channel(false);
    let Ports { s3, sync, web, admin, metrics } = ports;
    let metrics_address = metrics.local_addr().map_err(io_at("metrics"))?;
    let mut running = start(config, lock, metrics, single, stopped).await?;
    let host = running.host.clone();
    let stopping = told_to_stop();
    tokio::pin!(stopping);
    let serves_data = host.config.roles.has(Role::Gateway) || host.config.roles.has(Role::Storage);
    if running.node.is_some() {
        let socket = local::bind(&host.config.data).map_err(io_at(&host.config.data))?;
        let serving = local::serve(socket, local::router(Meta::Remote(host.remote.clone())));
        running.duties.spawn(serving.map(Ok));
    }
    let ready = format!("ready host={} name={} rpc={}", host.id.0, host.config.name, host.config.listen);
    if running.node.is_some() && !serves_data {
        // A member is of use before there is a leader.
        println!("{ready}");
    }
    let admin_address = admin.as_ref().and_then(|listener| listener.local_addr().ok());
    if let Some((listener, router)) = admin.zip(host.admin.get()) {
        // Before there is a pool: it is how one is made.
        let serving = admin::serve(listener, host.watch.tls.clone(), router.clone());
        running.duties.spawn(async move { serving.await.map_err(io_at("the admin API")) });
    }
    if let Some(node) = running.node.as_ref().filter(|_| host.config.formation.is_some()) {
        let (remote, cluster) = (host.remote.clone(), host.cluster.clone());
        running.duties.spawn(formation::complete(host.config.clone(), node.handle(), remote, cluster));
    }
    let assembled = tokio::select! {
        () = &mut stopping => return Ok(()),
        result = host.assemble() => result?,
        Some(result) = running.duties.join_next() => return flatten(result),
    };
    let Assembled { engine, opener } = assembled;
    if let Some(open_device) = opener {
        running.duties.spawn(host.clone().maintain(engine.clone(), open_device));
    }
    // Storage nodes have no part in the owner's keys.
    let gateway = match running.node.is_some() || s3.is_some() {
        true => Some(host.gateway(&engine).await?),
        false => None,
    };
    if let (Some(node), Some(gateway)) = (&running.node, &gateway) {
        host.local_s3.get_or_init(|| LocalS3::new(gateway.clone()));
        let archivist = Archivist::new(node.handle(), engine.clone(), host.cluster.clone());
        running.duties.spawn(async move { archivist.run().await.map_err(SystemError::from) });
        let lifecycle = Lifecycle::new(node.handle(), engine.clone(), host.config.lifecycle_day);
        running.duties.spawn(async move { lifecycle.run().await.map_err(SystemError::from) });
        let notifier = Notifier::new(node.handle())?;
        let replicator = Replicator::new(node.handle(), gateway.clone(), host.cluster.clone());
        let unread = engine.metrics().journal_unread.clone();
        let journals = Journals::new(node.handle(), vec![Box::new(notifier), Box::new(replicator)], unread);
        running.duties.spawn(async move { journals.run().await.map_err(SystemError::from) });
    }
    if let Some(path) = host.config.apply.as_ref().filter(|_| gateway.is_some()) {
        let is_leader = running.node.as_ref().is_some_and(|node| node.handle().leads());
        crate::apply::at_start(&Meta::Remote(host.remote.clone()), path, &host.config.name, is_leader).await;
    }
    let mut serving = None;
    let mut ready = ready;
    if let (Some(listener), Some(gateway)) = (s3, gateway) {
        let address = listener.local_addr().map_err(io_at("S3"))?;
        let url = format!("{}://{address}", host.config.door.scheme());
        match &host.single {
            Some(single) => {
                single.announce(&url, output_is_logged(&host.config));
                ready = format!("ready s3={url} metrics=http://{metrics_address}");
            }
            None => ready.push_str(&format!(" s3={url}")),
        }
        let (meta, monitor) = (gateway.meta().clone(), host.watch.monitor.clone());
        running.duties.spawn(crate::recorder::run(meta, host.id, engine.metrics().clone(), monitor.clone()));
        let console = console::admin_api(host.admin.get().cloned(), host.remote.clone(), monitor);
        let files = Files::new(gateway, host.config.door.url(address));
        let mut endpoints = Endpoints { s3_url: host.config.door.url(address), sync: None };
        if let Some(bound) = sync {
            let connections = ConnectionLimit::new(host.budgets.sync_connections);
            host.watch.monitor.report_sync_connections(connections.clone());
            let (sync, identity) = SyncDoor::new(files.clone(), connections).await?;
            let listener = SyncListener::over(bound, &identity)?;
            println!(
                "Sync address:      {} (UDP and TCP)\nSync fingerprint:  {}",
                listener.address().map_err(io_at("sync"))?,
                identity.fingerprint()
            );
            ready.push_str(&format!(" sync={}", listener.address().map_err(io_at("sync"))?));
            endpoints.sync =
                Some((listener.address().map_err(io_at("sync"))?, identity.fingerprint().to_string()));
            let (proxies, stop) = (host.config.door.proxies.clone(), until(host.stopped.clone()));
            running.duties.spawn(async move {
                sync.serve(listener, proxies, stop).await;
                Ok(())
            });
        }
        if let Some(listener) = &web {
            let address = listener.local_addr().map_err(io_at("web"))?;
            ready.push_str(&format!(" web={}", super::web::announce(&files, &host.config, address).await));
        }
        let web = web
            .map(|listener| (listener, WebApp::new(files.clone(), endpoints, console, host.stopped.clone())));
        let (doorway, stop) = (host.config.door.open()?, Box::pin(until(host.stopped.clone())));
        serving = Some(tokio::spawn(serve(listener, web, files, doorway, stop)));
    }
    host.watch.monitor.set_phase(Phase::Serving);
    if serves_data {
        ready.extend(admin_address.map(|address| format!(" admin=https://{address}")));
        println!("{ready}");
    }
    let served = async {
        match serving.as_mut() {
            Some(serving) => serving.await.map_err(panicked),
            None => std::future::pending().await,
        }
    };
    let result = tokio::select! {
        () = &mut stopping => Ok(()),
        Some(result) = running.duties.join_next() => flatten(result),
        result = served => result,
    };
    tracing::info!("stopping");
    host.watch.monitor.set_phase(Phase::Stopping);
    host.watch.say_goodbye().await;
    stop.send_replace(true);
    let drained = match serving {
        Some(serving) if !serving.is_finished() => serving.await.map_err(panicked),
        Some(_) | None => Ok(()),
    };
    running.duties.shutdown().await;
    drop(running.node.take());
    result.and(drained)
}

/// Starts what a host is before it can ask anybody anything.
async fn start(
    mut config: HostConfig,
    lock: DirLock,
    metrics_listener: TcpListener,
    single: Option<SingleHost>,
    stopped: watch::Receiver<bool>,
) -> Result<Running, SystemError> {
    let started = Instant::now();
    let identity = HostIdentity::read(&config.data)?.ok_or_else(|| {
        SystemError::Cluster(
            "this host belongs to no cluster: create one with \"holdfast cluster init\", or join one with \
             --join and --token"
                .to_owned(),
        )
    })?;
    let keeps_metadata = found::check_metadata(&config, &identity)?;
    let tls = identity.tls()?;
    let mut budgets = config.resources.budgets();
    if !config.roles.has(Role::Gateway) {
        budgets.read_cache = ReadCacheConfig::default();
    }
    simd::set_limit(budgets.simd);
    tracing::debug!(
        upload_mib = budgets.upload / MIB,
        download_mib = budgets.download / MIB,
        metadata_cache_mib = budgets.metadata_cache / MIB,
        index_cache_mib = budgets.index_cache / MIB,
        read_cache_mib = budgets.read_cache.memory_bytes / MIB,
        "memory budgets"
    );
    let pool = BufferPool::new(IDLE_BUFFERS);
    let listener = Listener::bind(config.listen, tls.clone()).await;
    let listener = listener.map_err(io_at(listening("listen", config.listen)))?;
    let any_port = config.listen.port() == 0;
    if any_port {
        config.listen = listener.address().map_err(io_at("the cluster port"))?;
        config.advertise = config.listen.to_string();
    }
    found::update_local_operator(&config);
    let registry = Registry::new();
    let mut duties = Duties::new();
    let monitor = Monitor::new(identity.host(), &config, &registry)?;
    // Probes are answered while requests drain, until the duties end.
    let metrics_page =
        serve_metrics(metrics_listener, registry.clone(), monitor.probes(), std::future::pending());
    duties.spawn(async move {
        metrics_page.await;
        Ok(())
    });

    // Members must be able to speak with each other, and who recovers a cluster with devices, before anybody can be asked
    // anything.
    let meta_service = keeps_metadata.then(MetaService::new);
    let revoked = Revoked::default();
    let shelf = Arc::new(Shelf::new(Opener::new(&config, &budgets, &identity.cluster, &registry)?));
    // A host without others is never read by a recovery while it runs.
    if config.roles.has(Role::Storage) && !any_port {
        shelf.opener.open_early(&config).await?;
    }
    let foreground = Foreground::default();
    let shards = config
        .roles
        .has(Role::Storage)
        .then(|| ShardService::new(shelf.clone(), revoked.clone(), foreground.clone()));
    let (admission, admin, local_s3) =
        (Arc::new(OnceLock::new()), Arc::new(OnceLock::new()), Arc::new(OnceLock::new()));
    let handler = Arc::new(Services {
        meta: meta_service.clone(),
        shards,
        shelf: shelf.clone(),
        admission: admission.clone(),
        admin: admin.clone(),
    });
    let served = holdfast_net::serve(listener, handler, pool.clone());
    duties.spawn(async move {
        served.await;
        Ok(())
    });
    let (mut peers, mut node) = (None, None);
    let mut identity = identity;
    if let Some(service) = meta_service {
        let known = Arc::new(NetPeers::new(tls.clone(), pool.clone()));
        let member = start_member(
            &config,
            &budgets,
            &identity,
            known.clone(),
            service.clone(),
            &registry,
            &mut duties,
        )?;
        if let Some(formation) = &config.formation {
            admission.get_or_init(|| Admission { key: formation.key, member: member.handle(), service });
        }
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
        node = Some(member);
        if !identity.started {
            identity.started = true;
            identity.write(&config.data)?;
        }
        peers = Some(known);
    }
    let mut members = [identity.members.clone(), config.members.clone()].concat();
    if keeps_metadata {
        // It may be the only one that is left.
        members.push(config.advertise.clone());
    }
    let remote = RemoteMeta::start(tls.clone(), &members, pool.clone())
        .with_member(node.as_ref().map(MetaNode::handle));
    if let Some(node) = &node {
        let api = admin::Api {
            meta: remote.clone(),
            member: node.handle(),
            cluster: identity.cluster.clone(),
            monitor: monitor.clone(),
            authority: identity.authority()?.into(),
            s3: local_s3.clone(),
        };
        admin.get_or_init(|| admin::router(api));
    }
    let seen = Seen::default();
    let watch = Arc::new(Watch {
        host: identity.host(),
        address: config.advertise.clone(),
        tls: tls.clone(),
        pool,
        meta: remote.clone(),
        seen: seen.clone(),
        revoked,
        shelf: shelf.clone(),
        engine: OnceLock::new(),
        member: node.as_ref().map(MetaNode::handle),
        upkeep: OnceLock::new(),
        monitor: monitor.clone(),
        stopping: AtomicBool::new(false),
        hosts: Mutex::new(BTreeMap::new()),
    });
    let host = Host {
        config: Arc::new(config),
        budgets,
        single: single.map(Arc::new),
        id: identity.host(),
        cluster: identity.cluster.clone(),
        registry,
        remote: remote.clone(),
        peers,
        shelf,
        foreground,
        watch,
        admin,
        local_s3,
        stopped,
        started,
    };
    let asked = remote.clone();
    let heartbeats = move || {
        let asked = asked.clone();
        async move { asked.health().await }
    };
    duties.spawn(monitor.clone().run(Meta::Remote(remote.clone()), heartbeats, tls.clone(), members));
    if keeps_metadata {
        duties.spawn(monitor.clone().watch_metadata_disk(host.config.data.join("meta")));
    }
    duties.spawn(monitor.watch_certificates(host.config.clone()));
    duties.spawn(renew_for_ever(host.config.clone(), identity, tls, remote, seen));
    Ok(Running { duties, node, _lock: lock, host })
}

/// Starts the metadata member and what its leader does.
fn start_member(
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
    let node = MetaNode::start(&meta_config, peers.clone(), MetaMetrics::new(registry)?)?;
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

/// What needs a pool.
struct Assembled {
    engine: Engine,
    /// Where the host keeps devices.
    opener: Option<OpenDevice>,
}

impl Host {
    /// Finds the cluster, opens the devices, and waits for a pool. The host watches, and is seen to be alive, as soon as it
    /// is known.
    async fn assemble(&self) -> Result<Assembled, SystemError> {
        self.introduce().await?;
        let mut opener = None;
        if self.config.roles.has(Role::Storage) {
            let (config, seen) = (self.config.clone(), self.watch.seen.clone());
            let (remote, disk_opener) = (self.remote.clone(), self.shelf.opener.clone());
            let disks = Arc::new(Disks::new(config, self.id, remote, seen, disk_opener)?);
            if self.single.as_ref().is_some_and(|single| single.accepts_lost()) {
                disks.replace_empty().await?;
            }
            let slots = tokio::select! {
                opened = disks.open_all() => opened?,
                never = self.watch.beat_from(self.started + EARLY_HEARTBEATS_AFTER) => match never {},
            };
            self.shelf.serve(slots, disks.clone());
            let open_device: OpenDevice = Arc::new(move |slot| disks.open(slot));
            opener = Some(open_device);
        }
        if let Some(single) = &self.single {
            single.apply(&Meta::Remote(self.remote.clone())).await?;
        }
        // With what this start has changed.
        self.watch.take(self.look().await?);
        let watch = self.watch.clone();
        let watching = tokio::spawn(async move { watch.run().await });
        self.until_there_is_a_pool().await;
        let own = self.shelf.slots().cloned().unwrap_or_else(|| DeviceSlots::new([]));
        let upload_budget_mib = (self.budgets.upload / MIB) as usize;
        let config = EngineConfig {
            upload_budget_mib,
            // An upload that waits for memory keeps about 2 MiB outside the budget.
            uploads_max: upload_budget_mib / 2,
            download_budget_mib: (self.budgets.download / MIB) as usize,
            read_cache: self.budgets.read_cache.clone(),
            foreground: self.foreground.clone(),
            client_timeout: self.config.door.client_timeout,
            ..EngineConfig::new(self.config.gc_grace)
        };
        let metrics = GatewayMetrics::new(&self.registry)?;
        let engine = Engine::new(config, Meta::Remote(self.remote.clone()), own, metrics).await?;
        self.watch.attach(engine.clone());
        // It watches as long as the process runs.
        drop(watching);
        Ok(Assembled { engine, opener })
    }

    async fn look(&self) -> Result<Arc<Topology>, SystemError> {
        loop {
            match self.remote.refresh().await {
                Ok(topology) => {
                    self.peers.iter().for_each(|peers| peers.set_from(&topology, &[], |_| None));
                    return Ok(topology);
                }
                // As a host that was revoked is: it need not wait.
                Err(MetaError::Refused(why)) => return Err(SystemError::Cluster(why)),
                Err(error) => {
                    tracing::warn!(%error, "waiting for the cluster's metadata");
                    if self.peers.is_some() {
                        // Members that are elsewhere now find each other by that.
                        self.watch.say_hello();
                    }
                    tokio::time::sleep(Duration::from_millis(250)).await;
                }
            }
        }
    }

    /// Says where this host is, if that has changed.
    async fn introduce(&self) -> Result<(), SystemError> {
        loop {
            let topology = self.look().await?;
            let record = topology.host(self.id).cloned();
            self.watch.take(topology);
            let Some(record) = record else {
                return Err(SystemError::Cluster(
                    "the cluster has no record of this host: join it again with a new token".to_owned(),
                ));
            };
            if record.revoked {
                return Err(SystemError::Cluster(
                    "this host was revoked: it is no longer part of the cluster".to_owned(),
                ));
            }
            if self.peers.is_some() && !record.roles.has(Role::Meta) {
                return Err(SystemError::Cluster(
                    "this host is no longer a metadata member: remove \"meta\" from `roles` in its configuration".to_owned(),
                ));
            }
            // A single host's file has no name or place.
            let named = self.single.is_none()
                && (record.name != self.config.name || record.place != self.config.place);
            if named && Meta::Remote(self.remote.clone()).has_version(HOST_UPDATES).await? {
                let (name, place) = (self.config.name.clone(), self.config.place.clone());
                let update = Request::idempotent(Command::UpdateHost { id: self.id, name, place });
                match self.remote.submit(vec![update]).await?.pop() {
                    Some(Outcome::Rejected(_)) => {
                        return refuse(format!(
                            "another host is named {}: choose another `name`",
                            self.config.name
                        ));
                    }
                    Some(_) | None => continue,
                }
            }
            let place = if self.single.is_some() { record.place.clone() } else { self.config.place.clone() };
            if record.address == self.config.advertise && record.place == place {
                return Ok(());
            }
            let address = self.config.advertise.clone();
            let moved = Command::MoveHost { id: self.id, address, place };
            self.remote.submit(vec![Request::idempotent(moved)]).await?;
        }
    }

    /// Waits until there is a pool.
    async fn until_there_is_a_pool(&self) {
        let mut ticks = interval(Duration::from_millis(250));
        // With a cluster secret, the leader creates the pool.
        let mut said = self.config.formation.is_some();
        loop {
            ticks.tick().await;
            if self.watch.seen.load().pool.is_some() {
                return;
            }
            if !std::mem::replace(&mut said, true) {
                tracing::warn!("there is no pool yet: create one with \"holdfast pool create\"");
            }
        }
    }

    /// Looks after the host's devices and their packs.
    async fn maintain(self, engine: Engine, open_device: OpenDevice) -> Result<(), SystemError> {
        let config = MaintenanceConfig {
            open_device,
            scrub_period: self.config.scrub_period,
            reconcile_every: RECONCILE_EVERY,
        };
        let maintenance = Maintenance::new(engine, config);
        let _set_before = self.watch.upkeep.set(maintenance.upkeep().clone());
        let mut ticks = interval(Duration::from_secs(1));
        while let Err(error) = maintenance.admit_all().await {
            tracing::warn!(%error, "cannot put the devices into service yet; will retry");
            ticks.tick().await;
        }
        maintenance.run().await.map_err(SystemError::from)
    }

    /// The service layer, with the key pair of the cluster's owner.
    async fn gateway(&self, engine: &Engine) -> Result<Gateway, SystemError> {
        let keys = self.remote.ask(AccessKeys {}).await?;
        let key = keys.into_iter().next();
        let key =
            key.ok_or_else(|| SystemError::Cluster("the cluster's metadata has no S3 root key".to_owned()))?;
        let gateway = Gateway::new(engine.clone(), Credentials::new(key.access, key.secret));
        Ok(gateway.encrypting(self.config.door.encrypt))
    }
}
