//! The routes for the audit log and the file log.

use super::{Answer, Problem};
use crate::{
    Admin,
    audit::{AuditPageShown, AuditQuery, AuditRetentionChange, AuditRetentionShown},
    file_log::{FileLogQuery, FileLogResults, FileLogSettings, FileLogSettingsChange},
};
use axum::{
    Json,
    extract::{Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(audit_entries))
        .routes(routes!(audit_retention, set_audit_retention))
        .routes(routes!(search_file_log))
        .routes(routes!(file_log_settings, change_file_log_settings))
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

/// Finds who read or changed files. The results name users' files, so each search is recorded in the audit log, and
/// read-only administrators and tokens cannot search.
#[utoipa::path(post, path = "/v1/file-log/search", request_body = FileLogQuery,
    responses((status = 200, body = FileLogResults), (status = 409, body = Problem)))]
async fn search_file_log(
    State(admin): State<Admin>,
    Json(query): Json<FileLogQuery>,
) -> Answer<FileLogResults> {
    admin.search_file_log(query).await.map(Json)
}

/// Shows whether the file log is on, and how much it keeps.
#[utoipa::path(get, path = "/v1/file-log",
    responses((status = 200, body = FileLogSettings), (status = 409, body = Problem)))]
async fn file_log_settings(State(admin): State<Admin>) -> Answer<FileLogSettings> {
    admin.file_log_settings().await.map(Json)
}

/// Turns the file log on or off, or changes how much it keeps.
#[utoipa::path(patch, path = "/v1/file-log", request_body = FileLogSettingsChange,
    responses((status = 200, body = FileLogSettings), (status = 400, body = Problem)))]
async fn change_file_log_settings(
    State(admin): State<Admin>,
    Json(change): Json<FileLogSettingsChange>,
) -> Answer<FileLogSettings> {
    admin.change_file_log_settings(change).await.map(Json)
}
