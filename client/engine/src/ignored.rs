//! What of a directory is not synced by its name.

use crate::{
    disk::{Disk, INTERNAL},
    error::{Result, at},
    state::shown,
    system::{Class, Names, Reading},
};
use holdfast_client_sync::is_copy_of;
use ignore::{Match, gitignore::Gitignore};
use std::{
    io::{self, ErrorKind, Read},
    path::PathBuf,
};

/// What editors and systems leave lying about, and `hf` itself where it has synced a directory that is in this one.
const LITTER: [&str; 9] = [
    ".DS_Store",
    "Thumbs.db",
    "desktop.ini",
    "~$*",
    ".~lock.*#",
    "*.swp",
    "*.part",
    "*.crdownload",
    "/*/**/.holdfast/",
];

/// The file with patterns of what is not synced, in gitignore's syntax.
pub const IGNORE_FILE: &[u8] = b".hfignore";

/// Whether a name in the root is that of a file with patterns: that one, or a copy that a conflict left of it. Whoever lost
/// must not find everywhere what they had hidden.
pub fn has_patterns(name: &[u8]) -> bool {
    name == IGNORE_FILE || is_copy_of(name, IGNORE_FILE, false)
}

/// The files that have a directory's patterns.
#[derive(Default)]
pub struct PatternFiles {
    copies: Vec<Vec<u8>>,
}

/// What they say at a moment.
pub struct Patterns {
    /// In their order, without comments.
    pub lines: Vec<String>,
    /// Somebody has one of the files open to write to it.
    pub is_written: bool,
}

impl PatternFiles {
    /// # Errors
    /// Where the root cannot be listed.
    pub fn find(disk: &Disk) -> Result<Self> {
        let (names, _) = disk.names(&[]).map_err(at(disk.path()))?;
        let is_other = |name: &Vec<u8>| name == IGNORE_FILE || !has_patterns(name);
        let copies = names.filter(|name| !name.as_ref().is_ok_and(is_other));
        let mut copies: Vec<_> = copies.collect::<io::Result<_>>().map_err(at(disk.path()))?;
        copies.sort();
        Ok(Self { copies })
    }

    /// # Errors
    /// Where one cannot be read: nobody knows then what is not to be synced.
    pub fn read(&self, disk: &Disk) -> Result<Patterns> {
        let mut patterns = Patterns { lines: Vec::new(), is_written: false };
        // What the file says itself comes last, and counts more than what its copies say.
        for name in self.copies.iter().cloned().chain([IGNORE_FILE.to_vec()]) {
            let names = [name];
            let (text, has_writers) = text_of(disk, &names).map_err(at(shown(&names)))?;
            patterns.is_written |= has_writers;
            // One letter that is none takes no other line with it.
            let text = String::from_utf8_lossy(&text);
            let lines = text.lines().filter(|line| !line.starts_with('#') && !line.trim_end().is_empty());
            patterns.lines.extend(lines.map(str::to_owned));
        }
        Ok(patterns)
    }
}

/// What is not synced of a directory.
pub struct Ignored {
    patterns: Gitignore,
    /// Some are about paths, and not about names wherever they are.
    pub by_path: bool,
    /// What they are made of.
    pub lines: Vec<String>,
}

impl Ignored {
    /// What these lines name, and litter. Those that are no patterns are left out.
    pub fn by_lines(lines: Vec<String>) -> Self {
        let mut builder = ignore::gitignore::GitignoreBuilder::new("/");
        for line in LITTER.into_iter().chain(lines.iter().map(String::as_str)) {
            if let Err(error) = builder.add_line(None, line) {
                tracing::warn!(line, %error, "a pattern is none");
            }
        }
        let by_path = lines.iter().any(|line| line.trim_end().trim_end_matches('/').contains('/'));
        Self { patterns: builder.build().unwrap_or_else(|_| Gitignore::empty()), by_path, lines }
    }

    pub fn has(&self, names: &[Vec<u8>], is_directory: bool) -> bool {
        self.by(names, is_directory).is_some()
    }

    /// The pattern by which something is ignored. As git has it, no pattern brings back what is in a directory that is ignored:
    /// nobody looks into that.
    fn by(&self, names: &[Vec<u8>], is_directory: bool) -> Option<&str> {
        let mut path = PathBuf::from("/");
        // What is aside is not ignored for being there, by `.*`.
        let own = if names.first().is_some_and(|first| first == INTERNAL) { 3 } else { 0 };
        names.iter().enumerate().find_map(|(at, name)| {
            #[cfg(unix)]
            path.push(<std::ffi::OsStr as std::os::unix::ffi::OsStrExt>::from_bytes(name));
            // Other systems hold no names that are no text.
            #[cfg(not(unix))]
            path.push(&*String::from_utf8_lossy(name));
            match self.patterns.matched(&path, is_directory || at + 1 < names.len()) {
                Match::Ignore(pattern) => (at >= own).then(|| pattern.original()),
                Match::None | Match::Whitelist(_) => None,
            }
        })
    }

    /// What is ignored in a directory, each with its pattern: directories as such, without what is in them.
    ///
    /// # Errors
    /// Where it cannot be read.
    pub fn list(&self, disk: &Disk, top: Names) -> Result<Vec<(Names, &str)>> {
        let (mut open, mut found) = (vec![top], Vec::new());
        while let Some(directory) = open.pop() {
            let entries = match disk.entries(&directory) {
                // It went meanwhile, or is another disk's.
                Err(error) if [ErrorKind::NotFound, ErrorKind::CrossesDevices].contains(&error.kind()) => {
                    continue;
                }
                entries => entries.map_err(at(shown(&directory)))?,
            };
            for entry in entries {
                let (name, stat) = entry.map_err(at(shown(&directory)))?;
                let (path, is_directory) =
                    ([directory.as_slice(), &[name]].concat(), stat.class == Class::Directory);
                match self.by(&path, is_directory) {
                    Some(pattern) => found.push((path, pattern)),
                    None if is_directory => open.push(path),
                    None => {}
                }
            }
        }
        found.sort();
        Ok(found)
    }
}

/// What a file of patterns says, and whether somebody is writing to it.
fn text_of(disk: &Disk, names: &[Vec<u8>]) -> io::Result<(Vec<u8>, bool)> {
    let mut text = Vec::new();
    match disk.stat(names)?.map(|stat| stat.class) {
        Some(Class::File) => {
            let (file, _) = disk.read(names)?;
            // One may finish, or begin, while it is read.
            let had_writers = file.has_writers();
            Reading::new(&*file).read_to_end(&mut text)?;
            return Ok((text, had_writers || file.has_writers()));
        }
        // It came from elsewhere, perhaps, and must not keep what takes it away from coming.
        Some(class) => tracing::warn!(?class, path = shown(names), "it is no file, and has no patterns"),
        None => {}
    }
    Ok((text, false))
}
