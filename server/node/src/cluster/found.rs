//! Making a cluster, and joining one.

use crate::system::{SystemError, io_at, lock, refuse};
use holdfast_boxed::boxed;
use holdfast_core::{
    buffer::BufferPool,
    ids::HostId,
    roles::{Role, Roles},
};
use holdfast_kv::durable;
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    command::{Command, Outcome, Rejection, Request},
    records::{AccessKey, Authority},
};
use holdfast_meta_raft_server::{MemberId, MetaConfig, MetaMetrics, MetaNode, NoPeers};
use holdfast_net::{NetError, Remote, Secret, Target, authority, join_client, transport};
use holdfast_proto::{Join, Joined, call::Method, failure::Code, reply};
use holdfast_server_config::{
    credentials::{self, Keys},
    host::HostConfig,
    host_identity::{HostIdentity, Parts},
    identity::{Identity, OPERATOR_DIR, check_not_restoring, has_metadata},
};
use holdfast_storage_node_server::Device;
use prometheus::Registry;
use std::{path::Path, sync::Arc, time::Duration};

/// How long an operator's certificate is valid: nobody renews it, so as long as a cluster may live.
const OPERATOR_LIFE: Duration = Duration::from_secs(30 * 365 * 24 * 60 * 60);

/// The authority's certificate, for who speaks HTTPS with the cluster.
const AUTHORITY_FILE: &str = "ca.pem";

/// An operator is no host.
const OPERATOR: HostId = HostId(0);

/// How long a member may take over letting a host in.
const JOIN_PATIENCE: Duration = Duration::from_secs(20);

/// A new certificate authority for `cluster`.
pub fn make_authority(cluster: &str) -> Result<Authority, SystemError> {
    let authority::Signed { certificate, key } = authority::make(cluster)?;
    Ok(Authority { cluster: cluster.to_owned(), certificate, key })
}

/// A new key, and its certificate from `signer`.
pub(crate) fn certify(
    signer: &Authority,
    host: HostId,
    roles: Roles,
) -> Result<authority::Signed, SystemError> {
    let life = if host == OPERATOR { OPERATOR_LIFE } else { authority::HOST_LIFE };
    let signed = authority::Signed { certificate: signer.certificate.clone(), key: signer.key.clone() };
    let (key, request) = authority::request()?;
    Ok(authority::Signed { certificate: authority::sign(&signed, &request, host, roles, life)?, key })
}

fn issue(
    signer: &Authority,
    host: HostId,
    roles: Roles,
    transport: &str,
    members: Vec<String>,
) -> Result<HostIdentity, SystemError> {
    let authority::Signed { certificate, key } = certify(signer, host, roles)?;
    Ok(HostIdentity::new(Parts {
        cluster: signer.cluster.clone(),
        host,
        roles,
        transport: transport.to_owned(),
        members,
        authority: signer.certificate.clone(),
        certificate,
        key,
    }))
}

/// A new identity for the host of `config`.
pub fn issue_host(signer: &Authority, config: &HostConfig, id: HostId) -> Result<HostIdentity, SystemError> {
    issue(signer, id, config.roles, &config.transport, vec![config.advertise.clone()])
}

pub(crate) fn new_operator(
    signer: &Authority,
    transport: &str,
    members: Vec<String>,
) -> Result<HostIdentity, SystemError> {
    issue(signer, OPERATOR, Roles::NONE.with(Role::Operator), transport, members)
}

pub(crate) fn save_operator(identity: &HostIdentity, dir: &Path) -> Result<(), SystemError> {
    let pem = authority::to_pem(&identity.authority()?);
    durable::create_dir(dir).map_err(io_at(dir))?;
    durable::replace(&dir.join(AUTHORITY_FILE), pem.as_bytes(), 0o644).map_err(io_at(dir))?;
    Ok(identity.write(dir)?)
}

/// Writes a new operator identity into `dir`. It reaches the cluster through the host of `config`.
pub fn issue_operator(signer: &Authority, config: &HostConfig, dir: &Path) -> Result<(), SystemError> {
    save_operator(&new_operator(signer, &config.transport, vec![config.advertise.clone()])?, dir)
}

/// Tells the operator identity in the data directory, if there is one, where this host listens now.
pub fn update_local_operator(config: &HostConfig) {
    let dir = config.data.join(OPERATOR_DIR);
    let Ok(Some(mut operator)) = HostIdentity::read(&dir) else { return };
    if !operator.members.contains(&config.advertise) {
        // A single address is this host's previous one.
        if operator.members.len() == 1 {
            operator.members.clear();
        }
        operator.members.insert(0, config.advertise.clone());
        if let Err(error) = operator.write(&dir) {
            tracing::warn!(%error, "cannot save this host's address in the operator identity: operator commands may not find it");
        }
    }
}

/// Refuses a data directory that another cluster has used.
pub(super) fn check_unused(config: &HostConfig) -> Result<(), SystemError> {
    check_not_restoring(&config.data)?;
    let data = config.data.display();
    if Identity::exists(&config.data) {
        return refuse(format!(
            "{data} belongs to a single host, which is a cluster already. Start it once with its old options. Other \
             hosts can then join it: see docs/operations/single-host.md. Nothing was changed"
        ));
    }
    if has_metadata(&config.data) {
        return refuse(format!(
            "{data} holds the metadata of another cluster. Choose an empty data directory. Nothing was changed"
        ));
    }
    Ok(())
}

fn lost_metadata(config: &HostConfig, identity: &HostIdentity) -> bool {
    config.roles.has(Role::Meta) && identity.started && !has_metadata(&config.data)
}

/// Whether the host runs a metadata member. One that lost its metadata must not vote, because it has forgotten its
/// promises. Its other roles still serve the cluster, or a recovery.
///
/// # Errors
/// If the metadata is lost and the host is of no use without it.
pub fn check_metadata(config: &HostConfig, identity: &HostIdentity) -> Result<bool, SystemError> {
    if !lost_metadata(config, identity) {
        return Ok(config.roles.has(Role::Meta));
    }
    let text = format!(
        "this member's metadata is missing from {}, so it does not vote. Mount its disk, or stop this \
         host, run \"holdfast node rejoin {}\" and start it with the printed options. If no member is \
         left, see \"holdfast recover\"",
        config.data.display(),
        config.name
    );
    let has_peers = identity.members.iter().chain(&config.members).any(|member| *member != config.advertise);
    if !has_peers || config.roles.without(Role::Meta) == Roles::NONE {
        return refuse(text);
    }
    tracing::error!("{text}");
    Ok(false)
}

/// Makes a cluster whose first host is configured by `config`; its operator's identity is kept in `operator`.
///
/// # Errors
/// Where the host has an identity already, or its files cannot be written.
#[boxed(?Send)]
pub async fn init(config: &HostConfig, operator: &Path) -> Result<(), SystemError> {
    let refuse = |text: &str| Err(SystemError::Cluster(text.to_owned()));
    if !config.roles.has(Role::Meta) {
        return refuse("the first host of a cluster must have the role meta: add it to `roles`");
    }
    let _lock = lock(&config.data)?;
    if HostIdentity::read(&config.data)?.is_some() && !Identity::exists(&config.data) {
        return refuse("this host already belongs to a cluster");
    }
    if HostIdentity::read(operator)?.is_some() {
        return refuse("an operator identity already exists: choose another directory with --operator");
    }
    check_unused(config)?;
    let formatted = config.devices.iter().find(|dir| Device::is_there(dir));
    if let Some(dir) = formatted {
        return refuse(&format!(
            "{} is a device of another cluster. Choose empty directories, or restore that cluster with \"holdfast recover\"",
            dir.display()
        ));
    }
    let keys = credentials::make();
    let cluster = create(config, operator, &keys).await?;
    println!("Created cluster {cluster} with {} as its first host.", config.name);
    println!("The operator identity is in {}. Keep it private.", operator.display());
    println!(
        "Back up the recovery key {} to another machine. Lost metadata cannot be recovered without it.",
        operator.join(credentials::RECOVERY_FILE).display()
    );
    println!("\nS3 root key (shown only once):");
    println!("  export AWS_ACCESS_KEY_ID={}", keys.access_key);
    println!("  export AWS_SECRET_ACCESS_KEY={}", keys.secret_key);
    println!("\nStart the host with: holdfast server --config FILE");
    Ok(())
}

/// Writes the metadata and the identities of a new cluster, and returns its ID. The caller holds the data directory's lock.
pub(super) async fn create(config: &HostConfig, operator: &Path, keys: &Keys) -> Result<String, SystemError> {
    let cluster = hex::encode(rand::random::<[u8; 16]>());
    let authority = make_authority(&cluster)?;
    let first = issue_host(&authority, config, HostId::LOCAL)?;
    let host = config.record();
    let key = AccessKey { access: keys.access_key.clone(), secret: keys.secret_key.clone() };
    durable::create_dir(operator).map_err(io_at(operator))?;
    let keyring =
        credentials::make_recovery(&operator.join(credentials::RECOVERY_FILE)).map_err(io_at(operator))?;
    let meta = MetaConfig::new(config.data.join("meta"), MemberId(HostId::LOCAL.0), true, rand::random());
    let node = MetaNode::start(&meta, Arc::new(NoPeers), MetaMetrics::new(&Registry::new())?)?;
    // By itself: what follows is known from then on.
    let raise = Command::RaiseClusterVersion { version: CLUSTER_VERSION };
    node.handle().submit(vec![Request::idempotent(raise)]).await?;
    let commands =
        [Command::FoundCluster { authority: authority.clone(), host, key }, Command::SetKeyring { keyring }];
    let outcomes = node.handle().submit(commands.map(Request::idempotent).to_vec()).await?;
    if let Some(Outcome::Rejected(rejection)) =
        outcomes.iter().find(|outcome| matches!(outcome, Outcome::Rejected(_)))
    {
        return refuse(format!(
            "the metadata in {} rejected the new cluster: {rejection}",
            config.data.display()
        ));
    }
    drop(node);
    // Written last: what has an identity is whole.
    issue_operator(&authority, config, operator)?;
    first.write(&config.data)?;
    Ok(cluster)
}

/// Lets this host join the cluster that `seed` belongs to.
///
/// # Errors
/// Where the token is refused, or nobody can be reached.
#[boxed(?Send)]
pub async fn join(config: &HostConfig, seed: &str, token: &str) -> Result<(), SystemError> {
    let Some(known) = HostIdentity::read(&config.data)? else {
        check_unused(config)?;
        let secret = token.parse()?;
        // All hosts may share one file with the role meta, which the token of a host outside `members` need not allow.
        let may_drop_meta = config.formation.is_some() && !config.members.contains(&config.advertise);
        return match join_as_new_host(config, seed, &secret).await {
            Err(error)
                if may_drop_meta && error.to_string().ends_with(&Rejection::RolesNotAllowed.to_string()) =>
            {
                join_as_new_host(
                    &HostConfig { roles: config.roles.without(Role::Meta), ..config.clone() },
                    seed,
                    &secret,
                )
                .await
            }
            joined => joined,
        };
    };
    let secret = token.parse::<Secret>().ok();
    let authority = known.authority()?;
    // After a rotation, the token of the first start names the former authority.
    if secret.as_ref().is_some_and(|secret| !secret.is_for(&authority) && !known.is_former_token(secret)) {
        return refuse(format!(
            "the token is for another cluster than the one that {} belongs to. Join with an empty data directory and \
             empty devices. If this host missed \"holdfast cluster rotate-keys\", empty only the data directory",
            config.data.display()
        ));
    }
    let was_member = known.roles.parse().is_ok_and(|roles: Roles| roles.has(Role::Meta));
    let becomes_member = config.roles.has(Role::Meta) && !was_member && !has_metadata(&config.data);
    match secret.filter(|_| lost_metadata(config, &known) || becomes_member) {
        // The token may be an old one that is still in the service's options.
        Some(secret) => {
            if let Err(error) = join_as_new_host(config, seed, &secret).await {
                tracing::warn!(%error, "could not join with the token: keeping this host's existing identity");
            }
        }
        None => tracing::info!(host = known.host, "this host has already joined: ignoring the token"),
    }
    Ok(())
}

async fn join_as_new_host(config: &HostConfig, seed: &str, secret: &Secret) -> Result<(), SystemError> {
    let transport = transport::named(&config.transport).map_err(SystemError::Cluster)?;
    let tls = join_client(secret)?.over(transport);
    let (key, request) = authority::request()?;
    let call = Join { secret: secret.secret.clone(), ..join_request(config, request) };
    let mut address = seed.to_owned();
    let pool = BufferPool::new(0);
    // The seed may name another member as the leader, and an election may be under way.
    for _ in 0..20 {
        let remote = Remote::new(tls.clone(), Target::Any(Role::Meta), address.clone(), pool.clone());
        let joined = remote.call(Method::Join(call.clone()), bytes::Bytes::new(), JOIN_PATIENCE).await;
        match joined {
            Ok((reply::Result::Joined(joined), _)) => {
                return save_joined(config, joined, key, vec![address, seed.to_owned()]);
            }
            Ok(_) => {
                return Err(SystemError::Cluster(format!(
                    "{address} sent an unexpected response to the join request"
                )));
            }
            Err(NetError::Failed(failure)) if failure.code() == Code::NotLeader => {
                if failure.message.is_empty() {
                    tokio::time::sleep(Duration::from_millis(500)).await;
                } else {
                    address = failure.message;
                }
            }
            Err(error) => {
                return Err(SystemError::Cluster(format!("cannot join the cluster: {error}")));
            }
        }
    }
    Err(SystemError::Cluster("the cluster has no leader: check \"holdfast status\" and try again".to_owned()))
}

/// The request to join, without its secret.
pub(super) fn join_request(config: &HostConfig, request: Vec<u8>) -> Join {
    Join {
        secret: String::new(),
        request,
        name: config.name.clone(),
        roles: config.roles.bits(),
        address: config.advertise.clone(),
        place: config.place.to_string(),
    }
}

/// Saves the identity of a host that was admitted.
pub(super) fn save_joined(
    config: &HostConfig,
    joined: Joined,
    key: Vec<u8>,
    members: Vec<String>,
) -> Result<(), SystemError> {
    let identity = HostIdentity::new(Parts {
        cluster: joined.cluster,
        host: HostId(joined.host),
        roles: config.roles,
        transport: config.transport.clone(),
        members,
        authority: joined.authority,
        certificate: joined.certificate,
        key,
    });
    // Without its database, what is left of an earlier member's state would only mislead the new one.
    let leftovers = config.data.join("meta");
    if leftovers.exists() && !has_metadata(&config.data) {
        let aside = config.data.join(format!("meta.lost-{}", joined.host));
        let empty = std::fs::read_dir(&leftovers).is_ok_and(|mut entries| entries.next().is_none());
        if !empty {
            std::fs::rename(&leftovers, aside).map_err(io_at(&leftovers))?;
        }
    }
    identity.write(&config.data)?;
    println!("joined as host {}", joined.host);
    Ok(())
}
