//! The routes for users, access keys and policies.

use super::{Answer, Problem};
use crate::{
    Admin,
    audit::Origin,
    users::{
        CodeShown, KeyChange, KeyFilter, KeyOrder, KeyShown, PolicyShown, RootKeyRotation, Search,
        UserChange, UserDetail, UserOrder, UserShown,
    },
};
use axum::{
    Extension, Json,
    extract::{Path, Query, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(users, create_user))
        .routes(routes!(change_user, delete_user))
        .routes(routes!(make_code))
        .routes(routes!(keys, create_key))
        .routes(routes!(change_key, delete_key))
        .routes(routes!(rotate_root_key))
        .routes(routes!(policies, put_policy))
        .routes(routes!(delete_policy))
}

/// Users, by name. Without `limit`, all of them.
#[utoipa::path(get, path = "/v1/users", params(Search, UserDetail), responses((status = 200, body = Vec<UserShown>)))]
async fn users(
    State(admin): State<Admin>,
    Query(page): Query<Search>,
    Query(detail): Query<UserDetail>,
) -> Answer<Vec<UserShown>> {
    admin.users(page, detail).await.map(Json)
}

/// Makes a user.
#[utoipa::path(post, path = "/v1/users", request_body = UserOrder,
    responses((status = 200, body = UserShown), (status = 409, body = Problem)))]
async fn create_user(State(admin): State<Admin>, Json(order): Json<UserOrder>) -> Answer<UserShown> {
    admin.create_user(order).await.map(Json)
}

/// Changes a user. An IAM user, named `NAME` or `OWNER:NAME`, can be disabled and enabled.
#[utoipa::path(patch, path = "/v1/users/{user}", params(("user" = String, Path)), request_body = UserChange,
    responses((status = 200, body = UserShown), (status = 404, body = Problem)))]
async fn change_user(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    Path(name): Path<String>,
    Json(wanted): Json<UserChange>,
) -> Answer<UserShown> {
    admin.change_user(origin, name, wanted).await.map(Json)
}

/// Makes a code by which one device of a user's can be paired.
#[utoipa::path(post, path = "/v1/users/{user}/code", params(("user" = String, Path)),
    responses((status = 200, body = CodeShown), (status = 404, body = Problem)))]
async fn make_code(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    Path(name): Path<String>,
) -> Answer<CodeShown> {
    admin.make_code(&origin, name).await.map(Json)
}

/// Removes a user with its keys.
#[utoipa::path(delete, path = "/v1/users/{user}", params(("user" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_user(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    Path(name): Path<String>,
) -> Answer<()> {
    admin.delete_user(origin, name).await.map(Json)
}

/// Access keys, without their secrets.
#[utoipa::path(get, path = "/v1/keys", params(KeyFilter), responses((status = 200, body = Vec<KeyShown>)))]
async fn keys(State(admin): State<Admin>, Query(of): Query<KeyFilter>) -> Answer<Vec<KeyShown>> {
    admin.keys(of).await.map(Json)
}

/// Replaces the root key, and returns the new one with its secret.
#[utoipa::path(post, path = "/v1/root-key/rotate", request_body = RootKeyRotation,
    responses((status = 200, body = KeyShown), (status = 400, body = Problem)))]
async fn rotate_root_key(
    State(admin): State<Admin>,
    Json(rotation): Json<RootKeyRotation>,
) -> Answer<KeyShown> {
    admin.rotate_root_key(rotation).await.map(Json)
}

/// Makes an access key.
#[utoipa::path(post, path = "/v1/keys", request_body = KeyOrder,
    responses((status = 200, body = KeyShown), (status = 404, body = Problem)))]
async fn create_key(
    State(admin): State<Admin>,
    Extension(origin): Extension<Origin>,
    Json(order): Json<KeyOrder>,
) -> Answer<KeyShown> {
    admin.create_key(&origin, order).await.map(Json)
}

/// Disables or enables an access key.
#[utoipa::path(patch, path = "/v1/keys/{access_key}", params(("access_key" = String, Path)), request_body = KeyChange,
    responses((status = 200, body = KeyShown), (status = 404, body = Problem)))]
async fn change_key(
    State(admin): State<Admin>,
    Path(access): Path<String>,
    Json(wanted): Json<KeyChange>,
) -> Answer<KeyShown> {
    admin.change_key(access, wanted).await.map(Json)
}

/// Removes an access key.
#[utoipa::path(delete, path = "/v1/keys/{access_key}", params(("access_key" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_key(State(admin): State<Admin>, Path(access): Path<String>) -> Answer<()> {
    admin.delete_key(access).await.map(Json)
}

/// Policies that users can share.
#[utoipa::path(get, path = "/v1/policies", params(Search), responses((status = 200, body = Vec<PolicyShown>)))]
async fn policies(State(admin): State<Admin>, Query(page): Query<Search>) -> Answer<Vec<PolicyShown>> {
    admin.policies(page).await.map(Json)
}

/// Keeps a policy that users can share.
#[utoipa::path(post, path = "/v1/policies", request_body = PolicyShown,
    responses((status = 200, body = PolicyShown), (status = 400, body = Problem)))]
async fn put_policy(State(admin): State<Admin>, Json(policy): Json<PolicyShown>) -> Answer<PolicyShown> {
    admin.put_policy(policy).await.map(Json)
}

/// Removes a policy that nobody has attached.
#[utoipa::path(delete, path = "/v1/policies/{policy}", params(("policy" = String, Path)),
    responses((status = 200), (status = 404, body = Problem)))]
async fn delete_policy(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<()> {
    admin.delete_policy(name).await.map(Json)
}
