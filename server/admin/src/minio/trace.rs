//! `mc admin trace`: the records of the admin API's trace, in MinIO's JSON.

use super::{Call, Service, cluster::get, error::Error};
use crate::{client::with_query, inspect::TracePage};
use bytes::Bytes;
use futures::stream;
use holdfast_gateway_bucket::requests::Record;
use holdfast_gateway_common::{
    Endless,
    clock::{rfc3339_ms, unix_ms},
    meter::Meter,
};
use holdfast_gateway_server::Body;
use http_body_util::StreamBody;
use hyper::{Response, StatusCode, body::Frame, header};
use serde_json::{Map, Value, json};
use std::{convert::Infallible, net::SocketAddr, sync::Arc, time::Duration};

const POLL_PERIOD: Duration = Duration::from_millis(250);

/// MinIO's number for the records of S3 requests.
const TYPE_S3: u8 = 4;

/// mc shows only what is in its own fields, so the caller and the denial appear as headers.
fn headers<const N: usize>(all: [(&str, Option<String>); N]) -> Map<String, Value> {
    let one_line = |value: String| json!([holdfast_core::text::in_one_line(&value)]);
    all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), one_line(value?)))).collect()
}

fn line(record: Record) -> String {
    let nanos = |ms: f64| (ms * 1e6) as u64;
    let (start, duration) = (rfc3339_ms(record.time_ms), nanos(record.duration_ms));
    let names = [&record.bucket, &record.object].into_iter().flatten();
    let path =
        holdfast_core::text::in_one_line(&format!("/{}", names.cloned().collect::<Vec<_>>().join("/")));
    let denial =
        record.denial.map(|denial| format!("{} on {}: {}", denial.action, denial.resource, denial.rule));
    let request = [
        ("Host", Some(record.gateway.clone())),
        ("X-Holdfast-User", record.user),
        ("X-Holdfast-Access-Key", record.access_key),
    ];
    let response = [
        ("X-Amz-Request-Id", Some(record.id)),
        ("X-Holdfast-Error", record.error),
        ("X-Holdfast-Denial", denial),
        ("X-Holdfast-Limit", record.limit),
    ];
    let info = json!({
        "type": TYPE_S3,
        "nodename": record.gateway,
        "funcname": format!("{}.{}", record.protocol.to_lowercase(), record.operation),
        "time": start,
        "path": path,
        "dur": duration,
        "bytes": record.bytes_in + record.bytes_out,
        "http": {
            "request": {"time": start, "proto": "HTTP/1.1", "method": record.method, "path": path, "headers": headers(request), "client": record.address},
            "response": {"time": rfc3339_ms(record.time_ms + duration / 1_000_000), "headers": headers(response), "statuscode": record.status},
            "stats": {"inputbytes": record.bytes_in, "outputbytes": record.bytes_out, "latency": duration, "timetofirstbyte": nanos(record.first_byte_ms)},
        },
    });
    format!("{info}\n")
}

struct Follower {
    service: Arc<Service>,
    call: Call,
    /// The access key and the secret that began the trace.
    key: (String, String),
    client: SocketAddr,
    slower_than_ms: Option<u128>,
    after: Option<String>,
}

impl Follower {
    async fn page(&mut self) -> Result<TracePage, Error> {
        let parameters = [
            ("errors", (self.call.optional("err") == Some("true")).then(|| "true".to_owned())),
            ("slower_than_ms", self.slower_than_ms.map(|ms| ms.to_string())),
            ("after", self.after.clone()),
        ];
        let page: TracePage =
            get(&self.service.console, self.client, &with_query("/v1/trace", &parameters)).await?;
        self.after = Some(page.next.clone());
        Ok(page)
    }

    /// The next records, or a space as a sign of life. `None` once the caller has lost the right.
    async fn next(&mut self) -> Option<Bytes> {
        tokio::time::sleep(POLL_PERIOD).await;
        let requests = self.page().await.map(|page| page.requests).unwrap_or_default();
        let (gateway, (access, secret)) = (&self.service.gateway, &self.key);
        gateway.refresh_identities().await.ok()?;
        gateway.identities.secret_of(access).await.ok()?.filter(|current| current.expose() == secret)?;
        self.call.now_ms = unix_ms();
        super::rights::check(&self.call, &gateway.identities.directory.now().records).ok()?;
        Some((requests.into_iter().map(line).collect::<String>() + " ").into())
    }
}

pub(super) async fn follow(
    service: Arc<Service>,
    call: Call,
    key: (String, String),
    client: SocketAddr,
) -> Result<Response<Body>, Error> {
    if ["s3", "all"].iter().all(|kind| call.optional(kind) != Some("true")) {
        return Err(Error::new(
            StatusCode::NOT_IMPLEMENTED,
            "NotImplemented",
            "Holdfast traces only requests: leave out --call",
        ));
    }
    let threshold = call.optional("threshold").map(humantime::parse_duration).transpose();
    let threshold =
        threshold.map_err(|_| Error::invalid("the threshold must be a duration, such as 500ms"))?;
    let slower_than_ms = threshold.map(|least| least.as_millis()).filter(|ms| *ms > 0);
    let mut follower = Follower { service, call, key, client, slower_than_ms, after: None };
    follower.page().await?;
    Meter::current().set_waiting();
    let frames = stream::unfold(follower, |mut follower| async move {
        let text = follower.next().await?;
        Some((Ok::<_, Infallible>(Frame::data(text)), follower))
    });
    let mut response = Response::new(Body::http_body_unsync(StreamBody::new(frames)));
    response.extensions_mut().insert(Endless);
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, header::HeaderValue::from_static("text/event-stream"));
    response.headers_mut().insert("x-accel-buffering", header::HeaderValue::from_static("no"));
    Ok(response)
}
