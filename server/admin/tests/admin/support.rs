//! The admin service on a metadata member in this process. Nothing listens, and the cluster has no hosts.

use axum::{
    Router,
    body::{Body, to_bytes},
};
use holdfast_core::{
    buffer::BufferPool,
    ids::HostId,
    roles::{Role, Roles},
};
use holdfast_meta_raft_machine::{CLUSTER_VERSION, command::Command};
use holdfast_meta_raft_server::{MemberId, Meta, MetaConfig, MetaMetrics, MetaNode, NoPeers, RemoteMeta};
use holdfast_net::authority;
use holdfast_server_admin::{
    Admin, AdminError, Code,
    audit::Origin,
    http::{self, SignedIn},
    submit,
};
use holdfast_server_config::host_identity::{HostIdentity, Parts};
use holdfast_server_health::Health;
use hyper::{Request, header};
use prometheus::Registry;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{net::SocketAddr, sync::Arc};
use tempfile::TempDir;
use tower::ServiceExt;

pub struct Service {
    pub admin: Admin,
    _member: MetaNode,
    _dir: TempDir,
}

/// How a request reaches the API.
#[derive(Clone, Copy)]
pub enum Caller<'a> {
    Socket,
    Token(&'a str),
    Console { user: &'a str, read_only: bool },
}

fn identity() -> HostIdentity {
    let (host, roles) = (HostId::LOCAL, Roles::NONE.with(Role::Meta));
    let signer = authority::make("test").expect("an authority");
    let (key, request) = authority::request().expect("a key");
    let certificate =
        authority::sign(&signer, &request, host, roles, authority::HOST_LIFE).expect("a certificate");
    HostIdentity::new(Parts {
        cluster: "test".to_owned(),
        host,
        roles,
        transport: "tcp".to_owned(),
        members: Vec::new(),
        authority: signer.certificate,
        certificate,
        key,
    })
}

impl Service {
    pub async fn start() -> Self {
        let dir = TempDir::new().expect("a directory");
        let config = MetaConfig::new(dir.path().join("meta"), MemberId(HostId::LOCAL.0), true, [1; 16]);
        let metrics = MetaMetrics::new(&Registry::new()).expect("metrics");
        let member = MetaNode::start(&config, Arc::new(NoPeers), metrics).expect("the member starts");
        let raise = Command::RaiseClusterVersion { version: CLUSTER_VERSION };
        submit(&Meta::Local(member.handle()), raise).await.expect("the version is raised");
        let identity = identity();
        let tls = identity.tls().expect("a valid identity");
        let meta = RemoteMeta::start(tls.clone(), &[], BufferPool::new(0)).with_member(Some(member.handle()));
        let admin = Admin::new(meta, &identity, tls).on_member(member.handle(), Arc::default());
        Self { admin, _member: member, _dir: dir }
    }

    /// The status and the body of the response to `route`, such as `GET /v1/users`.
    pub async fn call(&self, caller: Caller<'_>, route: &str, body: Value) -> (u16, Value) {
        let (method, path) = route.split_once(' ').expect("a method and a path");
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::CONTENT_TYPE, "application/json")
            .extension(SocketAddr::from(([127, 0, 0, 1], 1)));
        let remote = || http::router(self.admin.clone(), Arc::new(Health::default));
        let (router, request): (Router, _) = match caller {
            Caller::Socket => (http::local::router(self.admin.clone()), request.extension(origin("uid:0"))),
            Caller::Token(token) => {
                (remote(), request.header(header::AUTHORIZATION, format!("Bearer {token}")))
            }
            Caller::Console { user, read_only } => {
                (remote(), request.extension(SignedIn { user: user.to_owned(), read_only }))
            }
        };
        let Ok(response) =
            router.oneshot(request.body(Body::from(body.to_string())).expect("a request")).await;
        let status = response.status().as_u16();
        let body = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
        (status, serde_json::from_slice(&body).expect("every response is JSON"))
    }

    /// The audit log, oldest entry first.
    pub async fn audit_log(&self) -> Vec<Value> {
        let (_, page) = self.call(Caller::Socket, "GET /v1/audit", Value::Null).await;
        page["entries"].as_array().expect("entries").iter().rev().cloned().collect()
    }
}

pub fn origin(actor: &str) -> Origin {
    Origin { actor: actor.to_owned(), source: "test".to_owned() }
}

pub fn parse<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).expect("a valid request")
}

pub fn code<T>(result: Result<T, AdminError>) -> Code {
    result.err().expect("an error").code()
}
