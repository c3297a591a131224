//! Who a host is: its key and certificate, and whom it knows to ask.

use holdfast_core::{ids::HostId, roles::Roles};
use holdfast_kv::durable;
use holdfast_meta_raft_machine::ask::Topology;
use holdfast_net::{Secret, Tls, TlsError, transport};
use serde::{Deserialize, Serialize};
use std::{io, path::Path};
use thiserror::Error;

const FORMAT: u32 = 1;
const FILE: &str = "identity.toml";

/// An identity, as it is kept in a file that only its owner can read.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HostIdentity {
    format: u32,
    pub cluster: String,
    pub host: u64,
    pub roles: String,
    /// When its certificate was made, in seconds since 1970.
    pub issued: u64,
    /// Its metadata has been started: a directory without it is a loss, and not a beginning.
    #[serde(default)]
    pub started: bool,
    /// What the cluster's hosts speak over: tcp or quic.
    #[serde(default = "tcp")]
    pub transport: String,
    /// Metadata members that it can ask.
    pub members: Vec<String>,
    /// DER, in hexadecimal, as the following.
    authority: String,
    certificate: String,
    key: String,
    /// The authorities that were replaced. None of them is trusted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    former_authorities: Vec<String>,
}

#[derive(Debug, Error)]
pub enum IdentityError {
    #[error("{0}: {1}")]
    Io(String, io::Error),
    #[error(
        "{0} is damaged: restore it from a backup, or see \"Reinstall a host\" in docs/operations/disks-and-hosts.md"
    )]
    Damaged(String),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("invalid transport in the host's identity: {0}")]
    Transport(String),
}

/// What an identity is made of.
pub struct Parts {
    pub cluster: String,
    pub host: HostId,
    pub roles: Roles,
    pub transport: String,
    pub members: Vec<String>,
    pub authority: Vec<u8>,
    pub certificate: Vec<u8>,
    pub key: Vec<u8>,
}

fn tcp() -> String {
    "tcp".to_owned()
}

pub fn now() -> u64 {
    std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// The addresses of a cluster's metadata members.
pub fn members_of(topology: &Topology) -> Vec<String> {
    topology.members().map(|(_, host)| host.address.clone()).collect()
}

impl HostIdentity {
    pub fn new(parts: Parts) -> Self {
        Self {
            format: FORMAT,
            cluster: parts.cluster,
            host: parts.host.0,
            roles: parts.roles.to_string(),
            issued: now(),
            started: false,
            transport: parts.transport,
            members: parts.members,
            authority: hex::encode(parts.authority),
            certificate: hex::encode(parts.certificate),
            key: hex::encode(parts.key),
            former_authorities: Vec::new(),
        }
    }

    pub fn host(&self) -> HostId {
        HostId(self.host)
    }

    pub fn exists(dir: &Path) -> bool {
        dir.join(FILE).exists()
    }

    /// # Errors
    /// If there is an identity in `dir` and it cannot be removed.
    pub fn remove(dir: &Path) -> Result<(), IdentityError> {
        let removed = if Self::exists(dir) { std::fs::remove_file(dir.join(FILE)) } else { Ok(()) };
        let durable = removed.and_then(|()| durable::sync_dir(dir));
        durable.map_err(|error| IdentityError::Io(dir.join(FILE).display().to_string(), error))
    }

    /// Reads the identity in `dir`; `None` where there is none.
    ///
    /// # Errors
    /// Where the file is damaged or cannot be read.
    pub fn read(dir: &Path) -> Result<Option<Self>, IdentityError> {
        let path = dir.join(FILE);
        let shown = path.display().to_string();
        let text = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(IdentityError::Io(shown, error)),
            Ok(text) => text,
        };
        let found: Self = toml::from_str(&text).map_err(|_| IdentityError::Damaged(shown.clone()))?;
        if found.format == FORMAT { Ok(Some(found)) } else { Err(IdentityError::Damaged(shown)) }
    }

    /// # Errors
    /// Where the file cannot be written.
    pub fn write(&self, dir: &Path) -> Result<(), IdentityError> {
        let failed = |error| IdentityError::Io(dir.join(FILE).display().to_string(), error);
        let text = toml::to_string(self).map_err(|error| failed(io::Error::other(error)))?;
        durable::create_dir(dir).map_err(failed)?;
        durable::replace(&dir.join(FILE), text.as_bytes(), 0o600).map_err(failed)
    }

    fn der(&self) -> Result<[Vec<u8>; 3], IdentityError> {
        let decode = |text: &str| hex::decode(text).map_err(|_| IdentityError::Damaged(FILE.to_owned()));
        Ok([decode(&self.key)?, decode(&self.certificate)?, decode(&self.authority)?])
    }

    /// The host's side of mutual TLS.
    ///
    /// # Errors
    /// Where key and certificates do not belong together.
    pub fn tls(&self) -> Result<Tls, IdentityError> {
        let [key, certificate, authority] = self.der()?;
        let transport = transport::named(&self.transport).map_err(IdentityError::Transport)?;
        Ok(Tls::new(&key, &certificate, &authority)?.over(transport))
    }

    /// The host's certificate, DER.
    ///
    /// # Errors
    /// If the file is damaged.
    pub fn certificate(&self) -> Result<Vec<u8>, IdentityError> {
        Ok(self.der()?[1].clone())
    }

    /// The authority's certificate, DER.
    ///
    /// # Errors
    /// Where the file is damaged.
    pub fn authority(&self) -> Result<Vec<u8>, IdentityError> {
        Ok(self.der()?[2].clone())
    }

    /// This identity with another certificate.
    ///
    /// # Errors
    /// If other hosts would not accept it.
    pub fn renewed(&self, key: &[u8], certificate: &[u8], authority: &[u8]) -> Result<Self, IdentityError> {
        Tls::check(self.host(), key, certificate, authority)?;
        let [key, certificate, authority] = [key, certificate, authority].map(hex::encode);
        let mut new = Self { key, certificate, authority, issued: now(), ..self.clone() };
        new.former_authorities.extend((new.authority != self.authority).then(|| self.authority.clone()));
        Ok(new)
    }

    /// Whether a join token is from this cluster, but from before its authority was replaced.
    pub fn is_former_token(&self, token: &Secret) -> bool {
        self.former_authorities
            .iter()
            .any(|text| hex::decode(text).is_ok_and(|authority| token.is_for(&authority)))
    }
}
