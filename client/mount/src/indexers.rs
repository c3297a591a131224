//! Recognizes desktop indexers, thumbnailers and file managers, which would otherwise download every file that they see.

use std::{fs, path::Path};

/// Prefixes of program names, no longer than the 15 bytes that the kernel keeps.
const INDEXERS: [&str; 7] =
    ["tracker-miner", "tracker-extract", "localsearch", "baloo_file", "recollindex", "updatedb", "zeitgeist"];
const THUMBNAILERS: [&str; 3] = ["tumblerd", "ffmpegthumbnail", "gdk-pixbuf-thum"];
const FILE_MANAGERS: [&str; 6] = ["nautilus", "thunar", "Thunar", "nemo", "caja", "pcmanfm"];

/// KDE's workers share one program, whose argument names their job.
const KDE_WORKERS: [&str; 2] = ["kioslave", "kioworker"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Program {
    Indexer,
    Thumbnailer,
    /// One that uses GLib.
    FileManager,
}

impl Program {
    /// The kind of program whose thread made a request, if it is one of these.
    pub fn of(thread: u32) -> Option<Self> {
        // Threads have names of their own, so the name comes from the process.
        let status = fs::read_to_string(format!("/proc/{thread}/status")).ok()?;
        let process =
            Path::new("/proc").join(status.lines().find_map(|line| line.strip_prefix("Tgid:"))?.trim());
        let named = |name: &str| {
            let is_among = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
            let has_argument = |end: &str| {
                let line = fs::read(process.join("cmdline")).unwrap_or_default();
                line.split(|byte| *byte == 0).any(|word| word.ends_with(end.as_bytes()))
            };
            if name.contains("thumbnailer")
                || is_among(&THUMBNAILERS)
                || is_among(&KDE_WORKERS) && has_argument("thumbnail.so")
            {
                Some(Self::Thumbnailer)
            } else if is_among(&INDEXERS) {
                Some(Self::Indexer)
            } else {
                is_among(&FILE_MANAGERS).then_some(Self::FileManager)
            }
        };
        let by_name = fs::read_to_string(process.join("comm")).ok().and_then(|name| named(name.trim_end()));
        by_name.or_else(|| named(&fs::read_link(process.join("exe")).ok()?.file_name()?.to_string_lossy()))
    }

    /// Whether it reads files that nobody has opened.
    pub fn reads_unasked(self) -> bool {
        self != Self::FileManager
    }
}

pub fn is_indexer(thread: u32) -> bool {
    Program::of(thread).is_some_and(Program::reads_unasked)
}
