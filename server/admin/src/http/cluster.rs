//! The routes for devices, hosts, pools, jobs and metadata members.

use super::{Answer, Problem};
use crate::{
    Admin, AdminError, Code,
    pools::{NewPool, PoolUpdate},
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use holdfast_meta_raft_machine::records::Job;
use holdfast_server_config::flags::storage_class;
use holdfast_server_health::model::{
    Device, DeviceOrder, Group, GroupDetail, JobStatus, Member, Node, Plan, Pool, PoolOrder, PoolSetOrder,
    Said, Status,
};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(status))
        .routes(routes!(devices))
        .routes(routes!(order_device))
        .routes(routes!(acknowledge_device))
        .routes(routes!(nodes))
        .routes(routes!(drain_node))
        .routes(routes!(remove_node))
        .routes(routes!(pools, create_pool, set_pool))
        .routes(routes!(groups))
        .routes(routes!(group))
        .routes(routes!(jobs))
        .routes(routes!(pause_job))
        .routes(routes!(resume_job))
        .routes(routes!(start_scrub))
        .routes(routes!(members))
        .routes(routes!(remove_member))
        .routes(routes!(transfer_leader))
        .routes(routes!(plan))
}

/// The cluster's health.
#[utoipa::path(get, path = "/v1/status", responses((status = 200, body = Status)))]
async fn status(State(admin): State<Admin>) -> Answer<Status> {
    Ok(Json(admin.look().await?.status().await?))
}

/// Devices with their load.
#[utoipa::path(get, path = "/v1/devices", responses((status = 200, body = Vec<Device>)))]
async fn devices(State(admin): State<Admin>) -> Answer<Vec<Device>> {
    Ok(Json(admin.look().await?.devices().await?))
}

/// Changes what becomes of a device.
#[utoipa::path(patch, path = "/v1/devices/{device}", params(("device" = u32, Path)), request_body = DeviceOrder,
    responses((status = 200, body = Said), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn order_device(
    State(admin): State<Admin>,
    Path(device): Path<u32>,
    Json(order): Json<DeviceOrder>,
) -> Answer<Said> {
    let message = admin.look().await?.order_device(device, &order).await?;
    Ok(Json(Said { message }))
}

/// Clears the warning about a device's read errors, until the next error.
#[utoipa::path(post, path = "/v1/devices/{device}/acknowledge", params(("device" = u32, Path)),
    responses((status = 200, body = Said), (status = 404, body = Problem)))]
async fn acknowledge_device(State(admin): State<Admin>, Path(device): Path<u32>) -> Answer<Said> {
    Ok(Json(Said { message: admin.acknowledge_device(device).await? }))
}

/// Hosts.
#[utoipa::path(get, path = "/v1/nodes", responses((status = 200, body = Vec<Node>)))]
async fn nodes(State(admin): State<Admin>) -> Answer<Vec<Node>> {
    Ok(Json(admin.look().await?.nodes().await?))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Checks {
    /// Goes on although the host has the last copies of some data, or the others have no room for its shards.
    #[serde(default)]
    skip_checks: bool,
}

/// Drains all devices of a host.
#[utoipa::path(post, path = "/v1/nodes/{node}/drain", params(("node" = String, Path), Checks),
    responses((status = 200, body = Said), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn drain_node(
    State(admin): State<Admin>,
    Path(node): Path<String>,
    Query(checks): Query<Checks>,
) -> Answer<Said> {
    let message = admin.look().await?.drain_node(&node, checks.skip_checks).await?;
    Ok(Json(Said { message }))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Force {
    /// Though shards are on its devices.
    #[serde(default)]
    force: bool,
}

/// Removes a host from the cluster permanently.
#[utoipa::path(delete, path = "/v1/nodes/{node}", params(("node" = String, Path), Force, Checks),
    responses((status = 200, body = Said), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn remove_node(
    State(admin): State<Admin>,
    Path(node): Path<String>,
    Query(how): Query<Force>,
    Query(checks): Query<Checks>,
) -> Answer<Said> {
    let message = admin.look().await?.remove_node(&node, how.force, checks.skip_checks).await?;
    Ok(Json(Said { message }))
}

/// Pools.
#[utoipa::path(get, path = "/v1/pools", responses((status = 200, body = Vec<Pool>)))]
async fn pools(State(admin): State<Admin>) -> Answer<Vec<Pool>> {
    Ok(Json(admin.look().await?.pools_with_progress().await?))
}

/// Makes a pool.
#[utoipa::path(post, path = "/v1/pools", request_body = PoolOrder,
    responses((status = 200, body = Said), (status = 400, body = Problem), (status = 409, body = Problem)))]
async fn create_pool(State(admin): State<Admin>, Json(wanted): Json<PoolOrder>) -> Answer<Said> {
    let profile = wanted.profile.map(|text| text.parse()).transpose();
    let profile = profile.map_err(|error| AdminError::invalid(format!("{error}")))?;
    let domain = wanted.domain.map(|text| text.parse()).transpose();
    let domain = domain.map_err(|error| AdminError::invalid(format!("{error}")))?;
    let class = wanted.class.as_deref().map(storage_class).transpose().map_err(AdminError::invalid)?;
    let wanted = NewPool { profile, domain, groups: wanted.groups, class, on: wanted.on };
    let message = admin.look().await?.create_pool(&wanted).await?;
    Ok(Json(Said { message }))
}

/// Changes a pool's profile, failure domain, number of placement groups or device class.
#[utoipa::path(patch, path = "/v1/pools", request_body = PoolSetOrder,
    responses((status = 200, body = Said), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn set_pool(State(admin): State<Admin>, Json(wanted): Json<PoolSetOrder>) -> Answer<Said> {
    let profile = wanted.profile.map(|text| text.parse()).transpose();
    let profile = profile.map_err(|error| AdminError::invalid(format!("{error}")))?;
    let domain = wanted.domain.map(|text| text.parse()).transpose();
    let domain = domain.map_err(|error| AdminError::invalid(format!("{error}")))?;
    let class = wanted.class.as_deref().map(storage_class).transpose().map_err(AdminError::invalid)?;
    let wanted = PoolUpdate { profile, domain, groups: wanted.groups, class, on: wanted.on };
    Ok(Json(Said { message: admin.look().await?.set_pool(&wanted).await? }))
}

/// Placement groups.
#[utoipa::path(get, path = "/v1/groups", responses((status = 200, body = Vec<Group>)))]
async fn groups(State(admin): State<Admin>) -> Answer<Vec<Group>> {
    Ok(Json(admin.look().await?.groups().await?))
}

/// A placement group with its packs.
#[utoipa::path(get, path = "/v1/groups/{group}", params(("group" = u32, Path)),
    responses((status = 200, body = GroupDetail), (status = 404, body = Problem)))]
async fn group(State(admin): State<Admin>, Path(group): Path<u32>) -> Answer<GroupDetail> {
    Ok(Json(admin.look().await?.group(group).await?))
}

/// Long work of the cluster itself.
#[utoipa::path(get, path = "/v1/jobs", responses((status = 200, body = Vec<JobStatus>)))]
async fn jobs(State(admin): State<Admin>) -> Answer<Vec<JobStatus>> {
    Ok(Json(admin.look().await?.jobs().await?))
}

async fn set_paused(admin: &Admin, job: &str, paused: bool) -> Answer<Said> {
    let job: Job = job.parse().map_err(|error| AdminError::new(Code::NotFound, error))?;
    let message = admin.look().await?.pause_job(job, paused).await?;
    Ok(Json(Said { message }))
}

/// Pauses a job.
#[utoipa::path(post, path = "/v1/jobs/{job}/pause", params(("job" = String, Path)),
    responses((status = 200, body = Said), (status = 404, body = Problem)))]
async fn pause_job(State(admin): State<Admin>, Path(job): Path<String>) -> Answer<Said> {
    set_paused(&admin, &job, true).await
}

/// Lets a job go on.
#[utoipa::path(post, path = "/v1/jobs/{job}/resume", params(("job" = String, Path)),
    responses((status = 200, body = Said), (status = 404, body = Problem)))]
async fn resume_job(State(admin): State<Admin>, Path(job): Path<String>) -> Answer<Said> {
    set_paused(&admin, &job, false).await
}

/// Has every device scrubbed now.
#[utoipa::path(post, path = "/v1/scrub", responses((status = 200, body = Said)))]
async fn start_scrub(State(admin): State<Admin>) -> Answer<Said> {
    let message = admin.look().await?.start_scrub().await?;
    Ok(Json(Said { message }))
}

/// Metadata members.
#[utoipa::path(get, path = "/v1/members", responses((status = 200, body = Vec<Member>)))]
async fn members(State(admin): State<Admin>) -> Answer<Vec<Member>> {
    Ok(Json(admin.look().await?.members().await?))
}

/// Takes the metadata off a host.
#[utoipa::path(delete, path = "/v1/members/{host}", params(("host" = String, Path)),
    responses((status = 200, body = Said), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn remove_member(State(admin): State<Admin>, Path(host): Path<String>) -> Answer<Said> {
    let message = admin.look().await?.remove_member(&host).await?;
    Ok(Json(Said { message }))
}

/// Hands leadership of the metadata to a member.
#[utoipa::path(post, path = "/v1/members/{host}/lead", params(("host" = String, Path)),
    responses((status = 200, body = Said), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn transfer_leader(State(admin): State<Admin>, Path(host): Path<String>) -> Answer<Said> {
    let message = admin.look().await?.transfer_leader(&host).await?;
    Ok(Json(Said { message }))
}

/// What the placement planner would change now.
#[utoipa::path(get, path = "/v1/plan", responses((status = 200, body = Plan), (status = 409, body = Problem)))]
async fn plan(State(admin): State<Admin>) -> Answer<Plan> {
    Ok(Json(admin.look().await?.plan().await?))
}
