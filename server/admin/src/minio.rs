//! The calls of MinIO's admin API that `mc admin` and `mc quota` make, on the S3 port of every gateway.
//!
//! The root key may call them, and MinIO users as far as [`rights`] allows. A console administrator's own access keys may not:
//! they would bypass two-step verification.
//! The users, groups and policies are the IAM records of the root account, as `holdfast migrate --users` writes them.

mod cluster;
mod error;
mod groups;
pub(crate) mod policies;
mod records;
mod rights;
mod service_accounts;
#[cfg(test)]
mod tests;
mod trace;
mod users;

use crate::audit::Origin;
use bytes::Bytes;
use error::Error;
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_common::{Peer, clock::unix_ms, meter::Meter};
use holdfast_gateway_iam::{Iam, Verified};
use holdfast_gateway_identity::{OWNER_ACCOUNT, Records, Who, change::change, current, root_key};
use holdfast_gateway_migrate::cipher;
use holdfast_gateway_server::{AdminApi, Body, MINIO_BODY_MAX, MinioAdmin};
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
    Usage,
    Quota,
    SetQuota,
    Trace,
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
        ("GET", "datausageinfo") => (Work::Usage, Plain, Plain),
        ("GET", "trace") => (Work::Trace, Plain, Plain),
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

/// A caller other than the root key.
struct User {
    /// It is also the name of the user or the service account.
    access_key: String,
    secret: String,
    /// The user, or the service account's parent.
    name: String,
    /// Its name in the audit log.
    actor: String,
}

/// An authenticated call. It has no `Debug`, because its body can hold secrets.
struct Call {
    /// The path after [`PREFIX`].
    name: String,
    user: Option<User>,
    query: Vec<(String, String)>,
    /// Decrypted.
    body: Vec<u8>,
    /// The root access key, which is the root user's name in MinIO.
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

    /// The user whom a call is about if it names nobody.
    fn own_name(&self) -> &str {
        self.user.as_ref().map_or(&self.root, |user| &user.name)
    }

    fn actor(&self) -> &str {
        self.user.as_ref().map_or(ROOT, |user| &user.actor)
    }

    fn is_root(&self, access: &str) -> bool {
        self.root == access || self.root_keys.iter().any(|key| key == access)
    }
}

struct Service {
    gateway: Gateway,
    meta: Meta,
    iam: Iam,
    /// Reaches a metadata member for the cluster's status.
    console: AdminApi,
}

/// The handler of `/minio/admin/` on a gateway.
pub fn admin_api(gateway: &Gateway, console: AdminApi) -> MinioAdmin {
    let iam = Iam::new(gateway.meta().clone(), gateway.identities.clone());
    let service = Arc::new(Service { gateway: gateway.clone(), meta: gateway.meta().clone(), iam, console });
    Arc::new(move |head: Parts, body: Option<Bytes>| Box::pin(answer(service.clone(), head, body)))
}

async fn answer(service: Arc<Service>, head: Parts, body: Option<Bytes>) -> Response<Body> {
    // A change runs in its own task, so that it is finished and recorded even if the caller stops waiting.
    let task = tokio::spawn(Meter::current().scope(service.serve(head, body)));
    let result = match tokio::time::timeout(TIMEOUT, task).await {
        Ok(ended) => ended.unwrap_or_else(|error| Err(Error::internal(error.to_string()))),
        // Clients do not repeat a call after this status.
        Err(_) => Err(Error::new(
            StatusCode::GATEWAY_TIMEOUT,
            "XMinioServerTimeout",
            "the call took too long: check with \"holdfast status\" that the metadata has a quorum, and check whether the change was made",
        )),
    };
    result.unwrap_or_else(|Error { status, code, message }| {
        Meter::note(|facts| facts.error = code.to_owned());
        response(status, json!({"Code": code, "Message": message}).to_string().into_bytes())
    })
}

fn unsupported(name: &str) -> Error {
    let advice = match name {
        "service" => "restart the server with its service manager",
        _ if name.contains("config") => {
            "settings are in the configuration file (see \"holdfast config check\"), and \"holdfast webhook create\" adds a target for events"
        }
        _ => "use the holdfast command or the console",
    };
    let text = format!("Holdfast does not support the admin call \"{name}\": {advice}");
    Error::new(StatusCode::NOT_IMPLEMENTED, "NotImplemented", text)
}

fn response(status: StatusCode, body: Vec<u8>) -> Response<Body> {
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    response.headers_mut().insert(header::CACHE_CONTROL, header::HeaderValue::from_static("no-store"));
    response
}

impl Service {
    async fn serve(self: Arc<Self>, head: Parts, body: Option<Bytes>) -> Result<Response<Body>, Error> {
        let Some(name) = head.uri.path().strip_prefix(PREFIX) else {
            // Newer clients repeat the call with version 3 after this status.
            let text = "Holdfast has only version 3 of MinIO's admin API";
            return Err(Error::new(StatusCode::UPGRADE_REQUIRED, "XMinioAdminVersionMismatch", text));
        };
        // Every release of `holdfast migrate` takes a source that reports its usage for MinIO.
        let is_migration = head.headers.get(header::USER_AGENT).is_none_or(|agent| agent == "holdfast");
        let (work, request_form, response_form) = route(head.method.as_str(), name)
            .filter(|(work, ..)| !(is_migration && matches!(work, Work::Usage)))
            .ok_or_else(|| unsupported(name))?;
        Meter::note(|facts| facts.operation = name.to_owned());
        let body = body.ok_or_else(|| {
            Error::invalid(format!(
                "the request body is incomplete or larger than {} KiB",
                MINIO_BODY_MAX >> 10
            ))
        })?;
        let client = head.extensions.get::<Peer>().map(|peer| peer.address);
        let client = client.ok_or_else(|| Error::internal("the client's address is unknown"))?;
        let action_name = format!("mc.{}", name.trim_start_matches("idp/builtin/").replace('/', "-"));
        let (Verified { access_key, secret, query, .. }, user) =
            self.authenticate(&head, &body, client, &action_name).await?;
        let not_encrypted =
            || Error::invalid("the request body is not encrypted with the caller's secret key");
        let body = match request_form == Form::Encrypted {
            true => cipher::decrypt(secret.clone(), body).await.ok_or_else(not_encrypted)?,
            false => body.to_vec(),
        };
        let root = match user {
            Some(_) => root_key::list(&self.meta).await?.pop().map(|key| key.access).unwrap_or_default(),
            None => access_key.clone(),
        };
        let call =
            Call { name: name.to_owned(), user, query, body, root, root_keys: Vec::new(), now_ms: unix_ms() };
        if let Err(error) = rights::check(&call, &current(&self.meta).await?.records) {
            return Err(self.refuse(call.actor().to_owned(), client, &action_name, error).await);
        }
        let value = match work {
            Work::Trace => return trace::follow(self, call, (access_key, secret), client).await,
            Work::Change(_) | Work::SetQuota => {
                let origin =
                    Origin { actor: call.actor().to_owned(), source: client.ip().to_canonical().to_string() };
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
            Work::Read(_) | Work::Info | Work::Usage | Work::Quota => self.run(work, call, client).await?,
        };
        let plain = if value.is_null() { Vec::new() } else { value.to_string().into_bytes() };
        let failed = || Error::internal("the response could not be encrypted");
        Ok(match response_form {
            Form::Plain => response(StatusCode::OK, plain),
            Form::Encrypted => {
                response(StatusCode::OK, cipher::encrypt(secret, plain).await.ok_or_else(failed)?)
            }
            Form::NoContent => response(StatusCode::NO_CONTENT, Vec::new()),
        })
    }

    /// Admits the root key and the root account's MinIO users, but none of their sessions.
    async fn authenticate(
        &self,
        head: &Parts,
        body: &[u8],
        client: SocketAddr,
        action_name: &str,
    ) -> Result<(Verified, Option<User>), Error> {
        let caller = match self.iam.verify(head, body).await {
            Ok(caller) => caller,
            Err(refusal) => {
                let error = Error::new(refusal.status, refusal.code, refusal.message);
                if error.status != StatusCode::FORBIDDEN || !head.headers.contains_key(header::AUTHORIZATION)
                {
                    return Err(error);
                }
                return Err(self.refuse("anonymous".to_owned(), client, action_name, error).await);
            }
        };
        let actor = caller.who.arn().unwrap_or("anonymous").to_owned();
        match &caller.who {
            Who::Owner if !caller.is_temporary => Ok((caller, None)),
            Who::User(principal)
                if !caller.is_temporary
                    && principal.account == OWNER_ACCOUNT
                    && principal.name == caller.access_key
                    && let Some(name) = principal.minio_name.clone() =>
            {
                let user = User {
                    access_key: caller.access_key.clone(),
                    secret: caller.secret.clone(),
                    name,
                    actor,
                };
                Ok((caller, Some(user)))
            }
            Who::Owner | Who::User(_) | Who::Anonymous => {
                let text = "Access Denied: only the root key, and users that mc or a migration has created, may use mc admin and mc quota";
                Err(self
                    .refuse(
                        actor,
                        client,
                        action_name,
                        Error::new(StatusCode::FORBIDDEN, "AccessDenied", text),
                    )
                    .await)
            }
        }
    }

    /// Records a refusal, at the limited rate of failed logins.
    async fn refuse(&self, actor: String, client: SocketAddr, action_name: &str, error: Error) -> Error {
        let action = Action::new(AuditClass::Anonymous, actor, client.ip().to_canonical(), action_name);
        self.meta.audit_failed_login(action, client, error.code).await;
        error
    }

    async fn run(&self, work: Work, call: Call, client: SocketAddr) -> Outcome {
        match work {
            Work::Trace => Err(Error::internal("a trace has no single response")),
            Work::Info => cluster::info(&self.console, client).await,
            Work::Usage => cluster::usage(&self.console, client).await,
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
            rights::check(&call, records)?;
            if call.user.is_none() && root_key::is_revoked(records, &call.root) {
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
