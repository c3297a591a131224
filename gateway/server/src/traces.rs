//! The span and the record of an HTTP request. Both last until the response body is sent.

use bytes::Bytes;
use holdfast_gateway_bucket::requests::OpenRequest;
use holdfast_gateway_common::{Endless, Operation, SMALL_BODY};
use holdfast_gateway_s3::method_label;
use holdfast_net::trace::Span;
use hyper::{
    Method, Request, Response,
    body::{Body, Frame, SizeHint},
};
use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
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

/// A method's name in a record. What clients make up is not one.
pub fn method_name(method: &Method) -> &'static str {
    const NAMES: [&str; 16] = [
        "GET",
        "PUT",
        "HEAD",
        "POST",
        "DELETE",
        "OPTIONS",
        "PATCH",
        "PROPFIND",
        "PROPPATCH",
        "MKCOL",
        "COPY",
        "MOVE",
        "LOCK",
        "UNLOCK",
        "REPORT",
        "SEARCH",
    ];
    NAMES.into_iter().find(|name| *name == method.as_str()).unwrap_or("other")
}

/// Ends the span and the record with the response's body. An endless body ends when `closing` is set.
pub fn finish(
    span: Span,
    mut request: OpenRequest,
    operation: &Operation,
    closing: &Arc<AtomicBool>,
    response: Response<s3s::Body>,
) -> Response<s3s::Body> {
    request.set_status(response.status().as_u16());
    if span.is_sampled() {
        span.rename(operation.name().to_owned());
        span.set("http.response.status_code", i64::from(response.status().as_u16()));
        span.set("aws.request_id", request.id());
        if response.status().is_server_error() {
            span.fail(response.status().to_string());
        }
    } else if let Some(bytes) = response.body().size_hint().exact()
        && bytes <= SMALL_BODY as u64
        && !request.meter.is_paced()
    {
        request.bytes_out = bytes;
        return response;
    }
    let closing = response.extensions().get::<Endless>().map(|_| closing.clone());
    response.map(|body| s3s::Body::http_body_unsync(TracedBody { body, span, request, closing }))
}

struct TracedBody {
    body: s3s::Body,
    span: Span,
    request: OpenRequest,
    closing: Option<Arc<AtomicBool>>,
}

impl Body for TracedBody {
    type Data = Bytes;
    type Error = s3s::StdError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if self.closing.as_ref().is_some_and(|closing| closing.load(Ordering::Relaxed)) {
            return Poll::Ready(None);
        }
        let _current = self.span.enter();
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        match &frame {
            Some(Ok(frame)) => self.request.bytes_out += frame.data_ref().map_or(0, |data| data.len() as u64),
            Some(Err(_)) => self.request.set_broken(),
            None => {}
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        Body::size_hint(&self.body)
    }
}
