//! Which crate may depend on which. The folder of a crate decides.

use std::path::Path;

/// From the bottom up. A crate may depend on its own folder and on lower rows, so folders cannot form a cycle.
const TOP_LEVEL: &[&[&str]] = &[
    &["core"],
    &["erasure", "kv", "proto"],
    &["net"],
    &["client", "meta-raft", "storage-node"],
    &["gateway"],
    &["jobs"],
    &["server"],
    &["chaos-tests", "xtask"],
];

/// The same within `gateway/`.
const GATEWAY: &[&[&str]] =
    &[&["common"], &["auth", "data"], &["service"], &["content"], &["api"], &["server"]];

const TRANSPORTS: &[&str] = &["axum", "holdfast-client-link", "hyper"];

/// Services take plain values: no HTTP request, no sync connection and no command line.
const BANNED: [(&str, &[&str]); 3] =
    [("gateway/service", TRANSPORTS), ("gateway/content", TRANSPORTS), ("server/admin", &["clap"])];

/// Why the crate in the folder `from` may not depend on the one in `to`.
pub fn check_edge(from: &str, to: &str) -> Option<&'static str> {
    let (from, to): (Vec<_>, Vec<_>) = (from.split('/').collect(), to.split('/').collect());
    match (from.as_slice(), to.as_slice()) {
        (["gateway", "api", ..], ["gateway", "api", ..]) => Some("no front end uses another"),
        (["gateway", from, ..], ["gateway", to, ..]) => check_order(GATEWAY, from, to),
        (["client" | "chaos-tests", ..], ["client", ..]) => None,
        (_, ["client", ..]) => Some("the server does not use the client"),
        (["client", ..], ["kv"]) => Some("the client does not link RocksDB"),
        _ => check_order(TOP_LEVEL, from[0], to[0]),
    }
}

fn check_order(rows: &[&[&str]], from: &str, to: &str) -> Option<&'static str> {
    let row = |folder: &str| rows.iter().position(|row| row.contains(&folder));
    match row(from).zip(row(to)) {
        Some((upper, lower)) => (from != to && upper <= lower).then_some("it is not in a lower layer"),
        None => Some("a folder has no layer in xtask/src/layers.rs"),
    }
}

/// Why the crate in `folder` may not depend on a package.
pub fn check_package(folder: &str, package: &str) -> Option<&'static str> {
    let bans = |(group, packages): (&str, &[&str])| {
        Path::new(folder).starts_with(group) && packages.contains(&package)
    };
    BANNED.into_iter().any(bans).then_some("services take plain values")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_top_level_folders_may_use_each_other() {
        let folders = TOP_LEVEL.concat();
        for a in &folders {
            for b in folders.iter().filter(|b| *b != a) {
                assert!(check_edge(a, b).or(check_edge(b, a)).is_some(), "{a} and {b}");
            }
        }
    }

    #[test]
    fn the_folders_decide() {
        for (from, to, is_allowed) in [
            ("gateway/api/sync", "gateway/service/files", true),
            ("gateway/service/files", "gateway/service/bucket", true),
            ("gateway/data/pipeline", "storage-node/server", true),
            ("chaos-tests/sim", "client/engine", true),
            ("gateway/api/sync", "gateway/api/s3", false),
            ("gateway/api/s3", "jobs/workers", false),
            ("gateway/auth/identity", "gateway/data/pipeline", false),
            ("gateway/new", "gateway/common", false),
            ("server/node", "client/api", false),
            ("client/cli", "meta-raft/machine", false),
        ] {
            assert_eq!(check_edge(from, to).is_none(), is_allowed, "{from} on {to}");
        }
        assert!(check_package("gateway/service/files", "hyper").is_some());
        assert!(check_package("gateway/api/web", "hyper").is_none());
    }
}
