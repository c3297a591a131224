//! `holdfast limit`.

use super::Connection;
use clap::{Args, Subcommand};
use holdfast_core::size::parse_rate;
use holdfast_server_admin::client::encoded;
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::{Value, json};

#[derive(Debug, Args)]
pub struct Limited {
    /// "group" limits all members of a group together, and "members" limits each of them
    #[arg(value_parser = ["user", "group", "members", "bucket"])]
    kind: String,
    /// Name of the user, group or bucket; a group can also be group:NAME
    name: String,
}

#[derive(Debug, Subcommand)]
pub enum LimitCommand {
    /// List the limits
    List,
    /// Replace a limit; a rate that you omit is not limited
    Set {
        #[command(flatten)]
        of: Limited,
        /// Requests per second on each gateway
        #[arg(long, value_name = "NUMBER", required_unless_present = "bandwidth")]
        requests: Option<u64>,
        /// Uploads and downloads together on each gateway, such as 10MB/s
        #[arg(long, value_name = "RATE", value_parser = |text: &str| parse_rate(text, 1))]
        bandwidth: Option<u64>,
    },
    /// Remove a limit
    Remove(Limited),
}

impl Connection {
    pub(super) async fn limit_command(&self, command: LimitCommand) -> Result<(), SystemError> {
        let path = |of: Limited| format!("/v1/limits/{}/{}", of.kind, encoded(&of.name));
        let rows: Vec<Value> = match command {
            LimitCommand::List => self.client.get("/v1/limits").await?,
            LimitCommand::Set { of, requests, bandwidth } => {
                let limit = json!({ "requests_per_second": requests, "bytes_per_second": bandwidth });
                vec![self.client.send(Method::PUT, &path(of), &limit).await?]
            }
            LimitCommand::Remove(of) => {
                self.client.send::<Value>(Method::DELETE, &path(of), &()).await?;
                self.print_field("message", "removed the limit");
                return Ok(());
            }
        };
        self.print(&["kind", "name", "requests_per_second", "bytes_per_second"], rows);
        Ok(())
    }
}
