//! Passes calls from other hosts to the role that serves them.

use crate::cluster::{formation::Admission, storage::Shelf};
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_core::roles::Role;
use holdfast_meta_raft_server::MetaService;
use holdfast_net::{Answer, Caller, Handler, at_once};
use holdfast_proto as proto;
use holdfast_proto::{Failure, call::Method, failure::Code, reply};
use holdfast_server_admin::http::console;
use holdfast_storage_node_server::{Revoked, ShardService};
use std::sync::{Arc, OnceLock};

/// Calls go to the role that they are for.
pub(super) struct Services {
    pub meta: Option<MetaService>,
    pub shards: Option<ShardService>,
    pub revoked: Revoked,
    pub shelf: Arc<Shelf>,
    /// Set once a metadata member with a cluster secret runs.
    pub admission: Arc<OnceLock<Admission>>,
    /// Set once a metadata member runs.
    pub admin: Arc<OnceLock<axum::Router>>,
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
            if from.host().is_some_and(|host| self.revoked.load().contains(&host)) {
                return at_once(Err(Failure::new(
                    Code::Denied,
                    "the calling host was removed from the cluster",
                )));
            }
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
    // Metadata members call it for the admin API.
    if !from.has(Role::Operator) && !from.has(Role::Meta) {
        return Err(Failure::new(Code::Denied, "only an operator or a metadata member may add a disk"));
    }
    let added = shelf.add_disk(std::path::Path::new(&dir)).await;
    let id = added.map_err(|error| Failure::new(Code::BadRequest, error.to_string()))?;
    Ok((reply::Result::Devices(proto::DeviceList { devices: vec![id.0] }), Bytes::new()))
}
