//! What a metadata member answers to others: requests and questions, raft, joining, heartbeats.

use crate::{
    Beats, MetaError, MetaHandle, PartitionMembers, Peers, START, Trust, audit_log,
    callers::check_on_member,
    clocks::wall_ms,
    partitions::wire,
    permissions::{may_know, permitted},
};
use arc_swap::{ArcSwap, ArcSwapOption};
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_core::{
    buffer::BufferPool,
    ids::{HostId, PartitionId},
    roles::{Role, Roles},
};
use holdfast_meta_raft_machine::{
    ask::{Ask, AuthorityNow, CompareMarks, HostOf, IsToken, Topology, TopologyNow},
    cluster_version::TRUSTED_TIME,
    command::{self, Command, Outcome, Rejection, Request},
    records::{AuditClass, Authority, Host},
};
use holdfast_meta_raft_pump::MemberId;
use holdfast_net::{Answer, Caller, Handler, Remote, Target, Tls, at_once, authority};
use holdfast_proto::{
    self as proto, Done, Failure, HealthNow, HistoryConflict, Joined, Message, Renewed, call::Method,
    failure::Code, reply,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// How long another member may take over a page of a snapshot.
const PAGE_PATIENCE: Duration = Duration::from_secs(30);

/// Bytes of a host's name and address, at most.
pub(crate) const NAME_MAX: usize = 64;
pub(crate) const ADDRESS_MAX: usize = 255;

/// The other members, as their addresses are known.
pub struct NetPeers {
    tls: Tls,
    pool: BufferPool,
    members: Arc<ArcSwap<BTreeMap<HostId, Remote>>>,
    partition: PartitionId,
}

impl NetPeers {
    pub fn new(tls: Tls, pool: BufferPool) -> Self {
        Self { tls, pool, members: Arc::default(), partition: PartitionId::ROOT }
    }

    /// The peers of another partition's member. They share the root's addresses and connections.
    #[must_use]
    pub fn of_partition(&self, partition: PartitionId) -> Self {
        Self { tls: self.tls.clone(), pool: self.pool.clone(), members: self.members.clone(), partition }
    }

    /// Speaks with the members of a topology from now on: where they were last `heard` to be, if they were.
    pub fn set_from(&self, topology: &Topology, members: &[u64], heard: impl Fn(HostId) -> Option<String>) {
        let meant = |(id, host): &&(HostId, Host)| {
            // A member that has lost its role still counts for the majority that removes it.
            members.contains(&id.0) || (host.roles.has(Role::Meta) && !host.revoked)
        };
        let members = topology.hosts.iter().filter(meant);
        let address = |(id, host): &(HostId, Host)| (*id, heard(*id).unwrap_or_else(|| host.address.clone()));
        self.set(&members.map(address).collect());
    }

    /// Where the members are called.
    pub fn addresses(&self) -> BTreeMap<HostId, String> {
        self.members.load().iter().map(|(id, remote)| (*id, remote.address().to_owned())).collect()
    }

    fn set(&self, addresses: &BTreeMap<HostId, String>) {
        let known = self.members.load();
        let same = addresses.len() == known.len()
            && addresses
                .iter()
                .all(|(id, address)| known.get(id).is_some_and(|one| one.address() == address));
        if same {
            return;
        }
        let remote = |(id, address): (&HostId, &String)| {
            let remote = known.get(id).filter(|remote| remote.address() == address).cloned();
            let remote = remote.unwrap_or_else(|| {
                Remote::new(self.tls.clone(), Target::Host(*id), address.clone(), self.pool.clone())
            });
            (*id, remote)
        };
        self.members.store(Arc::new(addresses.iter().map(remote).collect()));
    }
}

impl Peers for NetPeers {
    fn tell(&self, to: MemberId, message: Vec<u8>) {
        if let Some(remote) = self.members.load().get(&HostId(to.0)) {
            remote.tell(
                wire::wrap(self.partition, Method::Raft(proto::Raft { start: *START })),
                message.into(),
            );
        }
    }

    fn page(
        &self,
        from: MemberId,
        snapshot: u64,
        after: Vec<u8>,
    ) -> BoxFuture<'static, Result<Vec<u8>, String>> {
        let remote = self.members.load().get(&HostId(from.0)).cloned();
        let method =
            wire::wrap(self.partition, Method::SnapshotPage(proto::SnapshotPage { snapshot, after }));
        Box::pin(async move {
            let remote = remote.ok_or_else(|| "the member's address is not known yet".to_owned())?;

            let answer = remote.call(method, Bytes::new(), PAGE_PATIENCE).await;
            answer.map(|(_, page)| page.to_vec()).map_err(|error| error.to_string())
        })
    }
}

/// A member's side of the network. Raft's thread is known once it runs.
#[derive(Clone, Default)]
pub struct MetaService {
    members: PartitionMembers,
    beats: Beats,
    trust: Arc<Trust>,
    conflict: Arc<ArcSwapOption<HistoryConflict>>,
}

impl MetaService {
    pub fn new() -> Self {
        Self::default()
    }

    /// Serves from now on.
    pub fn open(&self, handle: MetaHandle) {
        self.members.set(PartitionId::ROOT, Some(handle));
    }

    /// The members that calls are passed to.
    pub fn members(&self) -> &PartitionMembers {
        &self.members
    }

    pub fn beats(&self) -> &Beats {
        &self.beats
    }

    pub fn trust(&self) -> &Trust {
        &self.trust
    }

    /// Sets what health calls say about why no leader is elected.
    pub fn set_conflict(&self, conflict: Option<HistoryConflict>) {
        self.conflict.store(conflict.map(Arc::new));
    }

    /// Passes a Raft message on, once the sender is known to share the member's history. Until then it is lost.
    fn receive(
        &self,
        member: &MetaHandle,
        (host, start): (HostId, u64),
        message: &[u8],
    ) -> Result<(), MetaError> {
        // A member without a history has nothing to lose, and the sender may run an older release.
        if self.trust.admits(member.partition(), host, start)
            || member.glance(&CompareMarks { marks: Vec::new() })?.head.is_none()
        {
            return member.receive(message.to_vec());
        }
        self.trust.request(host);
        Ok(())
    }

    /// The health report without hosts and devices.
    fn group_health(&self, handle: &MetaHandle) -> HealthNow {
        let status = handle.status();
        HealthNow {
            leader: status.leader.map_or(0, |leader| leader.0),
            term: status.term,
            voters: [status.voters, status.leaving].concat(),
            learners: status.learners,
            applied: status.applied,
            hosts: Vec::new(),
            devices: Vec::new(),
            archived_until_ms: handle.known_archived_until(),
            leads: status.leads,
            rates: Some(self.beats.rates()),
            exceptions: None,
            conflict: self.conflict.load().as_deref().cloned(),
        }
    }

    /// Returns the caller with the roles that it still has, for a request that another service of this member answers.
    ///
    /// # Errors
    /// As [`check_caller`](crate::check_caller), and while the member is starting.
    pub fn check(&self, from: Caller) -> Result<Caller, Failure> {
        let root = self.members.get(PartitionId::ROOT).ok_or_else(starting)?;
        check_on_member(&root, from)
    }
}

pub(crate) fn failure(error: MetaError) -> Failure {
    let code = match &error {
        MetaError::NotLeader(leader) => {
            let given = leader.map_or(0, |leader| leader.0);
            return Failure { given, ..Failure::new(Code::NotLeader, error.to_string()) };
        }
        MetaError::Busy => Code::Busy,
        MetaError::Stopped => Code::Stopping,
        MetaError::LostLeadership | MetaError::Snapshot(_) | MetaError::Unreachable(_) => Code::NotLeader,
        MetaError::Refused(_) => Code::Denied,
        MetaError::Store(_)
        | MetaError::Log(_)
        | MetaError::Pump(_)
        | MetaError::Io { .. }
        | MetaError::Version(_) => Code::Internal,
    };
    Failure::new(code, error.to_string())
}

fn starting() -> Failure {
    Failure::new(Code::Stopping, "the metadata member is starting")
}

fn denied(what: &str) -> Failure {
    Failure::new(Code::Denied, format!("this request is only accepted from {what}"))
}

fn done(payload: Vec<u8>) -> Answer {
    Ok((reply::Result::Done(Done {}), payload.into()))
}

impl Handler for MetaService {
    fn call(&self, from: Caller, method: Method, payload: Bytes) -> BoxFuture<'static, Answer> {
        let Some((partition, method)) = wire::unwrap(method) else {
            return at_once(Err(Failure::new(Code::Unimplemented, "this host does not know the request")));
        };
        let raft = matches!(method, Method::Raft(_) | Method::SnapshotPage(_));
        // A partition's new member has no state until its first snapshot arrives.
        let member = self
            .members
            .get(partition)
            .filter(|member| raft || partition.is_root() || member.cluster_version() > 0);
        let Some(handle) = member.map(Arc::unwrap_or_clone) else {
            return at_once(Err(starting()));
        };
        // A member that was revoked takes part until the group has agreed to go on without it.
        let member = raft && from.host().is_some_and(|host| handle.is_member(host));
        if raft && !member && !may_become_member(&handle, from) {
            return at_once(Err(denied("metadata members")));
        }
        let known = if member { Ok(from) } else { check_on_member(handle.root(), from) };
        let from = match known {
            Ok(from) => from,
            Err(refused) => return at_once(Err(refused)),
        };
        match method {
            Method::Submit(_) => submit(&handle, from, &payload),
            Method::Ask(call) => Box::pin(ask(handle, from, call, payload)),
            Method::Raft(sender) => {
                let result = match from.host().filter(|_| from.has(Role::Meta)) {
                    Some(host) => self.receive(&handle, (host, sender.start), &payload).map_err(failure),
                    None => Err(denied("metadata members")),
                };
                at_once(result.map(|()| (reply::Result::Done(Done {}), Bytes::new())))
            }
            Method::SnapshotPage(wanted) => Box::pin(async move {
                if !from.has(Role::Meta) {
                    return Err(denied("metadata members"));
                }
                match handle.snapshot_page(wanted.snapshot, &wanted.after).map_err(failure)? {
                    Some(page) => done(page),
                    None => Err(Failure::new(Code::NotFound, "the snapshot is no longer available")),
                }
            }),
            Method::Join(wanted) => Box::pin(join(handle, wanted)),
            Method::Renew(wanted) => Box::pin(renew(handle, from, wanted)),
            Method::Beat(mut beat) => {
                if let Some(host) = from.host().filter(|_| beat.address.len() <= ADDRESS_MAX) {
                    self.members
                        .all()
                        .iter()
                        .for_each(|member| member.note_room(host, beat.meta_room.into()));
                    handle.clocks().note(host, beat.now_ms);
                    // A host of release 0.2.0 does not report a stall, so the leader adds what it sees.
                    if beat.version < TRUSTED_TIME && handle.status().silent.contains(&host.0) {
                        let members = beat.facts.iter_mut().flat_map(|facts| &mut facts.partitions);
                        members.for_each(|member| member.behind = true);
                    }
                    self.beats.heard(host, beat);
                }
                at_once(done(Vec::new()))
            }
            Method::Health(proto::Health { exceptions_only: true, .. }) => {
                let exceptions = handle.local_topology().map(|topology| self.beats.exceptions(&topology));
                let health =
                    exceptions.map(|found| HealthNow { exceptions: Some(found), ..HealthNow::default() });
                at_once(health.map(|health| (reply::Result::Health(health), Bytes::new())).map_err(failure))
            }
            Method::Health(proto::Health { since: Some(since), .. }) => {
                let delta = Bytes::from(self.beats.delta(since).encode_to_vec());
                at_once(Ok((reply::Result::Health(self.group_health(&handle)), delta)))
            }
            Method::Health(_) => {
                let (hosts, devices) = self.beats.report();
                let answer =
                    reply::Result::Health(HealthNow { hosts, devices, ..self.group_health(&handle) });
                at_once(Ok((answer, Bytes::new())))
            }
            Method::TransferLeader(wanted) => Box::pin(async move {
                // Members serve the admin API.
                if !from.has(Role::Operator) && !from.has(Role::Meta) {
                    return Err(denied("operators"));
                }
                if !handle.leads() {
                    return Err(failure(MetaError::NotLeader(handle.status().leader)));
                }
                if handle.readings().is_wrong(HostId(wanted.host)) {
                    let text = "that host's clock disagrees with the other hosts: correct it first";
                    return Err(Failure::new(Code::BadRequest, text));
                }
                handle.transfer_leader(MemberId(wanted.host)).map_err(failure)?;
                done(Vec::new())
            }),
            Method::PutShard(_)
            | Method::ReadShard(_)
            | Method::PreloadShards(_)
            | Method::DeleteShards(_)
            | Method::ListDevices(_)
            | Method::ListShards(_)
            | Method::WriteRoot(_)
            | Method::WritePartitionRoot(_)
            | Method::Partition(_)
            | Method::AddDisk(_)
            | Method::AcknowledgeReadErrors(_)
            | Method::Admin(_)
            | Method::Inspect(_)
            | Method::CompareHistory(_)
            | Method::Setting(_)
            | Method::ReplaceIdentity(_)
            | Method::ReadRoot(_) => {
                let nothing =
                    Failure::new(Code::Unimplemented, "this request needs a host with the role storage");
                at_once(Err(nothing))
            }
        }
    }
}

/// Whether a host that is no member yet keeps the metadata, as far as this member knows: what its certificate says may be
/// over.
fn may_become_member(handle: &MetaHandle, from: Caller) -> bool {
    let Some(host) = from.host() else { return false };
    let record = handle.glance(&HostOf { id: host }).ok().flatten();
    record.is_none_or(|record| record.roles.has(Role::Meta) && !record.revoked)
}

fn submit(handle: &MetaHandle, from: Caller, payload: &[u8]) -> BoxFuture<'static, Answer> {
    let requests = command::decode_requests(payload);
    let mut requests = match requests {
        Ok(requests) => requests,
        Err(error) => {
            let failure = Failure::new(Code::BadRequest, error.to_string());
            return at_once(Err(failure));
        }
    };
    if let Some(request) = requests.iter().find(|request| !permitted(&request.command, from)) {
        // Only the name of the variant: its fields can be secret.
        let command = format!("{:?}", request.command);
        let kind: String = command.chars().take_while(char::is_ascii_alphanumeric).collect();
        let text = format!("the caller's roles do not allow the command {kind}");
        return at_once(Err(Failure::new(Code::Denied, text)));
    }
    let unstored = match from.has(Role::Operator) {
        true => audit_log::attribute_to_operator(&mut requests, handle.cluster_version()),
        false => Vec::new(),
    };
    // Queued before this returns, so that calls of one connection keep their order.
    let submitted = handle.submit(requests);
    Box::pin(async move {
        let outcomes = submitted.await.map_err(failure)?;
        audit_log::log_unstored(unstored, &outcomes);
        done(command::encode_outcomes(outcomes))
    })
}

async fn ask(handle: MetaHandle, from: Caller, call: proto::Ask, payload: Bytes) -> Answer {
    let ask = Ask::from_bytes(&payload).map_err(|error| Failure::new(Code::BadRequest, error.to_string()))?;
    if !may_know(&ask, from) {
        return Err(denied("hosts with another role"));
    }
    // It may have been reverted to the time before the others joined, and then answers without asking them.
    if call.is_nearby && handle.leads_alone() {
        return Err(Failure::new(Code::Busy, "this member knows no other voter"));
    }
    // A member that is cut off may have missed the caller's revocation, so it tells nothing else without a quorum.
    let is_hint = call.is_hint && matches!(ask, Ask::Deduplicates(_));
    let answer = if is_hint { handle.glance_any(&ask) } else { handle.ask_any(&ask).await };
    done(answer.map_err(failure)?)
}

async fn authority_of(handle: &MetaHandle) -> Result<Authority, Failure> {
    let authority = handle.ask(AuthorityNow {}).await.map_err(failure)?;
    authority.ok_or_else(|| Failure::new(Code::Internal, "the metadata has no cluster certificate authority"))
}

/// Lets a host in that knows a token's secret.
async fn join(handle: MetaHandle, wanted: proto::Join) -> Answer {
    let bad = |text: String| Failure::new(Code::BadRequest, text);
    if !handle.leads() {
        // Its address goes along: who joins knows no other member yet.
        let topology = handle.glance(&TopologyNow {}).map_err(failure)?;
        let leader = handle.status().leader.and_then(|leader| topology.host(HostId(leader.0)));
        let text = leader.map(|host| host.address.clone()).unwrap_or_default();
        return Err(Failure::new(Code::NotLeader, text));
    }
    let mut secret = [0; 32];
    hex::decode_to_slice(&wanted.secret, &mut secret)
        .map_err(|_| bad("the token is malformed".to_owned()))?;
    let place = wanted.place.parse().map_err(|error| bad(format!("{error}")))?;
    let roles = Roles::from_bits(wanted.roles);
    if wanted.name.is_empty() || wanted.name.len() > NAME_MAX || wanted.address.len() > ADDRESS_MAX {
        return Err(bad("the host's name or address is too long".to_owned()));
    }
    // Asked before anything is proposed: strangers cost no entry of the log.
    let hash = *blake3::hash(&secret).as_bytes();
    if !handle.ask(IsToken { hash }).await.map_err(failure)? {
        return Err(Failure::new(Code::Denied, Rejection::BadToken.to_string()));
    }
    let authority = authority_of(&handle).await?;
    let host = Host { name: wanted.name, roles, address: wanted.address, place, revoked: false };
    let request = *blake3::hash(&wanted.request).as_bytes();
    let admit = Command::LetHostIn { token: hash, request, host: host.clone() };
    let source = holdfast_net::caller_address()
        .map_or_else(|| host.address.clone(), |address| address.ip().to_canonical().to_string());
    let action = audit_log::Action::new(AuditClass::Admin, "join-token", source, "node.join")
        .with("host", &host.name)
        .with("address", &host.address)
        .with("role", roles);
    // A host that repeats its request makes no second entry.
    let id = request.first_chunk::<8>().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    let admit = action.wrap(id, admit, handle.cluster_version());
    // No words: who joins takes them for the leader's address.
    let nobody = |error| Failure { message: String::new(), ..failure(error) };
    let mut outcome = handle.request(Request::idempotent(admit)).await.map_err(nobody)?;
    if matches!(outcome, Outcome::Rejected(Rejection::NeedsClusterVersion(_))) {
        // Members of the version before take part.
        let admit = Command::AdmitHost { token: hash, host };
        outcome = handle.request(Request::idempotent(admit)).await.map_err(nobody)?;
    }
    let outcome =
        outcome.accepted().map_err(|rejection| Failure::new(Code::Denied, rejection.to_string()))?;
    let Outcome::Host(host) = outcome else {
        return Err(Failure::new(Code::Internal, "the host was admitted without a host ID"));
    };
    let certificate = certify(&handle, &authority, &wanted.request, host, roles).map_err(bad)?;
    tracing::info!(%host, %roles, "host joined");
    let joined =
        Joined { host: host.0, certificate, authority: authority.certificate, cluster: authority.cluster };
    Ok((reply::Result::Joined(joined), Bytes::new()))
}

fn certify(
    handle: &MetaHandle,
    authority: &Authority,
    request: &[u8],
    host: HostId,
    roles: Roles,
) -> Result<Vec<u8>, String> {
    let signer = authority::Signed { certificate: authority.certificate.clone(), key: authority.key.clone() };
    // The life counts from the trusted time if this host's clock is behind.
    let behind_ms = handle.time().map_err(|error| error.to_string())?.latest_ms.saturating_sub(wall_ms());
    authority::sign(&signer, request, host, roles, authority::HOST_LIFE + Duration::from_millis(behind_ms))
        .map_err(|error| error.to_string())
}

/// Gives a host a new certificate, in the roles that it has.
async fn renew(handle: MetaHandle, from: Caller, wanted: proto::Renew) -> Answer {
    let Caller::Host { host, roles } = from else { return Err(denied("hosts")) };
    let authority = authority_of(&handle).await?;
    // The roles that it has now, which may be others than its certificate says.
    let record = handle.ask(HostOf { id: host }).await.map_err(failure)?;
    let roles = record.map_or(roles, |record| record.roles);
    let certificate = certify(&handle, &authority, &wanted.request, host, roles);
    let certificate = certificate.map_err(|text| Failure::new(Code::BadRequest, text))?;
    Ok((reply::Result::Renewed(Renewed { certificate }), Bytes::new()))
}
