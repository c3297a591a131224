//! Names in a ZIP archive that Windows, macOS and Linux can all extract, inside the chosen folder and without collisions.

use holdfast_core::file_names::{FORBIDDEN_ON_WINDOWS, is_windows_device};
use holdfast_gateway_files::composed;
use std::collections::HashSet;

/// Bytes of a name that common file systems can hold.
const NAME_BYTES_MAX: usize = 255;

/// Bytes of an extension that a shortened name keeps.
const EXTENSION_BYTES_MAX: usize = 16;

/// Assigns the names of one archive, whose entries come in depth-first order.
#[derive(Default)]
pub(crate) struct EntryNames {
    /// The folders above the last entry, each with its stored name and its path in the archive.
    folders: Vec<(Vec<u8>, String)>,
    /// The assigned paths, ignoring case and Unicode form.
    used: HashSet<blake3::Hash>,
}

impl EntryNames {
    /// The path in the archive, without a slash at its end.
    pub fn assign(&mut self, path: &[u8], is_folder: bool) -> String {
        let mut names: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
        let file = if is_folder { None } else { names.pop() };
        let kept =
            self.folders.iter().zip(&names).take_while(|(open, name)| open.0.as_slice() == **name).count();
        self.folders.truncate(kept);
        for name in &names[kept..] {
            let assigned = self.unused_path(name);
            self.folders.push((name.to_vec(), assigned));
        }
        match file {
            Some(name) => self.unused_path(name),
            None => self.folders.last().map(|(_, path)| path.clone()).unwrap_or_default(),
        }
    }

    /// A path in the current folder. If the name is taken, it gets the entry's number in front.
    fn unused_path(&mut self, name: &[u8]) -> String {
        let folder = self.folders.last().map(|(_, path)| format!("{path}/")).unwrap_or_default();
        let (name, mut prefix, mut number) = (String::from_utf8_lossy(name), String::new(), self.used.len());
        loop {
            let path = format!("{folder}{}", safe_name(&format!("{prefix}{name}")));
            if self.used.insert(blake3::hash(composed(&path).to_uppercase().as_bytes())) {
                return path;
            }
            number += 1;
            prefix = format!("{number}_");
        }
    }
}

fn safe_name(name: &str) -> String {
    let is_forbidden = |letter: char| letter.is_control() || FORBIDDEN_ON_WINDOWS.contains(letter);
    let mut name = name.replace(is_forbidden, "_");
    if name.trim_end_matches(['.', ' ']).is_empty() {
        name = "_".repeat(name.len() + 1);
    } else if is_windows_device(&name) {
        name.insert(0, '_');
    }
    if name.len() > NAME_BYTES_MAX {
        let dot = name.rfind('.').filter(|dot| name.len() - dot <= EXTENSION_BYTES_MAX);
        let extension = name.split_off(dot.unwrap_or(name.len()));
        while name.len() + extension.len() > NAME_BYTES_MAX {
            name.pop();
        }
        name.push_str(&extension);
    }
    // Windows ignores dots and spaces at the end of a name.
    if name.ends_with(['.', ' ']) {
        name.pop();
        name.push('_');
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(path: &[u8]) -> String {
        EntryNames::default().assign(path, false)
    }

    #[test]
    fn entry_names_cannot_leave_the_folder() {
        assert_eq!(file("a/Grüße.txt".as_bytes()), "a/Grüße.txt");
        assert_eq!(file(b"/../.. /./x"), "_/___/____/__/x");
        assert_eq!(file(b"C:\\..\\x\n\xff"), "C__.._x_\u{fffd}");
    }

    #[test]
    fn windows_can_extract_every_name() {
        for (path, name) in [
            ("a*b/why?.txt", "a_b/why_.txt"),
            ("\"a\"<b>|", "_a__b__"),
            ("etc./end ", "etc_/end_"),
            ("aux/Com1.tar.gz", "_aux/_Com1.tar.gz"),
            ("console/com10", "console/com10"),
        ] {
            assert_eq!(file(path.as_bytes()), name);
        }
        assert_eq!(file(format!("{}.txt", "é".repeat(200)).as_bytes()), format!("{}.txt", "é".repeat(125)));
    }

    #[test]
    fn entries_never_share_a_name() {
        let mut names = EntryNames::default();
        for (path, is_folder, name) in [
            ("x/a:b", false, "x/a_b"),
            ("x/a_b", false, "x/3_a_b"),
            ("x/A?B", true, "x/4_A_B"),
            ("x/A?B/\u{e9}", false, "x/4_A_B/\u{e9}"),
            ("x/A?B/e\u{301}", false, "x/4_A_B/6_e\u{301}"),
            ("X", false, "7_X"),
        ] {
            assert_eq!(names.assign(path.as_bytes(), is_folder), name);
        }
    }
}
