//! `holdfast kms`: encryption keys, and the service that wraps them.

use crate::examples;
use clap::{Subcommand, ValueEnum};
use holdfast_server_admin::{
    AdminError,
    client::{AdminClient, encoded},
    kms::{KmsKeyChange, KmsKeyOrder, KmsWrapping, Wrapper},
};
use hyper::Method;
use serde_json::Value;

/// The columns of the table of keys.
pub const COLUMNS: [&str; 7] =
    ["id", "enabled", "versions", "wrapped_by", "created_ms", "rotated_ms", "description"];

#[derive(Debug, Subcommand)]
pub enum KmsCommand {
    /// Create, list, rotate, disable and enable keys for SSE-KMS
    #[command(subcommand, after_help = examples::KMS)]
    Key(KmsKeyCommand),
    /// Wrap existing and future keys with Vault, or keep them in the metadata again
    ///
    /// Run it again after a rotation of the transit key in Vault. Objects are not re-encrypted. Older metadata archives
    /// and backups keep the keys as they were.
    #[command(after_help = examples::KMS)]
    Wrap {
        /// The service that protects the keys
        #[arg(long, value_name = "SERVICE")]
        with: Service,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum Service {
    /// The transit engine of Vault or OpenBao
    Vault,
    /// No service: the metadata holds the keys unwrapped
    Local,
}

#[derive(Debug, Subcommand)]
pub enum KmsKeyCommand {
    /// Create an encryption key
    Create {
        /// Key ID, which S3 requests use to name the key
        id: String,
        /// Description of the key
        #[arg(long, default_value = "")]
        description: String,
    },
    /// List encryption keys; "holdfast/s3" is the key for SSE-S3
    List,
    /// Add a new version of a key for new writes; existing objects stay readable
    Rotate {
        /// Key ID
        id: String,
    },
    /// Disable a key: objects that use it cannot be read or written
    Disable {
        /// Key ID
        id: String,
    },
    /// Enable a disabled key
    Enable {
        /// Key ID
        id: String,
    },
}

/// Runs a command, and returns the key or the keys to show.
///
/// # Errors
/// If the server cannot be reached or refuses.
pub async fn run(client: &AdminClient, command: KmsCommand) -> Result<Value, AdminError> {
    let (id, rotate, enabled) = match command {
        KmsCommand::Wrap { with } => {
            let wrapped_by = match with {
                Service::Vault => Wrapper::Vault,
                Service::Local => Wrapper::Local,
            };
            let keys = client.send(Method::PUT, "/v1/kms-wrapping", &KmsWrapping { wrapped_by }).await?;
            if wrapped_by == Wrapper::Vault {
                eprintln!(
                    "note: older metadata snapshots, archives and backups still hold the keys that were unwrapped. \
                     Run \"holdfast kms key rotate\" for each such key to protect new objects. A restore now needs Vault too."
                );
            }
            return Ok(keys);
        }
        KmsCommand::Key(KmsKeyCommand::Create { id, description }) => {
            return client.send(Method::POST, "/v1/kms-keys", &KmsKeyOrder { id, description }).await;
        }
        KmsCommand::Key(KmsKeyCommand::List) => return client.get("/v1/kms-keys").await,
        KmsCommand::Key(KmsKeyCommand::Rotate { id }) => (id, true, None),
        KmsCommand::Key(KmsKeyCommand::Disable { id }) => (id, false, Some(false)),
        KmsCommand::Key(KmsKeyCommand::Enable { id }) => (id, false, Some(true)),
    };
    let path = format!("/v1/kms-keys/{}", encoded(&id));
    client.send(Method::PATCH, &path, &KmsKeyChange { rotate, enabled }).await
}
