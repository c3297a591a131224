//! The routes for health without a quorum, new devices and hosts, garbage collection and the jobs' rate.

use super::{Answer, HealthSource, Problem, older_commands::replace_unknown_codes};
use crate::{
    Admin,
    hosts::{JoinOrder, JoinToken, NewDevice, Rejoin},
    overview::Overview,
};
use axum::{
    Extension, Json,
    extract::{Path, State},
};
use holdfast_meta_raft_machine::ask::SettingsNow;
use holdfast_server_health::{Health, model::Said};
use hyper::HeaderMap;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(overview))
        .routes(routes!(add_device))
        .routes(routes!(create_join_token))
        .routes(routes!(rejoin_node))
        .routes(routes!(resume_collection))
        .routes(routes!(job_limit, set_job_limit))
}

/// It needs no metadata, so gateways serve it too.
pub fn health_route<S: Clone + Send + Sync + 'static>() -> OpenApiRouter<S> {
    OpenApiRouter::new().routes(routes!(health))
}

/// This host's last assessment, a few seconds old. Through the web app it also answers without a quorum.
#[utoipa::path(get, path = "/v1/health", responses((status = 200, body = Health)))]
async fn health(Extension(source): Extension<HealthSource>) -> Json<Health> {
    Json(source())
}

/// What `holdfast status` prints.
#[utoipa::path(get, path = "/v1/overview", responses((status = 200, body = Overview)))]
async fn overview(State(admin): State<Admin>, headers: HeaderMap) -> Json<Overview> {
    let mut overview = admin.overview().await;
    replace_unknown_codes(&headers, &mut overview.status.health.reasons);
    Json(overview)
}

/// Formats an empty directory on a running storage node, and adds it as a device.
#[utoipa::path(post, path = "/v1/devices", request_body = NewDevice,
    responses((status = 200, body = Said), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn add_device(State(admin): State<Admin>, Json(new): Json<NewDevice>) -> Answer<Said> {
    Ok(Json(Said { message: admin.add_device(new).await? }))
}

/// Makes a token with which one host can join.
#[utoipa::path(post, path = "/v1/join-tokens", request_body = JoinOrder,
    responses((status = 200, body = JoinToken), (status = 400, body = Problem)))]
async fn create_join_token(State(admin): State<Admin>, Json(order): Json<JoinOrder>) -> Answer<JoinToken> {
    admin.create_join_token(order).await.map(Json)
}

/// Revokes the certificate of a stopped host, and creates a token with which it joins again with its disks.
#[utoipa::path(post, path = "/v1/nodes/{node}/rejoin", params(("node" = String, Path)), request_body = Rejoin,
    responses((status = 200, body = JoinToken), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn rejoin_node(
    State(admin): State<Admin>,
    Path(node): Path<String>,
    Json(rejoin): Json<Rejoin>,
) -> Answer<JoinToken> {
    admin.rejoin_node(&node, rejoin).await.map(Json)
}

/// Resumes garbage collection after a failed reference-count audit.
#[utoipa::path(post, path = "/v1/collection/resume", responses((status = 200, body = Said)))]
async fn resume_collection(State(admin): State<Admin>) -> Answer<Said> {
    Ok(Json(Said { message: admin.look().await?.resume_collection().await? }))
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct JobLimit {
    /// What background jobs may read and write on each host. 0 is the default rate.
    bytes_per_s: u64,
}

/// The rate limit of background jobs.
#[utoipa::path(get, path = "/v1/job-limit", responses((status = 200, body = JobLimit)))]
async fn job_limit(State(admin): State<Admin>) -> Answer<JobLimit> {
    Ok(Json(JobLimit { bytes_per_s: admin.meta.ask(SettingsNow {}).await?.upkeep_bytes_per_s }))
}

/// Sets the rate limit of background jobs.
#[utoipa::path(put, path = "/v1/job-limit", request_body = JobLimit, responses((status = 200, body = Said)))]
async fn set_job_limit(State(admin): State<Admin>, Json(limit): Json<JobLimit>) -> Answer<Said> {
    Ok(Json(Said { message: admin.look().await?.limit_jobs(limit.bytes_per_s).await? }))
}
