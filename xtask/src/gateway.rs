//! The layers of the gateway: which crate may import which, how large a crate may be, and who may write a version.

use crate::{rust_files, server::is_server_crate};
use std::path::Path;

/// Each layered crate, and the layered crates that it may depend on. A front end (`dav`, `iam`, `nextcloud`, `s3`, `sync`,
/// `web`) appears on the right only for `server`, which routes to them.
const LAYERS: [(&str, &[&str]); 26] = [
    ("common", &[]),
    ("pipeline", &["common"]),
    ("identity", &["common"]),
    ("maintenance", &["common", "pipeline"]),
    ("backup", &["common", "pipeline", "identity"]),
    ("bucket", &["common", "pipeline", "identity"]),
    ("workers", &["common", "pipeline", "identity", "bucket"]),
    ("signon", &["common", "identity"]),
    ("acme", &["common", "identity"]),
    ("inbox", &["common", "identity"]),
    ("accounts", &["common", "pipeline", "identity", "bucket", "signon"]),
    ("files", &["common", "pipeline", "identity", "bucket", "signon", "inbox", "accounts"]),
    ("convert", &[]),
    ("index", &[]),
    ("preview", &["common", "pipeline", "bucket", "files", "convert"]),
    ("search", &["common", "pipeline", "identity", "bucket", "files", "convert", "index"]),
    ("teamwork", &["common", "identity", "bucket", "inbox", "files"]),
    ("iam", &["common", "identity", "signon"]),
    ("migrate", &["common", "identity", "bucket"]),
    ("s3-wire", &["common", "pipeline", "identity", "bucket"]),
    ("s3", &["common", "pipeline", "identity", "bucket", "workers", "s3-wire"]),
    ("sync", &["common", "pipeline", "identity", "bucket", "files", "search"]),
    (
        "web",
        &[
            "common", "pipeline", "identity", "bucket", "inbox", "files", "teamwork", "convert", "preview",
            "search",
        ],
    ),
    ("dav", &["common", "pipeline", "identity", "bucket", "files"]),
    (
        "nextcloud",
        &["common", "pipeline", "identity", "bucket", "accounts", "files", "teamwork", "preview", "search"],
    ),
    (
        "server",
        &["common", "pipeline", "acme", "bucket", "files", "preview", "dav", "nextcloud", "iam", "s3", "web"],
    ),
];

/// The service layer takes no HTTP request and no sync connection.
const SERVICES: [&str; 7] = ["accounts", "bucket", "files", "inbox", "preview", "search", "teamwork"];
const PROTOCOLS: [&str; 3] = ["hyper", "axum", "holdfast-client-link"];

/// Lines in one gateway crate's `src`. A larger crate is slow to rebuild and usually has two jobs.
const CRATE_LINES_MAX: usize = 13_000;

/// The metadata commands that create a version, and the one gateway file that may build them.
const WRITES: [&str; 5] = [
    "Command::PutObject",
    "Command::PutVersion",
    "Command::CreateUpload",
    "Command::StartUpload",
    "TreeChange::Put",
];
const WRITER: &str = "gateway/service/bucket/src/write.rs";

fn layer_of(package: &str) -> Option<(&'static str, &'static [&'static str])> {
    let name = package.strip_prefix("holdfast-gateway-").or(package.strip_prefix("holdfast-storage-node-"))?;
    let is_storage = package.starts_with("holdfast-storage-node-");
    LAYERS.into_iter().find(|(layer, _)| *layer == name && is_storage == (name == "maintenance"))
}

/// The breach, if `package` may not depend on `dependency`.
pub fn check_edge(package: &str, dependency: &str) -> Option<String> {
    let is_allowed = match (layer_of(package), layer_of(dependency)) {
        (Some((_, allowed)), Some((layer, _))) => allowed.contains(&layer),
        (Some((layer, _)), None) => !(SERVICES.contains(&layer) && PROTOCOLS.contains(&dependency)),
        (None, Some(_)) => is_server_crate(package),
        (None, None) => true,
    };
    (!is_allowed).then(|| format!("{package} must not depend on {dependency}: see xtask/src/gateway.rs"))
}

/// Gateway crates that are too large, and files that write a version by themselves.
pub fn check_sources(root: &Path) -> Vec<String> {
    let mut breaches = Vec::new();
    for krate in std::fs::read_dir(root.join("gateway")).into_iter().flatten().flatten() {
        let mut lines = 0;
        for path in rust_files(&krate.path()) {
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            if path.starts_with(krate.path().join("src")) {
                lines += text.lines().count();
            }
            if let Some(command) = builds_write(&text).filter(|_| !path.ends_with(WRITER)) {
                breaches.push(format!("{} builds {command}: use Gateway::prepare_version", path.display()));
            }
        }
        if lines > CRATE_LINES_MAX {
            breaches
                .push(format!("{} has {lines} lines, more than {CRATE_LINES_MAX}", krate.path().display()));
        }
    }
    breaches
}

/// A write command that the source constructs. Patterns that end in `..` only inspect one.
fn builds_write(source: &str) -> Option<&'static str> {
    let constructs = |rest: &str| {
        let fields = rest.strip_prefix(" {").and_then(|rest| rest.split_once('}'));
        fields.is_some_and(|(fields, _)| !fields.trim_end().ends_with(".."))
    };
    WRITES.into_iter().find(|command| source.split(command).skip(1).any(constructs))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_edges_are_allowed() {
        let is_allowed = |from: &str, to: &str| check_edge(&format!("holdfast-{from}"), to).is_none();
        assert!(is_allowed("gateway-sync", "holdfast-gateway-files"));
        assert!(is_allowed("gateway-pipeline", "holdfast-storage-node-server"));
        assert!(is_allowed("server", "holdfast-gateway-s3"));
        assert!(!is_allowed("gateway-sync", "holdfast-gateway-s3"));
        assert!(!is_allowed("gateway-files", "hyper"));
        assert!(!is_allowed("storage-node-maintenance", "holdfast-gateway-bucket"));
        assert!(!is_allowed("storage-node-server", "holdfast-gateway-pipeline"));
    }

    #[test]
    fn building_a_write_command_is_found_and_matching_one_is_not() {
        assert_eq!(builds_write("run(TreeChange::Put { path, on, object, extra })"), Some("TreeChange::Put"));
        assert_eq!(builds_write("matches!(change, TreeChange::Put { object, .. })"), None);
    }
}
