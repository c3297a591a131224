//! `holdfast share` and `holdfast link`.

use super::Connection;
use crate::args::{LinkCommand, ShareArgs, ShareCommand};
use holdfast_server_admin::client::{encoded, with_query};
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::{Value, json};

/// Rows of one request.
const PAGE: usize = 1000;

impl Connection {
    /// Prints all pages of a list. `path` has a query.
    async fn list_by_position(&self, path: &str, columns: &[&str]) -> Result<(), SystemError> {
        let mut rows = Vec::<Value>::new();
        loop {
            let after = rows.last().and_then(|row| row["position"].as_str()).unwrap_or_default();
            let page: Vec<Value> = self.client.get(&format!("{path}&limit={PAGE}&after={after}")).await?;
            let is_last = page.len() < PAGE;
            rows.extend(page);
            if is_last {
                self.print(columns, rows);
                return Ok(());
            }
        }
    }

    pub(super) async fn share_command(&self, command: ShareCommand) -> Result<(), SystemError> {
        let name = |share: ShareArgs| json!({ "bucket": share.bucket, "guest": share.guest, "path": share.path.unwrap_or_default() });
        let (path, body, message) = match command {
            ShareCommand::List { bucket, issuer, guest } => {
                let path =
                    with_query("/v1/shares", &[("bucket", bucket), ("issuer", issuer), ("guest", guest)]);
                return self
                    .list_by_position(&path, &["bucket", "path", "guest", "role", "issuer", "suspended"])
                    .await;
            }
            ShareCommand::Adopt { share, issuer } => {
                let mut body = name(share);
                body["issuer"] = json!(issuer);
                ("/v1/shares/adopt", body, "adopted the share")
            }
            ShareCommand::Remove(share) => ("/v1/shares/remove", name(share), "removed the share"),
        };
        self.client.send::<Value>(Method::POST, path, &body).await?;
        self.print_field("message", message);
        Ok(())
    }

    pub(super) async fn link_command(&self, command: LinkCommand) -> Result<(), SystemError> {
        match command {
            LinkCommand::List { bucket, creator } => {
                let path = with_query("/v1/links", &[("bucket", bucket), ("creator", creator)]);
                self.list_by_position(&path, &["bucket", "path", "kind", "creator", "active", "id"]).await?;
            }
            LinkCommand::Remove { bucket, id } => {
                let path = format!("/v1/links/{}/{}", encoded(&bucket), encoded(&id));
                self.client.send::<Value>(Method::DELETE, &path, &()).await?;
                self.print_field("message", "removed the link");
            }
            LinkCommand::Policy { bucket, enabled, require_password, max_lifetime, no_max_lifetime } => {
                let seconds = max_lifetime.or(no_max_lifetime.then_some(0));
                let is_change = enabled.is_some() || require_password.is_some() || seconds.is_some();
                let method = if is_change { Method::PATCH } else { Method::GET };
                let change = json!({ "enabled": enabled, "require_password": require_password, "max_lifetime_seconds": seconds });
                let path = with_query("/v1/link-policy", &[("bucket", bucket)]);
                let policy: Value = self.client.send(method, &path, &change).await?;
                let rows = ["configured", "effective"].map(|name| {
                    let mut row = policy[name].clone();
                    row["rules"] = json!(name);
                    row
                });
                self.print(&["rules", "enabled", "require_password", "max_lifetime_seconds"], rows.into());
            }
        }
        Ok(())
    }
}
