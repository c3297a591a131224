//! Detects the character encoding of plain text.

use std::borrow::Cow;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, ISO_2022_JP, UTF_8, UTF_16BE, UTF_16LE};

use crate::TEXT_BYTES_MAX;

/// Detection looks at this many bytes, so that its cost does not grow with the file.
const SAMPLE_BYTES: usize = 16 << 10;

/// Decodes text in UTF-8, UTF-16 or a legacy encoding, and cuts it at [`TEXT_BYTES_MAX`]. Returns `None` for
/// binary data. The input may end inside a character.
pub fn decode_text(bytes: &[u8]) -> Option<String> {
    let text = decode(bytes, None)?;
    let end = (0..=text.len().min(TEXT_BYTES_MAX)).rfind(|&end| text.is_char_boundary(end))?;
    Some(text[..end].trim_end_matches(char::REPLACEMENT_CHARACTER).to_owned())
}

/// The declared encoding counts only if the bytes are not Unicode, because declarations are often wrong.
pub(super) fn decode<'a>(bytes: &'a [u8], declared: Option<&'static Encoding>) -> Option<Cow<'a, str>> {
    let text = encoding_of(bytes, declared)?.decode_with_bom_removal(bytes).0;
    (Encoding::for_bom(bytes).is_none() || !is_binary(sample(text.as_bytes()))).then_some(text)
}

/// `None` for binary data.
pub(crate) fn encoding_of(bytes: &[u8], declared: Option<&'static Encoding>) -> Option<&'static Encoding> {
    let unicode = Encoding::for_bom(bytes).map(|(encoding, _)| encoding).or_else(|| utf16(sample(bytes)));
    unicode.or_else(|| (!is_binary(sample(bytes))).then(|| detect(bytes, declared)))
}

/// The encoding of text that is not UTF-16.
pub(super) fn detect(bytes: &[u8], declared: Option<&'static Encoding>) -> &'static Encoding {
    let ascii = Encoding::ascii_valid_up_to(bytes);
    if ascii == bytes.len() && sample(bytes).windows(3).any(|escape| escape == b"\x1b$B") {
        return ISO_2022_JP;
    }
    // The detector also weighs the letters before the first one that is not ASCII.
    let evidence = sample(&bytes[ascii.saturating_sub(16)..]);
    if is_utf8(evidence) {
        return UTF_8;
    }
    declared.filter(|encoding| encoding.output_encoding() != UTF_8).unwrap_or_else(|| {
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(evidence, false);
        detector.guess(None, Utf8Detection::Deny)
    })
}

fn sample(bytes: &[u8]) -> &[u8] {
    &bytes[..bytes.len().min(SAMPLE_BYTES)]
}

/// Tolerates a cut at the end, and a few invalid bytes among many valid characters.
fn is_utf8(bytes: &[u8]) -> bool {
    if std::str::from_utf8(bytes).err().is_none_or(|error| error.error_len().is_none()) {
        return true;
    }
    let (mut valid, mut invalid) = (0, 0);
    for chunk in bytes.utf8_chunks() {
        valid += chunk.valid().chars().filter(|character| !character.is_ascii()).count();
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    valid >= 4 * invalid
}

/// A tenth of random bytes are control characters that text does not use.
fn is_binary(sample: &[u8]) -> bool {
    32 * sample.iter().filter(|&&byte| is_unusual_control(byte)).count() > sample.len()
}

/// Text uses backspace, white space, the DOS end-of-file mark and escape.
fn is_unusual_control(byte: u8) -> bool {
    matches!(byte, 0..=0x07 | 0x0e..=0x19 | 0x1c..=0x1f)
}

/// Recognizes UTF-16 without a byte order mark by its ASCII characters. Text in any script has spaces or line ends.
fn utf16(sample: &[u8]) -> Option<&'static Encoding> {
    let is_ascii_text = |byte: u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    // ASCII with a stray zero would otherwise pass as Chinese.
    if !sample.contains(&0)
        || 10 * sample.iter().filter(|&&byte| is_ascii_text(byte)).count() > 9 * sample.len()
    {
        return None;
    }
    // White space counts more, because letters in the other byte order are Chinese characters: `N` is `一`.
    let score = |low: usize| -> usize {
        let ascii =
            sample.as_chunks::<2>().0.iter().filter(|unit| is_ascii_text(unit[low]) && unit[1 - low] == 0);
        ascii.map(|unit| if unit[low].is_ascii_whitespace() { 16 } else { 1 }).sum()
    };
    let (little, big) = (score(0), score(1));
    let encoding = if little >= big { UTF_16LE } else { UTF_16BE };
    let text = encoding.decode_without_bom_handling(sample).0;
    let is_clean = !text.trim_end_matches(char::REPLACEMENT_CHARACTER).contains(|character| {
        character == char::REPLACEMENT_CHARACTER || u8::try_from(character).is_ok_and(is_unusual_control)
    });
    (little != big && is_clean).then_some(encoding)
}
