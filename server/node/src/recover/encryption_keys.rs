//! Gives a surviving member the encryption keys that it has missed. Other partitions can be recovered to a later point than
//! the survivor's root, and their objects need those keys.

use super::{archive::ArchiveKeys, partitions::from_archive, remove};
use crate::system::SystemError;
use holdfast_core::ids::PartitionId;
use holdfast_gateway_identity::{IdentityError, change::change, kms::KmsKey};
use holdfast_meta_raft_machine::query;
use holdfast_meta_raft_server::{Meta, MetaConfig, MetaError};
use holdfast_storage_node_maintenance::LooseDevices;

const RECORD_PREFIX: &str = "kms/";

/// The encryption keys among the identity records.
pub fn parse(identities: &[(String, String)]) -> impl Iterator<Item = KmsKey> {
    let records = identities.iter().filter(|(name, _)| name.starts_with(RECORD_PREFIX));
    records.filter_map(|(_, text)| serde_json::from_str(text).ok())
}

/// The keys in the root's archive. An unreadable archive only causes a warning, because the survivor may be all that is left.
pub async fn archived(
    root: &MetaConfig,
    devices: &LooseDevices,
    keys: &ArchiveKeys,
) -> Result<Vec<KmsKey>, SystemError> {
    println!(
        "Reading the archive of partition 0 into a temporary copy, of which only the encryption keys are used."
    );
    let scratch = MetaConfig { dir: root.dir.join("archive.partial"), ..root.clone() };
    let identities = match from_archive(PartitionId::ROOT, &scratch, devices, keys).await {
        Ok(Some(restored)) => query::identities(restored.state()).map_err(MetaError::from)?,
        failed => {
            let cause = failed.err().map_or("no archive was found".to_owned(), |error| error.to_string());
            println!(
                "Warning: objects will be unreadable if this host has missed their encryption key: {cause}"
            );
            Vec::new()
        }
    };
    remove(&scratch.dir)?;
    Ok(parse(&identities).collect())
}

/// Adds the keys and versions that `root` lacks. It replaces none.
pub async fn add_missing(root: &Meta, archived: &[KmsKey]) -> Result<(), IdentityError> {
    for key in archived {
        let name = format!("{RECORD_PREFIX}{}", key.id);
        let added = change(root, |records| -> Result<bool, IdentityError> {
            let mut merged = key.clone();
            if let Some(own) = records.parse::<KmsKey>(&name) {
                if own.versions.len() >= key.versions.len() {
                    return Ok(false);
                }
                merged.versions[..own.versions.len()].clone_from_slice(&own.versions);
            }
            records.insert(name.clone(), serde_json::json!(merged).to_string());
            Ok(true)
        });
        if added.await? {
            println!("Took the newest versions of the encryption key {} from the archive.", key.id);
        }
    }
    Ok(())
}
