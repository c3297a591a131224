//! The text of an Outlook message: a compound file with one stream for each property (MS-OXMSG).

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use cfb::CompoundFile;
use encoding_rs::{Encoding, UTF_16LE};

use super::{MAIL_BYTES_MAX, MARKUP_BYTES_MAX, encoding, html, mail, read_start, sink::Sink};
use crate::Refusal;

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

// Property types.
const STORAGE: u16 = 0x000d;
const LEGACY_STRING: u16 = 0x001e;
const UNICODE_STRING: u16 = 0x001f;
const BINARY: u16 = 0x0102;

pub(super) fn extract(input: &File, sink: &mut Sink) -> Result<(), Refusal> {
    let Ok(file) = CompoundFile::open(input) else {
        // Other mail programs use the same extension for MIME messages.
        return mail::extract(&read_start(input, MAIL_BYTES_MAX)?, sink);
    };
    if !file.is_stream("/__properties_version1.0") {
        return Err(Refusal::Damaged);
    }
    Properties(file).push_message(Path::new("/"), 0, sink);
    Ok(())
}

struct Properties<'a>(CompoundFile<&'a File>);

impl Properties<'_> {
    fn push_message(&mut self, message: &Path, depth: usize, sink: &mut Sink) {
        let legacy = [SUBJECT, BODY].map(|id| self.bytes(message, id, LEGACY_STRING).unwrap_or_default());
        let legacy = encoding::detect(&legacy.join(&b"\n"[..]), None);
        for ids in [&[SUBJECT], SENDER_NAME, SENDER_ADDRESS] {
            sink.push_lines(&self.string(message, ids, legacy));
        }
        for recipient in self.children(message, "__recip_") {
            for ids in [RECIPIENT_NAME, RECIPIENT_ADDRESS] {
                sink.push_lines(&self.string(&recipient, ids, legacy));
            }
        }
        let body = self.string(message, &[BODY], legacy);
        if !body.is_empty() {
            sink.push_lines(&body);
        } else if let Some(page) = self.bytes(message, HTML_BODY, BINARY) {
            html::extract(&page, sink).unwrap_or_default();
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
        let mut bytes = Vec::new();
        let stream = self.0.open_stream(property_path(storage, id, kind)).ok()?;
        stream.take(MARKUP_BYTES_MAX).read_to_end(&mut bytes).ok()?;
        Some(bytes)
    }
}

fn property_path(storage: &Path, id: u16, kind: u16) -> PathBuf {
    storage.join(format!("__substg1.0_{id:04X}{kind:04X}"))
}
