//! Finds the manual, a book of HTML pages that is installed beside the program.

use std::{env, path::PathBuf};

/// The book's directory, if it is there: in an installed package, or in the build directory of a checkout.
pub fn directory() -> Option<PathBuf> {
    let candidates = match env::var_os("HOLDFAST_MANUAL_DIR") {
        Some(chosen) => vec![PathBuf::from(chosen)],
        None => {
            let program = env::current_exe().ok()?;
            let prefix = program.parent()?.parent()?;
            vec![prefix.join("share/doc/holdfast/manual"), prefix.join("manual")]
        }
    };
    // The web port serves the directory to anybody, so its name alone is not enough.
    candidates.into_iter().find(|directory| directory.join("reference/health.html").is_file())
}
