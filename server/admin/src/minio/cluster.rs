//! `mc admin info`, `mc stat` of a bucket, and `mc quota`.

use super::{Call, Outcome, error::Error};
use crate::{
    buckets::find,
    health::UsagePage,
    http::problem,
    quotas::{BucketQuotaChange, set_bucket_quota},
};
use bytes::Bytes;
use holdfast_gateway_common::{
    REGION,
    clock::{rfc3339_ms, unix_ms},
};
use holdfast_gateway_identity::OWNER;
use holdfast_gateway_server::{AdminApi, AdminCall};
use holdfast_meta_raft_machine::records::BucketQuota;
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use holdfast_server_health::model::{Device, Node, Status};
use hyper::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::net::SocketAddr;

/// Reads a route of the admin API. A gateway that is no metadata member forwards the request to one.
pub(super) async fn get<T: DeserializeOwned>(
    console: &AdminApi,
    client: SocketAddr,
    path: &str,
) -> Result<T, Error> {
    let (path, user) = (path.to_owned(), OWNER.to_owned());
    let call = AdminCall { method: Method::GET, path, body: Bytes::new(), user, client, read_only: true };
    let (status, body) = (console.call)(call).await;
    if !status.is_success() {
        return Err(problem::decode(status, &body).into());
    }
    serde_json::from_slice(&body).map_err(|error| Error::internal(error.to_string()))
}

fn drive(device: &Device) -> Value {
    let state = if device.up { "ok" } else { "offline" };
    json!({
        "endpoint": device.path,
        "path": device.path,
        "state": state,
        "totalspace": device.usable_total,
        "usedspace": device.live,
        "availspace": device.free,
    })
}

fn server(node: &Node, devices: &[Device]) -> Value {
    let drives: Vec<Value> =
        devices.iter().filter(|device| device.host.as_ref() == Some(&node.name)).map(drive).collect();
    let state = if node.state == "up" { "online" } else { "offline" };
    let version = format!("Holdfast {}", node.version.as_deref().unwrap_or("(unknown release)"));
    json!({"endpoint": node.name, "state": state, "version": version, "drives": drives})
}

pub(super) async fn info(console: &AdminApi, client: SocketAddr) -> Outcome {
    let status: Status = get(console, client, "/v1/status").await?;
    let nodes: Vec<Node> = get(console, client, "/v1/nodes").await?;
    let usage: UsagePage = get(console, client, "/v1/usage").await?;
    let servers: Vec<Value> = nodes
        .iter()
        .filter(|node| node.state != "revoked")
        .map(|node| server(node, &status.devices))
        .collect();
    let online = status.devices.iter().filter(|device| device.up).count();
    let offline = status.devices.len() - online;
    let parity = status.profile.as_deref().and_then(|profile| profile.split_once('+')?.1.parse::<u8>().ok());
    let mut info = json!({
        "mode": "online",
        "region": REGION,
        "deploymentID": status.cluster,
        "backend": {"backendType": "Erasure", "onlineDisks": online, "offlineDisks": offline, "standardSCParity": parity},
        "servers": servers,
    });
    // The totals are left out if the buckets do not fit one page.
    if usage.next.is_none() {
        let objects: u64 = usage.buckets.iter().map(|bucket| bucket.objects).sum();
        let size: u64 = usage.buckets.iter().map(|bucket| bucket.size).sum();
        info["buckets"] = json!({"count": usage.buckets.len()});
        info["objects"] = json!({ "count": objects });
        info["usage"] = json!({ "size": size });
    }
    Ok(info)
}

/// The metadata counts objects and their versions together.
pub(super) async fn usage(console: &AdminApi, client: SocketAddr) -> Outcome {
    let (mut buckets, mut path) = (serde_json::Map::new(), Some("/v1/usage".to_owned()));
    while let Some(next) = path {
        let page: UsagePage = get(console, client, &next).await?;
        buckets.extend(page.buckets.into_iter().map(|used| {
            (
                used.bucket,
                json!({"size": used.size, "objectsCount": used.objects, "versionsCount": used.objects}),
            )
        }));
        path = page
            .next
            .map(|after| format!("/v1/usage?after={}", utf8_percent_encode(&after, NON_ALPHANUMERIC)));
    }
    Ok(
        json!({"lastUpdate": rfc3339_ms(unix_ms()), "bucketsCount": buckets.len(), "bucketsUsageInfo": buckets}),
    )
}

/// Clients set one of the two fields. Zero means no quota.
#[derive(Deserialize)]
struct Quota {
    #[serde(default)]
    size: u64,
    #[serde(default)]
    quota: u64,
}

pub(super) async fn quota(meta: &Meta, call: &Call) -> Outcome {
    let bucket = find(meta, call.required("bucket")?).await?;
    Ok(match BucketQuota::of(&bucket.config).bytes {
        Some(bytes) => json!({"quota": bytes, "size": bytes, "quotatype": "hard"}),
        None => json!({"quota": 0, "size": 0}),
    })
}

pub(super) async fn set_quota(meta: &Meta, call: &Call) -> Outcome {
    let given: Quota = call.json()?;
    let bytes = [given.size, given.quota].into_iter().find(|bytes| *bytes > 0);
    add_detail("bytes", bytes.unwrap_or(0));
    let change = BucketQuotaChange { bytes, no_bytes: bytes.is_none(), ..BucketQuotaChange::default() };
    set_bucket_quota(meta, call.required("bucket")?, change).await?;
    Ok(Value::Null)
}
