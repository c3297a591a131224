//! Reads the ZIP file that `mc admin cluster iam export` writes.

use crate::Renames;
use flate2::read::DeflateDecoder;
use rawzip::{CompressionMethod, ZipArchive};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use std::{collections::BTreeMap, io::Read};

/// Bytes of all files in the archive, unpacked. A metadata member holds them in memory.
const UNPACKED_BYTES_MAX: u64 = 128 << 20;

pub struct Export {
    pub(super) policies: BTreeMap<String, Value>,
    pub(super) users: BTreeMap<String, User>,
    pub(super) groups: BTreeMap<String, Group>,
    pub(super) service_accounts: BTreeMap<String, ServiceAccount>,
    pub(super) user_policies: BTreeMap<String, Mapping>,
    pub(super) group_policies: BTreeMap<String, Mapping>,
    /// Of users from LDAP.
    pub(super) external_policies: BTreeMap<String, Mapping>,
    /// The buckets that get another name, which the policies follow.
    pub renames: Renames,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct User {
    pub secret_key: String,
    pub status: String,
}

#[derive(Deserialize)]
pub(super) struct Group {
    pub status: String,
    pub members: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServiceAccount {
    pub parent: String,
    pub secret_key: String,
    pub status: String,
    /// Limits the parent's rights.
    pub session_policy: Option<Value>,
    pub expiration: Option<String>,
    pub name: Option<String>,
    pub description: Option<String>,
    /// The directory groups of a parent from LDAP.
    pub groups: Option<Vec<String>>,
    #[serde(default)]
    pub claims: Value,
}

#[derive(Deserialize)]
pub(super) struct Mapping {
    /// Names, separated by commas.
    pub policy: String,
}

impl Export {
    /// # Errors
    /// If the bytes are no such export.
    pub fn read(zip: &[u8]) -> Result<Self, String> {
        let parse = || {
            let files = unpack(zip).map_err(|error| error.to_string())?;
            if !files.contains_key("users.json") {
                return Err("it has no users.json".to_owned());
            }
            Ok(Self {
                policies: json(&files, "policies.json")?,
                users: json(&files, "users.json")?,
                groups: json(&files, "groups.json")?,
                service_accounts: json(&files, "svcaccts.json")?,
                user_policies: json(&files, "user_mappings.json")?,
                group_policies: json(&files, "group_mappings.json")?,
                external_policies: json(&files, "stsuser_mappings.json")?,
                renames: Renames(BTreeMap::new()),
            })
        };
        parse()
            .map_err(|error| format!("this is not a ZIP file from \"mc admin cluster iam export\": {error}"))
    }
}

/// The JSON files, by their names without directories.
fn unpack(zip: &[u8]) -> Result<BTreeMap<String, Vec<u8>>, Box<dyn std::error::Error>> {
    let archive = ZipArchive::from_slice(zip)?;
    let (mut entries, mut files) = (archive.entries(), BTreeMap::new());
    let mut budget = UNPACKED_BYTES_MAX;
    while let Some(record) = entries.next_entry()? {
        let path = String::from_utf8_lossy(record.file_path().as_ref()).into_owned();
        let name = path.rsplit(['/', '\\']).next().unwrap_or_default();
        if !name.ends_with(".json") || files.len() >= 32 {
            continue;
        }
        let entry = archive.get_entry(record.wayfinder())?;
        let content: Box<dyn Read> = match record.compression_method() == CompressionMethod::DEFLATE {
            true => Box::new(DeflateDecoder::new(entry.data())),
            false => Box::new(entry.data()),
        };
        let mut bytes = Vec::new();
        entry.verifying_reader(content).take(budget + 1).read_to_end(&mut bytes)?;
        let too_large = || format!("its files are larger than {} MiB together", UNPACKED_BYTES_MAX >> 20);
        budget = budget.checked_sub(bytes.len() as u64).ok_or_else(too_large)?;
        files.insert(name.to_owned(), bytes);
    }
    Ok(files)
}

fn json<T: DeserializeOwned>(
    files: &BTreeMap<String, Vec<u8>>,
    name: &str,
) -> Result<BTreeMap<String, T>, String> {
    let Some(bytes) = files.get(name) else { return Ok(BTreeMap::new()) };
    let text = holdfast_core::text::decode(bytes).map_err(|error| format!("{name}: {error}"))?;
    // serde's message could quote a secret.
    let parsed: Option<_> = serde_json::from_str(&text).map_err(|error| {
        format!("{name} is malformed in line {}, column {}", error.line(), error.column())
    })?;
    Ok(parsed.unwrap_or_default())
}
