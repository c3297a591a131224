//! The HTTP admin API: what operators see and order, for programs. Its description is made from this code.
//!
//! It has an authentication of its own: bearer tokens, which "holdfast admin create" makes. Of a token the cluster keeps
//! the hash. It is served over TLS with the host's certificate of the cluster's authority.

mod access;
mod audit;
mod audit_export;
mod backup;
mod buckets;
mod bulk;
mod cluster;
pub mod console;
mod content;
mod durability;
mod events;
mod exclusive;
mod groups;
mod health;
mod history;
mod inspect;
mod kms;
mod limits;
mod links;
pub mod local;
mod mail;
mod objects;
mod older_commands;
mod operations;
mod partitions;
mod people;
pub(crate) mod problem;
mod protection;
mod purging;
mod quotas;
pub mod recording;
mod remotes;
mod search;
mod shares;
mod sign_on;
mod teams;
mod users;

pub use problem::Problem;

use crate::{Admin, AdminError, Code, audit::Origin, tokens::CallerCredential};
use axum::{
    Extension, Json, Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    http::header,
    middleware::{self, Next},
    response::{IntoResponse, Response},
};
use holdfast_core::seats::{Seats, address_of};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::audit_log::Action;
use holdfast_net::{Tls, accept_anybody};
use holdfast_server_health::Health;
use hyper::server::conn::http1;
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use percent_encoding::percent_decode_str;
use std::{io, net::SocketAddr, sync::Arc, time::Duration};
use tokio::{net::TcpListener, sync::Semaphore};
use utoipa::{
    Modify, OpenApi,
    openapi::security::{Http, HttpAuthScheme, SecurityScheme},
};
use utoipa_axum::router::OpenApiRouter;

/// Returns this host's last health assessment.
pub type HealthSource = Arc<dyn Fn() -> Health + Send + Sync>;

/// An administrator whom a gateway has authenticated. Only code in this process can add it to a request.
#[derive(Clone)]
pub struct SignedIn {
    pub user: String,
    pub read_only: bool,
}

impl SignedIn {
    /// Reads are not audited, so file names are shown only by the object browser. Event targets can hold credentials.
    fn is_kept_from(&self, path: &str) -> bool {
        let parts: Vec<_> =
            path.split('/').map(|part| percent_decode_str(part).decode_utf8_lossy()).collect();
        match Vec::from_iter(parts.iter().skip(2).map(AsRef::as_ref))[..] {
            ["buckets", _, "changes"] => true,
            // No person has the root key's name. `mc admin trace` uses it.
            ["trace"] => self.user != holdfast_gateway_identity::OWNER,
            ["webhooks" | "restores"] => self.read_only,
            ["buckets", _, "settings", name] => {
                self.read_only
                    && holdfast_gateway_bucket::kinds::named(name).is_some_and(|kind| kind.is_secret)
            }
            _ => false,
        }
    }
}

#[derive(OpenApi)]
#[openapi(
    info(title = "Holdfast admin API", description = "Monitors and administers a Holdfast cluster."),
    modifiers(&Bearer),
    security(("token" = []))
)]
struct Description;

struct Bearer;

impl Modify for Bearer {
    fn modify(&self, openapi: &mut utoipa::openapi::OpenApi) {
        let scheme = SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer));
        openapi.components.get_or_insert_default().add_security_scheme("token", scheme);
    }
}

pub type Answer<T> = Result<Json<T>, AdminError>;

/// Without a leader nothing is answered: whoever asks is told so.
async fn in_time(request: Request, next: Next) -> Response {
    let late = || {
        let text = "the request took more than 30 seconds: check with \"holdfast status\" that the metadata has a quorum, and \
                    check whether the change was made";
        AdminError::new(Code::MetadataUnavailable, text).into_response()
    };
    tokio::time::timeout(PATIENCE, next.run(request)).await.unwrap_or_else(|_| late())
}

/// Reads a request's whole body, so that the caller can be authorized after it has arrived.
async fn read_body(request: Request) -> Result<Request, AdminError> {
    let (head, body) = request.into_parts();
    let is_bulk = recording::SELF_RECORDING.contains(&head.uri.path());
    let limit = if is_bulk { bulk::BODY_MAX } else { recording::BODY_MAX };
    match tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, limit)).await {
        Ok(Ok(body)) => Ok(Request::from_parts(head, Body::from(body))),
        Ok(Err(_)) => Err(AdminError::new(
            Code::TooLarge,
            format!("the request body is incomplete or larger than {} MiB", limit >> 20),
        )),
        Err(_) => Err(AdminError::invalid(format!(
            "the request body did not arrive within {} seconds: send the request again",
            BODY_TIMEOUT.as_secs()
        ))),
    }
}

/// Checks the token or the session, and records every request except reads in the audit log.
async fn authenticate(
    State(admin): State<Admin>,
    Extension(client): Extension<SocketAddr>,
    mut request: Request,
    next: Next,
) -> Response {
    let given = request.headers().get(header::AUTHORIZATION);
    let given = given.and_then(|value| value.to_str().ok()).map(str::to_owned);
    let (meta, source) = (admin.metadata(), client.ip().to_canonical().to_string());
    let has_token = given.is_some();
    let caller = match request.extensions().get::<SignedIn>().cloned() {
        Some(SignedIn { user, read_only }) => Ok((format!("user:{user}"), read_only)),
        None => admin
            .authenticate(given.as_deref().and_then(|text| text.strip_prefix("Bearer ")))
            .await
            .map(|token| (format!("token:{}", token.name), token.read_only)),
    };
    if request.extensions().get::<SignedIn>().is_some_and(|user| user.is_kept_from(request.uri().path())) {
        let text = "your role does not allow this request, because the response can contain users' file names or a webhook's credentials";
        return AdminError::new(Code::Forbidden, text).into_response();
    }
    let (actor, read_only) = match caller {
        Ok(caller) => caller,
        Err(refused) => {
            if has_token && refused.code() == Code::Unauthenticated {
                let action = Action::new(AuditClass::Anonymous, "anonymous", source, "admin.login");
                meta.audit_failed_login(action, client, "the admin token is unknown or has expired").await;
            }
            return refused.into_response();
        }
    };
    let origin = Origin { actor, source };
    if read_only && !recording::is_read(&request) {
        // Limited like a failed login, so that such a token cannot push administrators' entries out of the log.
        let action = origin.action(&recording::action_name(request.method(), request.uri().path()).0);
        meta.audit_failed_login(action, client, "the token is read-only").await;
        return AdminError::new(Code::ReadOnly, "a read-only administrator or token cannot do this")
            .into_response();
    }
    request.extensions_mut().insert(origin.clone());
    let credential = match request.extensions().get::<SignedIn>() {
        Some(signed_in) => CallerCredential::Administrator(signed_in.user.clone()),
        None => CallerCredential::Token(
            given.as_deref().and_then(|text| text.strip_prefix("Bearer ")).unwrap_or_default().to_owned(),
        ),
    };
    // A gateway authorizes the console's requests after it has read their bodies.
    if let CallerCredential::Token(secret) = &credential
        && !request.method().is_safe()
    {
        request = match read_body(request).await {
            Ok(request) => request,
            Err(error) => return error.into_response(),
        };
        if let Err(revoked) = admin.authenticate(Some(secret.as_str())).await {
            return revoked.into_response();
        }
    }
    request.extensions_mut().insert(credential);
    if !recording::is_recorded(&request) {
        return next.run(request).await;
    }
    // A change runs in its own task, so that it is finished and recorded even if the caller stops waiting.
    let change = async move { recording::record(&meta, &origin, request, |request| next.run(request)).await };
    tokio::spawn(change)
        .await
        .unwrap_or_else(|error| AdminError::new(Code::Internal, error.to_string()).into_response())
}

/// Connections that are served at once.
const CONNECTIONS_MAX: usize = 64;

/// The same of one address.
const CONNECTIONS_OF_ONE: usize = CONNECTIONS_MAX / 4 * 3;

/// How long a connection may last, for one request and its answer.
const LIFE: Duration = Duration::from_secs(60);

/// How long a request may take.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);

/// How long a client may take to send a request's body. It is shorter than [`PATIENCE`], so that the error names the cause.
const BODY_TIMEOUT: Duration = Duration::from_secs(25);

/// How long a client may take over a request's head.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves the API over TLS until the future is dropped.
///
/// # Errors
/// Where the listener fails.
pub async fn serve(listener: TcpListener, tls: Tls, router: Router) -> io::Result<()> {
    let (connections, of_address) =
        (Arc::new(Semaphore::new(CONNECTIONS_MAX)), Seats::new(CONNECTIONS_OF_ONE));
    loop {
        let Ok(permit) = connections.clone().acquire_owned().await else { return Ok(()) };
        let (stream, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
            // Out of descriptors: it passes, and must not be tried in a circle.
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection to the admin API");
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let Some(seat) = of_address.take(address_of(address)) else { continue };
        let (tls, service) =
            (tls.clone(), TowerToHyperService::new(router.clone().layer(Extension(address))));
        tokio::spawn(async move {
            let Ok(stream) = accept_anybody(stream, &tls).await else { return };
            let mut server = http1::Builder::new();
            server.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT).keep_alive(false);
            let served = tokio::time::timeout(LIFE, server.serve_connection(TokioIo::new(stream), service));
            if let Ok(Err(error)) = served.await {
                tracing::debug!(%error, "admin API connection failed");
            }
            drop((permit, seat));
        });
    }
}

/// The routes that every listener serves.
fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::with_openapi(Description::openapi())
        .merge(access::routes())
        .merge(audit::routes())
        .merge(audit_export::routes())
        .merge(backup::routes())
        .merge(buckets::routes())
        .merge(bulk::routes())
        .merge(cluster::routes())
        .merge(durability::routes())
        .merge(events::routes())
        .merge(groups::routes())
        .merge(health::routes())
        .merge(history::routes())
        .merge(inspect::routes())
        .merge(kms::routes())
        .merge(partitions::routes())
        .merge(limits::routes())
        .merge(links::routes())
        .merge(mail::routes())
        .merge(shares::routes())
        .merge(objects::routes())
        .merge(operations::routes())
        .merge(people::routes())
        .merge(protection::routes())
        .merge(purging::routes())
        .merge(quotas::routes())
        .merge(remotes::routes())
        .merge(search::routes())
        .merge(sign_on::routes())
        .merge(teams::routes())
        .merge(users::routes())
}

fn documented_routes() -> (Router<Admin>, utoipa::openapi::OpenApi) {
    let (router, mut description) = routes().merge(operations::health_route()).split_for_parts();
    problem::document(&mut description);
    (router, description)
}

/// The OpenAPI document.
pub fn description() -> utoipa::openapi::OpenApi {
    documented_routes().1
}

/// The API for admin tokens and the console. Only its description needs no authentication.
pub fn router(admin: Admin, health: HealthSource) -> Router {
    let (router, description) = documented_routes();
    router
        .layer(Extension(health))
        .layer(middleware::from_fn_with_state(admin.clone(), authenticate))
        .layer(middleware::from_fn(in_time))
        .route("/v1/openapi.json", axum::routing::get(move || std::future::ready(Json(description.clone()))))
        .layer(middleware::map_response(problem::ensure))
        .with_state(admin)
}
