//! The routes for the object browser.

use super::{Answer, Problem};
use crate::{
    Admin,
    audit::Origin,
    object_requests::{ObjectAddress, ObjectDeleted, ObjectDetails},
    objects::{ObjectPage, ObjectQuery, PresignOrder, Presigned},
};
use axum::{
    Extension, Json,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new()
        .routes(routes!(list_objects))
        .routes(routes!(presign_object))
        .routes(routes!(inspect_object))
        .routes(routes!(delete_object))
}

/// One page of a folder in a bucket.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/list-objects", params(("bucket" = String, Path)), request_body = ObjectQuery,
    responses((status = 200, body = ObjectPage), (status = 404, body = Problem)))]
async fn list_objects(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(query): Json<ObjectQuery>,
) -> Answer<ObjectPage> {
    admin.list_objects(name, query).await.map(Json)
}

/// Makes a link that downloads an object. It ends early when its issuer is no longer an administrator.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/presign", params(("bucket" = String, Path)), request_body = PresignOrder,
    responses((status = 200, body = Presigned), (status = 400, body = Problem)))]
async fn presign_object(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Extension(origin): Extension<Origin>,
    Json(order): Json<PresignOrder>,
) -> Answer<Presigned> {
    admin.presign_object(&origin, name, order).await.map(Json)
}

/// An object's metadata and tags.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/inspect-object", params(("bucket" = String, Path)), request_body = ObjectAddress,
    responses((status = 200, body = ObjectDetails), (status = 404, body = Problem)))]
async fn inspect_object(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(address): Json<ObjectAddress>,
) -> Answer<ObjectDetails> {
    admin.inspect_object(name, address).await.map(Json)
}

/// Deletes an object or one version. Object Lock is never bypassed.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/delete-object", params(("bucket" = String, Path)), request_body = ObjectAddress,
    responses((status = 200, body = ObjectDeleted), (status = 404, body = Problem), (status = 409, body = Problem)))]
async fn delete_object(
    State(admin): State<Admin>,
    Path(name): Path<String>,
    Json(address): Json<ObjectAddress>,
) -> Answer<ObjectDeleted> {
    admin.delete_object(name, address).await.map(Json)
}
