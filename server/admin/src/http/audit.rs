//! The routes for the audit log.

use super::{Answer, Problem};
use crate::{
    Admin,
    audit::{AuditPageShown, AuditQuery, AuditRetentionChange, AuditRetentionShown},
};
use axum::{
    Json,
    extract::{Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(audit_entries)).routes(routes!(audit_retention, set_audit_retention))
}

/// Lists audit log entries, newest first.
#[utoipa::path(get, path = "/v1/audit", params(AuditQuery),
    responses((status = 200, body = AuditPageShown), (status = 409, body = Problem)))]
async fn audit_entries(
    State(admin): State<Admin>,
    Query(query): Query<AuditQuery>,
) -> Answer<AuditPageShown> {
    admin.audit_entries(query).await.map(Json)
}

/// Shows how long audit log entries are kept.
#[utoipa::path(get, path = "/v1/audit/retention",
    responses((status = 200, body = AuditRetentionShown), (status = 409, body = Problem)))]
async fn audit_retention(State(admin): State<Admin>) -> Answer<AuditRetentionShown> {
    admin.audit_retention().await.map(Json)
}

/// Changes how long audit log entries are kept.
#[utoipa::path(patch, path = "/v1/audit/retention", request_body = AuditRetentionChange,
    responses((status = 200, body = AuditRetentionShown), (status = 400, body = Problem)))]
async fn set_audit_retention(
    State(admin): State<Admin>,
    Json(change): Json<AuditRetentionChange>,
) -> Answer<AuditRetentionShown> {
    admin.set_audit_retention(change).await.map(Json)
}
