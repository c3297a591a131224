//! `holdfast quota`.

use super::Connection;
use crate::{args::QuotaCommand, units};
use holdfast_server_admin::{
    client::encoded,
    quotas::{BucketQuotaChange, CapsChange},
};
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::{Map, Value, json};

impl Connection {
    pub(super) async fn quota_command(&self, command: QuotaCommand) -> Result<(), SystemError> {
        let (path, is_change, change) = match command {
            QuotaCommand::Bucket { bucket, size, objects } => {
                let change = json!(BucketQuotaChange::new(size, objects));
                (format!("/v1/bucket-quotas/{}", encoded(&bucket)), size.or(objects).is_some(), change)
            }
            QuotaCommand::Caps { owner, buckets, uploads, objects, property_bytes, reset } => {
                let is_change = reset || buckets.or(uploads).or(objects).or(property_bytes).is_some();
                let change = CapsChange { buckets, uploads, objects, property_bytes, reset };
                (format!("/v1/caps/{}", encoded(&owner)), is_change, json!(change))
            }
        };
        let method = if is_change { Method::PATCH } else { Method::GET };
        let shown: Map<String, Value> = self.client.send(method, &path, &change).await?;
        let rows = shown.iter().map(|(kind, of)| {
            let amount = |field: &str| match of[field].as_u64() {
                Some(bytes) if !self.json && kind.ends_with("bytes") => json!(units::size(bytes)),
                Some(_) | None => of[field].clone(),
            };
            json!({ "kind": kind, "used": amount("used"), "limit": amount("limit") })
        });
        self.print(&["kind", "used", "limit"], rows.collect());
        Ok(())
    }
}
