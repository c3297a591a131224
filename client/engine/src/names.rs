//! Names that file systems cannot hold. Whatever has one stays on the server, and is listed with the reason.

use holdfast_core::file_names::{FORBIDDEN_ON_WINDOWS, is_windows_device};

/// The longest name on NTFS, exFAT, APFS and HFS+, in UTF-16 units. Most Linux file systems count bytes instead. They refuse
/// a longer name themselves, because the limit belongs to the file system and not to the operating system.
const NAME_UNITS_MAX: usize = 255;

/// Why a file is not synced whose name exceeds a limit.
pub const TOO_LONG: &str =
    "the name is too long for this file system: shorten it in the web app or on another device";

/// Which names a system takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rules {
    Unix,
    /// As "Naming Files, Paths, and Namespaces" of Microsoft has them.
    Windows,
}

impl Rules {
    /// Of the system that this was built for.
    pub const HERE: Self = if cfg!(windows) { Self::Windows } else { Self::Unix };

    /// Why no directory can hold a name; `None` where one can.
    pub fn refuse(self, name: &[u8]) -> Option<&'static str> {
        let special = [b"".as_slice(), b".", b".."].contains(&name);
        if special || name.iter().any(|byte| [0, b'/'].contains(byte)) {
            return Some("the name is not a valid file name: rename or delete the object over S3");
        }
        if str::from_utf8(name).map_or(name.len(), |text| text.encode_utf16().count()) > NAME_UNITS_MAX {
            return Some(TOO_LONG);
        }
        match self {
            Self::Unix => None,
            Self::Windows => refuse_on_windows(name),
        }
    }
}

/// A device's name as the names of conflicted copies show it: without the characters that Windows forbids.
pub fn in_label(device: &str) -> String {
    device.replace(['<', '>', ':', '"', '/', '\\', '|', '?', '*'], "")
}

/// Bytes of the user's and the device's name in a label. With the tag and the date it stays within the 80 that a name shows.
const USER_BYTES_MAX: usize = 24;
const DEVICE_BYTES_MAX: usize = 32;

/// Who made a conflicted copy, as its name says: `ada on laptop 3f9a1c`.
pub fn copy_author(user: &str, device: &str, device_id: &str) -> String {
    let shortened = |name: &str, max: usize| {
        let mut name = in_label(name);
        while name.len() > max {
            name.pop();
        }
        name
    };
    let (user, device) = (shortened(user, USER_BYTES_MAX), shortened(device, DEVICE_BYTES_MAX));
    format!("{user} on {device} {}", device_tag(device_id))
}

/// Whether the device with this id made the conflicted copy called `name`.
pub fn is_copy_by(name: &str, device_id: &str) -> bool {
    let label = name.split_once(" (conflicted copy, ").map_or("", |(_, label)| label);
    // The date follows the last comma.
    label
        .rsplit_once(", ")
        .is_some_and(|(author, _)| author.ends_with(&format!(" {}", device_tag(device_id))))
}

/// Six hexadecimal digits that tell devices of one name apart.
fn device_tag(device_id: &str) -> String {
    let hash = holdfast_core::ids::ChunkId::of(device_id.as_bytes());
    let tag = hash.as_bytes().iter().take(3).fold(0u32, |tag, byte| (tag << 8) | u32::from(*byte));
    format!("{tag:06x}")
}

fn refuse_on_windows(name: &[u8]) -> Option<&'static str> {
    let Ok(text) = std::str::from_utf8(name) else {
        return Some("the name is not valid Unicode: rename it on another device");
    };
    if text.chars().any(|letter| letter < ' ' || FORBIDDEN_ON_WINDOWS.contains(letter)) {
        return Some(
            "Windows allows none of < > : \" \\ | ? * in a name: rename it in the web app or on another device",
        );
    }
    if text.ends_with(['.', ' ']) {
        return Some(
            "Windows does not allow a name that ends with a dot or a space: rename it in the web app or on another device",
        );
    }
    is_windows_device(text)
        .then_some("Windows reserves this name for a device: rename it in the web app or on another device")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_names_its_author_and_belongs_to_one_device() {
        let long = "ü".repeat(100);
        for (user, device) in [("ada", "laptop"), ("ada", "a, b (c): d"), (long.as_str(), long.as_str())] {
            let label = format!("{}, 2026-11-23", copy_author(user, device, "one"));
            let copy = holdfast_client_sync::conflicted(b"a, b.odt", false, &label, 2);
            assert!(holdfast_client_sync::is_copy_of(&copy, b"a, b.odt", false));
            assert_eq!(Rules::Windows.refuse(&copy), None);
            let copy = String::from_utf8_lossy(&copy);
            assert!(copy.ends_with(", 2026-11-23) 2.odt"), "{copy}");
            assert!(is_copy_by(&copy, "one") && !is_copy_by(&copy, "two"), "{copy}");
        }
        assert!(copy_author("ada", "laptop", "one").starts_with("ada on laptop "));
        assert!(!is_copy_by("a (conflicted copy, laptop, 2026-11-23).odt", "one"));
    }

    #[test]
    fn each_system_takes_its_names() {
        let long = "x".repeat(256);
        for name in ["", ".", "..", "a/b", "a\0", &long] {
            assert!(Rules::Unix.refuse(name.as_bytes()).is_some(), "{name:?}");
            assert!(Rules::Windows.refuse(name.as_bytes()).is_some(), "{name:?}");
        }
        let only_on_unix =
            ["a:b", "what?", "a\\b", "tab\t", "dot.", "space ", "con", "Nul.txt", "COM1", "LPT0", "lpt9.a.b"];
        for name in only_on_unix {
            assert_eq!(Rules::Unix.refuse(name.as_bytes()), None, "{name:?}");
            assert!(Rules::Windows.refuse(name.as_bytes()).is_some(), "{name:?}");
        }
        for name in ["letter.odt", "con man", "COM10", "comet", ".hidden", "nullable", "größe"] {
            assert_eq!(Rules::Windows.refuse(name.as_bytes()), None, "{name:?}");
        }
        assert_eq!(Rules::Unix.refuse(b"\xff"), None);
        assert!(Rules::Windows.refuse(b"\xff").is_some());
    }

    #[test]
    fn names_are_measured_in_utf16_units() {
        for rules in [Rules::Unix, Rules::Windows] {
            for name in ["漢".repeat(90), "漢".repeat(255), "\u{1f980}".repeat(127)] {
                assert_eq!(rules.refuse(name.as_bytes()), None, "{name}");
            }
            for name in ["漢".repeat(256), "\u{1f980}".repeat(128)] {
                assert_eq!(rules.refuse(name.as_bytes()), Some(TOO_LONG), "{name}");
            }
        }
        assert_eq!(Rules::Unix.refuse(&[0xff; 256]), Some(TOO_LONG));
    }
}
