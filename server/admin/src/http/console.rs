//! Carries the console's requests from a gateway to the admin API, which runs on the metadata members.

use super::{HealthSource, PATIENCE, SignedIn, content, operations, problem};
use crate::{AdminError, Code};
use axum::{
    Extension, Router,
    body::Body,
    middleware,
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use holdfast_core::roles::Role;
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_server::{AdminApi, AdminCall, LocalS3};
use holdfast_meta_raft_server::RemoteMeta;
use holdfast_net::{Answer, Caller, NetError, PAYLOAD_MAX};
use holdfast_proto::{AdminRequest, AdminResponse, Failure, call::Method, failure, reply};
use hyper::{HeaderMap, Request, StatusCode, header};
use std::{net::SocketAddr, sync::Arc};
use tower::ServiceExt;

/// `local` is the admin API of this host, if it is a member. Other hosts answer for their own health, and forward the rest.
pub fn admin_api(
    local: Option<Router>,
    meta: RemoteMeta,
    health: HealthSource,
    gateway: &Gateway,
) -> AdminApi {
    let (s3, own_meta) = (Arc::new(LocalS3::new(gateway.clone())), gateway.meta().clone());
    let router = local.unwrap_or_else(|| {
        Router::from(operations::health_route::<()>())
            .fallback(move |Extension(request): Extension<AdminRequest>, body: Bytes| {
                forward(meta.clone(), request, body)
            })
            .layer(Extension(health))
            .layer(middleware::map_response(problem::ensure))
    });
    AdminApi {
        content: Arc::new(move |call: AdminCall, headers: HeaderMap, body: Body| {
            Box::pin(content::serve(s3.clone(), own_meta.clone(), call, headers, body))
        }),
        call: Arc::new(move |call: AdminCall| {
            let AdminCall { method, path, body, user, client, read_only } = call;
            let request = AdminRequest {
                method: method.to_string(),
                path,
                user,
                client: client.to_string(),
                read_only,
            };
            Box::pin(serve(router.clone(), request, body))
        }),
    }
}

/// A member's side of a forwarded request. `from` must have passed `MetaService::check`.
pub async fn answer(router: Option<Router>, from: Caller, request: AdminRequest, body: Bytes) -> Answer {
    if !from.has(Role::Gateway) {
        return Err(Failure::new(failure::Code::Denied, "only gateways may forward admin requests"));
    }
    let router = router
        .ok_or_else(|| Failure::new(failure::Code::NotLeader, "this host does not serve the admin API"))?;
    let (status, body) = serve(router, request, body).await;
    Ok((reply::Result::Admin(AdminResponse { status: status.as_u16().into() }), body))
}

async fn serve(router: Router, call: AdminRequest, body: Bytes) -> (StatusCode, Bytes) {
    let request = call.client.parse::<SocketAddr>().ok().and_then(|client| {
        let request = Request::builder()
            .method(&*call.method)
            .uri(&call.path)
            .header(header::CONTENT_TYPE, "application/json");
        let signed_in = SignedIn { user: call.user.clone(), read_only: call.read_only };
        request.extension(client).extension(signed_in).extension(call.clone()).body(Body::from(body)).ok()
    });
    let Some(request) = request else {
        return problem::encode(&AdminError::invalid("the request is malformed"));
    };
    let Ok(response) = router.oneshot(request).await;
    let (head, body) = response.into_parts();
    match axum::body::to_bytes(body, PAYLOAD_MAX).await {
        Ok(body) => (head.status, body),
        Err(_) => problem::encode(&AdminError::new(
            Code::TooLarge,
            "the response is too large: request it in pages with `limit`",
        )),
    }
}

async fn forward(meta: RemoteMeta, request: AdminRequest, body: Bytes) -> Response {
    for member in meta.members() {
        match member.call(Method::Admin(request.clone()), body.clone(), PATIENCE).await {
            Ok((reply::Result::Admin(AdminResponse { status }), body)) => {
                let status = u16::try_from(status).ok().and_then(|status| StatusCode::from_u16(status).ok());
                return match status.unwrap_or(StatusCode::BAD_GATEWAY) {
                    status if status.is_success() => {
                        (status, [(header::CONTENT_TYPE, "application/json")], body).into_response()
                    }
                    // Members of older releases send no code.
                    status => problem::response(status, &problem::decode(status, &body)),
                };
            }
            // A change may have been made, so it is not sent again.
            Err(error @ (NetError::Broken(_) | NetError::Deadline(_))) if request.method != "GET" => {
                let text = format!("{error}: check whether the change was made");
                return AdminError::new(Code::MetadataUnavailable, text).into_response();
            }
            Ok(_) | Err(_) => {}
        }
    }
    let text = "no metadata member answers, or the members run an older release";
    AdminError::new(Code::MetadataUnavailable, text).into_response()
}
