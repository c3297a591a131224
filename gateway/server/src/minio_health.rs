//! MinIO's health probes on the S3 port, and the readiness probe on the web port.

use holdfast_gateway_common::Operation;
use hyper::{
    Method, Request, Response, StatusCode,
    header::{self, HeaderValue},
};
use std::sync::Arc;

/// A condition of this host. `Reads` and `Writes` include `Ready`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Availability {
    Ready,
    /// The cluster has enough disks to read.
    Reads,
    /// The cluster can read and write.
    Writes,
    /// Nothing shows that this host's clock is too far off to check signatures.
    RightClock,
}

/// Tells without waiting whether a condition holds.
pub type AvailabilityCheck = Arc<dyn Fn(Availability) -> bool + Send + Sync>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MinioProbe {
    Live,
    Needs(Availability),
    /// Whether this host may be stopped.
    Maintenance,
}

impl MinioProbe {
    /// The probe that a request is. Signed requests and S3's subresources belong to a bucket named `minio`.
    pub(crate) fn of<B>(request: &Request<B>) -> Option<Self> {
        let name = request.uri().path().strip_prefix("/minio/health/")?;
        let query = || request.uri().query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
        let is_probe = [Method::GET, Method::HEAD].contains(request.method())
            && !request.headers().contains_key(header::AUTHORIZATION)
            && query().all(|pair| pair.starts_with("maintenance=") || pair.starts_with("distributed="));
        let probe = match name {
            "live" => Self::Live,
            "ready" => Self::Needs(Availability::Ready),
            "cluster" | "cluster/read" if query().any(|pair| pair == "maintenance=true") => Self::Maintenance,
            "cluster" => Self::Needs(Availability::Writes),
            "cluster/read" => Self::Needs(Availability::Reads),
            _ => return None,
        };
        is_probe.then_some(probe)
    }

    pub(crate) fn answer(self, check: &AvailabilityCheck) -> Response<s3s::Body> {
        let status = match self {
            Self::Live => StatusCode::OK,
            Self::Needs(condition) => status_of(check(condition)),
            // The true answer needs a scan of the packs, which only operators may start: `holdfast ok-to-stop`.
            Self::Maintenance => StatusCode::PRECONDITION_FAILED,
        };
        let mut response = page(status, "text/plain", "");
        if status == StatusCode::SERVICE_UNAVAILABLE {
            response.headers_mut().insert("x-minio-server-status", HeaderValue::from_static("offline"));
        }
        response
    }
}

fn status_of(passes: bool) -> StatusCode {
    if passes { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

fn page(status: StatusCode, content_type: &'static str, body: &'static str) -> Response<s3s::Body> {
    let mut response = Response::new(s3s::Body::from(bytes::Bytes::from_static(body.as_bytes())));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(body.len()));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

pub(crate) fn is_web_probe<B>(request: &Request<B>) -> bool {
    request.method() == Method::GET && request.uri().path() == "/health/ready"
}

/// Answers `GET /health/ready` on the web port, without details of the cluster. The image's health check arrives
/// there when `--console-address` has taken the metrics port.
pub(crate) fn web_probe<B>(request: &Request<B>, check: &AvailabilityCheck) -> Option<Response<s3s::Body>> {
    is_web_probe(request).then(|| {
        Operation::set(request.extensions(), "Health");
        let is_ready = check(Availability::Ready);
        let body = match is_ready {
            true => r#"{"ready":true,"reason":null}"#,
            false => r#"{"ready":false,"reason":{"code":"not_ready","message":"see holdfast status"}}"#,
        };
        page(status_of(is_ready), "application/json", body)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_follow_the_availability_and_leave_s3_requests_alone() {
        let read_only: AvailabilityCheck = Arc::new(|condition| condition != Availability::Writes);
        let draining: AvailabilityCheck = Arc::new(|_| false);
        for (method, path, expected) in [
            ("GET", "live", Some([200, 200])),
            ("HEAD", "ready", Some([200, 503])),
            ("GET", "cluster?distributed=true", Some([503, 503])),
            ("GET", "cluster/read", Some([200, 503])),
            ("GET", "cluster?maintenance=true", Some([412, 412])),
            ("PUT", "live", None),
            ("GET", "live?X-Amz-Signature=0", None),
            ("GET", "other", None),
        ] {
            let request = Request::builder().method(method).uri(format!("/minio/health/{path}")).body(());
            let probe = MinioProbe::of(&request.expect("a request"));
            let statuses =
                probe.map(|probe| [&read_only, &draining].map(|check| probe.answer(check).status().as_u16()));
            assert_eq!(statuses, expected, "{method} {path}");
        }
    }
}
