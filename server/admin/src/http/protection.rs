//! The routes of the protection period.

use super::{Answer, Problem};
use crate::{
    Admin,
    erasure::{Erased, Erasure},
    protection::{HoldChange, PeriodChange, ProtectionShown, Undeletion},
};
use axum::{
    Json,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(list_protection, enable_protection))
        .routes(routes!(protection, set_protection))
        .routes(routes!(erase_protected))
        .routes(routes!(undelete_space))
        .routes(routes!(set_legal_hold))
}

/// The protection period of each space, and the deleted spaces that can still return.
#[utoipa::path(get, path = "/v1/protection", responses((status = 200, body = [ProtectionShown])))]
async fn list_protection(State(admin): State<Admin>) -> Answer<Vec<ProtectionShown>> {
    admin.list_protection().await.map(Json)
}

/// Gives 30 days to every space for which no period was chosen, and lists those.
#[utoipa::path(post, path = "/v1/protection", responses((status = 200, body = [ProtectionShown])))]
async fn enable_protection(State(admin): State<Admin>) -> Answer<Vec<ProtectionShown>> {
    admin.enable_protection().await.map(Json)
}

/// One bucket's protection period.
#[utoipa::path(get, path = "/v1/protection/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200, body = ProtectionShown), (status = 404, body = Problem)))]
async fn protection(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<ProtectionShown> {
    admin.protection(name).await.map(Json)
}

/// Changes a bucket's protection period.
#[utoipa::path(put, path = "/v1/protection/{bucket}", params(("bucket" = String, Path)), request_body = PeriodChange,
    responses((status = 200, body = ProtectionShown), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn set_protection(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(change): Json<PeriodChange>,
) -> Answer<ProtectionShown> {
    admin.set_protection(name, change).await.map(Json)
}

/// Erases purged and pruned versions before their period ends.
#[utoipa::path(post, path = "/v1/protection/{bucket}/erase", params(("bucket" = String, Path)), request_body = Erasure,
    responses((status = 200, body = Erased), (status = 404, body = Problem)))]
async fn erase_protected(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(erasure): Json<Erasure>,
) -> Answer<Erased> {
    admin.erase_protected(name, erasure).await.map(Json)
}

/// Creates the deleted space `NAME@ID` again. It is empty until it is rewound.
#[utoipa::path(post, path = "/v1/protection/{bucket}/undelete", params(("bucket" = String, Path)), request_body = Undeletion,
    responses((status = 200, body = ProtectionShown), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn undelete_space(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(wanted): Json<Undeletion>,
) -> Answer<ProtectionShown> {
    admin.undelete_space(name, wanted).await.map(Json)
}

/// Places or releases a legal hold on one space, or on all spaces of a user.
#[utoipa::path(put, path = "/v1/legal-holds", request_body = HoldChange,
    responses((status = 200, body = [ProtectionShown]), (status = 400, body = Problem), (status = 404, body = Problem)))]
async fn set_legal_hold(
    State(admin): State<Admin>,
    Json(change): Json<HoldChange>,
) -> Answer<Vec<ProtectionShown>> {
    admin.set_legal_hold(change).await.map(Json)
}
