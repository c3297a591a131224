//! The routes for the CSV export of the audit log.

use super::{Answer, Problem};
use crate::{Admin, audit::AuditQuery, audit_export::AuditCsv};
use axum::{
    Json,
    extract::{Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(export_audit))
}

/// One page of the audit log as CSV. A spreadsheet takes no cell for a formula.
#[utoipa::path(get, path = "/v1/audit/export", params(AuditQuery),
    responses((status = 200, body = AuditCsv), (status = 409, body = Problem)))]
async fn export_audit(State(admin): State<Admin>, Query(query): Query<AuditQuery>) -> Answer<AuditCsv> {
    admin.export_audit(query).await.map(Json)
}
