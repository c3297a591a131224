//! Recognizes desktop indexers and thumbnailers, which would otherwise download every file.

use std::{fs, path::Path};

/// Prefixes of program names, no longer than the 15 bytes that the kernel keeps.
const PREFIXES: [&str; 10] = [
    "tracker-miner",
    "tracker-extract",
    "localsearch",
    "baloo_file",
    "tumblerd",
    "recollindex",
    "updatedb",
    "zeitgeist",
    "ffmpegthumbnail",
    "gdk-pixbuf-thum",
];

/// Whether the thread that made a request belongs to such a program.
pub fn is_indexer(thread: u32) -> bool {
    // Threads have names of their own, so the name comes from the process.
    let Ok(status) = fs::read_to_string(format!("/proc/{thread}/status")) else { return false };
    let Some(process) = status.lines().find_map(|line| line.strip_prefix("Tgid:")) else { return false };
    let process = Path::new("/proc").join(process.trim());
    fs::read_to_string(process.join("comm")).is_ok_and(|name| is_indexer_name(name.trim_end()))
        || fs::read_link(process.join("exe"))
            .is_ok_and(|path| path.file_name().is_some_and(|name| is_indexer_name(&name.to_string_lossy())))
}

fn is_indexer_name(name: &str) -> bool {
    name.contains("thumbnailer") || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}
