//! Text from files that people saved, and text for terminals.

/// A text that somebody else may have written, in one line and without orders to the terminal.
pub fn in_one_line(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    for letter in text.chars() {
        // A direction override would reverse the rest of the line.
        if letter.is_control() || matches!(letter, '\u{202d}' | '\u{202e}') {
            line.extend(letter.escape_default());
        } else {
            line.push(letter);
        }
    }
    line
}

/// A switch as people write it.
///
/// # Errors
/// If the text is none of the usual words for true and false.
pub fn boolean(text: &str) -> Result<bool, String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => Ok(true),
        "false" | "no" | "off" | "0" => Ok(false),
        _ => Err(format!("{text:?} is not true or false")),
    }
}

/// Decodes a text file as editors save it: UTF-8 or UTF-16, with or without a byte order mark. CRLF becomes LF.
///
/// # Errors
/// If the bytes are in another encoding. The message names the line.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(bytes, u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(bytes, u16::from_be_bytes),
        _ => str::from_utf8(bytes)
            .map(str::to_owned)
            .map_err(|error| String::from_utf8_lossy(&bytes[..error.valid_up_to()]).into_owned()),
    };
    match text {
        Ok(text) => Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n")),
        Err(valid) => {
            let line = valid.matches('\n').count() + 1;
            Err(format!("line {line} is not UTF-8 or UTF-16 text: save the file as UTF-8"))
        }
    }
}

/// The error holds the text before the first invalid unit.
fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, String> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::new();
    for decoded in char::decode_utf16(pairs.iter().copied().map(unit)) {
        let Ok(letter) = decoded else { return Err(text) };
        text.push(letter);
    }
    if rest.is_empty() { Ok(text) } else { Err(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text() {
        for saved in ["a = \"ü𝄞\"\r\nb\n", "\u{feff}a = \"ü𝄞\"\r\nb\n"] {
            let little = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big = saved.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [saved.as_bytes().to_vec(), little, big] {
                assert_eq!(decode(&bytes).as_deref(), Ok("a = \"ü𝄞\"\nb\n"));
            }
        }
    }

    #[test]
    fn invalid_text_is_refused_with_its_line() {
        for bytes in [&b"a\n\xfc"[..], b"\xff\xfe\n\0\x00\xd8", b"\xff\xfe\n\0a"] {
            assert!(decode(bytes).is_err_and(|error| error.starts_with("line 2 ")));
        }
    }

    #[test]
    fn a_name_has_no_orders_for_the_terminal() {
        assert_eq!(in_one_line("a\u{1b}[2Jb\nü\u{202e}"), "a\\u{1b}[2Jb\\nü\\u{202e}");
    }
}
