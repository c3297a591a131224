//! Sends a request to this process's S3 front end without a socket. The admin API changes bucket settings this way, so
//! they pass the same checks as over S3.

use aws_lc_rs::digest::{SHA256, digest};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_common::{Peer, REGION, Tls, s3_client::Signer};
use holdfast_gateway_s3::{Domains, ExtraRoutes, Front, RequestBody, slow_down};
use http_body_util::{BodyExt, Full};
use hyper::{Method, Request, Response, StatusCode, header::HeaderValue, service::service_fn};
use hyper_util::rt::TokioIo;
use std::{
    error::Error,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
};

const REQUESTS_MAX: usize = 64;
const PIPE_BYTES: usize = 64 << 10;

/// Nothing crosses a network, so policies that demand TLS are met.
const LOCAL: Peer =
    Peer { address: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0), tls: Some(Tls::AtProxy) };

pub struct LocalS3 {
    front: Front,
    gateway: Gateway,
}

struct NoExtraRoutes;

#[async_trait::async_trait]
impl ExtraRoutes for NoExtraRoutes {
    async fn link(&self, _: Request<RequestBody>) -> Response<s3s::Body> {
        slow_down()
    }

    fn is_minio(&self, _: &Request<RequestBody>) -> bool {
        false
    }

    async fn minio(&self, _: Request<RequestBody>) -> Response<s3s::Body> {
        slow_down()
    }

    fn is_iam(&self, _: &Request<RequestBody>) -> bool {
        false
    }

    async fn iam(&self, _: Request<RequestBody>, _: &str) -> Response<s3s::Body> {
        slow_down()
    }
}

impl LocalS3 {
    pub fn new(gateway: Gateway) -> Self {
        let front = Front::new(
            gateway.clone(),
            Domains::default(),
            Arc::new(NoExtraRoutes),
            (REQUESTS_MAX, REQUESTS_MAX),
        );
        Self { front, gateway }
    }

    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// A request on a bucket or on one of its subresources, signed with `key`.
    ///
    /// # Errors
    /// If the names cannot be in a URL.
    #[boxed]
    pub async fn send(
        &self,
        key: [String; 2],
        method: Method,
        bucket: &str,
        subresource: Option<&'static str>,
        body: String,
    ) -> Result<(StatusCode, Bytes), Box<dyn Error + Send + Sync>> {
        let signer = Signer::new("http://localhost".parse()?, REGION, &key[0], &key[1]);
        let query = Vec::from_iter(subresource.map(|name| (name, "")));
        let url = signer.url(bucket, "", &query).ok_or("the bucket's name is not valid")?;
        let checksum =
            ("x-amz-checksum-sha256".to_owned(), BASE64_STANDARD.encode(digest(&SHA256, body.as_bytes())));
        let mut headers =
            signer.sign(&method, &url, &Vec::from_iter((method == Method::PUT).then_some(checksum)), None)?;
        headers.insert("host", HeaderValue::from_static("localhost"));
        let target = url.as_str().trim_start_matches("http://localhost");
        let mut request = Request::builder().method(method).uri(target).body(Full::new(Bytes::from(body)))?;
        *request.headers_mut() = headers;
        let request = request.map(|body| body.map_err(std::io::Error::other).boxed_unsync());
        let response = self.exchange_as(subresource.map_or(LOCAL, |_| Peer::ADMIN_API), request).await?;
        Ok((response.status(), response.into_body().collect().await?.to_bytes()))
    }

    /// Sends a signed request. Both bodies are streamed.
    ///
    /// # Errors
    /// If the request's body fails, or the front end closes the connection without a response.
    #[boxed]
    pub async fn exchange(
        &self,
        request: Request<http_body_util::combinators::UnsyncBoxBody<Bytes, std::io::Error>>,
    ) -> hyper::Result<Response<hyper::body::Incoming>> {
        self.exchange_as(LOCAL, request).await
    }

    async fn exchange_as(
        &self,
        peer: Peer,
        request: Request<http_body_util::combinators::UnsyncBoxBody<Bytes, std::io::Error>>,
    ) -> hyper::Result<Response<hyper::body::Incoming>> {
        let (near, far) = tokio::io::duplex(PIPE_BYTES);
        let front = self.front.clone();
        let answer = service_fn(move |request| {
            let front = front.clone();
            async move { front.answer(peer, request).await }
        });
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(near)).await?;
        // Both tasks end when the response has been read or dropped.
        tokio::spawn(connection);
        tokio::spawn(hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(far), answer));
        sender.send_request(request).await
    }
}
