//! Offers the installers that the operator has put on this gateway.

use super::{
    content::Binary,
    error::{ApiError, ApiResult},
    extract::Path,
};
use crate::{app::App, download::attachment_headers};
use axum::{
    Json,
    body::Body,
    extract::State,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use serde::Serialize;
use std::io;
use tokio::io::AsyncReadExt;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

const PIECE_BYTES: usize = 64 << 10;

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(list_client_packages)).routes(routes!(get_client_package))
}

#[derive(Serialize, ToSchema)]
struct ClientPackage {
    name: String,
    bytes: u64,
}

#[derive(Serialize, ToSchema)]
struct ClientPackages {
    /// By name.
    packages: Vec<ClientPackage>,
}

fn unreadable(error: io::Error) -> ApiError {
    tracing::warn!(%error, "cannot read the folder client-packages");
    let message = "The server cannot read its client packages. Tell your administrator.";
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "busy", message)
}

async fn list(app: &App) -> ApiResult<Vec<ClientPackage>> {
    let found = holdfast_gateway_files::list_client_packages(app.endpoints.client_packages.clone()).await;
    Ok(found.map_err(unreadable)?.into_iter().map(|(name, bytes)| ClientPackage { name, bytes }).collect())
}

/// List the installers of the clients
///
/// They are the files in the folder `client-packages` of the gateway's data directory.
#[utoipa::path(get, path = "/client-packages", responses((status = 200, body = ClientPackages)))]
async fn list_client_packages(State(app): State<App>) -> ApiResult<Json<ClientPackages>> {
    Ok(Json(ClientPackages { packages: list(&app).await? }))
}

/// Download an installer
#[utoipa::path(get, path = "/client-packages/{name}", params(("name" = String, Path)),
    responses((status = 200, body = inline(Binary), content_type = "application/octet-stream")))]
async fn get_client_package(State(app): State<App>, Path(name): Path<String>) -> ApiResult<Response> {
    let package = list(&app).await?.into_iter().find(|package| package.name == name);
    let ClientPackage { name, bytes } = package
        .ok_or_else(|| ApiError::new(StatusCode::NOT_FOUND, "not_found", "there is no such package"))?;
    let file = tokio::fs::File::open(app.endpoints.client_packages.join(&name)).await.map_err(unreadable)?;
    let pieces = futures::stream::try_unfold(file.take(bytes), |mut file| async move {
        let mut piece = Vec::with_capacity(PIECE_BYTES);
        io::Result::Ok((file.read_buf(&mut piece).await? > 0).then_some((piece, file)))
    });
    let mut headers = attachment_headers(name.as_bytes(), "application/octet-stream");
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(bytes));
    Ok((headers, Body::from_stream(pieces)).into_response())
}
