//! The calls of MinIO's admin API that `mc admin` and `mc quota` make, on the S3 port of every gateway.
//!
//! Only the root key may call them. An administrator's own access keys may not: they would bypass two-step verification.
//! The users, groups and policies are the IAM records of the root account, as `holdfast migrate --users` writes them.

mod cipher;
mod cluster;
mod error;
mod groups;
pub(crate) mod policies;
mod records;
mod service_accounts;
#[cfg(test)]
mod tests;
mod users;

use crate::audit::Origin;
use bytes::Bytes;
use error::Error;
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_iam::{Iam, Verified};
use holdfast_gateway_identity::{OWNER_ACCOUNT, Records, Who, change::change, current, root_key};
use holdfast_gateway_server::{AdminApi, MINIO_BODY_MAX, MinioAdmin};
use holdfast_meta_raft_machine::{
    ask::AccessKeys, cluster_version::MINIO_COMPATIBILITY, records::AuditClass,
};
use holdfast_meta_raft_server::{Meta, audit_log::Action};
use hyper::{Response, StatusCode, header, http::request::Parts};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::{net::SocketAddr, sync::Arc, time::Duration};

const PREFIX: &str = "/minio/admin/v3/";

/// The root key's name in the audit log, and as the issuer of keys.
const ROOT: &str = "root";

/// The query parameters that the audit log records. None is a secret.
const RECORDED: [&str; 7] = ["accessKey", "bucket", "group", "name", "policyName", "status", "userOrGroup"];

/// Bytes of the root account's IAM records, as in the IAM API. Each gateway keeps them in memory.
const IAM_BYTES_MAX: usize = 128 << 20;

/// How long a caller waits, as on the admin API.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The JSON of a response. `Null` is an empty body.
type Outcome = Result<Value, Error>;

#[derive(Clone, Copy)]
enum Work {
    Read(fn(&Call, &Records) -> Outcome),
    Change(fn(&Call, &mut Records) -> Outcome),
    Info,
    Quota,
    SetQuota,
}

/// The form of a request's or a response's body.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Plain,
    Encrypted,
    /// Clients expect the status 204.
    NoContent,
}

/// The work of a call, and the forms of its request and its response.
fn route(method: &str, name: &str) -> Option<(Work, Form, Form)> {
    use Form::{Encrypted, NoContent, Plain};
    use Work::{Change, Read};
    Some(match (method, name) {
        ("GET", "info") => (Work::Info, Plain, Plain),
        ("GET", "get-bucket-quota") => (Work::Quota, Plain, Plain),
        ("PUT", "set-bucket-quota") => (Work::SetQuota, Plain, Plain),
        ("PUT", "add-user") => (Change(users::add), Encrypted, Plain),
        ("DELETE", "remove-user") => (Change(users::remove), Plain, Plain),
        ("PUT", "set-user-status") => (Change(users::set_status), Plain, Plain),
        ("GET", "list-users") => (Read(users::list), Plain, Encrypted),
        ("GET", "user-info") => (Read(users::info), Plain, Plain),
        ("PUT", "update-group-members") => (Change(groups::update), Plain, Plain),
        ("PUT", "set-group-status") => (Change(groups::set_status), Plain, Plain),
        ("GET", "groups") => (Read(groups::list), Plain, Plain),
        ("GET", "group") => (Read(groups::info), Plain, Plain),
        ("PUT", "add-canned-policy") => (Change(policies::create), Plain, Plain),
        ("DELETE", "remove-canned-policy") => (Change(policies::remove), Plain, Plain),
        ("GET", "list-canned-policies") => (Read(policies::list), Plain, Plain),
        ("GET", "info-canned-policy") => (Read(policies::info), Plain, Plain),
        ("POST", "idp/builtin/policy/attach") => (Change(policies::attach), Encrypted, Encrypted),
        ("POST", "idp/builtin/policy/detach") => (Change(policies::detach), Encrypted, Encrypted),
        ("PUT", "set-user-or-group-policy") => (Change(policies::replace), Plain, Plain),
        ("GET", "idp/builtin/policy-entities") => (Read(policies::entities), Plain, Encrypted),
        ("PUT", "add-service-account") => (Change(service_accounts::add), Encrypted, Encrypted),
        ("POST", "update-service-account") => (Change(service_accounts::update), Encrypted, NoContent),
        ("DELETE", "delete-service-account") => (Change(service_accounts::remove), Plain, NoContent),
        ("GET", "list-service-accounts") => (Read(service_accounts::list), Plain, Encrypted),
        ("GET", "list-access-keys-bulk") => (Read(service_accounts::list_by_user), Plain, Encrypted),
        ("GET", "info-service-account" | "info-access-key") => {
            (Read(service_accounts::info), Plain, Encrypted)
        }
        _ => return None,
    })
}

/// An authorized call. It has no `Debug`, because its body can hold secrets.
struct Call {
    query: Vec<(String, String)>,
    /// Decrypted.
    body: Vec<u8>,
    /// The caller's access key, which is the root user's name in MinIO.
    root: String,
    /// The cluster's other root keys. Only changes read them.
    root_keys: Vec<String>,
    now_ms: u64,
}

impl Call {
    /// The values of a query parameter that are not empty.
    fn values(&self, name: &str) -> Vec<&str> {
        let given = self.query.iter().filter(|(other, value)| other == name && !value.is_empty());
        given.map(|(_, value)| value.as_str()).collect()
    }

    fn optional(&self, name: &str) -> Option<&str> {
        self.values(name).first().copied()
    }

    fn required(&self, name: &str) -> Result<&str, Error> {
        self.optional(name).ok_or_else(|| Error::invalid(format!("the query parameter {name} is missing")))
    }

    fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        // serde's message could quote a secret.
        serde_json::from_slice(&self.body).map_err(|error| {
            let (line, column) = (error.line(), error.column());
            Error::invalid(format!("the request's JSON is malformed in line {line}, column {column}"))
        })
    }

    fn is_root(&self, access: &str) -> bool {
        self.root == access || self.root_keys.iter().any(|key| key == access)
    }
}

struct Service {
    meta: Meta,
    iam: Iam,
    /// Reaches a metadata member for the cluster's status.
    console: AdminApi,
}

/// The handler of `/minio/admin/` on a gateway.
pub fn admin_api(gateway: &Gateway, console: AdminApi) -> MinioAdmin {
    let iam = Iam::new(gateway.meta().clone(), gateway.identities.clone());
    let service = Arc::new(Service { meta: gateway.meta().clone(), iam, console });
    Arc::new(move |head: Parts, body: Option<Bytes>| Box::pin(answer(service.clone(), head, body)))
}

async fn answer(service: Arc<Service>, head: Parts, body: Option<Bytes>) -> Response<Bytes> {
    // A change runs in its own task, so that it is finished and recorded even if the caller stops waiting.
    let task = tokio::spawn(async move { service.serve(head, body).await });
    let result = match tokio::time::timeout(TIMEOUT, task).await {
        Ok(ended) => ended.unwrap_or_else(|error| Err(Error::internal(error.to_string()))),
        // Clients do not repeat a call after this status.
        Err(_) => Err(Error::new(
            StatusCode::GATEWAY_TIMEOUT,
            "XMinioServerTimeout",
            "the call took too long: check with \"holdfast status\" that the metadata has a quorum, and check whether the change was made",
        )),
    };
    let (status, body) = result.unwrap_or_else(|Error { status, code, message }| {
        (status, json!({"Code": code, "Message": message}).to_string().into_bytes())
    });
    let mut response = Response::new(Bytes::from(body));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    response.headers_mut().insert(header::CACHE_CONTROL, header::HeaderValue::from_static("no-store"));
    response
}

impl Service {
    async fn serve(&self, head: Parts, body: Option<Bytes>) -> Result<(StatusCode, Vec<u8>), Error> {
        let Some(name) = head.uri.path().strip_prefix(PREFIX) else {
            // Newer clients repeat the call with version 3 after this status.
            let text = "Holdfast has only version 3 of MinIO's admin API";
            return Err(Error::new(StatusCode::UPGRADE_REQUIRED, "XMinioAdminVersionMismatch", text));
        };
        let (work, request_form, response_form) = route(head.method.as_str(), name).ok_or_else(|| {
            let text = format!(
                "Holdfast does not support the admin call \"{name}\": use the holdfast command or the console"
            );
            Error::new(StatusCode::NOT_IMPLEMENTED, "NotImplemented", text)
        })?;
        let body = body.ok_or_else(|| {
            Error::invalid(format!(
                "the request body is incomplete or larger than {} KiB",
                MINIO_BODY_MAX >> 10
            ))
        })?;
        let client = head.extensions.get::<Peer>().map(|peer| peer.address);
        let client = client.ok_or_else(|| Error::internal("the client's address is unknown"))?;
        let action_name = format!("mc.{}", name.trim_start_matches("idp/builtin/").replace('/', "-"));
        let Verified { access_key, secret, query, .. } =
            self.authorize(&head, &body, client, &action_name).await?;
        let body = match request_form == Form::Encrypted {
            true => cipher::decrypt(secret.clone(), body).await?,
            false => body.to_vec(),
        };
        let call = Call { query, body, root: access_key, root_keys: Vec::new(), now_ms: unix_ms() };
        let value = match work {
            Work::Change(_) | Work::SetQuota => {
                let origin =
                    Origin { actor: ROOT.to_owned(), source: client.ip().to_canonical().to_string() };
                let mut action = origin.action(&action_name);
                for name in RECORDED {
                    if let Some(value) = call.optional(name) {
                        action = action.with(name, value);
                    }
                }
                // Only the code is recorded, because a message can quote the request.
                let run = self.run(work, call, client);
                self.meta.audited(action, run, |error: &Error| error.code.to_owned()).await??
            }
            Work::Read(_) | Work::Info | Work::Quota => self.run(work, call, client).await?,
        };
        let plain = if value.is_null() { Vec::new() } else { value.to_string().into_bytes() };
        Ok(match response_form {
            Form::Plain => (StatusCode::OK, plain),
            Form::Encrypted => (StatusCode::OK, cipher::encrypt(secret, plain).await?),
            Form::NoContent => (StatusCode::NO_CONTENT, Vec::new()),
        })
    }

    /// Admits the root key, but none of its sessions. Refusals are recorded at the limited rate of failed logins.
    async fn authorize(
        &self,
        head: &Parts,
        body: &[u8],
        client: SocketAddr,
        action_name: &str,
    ) -> Result<Verified, Error> {
        let (actor, error) = match self.iam.verify(head, body).await {
            Ok(caller) if matches!(caller.who, Who::Owner) && !caller.is_temporary => return Ok(caller),
            Ok(caller) => {
                let text = "Access Denied: in Holdfast, only the root key may use mc admin and mc quota";
                let actor = caller.who.arn().unwrap_or("anonymous").to_owned();
                (actor, Error::new(StatusCode::FORBIDDEN, "AccessDenied", text))
            }
            Err(refusal) => {
                ("anonymous".to_owned(), Error::new(refusal.status, refusal.code, refusal.message))
            }
        };
        if error.status == StatusCode::FORBIDDEN && head.headers.contains_key(header::AUTHORIZATION) {
            let action = Action::new(AuditClass::Anonymous, actor, client.ip().to_canonical(), action_name);
            self.meta.audit_failed_login(action, client, error.code).await;
        }
        Err(error)
    }

    async fn run(&self, work: Work, call: Call, client: SocketAddr) -> Outcome {
        match work {
            Work::Info => cluster::info(&self.console, client).await,
            Work::Quota => cluster::quota(&self.meta, &call).await,
            Work::SetQuota => cluster::set_quota(&self.meta, &call).await,
            Work::Read(read) => {
                // A listing parses all of the account's records.
                let identities = current(&self.meta).await?;
                let task = tokio::task::spawn_blocking(move || read(&call, &identities.records));
                task.await.map_err(|error| Error::internal(error.to_string()))?
            }
            Work::Change(edit) => self.change(edit, call).await,
        }
    }

    async fn change(&self, edit: fn(&Call, &mut Records) -> Outcome, mut call: Call) -> Outcome {
        if !self.meta.has_version(MINIO_COMPATIBILITY).await? {
            return Err(Error::invalid(
                "the cluster is being upgraded: try again after all hosts are upgraded",
            ));
        }
        let (founding, rotated) = (self.meta.ask(AccessKeys {}).await?, root_key::list(&self.meta).await?);
        call.root_keys.extend(founding.into_iter().map(|key| key.access));
        call.root_keys.extend(rotated.into_iter().map(|key| key.access));
        change(&self.meta, |records: &mut Records| -> Outcome {
            // A key that was revoked while the request waited must not leave a successor.
            if root_key::is_revoked(records, &call.root) {
                return Err(Error::new(StatusCode::FORBIDDEN, "AccessDenied", "this root key was replaced"));
            }
            let bytes_before = records.iam_bytes(OWNER_ACCOUNT);
            let value = edit(&call, records)?;
            match records.iam_bytes(OWNER_ACCOUNT) <= IAM_BYTES_MAX.max(bytes_before) {
                true => Ok(value),
                false => Err(Error::invalid(
                    "users, groups and policies have reached their size limit: remove unused ones",
                )),
            }
        })
        .await
    }
}
