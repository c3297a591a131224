//! Passes calls from other hosts to the role that serves them.

use crate::{
    cluster::{
        formation::Admission,
        history::History,
        renewal::OwnIdentity,
        storage::{Seen, Shelf},
    },
    system::flatten,
};
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_core::roles::Role;
use holdfast_gateway_server::LocalS3;
use holdfast_meta_raft_server::{MetaService, check_caller};
use holdfast_net::{Answer, Caller, Handler, at_once};
use holdfast_proto as proto;
use holdfast_proto::{Failure, call::Method, failure::Code, reply};
use holdfast_server_admin::{http::console, inspect::Inspector, settings};
use holdfast_storage_node_server::ShardService;
use std::sync::{Arc, OnceLock};

/// Calls go to the role that they are for.
pub(super) struct Services {
    pub meta: Option<MetaService>,
    pub shards: Option<ShardService>,
    /// The topology against which callers of the storage role are checked.
    pub callers: Seen,
    pub shelf: Arc<Shelf>,
    /// Set at the end of the start.
    pub identity: OnceLock<OwnIdentity>,
    /// Set once a metadata member with a cluster secret runs.
    pub admission: Arc<OnceLock<Admission>>,
    /// Set once a metadata member runs.
    pub admin: Arc<OnceLock<axum::Router>>,
    /// Set once a metadata member has a pool.
    pub s3: Arc<OnceLock<LocalS3>>,
    pub inspector: Arc<Inspector>,
    pub history: Arc<History>,
}

impl Handler for Services {
    fn call(&self, from: Caller, method: Method, payload: Bytes) -> BoxFuture<'static, Answer> {
        // This request proves the cluster secret, and needs no certificate.
        if let Some(answer) = self.admission.get().and_then(|admission| admission.answer(&method)) {
            return answer;
        }
        if let Method::CompareHistory(_) = method {
            return at_once(self.history.answer(&payload));
        }
        if let Method::Admin(request) = method {
            // Only members serve the admin API.
            return match self.meta.as_ref().map_or(Ok(from), |meta| meta.check(from)) {
                Ok(from) => Box::pin(console::answer(self.admin.get().cloned(), from, request, payload)),
                Err(refused) => at_once(Err(refused)),
            };
        }
        if let Method::ReplaceIdentity(new) = method {
            return self.replace_identity(from, new).unwrap_or_else(|refused| at_once(Err(refused)));
        }
        if let Method::Setting(request) = method {
            return self.setting(from, request, payload).unwrap_or_else(|refused| at_once(Err(refused)));
        }
        if let Method::Inspect(_) = method {
            return self.inspect(from, payload).unwrap_or_else(|refused| at_once(Err(refused)));
        }
        let for_shards = matches!(
            method,
            Method::PutShard(_)
                | Method::ReadShard(_)
                | Method::PreloadShards(_)
                | Method::DeleteShards(_)
                | Method::ListDevices(_)
                | Method::ListShards(_)
                | Method::WriteRoot(_)
                | Method::WritePartitionRoot(_)
                | Method::ReadRoot(_)
                | Method::AcknowledgeReadErrors(_)
        );
        // The certificate's roles count here, because the topology may not show a new role yet.
        if (for_shards || matches!(method, Method::AddDisk(_)))
            && let Err(refused) = check_caller(&self.callers.load(), from)
        {
            return at_once(Err(refused));
        }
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

impl Services {
    fn check(&self, from: Caller) -> Result<Caller, Failure> {
        self.meta.as_ref().map_or_else(|| check_caller(&self.callers.load(), from), |meta| meta.check(from))
    }

    fn inspect(&self, from: Caller, payload: Bytes) -> Result<BoxFuture<'static, Answer>, Failure> {
        let from = self.check(from)?;
        if !from.has(Role::Operator) && !from.has(Role::Meta) {
            return Err(Failure::new(
                Code::Denied,
                "only an operator or a metadata member may inspect a host",
            ));
        }
        let inspector = self.inspector.clone();
        let answer = tokio::task::spawn_blocking(move || inspector.answer(&payload));
        Ok(Box::pin(
            async move { answer.await.map_err(|error| Failure::new(Code::Internal, error.to_string()))? },
        ))
    }

    fn setting(
        &self,
        from: Caller,
        request: proto::SettingRequest,
        body: Bytes,
    ) -> Result<BoxFuture<'static, Answer>, Failure> {
        if !self.check(from)?.has(Role::Operator) {
            return Err(Failure::new(Code::Denied, "only an operator may send a bucket's setting"));
        }
        let s3 = self.s3.clone();
        Ok(Box::pin(async move { settings::s3::answer(s3.get(), request, body).await }))
    }

    fn replace_identity(
        &self,
        from: Caller,
        new: proto::ReplaceIdentity,
    ) -> Result<BoxFuture<'static, Answer>, Failure> {
        if !self.check(from)?.has(Role::Operator) {
            return Err(Failure::new(Code::Denied, "only an operator may replace a host's identity"));
        }
        let own = self
            .identity
            .get()
            .cloned()
            .ok_or_else(|| Failure::new(Code::Stopping, "the host is starting"))?;
        let trusted = own.authority();
        let replaced = tokio::task::spawn_blocking(move || own.replace(&trusted, &new));
        Ok(Box::pin(async move {
            flatten(replaced.await).map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
            Ok((reply::Result::Done(proto::Done {}), Bytes::new()))
        }))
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::opener::Opener;
    use holdfast_core::{ids::HostId, roles::Roles};
    use holdfast_meta_raft_machine::{
        CLUSTER_VERSION,
        command::{Command, Request},
        records::Host,
    };
    use holdfast_meta_raft_server::{MemberId, MetaConfig, MetaMetrics, MetaNode, NoPeers};
    use holdfast_server_config::host::HostConfig;
    use holdfast_storage_node_server::Foreground;
    use prometheus::Registry;
    use std::path::Path;

    /// A host after a restore: host 2 is revoked, and the IDs up to 1002 are skipped. Host 1003 is no gateway any more.
    async fn restored(dir: &Path) -> (MetaNode, Services) {
        let text = format!(
            r#"data = "{0}"
name = "one"
roles = ["storage"]
place = "a/b/c"
listen = "127.0.0.1:7400"
[[device]]
dir = "{0}/disk"
"#,
            dir.display()
        );
        let (config, registry) = (HostConfig::from_text("test", &text).unwrap(), Registry::new());
        let meta_config = MetaConfig::new(dir.join("meta"), MemberId(1), true, [1; 16]);
        let node =
            MetaNode::start(&meta_config, Arc::new(NoPeers), MetaMetrics::new(&registry).unwrap()).unwrap();
        let record = |id: u64, role: Role| Command::TakeOver {
            id: HostId(id),
            host: Host { roles: Roles::NONE.with(role), ..config.record() },
            skip_epochs: 0,
        };
        for command in [
            Command::RaiseClusterVersion { version: CLUSTER_VERSION },
            record(2, Role::Gateway),
            Command::RevokeHost { id: HostId(2) },
            record(1002, Role::Gateway),
            record(1003, Role::Storage),
        ] {
            node.handle().request(Request::idempotent(command)).await.unwrap().accepted().unwrap();
        }
        let meta = MetaService::new();
        meta.open(node.handle());
        let opener = Opener::new(&config, &config.resources.budgets(), "test", &registry).unwrap();
        let shelf = Arc::new(Shelf::new(opener));
        let callers = Seen::default();
        callers.store(node.handle().local_topology().unwrap());
        let monitor = crate::monitor::Monitor::new(HostId(1), &config, &registry).unwrap();
        let services = Services {
            history: Arc::new(History::new(HostId(1), "test".into(), Arc::new(config), None, monitor)),
            meta: Some(meta),
            shards: Some(ShardService::new(shelf.clone(), Foreground::default())),
            callers,
            shelf,
            admission: Arc::default(),
            identity: OnceLock::new(),
            inspector: Arc::default(),
            s3: Arc::default(),
            admin: Arc::new(OnceLock::from(axum::Router::new())),
        };
        (node, services)
    }

    async fn is_denied(services: &Services, host: u64, roles: &[Role], method: &Method) -> bool {
        let from = Caller::Host { host: HostId(host), roles: roles.iter().copied().collect() };
        let answer = services.call(from, method.clone(), Bytes::new()).await;
        answer.is_err_and(|failure| failure.code == i32::from(Code::Denied))
    }

    #[tokio::test]
    async fn a_lone_voter_refuses_callers_that_know_other_members() {
        use holdfast_meta_raft_machine::ask::{Ask, HeaderNow};
        let dir = tempfile::tempdir().unwrap();
        let (_node, services) = restored(dir.path()).await;
        let from = Caller::Host { host: HostId(1002), roles: Roles::NONE.with(Role::Gateway) };
        for is_nearby in [false, true] {
            let call = Method::Ask(proto::Ask { is_nearby, is_hint: false });
            let answer = services.call(from, call, Ask::from(HeaderNow {}).to_bytes().into()).await;
            assert_eq!(answer.is_err(), is_nearby);
        }
    }

    #[tokio::test]
    async fn every_service_refuses_revoked_and_skipped_hosts_and_accepts_new_ones() {
        let dir = tempfile::tempdir().unwrap();
        let (_node, services) = restored(dir.path()).await;
        let roles = [Role::Meta, Role::Storage, Role::Gateway];
        let admin = Method::Admin(proto::AdminRequest::default());
        for method in [
            admin.clone(),
            Method::Health(proto::Health::default()),
            Method::AddDisk(proto::AddDisk::default()),
            Method::AcknowledgeReadErrors(proto::AcknowledgeReadErrors::default()),
            Method::PutShard(proto::PutShard::default()),
            Method::ReadShard(proto::ReadShard::default()),
            Method::PreloadShards(proto::PreloadShards::default()),
            Method::DeleteShards(proto::DeleteShards::default()),
            Method::ListDevices(proto::ListDevices {}),
            Method::ListShards(proto::ListShards::default()),
            Method::WriteRoot(proto::WriteRoot::default()),
            Method::ReadRoot(proto::ReadRoot::default()),
        ] {
            // Host 1004 has joined since the topology was read.
            for (host, denied) in [(2, true), (4, true), (1002, false), (1004, false)] {
                assert_eq!(
                    is_denied(&services, host, &roles, &method).await,
                    denied,
                    "host {host}: {method:?}"
                );
            }
        }
        assert!(is_denied(&services, 1003, &roles, &admin).await);
        let inspect = Method::Inspect(proto::Inspect {});
        assert!(
            is_denied(&services, 1002, &roles, &inspect).await
                && is_denied(&services, 2, &roles, &inspect).await
        );
        assert!(!is_denied(&services, 0, &[Role::Operator], &inspect).await);
        let setting = Method::Setting(proto::SettingRequest::default());
        assert!(is_denied(&services, 1004, &roles, &setting).await);
        assert!(!is_denied(&services, 0, &[Role::Operator], &setting).await);
        let replace = Method::ReplaceIdentity(proto::ReplaceIdentity::default());
        assert!(is_denied(&services, 1004, &roles, &replace).await);
        assert!(is_denied(&services, 2, &[Role::Operator], &replace).await);
        let list = Method::ListDevices(proto::ListDevices {});
        assert!(!is_denied(&services, 0, &[Role::Operator], &list).await);
    }
}
