//! Escaping of user text for XML, HTML and URL paths.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC};

/// What of a key stays as it is in a path.
pub const PATH: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~').remove(b'/');

/// A text as XML may hold it: some characters cannot be in it at all (XML 1.0, 2.2).
pub fn escaped(text: &str) -> String {
    let is_barred =
        |c: char| matches!(c, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}');
    let text = text.replace(is_barred, "\u{fffd}").replace('&', "&amp;");
    text.replace('<', "&lt;").replace('>', "&gt;").replace('\r', "&#13;")
}
