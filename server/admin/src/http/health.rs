//! The routes for maintenance mode, simulated losses, confirming the time, damaged objects and usage.

use super::{Answer, Problem, older_commands::replace_unknown_codes};
use crate::{
    Admin, AdminError, Code,
    health::{DAMAGED_MAX, DamagedPage, MaintenanceWindow, UsagePage},
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use holdfast_meta_raft_machine::health::BUCKETS_MAX;
use holdfast_server_health::{impact::Impact, model::Said};
use hyper::HeaderMap;
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(ok_to_stop))
        .routes(routes!(what_if))
        .routes(routes!(confirm_time))
        .routes(routes!(maintenance))
        .routes(routes!(start_maintenance, stop_maintenance))
        .routes(routes!(damaged_objects))
        .routes(routes!(bucket_usage))
}

/// Whether quorum, reads and writes would continue without a host.
#[utoipa::path(get, path = "/v1/nodes/{node}/ok-to-stop", params(("node" = String, Path)),
    responses((status = 200, body = Impact), (status = 404, body = Problem)))]
async fn ok_to_stop(
    State(admin): State<Admin>,
    Path(node): Path<String>,
    headers: HeaderMap,
) -> Answer<Impact> {
    let mut impact = admin.look().await?.ok_to_stop(&node).await?;
    replace_unknown_codes(&headers, &mut impact.reasons);
    Ok(Json(impact))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Lose {
    /// Hosts, device IDs, racks or zones, separated by commas.
    lose: String,
}

/// The effect of a loss. Nothing is changed.
#[utoipa::path(get, path = "/v1/what-if", params(Lose),
    responses((status = 200, body = Impact), (status = 400, body = Problem)))]
async fn what_if(
    State(admin): State<Admin>,
    Query(wanted): Query<Lose>,
    headers: HeaderMap,
) -> Answer<Impact> {
    let names: Vec<String> = wanted.lose.split(',').map(str::to_owned).collect();
    let mut impact = admin.look().await?.what_if(&names).await?;
    replace_unknown_codes(&headers, &mut impact.reasons);
    Ok(Json(impact))
}

/// Confirms that the hosts' clocks are right after a jump. Data that has expired by them is then deleted.
#[utoipa::path(post, path = "/v1/time/confirm", responses((status = 200, body = Said), (status = 409, body = Problem)))]
async fn confirm_time(State(admin): State<Admin>) -> Answer<Said> {
    Ok(Json(Said { message: admin.look().await?.confirm_time().await? }))
}

/// Hosts in maintenance mode.
#[utoipa::path(get, path = "/v1/maintenance", responses((status = 200, body = Vec<MaintenanceWindow>)))]
async fn maintenance(State(admin): State<Admin>) -> Answer<Vec<MaintenanceWindow>> {
    Ok(Json(admin.look().await?.maintenance().await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct MaintenanceOrder {
    /// Such as `30m`; at most `7d`.
    duration: String,
    #[serde(default)]
    reason: String,
}

/// Starts or renews a host's maintenance mode.
#[utoipa::path(put, path = "/v1/maintenance/{node}", params(("node" = String, Path)), request_body = MaintenanceOrder,
    responses((status = 200, body = Said), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn start_maintenance(
    State(admin): State<Admin>,
    Path(node): Path<String>,
    Json(order): Json<MaintenanceOrder>,
) -> Answer<Said> {
    let duration = humantime::parse_duration(&order.duration)
        .map_err(|error| AdminError::new(Code::InvalidRequest, format!("invalid duration: {error}")))?;
    let message = admin.look().await?.start_maintenance(&node, duration, order.reason).await?;
    Ok(Json(Said { message }))
}

/// Ends a host's maintenance mode.
#[utoipa::path(delete, path = "/v1/maintenance/{node}", params(("node" = String, Path)),
    responses((status = 200, body = Said), (status = 404, body = Problem)))]
async fn stop_maintenance(State(admin): State<Admin>, Path(node): Path<String>) -> Answer<Said> {
    let message = admin.look().await?.stop_maintenance(&node).await?;
    Ok(Json(Said { message }))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Paging {
    /// The `next` of the previous page.
    after: Option<String>,
    /// At most 1000, which is the default.
    limit: Option<u32>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct InBucket {
    /// Search only this bucket.
    bucket: Option<String>,
}

/// Object versions that cannot be read.
#[utoipa::path(get, path = "/v1/objects/damaged", params(InBucket, Paging),
    responses((status = 200, body = DamagedPage), (status = 404, body = Problem)))]
async fn damaged_objects(
    State(admin): State<Admin>,
    Query(only): Query<InBucket>,
    Query(page): Query<Paging>,
) -> Answer<DamagedPage> {
    let (cluster, limit) = (admin.look().await?, page.limit.unwrap_or(DAMAGED_MAX));
    Ok(Json(cluster.damaged_objects(only.bucket.as_deref(), page.after.as_deref(), limit).await?))
}

/// Objects and bytes in each bucket.
#[utoipa::path(get, path = "/v1/usage", params(Paging), responses((status = 200, body = UsagePage)))]
async fn bucket_usage(State(admin): State<Admin>, Query(page): Query<Paging>) -> Answer<UsagePage> {
    Ok(Json(admin.look().await?.bucket_usage(page.after, page.limit.unwrap_or(BUCKETS_MAX)).await?))
}
