//! Running a host's roles: metadata member, storage node, gateway, in any mixture.

mod acme;
mod gateway;
mod member;
mod partition_duties;
mod partition_members;
mod readiness;
mod rpc;
mod search;
mod shutdown;
mod storage;

use super::{
    formation::Admission,
    found,
    history::{History, Survey},
    opener::Opener,
    ports::{Ports, listening},
    renewal::OwnIdentity,
    storage::{Seen, Shelf},
    watch::Watch,
};
use crate::{
    logging::announce,
    monitor::{Monitor, Phase},
    single::SingleHost,
    system::{SystemError, flatten, io_at, panicked, refuse, told_to_stop},
};
use futures::FutureExt;
use holdfast_boxed::boxed;
use holdfast_core::{buffer::BufferPool, history::Marks, ids::HostId, roles::Role, simd, size::MIB};
use holdfast_gateway_backup::{Fallback, SCRATCH_DIR, Scratch, Shipper, restore::Browser};
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_identity::{Credentials, root_key};
use holdfast_gateway_pipeline::{DeviceSlots, Engine, EngineConfig, GatewayMetrics, ReadCacheConfig};
use holdfast_gateway_server::{LocalS3, serve_metrics};
use holdfast_kv::durable::DirLock;
use holdfast_meta_raft_machine::{
    ask::{AccessKeys, Topology},
    cluster_version::HOST_UPDATES,
    command::{Command, Outcome, Request},
};
use holdfast_meta_raft_server::{
    Beats, Meta, MetaError, MetaNode, MetaService, NetPeers, RemoteMeta, in_background,
};
use holdfast_net::{Listener, Remote, Target};
use holdfast_net_timers::Ticker;
use holdfast_server_admin::{Admin, apply, http as admin, http::local, inspect::Inspector};
use holdfast_server_config::values::reachable;
use holdfast_server_config::{host::HostConfig, host_identity::HostIdentity, resources::Budgets};
use holdfast_storage_node_maintenance::{Maintenance, OpenDevice};
use holdfast_storage_node_server::{Foreground, ShardService};
use prometheus::Registry;
use rpc::Services;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock, atomic::AtomicBool},
    time::Duration,
};
use tokio::{
    net::TcpListener,
    sync::watch,
    task::{JoinError, JoinSet},
    time::Instant,
};

/// Buffers for payloads that are kept for the next ones.
const IDLE_BUFFERS: usize = 64;

/// A host's long-running tasks.
#[derive(Default)]
struct Duties(JoinSet<Result<(), SystemError>>);

impl Duties {
    fn spawn(&mut self, duty: impl Future<Output = Result<(), SystemError>> + Send + 'static) {
        self.0.spawn(in_background(duty));
    }

    async fn join_next(&mut self) -> Option<Result<Result<(), SystemError>, JoinError>> {
        self.0.join_next().await
    }
}

/// A running host. Dropped in order.
struct Running {
    duties: Duties,
    node: Option<MetaNode>,
    /// The routes of the admin socket, on a metadata member.
    socket_api: Option<axum::Router>,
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
    /// The heartbeats that the host's member has received.
    beats: Option<Beats>,
    meta_service: Option<MetaService>,
    /// Set once the disks are in service.
    maintenance: Arc<OnceLock<Maintenance>>,
    shelf: Arc<Shelf>,
    /// What this node does for clients.
    foreground: Foreground,
    watch: Arc<Watch>,
    history: Arc<History>,
    /// The newest marks that any host had at the start.
    first_marks: Arc<Marks>,
    /// The admin API, on a metadata member.
    admin: Arc<OnceLock<axum::Router>>,
    local_s3: Arc<OnceLock<LocalS3>>,
    inspector: Arc<Inspector>,
    backup_browser: Browser,
    /// Set when a shutdown begins, which is `shutdown_delay` before `stopped`.
    closing: Arc<AtomicBool>,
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
#[boxed(?Send)]
pub async fn run(
    config: HostConfig,
    lock: DirLock,
    ports: Ports,
    single: Option<SingleHost>,
) -> Result<(), SystemError> {
    let (stop, stopped) = watch::channel(false);
    let Ports { s3, sync, web, acme_http, admin, metrics } = ports;
    let metrics_address = metrics.local_addr().map_err(io_at("metrics"))?;
    let mut running = start(config, lock, metrics, single, stopped).await?;
    let host = running.host.clone();
    let stopping = told_to_stop();
    tokio::pin!(stopping);
    let serves_data = host.config.roles.has(Role::Gateway) || host.config.roles.has(Role::Storage);
    partition_members::start(&host, &mut running.duties).await;
    member::serve_socket(&mut running)?;
    let ready = format!("ready host={} name={} rpc={}", host.id.0, host.config.name, host.config.listen);
    if running.node.is_some() && !serves_data {
        // A member is of use before there is a leader.
        announce!("{ready}");
    }
    let admin_address = admin.as_ref().and_then(|listener| listener.local_addr().ok());
    member::serve_admin_api(&mut running, admin);
    member::complete_formation(&mut running);
    member::follow_providers(&mut running);
    let assembled = tokio::select! {
        () = &mut stopping => return Ok(()),
        result = host.assemble() => result?,
        Some(result) = running.duties.join_next() => return flatten(result),
    };
    let Assembled { engine, opener } = assembled;
    let is_witness = running.node.is_some() || opener.is_some();
    if is_witness {
        running.duties.spawn(host.history.clone().follow(host.watch.clone()));
    }
    let shipper = Shipper::new(engine.clone(), host.config.name.clone());
    if let Some(open_device) = opener {
        running.duties.spawn(host.clone().maintain(engine.clone(), open_device));
        running.duties.spawn(shipper.clone().run().map(Ok));
    }
    // Storage nodes have no part in the owner's keys.
    let gateway = match running.node.is_some() || s3.is_some() {
        true => Some(host.gateway(&engine).await?),
        false => None,
    };
    if gateway.is_some() {
        running.duties.spawn(host.watch.monitor.clone().watch_key_service(Meta::Remote(host.remote.clone())));
    }
    if let (Some(node), Some(gateway)) = (&running.node, &gateway) {
        host.local_s3.get_or_init(|| LocalS3::new(gateway.clone()));
        member::start_workers(&host, &node.handle(), gateway, &mut running.duties)?;
        running.duties.spawn(
            host.watch.monitor.clone().watch_settings(Meta::Remote(host.remote.clone()), node.handle()),
        );
    }
    running
        .duties
        .spawn(partition_duties::run(host.clone(), engine.clone(), gateway.clone(), shipper).map(Ok));
    if s3.is_some() {
        tokio::select! {
            () = &mut stopping => return Ok(()),
            () = gateway::load_identities(&host) => {}
            Some(result) = running.duties.join_next() => return flatten(result),
        }
    }
    if let (Some(file), Some(gateway)) = (&host.config.apply, &gateway) {
        let is_leader = running.node.as_ref().is_some_and(|node| node.handle().leads());
        let (meta, s3) =
            (Meta::Remote(host.remote.clone()), host.local_s3.get_or_init(|| LocalS3::new(gateway.clone())));
        let problems = apply::at_start(&meta, s3, file, &host.config.name, is_leader).await;
        host.watch.monitor.report_state_file(&problems);
    }
    let mut serving = None;
    let mut ready = ready;
    if let (Some(listener), Some(gateway)) = (s3, gateway) {
        let listeners = gateway::Listeners { s3: listener, sync, web, acme_http, metrics_address };
        serving = Some(gateway::start(&host, gateway, listeners, &mut ready, &mut running.duties).await?);
    }
    readiness::start(&host, &mut running.duties);
    host.watch.monitor.set_phase(Phase::Serving);
    if serves_data {
        ready.extend(admin_address.map(|address| format!(" admin=https://{address}")));
        announce!("{ready}");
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
    let can_serve = result.is_ok() && serving.is_some();
    shutdown::step_aside(&host, if can_serve { host.config.door.shutdown_delay } else { Duration::ZERO })
        .await;
    host.watch.say_goodbye().await;
    stop.send_replace(true);
    let drained = match serving {
        Some(serving) if !serving.is_finished() => serving.await.map_err(panicked),
        Some(_) | None => Ok(()),
    };
    if is_witness {
        host.history.finish(&host.watch).await;
    }
    running.duties.0.shutdown().await;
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
    let budgets = apply_budgets(&config);
    let pool = BufferPool::new(IDLE_BUFFERS);
    let listener = Listener::bind(config.listen, tls.clone()).await;
    let listener = listener.map_err(io_at(listening("listen", config.listen)))?;
    let any_port = config.listen.port() == 0;
    if any_port {
        config.listen = listener.address().map_err(io_at("the cluster port"))?;
        config.advertise = config.listen.to_string();
    }
    let config = Arc::new(config);
    found::update_local_operator(&config);
    let registry = Registry::new();
    let mut duties = Duties::default();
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
    let beats = meta_service.as_ref().map(|service| service.beats().clone());
    let callers = Seen::default();
    let shelf = Arc::new(Shelf::new(Opener::new(&config, &budgets, &identity.cluster, &registry)?));
    let (host, cluster) = (identity.host(), identity.cluster.clone());
    let history =
        Arc::new(History::new(host, cluster, config.clone(), meta_service.clone(), monitor.clone()));
    // A host without others is never read by a recovery while it runs.
    let opens_early = config.roles.has(Role::Storage) && !any_port;
    let open_early = async { if opens_early { shelf.opener.open_early(&config).await } else { Ok(()) } };
    tokio::try_join!(open_early, history.read_disks())?;
    let foreground = Foreground::default();
    let shards =
        config.roles.has(Role::Storage).then(|| ShardService::new(shelf.clone(), foreground.clone()));
    let (admission, admin, local_s3) =
        (Arc::new(OnceLock::new()), Arc::new(OnceLock::new()), Arc::new(OnceLock::new()));
    let handler = Arc::new(Services {
        identity: OnceLock::new(),
        meta: meta_service.clone(),
        shards,
        callers: callers.clone(),
        shelf: shelf.clone(),
        admission: admission.clone(),
        admin: admin.clone(),
        history: history.clone(),
        s3: Arc::clone(&local_s3),
        inspector: Arc::new(Inspector::new(registry.clone(), config.summary())),
    });
    let served = holdfast_net::serve(listener, handler.clone(), BufferPool::for_shards(IDLE_BUFFERS));
    duties.spawn(async move {
        served.await;
        Ok(())
    });
    let (mut peers, mut node) = (None, None);
    let (mut identity, mut first_marks) = (identity, Arc::default());
    let mut members = [identity.members.clone(), config.members.clone()].concat();
    if let Some(service) = meta_service.clone() {
        let known = Arc::new(NetPeers::new(tls.clone(), pool.clone()));
        let member = member::start(
            &config,
            &budgets,
            &identity,
            known.clone(),
            service.clone(),
            &registry,
            &mut duties,
        )?;
        let mut survey = Survey::new(
            history.clone(),
            (service, member.handle()),
            known.clone(),
            tls.clone(),
            members.clone(),
        );
        first_marks = Arc::new(survey.start().await?);
        duties.spawn(survey.run());
        member::prepare(&member, &config.data, &mut identity, any_port).await?;
        node = Some(member);
        peers = Some(known);
    }
    if keeps_metadata {
        // It may be the only one that is left.
        members.push(config.advertise.clone());
    }
    let remote = RemoteMeta::start(tls.clone(), &members, pool.clone())
        .with_member(node.as_ref().map(MetaNode::handle));
    holdfast_gateway_identity::cache_in(&Meta::Remote(remote.clone()), &config.data);
    if let (Some(formation), Some(node), Some(service)) = (&config.formation, &node, meta_service.clone()) {
        admission.get_or_init(|| Admission {
            key: formation.key,
            member: node.handle(),
            remote: remote.clone(),
            service,
        });
    }
    if let Some(settings) = &config.vault {
        let vault =
            holdfast_gateway_identity::vault::Vault::new(settings.connection.clone()).or_else(refuse)?;
        let meta = Meta::Remote(remote.clone());
        holdfast_gateway_identity::external_keys::configure(&meta, Arc::new(vault), settings.times);
    }
    Scratch::sweep(&config.data.join(SCRATCH_DIR));
    let backup_browser = Browser::new(config.data.join(SCRATCH_DIR));
    let mut socket_api = None;
    if let Some(node) = &node {
        let service = Admin::new(remote.clone(), &identity, tls.clone())
            .on_member(node.handle(), local_s3.clone())
            .with_data_dir(config.data.clone(), backup_browser.clone());
        admin.get_or_init(|| admin::router(service.clone(), monitor.health_source()));
        socket_api = Some(local::router(service));
    }
    let watch = Arc::new(Watch {
        host: identity.host(),
        address: config.advertise.clone(),
        tls,
        pool,
        meta: remote.clone(),
        seen: Seen::default(),
        callers,
        shelf: shelf.clone(),
        engine: OnceLock::new(),
        member: node.as_ref().map(MetaNode::handle),
        upkeep: OnceLock::new(),
        monitor,
        started,
        stopping: AtomicBool::new(false),
        hosts: Mutex::new(BTreeMap::new()),
    });
    let host = Host {
        config,
        history,
        first_marks,
        backup_browser,
        budgets,
        single: single.map(Arc::new),
        id: identity.host(),
        cluster: identity.cluster.clone(),
        registry,
        remote,
        peers,
        beats,
        meta_service,
        maintenance: Arc::default(),
        shelf,
        foreground,
        watch,
        admin,
        local_s3,
        inspector: handler.inspector.clone(),
        closing: Arc::default(),
        stopped,
        started,
    };
    let identity = OwnIdentity::new(host.config.clone(), identity, host.watch.tls.clone());
    start_monitoring(&host, handler.identity.get_or_init(|| identity).clone(), members, &mut duties);
    Ok(Running { duties, node, socket_api, _lock: lock, host })
}

/// The memory budgets of the host's roles. Also sets the limit on SIMD instructions.
fn apply_budgets(config: &HostConfig) -> Budgets {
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
    budgets
}

/// Starts the health monitor and the renewal of the host's certificate.
fn start_monitoring(host: &Host, identity: OwnIdentity, members: Vec<String>, duties: &mut Duties) {
    let Watch { monitor, tls, seen, member, .. } = &*host.watch;
    let remote = host.remote.clone();
    let asked = remote.clone();
    let heartbeats = move || {
        let asked = asked.clone();
        async move { asked.health().await }
    };
    duties.spawn(monitor.clone().run(Meta::Remote(remote.clone()), heartbeats, tls.clone(), members));
    if let Some(member) = member {
        duties.spawn(monitor.clone().watch_metadata_disk(member.clone(), host.config.data.join("meta")));
    }
    duties.spawn(monitor.clone().watch_certificates(host.config.clone()));
    duties.spawn(identity.keep_current(remote, seen.clone(), member.clone()));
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
            self.history.until_agreed(&self.watch).await?;
            opener = Some(self.open_disks().await?);
        }
        // This includes the disks that were slow to answer.
        self.history.until_agreed(&self.watch).await?;
        if let Some(single) = &self.single {
            single.apply(&Meta::Remote(self.remote.clone())).await?;
        }
        // With what this start has changed.
        self.watch.take(self.look().await?);
        let watch = self.watch.clone();
        let watching = tokio::spawn(in_background(async move { watch.run().await }));
        self.until_there_is_a_pool().await;
        let own = self.shelf.slots().cloned().unwrap_or_else(|| DeviceSlots::new([]));
        let upload_budget_mib = (self.budgets.upload / MIB) as usize;
        let config = EngineConfig {
            upload_budget_mib,
            // An upload that waits for memory keeps about 2 MiB outside the budget.
            uploads_max: upload_budget_mib / 2,
            transfers_per_caller: holdfast_gateway_server::served_per_address(
                self.budgets.http_connections as usize,
            ),
            spool_dir: Some(self.config.data.clone()),
            download_budget_mib: (self.budgets.download / MIB) as usize,
            read_cache: self.budgets.read_cache.clone(),
            foreground: self.foreground.clone(),
            client_timeout: self.config.door.client_timeout,
            ..EngineConfig::new(self.config.gc_grace)
        };
        let metrics = GatewayMetrics::new(&self.registry)?;
        let engine = Engine::new(config, Meta::Remote(self.remote.clone()), own, metrics).await?;
        engine.set_backup_source(Box::new(Fallback::new(engine.meta().clone())));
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
                Err(MetaError::Refused(why)) if self.peers.is_some() && why.contains("was revoked") => {
                    let meta = self.config.data.join("meta");
                    let fix = format!(
                        "to join again with a token of \"holdfast node rejoin\", first move {} away",
                        meta.display()
                    );
                    return Err(SystemError::Cluster(format!("{why}: {fix}")));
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
            let has_others = topology.hosts.iter().any(|(id, host)| *id != self.id && !host.revoked);
            self.watch.take(topology);
            let Some(record) = record else {
                // The other members may have been reverted to before this host joined.
                self.history.until_agreed(&self.watch).await?;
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
            if record.address != self.config.advertise && has_others {
                // A renamed machine no longer finds itself in `members`, and falls back to `listen`.
                if let (Ok(()), Err(error)) = (reachable(&record.address), reachable(&self.config.advertise))
                {
                    return refuse(format!(
                        "{error}. The cluster knows this host as {} at {:?}: set `advertise` to its address",
                        record.name, record.address
                    ));
                }
                let (tls, pool) = (self.watch.tls.clone(), self.watch.pool.clone());
                let remote = Remote::new(tls, Target::Host(self.id), record.address.clone(), pool);
                self.history.check_not_running_at(&remote).await?;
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
        let mut ticks = Ticker::new(Duration::from_millis(250));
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

    /// The service layer, with the key pair of the cluster's owner.
    async fn gateway(&self, engine: &Engine) -> Result<Gateway, SystemError> {
        if let Some((access, secret)) =
            self.config.formation.as_ref().and_then(|formation| formation.root_key.as_ref())
        {
            let valid = root_key::list(engine.meta()).await?;
            if !valid.iter().any(|key| key.access == *access && key.secret == *secret) {
                tracing::error!(
                    "the configured root key (access_key and secret_key) is ignored, because it applies only when the cluster is created. The cluster's root key has not changed: replace it with \"holdfast key rotate-root\", then remove these settings"
                );
            }
        }
        let keys = self.remote.ask(AccessKeys {}).await?;
        let key = keys.into_iter().next();
        let key =
            key.ok_or_else(|| SystemError::Cluster("the cluster's metadata has no S3 root key".to_owned()))?;
        let gateway = Gateway::new(engine.clone(), Credentials::new(key.access, key.secret));
        Ok(gateway
            .encrypting(self.config.door.encrypt)
            .with_minio_defaults(self.config.door.minio_defaults.clone()))
    }
}
