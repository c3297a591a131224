//! The client through which every operator command reaches the admin API.

mod target;

pub use target::{Fallback, Target, TargetOptions};

use crate::{
    Admin, AdminError, Code,
    audit::Origin,
    error::fail,
    http::{local, problem},
    overview::Overview,
    tokens::NewKeyring,
};
use axum::{Router, body::Body};
use bytes::Bytes;
use holdfast_core::buffer::BufferPool;
use holdfast_meta_raft_server::{
    RemoteMeta,
    audit_log::{Action, OPERATOR},
};
use holdfast_net::{Remote, https};
use holdfast_proto::{self as proto, call};
use holdfast_server_config::{
    credentials,
    host_identity::{HostIdentity, members_of},
};
use holdfast_server_health::quorum::Outage;
use http_body_util::{BodyExt, Limited};
use hyper::{Method, Request, Response, StatusCode, header};
use hyper_util::rt::TokioIo;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    fmt::Display,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tower::ServiceExt;

const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// How long a member may take to answer at a new address.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A connection to one cluster. The routes and their responses are the same for every [`Target`].
pub struct AdminClient {
    transport: Transport,
    /// Replaces the route's name in the audit log. Servers do not accept one, so it applies only to the operator identity.
    action: Option<Action>,
}

enum Transport {
    Socket(PathBuf),
    Https { url: String, token: String, authority: Option<String> },
    Operator(Box<InProcess>),
}

/// The admin API in this process. It calls the metadata members with the operator identity.
struct InProcess {
    dir: PathBuf,
    identity: HostIdentity,
    admin: Admin,
    router: Router,
}

/// The operator who runs this process. The metadata leader fills in the address.
pub fn operator_origin() -> Origin {
    let login = ["SUDO_USER", "USER"].iter().find_map(|name| std::env::var(name).ok());
    let actor = login.map_or_else(|| OPERATOR.to_owned(), |login| format!("{OPERATOR}:{login}"));
    Origin { actor, source: String::new() }
}

/// A name as a part of a path or a query.
pub fn encoded(name: &str) -> impl Display + '_ {
    utf8_percent_encode(name, NON_ALPHANUMERIC)
}

/// `path` with the parameters that have a value.
pub fn with_query(path: &str, parameters: &[(&str, Option<String>)]) -> String {
    let pairs =
        parameters.iter().filter_map(|(name, value)| Some(format!("{name}={}", encoded(value.as_ref()?))));
    format!("{path}?{}", Vec::from_iter(pairs).join("&"))
}

fn internal(error: impl Display) -> AdminError {
    AdminError::new(Code::Internal, error.to_string())
}

fn file_error(path: &Path) -> impl FnOnce(std::io::Error) -> AdminError {
    move |error| internal(format!("{}: {error}", path.display()))
}

impl AdminClient {
    /// Must be called within a runtime.
    ///
    /// # Errors
    /// If the operator identity or the CA certificate cannot be read.
    pub fn new(target: Target) -> Result<Self, AdminError> {
        let transport = match target {
            Target::Socket(data) => Transport::Socket(data),
            Target::Https { url, token, ca } => {
                let read = |path: PathBuf| std::fs::read_to_string(&path).map_err(file_error(&path));
                Transport::Https { url, token, authority: ca.map(read).transpose()? }
            }
            Target::Operator(dir) => Transport::Operator(Box::new(InProcess::start(dir)?)),
        };
        Ok(Self { transport, action: None })
    }

    /// Names the changes of this client in the audit log, if it uses the operator identity.
    #[must_use]
    pub fn recorded_as(self, action: Option<Action>) -> Self {
        Self { action, ..self }
    }

    /// # Errors
    /// As [`Self::send`].
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, AdminError> {
        self.send(Method::GET, path, &()).await
    }

    /// Sends one request with a JSON body.
    ///
    /// # Errors
    /// The server's error, or [`Code::HostUnreachable`].
    pub async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, AdminError> {
        if let Transport::Operator(operator) = &self.transport {
            operator.update_members().await?;
        }
        decode(&self.exchange(method, path, serde_json::to_vec(body).map_err(internal)?).await?)
    }

    /// The cluster's status. A lost quorum is a status too, and no error.
    ///
    /// # Errors
    /// As [`Self::send`].
    pub async fn overview(&self) -> Result<Overview, AdminError> {
        let overview: Overview = match self.exchange(Method::GET, "/v1/overview", Vec::new()).await {
            // Without a quorum, a member cannot check the token and so tells nothing more.
            Err(error) if error.code() == Code::MetadataUnavailable => {
                Overview::of_outage(String::new(), Outage::other(&error))
            }
            response => decode(&response?)?,
        };
        if let Transport::Operator(operator) = &self.transport
            && overview.metadata_available
        {
            operator.update_members().await?;
        }
        Ok(overview)
    }

    /// The operator directory or the data directory, for a `command` that an admin token may not run.
    ///
    /// # Errors
    /// If the client uses an admin token.
    pub fn require_local(&self, command: &str) -> Result<&Path, AdminError> {
        match &self.transport {
            Transport::Socket(data) => Ok(data),
            Transport::Operator(operator) => Ok(&operator.dir),
            Transport::Https { .. } => fail(
                Code::LocalOnly,
                format!(
                    "an admin token cannot run \"holdfast {command}\": replace --admin with --operator, or with --data on a metadata member"
                ),
            ),
        }
    }

    /// Creates a new recovery key, and returns its file. The metadata archive is then rewritten under it.
    ///
    /// # Errors
    /// As [`Self::require_local`] and [`Self::send`], or if the file cannot be written.
    pub async fn rotate_recovery_key(&self) -> Result<PathBuf, AdminError> {
        let dir = target::recovery_key_dir(self.require_local("cluster recovery-key")?)?;
        let path = dir.join(credentials::RECOVERY_FILE);
        // Two commands would overwrite each other's new key.
        let lock = std::fs::File::open(&dir).map_err(file_error(&dir))?;
        if let Err(std::fs::TryLockError::WouldBlock) = lock.try_lock() {
            return fail(
                Code::Conflict,
                "another command is replacing the recovery key: use the key that it makes",
            );
        }
        // The old key stays in place until the cluster has accepted the new one.
        let fresh = dir.join(format!("{}.new", credentials::RECOVERY_FILE));
        let keyring = credentials::make_recovery(&fresh).map_err(file_error(&fresh))?;
        let new = NewKeyring { archive: hex::encode(keyring.archive), wrapped: hex::encode(keyring.wrapped) };
        self.send::<()>(Method::PUT, "/v1/keyring", &new).await?;
        credentials::set_aside(&path).map_err(file_error(&path))?;
        std::fs::rename(&fresh, &path).map_err(file_error(&path))?;
        Ok(path)
    }

    async fn exchange(&self, method: Method, path: &str, body: Vec<u8>) -> Result<Bytes, AdminError> {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, "holdfast")
            .header(header::USER_AGENT, concat!("holdfast/", env!("CARGO_PKG_VERSION")))
            .header(header::CONTENT_TYPE, "application/json");
        let mut request = request.body(Body::from(body)).map_err(internal)?;
        let (status, body) = match &self.transport {
            Transport::Socket(data) => {
                let stream = local::connect(data).await.map_err(|error| {
                    unreachable(format!("cannot reach a server in {}: {error}. A single host or a metadata member must be running there", data.display()))
                })?;
                send_over(stream, request).await?
            }
            Transport::Https { url, token, authority } => {
                let malformed = |_| AdminError::invalid("the admin token must be one line of text");
                let bearer = format!("Bearer {}", token.trim()).parse().map_err(malformed)?;
                request.headers_mut().insert(header::AUTHORIZATION, bearer);
                send_over(https::connect(url, authority.as_deref()).await.map_err(unreachable)?, request)
                    .await?
            }
            Transport::Operator(operator) => {
                request.extensions_mut().insert(operator_origin());
                if let Some(action) = &self.action {
                    request.extensions_mut().insert(action.clone());
                }
                let Ok(response) = operator.router.clone().oneshot(request).await;
                read(response).await?
            }
        };
        if status.is_success() { Ok(body) } else { Err(problem::decode(status, &body)) }
    }
}

impl InProcess {
    fn start(dir: PathBuf) -> Result<Self, AdminError> {
        let identity =
            HostIdentity::read(&dir).map_err(internal)?.ok_or_else(|| target::no_identity(&dir))?;
        let tls = identity.tls().map_err(internal)?;
        let meta = RemoteMeta::start(tls.clone(), &identity.members, BufferPool::new(0));
        let admin = Admin::new(meta, &identity, tls);
        Ok(Self { dir, identity, router: local::router(admin.clone()), admin })
    }

    /// Finds all members, and saves their addresses for the next command. A new address is saved only if its member answers
    /// there: after a move, the metadata has the old addresses for a while.
    async fn update_members(&self) -> Result<(), AdminError> {
        self.admin.meta.find_leader().await;
        let (topology, known) = (self.admin.meta.refresh().await?, &self.identity.members);
        let new = topology.members().filter(|(_, host)| !known.contains(&host.address));
        let probes = new.map(|(id, host)| {
            let remote = Remote::new(
                self.admin.tls.clone(),
                holdfast_net::Target::Host(id),
                host.address.clone(),
                BufferPool::new(0),
            );
            async move {
                let answer = remote
                    .call(call::Method::Health(proto::Health::default()), Bytes::new(), PROBE_TIMEOUT)
                    .await;
                answer.ok().map(|_| host.address.clone())
            }
        });
        let confirmed = futures::future::join_all(probes).await;
        let members = match confirmed.iter().all(Option::is_some) {
            true => members_of(&topology),
            false => known.iter().cloned().chain(confirmed.into_iter().flatten()).collect(),
        };
        if !members.is_empty() && members != *known {
            let mut identity = self.identity.clone();
            identity.members = members;
            if let Err(error) = identity.write(&self.dir) {
                tracing::warn!(%error, "cannot save the new addresses of the metadata members");
            }
        }
        Ok(())
    }
}

fn unreachable(message: String) -> AdminError {
    AdminError::new(Code::HostUnreachable, message)
}

fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, AdminError> {
    serde_json::from_slice(body).map_err(|error| {
        internal(format!("cannot read the server's response: {error}. Use the same release as the server"))
    })
}

async fn read<B>(response: Response<B>) -> Result<(StatusCode, Bytes), AdminError>
where
    B: hyper::body::Body,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let status = response.status();
    let body = Limited::new(response.into_body(), RESPONSE_BYTES_MAX).collect().await;
    Ok((
        status,
        body.map_err(|error| unreachable(format!("the server's response is incomplete: {error}")))?
            .to_bytes(),
    ))
}

/// Sends one request on a connection of its own.
async fn send_over(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Body>,
) -> Result<(StatusCode, Bytes), AdminError> {
    let failed = |error: hyper::Error| {
        unreachable(format!(
            "the connection to the admin API failed ({error}): check that the address is that of a member's admin port"
        ))
    };
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(failed)?;
    let driver = tokio::spawn(connection);
    let response = read(sender.send_request(request).await.map_err(failed)?).await;
    driver.abort();
    response
}
