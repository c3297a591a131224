//! Finds and reads `.hfignore` files.

use super::composed;
use crate::{
    disk::Disk,
    error::{Result, at},
    state::shown,
    system::{Class, Names, Reading},
};
use holdfast_client_sync::is_copy_of;
use ignore::gitignore::GitignoreBuilder;
use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind, Read},
};

/// The file with the patterns of a directory, in gitignore's syntax.
pub const IGNORE_FILE: &[u8] = b".hfignore";

/// Ignore files are read again before every commit, so they must be small.
const BYTES_MAX: u64 = 1 << 20;

/// Whether a name is that of an ignore file, or of a conflicted copy of one. The copy counts too, so that losing a conflict
/// uploads nothing.
pub fn has_patterns(name: &[u8]) -> bool {
    name.starts_with(IGNORE_FILE) && (name == IGNORE_FILE || is_copy_of(name, IGNORE_FILE, false))
}

/// One pattern, or the reason why an ignore file cannot be understood.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rule {
    /// The directory of the ignore file.
    pub directory: Names,
    pub text: String,
    /// The text is an error message. No change in the directory is uploaded until the file is corrected.
    pub is_error: bool,
}

/// The contents of the ignore files at one moment.
pub struct Patterns {
    /// By directory, and in each the patterns in their order before the errors.
    pub rules: Vec<Rule>,
    /// A program has one of the files open for writing.
    pub is_written: bool,
}

/// The directories that have ignore files, each with the names of the conflicted copies. Scans report new ones.
pub struct PatternFiles(BTreeMap<Names, BTreeSet<Vec<u8>>>);

impl Default for PatternFiles {
    fn default() -> Self {
        Self(BTreeMap::from([(Names::new(), BTreeSet::new())]))
    }
}

impl PatternFiles {
    /// The directories from which these rules came.
    pub fn of(rules: &[Rule]) -> Self {
        let mut files = Self::default();
        files.0.extend(rules.iter().map(|rule| (rule.directory.clone(), BTreeSet::new())));
        files
    }

    /// Adds an ignore file that a scan has found.
    pub fn add(&mut self, path: &[Vec<u8>]) {
        let Some((name, directory)) = path.split_last() else { return };
        let copies = self.0.entry(directory.to_vec()).or_default();
        copies.extend((name != IGNORE_FILE).then(|| name.clone()));
    }

    /// Lists a directory and adds its ignore files. Returns whether it has any.
    ///
    /// # Errors
    /// If it exists and cannot be listed.
    pub fn add_directory(&mut self, disk: &Disk, directory: &[Vec<u8>]) -> Result<bool> {
        let names = match disk.names(directory) {
            Err(error) if is_absent(&error) && !directory.is_empty() => return Ok(false),
            names => names.map_err(at(disk.path().join(shown(directory))))?.0,
        };
        let found = names.filter(|name| name.as_deref().map_or(true, has_patterns));
        let found: Vec<_> =
            found.collect::<io::Result<_>>().map_err(at(disk.path().join(shown(directory))))?;
        found.iter().for_each(|name| self.add(&[directory, std::slice::from_ref(name)].concat()));
        Ok(!found.is_empty())
    }

    /// Lists the known directories again. A directory whose files are gone stays known as long as `in_force` has its rules,
    /// because an editor may be in the middle of saving.
    ///
    /// # Errors
    /// If the root cannot be listed.
    pub fn refresh(&mut self, disk: &Disk, in_force: &[Rule]) -> Result<()> {
        let mut found = Self::of(in_force);
        for (directory, copies) in &self.0 {
            match found.add_directory(disk, directory) {
                Err(error) if directory.is_empty() => return Err(error),
                // Reading reports the error.
                Err(_) => drop(found.0.insert(directory.clone(), copies.clone())),
                Ok(_) => {}
            }
        }
        *self = found;
        Ok(())
    }

    /// # Errors
    /// If an ignore file of the root cannot be read.
    pub fn read(&self, disk: &Disk) -> Result<Patterns> {
        let mut patterns = Patterns { rules: Vec::new(), is_written: false };
        for (directory, copies) in &self.0 {
            let (mut lines, mut errors) = (Vec::new(), Vec::new());
            // The file itself comes last, so that it overrides its copies.
            for name in copies.iter().cloned().chain([IGNORE_FILE.to_vec()]) {
                let path = [directory.as_slice(), &[name]].concat();
                let (valid, error) = match read_file(disk, &path) {
                    Ok(None) => (Vec::new(), Some("is not a regular file: replace it with one".to_owned())),
                    Ok(Some((bytes, has_writers))) => {
                        patterns.is_written |= has_writers;
                        parse(&bytes)
                    }
                    Err(error) if directory.is_empty() => return Err(at(shown(&path))(error)),
                    Err(error) if is_absent(&error) => continue,
                    Err(error) => (Vec::new(), Some(format!("cannot be read: {error}"))),
                };
                lines.extend(valid);
                errors.extend(error.map(|error| format!("{} {error}", shown(&path))));
            }
            let rule = |text, is_error| Rule { directory: directory.clone(), text, is_error };
            patterns.rules.extend(lines.into_iter().map(|text| rule(text, false)));
            patterns.rules.extend(errors.into_iter().map(|text| rule(text, true)));
        }
        Ok(patterns)
    }
}

fn is_absent(error: &io::Error) -> bool {
    [ErrorKind::NotFound, ErrorKind::NotADirectory, ErrorKind::CrossesDevices].contains(&error.kind())
}

/// The bytes of an ignore file, and whether a program is writing to it. `None` of a link or a directory.
fn read_file(disk: &Disk, path: &[Vec<u8>]) -> io::Result<Option<(Vec<u8>, bool)>> {
    let mut bytes = Vec::new();
    match disk.stat(path)?.map(|stat| stat.class) {
        Some(Class::File) => {
            let (file, _) = disk.read(path)?;
            // A writer may finish, or begin, while the file is read.
            let had_writers = file.has_writers();
            Reading::new(&*file).take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
            return Ok(Some((bytes, had_writers || file.has_writers())));
        }
        Some(_) => return Ok(None),
        None => {}
    }
    Ok(Some((bytes, false)))
}

/// The valid patterns of a file, and the first error.
fn parse(bytes: &[u8]) -> (Vec<String>, Option<String>) {
    if bytes.len() as u64 > BYTES_MAX {
        return (Vec::new(), Some("is larger than 1 MiB: shorten it".to_owned()));
    }
    // A comment may be in any encoding.
    let text =
        holdfast_core::text::decode(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).into_owned());
    let line_end = if text.contains('\n') { '\n' } else { '\r' };
    let (mut patterns, mut first_error) = (Vec::new(), None);
    for (index, line) in text.split(line_end).enumerate() {
        // Files that were joined have a byte order mark in the middle.
        let line = line.trim_start_matches('\u{feff}').trim_end_matches('\r');
        if line.starts_with('#') || line.trim_end().is_empty() {
            continue;
        }
        match check(line) {
            Ok(()) => patterns.push(String::from_utf8_lossy(&composed(line.as_bytes())).into_owned()),
            Err(error) => drop(first_error.get_or_insert(format!("line {}: {error}", index + 1))),
        }
    }
    (patterns, first_error)
}

fn check(line: &str) -> Result<(), String> {
    if line.contains(['\u{fffd}', '\0']) {
        return Err("it is not UTF-8 or UTF-16 text. Save the file as UTF-8".to_owned());
    }
    let escapes = line.replace("\\\\", "");
    if escapes.split('\\').skip(1).any(|rest| rest.chars().next().is_none_or(char::is_alphanumeric)) {
        return Err("write / between folders, not \\".to_owned());
    }
    GitignoreBuilder::new(".").add_line(None, line).map(drop).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_of_saving_gives_the_same_patterns() {
        for text in ["*.key\nprivé/\n", "\u{feff}*.key\r\n# note\r\nprive\u{301}/", "*.key\rprivé/\r"] {
            let little = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [text.as_bytes().to_vec(), little, big] {
                assert_eq!(parse(&bytes), (vec!["*.key".to_owned(), "privé/".to_owned()], None), "{bytes:?}");
            }
        }
    }

    #[test]
    fn a_line_that_cannot_be_understood_is_reported_and_the_others_still_count() {
        for line in [&b"priv\xe9/"[..], b"build\\out", b"build\\", b"{\\rtf1", b"{a,b", b"a\0"] {
            let (patterns, error) = parse(&[b"*.key\n", line].concat());
            assert_eq!(patterns, ["*.key"]);
            assert!(error.is_some_and(|error| error.starts_with("line 2: ")), "{line:?}");
        }
        assert_eq!(parse(b"# f\xfcr mich\n\\#a\\ \n").1, None);
    }
}
