//! WebDAV on the file service.

use holdfast_gateway_common::Peer;
use holdfast_gateway_files::Files;
use hyper::{Request, Response, StatusCode};

#[derive(Clone)]
pub struct Dav;

impl Dav {
    pub fn new(_files: Files) -> Self {
        Self
    }

    pub async fn answer(&self, _peer: Peer, _request: Request<s3s::Body>) -> Response<s3s::Body> {
        let mut response = Response::new(s3s::Body::empty());
        *response.status_mut() = StatusCode::NOT_IMPLEMENTED;
        response
    }
}
