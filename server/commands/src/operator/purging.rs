//! `holdfast purge-policy`.

use super::Connection;
use holdfast_server_admin::client::encoded;
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::{Value, json};

impl Connection {
    pub(super) async fn purge_policy(&self, bucket: &str, change: Option<bool>) -> Result<(), SystemError> {
        let method = if change.is_some() { Method::PUT } else { Method::GET };
        let path = format!("/v1/purge-policies/{}", encoded(bucket));
        let shown: Value = self.client.send(method, &path, &json!({ "administrators_only": change })).await?;
        self.print(&["administrators_only"], vec![shown]);
        Ok(())
    }
}
