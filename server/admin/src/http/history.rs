//! The routes for traffic and capacity charts.

use super::Answer;
use crate::{
    Admin,
    history::{CapacityOutlook, Period, TrafficHistory},
};
use axum::{
    Json,
    extract::{Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(traffic)).routes(routes!(capacity))
}

/// Throughput, latency and errors of S3 over the last hours.
#[utoipa::path(get, path = "/v1/traffic", params(Period), responses((status = 200, body = TrafficHistory)))]
async fn traffic(State(admin): State<Admin>, Query(period): Query<Period>) -> Answer<TrafficHistory> {
    admin.traffic(period).await.map(Json)
}

/// Usable capacity, savings, and when the disks will be full.
#[utoipa::path(get, path = "/v1/capacity", responses((status = 200, body = CapacityOutlook)))]
async fn capacity(State(admin): State<Admin>) -> Answer<CapacityOutlook> {
    admin.capacity().await.map(Json)
}
