//! The service layer that every front end shares: bucket lookup, authorization, encryption keys and the write path.
//!
//! - [`Gateway`] is the context of one gateway process.
//! - [`AuthContext`] decides whether a caller may perform an [`Action`]. It needs no HTTP request.
//! - [`Gateway::prepare_version`] is the only way to write an object version.
//! - [`GatewayError`] is the error of all of these. Each front end maps its [`ErrorKind`] to its own protocol once.

pub mod access_log;
pub mod acl;
pub mod admission;
pub mod auth;
pub mod author;
pub mod buckets;
pub mod checksum;
pub mod classes;
pub mod create;
pub mod encryption;
mod error;
pub mod events;
mod expiring;
mod gateway;
pub mod grants;
pub mod heads;
pub mod identity_signals;
pub mod kinds;
pub mod lifecycle;
pub mod logging;
pub mod minio_defaults;
pub mod notification;
pub mod origin;
pub mod policy;
pub mod properties;
pub mod rates;
pub mod recheck;
pub mod remote;
pub mod replication;
pub mod requests;
pub mod restricted;
pub mod root_access;
pub mod settings;
pub mod versions;
pub mod write;
pub mod xml;
pub mod xml_input;

pub use auth::{Action, AuthContext};
pub use error::{ErrorKind, GatewayError, LinkLimit, Result};
pub use gateway::Gateway;
pub use settings::BucketView;
