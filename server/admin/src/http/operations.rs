//! Routes for what the console needs besides the cluster's state: health without a quorum, join tokens, and the jobs' rate.

use super::http::{Answer, Api, Problem, Refused};
use axum::{Json, extract::State};
use holdfast_core::roles::{Role, Roles};
use holdfast_meta_raft_machine::ask::SettingsNow;
use holdfast_net::Secret;
use holdfast_server_health::{Health, model::Said};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

const TOKEN_LIFETIME: Duration = Duration::from_secs(60 * 60);

pub fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::new()
        .routes(routes!(health))
        .routes(routes!(create_join_token))
        .routes(routes!(job_limit, set_job_limit))
}

/// This host's last assessment, a few seconds old. Through the web app it also answers without a quorum.
#[utoipa::path(get, path = "/v1/health", responses((status = 200, body = Health)))]
async fn health(State(api): State<Api>) -> Json<Health> {
    Json((api.health)())
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct JoinOrder {
    /// Of `meta`, `storage` and `gateway`.
    roles: Vec<String>,
}

#[derive(Serialize, ToSchema)]
struct JoinToken {
    /// For `holdfast server --join ADDRESS --token TOKEN`.
    address: String,
    token: String,
    seconds: u64,
}

/// Makes a token with which one host can join.
#[utoipa::path(post, path = "/v1/join-tokens", request_body = JoinOrder,
    responses((status = 200, body = JoinToken), (status = 400, body = Problem)))]
async fn create_join_token(State(api): State<Api>, Json(order): Json<JoinOrder>) -> Answer<JoinToken> {
    let role = |name: &String| name.parse::<Role>().ok().filter(|role| *role != Role::Operator);
    let roles: Option<Roles> = order.roles.iter().map(role).collect();
    let roles = roles
        .filter(|roles| *roles != Roles::NONE)
        .ok_or_else(|| Refused::invalid("choose from the roles meta, storage and gateway"))?;
    let cluster = api.look().await?;
    let leader = cluster.health().await?.leader;
    let address =
        cluster.topology.members().find(|(id, _)| id.0 == leader).map(|(_, host)| host.address.clone());
    let token = Secret::new(&api.authority, cluster.make_token(roles, TOKEN_LIFETIME).await?).to_string();
    Ok(Json(JoinToken { address: address.unwrap_or_default(), token, seconds: TOKEN_LIFETIME.as_secs() }))
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct JobLimit {
    /// What background jobs may read and write on each host. 0 is the default rate.
    bytes_per_s: u64,
}

/// The rate limit of background jobs.
#[utoipa::path(get, path = "/v1/job-limit", responses((status = 200, body = JobLimit)))]
async fn job_limit(State(api): State<Api>) -> Answer<JobLimit> {
    Ok(Json(JobLimit { bytes_per_s: api.meta.ask(SettingsNow {}).await?.upkeep_bytes_per_s }))
}

/// Sets the rate limit of background jobs.
#[utoipa::path(put, path = "/v1/job-limit", request_body = JobLimit, responses((status = 200, body = Said)))]
async fn set_job_limit(State(api): State<Api>, Json(limit): Json<JobLimit>) -> Answer<Said> {
    Ok(Json(Said { message: api.look().await?.limit_jobs(limit.bytes_per_s).await? }))
}
