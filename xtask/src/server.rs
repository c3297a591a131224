//! The layers of the server: which crate may import which, and how large the binary may be.

use crate::rust_files;
use std::path::Path;

/// Each crate under `server/`, and the crates there that it may depend on.
const LAYERS: [(&str, &[&str]); 6] = [
    ("holdfast-server-config", &[]),
    ("holdfast-server-health", &[]),
    (ADMIN, &["holdfast-server-config", "holdfast-server-health"]),
    ("holdfast-server-node", &["holdfast-server-config", "holdfast-server-health", ADMIN]),
    ("holdfast-server-commands", &["holdfast-server-config", ADMIN, "holdfast-server-node"]),
    (
        "holdfast-server",
        &[
            "holdfast-server-commands",
            "holdfast-server-config",
            "holdfast-server-health",
            ADMIN,
            "holdfast-server-node",
        ],
    ),
];

/// The admin service takes no command-line types.
const ADMIN: &str = "holdfast-server-admin";

/// The binary holds only arguments, printing and exit codes. It must have fewer lines than this.
const BINARY_LINES_LIMIT: usize = 3_000;

fn allowed_for(package: &str) -> Option<&'static [&'static str]> {
    LAYERS.into_iter().find(|(name, _)| *name == package).map(|(_, allowed)| allowed)
}

/// Whether `package` is the binary or one of its libraries.
pub fn is_server_crate(package: &str) -> bool {
    allowed_for(package).is_some()
}

/// The breach, if `package` may not depend on `dependency`.
pub fn check_edge(package: &str, dependency: &str) -> Option<String> {
    let is_allowed = match is_server_crate(dependency) {
        true => allowed_for(package).is_some_and(|allowed| allowed.contains(&dependency)),
        false => (package, dependency) != (ADMIN, "clap"),
    };
    (!is_allowed).then(|| format!("{package} must not depend on {dependency}: see xtask/src/server.rs"))
}

/// The breach, if the binary is too large.
pub fn check_binary(root: &Path) -> Option<String> {
    let count = |path: &Path| std::fs::read_to_string(path).unwrap_or_default().lines().count();
    let lines: usize = rust_files(&root.join("server/src")).iter().map(|path| count(path)).sum();
    (lines >= BINARY_LINES_LIMIT).then(|| {
        format!("server/src has {lines} lines and must have fewer than {BINARY_LINES_LIMIT}: move code into a library")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_edges_are_allowed() {
        assert!(check_edge("holdfast-server-node", ADMIN).is_none());
        assert!(check_edge("holdfast-server-config", "clap").is_none());
        assert!(check_edge(ADMIN, "holdfast-server-node").is_some());
        assert!(check_edge(ADMIN, "clap").is_some());
        assert!(check_edge("holdfast-gateway-web", ADMIN).is_some());
    }
}
