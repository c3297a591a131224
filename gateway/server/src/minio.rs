//! The paths below `/minio/` on the S3 port that MinIO's clients call. All other paths belong to a bucket of that name.

use crate::minio_health::{AvailabilityCheck, MinioProbe};
use bytes::Bytes;
use futures::future::BoxFuture;
use holdfast_gateway_common::Operation;
use holdfast_gateway_s3::{RequestBody, read_whole, sender};
use hyper::{Request, Response, http::request::Parts};
use std::sync::Arc;

/// These paths are reserved even if a bucket `minio` exists. Otherwise its owner would receive the admin calls, and
/// `mc admin user disable` would report success after it has stored an object.
const ADMIN_PREFIXES: [&str; 2] = ["/minio/admin/v3/", "/minio/admin/v4/"];

/// The largest body of an admin call. It is read before the caller is known, and MinIO's policies have 20 KiB at most.
pub const MINIO_BODY_MAX: usize = 64 << 10;

/// Answers an admin call. The body is `None` if it is too large or did not arrive.
pub type MinioAdmin =
    Arc<dyn Fn(Parts, Option<Bytes>) -> BoxFuture<'static, Response<s3s::Body>> + Send + Sync>;

/// The handlers that `server/node` supplies.
pub struct MinioRoutes {
    pub admin: MinioAdmin,
    pub availability: AvailabilityCheck,
}

fn is_admin(path: &str) -> bool {
    ADMIN_PREFIXES.iter().any(|prefix| path.starts_with(prefix))
}

/// Whether [`MinioRoutes`] answers a request in path style. It runs for each S3 request.
pub(crate) fn is_reserved(request: &Request<RequestBody>) -> bool {
    is_admin(request.uri().path()) || MinioProbe::of(request).is_some()
}

impl MinioRoutes {
    pub(crate) async fn answer(&self, request: Request<RequestBody>) -> Response<s3s::Body> {
        if let Some(probe) = MinioProbe::of(&request) {
            Operation::set(request.extensions(), "Health");
            return probe.answer(&self.availability);
        }
        Operation::set(request.extensions(), "MinioAdmin");
        let (head, body) = request.into_parts();
        let body = read_whole(body, MINIO_BODY_MAX, sender(&head.extensions)).await.ok();
        (self.admin)(head, body.filter(|body| body.len() <= MINIO_BODY_MAX)).await
    }
}
