//! `holdfast team` and `holdfast guest`.

use super::Connection;
use clap::Subcommand;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_server_admin::client::encoded;
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::{Value, json};

/// Rows of one request.
const PAGE: usize = 1000;

const GUEST_COLUMNS: [&str; 5] = ["name", "email", "invited_by", "state", "until_ms"];

#[derive(Debug, Subcommand)]
pub enum TeamCommand {
    /// List the members of a team space
    List {
        /// Bucket of the team space
        bucket: String,
    },
    /// Add a member, or change a member's role
    Set {
        /// Bucket of the team space
        bucket: String,
        /// User name, or group:NAME
        member: String,
        /// Viewers read, editors also write, and managers also share and change the members
        #[arg(value_parser = ["viewer", "editor", "manager"])]
        role: String,
    },
    /// Remove a member
    Remove {
        /// Bucket of the team space
        bucket: String,
        /// User name, or group:NAME
        member: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum GuestCommand {
    /// List all guests
    List,
    /// Show whether guests are allowed
    Policy,
    /// Let users invite guests; this replaces the earlier domains
    Allow {
        /// Only addresses in these domains [default: all]
        #[arg(value_name = "DOMAIN", value_delimiter = ',')]
        domains: Vec<String>,
    },
    /// Stop invitations, and suspend all guests until guests are allowed again
    Deny,
    /// Make a guest a full user who keeps the shares
    Hire {
        /// User name or email address
        guest: String,
        /// Give the shares to this existing user instead, and delete the guest
        #[arg(long = "as", value_name = "USER")]
        user: Option<String>,
    },
    /// Set or remove a guest's end date
    End {
        /// User name or email address
        guest: String,
        /// When the access ends, in UTC, such as 2030-06-30; or a time from now, such as 30d
        #[arg(long, value_name = "TIME", value_parser = end_time_ms, required_unless_present = "never")]
        at: Option<u64>,
        /// Remove the end date
        #[arg(long, conflicts_with = "at")]
        never: bool,
    },
}

fn end_time_ms(text: &str) -> Result<u64, String> {
    match humantime::parse_duration(text) {
        Ok(time) => Ok(unix_ms().saturating_add(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))),
        Err(_) => holdfast_server_config::values::time_ms(text).map_err(|_| {
            "write a time in UTC, such as 2030-06-30, or a time from now, such as 30d".to_owned()
        }),
    }
}

impl Connection {
    pub(super) async fn team_command(&self, command: TeamCommand) -> Result<(), SystemError> {
        let (bucket, member, role) = match command {
            TeamCommand::List { bucket } => {
                return self
                    .list(&format!("/v1/buckets/{}/members", encoded(&bucket)), &["user", "role"])
                    .await;
            }
            TeamCommand::Set { bucket, member, role } => (bucket, member, Some(role)),
            TeamCommand::Remove { bucket, member } => (bucket, member, None),
        };
        let path = format!("/v1/buckets/{}/set-member", encoded(&bucket));
        let members = self.client.send(Method::POST, &path, &json!({ "user": member, "role": role })).await?;
        self.print(&["user", "role"], members);
        Ok(())
    }

    pub(super) async fn guest_command(&self, command: GuestCommand) -> Result<(), SystemError> {
        let (method, policy) = match command {
            GuestCommand::List => return self.list_guests().await,
            GuestCommand::Hire { guest, user } => {
                let path = format!("/v1/guests/{}/hire", encoded(&guest));
                let hired = self.client.send(Method::POST, &path, &json!({ "user": user })).await?;
                self.print(&["user", "ended_shares"], vec![hired]);
                return Ok(());
            }
            GuestCommand::End { guest, at, never: _ } => {
                let path = format!("/v1/guests/{}", encoded(&guest));
                let guest = self.client.send(Method::PATCH, &path, &json!({ "until_ms": at })).await?;
                self.print(&GUEST_COLUMNS, vec![guest]);
                return Ok(());
            }
            GuestCommand::Policy => (Method::GET, Value::Null),
            GuestCommand::Allow { domains } => (Method::PUT, json!({ "enabled": true, "domains": domains })),
            GuestCommand::Deny => (Method::PUT, json!({ "enabled": false })),
        };
        self.print(
            &["enabled", "domains"],
            vec![self.client.send(method, "/v1/guest-policy", &policy).await?],
        );
        Ok(())
    }

    async fn list_guests(&self) -> Result<(), SystemError> {
        let mut rows = Vec::<Value>::new();
        loop {
            let after =
                encoded(rows.last().and_then(|row| row["name"].as_str()).unwrap_or_default()).to_string();
            let page: Vec<Value> = self.client.get(&format!("/v1/guests?limit={PAGE}&after={after}")).await?;
            let is_last = page.len() < PAGE;
            rows.extend(page);
            if is_last {
                self.print(&GUEST_COLUMNS, rows);
                return Ok(());
            }
        }
    }
}
