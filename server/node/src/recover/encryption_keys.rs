//! Gives a surviving member the encryption keys that it has missed. Other partitions can be recovered to a later point than
//! the survivor's root, and their objects need those keys.

use super::{archive::ArchiveKeys, partitions::from_archive, remove};
use crate::system::{SystemError, refuse};
use holdfast_core::ids::PartitionId;
use holdfast_gateway_identity::{IdentityError, change::change, keyring::SESSION_KEY, kms::KmsKey};
use holdfast_meta_raft_machine::query;
use holdfast_meta_raft_server::{Meta, MetaConfig, MetaError};
use holdfast_storage_node_maintenance::LooseDevices;

const RECORD_PREFIX: &str = "kms/";

/// The encryption keys among the identity records.
pub fn parse(identities: &[(String, String)]) -> impl Iterator<Item = KmsKey> {
    let records = identities.iter().filter(|(name, _)| name.starts_with(RECORD_PREFIX));
    records.filter_map(|(_, text)| serde_json::from_str(text).ok())
}

/// The keys in the root's archive. An unreadable archive stops the recovery unless the operator accepts that, because the
/// survivor's next start replaces the archive.
pub async fn archived(
    root: &MetaConfig,
    devices: &LooseDevices,
    keys: &ArchiveKeys,
    accept_missing: bool,
) -> Result<Vec<KmsKey>, SystemError> {
    println!(
        "Reading the archive of partition 0 into a temporary copy, of which only the encryption keys are used."
    );
    let scratch = MetaConfig { dir: root.dir.join("archive.partial"), ..root.clone() };
    let identities = match from_archive(PartitionId::ROOT, &scratch, devices, keys).await {
        Ok(Some(restored)) => Ok(query::identities(restored.state()).map_err(MetaError::from)?),
        Ok(None) => Err("no archive was found".to_owned()),
        Err(error) => Err(error.to_string()),
    };
    remove(&scratch.dir)?;
    match identities {
        Ok(identities) => Ok(parse(&identities).collect()),
        Err(cause) if accept_missing => {
            println!(
                "Warning: objects will be unreadable if this host has missed their encryption key: {cause}"
            );
            Ok(Vec::new())
        }
        Err(cause) => refuse(format!(
            "cannot check whether this host has missed encryption keys: {cause}. Make the archive readable and \
             try again. With --accept-missing the recovery continues, and objects whose key this host has missed are lost"
        )),
    }
}

/// Adds the keys and versions that `root` lacks.
pub async fn add_missing(root: &Meta, archived: &[KmsKey]) -> Result<(), IdentityError> {
    for key in archived {
        let name = format!("{RECORD_PREFIX}{}", key.id);
        let added = change(root, |records| -> Result<bool, IdentityError> {
            let Some(merged) = merge(records.parse(&name).as_ref(), key) else { return Ok(false) };
            records.insert(name.clone(), serde_json::json!(merged).to_string());
            Ok(true)
        });
        if added.await? {
            println!("Took the newest versions of the encryption key {} from the archive.", key.id);
        }
    }
    Ok(())
}

/// The key with its own versions and the archive's later ones, or `None` if there is nothing to add.
fn merge(own: Option<&KmsKey>, archived: &KmsKey) -> Option<KmsKey> {
    let own = own.map_or(&[][..], |own| &own.versions);
    // No object needs the session key. Its archived versions may be revoked, since a replacement starts again with one.
    if archived.id == SESSION_KEY || own.len() >= archived.versions.len() {
        return None;
    }
    let mut merged = archived.clone();
    merged.versions[..own.len()].clone_from_slice(own);
    Some(merged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn key(id: &str, materials: &[&str]) -> KmsKey {
        let versions: Vec<_> =
            materials.iter().map(|text| json!({ "created_ms": 0, "wrapped": text })).collect();
        serde_json::from_value(json!({ "id": id, "created_ms": 0, "versions": versions })).unwrap()
    }

    #[test]
    fn later_versions_are_added_except_to_the_session_key() {
        let merged = |id| merge(Some(&key(id, &["own"])), &key(id, &["a", "b"]));
        assert!(merged("data") == Some(key("data", &["own", "b"])));
        assert!(merged(SESSION_KEY).is_none());
        assert!(merge(Some(&key("data", &["a", "b"])), &key("data", &["a"])).is_none());
    }
}
