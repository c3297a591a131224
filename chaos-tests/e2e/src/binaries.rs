//! Finds the binaries under test.

use std::path::{Path, PathBuf};

/// The root directory of the repository.
pub fn workspace_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("this package is in chaos-tests/e2e")
}

/// The path of the server binary.
pub fn holdfast() -> PathBuf {
    binary("holdfast")
}

/// The path of a binary of this workspace: `holdfast`, `hf` or `holdfast-chaos`.
///
/// It is in the profile directory of the running executable, such as `target/release`. `HOLDFAST_BIN_DIR` selects
/// another directory, to test or measure another build. A relative value starts at the root of the repository.
///
/// # Panics
///
/// If the binary does not exist. Cargo does not build it for this package.
pub fn binary(name: &str) -> PathBuf {
    let dir = match std::env::var_os("HOLDFAST_BIN_DIR").filter(|dir| !dir.is_empty()) {
        Some(dir) => workspace_root().join(dir),
        None => profile_dir(),
    };
    let path = dir.join(name);
    assert!(
        path.is_file(),
        "{} does not exist. Run `make test` to build it, or set HOLDFAST_BIN_DIR to its directory.",
        path.display()
    );
    path
}

/// Cargo puts test and benchmark executables below `<profile>/build`.
fn profile_dir() -> PathBuf {
    let executable = std::env::current_exe().expect("the path of the running executable");
    let build = executable.ancestors().find(|dir| dir.ends_with("build"));
    build.and_then(Path::parent).expect("the executable is below <profile>/build").to_owned()
}
