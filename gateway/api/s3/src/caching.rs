//! The response headers that tell browsers and CDNs how long to keep an object.

use crate::access::{Query, Scene};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::ask::Object;
use hyper::{
    HeaderMap, Uri,
    header::{CACHE_CONTROL, EXPIRES, HeaderValue},
};
use s3s::dto::Timestamp;

/// A version never changes. One day bounds how long a cache serves it after it was deleted or made private.
const IMMUTABLE: &str = "public, max-age=86400, immutable";

/// The `Cache-Control` for an object that has none: a version that anybody may read is immutable.
///
/// Signed requests get none, because copy tools would store it with the object.
pub fn default_control(scene: &Scene, object: &Object, version_id: Option<&str>) -> Option<&'static str> {
    // The null version can be overwritten.
    version_id.filter(|id| !id.is_empty() && *id != "null" && matches!(scene.who, Who::Anonymous))?;
    // A shared cache checks neither a policy's conditions nor a customer's key.
    let policy = scene.bucket().ok()?.policy.as_ref();
    let conditional =
        policy.is_some_and(|policy| policy.as_ref().map_or(true, |policy| policy.has_conditions()));
    let keyed = scene.headers().contains_key("x-amz-server-side-encryption-customer-key");
    (!conditional && !keyed && object.version.attributes.expires.is_none()).then_some(IMMUTABLE)
}

/// The `Expires` header: the request's override, or the object's own.
pub fn expires(object: &Object, wanted: Option<&Timestamp>, uri: &Uri) -> Option<HeaderValue> {
    let query = wanted.map(|_| Query::parse(uri.query().unwrap_or_default()));
    let asked = query.as_ref().and_then(|query| query.get("response-expires"));
    HeaderValue::from_str(asked.or(object.version.attributes.expires.as_deref())?).ok()
}

/// The caching headers of a 304 response.
pub fn headers(control: Option<&str>, expires: Option<HeaderValue>) -> HeaderMap {
    let control = control.and_then(|text| HeaderValue::from_str(text).ok());
    let headers = [(CACHE_CONTROL, control), (EXPIRES, expires)];
    headers.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}
