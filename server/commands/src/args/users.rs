//! Arguments about users, their keys, policies and encryption keys.

use super::examples;
use clap::Subcommand;
use holdfast_server_config::flags::{Quota, quota};
use std::path::PathBuf;

/// Commands that work on both a single-host server and a cluster.
#[derive(Debug, Subcommand)]
pub enum UsersCommand {
    /// Manage users, their passwords and quotas
    #[command(subcommand, after_help = examples::USER)]
    User(UserCommand),
    /// Manage S3 access keys
    #[command(subcommand, after_help = examples::KEY)]
    Key(KeyCommand),
    /// Manage access policies and attach them to users
    #[command(subcommand, after_help = examples::POLICY)]
    Policy(PolicyCommand),
    /// Manage encryption keys
    #[command(subcommand, after_help = examples::KMS)]
    Kms(crate::kms::KmsCommand),
    /// Set up the mail server for invitations and notifications
    #[command(subcommand, after_help = crate::mail::EXAMPLES)]
    Mail(crate::mail::MailCommand),
    /// Show and rebuild the search index, and choose the buckets whose contents are searched
    #[command(subcommand, after_help = crate::search::EXAMPLES)]
    Search(crate::search::SearchCommand),
    /// Manage webhooks for bucket notifications, and read a bucket's change journal
    #[command(subcommand, after_help = examples::WEBHOOK)]
    Webhook(WebhookCommand),
    /// Manage remote clusters for bucket replication
    #[command(subcommand, after_help = examples::REMOTE)]
    Remote(RemoteCommand),
    /// Read the audit log and set its retention
    #[command(subcommand, after_help = super::audit::EXAMPLES)]
    Audit(super::AuditCommand),
}

#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// Create a user
    Create {
        /// User name
        name: String,
        /// Display name [default: the user name]
        #[arg(long)]
        display_name: Option<String>,
        /// Email address, which ACL grants can use to name the user
        #[arg(long)]
        email: Option<String>,
        /// Read a password for "hf login" from standard input (at least 8 characters)
        #[arg(long)]
        password_stdin: bool,
    },
    #[command(flatten)]
    People(crate::people::PeopleCommand),
    /// Give a user a role in the admin console, or take it away
    Role {
        /// User name
        name: String,
        /// The new role
        role: ConsoleRole,
    },
    /// Turn a user's two-step verification off, as after the loss of a phone
    ResetTotp {
        /// User name
        name: String,
    },
    /// Set a user's password; computers that are logged in stay logged in
    Password {
        /// User name
        name: String,
        /// Read the password from standard input (at least 8 characters)
        #[arg(long, required = true)]
        password_stdin: bool,
    },
    /// Set or remove a user's storage quota, which counts all versions in the user's buckets
    Quota {
        /// User name
        name: String,
        /// Quota as a size, such as 500GB or 1.5TiB, or "none" to remove it
        #[arg(value_name = "SIZE", value_parser = quota)]
        bytes: Quota,
    },
    /// Create a single-use code for "hf login --code-stdin", valid for 15 minutes
    Code {
        /// User name
        name: String,
    },
    /// List users with their usage and quota, and IAM users
    List {
        /// List only IAM users; with --json, they are listed only with this option
        #[arg(long)]
        iam: bool,
    },
    /// Show everything that gives a user access, and the credentials that the user gave to others
    Access {
        /// User name
        name: String,
    },
    /// End a user's sessions, devices, app passwords, access keys, STS sessions and unused links; the password stays
    SignOut {
        /// User name, or an IAM user as NAME or OWNER:NAME
        name: String,
    },
    /// Disable a user: all requests of the user are denied
    Disable {
        /// User name, or an IAM user as NAME or OWNER:NAME
        name: String,
    },
    /// Enable a disabled user
    Enable {
        /// User name, or an IAM user as NAME or OWNER:NAME
        name: String,
    },
    /// Let a user whom SCIM has deactivated or deleted sign in again; this deletes the SCIM user
    Readmit {
        /// User name
        name: String,
    },
    /// Give all buckets of a user, even a deleted one, to another user or a group; their public links end
    HandOver {
        /// User name
        #[arg(value_name = "USER")]
        name: String,
        /// The new owner: a user, or a group as group:NAME
        #[arg(long, value_name = "NAME")]
        to: String,
    },
    /// Hide the name of a deleted user in versions, comments and activity; this cannot be undone
    Anonymize {
        /// User name
        name: String,
    },
    /// Delete a user with all keys and logins; the buckets stay, and the name cannot be reused
    Delete {
        /// User name
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum KeyCommand {
    /// Create or import an access key; the secret is printed only once
    Create {
        /// User who owns the key
        #[arg(long)]
        user: String,
        /// Access key ID to import [default: generated]
        #[arg(long, value_name = "A", requires = "secret_key")]
        access_key: Option<String>,
        /// Secret key to import; requires --access-key
        #[arg(
            long,
            value_name = "S",
            requires = "access_key",
            env = "HOLDFAST_KEY_SECRET",
            hide_env_values = true
        )]
        secret_key: Option<String>,
    },
    /// List access keys; root keys belong to the user "holdfast"
    List {
        /// List only this user's keys
        #[arg(long)]
        user: Option<String>,
    },
    /// Replace the root key; the new secret is printed only once
    ///
    /// All gateways follow at once. Presigned URLs and session tokens of the old key end with it. A server
    /// that is given a root key by its flags or its configuration stops accepting that key.
    RotateRoot {
        /// How long the old key still works, such as 30m or 7d; 90 days at most
        #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = holdfast_server_config::values::duration_flag)]
        overlap: std::time::Duration,
    },
    /// Disable an access key of a user or an IAM user
    Disable {
        /// Access key ID
        access_key: String,
    },
    /// Enable a disabled access key
    Enable {
        /// Access key ID
        access_key: String,
    },
    /// Delete an access key, or end the overlap of a replaced root key
    Delete {
        /// Access key ID
        access_key: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Create or replace a shared policy, or an inline policy of one user
    Put {
        /// Policy name
        name: String,
        /// JSON file with an AWS IAM policy document
        file: PathBuf,
        /// Store the policy as an inline policy of this user
        #[arg(long)]
        user: Option<String>,
    },
    /// List shared policies and managed IAM policies
    List {
        /// List only managed IAM policies; with --json, they are listed only with this option
        #[arg(long)]
        iam: bool,
    },
    /// Delete a policy; a shared policy must be detached from all users first
    Delete {
        /// Policy name
        name: String,
        /// Delete an inline policy of this user
        #[arg(long)]
        user: Option<String>,
    },
    /// Attach a shared policy to a user
    Attach {
        /// Policy name
        name: String,
        /// User name
        #[arg(long)]
        user: String,
    },
    /// Detach a shared policy from a user
    Detach {
        /// Policy name
        name: String,
        /// User name
        #[arg(long)]
        user: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum RemoteCommand {
    /// Register a remote cluster, or update one
    Create {
        /// Name of the remote; replication rules refer to it as arn:aws:s3:NAME::BUCKET
        name: String,
        /// S3 endpoint of the remote, as https://HOST:PORT or http://HOST:PORT
        #[arg(long)]
        url: String,
        /// Access key ID on the remote
        #[arg(long, value_name = "A")]
        access_key: String,
        /// Secret key on the remote
        #[arg(long, value_name = "S", env = "HOLDFAST_REMOTE_SECRET_KEY", hide_env_values = true)]
        secret_key: String,
        /// Region for signing requests to the remote
        #[arg(long, default_value = "us-east-1")]
        region: String,
        /// Allow the buckets of this user, or of group:NAME, to replicate to the remote; can be repeated
        #[arg(long = "user", value_name = "NAME")]
        users: Vec<String>,
    },
    /// List remote clusters
    List,
    /// List the replication destinations, webhooks and brokers that fail or lag
    Backlog,
    /// Show the state of a bucket's replication destinations
    Status {
        /// Bucket name
        bucket: String,
    },
    /// List the objects of a bucket that failed to replicate or were skipped
    Missing {
        /// Bucket name
        bucket: String,
        /// Then clear the list, which ends the health warning
        #[arg(long)]
        clear: bool,
    },
    /// Start or repeat the copy of a bucket's existing objects to its destinations
    CopyExisting {
        /// Bucket name
        bucket: String,
    },
    /// Delete a remote cluster
    Delete {
        /// Name of the remote
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum WebhookCommand {
    /// Create or update a target for bucket notifications: a webhook, AMQP, Kafka, MQTT, NATS JetStream or Redis
    Create {
        /// Name of the webhook; buckets refer to it as arn:aws:sqs:us-east-1:000000000000:NAME
        name: String,
        /// http(s)://HOST/PATH, amqp://USER@HOST?exchange=NAME, kafka://HOST/TOPIC, mqtt://HOST/TOPIC, nats://HOST/SUBJECT or
        /// redis://HOST?key=KEY. For TLS to a broker, add +tls to the scheme
        url: String,
        /// Bearer token to send with each event, or the broker's password or token
        #[arg(long, value_name = "T", env = "HOLDFAST_WEBHOOK_TOKEN", hide_env_values = true)]
        secret: Option<String>,
        /// Format of the events; minio is for receivers that were written for MinIO [default: s3, or the current one]
        #[arg(long, value_parser = ["s3", "minio"])]
        format: Option<String>,
    },
    /// List webhooks
    List,
    /// Delete a webhook
    Delete {
        /// Name of the webhook
        name: String,
    },
    /// Print entries of a bucket's change journal
    Changes {
        /// Bucket name
        bucket: String,
        /// Number of the first change to print
        #[arg(long, default_value_t = 0)]
        from: u64,
        /// Wait up to this long if there are no changes yet
        #[arg(long, value_name = "SECONDS", default_value_t = 0)]
        wait: u64,
    },
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum ConsoleRole {
    Administrator,
    ReadOnly,
    None,
}
