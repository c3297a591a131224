//! The text of an Outlook message: a compound file with one stream for each property (MS-OXMSG).

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use cfb::CompoundFile;
use encoding_rs::{BIG5, EUC_KR, Encoding, GBK, SHIFT_JIS, UTF_16LE};

use super::{MAIL_BYTES_MAX, MARKUP_BYTES_MAX, encoding, html, mail, read_start, sink::Sink};
use crate::Refusal;

const PROPERTY_TABLE: &str = "__properties_version1.0";

// Property ids (MS-OXPROPS). Of a list, the first one that has a value is used.
const SUBJECT: u16 = 0x0037;
const BODY: u16 = 0x1000;
const HTML_BODY: u16 = 0x1013;
const ATTACHED_DATA: u16 = 0x3701;
const SENDER_NAME: &[u16] = &[0x0c1a, 0x0042];
const SENDER_ADDRESS: &[u16] = &[0x5d01, 0x0c1f];
const RECIPIENT_NAME: &[u16] = &[0x3001];
const RECIPIENT_ADDRESS: &[u16] = &[0x39fe, 0x3003];
const ATTACHMENT_NAME: &[u16] = &[0x3707, 0x3704, 0x3001];
const STRING_CODE_PAGE: &[u16] = &[0x3ffd, 0x3fde];
const HTML_CODE_PAGE: &[u16] = &[0x3fde];

// Property types.
const INTEGER: u16 = 0x0003;
const STORAGE: u16 = 0x000d;
const LEGACY_STRING: u16 = 0x001e;
const UNICODE_STRING: u16 = 0x001f;
const BINARY: u16 = 0x0102;

pub(super) fn extract(input: &File, sink: &mut Sink) -> Result<(), Refusal> {
    let Ok(file) = CompoundFile::open(input) else {
        // Other mail programs use the same extension for MIME messages.
        return mail::extract(&read_start(input, MAIL_BYTES_MAX)?, sink);
    };
    if !file.is_stream(PROPERTY_TABLE) {
        return Err(Refusal::Damaged);
    }
    Properties(file).push_message(Path::new("/"), 0, sink);
    Ok(())
}

struct Properties<'a>(CompoundFile<&'a File>);

impl Properties<'_> {
    fn push_message(&mut self, message: &Path, depth: usize, sink: &mut Sink) {
        let legacy = [SUBJECT, BODY].map(|id| self.bytes(message, id, LEGACY_STRING).unwrap_or_default());
        let legacy = encoding::detect(&legacy.join(&b"\n"[..]), self.code_page(message, STRING_CODE_PAGE));
        for ids in [&[SUBJECT], SENDER_NAME, SENDER_ADDRESS] {
            push_field(&self.string(message, ids, legacy), sink);
        }
        for recipient in self.children(message, "__recip_") {
            for ids in [RECIPIENT_NAME, RECIPIENT_ADDRESS] {
                push_field(&self.string(&recipient, ids, legacy), sink);
            }
        }
        let body = self.string(message, &[BODY], legacy);
        if !body.is_empty() {
            sink.push_lines(&body);
        } else if let Some(page) = self.bytes(message, HTML_BODY, BINARY) {
            let declared = self.code_page(message, HTML_CODE_PAGE).or_else(|| html::declared_encoding(&page));
            html::push(&encoding::decode(&page, declared).unwrap_or_default(), sink);
        } else {
            html::push(&self.string(message, &[HTML_BODY], legacy), sink);
        }
        for attachment in self.children(message, "__attach_") {
            sink.push_lines(&self.string(&attachment, ATTACHMENT_NAME, legacy));
            let attached = property_path(&attachment, ATTACHED_DATA, STORAGE);
            if depth < mail::DEPTH_MAX && !sink.is_full() && self.0.is_storage(&attached) {
                self.push_message(&attached, depth + 1, sink);
            }
        }
    }

    /// A declared encoding. Numbers are in a table with rows of 16 bytes: type, id, flags
    /// and value. The length of its header is a multiple of 8.
    fn code_page(&mut self, message: &Path, ids: &[u16]) -> Option<&'static Encoding> {
        let table = self.stream(&message.join(PROPERTY_TABLE))?;
        ids.iter().find_map(|id| {
            let tag = [INTEGER.to_le_bytes(), id.to_le_bytes()].concat();
            let row = table.windows(16).step_by(8).find(|row| row.starts_with(&tag))?;
            match u16::from_le_bytes([row[8], row[9]]) {
                932 => Some(SHIFT_JIS),
                936 => Some(GBK),
                949 => Some(EUC_KR),
                950 => Some(BIG5),
                number => Encoding::for_label(format!("windows-{number}").as_bytes()),
            }
        })
    }

    fn children(&self, storage: &Path, prefix: &str) -> Vec<PathBuf> {
        let entries = self.0.read_storage(storage).into_iter().flatten();
        entries
            .filter(|entry| entry.name().starts_with(prefix))
            .map(|entry| entry.path().to_owned())
            .collect()
    }

    fn string(&mut self, storage: &Path, ids: &[u16], legacy: &'static Encoding) -> String {
        let streams =
            ids.iter().flat_map(|&id| [(id, UNICODE_STRING, UTF_16LE), (id, LEGACY_STRING, legacy)]);
        streams
            .filter_map(|(id, kind, encoding)| {
                Some(encoding.decode(&self.bytes(storage, id, kind)?).0.into_owned())
            })
            .find(|text| text.contains(|character: char| !character.is_whitespace() && character != '\0'))
            .unwrap_or_default()
    }

    fn bytes(&mut self, storage: &Path, id: u16, kind: u16) -> Option<Vec<u8>> {
        self.stream(&property_path(storage, id, kind))
    }

    fn stream(&mut self, path: &Path) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        let stream = self.0.open_stream(path).ok()?;
        stream.take(MARKUP_BYTES_MAX).read_to_end(&mut bytes).ok()?;
        Some(bytes)
    }
}

/// Leaves out the internal addresses of Exchange, which users never see.
fn push_field(text: &str, sink: &mut Sink) {
    if !text.starts_with("/O=") && !text.starts_with("/o=") {
        sink.push_lines(text);
    }
}

fn property_path(storage: &Path, id: u16, kind: u16) -> PathBuf {
    storage.join(format!("__substg1.0_{id:04X}{kind:04X}"))
}
