//! The routes for the backup to a second site.

use super::{Answer, Problem};
use crate::{
    Admin,
    backup::{
        BackupEnabled, BackupLimitsChange, BackupPage, BackupStatus, BrowseBackup, ClearBackupHistory,
        DisableBackup, NewBackup, ResumeJobs, VerifyBackup,
    },
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use holdfast_gateway_backup::restore::{NewRestore, RestoreJob, RestoreState};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(backup_status, set_backup_limits))
        .routes(routes!(enable_backup))
        .routes(routes!(disable_backup))
        .routes(routes!(verify_backup))
        .routes(routes!(checkpoint_backup))
        .routes(routes!(hand_over_site))
        .routes(routes!(cancel_hand_over))
        .routes(routes!(resume_jobs_after_restore))
        .routes(routes!(acknowledge_lost_history))
        .routes(routes!(clear_backup_history))
        .routes(routes!(browse_backup))
        .routes(routes!(list_restores, start_restore))
        .routes(routes!(stop_restore))
        .routes(routes!(resume_restore))
}

/// The state, the recovery point and the last verification of the backup.
#[utoipa::path(get, path = "/v1/backup", responses((status = 200, body = BackupStatus)))]
async fn backup_status(State(admin): State<Admin>) -> Answer<BackupStatus> {
    admin.backup_status().await.map(Json)
}

/// Changes the backup's retention, bandwidth limit or time between drills.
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

/// Stops all changes, so that another site can take over. It loses nothing once the status has the stage `ready`.
#[utoipa::path(post, path = "/v1/backup/hand-over",
    responses((status = 200, body = BackupStatus), (status = 409, body = Problem)))]
async fn hand_over_site(State(admin): State<Admin>) -> Answer<BackupStatus> {
    admin.hand_over_site().await.map(Json)
}

/// Cancels the hand-over, unless another site takes it first. Changes resume when the status no longer has `hand_over`.
#[utoipa::path(post, path = "/v1/backup/cancel-hand-over",
    responses((status = 200, body = BackupStatus), (status = 409, body = Problem)))]
async fn cancel_hand_over(State(admin): State<Admin>) -> Answer<BackupStatus> {
    admin.cancel_hand_over().await.map(Json)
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

/// Ends the warning that earlier times cannot be restored.
#[utoipa::path(post, path = "/v1/backup/acknowledge",
    responses((status = 200, body = BackupStatus), (status = 409, body = Problem)))]
async fn acknowledge_lost_history(State(admin): State<Admin>) -> Answer<BackupStatus> {
    admin.acknowledge_lost_history().await.map(Json)
}

/// Deletes every recovery point from a full target, and starts the backup again.
#[utoipa::path(post, path = "/v1/backup/clear-history", request_body = ClearBackupHistory,
    responses((status = 200, body = BackupStatus), (status = 409, body = Problem)))]
async fn clear_backup_history(
    State(admin): State<Admin>,
    Json(request): Json<ClearBackupHistory>,
) -> Answer<BackupStatus> {
    admin.clear_backup_history(request.force).await.map(Json)
}

/// Lists the buckets or a folder in the backup. It shows file names, so it is audited.
#[utoipa::path(post, path = "/v1/backup/browse", request_body = BrowseBackup,
    responses((status = 200, body = BackupPage), (status = 400, body = Problem), (status = 404, body = Problem),
        (status = 409, body = Problem)))]
async fn browse_backup(State(admin): State<Admin>, Json(query): Json<BrowseBackup>) -> Answer<BackupPage> {
    admin.browse_backup(query).await.map(Json)
}

/// The last restores into the running site, oldest first.
#[utoipa::path(get, path = "/v1/restores", responses((status = 200, body = Vec<RestoreJob>)))]
async fn list_restores(State(admin): State<Admin>) -> Answer<Vec<RestoreJob>> {
    admin.restores().await.map(Json)
}

/// Starts restoring a file, a folder or a bucket from the backup into the running site.
#[utoipa::path(post, path = "/v1/restores", request_body = NewRestore,
    responses((status = 200, body = RestoreJob), (status = 400, body = Problem), (status = 404, body = Problem),
        (status = 409, body = Problem)))]
async fn start_restore(State(admin): State<Admin>, Json(new): Json<NewRestore>) -> Answer<RestoreJob> {
    admin.start_restore(new).await.map(Json)
}

/// Stops a restore. The files that it has restored stay.
#[utoipa::path(post, path = "/v1/restores/{id}/stop", params(("id" = u64, Path)),
    responses((status = 200, body = RestoreJob), (status = 404, body = Problem)))]
async fn stop_restore(State(admin): State<Admin>, Path(id): Path<u64>) -> Answer<RestoreJob> {
    admin.set_restore_state(id, RestoreState::Stopped).await.map(Json)
}

/// Continues a stopped restore.
#[utoipa::path(post, path = "/v1/restores/{id}/resume", params(("id" = u64, Path)),
    responses((status = 200, body = RestoreJob), (status = 404, body = Problem)))]
async fn resume_restore(State(admin): State<Admin>, Path(id): Path<u64>) -> Answer<RestoreJob> {
    admin.set_restore_state(id, RestoreState::Running).await.map(Json)
}
