//! The routes for the backup to a second site.

use super::{Answer, Problem};
use crate::{
    Admin,
    backup::{
        BackupEnabled, BackupLimitsChange, BackupStatus, DisableBackup, NewBackup, ResumeJobs, VerifyBackup,
    },
};
use axum::{
    Json,
    extract::{Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(backup_status, set_backup_limits))
        .routes(routes!(enable_backup))
        .routes(routes!(disable_backup))
        .routes(routes!(verify_backup))
        .routes(routes!(checkpoint_backup))
        .routes(routes!(resume_jobs_after_restore))
}

/// The state, the recovery point and the last verification of the backup.
#[utoipa::path(get, path = "/v1/backup", responses((status = 200, body = BackupStatus)))]
async fn backup_status(State(admin): State<Admin>) -> Answer<BackupStatus> {
    admin.backup_status().await.map(Json)
}

/// Changes the backup's retention or bandwidth limit.
#[utoipa::path(patch, path = "/v1/backup", request_body = BackupLimitsChange,
    responses((status = 200, body = BackupStatus), (status = 400, body = Problem), (status = 409, body = Problem)))]
async fn set_backup_limits(
    State(admin): State<Admin>,
    Json(change): Json<BackupLimitsChange>,
) -> Answer<BackupStatus> {
    admin.set_backup_limits(change).await.map(Json)
}

/// Tests a target and starts the backup to it. For the current target it only changes the limits.
#[utoipa::path(post, path = "/v1/backup/enable", request_body = NewBackup,
    responses((status = 200, body = BackupEnabled), (status = 400, body = Problem), (status = 404, body = Problem),
        (status = 409, body = Problem)))]
async fn enable_backup(State(admin): State<Admin>, Json(new): Json<NewBackup>) -> Answer<BackupEnabled> {
    admin.enable_backup(new).await.map(Json)
}

/// Stops the backup. The target keeps its objects.
#[utoipa::path(post, path = "/v1/backup/disable", request_body = DisableBackup,
    responses((status = 200, body = BackupStatus), (status = 409, body = Problem)))]
async fn disable_backup(
    State(admin): State<Admin>,
    Json(request): Json<DisableBackup>,
) -> Answer<BackupStatus> {
    admin.disable_backup(request.force).await.map(Json)
}

/// Starts a verification of the backup. It has ended when the status no longer says `verifying`.
#[utoipa::path(post, path = "/v1/backup/verify", request_body = VerifyBackup,
    responses((status = 200, body = BackupStatus), (status = 409, body = Problem)))]
async fn verify_backup(
    State(admin): State<Admin>,
    Json(request): Json<VerifyBackup>,
) -> Answer<BackupStatus> {
    admin.verify_backup(request.all).await.map(Json)
}

/// Advances the recovery point as soon as all changes so far are uploaded, at most once a second. It does not wait for that.
#[utoipa::path(post, path = "/v1/backup/checkpoint",
    responses((status = 200, body = BackupStatus), (status = 409, body = Problem)))]
async fn checkpoint_backup(State(admin): State<Admin>) -> Answer<BackupStatus> {
    admin.checkpoint_backup().await.map(Json)
}

/// Resumes lifecycle rules, events, replication and mail after a restore.
#[utoipa::path(post, path = "/v1/backup/resume-jobs", params(ResumeJobs),
    responses((status = 200, body = BackupStatus), (status = 409, body = Problem)))]
async fn resume_jobs_after_restore(
    State(admin): State<Admin>,
    Query(query): Query<ResumeJobs>,
) -> Answer<BackupStatus> {
    admin.resume_jobs_after_restore(query.force.unwrap_or(false)).await.map(Json)
}
