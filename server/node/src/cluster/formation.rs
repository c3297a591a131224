//! A cluster that forms itself from a shared secret and the addresses of its metadata members.
//!
//! A new host asks each member to admit it. The first member creates the cluster, but only after every other member has
//! proved that it is new too. So a first member that lost its disks never starts a second cluster.

mod admission;
mod proof;

pub use admission::Admission;

use super::{found, ports::listening};
use crate::{
    recover,
    system::{SystemError, io_at, refuse, told_to_stop},
};
use admission::NewHost;
use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_core::{
    buffer::BufferPool,
    codec,
    ids::HostId,
    roles::{Role, Roles},
    text::in_one_line,
};
use holdfast_gateway_identity::revocation::compromise::register_cluster_secret;
use holdfast_gateway_server::{listen, serve_metrics};
use holdfast_kv::durable;
use holdfast_meta_raft_machine::ask::AuthorityNow;
use holdfast_meta_raft_planner::leadership::VOTERS_MAX;
use holdfast_meta_raft_server::{Meta, MetaHandle, RemoteMeta};
use holdfast_net::{Listener, NetError, Remote, Target, Tls, authority, transport, unauthenticated_client};
use holdfast_proto::{Join, Joined, call::Method, failure::Code, reply};
use holdfast_server_admin::{Cluster, pools::NewPool};
use holdfast_server_config::{
    credentials::{self, Keys},
    formation::Formation,
    host::HostConfig,
    host_identity::HostIdentity,
    identity::{OPERATOR_DIR, check_not_restoring},
};
use holdfast_storage_node_server::Device;
use prometheus::Registry;
use serde_json::json;
use std::{future::pending, io, sync::Arc, time::Duration};
use tokio::time::sleep;

const RETRY: Duration = Duration::from_millis(500);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Exists in the data directory while the cluster is created, so that an interrupted attempt can start over.
const CREATING: &str = "creating-cluster";

/// Holds the key with which the host asks to join, until it has joined.
const JOIN_KEY: &str = "join-key";

/// What a member answered.
enum Answer {
    Admitted(Joined),
    /// It belongs to no cluster and has empty disks.
    New,
    /// The leader's address.
    Redirect(String),
    Failed(String),
}

/// Creates or joins the cluster if the host has a cluster secret and no identity. Returns the configuration to run with,
/// or `None` if the process was told to stop.
///
/// # Errors
/// If the data directory belongs to another cluster, or a port is in use.
#[boxed(?Send)]
pub async fn form(mut config: HostConfig) -> Result<Option<HostConfig>, SystemError> {
    check_not_restoring(&config.data)?;
    let Some(formation) = config.formation.clone() else { return Ok(Some(config)) };
    let identity = HostIdentity::read(&config.data)?;
    // All hosts may have the same roles in their configuration. Only those in `members` join with the role meta.
    let is_member = match &identity {
        Some(identity) => identity.roles.parse().is_ok_and(|roles: Roles| roles.has(Role::Meta)),
        None => config.members.contains(&config.advertise),
    };
    if !is_member && config.roles.has(Role::Meta) {
        tracing::info!(
            "{} was not in `members` when it joined, so it runs without the role meta",
            config.advertise
        );
        config.roles = config.roles.without(Role::Meta);
    }
    if config.roles == Roles::NONE {
        return refuse(format!("add {} to `members`, or give this host another role", config.advertise));
    }
    let marker = config.data.join(CREATING);
    if identity.is_none() {
        if marker.exists() {
            for dir in
                ["meta", OPERATOR_DIR].map(|name| config.data.join(name)).iter().filter(|dir| dir.exists())
            {
                std::fs::remove_dir_all(dir).map_err(io_at(dir))?;
            }
        }
        found::check_unused(&config)?;
        let metrics = listen(config.metrics).map_err(io_at(listening("metrics", config.metrics)))?;
        let reason = json!({ "code": "starting", "message": "this host waits for the other members" });
        let probe = format!("{:#}\n", json!({ "ready": false, "reason": reason, "health": null }));
        tokio::select! {
            () = told_to_stop() => return Ok(None),
            () = serve_metrics(metrics, Registry::new(), Arc::new(move |_| (false, probe.clone())), pending()) => {}
            result = answer_as_new_host(&config, &formation) => result?,
            result = create_or_join(&config, &formation) => result?,
        }
        // A QUIC endpoint releases its port in the background.
        sleep(Duration::from_millis(100)).await;
    }
    for file in [marker, config.data.join(JOIN_KEY)].iter().filter(|file| file.exists()) {
        std::fs::remove_file(file).and_then(|()| durable::sync_dir(&config.data)).map_err(io_at(file))?;
    }
    Ok(Some(config))
}

/// Why this host's disks rule out a new cluster.
fn used_disk(config: &HostConfig) -> Option<String> {
    let dir = config.devices.iter().find(|dir| Device::is_there(dir))?;
    Some(format!(
        "{} on {} holds data of an existing cluster, so no new one is created. If no member of it is left, see \"holdfast \
         recover\"",
        dir.display(),
        config.name
    ))
}

fn over_transport(tls: Tls, config: &HostConfig) -> Result<Tls, SystemError> {
    Ok(tls.over(transport::named(&config.transport).map_err(SystemError::Cluster)?))
}

/// Tells the first member that this host is new, until the future is dropped.
async fn answer_as_new_host(config: &HostConfig, formation: &Formation) -> Result<(), SystemError> {
    let signer = authority::make("new host")?;
    let (key, request) = authority::request()?;
    let certificate = authority::sign(&signer, &request, HostId(0), config.roles, authority::HOST_LIFE)?;
    let tls = over_transport(Tls::new(&key, &certificate, &signer.certificate)?, config)?;
    let listener =
        Listener::bind(config.listen, tls).await.map_err(io_at(listening("listen", config.listen)))?;
    let handler = Arc::new(NewHost {
        key: formation.key,
        address: config.advertise.clone(),
        first_member: config.members.first().cloned().unwrap_or_default(),
        objection: used_disk(config),
    });
    holdfast_net::serve(listener, handler, BufferPool::new(0)).await;
    Err(io_at("listening on the cluster port")(io::ErrorKind::NotConnected.into()))
}

async fn create_or_join(config: &HostConfig, formation: &Formation) -> Result<(), SystemError> {
    let tls = over_transport(unauthenticated_client()?, config)?;
    // The same request every time, so that a member recognizes it if its answer was lost.
    let (key, request) = join_key(config)?;
    let request = found::join_request(config, request);
    let first = config.members.first().map_or("", String::as_str);
    let is_first = first == config.advertise;
    let mut logged = String::new();
    loop {
        let mut obstacles = Vec::new();
        for member in config.members.iter().filter(|member| **member != config.advertise) {
            let answer = match ask(&tls, member, (formation, first), &request).await {
                Answer::Redirect(leader) => {
                    ask(&tls, &leader, (formation, first), &request).await.unless_new()
                }
                answer @ (Answer::Admitted(_) | Answer::New | Answer::Failed(_)) => answer,
            };
            match answer {
                Answer::Admitted(joined) => {
                    return found::save_joined(config, joined, key, config.members.clone());
                }
                Answer::New => {}
                Answer::Redirect(_) => obstacles.push(format!("{member}: the cluster has no leader")),
                Answer::Failed(why) if why.starts_with(member) => obstacles.push(why),
                Answer::Failed(why) => obstacles.push(format!("{member}: {why}")),
            }
        }
        if obstacles.is_empty() {
            match used_disk(config) {
                Some(objection) => obstacles.push(objection),
                None if is_first => return create(config, formation).await,
                None => {
                    obstacles.push("the first host in `members` has not created the cluster yet".to_owned())
                }
            }
        }
        let text = in_one_line(&obstacles.join("; "));
        if text != logged {
            tracing::warn!("waiting for the cluster: {text}");
            logged = text;
        }
        sleep(RETRY).await;
    }
}

/// The host's key and certificate request, which outlast a restart between admission and its answer.
fn join_key(config: &HostConfig) -> Result<(Vec<u8>, Vec<u8>), SystemError> {
    let file = config.data.join(JOIN_KEY);
    if let Some(kept) = std::fs::read(&file).ok().and_then(|bytes| {
        codec::decode("the private key that this host saved for joining the cluster", &bytes).ok()
    }) {
        return Ok(kept);
    }
    let new = authority::request()?;
    durable::replace(&file, &codec::encode(&new), 0o600).map_err(io_at(&file))?;
    Ok(new)
}

impl Answer {
    /// For the answer of a supposed leader: the member that named it belongs to a cluster.
    fn unless_new(self) -> Self {
        if matches!(self, Self::New) { Self::Redirect(String::new()) } else { self }
    }
}

async fn ask(tls: &Tls, address: &str, (formation, first): (&Formation, &str), request: &Join) -> Answer {
    let request = proof::sign_request(&formation.key, request.clone(), rand::random());
    let remote = Remote::new(tls.clone(), Target::Any(Role::Meta), address.to_owned(), BufferPool::new(0));
    let key = &formation.key;
    match remote.call(Method::Join(request.clone()), Bytes::new(), CALL_TIMEOUT).await {
        Ok((reply::Result::Joined(joined), given))
            if proof::of_admission(key, &request, &joined) == *given =>
        {
            Answer::Admitted(joined)
        }
        Ok((reply::Result::Done(_), given))
            if proof::of_new_host(key, &request, address, first) == *given =>
        {
            Answer::New
        }
        Ok(_) => Answer::Failed(
            "the host at this address is configured differently: its `advertise` must be this address, and the cluster secret and the first entry of `members` must be the same on all hosts"
                .to_owned(),
        ),
        Err(NetError::Failed(failure))
            if failure.code() == Code::NotLeader && !failure.message.is_empty() =>
        {
            Answer::Redirect(failure.message)
        }
        Err(NetError::Failed(failure)) if failure.code() == Code::BadRequest => {
            Answer::Failed(format!("that host has no cluster secret, or refuses this host ({})", failure.message))
        }
        Err(error) => Answer::Failed(error.to_string()),
    }
}

async fn create(config: &HostConfig, formation: &Formation) -> Result<(), SystemError> {
    let marker = config.data.join(CREATING);
    durable::replace(&marker, b"", 0o600).map_err(io_at(&marker))?;
    let keys = match formation.root_key.clone() {
        Some((access_key, secret_key)) => Keys { access_key, secret_key },
        None => {
            let file = config.data.join(credentials::FILE);
            tracing::info!("the root access key is in {}", file.display());
            credentials::load_or_make(&config.data).map_err(io_at(file))?.0
        }
    };
    let operator = config.data.join(OPERATOR_DIR);
    let cluster = found::create(config, &operator, &keys).await?;
    let recovery_key = operator.join(credentials::RECOVERY_FILE);
    tracing::info!(
        cluster,
        "created the cluster: back up the recovery key {} to another machine",
        recovery_key.display()
    );
    Ok(())
}

/// Gives a metadata member an operator identity, and creates the first pool. Then it waits until it is dropped.
///
/// # Errors
/// If the identity cannot be written.
pub async fn complete(
    config: Arc<HostConfig>,
    member: MetaHandle,
    remote: RemoteMeta,
    cluster: String,
) -> Result<(), SystemError> {
    let operator = config.data.join(OPERATOR_DIR);
    while !HostIdentity::exists(&operator) {
        match member.glance(&AuthorityNow {}) {
            Ok(Some(authority)) => found::issue_operator(&authority, &config, &operator)?,
            Ok(None) | Err(_) => sleep(RETRY).await,
        }
    }
    // A rotation of the keys revokes the secrets that are registered.
    while let Some(formation) = &config.formation {
        match register_cluster_secret(&Meta::Remote(remote.clone()), &formation.key).await {
            Ok(true) => {
                tracing::warn!("{}", admission::REVOKED_SECRET);
                break;
            }
            Ok(false) => break,
            Err(_) => sleep(RETRY).await,
        }
    }
    let mut logged = String::new();
    while let Err(why) = create_pool(&config, &member, &remote, &cluster).await {
        let text = why.to_string();
        if member.leads() && text != logged {
            let is_restored = member.local_topology().is_ok_and(|topology| topology.pool.is_some());
            let step = if is_restored { "place the restored pools" } else { "create the first pool" };
            tracing::info!("waiting to {step}: {text}");
            logged = text;
        }
        sleep(RETRY).await;
    }
    pending().await
}

/// Succeeds when there is a pool. Once the initial hosts have reported their devices, the leader creates it, or changes
/// restored pools that do not fit them.
async fn create_pool(
    config: &HostConfig,
    member: &MetaHandle,
    remote: &RemoteMeta,
    name: &str,
) -> Result<(), SystemError> {
    // Read before the topology: a host reports its devices only after it has registered all of them.
    let heartbeats = remote.health().await?;
    let cluster = Cluster::look(remote.clone(), name.to_owned()).await?;
    let is_restored = !recover::pools::unplaced(&cluster.topology).is_empty();
    let Some(formation) =
        config.formation.as_ref().filter(|_| cluster.topology.pool.is_none() || is_restored)
    else {
        return Ok(());
    };
    let hosts: Vec<_> = cluster.topology.hosts.iter().filter(|(_, host)| !host.revoked).collect();
    if hosts.len() < formation.initial_hosts || !member.leads() {
        return refuse(format!("{} of {} hosts have joined", hosts.len(), formation.initial_hosts));
    }
    // Without a pool nothing is stored, so no write is acknowledged while the metadata has too few copies.
    let learner = cluster.topology.members().find(|(id, _)| !heartbeats.voters.contains(&id.0));
    if let Some((_, host)) = learner.filter(|_| heartbeats.voters.len() < VOTERS_MAX) {
        return refuse(format!("{} is not a metadata voter yet", host.name));
    }
    let is_reported = |id: u32| {
        heartbeats.devices.iter().any(|device| device.beat.as_ref().is_some_and(|beat| beat.device == id))
    };
    for (id, host) in hosts.into_iter().filter(|(_, host)| host.roles.has(Role::Storage)) {
        if !cluster
            .topology
            .devices
            .iter()
            .any(|(number, device)| device.host == *id && is_reported(number.0))
        {
            return refuse(format!("{} has not reported a device yet", host.name));
        }
    }
    if is_restored {
        return recover::pools::fit(&Meta::Remote(remote.clone()), formation.profile, &[]).await;
    }
    let wanted = NewPool { profile: formation.profile, domain: None, groups: None, class: None, on: None };
    let message = cluster.create_pool(&wanted).await?;
    message.lines().filter(|line| !line.is_empty()).for_each(|line| tracing::info!("{}", in_one_line(line)));
    Ok(())
}
