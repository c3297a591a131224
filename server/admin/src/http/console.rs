//! Carries the console's requests from a gateway to the admin API, which runs on the metadata members.

use super::http::{HealthSource, PATIENCE, SignedIn};
use axum::{Router, body::Body};
use bytes::Bytes;
use holdfast_core::roles::Role;
use holdfast_gateway_server::{AdminApi, AdminCall};
use holdfast_meta_raft_server::RemoteMeta;
use holdfast_net::{Answer, Caller, NetError, PAYLOAD_MAX};
use holdfast_proto::{AdminRequest, AdminResponse, Failure, call::Method, failure::Code, reply};
use hyper::{Request, StatusCode, header};
use serde_json::json;
use std::{net::SocketAddr, sync::Arc};
use tower::ServiceExt;

/// `local` is the admin API of this host, if it is a member.
pub fn admin_api(local: Option<Router>, meta: RemoteMeta, health: HealthSource) -> AdminApi {
    Arc::new(move |call: AdminCall| {
        let (local, meta, health) = (local.clone(), meta.clone(), health.clone());
        Box::pin(async move {
            let AdminCall { method, path, body, user, client, read_only } = call;
            // Each host has its own assessment, so this answers when no member does.
            if method == hyper::Method::GET && path == "/v1/health" {
                return (StatusCode::OK, json!(health()).to_string().into());
            }
            let request = AdminRequest {
                method: method.to_string(),
                path,
                user,
                client: client.to_string(),
                read_only,
            };
            match local {
                Some(router) => serve(router, request, body).await,
                None => forward(&meta, request, body).await,
            }
        })
    })
}

/// A member's side of a forwarded request.
pub async fn answer(router: Option<Router>, from: Caller, request: AdminRequest, body: Bytes) -> Answer {
    if !from.has(Role::Gateway) {
        return Err(Failure::new(Code::Denied, "only gateways may do that"));
    }
    let router =
        router.ok_or_else(|| Failure::new(Code::NotLeader, "this host does not serve the admin API"))?;
    let (status, body) = serve(router, request, body).await;
    Ok((reply::Result::Admin(AdminResponse { status: status.as_u16().into() }), body))
}

fn problem(status: StatusCode, error: impl ToString) -> (StatusCode, Bytes) {
    (status, json!({ "error": error.to_string() }).to_string().into())
}

async fn serve(router: Router, call: AdminRequest, body: Bytes) -> (StatusCode, Bytes) {
    let request = call.client.parse::<SocketAddr>().ok().and_then(|client| {
        let request = Request::builder()
            .method(&*call.method)
            .uri(call.path)
            .header(header::CONTENT_TYPE, "application/json");
        let signed_in = SignedIn { user: call.user, read_only: call.read_only };
        request.extension(client).extension(signed_in).body(Body::from(body)).ok()
    });
    let Some(request) = request else { return problem(StatusCode::BAD_REQUEST, "the request is malformed") };
    let Ok(response) = router.oneshot(request).await;
    let (head, body) = response.into_parts();
    match axum::body::to_bytes(body, PAYLOAD_MAX).await {
        Ok(body) if head.headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json") => {
            (head.status, body)
        }
        // axum explains a malformed request in plain text, and an unknown route not at all.
        Ok(text) if text.is_empty() => problem(head.status, head.status),
        Ok(text) => problem(head.status, String::from_utf8_lossy(&text)),
        Err(_) => problem(StatusCode::PAYLOAD_TOO_LARGE, "the answer is too large: ask for a page of it"),
    }
}

async fn forward(meta: &RemoteMeta, request: AdminRequest, body: Bytes) -> (StatusCode, Bytes) {
    for member in meta.members() {
        match member.call(Method::Admin(request.clone()), body.clone(), PATIENCE).await {
            Ok((reply::Result::Admin(AdminResponse { status }), body)) => {
                let status = u16::try_from(status).ok().and_then(|status| StatusCode::from_u16(status).ok());
                return (status.unwrap_or(StatusCode::BAD_GATEWAY), body);
            }
            // A change may have been made, so it is not sent again.
            Err(error @ (NetError::Broken(_) | NetError::Deadline(_))) if request.method != "GET" => {
                return problem(
                    StatusCode::SERVICE_UNAVAILABLE,
                    format!("{error}: check whether the change was made"),
                );
            }
            Ok(_) | Err(_) => {}
        }
    }
    problem(
        StatusCode::SERVICE_UNAVAILABLE,
        "no metadata member answers, or the members run an older release",
    )
}
