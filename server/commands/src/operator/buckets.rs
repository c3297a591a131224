//! `holdfast bucket` and `holdfast group`.

use super::{Connection, show::say};
use clap::Subcommand;
use holdfast_core::text::in_one_line;
use holdfast_server_admin::{
    client::{encoded, with_query},
    settings::SettingFaults,
};
use holdfast_server_node::system::{SystemError, refuse};
use hyper::Method;
use serde_json::{Value, json};

const PAGE: usize = 1000;

const BUCKET_COLUMNS: [&str; 9] = [
    "name",
    "owner",
    "objects",
    "size",
    "versioning",
    "object_lock",
    "encrypted",
    "public",
    "minio_defaults",
];
const GROUP_COLUMNS: [&str; 2] = ["name", "members"];

#[derive(Debug, Subcommand)]
pub enum BucketCommand {
    /// List buckets and spaces
    List {
        /// Only those of this user or group:NAME
        #[arg(long)]
        owner: Option<String>,
    },
    /// Show one bucket and all its settings
    Show {
        /// Bucket name
        name: String,
    },
    /// Create a bucket, or a space for people
    Create {
        /// Bucket name: 3 to 63 lower-case letters, digits, hyphens and dots
        name: String,
        /// A user, or group:NAME for a team space [default: the root key]
        #[arg(long)]
        owner: Option<String>,
        /// Use the settings for people: versioning, and a rule that keeps 30 versions
        #[arg(long)]
        space: bool,
        /// Keep all versions
        #[arg(long)]
        versioning: bool,
        /// Allow Object Lock; this turns versioning on, and cannot be undone
        #[arg(long)]
        object_lock: bool,
    },
    /// Give a bucket MinIO's standard behavior, or take it away
    ///
    /// Such a bucket allows CORS from all origins, aborts unfinished uploads after a day, and ignores slashes at the
    /// start of a key.
    MinioDefaults {
        /// Bucket name
        name: String,
        /// The new state
        #[arg(value_parser = ["on", "off"])]
        state: String,
    },
    /// Delete a bucket that has no objects and no versions
    Delete {
        /// Bucket name
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// List the groups of users
    List,
    /// Create a group
    Create {
        /// Group name
        name: String,
    },
    /// List the members of a group
    Members {
        /// Group name
        group: String,
    },
    /// Add a user to a group
    Add {
        /// Group name
        group: String,
        /// User name
        user: String,
    },
    /// Remove a user from a group
    Remove {
        /// Group name
        group: String,
        /// User name
        user: String,
    },
    /// Delete a group that owns no space; its members lose what was shared with it
    Delete {
        /// Group name
        name: String,
    },
}

impl Connection {
    /// Prints all pages of a list that is ordered by `name`.
    async fn list_all(&self, path: &str, owner: Option<String>, columns: &[&str]) -> Result<(), SystemError> {
        let mut rows: Vec<Value> = Vec::new();
        loop {
            let after = rows.last().and_then(|row| row["name"].as_str()).map(str::to_owned);
            let parameters = [("limit", Some(PAGE.to_string())), ("after", after), ("owner", owner.clone())];
            let page: Vec<Value> = self.client.get(&with_query(path, &parameters)).await?;
            let is_last = page.len() < PAGE;
            rows.extend(page);
            if is_last {
                self.print(columns, rows);
                return Ok(());
            }
        }
    }

    async fn send_and_say(
        &self,
        method: Method,
        path: &str,
        body: Value,
        message: String,
    ) -> Result<(), SystemError> {
        self.client.send::<Value>(method, path, &body).await?;
        self.print_field("message", &message);
        Ok(())
    }

    /// # Errors
    /// If a stored setting is damaged or malformed.
    pub async fn check_settings(&self) -> Result<(), SystemError> {
        let faults: SettingFaults = self.client.get("/v1/setting-faults").await?;
        let lines = Vec::from_iter(faults.damaged.iter().chain(&faults.malformed_policies));
        match self.json {
            true => say(format!("{:#}", json!(faults))),
            false if lines.is_empty() => say("All settings, credentials and policies are valid."),
            false => lines.iter().for_each(|line| say(in_one_line(line))),
        }
        match lines.len() {
            0 => Ok(()),
            count => refuse(format!("faults found: {count}. Set each of them again, or delete it")),
        }
    }

    pub(super) async fn bucket_command(&self, command: BucketCommand) -> Result<(), SystemError> {
        let path = |name: &str| format!("/v1/buckets/{}", encoded(name));
        let bucket = match command {
            BucketCommand::List { owner } => {
                return self.list_all("/v1/buckets", owner, &BUCKET_COLUMNS).await;
            }
            BucketCommand::Show { name } => {
                let bucket: Value = self.client.get(&path(&name)).await?;
                let settings =
                    bucket["settings"].as_object().filter(|_| !self.json).cloned().unwrap_or_default();
                self.print(&BUCKET_COLUMNS, vec![bucket]);
                for (name, value) in settings {
                    say(in_one_line(&format!("{name}: {}", value.as_str().unwrap_or_default())));
                }
                return Ok(());
            }
            BucketCommand::Create { name, owner, space, versioning, object_lock } => {
                let new = json!({"name": name, "owner": owner, "space": space, "versioning": versioning, "object_lock": object_lock});
                self.client.send(Method::POST, "/v1/buckets", &new).await?
            }
            BucketCommand::MinioDefaults { name, state } => {
                self.client
                    .send(Method::PUT, &(path(&name) + "/minio-defaults"), &json!({"enabled": state == "on"}))
                    .await?
            }
            BucketCommand::Delete { name } => {
                return self
                    .send_and_say(
                        Method::DELETE,
                        &path(&name),
                        Value::Null,
                        format!("deleted the bucket {name}"),
                    )
                    .await;
            }
        };
        self.print(&BUCKET_COLUMNS, vec![bucket]);
        Ok(())
    }

    pub(super) async fn group_command(&self, command: GroupCommand) -> Result<(), SystemError> {
        let path = |group: &str, rest: &str| {
            format!("/v1/user-groups/{}{rest}", encoded(group.strip_prefix("group:").unwrap_or(group)))
        };
        match command {
            GroupCommand::List => self.list_all("/v1/user-groups", None, &GROUP_COLUMNS).await,
            GroupCommand::Create { name } => {
                self.print(
                    &GROUP_COLUMNS,
                    vec![self.client.send(Method::POST, "/v1/user-groups", &json!({ "name": name })).await?],
                );
                Ok(())
            }
            GroupCommand::Members { group } => {
                self.list_all(&path(&group, "/members"), None, &["name", "display_name", "mapped"]).await
            }
            GroupCommand::Add { group, user } => {
                let message = format!("{user} is a member of {group}");
                self.send_and_say(
                    Method::POST,
                    &path(&group, "/add-member"),
                    json!({ "user": user }),
                    message,
                )
                .await
            }
            GroupCommand::Remove { group, user } => {
                let message = format!("{user} is no longer a member of {group}");
                self.send_and_say(
                    Method::POST,
                    &path(&group, "/remove-member"),
                    json!({ "user": user }),
                    message,
                )
                .await
            }
            GroupCommand::Delete { name } => {
                self.send_and_say(
                    Method::DELETE,
                    &path(&name, ""),
                    Value::Null,
                    format!("deleted the group {name}"),
                )
                .await
            }
        }
    }
}
