//! What presigned URLs say in their query that others say in headers.

use super::asked::RequestBody;
use crate::{Query, digest::is_of_nothing};
use hyper::{Request, header};

/// Presigned URLs may carry `x-amz-*` headers and conditions in their query, where they are signed like all of it. Here they become headers,
/// so that what judges a request and what carries it out read the same. Whether all of them could.
pub fn hoist(request: &mut Request<RequestBody>) -> bool {
    const CONDITIONS: [&str; 2] = ["if-match", "if-none-match"];
    const SIGNATURE: [&str; 7] = [
        "x-amz-algorithm",
        "x-amz-credential",
        "x-amz-date",
        "x-amz-expires",
        "x-amz-signedheaders",
        "x-amz-signature",
        "x-amz-content-sha256",
    ];
    let query = Query::parse(request.uri().query().unwrap_or_default());
    if query.get("X-Amz-Signature").is_none() {
        return true;
    }
    // A URL is written down in too many places to hold a key.
    if query.pairs().any(|(name, _)| name.to_ascii_lowercase().contains("-customer-key")) {
        return false;
    }
    let of_nothing = query.pairs().find(|(name, value)| is_of_nothing(&name.to_ascii_lowercase(), value));
    for (name, value) in query.pairs() {
        // Whoever presigned it did not know what would come.
        let voids = |(sum, _): (&str, &str)| {
            [sum, "x-amz-sdk-checksum-algorithm"].iter().any(|void| name.eq_ignore_ascii_case(void))
        };
        let is_void = of_nothing.is_some_and(voids);
        let name = name.to_ascii_lowercase();
        let may_be = name.starts_with("x-amz-") || CONDITIONS.contains(&name.as_str());
        if !may_be || is_void || SIGNATURE.contains(&name.as_str()) {
            continue;
        }
        let (Ok(name), Ok(value)) =
            (header::HeaderName::from_bytes(name.as_bytes()), header::HeaderValue::from_str(value))
        else {
            return false;
        };
        // Nobody says anything else in a header than what was signed.
        if request.headers().get(&name).is_some_and(|said| *said != value) {
            return false;
        }
        request.headers_mut().insert(name, value);
    }
    true
}
