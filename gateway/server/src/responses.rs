//! Counts a response that was built in memory against its caller's share, until its last byte is sent.

use bytes::Bytes;
use futures::{FutureExt, StreamExt, stream};
use holdfast_gateway_bucket::{Gateway, admission::Party};
use holdfast_gateway_common::{SMALL_BODY, budget::Reservation, meter::Meter};
use http_body_util::{BodyExt, BodyStream, StreamBody};
use hyper::{
    Method, Response, StatusCode,
    body::{Body as _, Frame},
    header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, RETRY_AFTER},
};
use s3s::Body;

/// The connection keeps the bytes after it has dropped the body, so they carry the reservations.
struct Charged {
    bytes: Bytes,
    _reservations: Vec<Reservation>,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Whether a request changes nothing, so that its response can be discarded.
pub fn is_repeatable(method: &Method) -> bool {
    method.is_safe() || ["PROPFIND", "REPORT", "SEARCH"].contains(&method.as_str())
}

/// Returns false if the share has no room and the response `is_repeatable`. Any other response then keeps what its request
/// has reserved. Downloads have a budget of their own.
pub fn charge(
    gateway: &Gateway,
    party: impl FnOnce() -> Option<Party>,
    meter: &Meter,
    is_repeatable: bool,
    response: &mut Response<Body>,
) -> bool {
    let is_large = |size: &u64| *size > SMALL_BODY as u64 && meter.download_share().is_none();
    let Some(size) = response.body().size_hint().exact().filter(is_large) else { return true };
    let Some(party) = party() else { return true };
    let Some(Some(first)) = response.body_mut().frame().now_or_never() else { return true };
    let bytes = first.as_ref().ok().and_then(Frame::data_ref).filter(|bytes| bytes.len() as u64 == size);
    let Some(bytes) = bytes.cloned() else {
        let frames = stream::iter([first]).chain(BodyStream::new(std::mem::take(response.body_mut())));
        response.headers_mut().entry(CONTENT_LENGTH).or_insert(size.into());
        *response.body_mut() = Body::http_body_unsync(StreamBody::new(frames));
        return true;
    };
    let reservations = match gateway.reserve_response(&party, size) {
        Some(reservation) => vec![reservation],
        None if is_repeatable => return false,
        None => meter.take_reservations(),
    };
    *response.body_mut() = Body::from(Bytes::from_owner(Charged { bytes, _reservations: reservations }));
    true
}

/// The refusal on the web port, in the form of the web API.
pub fn too_many_unread() -> Response<Body> {
    let text = r#"{"code":"busy","message":"Too many of your responses are still being sent: try again in a moment."}"#;
    let mut response = Response::new(Body::from(Bytes::from_static(text.as_bytes())));
    *response.status_mut() = StatusCode::TOO_MANY_REQUESTS;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
    response
}
