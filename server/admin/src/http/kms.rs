//! The routes for encryption keys.

use super::{Answer, Problem};
use crate::{
    Admin,
    kms::{KmsKeyChange, KmsKeyOrder, KmsKeyShown, KmsWrapping},
};
use axum::{
    Json,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(kms_keys, create_kms_key))
        .routes(routes!(change_kms_key))
        .routes(routes!(wrap_kms_keys))
}

/// Encryption keys.
#[utoipa::path(get, path = "/v1/kms-keys", responses((status = 200, body = Vec<KmsKeyShown>)))]
async fn kms_keys(State(admin): State<Admin>) -> Answer<Vec<KmsKeyShown>> {
    admin.kms_keys().await.map(Json)
}

/// Makes an encryption key.
#[utoipa::path(post, path = "/v1/kms-keys", request_body = KmsKeyOrder,
    responses((status = 200, body = KmsKeyShown), (status = 409, body = Problem)))]
async fn create_kms_key(State(admin): State<Admin>, Json(order): Json<KmsKeyOrder>) -> Answer<KmsKeyShown> {
    admin.create_kms_key(order).await.map(Json)
}

/// Gives an encryption key a new version, disables it, or enables it again.
#[utoipa::path(patch, path = "/v1/kms-keys/{id}", params(("id" = String, Path)), request_body = KmsKeyChange,
    responses((status = 200, body = KmsKeyShown), (status = 404, body = Problem)))]
async fn change_kms_key(
    State(admin): State<Admin>,
    Path(id): Path<String>,
    Json(wanted): Json<KmsKeyChange>,
) -> Answer<KmsKeyShown> {
    admin.change_kms_key(id, wanted).await.map(Json)
}

/// Wraps all existing and future encryption keys with Vault, or keeps them in the metadata again.
#[utoipa::path(put, path = "/v1/kms-wrapping", request_body = KmsWrapping,
    responses((status = 200, body = Vec<KmsKeyShown>), (status = 409, body = Problem), (status = 503, body = Problem)))]
async fn wrap_kms_keys(
    State(admin): State<Admin>,
    Json(wanted): Json<KmsWrapping>,
) -> Answer<Vec<KmsKeyShown>> {
    admin.wrap_kms_keys(wanted).await.map(Json)
}
