//! Detects virtual-hosted requests to a domain that is not configured. Read as path style, their key would name a bucket.

use super::{Front, refuse};
use crate::{Query, addressing::host_name};
use hyper::{HeaderMap, Method, Response, StatusCode, header};

/// Operations on objects that the AWS SDKs name in the parameter `x-id`, and that have no subresource.
const OBJECT_OPERATIONS: [&str; 5] = ["CopyObject", "DeleteObject", "GetObject", "HeadObject", "PutObject"];

/// Prefixes of headers that describe an object, and mean nothing to CreateBucket.
const OBJECT_HEADERS: [&str; 7] = [
    "x-amz-checksum-",
    "x-amz-copy-source",
    "x-amz-meta-",
    "x-amz-sdk-checksum-",
    "x-amz-server-side-encryption",
    "x-amz-storage-class",
    "x-amz-tagging",
];

fn describes_object(headers: &HeaderMap) -> bool {
    headers.keys().any(|name| OBJECT_HEADERS.iter().any(|prefix| name.as_str().starts_with(prefix)))
}

impl Front {
    /// The refusal of a path-style request without a key, if its client meant an object.
    ///
    /// The host name alone never decides: any user could then block the service's own name by creating a bucket.
    pub(super) async fn misaddressed(
        &self,
        (method, headers): (&Method, &HeaderMap),
        query: &Query,
    ) -> Option<Response<s3s::Body>> {
        let mut means_object = query.get("x-id").is_some_and(|name| OBJECT_OPERATIONS.contains(&name));
        if !means_object
            && method == Method::PUT
            && query.pairs().next().is_none()
            && describes_object(headers)
        {
            let host = host_name(headers.get(header::HOST)?.to_str().ok()?);
            let bucket = self.domains.possible_bucket(&host)?;
            means_object = self.door.look(bucket, None).await.is_ok_and(|(found, _)| found.is_some());
        }
        let message = "The request is for an object, but its path has no key. If the host name contains the bucket, \
                       use path-style addressing, or add the rest of the host name to the server's setting `domains`.";
        means_object.then(|| refuse(StatusCode::BAD_REQUEST, "InvalidRequest", message))
    }
}
