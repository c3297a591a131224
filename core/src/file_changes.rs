//! Decides what a change of files means: a save, a backup, litter or a mass change. Sync, the mount and the server all
//! ask here. A path can also be a bare name.

use crate::file_names::{extends_name, is_program_litter, is_safe_save, is_temporary};

/// Fewer changed files than this are a mass change only if they are all that there is.
pub const MASS_FILES_MIN: u64 = 50;

/// Fewer deletions than this are never a mass deletion.
pub const DELETIONS_MIN: u64 = 10;

/// The name, and that of the folder.
fn last_names(path: &[u8]) -> [&[u8]; 2] {
    let mut names = path.rsplit(|byte| *byte == b'/');
    std::array::from_fn(|_| names.next().unwrap_or_default())
}

/// Whether the file has a temporary name, or is in a folder in which macOS prepares a save.
pub fn is_temporary_path(path: &[u8]) -> bool {
    let [name, folder] = last_names(path);
    is_temporary(name) || is_safe_save(folder)
}

/// Whether programs create and remove the file in the course of their work.
pub fn is_litter(path: &[u8]) -> bool {
    is_temporary_path(path) || is_program_litter(last_names(path)[0])
}

/// Whether renaming or copying a file from `from` to `to` makes a backup.
pub fn makes_backup(from: &[u8], to: &[u8]) -> bool {
    is_temporary_path(to) && !is_temporary_path(from)
}

/// Whether moving the file at `from` over the one at `to` saves that one, which keeps its history, shares and links.
/// Otherwise it is a rename, and the other file is deleted. `is_fresh` says that the moved file was written within
/// [`SAVE_WITHIN_MS`](crate::file_names::SAVE_WITHIN_MS).
pub fn is_save_over(from: &[u8], to: &[u8], is_fresh: bool) -> bool {
    is_fresh || is_new_content(from, to, false)
}

/// Whether the file at `from` exists only to carry new content for `to`. Some programs add a random ending to the name.
pub fn is_new_content(from: &[u8], to: &[u8], is_fresh: bool) -> bool {
    let ([name, _], [target, _]) = (last_names(from), last_names(to));
    // rsync writes `.NAME.Ab12Cd`, and gives it the time of its source.
    let is_hidden_copy = name.strip_prefix(b".").is_some_and(|name| extends_name(name, target));
    is_temporary_path(from) || is_hidden_copy || (is_fresh && extends_name(name, target))
}

/// Whether a checkout explains that a file in a working tree was changed, renamed to `new_name` or deleted. It appends
/// nothing to names, and rarely changes many office documents or photos.
pub fn may_be_checkout(name: &[u8], new_name: Option<&[u8]>) -> bool {
    const DOCUMENTS: &str = "doc docx xls xlsx ppt pptx odt ods odp pdf jpg jpeg heic psd dwg";
    let ending = name.rsplit(|byte| *byte == b'.').next().unwrap_or_default();
    !new_name.is_some_and(|new_name| extends_name(new_name, name))
        && !DOCUMENTS.split(' ').any(|known| ending.eq_ignore_ascii_case(known.as_bytes()))
}

/// Whether sync asks before it deletes `count` of `all` files and folders.
pub fn is_mass_deletion(count: u64, all: u64) -> bool {
    count >= all.max(DELETIONS_MIN) || count > (all / 2).clamp(MASS_FILES_MIN, 10_000)
}

/// Whether the server alerts after one device has damaged `count` of `all` files. An alert stops nobody, so it comes
/// earlier than sync's question.
pub fn is_unusual(count: u64, all: u64) -> bool {
    count >= (all * 3 / 10).clamp(MASS_FILES_MIN, 1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saves_are_told_from_renames() {
        for (from, is_fresh, expected) in [
            ("f/x.tmp", false, (true, true)),
            ("f/.plan.Ab12Cd", false, (true, true)),
            ("plan.sb-1a2b3c4d-AbCdEf/plan", false, (true, true)),
            ("plan.new", true, (true, true)),
            ("plan.new", false, (false, false)),
            ("f/other", true, (true, false)),
            ("x.tmp/other", false, (false, false)),
        ] {
            let (path, to) = (from.as_bytes(), b"f/plan");
            assert_eq!(
                (is_save_over(path, to, is_fresh), is_new_content(path, to, is_fresh)),
                expected,
                "{from}"
            );
        }
    }

    #[test]
    fn mass_changes_begin_at_their_thresholds() {
        for (least, all) in [(10, 9), (30, 30), (51, 60), (101, 201), (10_001, 1_000_000)] {
            assert!(is_mass_deletion(least, all) && !is_mass_deletion(least - 1, all), "{all}");
        }
        for (least, all) in [(50, 50), (300, 1000), (1000, 1_000_000)] {
            assert!(is_unusual(least, all) && !is_unusual(least - 1, all), "{all}");
        }
    }
}
