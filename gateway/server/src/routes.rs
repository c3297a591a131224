//! The front ends that share the S3 port: IAM and STS, share links, and MinIO's own paths.

use crate::minio::{self, MinioRoutes};
use holdfast_gateway_common::{Operation, Peer};
use holdfast_gateway_iam::{self as iam, Iam};
use holdfast_gateway_s3::{ExtraRoutes, RequestBody, read_whole, refuse, sender, slow_down};
use holdfast_gateway_web::{Links, Overloaded};
use hyper::{Request, Response, StatusCode};

pub struct Routes {
    pub iam: Iam,
    pub links: Links,
    pub minio: MinioRoutes,
}

#[async_trait::async_trait]
impl ExtraRoutes for Routes {
    async fn link(&self, request: Request<RequestBody>) -> Response<s3s::Body> {
        Operation::set(request.extensions(), "Link");
        self.links
            .answer(request.map(s3s::Body::http_body_unsync))
            .await
            .unwrap_or_else(|Overloaded| slow_down())
    }

    fn is_minio(&self, request: &Request<RequestBody>) -> bool {
        minio::is_reserved(request)
    }

    async fn minio(&self, request: Request<RequestBody>) -> Response<s3s::Body> {
        self.minio.answer(request).await
    }

    fn is_iam(&self, request: &Request<RequestBody>) -> bool {
        iam::is_form(request.method(), request.uri().path(), request.headers())
    }

    async fn iam(&self, request: Request<RequestBody>, request_id: &str) -> Response<s3s::Body> {
        Operation::set(request.extensions(), "IAM");
        let (head, body) = request.into_parts();
        let read = read_whole(body, iam::FORM_BYTES_MAX, sender(&head.extensions)).await.ok();
        let Some(body) = read.filter(|body| body.len() <= iam::FORM_BYTES_MAX) else {
            return refuse(
                StatusCode::BAD_REQUEST,
                "MalformedQueryString",
                "The request body is too large, or was not received in time",
            );
        };
        let Some(peer) = head.extensions.get::<Peer>().copied() else { return slow_down() };
        self.iam.answer(&head.headers, head.uri.path(), body, peer, request_id).await
    }
}
