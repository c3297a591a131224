//! Following a folder.

use super::{
    error::ApiResult,
    extract::{Json, Query, User},
    model::AtPath,
};
use crate::app::App;
use axum::http::StatusCode;
use holdfast_gateway_teamwork::follow;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(super) fn routes() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(get_following, set_following))
}

#[derive(Serialize, ToSchema)]
struct Following {
    following: bool,
}

/// Show whether you follow a folder
#[utoipa::path(get, path = "/files/follow", params(AtPath), responses((status = 200, body = Following)))]
async fn get_following(user: User, Query(at): Query<AtPath>) -> ApiResult<Json<Following>> {
    let space = user.open(&at.space).await?;
    Ok(Json(Following {
        following: follow::is_following(&user.files, &user.caller, &space, at.path.as_bytes()).await?,
    }))
}

#[derive(Deserialize, ToSchema)]
struct FollowingChange {
    space: String,
    /// A folder; empty for the whole space.
    path: String,
    following: bool,
}

/// Follow a folder, to be notified of the files that others add to it, or stop following it
#[utoipa::path(put, path = "/files/follow", request_body = FollowingChange, responses((status = 204)))]
async fn set_following(user: User, Json(change): Json<FollowingChange>) -> ApiResult<StatusCode> {
    let space = user.open(&change.space).await?;
    follow::set_following(&user.files, &user.caller, &space, change.path.as_bytes(), change.following)
        .await?;
    Ok(StatusCode::NO_CONTENT)
}
