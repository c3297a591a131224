//! The routes for the object browser.

use super::{Answer, Problem};
use crate::{
    Admin,
    audit::Origin,
    objects::{ObjectPage, ObjectQuery, PresignOrder, Presigned},
};
use axum::{
    Extension, Json,
    extract::{Path, State},
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub fn routes() -> OpenApiRouter<Admin> {
    OpenApiRouter::new().routes(routes!(list_objects)).routes(routes!(presign_object))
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
