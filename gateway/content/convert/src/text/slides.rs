//! The text of a binary PowerPoint file (MS-PPT). LibreOffice drops its headers and some of its notes.

use std::{fs::File, io::Read};

use cfb::CompoundFile;
use encoding_rs::{UTF_16LE, WINDOWS_1252};

use super::{MARKUP_BYTES_MAX, sink::Sink};
use crate::Refusal;

// Record types.
const MAIN_MASTER: u16 = 0x03f8;
const UTF16_TEXT: u16 = 0x0fa0;
const LATIN_TEXT: u16 = 0x0fa8;
const STRING: u16 = 0x0fba;
const HEADERS_AND_FOOTERS: u16 = 0x0fd9;

/// The `headerToken` of an encrypted file, at offset 12 of the stream `Current User`.
const ENCRYPTED: [u8; 4] = [0xdf, 0xc4, 0xd1, 0xf3];

/// Gives `Unsupported` for any other file, and for a presentation in which it finds no text.
pub(super) fn extract(input: &File, sink: &mut Sink) -> Result<(), Refusal> {
    let mut file = CompoundFile::open(input).map_err(|_| Refusal::Unsupported)?;
    let mut stream = |name: &str| {
        let mut bytes = Vec::new();
        file.open_stream(name).ok()?.take(MARKUP_BYTES_MAX).read_to_end(&mut bytes).ok().map(|_| bytes)
    };
    let records = stream("PowerPoint Document").ok_or(Refusal::Unsupported)?;
    if stream("Current User").is_some_and(|user| user.get(12..16) == Some(&ENCRYPTED[..])) {
        return Err(Refusal::Protected);
    }
    push_records(&records, sink);
    if sink.is_empty() { Err(Refusal::Unsupported) } else { Ok(()) }
}

/// A container's records follow its header, so one pass visits them all.
fn push_records(records: &[u8], sink: &mut Sink) {
    let (mut at, mut headers_end) = (0_usize, 0);
    while let Some(&[version, _, low, high, a, b, c, d]) = records.get(at..).and_then(<[u8]>::first_chunk) {
        let (kind, start) = (u16::from_le_bytes([low, high]), at + 8);
        let end = start.saturating_add(u32::from_le_bytes([a, b, c, d]) as usize).min(records.len());
        let encoding = match kind {
            UTF16_TEXT => Some(UTF_16LE),
            STRING if at < headers_end => Some(UTF_16LE),
            LATIN_TEXT => Some(WINDOWS_1252),
            _ => None,
        };
        // A master slide has only placeholders.
        let is_entered = version & 0xf == 0xf && kind != MAIN_MASTER;
        if let Some(encoding) = encoding.filter(|_| !is_entered) {
            sink.push_lines(
                &encoding.decode_without_bom_handling(&records[start..end]).0.replace('\r', "\n"),
            );
        }
        if kind == HEADERS_AND_FOOTERS {
            headers_end = end;
        }
        at = if is_entered { start } else { end };
    }
}
