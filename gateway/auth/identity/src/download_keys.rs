//! The keys that sign the console's download links: one for each issuer, removed when the issuer loses the role.
//!
//! Such a key has the root key's permissions. Its secret never leaves the servers, so only the signed URLs can use it.

use crate::{
    IdentityError, Records,
    change::{ID_LETTERS, Pair, change, random_text, write},
    revocation::check_issuer,
};
use holdfast_meta_raft_machine::cluster_version::CREDENTIAL_REVOCATION;
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};

pub(crate) const PREFIX: &str = "download-key/";

/// No generated access key has a zero.
const ACCESS_PREFIX: &str = "HF0";

#[derive(Serialize, Deserialize)]
pub(crate) struct DownloadKey {
    issuer: String,
    secret: String,
    /// When the last of its links expires.
    until_ms: u64,
}

fn find(records: &Records, issuer: &str) -> Option<(String, DownloadKey)> {
    records.parse_below::<DownloadKey>(PREFIX, None).find(|(_, key)| key.issuer == issuer)
}

/// The key with which `issuer` signs a link that lasts until `until_ms`; `None` until all hosts are upgraded.
///
/// # Errors
/// If the issuer is no longer an administrator.
pub async fn for_link(meta: &Meta, issuer: &str, until_ms: u64) -> Result<Option<Pair>, IdentityError> {
    if !meta.has_version(CREDENTIAL_REVOCATION).await? {
        return Ok(None);
    }
    change(meta, |records| {
        check_issuer(records, issuer)?;
        let (access, mut key) = find(records, issuer).unwrap_or_else(|| {
            let key = DownloadKey { issuer: issuer.to_owned(), secret: Pair::random().secret, until_ms };
            (format!("{ACCESS_PREFIX}{}", random_text(ID_LETTERS, 17)), key)
        });
        key.until_ms = key.until_ms.max(until_ms);
        write(records, format!("{PREFIX}{access}"), &key)?;
        Ok(Some(Pair { access, secret: key.secret }))
    })
    .await
}

/// When the last download link of `issuer` expires.
pub fn last_expiry(records: &Records, issuer: &str) -> Option<u64> {
    find(records, issuer).map(|(_, key)| key.until_ms)
}

pub(crate) fn secret_of(records: &Records, access: &str) -> Option<String> {
    if !access.starts_with(ACCESS_PREFIX) {
        return None;
    }
    records.parse::<DownloadKey>(&format!("{PREFIX}{access}")).map(|key| key.secret)
}
