//! Small records that expire, for state that all gateways share: login limits and WebDAV locks.

use crate::{keys, records::Record};
use holdfast_core::{
    codec,
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};

pub const KEY_BYTES_MAX: usize = 512;
pub const VALUE_BYTES_MAX: usize = 256 << 10;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Expiring {
    pub value: Vec<u8>,
    /// On the metadata's clock.
    pub until_ms: u64,
}

impl Record for Expiring {
    const WHAT: &'static str = "a temporary metadata record with an expiry time";

    fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, KvError> {
        Ok(codec::decode(Self::WHAT, bytes)?)
    }
}

/// The value of a record. An expired record stays until later writes remove it, so a value must say when it ends.
///
/// # Errors
/// If the state cannot be read.
pub fn get(view: &(impl View + ?Sized), key: &str) -> Result<Option<Vec<u8>>, KvError> {
    let bytes = view.get(&keys::expiring(key))?;
    Ok(bytes.map(|bytes| Expiring::from_bytes(&bytes)).transpose()?.map(|record| record.value))
}
