//! Names that file systems cannot hold. Whatever has one stays on the server, and is listed with the reason.

/// Names that Windows has given to devices, with any extension.
const DEVICES: [&str; 4] = ["CON", "PRN", "AUX", "NUL"];
const NUMBERED: [&str; 2] = ["COM", "LPT"];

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

fn refuse_on_windows(name: &[u8]) -> Option<&'static str> {
    let Ok(text) = std::str::from_utf8(name) else {
        return Some("the name is not valid Unicode: rename it on another device");
    };
    if text.chars().any(|letter| letter < ' ' || "<>:\"\\|?*".contains(letter)) {
        return Some(
            "Windows allows none of < > : \" \\ | ? * in a name: rename it in the web app or on another device",
        );
    }
    if text.ends_with(['.', ' ']) {
        return Some(
            "Windows does not allow a name that ends with a dot or a space: rename it in the web app or on another device",
        );
    }
    let stem = text.split('.').next().unwrap_or_default().trim_end().to_uppercase();
    let is_numbered = NUMBERED.iter().any(|device| {
        let number = stem.strip_prefix(device).and_then(|rest| rest.parse::<u8>().ok());
        stem.len() == 4 && number.is_some()
    });
    let is_device = DEVICES.contains(&stem.as_str()) || is_numbered;
    is_device
        .then_some("Windows reserves this name for a device: rename it in the web app or on another device")
}

#[cfg(test)]
mod tests {
    use super::*;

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
