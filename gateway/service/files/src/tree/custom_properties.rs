//! Properties that WebDAV clients attach to files. They are one document of the file's version, and later versions inherit it.

use crate::{Operation, Space, VersionRef, fail, tree::paths::explain};
use holdfast_gateway_bucket::{ErrorKind, Result};
pub(crate) use holdfast_meta_raft_machine::records::CUSTOM_PROPERTIES;
use holdfast_meta_raft_machine::{ask::VersionsOf, command::TreeChange, records::Extra};
use std::collections::BTreeMap;

/// The stored size of all properties of one file.
const BYTES_MAX: usize = 16 << 10;

/// Values by name.
pub type CustomProperties = BTreeMap<String, String>;

fn parse(extra: &Extra) -> CustomProperties {
    extra
        .documents
        .get(CUSTOM_PROPERTIES)
        .and_then(|json| serde_json::from_str(json).ok())
        .unwrap_or_default()
}

impl Space {
    /// The properties of each file, given its path and the version that a listing showed there.
    /// A file that the caller may not read has none.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn custom_properties(&self, files: &[(Vec<u8>, VersionRef)]) -> Result<Vec<CustomProperties>> {
        if files.is_empty() {
            return Ok(Vec::new());
        }
        let wanted = files.iter().map(|(_, version)| *version).collect();
        let found = self.meta().ask(VersionsOf { bucket: self.bucket.bucket.id, wanted }).await?;
        let readable = files.iter().zip(found).map(|((path, _), found)| {
            let Some((_, extra)) = found else { return CustomProperties::new() };
            let is_readable = extra.documents.contains_key(CUSTOM_PROPERTIES)
                && self.is_allowed_on_object(Operation::Read, Some(&self.to_key(path)), Some(&extra));
            if is_readable { parse(&extra) } else { CustomProperties::new() }
        });
        Ok(readable.collect())
    }

    /// Sets properties of a file, and removes those without a value, in order and all at once.
    ///
    /// # Errors
    /// If the caller may not write the file. `Quota` if the properties would be too large.
    pub async fn change_custom_properties(
        &self,
        path: &[u8],
        changes: Vec<(String, Option<String>)>,
    ) -> Result<()> {
        let key = self.entry_key(path)?;
        self.require(Operation::Write, Some(&key))?;
        let (version, extra) = self.version(path, None).await?;
        let mut properties = parse(&extra);
        for (name, value) in changes {
            match value {
                Some(value) => properties.insert(name, value),
                None => properties.remove(&name),
            };
        }
        let Some(json) = serde_json::to_string(&properties).ok().filter(|json| json.len() <= BYTES_MAX)
        else {
            return fail(ErrorKind::Quota, format!("a file's properties must not exceed {BYTES_MAX} bytes"));
        };
        let (on, text) = ((version.node, version.id), (!properties.is_empty()).then_some(json));
        let change = TreeChange::Describe { path: key, on, name: CUSTOM_PROPERTIES.to_owned(), text };
        self.change_all(vec![change]).await.map(drop).map_err(explain)
    }
}
