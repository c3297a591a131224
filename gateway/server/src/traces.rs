//! The span of an HTTP request. It lasts until the response body is sent.

use bytes::Bytes;
use holdfast_gateway_common::Operation;
use holdfast_gateway_s3::method_label;
use holdfast_net::trace::Span;
use hyper::{
    Request, Response,
    body::{Body, Frame, SizeHint},
};
use std::{
    pin::Pin,
    task::{Context, Poll},
};

/// The path is not recorded, because the path of a share link is a secret.
pub fn start<B>(request: &Request<B>) -> Span {
    let traceparent = request.headers().get("traceparent").and_then(|value| value.to_str().ok());
    let span = Span::root("request", traceparent.unwrap_or_default());
    if span.is_sampled() {
        span.set("http.request.method", method_label(request.method()).to_owned());
    }
    span
}

pub fn finish(span: Span, operation: &Operation, response: Response<s3s::Body>) -> Response<s3s::Body> {
    if !span.is_sampled() {
        return response;
    }
    span.rename(operation.name().to_owned());
    span.set("http.response.status_code", i64::from(response.status().as_u16()));
    if let Some(id) = response.headers().get("x-amz-request-id").and_then(|id| id.to_str().ok()) {
        span.set("aws.request_id", id.to_owned());
    }
    if response.status().is_server_error() {
        span.fail(response.status().to_string());
    }
    response.map(|body| s3s::Body::http_body_unsync(TracedBody { body, span }))
}

struct TracedBody {
    body: s3s::Body,
    span: Span,
}

impl Body for TracedBody {
    type Data = Bytes;
    type Error = s3s::StdError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let _current = self.span.enter();
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        Body::size_hint(&self.body)
    }
}
