//! Decides which files are not synced: system litter, and the patterns of `.hfignore` files.

mod files;

use crate::{
    disk::{Disk, INTERNAL},
    error::{Result, at},
    state::shown,
    system::{Class, Names},
};
pub use files::{IGNORE_FILE, PatternFiles, Patterns, Rule, has_patterns};
use icu_normalizer::ComposingNormalizerBorrowed;
use ignore::{
    Match,
    gitignore::{Gitignore, GitignoreBuilder},
};
use std::{borrow::Cow, collections::BTreeMap, io::ErrorKind, path::Path};

/// Files in which file managers keep view settings and thumbnails. They go when their folder is deleted on another device.
const DISPOSABLE: [&str; 6] =
    [".DS_Store", "Icon[\r]", "Thumbs.db", "ehthumbs.db", "[Dd]esktop.ini", ".directory"];

/// Other litter, which may hold a user's data or be in use.
const LITTER: [&str; 20] = [
    // Editors and browsers.
    "~$*",
    ".~lock.*#",
    ".#*",
    "*.swp",
    ".goutputstream-*",
    "*.part",
    "*.crdownload",
    // Deleted files that are still open, on FUSE and NFS.
    ".fuse_hidden*",
    ".nfs[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]*",
    // Trash folders and indexes of a disk.
    ".Trash-[0-9]*/",
    ".Trashes/",
    ".Spotlight-V100/",
    ".fseventsd/",
    ".TemporaryItems/",
    ".DocumentRevisions-V100/",
    "$RECYCLE.BIN/",
    "System Volume Information/",
    // On another device, git's locks would block git.
    "**/.git/**/*.lock",
    "**/.git/gc.pid",
    // A folder inside this one that was synced on its own.
    "/*/**/.holdfast/",
];

/// The state, caches and partial downloads of other sync clients. Their caches hold files that the user has deleted.
const OTHER_CLIENTS: [&str; 27] = [
    // Dropbox.
    ".dropbox",
    ".dropbox.attr",
    ".dropbox.cache/",
    // Nextcloud and ownCloud.
    ".sync_*.db*",
    "._sync_*.db*",
    ".csync_journal.db*",
    ".nextcloudsync.log*",
    ".nextcloudpermissions.log*",
    ".owncloudsync.log*",
    // Syncthing.
    ".stfolder",
    ".stfolder.removed-*",
    ".stignore",
    ".stversions/",
    ".syncthing.*.tmp",
    "~syncthing~*.tmp",
    // OneDrive.
    ".849C9593-D756-4E56-8D6E-42412F2A707B",
    // Google Drive.
    ".tmp.drivedownload/",
    ".tmp.driveupload/",
    // Resilio Sync. Other programs use the name `.sync` too, so the folder itself is not ignored.
    "**/.sync/ID",
    "**/.sync/IgnoreList",
    "**/.sync/StreamsList",
    "**/.sync/FolderType",
    "**/.sync/Archive/",
    "**/.sync/Streams/",
    ".SyncID",
    ".SyncArchive/",
    "*.!sync",
];

/// The ignore rules of a synced folder.
pub struct Ignored {
    /// The patterns of each directory that has any. The root's begin with the litter.
    patterns: BTreeMap<Names, Gitignore>,
    /// Moving a directory may change what is ignored in it.
    pub by_path: bool,
    pub rules: Vec<Rule>,
}

impl Ignored {
    pub fn new(rules: Vec<Rule>) -> Self {
        let mut lines =
            BTreeMap::from([(Names::new(), [&DISPOSABLE[..], &LITTER[..], &OTHER_CLIENTS[..]].concat())]);
        for rule in rules.iter().filter(|rule| !rule.is_error) {
            lines.entry(rule.directory.clone()).or_default().push(&rule.text);
        }
        let patterns = lines.into_iter().map(|(directory, lines)| (directory, compile(&lines))).collect();
        let by_path = rules.iter().any(|rule| {
            !rule.directory.is_empty() || rule.text.trim_end().trim_end_matches('/').contains('/')
        });
        Self { patterns, by_path, rules }
    }

    /// The rules after a directory has moved, with the ignore files in it.
    pub fn after_move(&self, from: &[Vec<u8>], to: &[Vec<u8>]) -> Self {
        let moved = |rule: &Rule| match rule.directory.strip_prefix(from) {
            Some(inside) => Rule { directory: [to, inside].concat(), ..rule.clone() },
            None => rule.clone(),
        };
        Self::new(self.rules.iter().map(moved).collect())
    }

    pub fn has(&self, names: &[Vec<u8>], is_directory: bool) -> bool {
        self.by(names, is_directory).is_some()
    }

    /// Whether a file is ignored, and can go with its folder.
    pub fn is_disposable(&self, names: &[Vec<u8>]) -> bool {
        self.by(names, false).is_some_and(|pattern| DISPOSABLE.contains(&pattern))
    }

    /// The errors of ignore files that cannot be understood.
    pub fn errors(&self) -> impl Iterator<Item = &Rule> {
        self.rules.iter().filter(|rule| rule.is_error)
    }

    /// The pattern that ignores a path. As in git, no pattern brings back a file in an ignored directory, and the nearest
    /// ignore file wins.
    fn by(&self, names: &[Vec<u8>], is_directory: bool) -> Option<&str> {
        // A pattern such as `.*` does not ignore the files in `.holdfast/aside`.
        let own = if names.first().is_some_and(|first| first == INTERNAL) { 3 } else { 0 };
        let (mut path, mut scopes) = (Vec::new(), Vec::new());
        names.iter().enumerate().find_map(|(at, name)| {
            if at > 0 {
                path.push(b'/');
            }
            scopes.extend(self.patterns.get(&names[..at]).map(|patterns| (path.len(), patterns)));
            path.extend_from_slice(&composed(name));
            let is_directory = is_directory || at + 1 < names.len();
            let mut matches = scopes
                .iter()
                .rev()
                .map(|(start, patterns)| patterns.matched(as_path(&path[*start..]), is_directory));
            match matches.find(|found| !found.is_none())? {
                Match::Ignore(pattern) => (at >= own).then(|| pattern.original()),
                Match::None | Match::Whitelist(_) => None,
            }
        })
    }

    /// Lists the ignored files and directories below `top`, each with its pattern.
    ///
    /// # Errors
    /// If a directory cannot be read.
    pub fn list(disk: &Disk, top: &Names) -> Result<Vec<(Names, String)>> {
        let mut files = PatternFiles::default();
        for depth in 0..=top.len() {
            files.add_directory(disk, &top[..depth])?;
        }
        let mut ignored = Self::new(files.read(disk)?.rules);
        let (mut open, mut found) = (vec![top.clone()], Vec::new());
        while let Some(directory) = open.pop() {
            let entries = match disk.entries(&directory) {
                // It is gone, or on another disk.
                Err(error) if [ErrorKind::NotFound, ErrorKind::CrossesDevices].contains(&error.kind()) => {
                    continue;
                }
                entries => entries.map_err(at(shown(&directory)))?,
            };
            if files.add_directory(disk, &directory)? {
                ignored = Self::new(files.read(disk)?.rules);
            }
            for entry in entries {
                let (name, stat) = entry.map_err(at(shown(&directory)))?;
                let (path, is_directory) =
                    ([directory.as_slice(), &[name]].concat(), stat.class == Class::Directory);
                match ignored.by(&path, is_directory) {
                    Some(pattern) => found.push((path, pattern.to_owned())),
                    None if is_directory => open.push(path),
                    None => {}
                }
            }
        }
        found.sort();
        Ok(found)
    }
}

fn compile(lines: &[&str]) -> Gitignore {
    let mut builder = GitignoreBuilder::new(".");
    // As git does there, because the file systems ignore case.
    let _never_fails = builder.case_insensitive(cfg!(any(windows, target_os = "macos")));
    for line in lines {
        if let Err(error) = builder.add_line(None, line) {
            tracing::warn!(line, %error, "invalid ignore pattern");
        }
    }
    builder.build().unwrap_or_else(|_| Gitignore::empty())
}

/// A name in Unicode's composed form, in which patterns and names are compared.
pub fn composed(name: &[u8]) -> Cow<'_, [u8]> {
    match str::from_utf8(name) {
        Ok(text) if !text.is_ascii() => {
            ComposingNormalizerBorrowed::new_nfc().normalize(text).into_owned().into_bytes().into()
        }
        Ok(_) | Err(_) => name.into(),
    }
}

fn as_path(bytes: &[u8]) -> Cow<'_, Path> {
    #[cfg(unix)]
    return Path::new(<std::ffi::OsStr as std::os::unix::ffi::OsStrExt>::from_bytes(bytes)).into();
    #[cfg(not(unix))]
    return std::path::PathBuf::from(&*String::from_utf8_lossy(bytes)).into();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::names_in;

    fn rules(rules: &[(&str, &str)]) -> Ignored {
        let rule = |(directory, text): &(&str, &str)| Rule {
            directory: if directory.is_empty() { Names::new() } else { names_in(directory.as_bytes()) },
            text: (*text).to_owned(),
            is_error: false,
        };
        Ignored::new(rules.iter().map(rule).collect())
    }

    #[test]
    fn the_nearest_ignore_file_wins_and_applies_below_its_directory() {
        let ignored = rules(&[("", "*.log"), ("", "out/"), ("a", "!keep.log"), ("a", "/top"), ("out", "!x")]);
        let has = |path: &str| ignored.has(&names_in(path.as_bytes()), false);
        for path in ["keep.log", "a/b/other.log", "a/top", "a/top/inside", "out/x"] {
            assert!(has(path), "{path}");
        }
        for path in ["a/keep.log", "a/b/keep.log", "top", "a/b/top"] {
            assert!(!has(path), "{path}");
        }
        let moved = ignored.after_move(&names_in(b"a"), &names_in(b"b/c"));
        assert!(moved.has(&names_in(b"b/c/top"), false) && !moved.has(&names_in(b"a/top"), false));
    }

    #[test]
    fn litter_is_ignored_and_only_view_settings_are_disposable() {
        let ignored = rules(&[]);
        for (path, is_ignored, is_disposable) in [
            ("a/.DS_Store", true, true),
            ("a/Icon\r", true, true),
            ("a/.notes.swp", true, false),
            (".Trash-1000/files/a", true, false),
            (".nfs000000000012345600000001", true, false),
            ("repo/.git/index.lock", true, false),
            (".dropbox.cache/old_files/a", true, false),
            (".sync_0a1b2c3d4e5f.db-wal", true, false),
            ("a/.stfolder/marker", true, false),
            (".tmp.driveupload/1", true, false),
            (".sync/Archive/a", true, false),
            ("film.mkv.!sync", true, false),
            (".sync/config.yml", false, false),
            ("Dropbox/a", false, false),
            ("repo/Cargo.lock", false, false),
            (".nfsrc", false, false),
            ("Icon", false, false),
        ] {
            let names = names_in(path.as_bytes());
            assert_eq!(
                (ignored.has(&names, false), ignored.is_disposable(&names)),
                (is_ignored, is_disposable),
                "{path}"
            );
        }
    }
}
