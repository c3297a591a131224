//! File names that programs use for their own purposes: temporary files, backups and lock files. Also the other rules for
//! names that the server and the sync client share.
//!
//! Each function takes names without a folder.

/// The longest pause between two steps of a save. A program needs seconds, even over a slow connection.
pub const SAVE_WITHIN_MS: u64 = 60_000;

/// A file that is deleted and created again within this time continues its history.
pub const RECREATE_WITHIN_MS: u64 = 10_000;

/// The printable characters that Windows does not allow in a name, besides the slash.
pub const FORBIDDEN_ON_WINDOWS: &str = "<>:\"\\|?*";

/// What follows an SQLite database's name in the names of its journals.
pub const JOURNALS: [&[u8]; 2] = [b"-wal", b"-journal"];

/// The endings of temporary files and backups, in any case. Word's are `~WRD0001.tmp` and `~WRL0002.tmp`.
const TEMPORARY_ENDINGS: [&[u8]; 11] = [
    b"~",
    b".tmp",
    b".temp",
    b".bak",
    b".part",
    b".partial",
    b".crdownload",
    b".crswap",
    b".kate-swp",
    b"___jb_tmp___",
    b"___jb_old___",
];

/// The beginnings of temporary files: office programs, gedit and other GNOME programs, and macOS.
const TEMPORARY_BEGINNINGS: [&[u8]; 3] = [b"~", b".goutputstream-", b".dat.nosync"];

fn ends_with(name: &[u8], end: &[u8]) -> bool {
    name.len() > end.len() && name[name.len() - end.len()..].eq_ignore_ascii_case(end)
}

/// Whether programs give this name to new content before they rename it, or to the old content as a backup.
pub fn is_temporary(name: &[u8]) -> bool {
    let is_excel = name.len() == 8 && name.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'A'..=b'F'));
    is_excel
        || is_safe_save(name)
        || TEMPORARY_ENDINGS.iter().any(|end| ends_with(name, end))
        || TEMPORARY_BEGINNINGS.iter().any(|start| name.len() > start.len() && name.starts_with(start))
}

/// Whether a program gives this name to the old content of `original` when it saves: `plan.pages~`, `plan~.pages` or `plan.bak`.
pub fn is_backup_of(name: &[u8], original: &[u8]) -> bool {
    name != original
        && (name.iter().filter(|byte| **byte != b'~').eq(original)
            || name.starts_with(original) && is_temporary(name))
}

/// The database whose changes are in a file of this name, if it is one. The name may begin with its folder.
pub fn database_of(name: &[u8]) -> Option<&[u8]> {
    JOURNALS.into_iter().find_map(|end| name.strip_suffix(end)).filter(|base| !base.is_empty())
}

/// Whether people also choose this temporary name for a file that they want to keep: `plan.bak`, `plan~`, `~plan`, or a date.
pub fn is_chosen_by_people(name: &[u8]) -> bool {
    ends_with(name, b".bak")
        || ends_with(name, b"~")
        || name.starts_with(b"~") && !ends_with(name, b".tmp")
        || name.len() == 8 && name.iter().all(u8::is_ascii_digit)
}

/// Whether this is a file or folder in which macOS prepares a save, such as `report.docx.sb-1a2b3c4d-AbCdEf`.
pub fn is_safe_save(name: &[u8]) -> bool {
    let has_suffix = name.len().checked_sub(19).is_some_and(|at| {
        let suffix = &name[at..];
        suffix.starts_with(b".sb-") && suffix[4..12].iter().all(u8::is_ascii_hexdigit) && suffix[12] == b'-'
    });
    has_suffix || name.starts_with(b"(A Document Being Saved By ")
}

/// Whether a program keeps this file beside a user's files, for itself: a lock file, a swap file or a folder's settings.
pub fn is_program_litter(name: &[u8]) -> bool {
    let is_vim_swap = name.starts_with(b".")
        && [&b".swp"[..], b".swo", b".swn", b".swx", b".swpx"].iter().any(|end| ends_with(name, end));
    is_vim_swap
        || [&b"~$"[..], b"._", b".#"].iter().any(|start| name.len() > start.len() && name.starts_with(start))
        || name.starts_with(b".~lock.") && name.ends_with(b"#")
        // Vim writes and deletes `4913` to test whether it may create files.
        || [&b".DS_Store"[..], b"Thumbs.db", b"4913"].contains(&name)
}

/// Whether an operating system or an office program left this file or folder, so that it is of no use to a link's visitors.
pub fn is_system_litter(name: &[u8]) -> bool {
    let names = [&b".DS_Store"[..], b"Thumbs.db", b"desktop.ini", b"__MACOSX"];
    names.iter().any(|litter| name.eq_ignore_ascii_case(litter))
        || [b"._", b"~$"].iter().any(|start| name.len() > start.len() && name.starts_with(*start))
        || name.starts_with(b".~lock.") && name.ends_with(b"#")
}

/// Whether `name` is `target` with a further ending and perhaps a leading dot, such as `.plan.txt.Ab12Cd` for `plan.txt`.
/// Some programs write new content under such a name.
pub fn extends_name(name: &[u8], target: &[u8]) -> bool {
    let extends = |name: &[u8]| name.strip_prefix(target).is_some_and(|rest| rest.starts_with(b"."));
    extends(name) || name.strip_prefix(b".").is_some_and(extends)
}

/// `report (LABEL).txt` for `report.txt`. The stem is shortened if the name would not fit a file system.
pub fn labelled(name: &[u8], label: impl std::fmt::Display, is_folder: bool) -> Vec<u8> {
    const NAME_BYTES_MAX: usize = 255;
    let dot = name.iter().rposition(|byte| *byte == b'.').filter(|dot| *dot > 0 && !is_folder);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    let suffix = [format!(" ({label})").as_bytes(), extension].concat();
    let mut end = stem.len().min(NAME_BYTES_MAX.saturating_sub(suffix.len()));
    // Not inside a UTF-8 character.
    while end > 0 && stem.get(end).is_some_and(|byte| byte & 0xc0 == 0x80) {
        end -= 1;
    }
    [&stem[..end], &suffix].concat()
}

/// Whether Windows takes the name for a device, whatever its extension.
pub fn is_windows_device(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default().trim_end_matches(' ').to_ascii_uppercase();
    let port = stem.strip_prefix("COM").or_else(|| stem.strip_prefix("LPT"));
    ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"].contains(&stem.as_str())
        || port.is_some_and(|digit| digit.chars().count() == 1 && "0123456789¹²³".contains(digit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_choose_some_temporary_names() {
        for name in ["plan.BAK", "plan~", "~plan", "20260131"] {
            assert!(is_chosen_by_people(name.as_bytes()), "{name}");
        }
        for name in ["~WRL0002.tmp", "5E6F7A8B.tmp", "A1B2C3D4", "main.rs___jb_old___"] {
            assert!(!is_chosen_by_people(name.as_bytes()), "{name}");
        }
    }

    #[test]
    fn system_litter_is_told_from_documents() {
        for name in
            [".DS_Store", "._a.jpg", "thumbs.db", "Desktop.ini", "__MACOSX", "~$a.docx", ".~lock.a.odt#"]
        {
            assert!(is_system_litter(name.as_bytes()), "{name}");
        }
        for name in ["", "._", "4913", ".gitignore", "~plan", "my desktop.ini"] {
            assert!(!is_system_litter(name.as_bytes()), "{name}");
        }
    }

    #[test]
    fn a_name_extends_another_by_an_ending() {
        let cases = [
            ("plan.txt.Ab12", "plan.txt", true),
            (".plan.txt.Ab12", "plan.txt", true),
            (".profile.Ab12", ".profile", true),
            ("plan.txt", "plan.txt", false),
            ("plan.txt2", "plan.txt", false),
        ];
        for (name, target, expected) in cases {
            assert_eq!(extends_name(name.as_bytes(), target.as_bytes()), expected, "{name}");
        }
    }

    #[test]
    fn names_are_classified() {
        // The name, whether it is temporary, and whether it is litter.
        let cases = [
            ("~WRD0001.tmp", true, false),
            ("~WRL0002.TMP", true, false),
            ("A1B2C3D4", true, false),
            ("lu4021x9.tmp", true, false),
            ("notes.txt~", true, false),
            ("notes.txt.~1~", true, false),
            ("plan.bak", true, false),
            (".goutputstream-AB12CD", true, false),
            ("report.docx.sb-1a2b3c4d-AbCdEf", true, false),
            ("main.rs___jb_old___", true, false),
            ("~$report.docx", true, true),
            (".~lock.report.odt#", false, true),
            (".DS_Store", false, true),
            ("._report.docx", false, true),
            (".notes.txt.swp", false, true),
            ("report-old.docx", false, false),
            ("a1b2c3d4", false, false),
            ("A1B2C3D4.xlsx", false, false),
            ("movie.swp", false, false),
            ("report.sb-notes", false, false),
            (".tmp", false, false),
            ("~", false, false),
            ("", false, false),
        ];
        for (name, temporary, litter) in cases {
            let found = (is_temporary(name.as_bytes()), is_program_litter(name.as_bytes()));
            assert_eq!(found, (temporary, litter), "{name}");
        }
    }
}
