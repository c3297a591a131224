//! Access control lists: canned lists, the stored form, and what a list allows.

use crate::{ErrorKind, GatewayError, Result};
use holdfast_gateway_identity::Who;
use serde::{Deserialize, Serialize};

/// The document of a bucket or a version that holds its list.
pub use holdfast_meta_raft_machine::records::ACL;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Permission {
    FullControl,
    Read,
    Write,
    ReadAcp,
    WriteAcp,
}

/// To whom something is granted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum To {
    /// A canonical id; empty for the system's owner.
    User(String),
    Everybody,
    Authenticated,
    LogDelivery,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub to: To,
    pub permission: Permission,
}

/// A list, as it is kept with a bucket or a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Default)]
pub struct Acl {
    pub grants: Vec<Grant>,
}

/// Whether a canned list or grants are for a bucket or an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Of<'a> {
    Bucket,
    /// Whose bucket's owner is this.
    ObjectIn(&'a str),
}

impl Acl {
    /// Nobody but the owner.
    pub fn private(owner: &str) -> Self {
        Self { grants: vec![Grant { to: To::User(owner.to_owned()), permission: Permission::FullControl }] }
    }

    /// The canned list of that name, if there is one.
    pub fn canned(name: &str, owner: &str, of: Of<'_>) -> Option<Self> {
        let mut acl = Self::private(owner);
        let mut grant = |to: To, permission| acl.grants.push(Grant { to, permission });
        match (name, of) {
            ("private", _) => {}
            ("public-read", _) => grant(To::Everybody, Permission::Read),
            ("public-read-write", _) => {
                grant(To::Everybody, Permission::Read);
                grant(To::Everybody, Permission::Write);
            }
            ("authenticated-read", _) => grant(To::Authenticated, Permission::Read),
            ("log-delivery-write", Of::Bucket) => {
                grant(To::LogDelivery, Permission::Write);
                grant(To::LogDelivery, Permission::ReadAcp);
            }
            ("bucket-owner-read", Of::ObjectIn(bucket_owner)) if bucket_owner != owner => {
                grant(To::User(bucket_owner.to_owned()), Permission::Read);
            }
            ("bucket-owner-full-control", Of::ObjectIn(bucket_owner)) if bucket_owner != owner => {
                grant(To::User(bucket_owner.to_owned()), Permission::FullControl);
            }
            ("bucket-owner-read" | "bucket-owner-full-control" | "aws-exec-read", _) => {}
            _ => return None,
        }
        Some(acl)
    }

    /// Whether it grants a permission to somebody. Where `ignore_public`, grants to groups count for nothing.
    pub fn allows(&self, who: &Who, permission: Permission, ignore_public: bool) -> bool {
        self.grants.iter().any(|grant| {
            let to = match (&grant.to, who) {
                (To::User(id), who) => who.canonical() == Some(id),
                (To::Everybody, _) => !ignore_public,
                (To::Authenticated, Who::Owner | Who::User(_)) => !ignore_public,
                (To::Authenticated, Who::Anonymous) | (To::LogDelivery, _) => false,
            };
            to && (grant.permission == Permission::FullControl || grant.permission == permission)
        })
    }

    /// Whether it grants anything to people who are not named.
    pub fn is_public(&self) -> bool {
        self.grants.iter().any(|grant| matches!(grant.to, To::Everybody | To::Authenticated))
    }

    pub fn to_text(&self) -> Result<String> {
        serde_json::to_string(self).map_err(|error| GatewayError::new(ErrorKind::Internal, error.to_string()))
    }

    /// The list as it is kept; without one, the owner's alone. One that cannot be read grants nothing.
    pub fn kept(text: Option<&String>, owner: &str) -> Self {
        text.map_or_else(|| Self::private(owner), |text| serde_json::from_str(text).unwrap_or_default())
    }
}
