//! The routes for IAM entities, a user's complete access, and signing a user out everywhere.

use super::{Answer, Problem};
use crate::{
    Admin,
    access::{SignedOut, UserAccess},
    users::Search,
};
use axum::{
    Json,
    extract::{Path, Query, State},
};
use holdfast_gateway_identity::iam_admin::{IamEntry, IamKind};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(iam_entries))
        .routes(routes!(user_access))
        .routes(routes!(sign_out_everywhere))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct OwnerFilter {
    /// Only the account of this user; `holdfast` for the root account.
    owner: Option<String>,
}

/// IAM users, groups, roles or policies, by owner and name. Without `limit`, all of them. `after` is an entry's `id`.
#[utoipa::path(get, path = "/v1/iam/{kind}",
    params(("kind" = String, Path, description = "`users`, `groups`, `roles` or `policies`"), OwnerFilter, Search),
    responses((status = 200, body = Vec<IamEntry>), (status = 400, body = Problem)))]
async fn iam_entries(
    State(admin): State<Admin>,
    Path(kind): Path<IamKind>,
    Query(filter): Query<OwnerFilter>,
    Query(page): Query<Search>,
) -> Answer<Vec<IamEntry>> {
    admin.iam_entries(kind, filter.owner, page).await.map(Json)
}

/// Everything that gives a user access, and the credentials that the user gave to others.
#[utoipa::path(get, path = "/v1/users/{user}/access", params(("user" = String, Path)),
    responses((status = 200, body = UserAccess), (status = 404, body = Problem)))]
async fn user_access(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<UserAccess> {
    admin.user_access(name).await.map(Json)
}

/// Ends all sessions, devices, app passwords, access keys, STS sessions and unused links of a user or an IAM user.
#[utoipa::path(post, path = "/v1/users/{user}/sign-out", params(("user" = String, Path)),
    responses((status = 200, body = SignedOut), (status = 404, body = Problem)))]
async fn sign_out_everywhere(State(admin): State<Admin>, Path(name): Path<String>) -> Answer<SignedOut> {
    admin.sign_out_everywhere(name).await.map(Json)
}
