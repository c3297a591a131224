//! The routes for the durability estimate.

use super::{Answer, Problem};
use crate::Admin;
use axum::{
    Json,
    extract::{Query, State},
};
use holdfast_server_health::figures::DurabilityReport;
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(durability))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct WhatIf {
    /// Inputs to override: NAME=VALUE, separated by commas.
    what_if: Option<String>,
}

/// The estimated annual durability, with its inputs.
#[utoipa::path(get, path = "/v1/durability", params(WhatIf),
    responses((status = 200, body = DurabilityReport), (status = 409, body = Problem)))]
async fn durability(State(admin): State<Admin>, Query(query): Query<WhatIf>) -> Answer<DurabilityReport> {
    // A query string turns the plus of `profile=8+4` into a space.
    let what_if = query.what_if.unwrap_or_default().replace(' ', "+");
    let what_if: Vec<String> = what_if.split_terminator(',').map(str::to_owned).collect();
    Ok(Json(admin.look().await?.durability(&what_if).await?))
}
