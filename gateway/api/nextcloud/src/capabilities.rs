//! What an app asks first: the server's status, its capabilities, and the signed-in user.
//!
//! A block of capabilities is present only if its feature works. The phone apps fail on a wrong type, and on a block that
//! lacks one of its keys.

use crate::{
    Session,
    error::Result,
    json,
    propfind::{QUOTA_UNLIMITED, available_bytes},
    shares,
};
use holdfast_gateway_teamwork::profile;
use hyper::Response;
use serde_json::{Value, json};

const PRODUCT: &str = "Holdfast";

/// The version of the protocol. Apps turn features on by it, and the Android app calls 30 outdated.
const MAJOR: u32 = 32;

/// Common proxies refuse request bodies of 100 MB.
const CHUNK_BYTES: u64 = 64 << 20;

fn version_text() -> String {
    format!("{MAJOR}.0.0")
}

fn status_value() -> Value {
    json!({
        "installed": true,
        "maintenance": false,
        "needsDbUpgrade": false,
        "version": format!("{}.0", version_text()),
        "versionstring": version_text(),
        "edition": "",
        "productname": PRODUCT,
        "extendedSupport": false,
    })
}

pub(crate) fn status() -> Response<s3s::Body> {
    json(&status_value())
}

pub(crate) fn for_anybody() -> Value {
    json!({
        "version": {
            "major": MAJOR, "minor": 0, "micro": 0, "string": version_text(), "edition": "", "extendedSupport": false,
        },
        "capabilities": {
            "core": { "pollinterval": 60, "webdav-root": "remote.php/webdav", "status": status_value() },
            "theming": { "name": PRODUCT, "slogan": "", "color": "#0f766e", "color-text": "#ffffff" },
        },
    })
}

pub(crate) async fn for_user(session: &Session) -> Result<Value> {
    let mut all = for_anybody();
    let capabilities = &mut all["capabilities"];
    // Otherwise a conflicted copy exists only on one computer, which deletes it with a share that has ended.
    capabilities["uploadConflictFiles"] = true.into();
    capabilities["dav"] = json!({ "chunking": "1.0" });
    capabilities["checksums"] =
        json!({ "supportedTypes": ["SHA1", "SHA256", "MD5"], "preferredUploadType": "SHA1" });
    capabilities["files"] = json!({
        "bigfilechunking": true,
        "chunked_upload": { "max_size": CHUNK_BYTES, "max_parallel_count": 5 },
        "undelete": true,
        "versioning": true,
        "comments": false,
        "privateLinks": true,
        "blacklisted_files": [],
    });
    capabilities["files_sharing"] = shares::capabilities(session).await?;
    Ok(all)
}

pub(crate) async fn user(session: &Session) -> Result<Value> {
    let (files, caller) = (&session.files, &session.caller);
    let person = files.person(&caller.user).await?;
    let shown = if person.display_name.is_empty() { &person.name } else { &person.display_name };
    let quota = match files.open_personal_space(caller).await? {
        Some(space) => space.shown_quota().await?,
        None => None,
    };
    let (used, limit) = quota.unwrap_or_default();
    let total = limit.map_or(QUOTA_UNLIMITED, |limit| i64::try_from(limit).unwrap_or(i64::MAX));
    let percent = limit.map_or(0.0, |limit| (used as f64 / limit.max(1) as f64 * 10_000.0).round() / 100.0);
    Ok(json!({
        "id": person.name,
        "enabled": true,
        "display-name": shown,
        "displayname": shown,
        "email": profile::addresses(files, caller).await?.confirmed,
        "groups": [],
        "quota": {
            "used": used, "free": available_bytes(used, limit), "total": total, "quota": total, "relative": percent,
        },
    }))
}
