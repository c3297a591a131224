//! Answers hosts that ask to join with the cluster secret.

use super::proof;
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_core::roles::{Role, Roles};
use holdfast_gateway_identity::revocation::compromise::register_cluster_secret;
use holdfast_meta_raft_machine::{
    ask::{IsToken, TopologyNow},
    command::{Command, Request},
    records::AuditClass,
};
use holdfast_meta_raft_server::{Meta, MetaError, MetaHandle, MetaService, RemoteMeta, audit_log::Action};
use holdfast_net::{Answer, Caller, Handler, at_once};
use holdfast_proto::{Done, Failure, Join, call::Method, failure::Code, reply};

const TOKEN_TTL_MS: u64 = 24 * 60 * 60 * 1000;

pub const REVOKED_SECRET: &str = "the cluster secret was revoked when the keys were replaced, so no host can join with it: set a \
                                  new one on every host, and restart the metadata members one at a time";

fn denied(text: impl Into<String>) -> Failure {
    Failure::new(Code::Denied, text.into())
}

fn verify(key: &[u8; 32], request: &Join) -> Result<(), Failure> {
    if proof::is_signed(key, request) {
        Ok(())
    } else {
        Err(denied("the hosts have different cluster secrets"))
    }
}

fn payload(proof: blake3::Hash) -> Bytes {
    Bytes::copy_from_slice(proof.as_bytes())
}

/// The cluster port of a host that has not joined yet.
pub struct NewHost {
    pub key: [u8; 32],
    pub address: String,
    pub first_member: String,
    /// Why no new cluster may be created.
    pub objection: Option<String>,
}

impl NewHost {
    fn answer(&self, method: &Method) -> Answer {
        let Method::Join(request) = method else { return Err(denied("this host belongs to no cluster yet")) };
        verify(&self.key, request)?;
        match &self.objection {
            Some(objection) => Err(denied(objection)),
            None => Ok((
                reply::Result::Done(Done {}),
                payload(proof::of_new_host(&self.key, request, &self.address, &self.first_member)),
            )),
        }
    }
}

impl Handler for NewHost {
    fn call(&self, _: Caller, method: Method, _: Bytes) -> BoxFuture<'static, Answer> {
        at_once(self.answer(&method))
    }
}

/// A metadata member's side. It turns a proof of the secret into a join token, and passes the request on.
#[derive(Clone)]
pub struct Admission {
    pub key: [u8; 32],
    pub member: MetaHandle,
    pub remote: RemoteMeta,
    pub service: MetaService,
}

impl Admission {
    /// `None` if the call is no request to join with the cluster secret.
    pub fn answer(&self, method: &Method) -> Option<BoxFuture<'static, Answer>> {
        let Method::Join(request) = method else { return None };
        proof::claims_secret(request)
            .then(|| Box::pin(self.clone().admit(request.clone())) as BoxFuture<'_, _>)
    }

    async fn admit(self, request: Join) -> Answer {
        verify(&self.key, &request)?;
        let token = proof::token(&self.key, &request);
        // Another member only names the leader.
        if self.member.leads() {
            self.make_token(&request, *blake3::hash(&token).as_bytes()).await?;
        }
        let with_token = Method::Join(Join { secret: hex::encode(token), ..request.clone() });
        let (result, _) = self.service.call(Caller::Stranger, with_token, Bytes::new()).await?;
        let reply::Result::Joined(joined) = &result else { return Err(denied("this host was not admitted")) };
        let proof = proof::of_admission(&self.key, &request, joined);
        Ok((result, payload(proof)))
    }

    async fn make_token(&self, request: &Join, hash: [u8; 32]) -> Result<(), Failure> {
        let failed = |error: MetaError| Failure::new(Code::Internal, error.to_string());
        let is_revoked = register_cluster_secret(&Meta::Remote(self.remote.clone()), &self.key).await;
        if is_revoked.map_err(|error| Failure::new(Code::Internal, error.to_string()))? {
            return Err(denied(REVOKED_SECRET));
        }
        let meta = Meta::Local(self.member.clone());
        if meta.ask(IsToken { hash }).await.map_err(failed)? {
            return Ok(());
        }
        let name = &request.name;
        let topology = meta.ask(TopologyNow {}).await.map_err(failed)?;
        if topology.hosts.iter().any(|(_, host)| host.name == *name && !host.revoked) {
            return Err(denied(format!(
                "the cluster has a host named {name}. If this is that host with a new data directory, run \"holdfast node \
                 rejoin {name}\" on another member. Otherwise set another `name`"
            )));
        }
        holdfast_server_health::limits::check_new_host(&topology).map_err(denied)?;
        let roles = Roles::from_bits(request.roles).without(Role::Operator);
        let action =
            Action::new(AuditClass::Admin, "cluster-secret", &request.address, "cluster.token.create");
        let make =
            meta.request(Request::idempotent(Command::MakeToken { hash, roles, ttl_ms: TOKEN_TTL_MS }));
        let outcome =
            meta.audited(action.with("host", name).with("role", roles), make, ToString::to_string).await;
        outcome.flatten().map(drop).map_err(failed)
    }
}
