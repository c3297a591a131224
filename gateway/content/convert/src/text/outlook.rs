//! Reads an Outlook message: a compound file with one stream for each property (MS-OXMSG).

use std::{
    fs::File,
    io::Read,
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use cfb::CompoundFile;
use encoding_rs::{BIG5, EUC_KR, Encoding, GBK, SHIFT_JIS, UTF_16LE};

use super::{
    MARKUP_BYTES_MAX, encoding, html,
    mail::{self, Mail, Visit},
};
use crate::Refusal;

const PROPERTY_TABLE: &str = "__properties_version1.0";

// Property ids (MS-OXPROPS). Of a list, the first one that has a value is used.
const SUBJECT: u16 = 0x0037;
const BODY: u16 = 0x1000;
const RTF_BODY: u16 = 0x1009;
const HTML_BODY: u16 = 0x1013;
const ATTACHED_DATA: u16 = 0x3701;
const RECIPIENT_TYPE: u16 = 0x0c15;
const DATE: &[u16] = &[0x0039, 0x0e06];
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
const TIME: u16 = 0x0040;
const BINARY: u16 = 0x0102;

/// Times count units of 100 ns since 1601.
const UNIX_EPOCH_MS: i64 = 11_644_473_600_000;

pub(super) fn read(file: CompoundFile<&File>, visit: Visit<'_>) -> Result<(), Refusal> {
    if !file.is_stream(PROPERTY_TABLE) {
        return Err(Refusal::Damaged);
    }
    let _is_stopped = Properties(file).read_message(Path::new("/"), 0, visit);
    Ok(())
}

struct Properties<'a>(CompoundFile<&'a File>);

impl Properties<'_> {
    fn read_message(&mut self, message: &Path, depth: usize, visit: Visit<'_>) -> ControlFlow<()> {
        let legacy = [SUBJECT, BODY].map(|id| self.bytes(message, id, LEGACY_STRING).unwrap_or_default());
        let legacy = encoding::detect(&legacy.join(&b"\n"[..]), self.code_page(message, STRING_CODE_PAGE));
        let date = DATE.iter().find_map(|id| self.number(message, *id, TIME));
        let mut mail = Mail {
            subject: self.string(message, &[SUBJECT], legacy),
            from: Vec::from_iter(self.person(message, [SENDER_NAME, SENDER_ADDRESS], legacy)),
            date_ms: date.map(|units| (units / 10_000) as i64 - UNIX_EPOCH_MS),
            is_attached: depth > 0,
            ..Mail::default()
        };
        for recipient in self.children(message, "__recip_") {
            let list = match self.number(&recipient, RECIPIENT_TYPE, INTEGER).map(|kind| kind & 3) {
                Some(2) => &mut mail.cc,
                Some(3) => &mut mail.bcc,
                _ => &mut mail.to,
            };
            list.extend(self.person(&recipient, [RECIPIENT_NAME, RECIPIENT_ADDRESS], legacy));
        }
        let body = self.string(message, &[BODY], legacy);
        if !body.is_empty() {
            mail.add_text(&body);
        } else if let Some(page) = self.bytes(message, HTML_BODY, BINARY) {
            let declared = self.code_page(message, HTML_CODE_PAGE).or_else(|| html::declared_encoding(&page));
            mail.add_html(&encoding::decode(&page, declared).unwrap_or_default());
        } else {
            mail.add_html(&self.string(message, &[HTML_BODY], legacy));
        }
        mail.is_cut |= mail.text.is_empty() && self.0.is_stream(property_path(message, RTF_BODY, BINARY));
        let attachments = self.children(message, "__attach_");
        let mut contents = Vec::new();
        for attachment in &attachments {
            let name = self.string(attachment, ATTACHMENT_NAME, legacy);
            if !name.is_empty() {
                let content = property_path(attachment, ATTACHED_DATA, BINARY);
                mail.attachments.push(name);
                mail.attachment_bytes.push(self.0.entry(&content).ok().map(|entry| entry.len()));
                contents.push(content);
            }
        }
        visit(mail, &mut |position| self.stream(contents.get(position)?, u64::MAX))?;
        for attachment in attachments {
            let attached = property_path(&attachment, ATTACHED_DATA, STORAGE);
            if depth < mail::DEPTH_MAX && self.0.is_storage(&attached) {
                self.read_message(&attached, depth + 1, visit)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Leaves out the internal addresses of Exchange, which users never see.
    fn person(&mut self, storage: &Path, ids: [&[u16]; 2], legacy: &'static Encoding) -> Option<String> {
        let [name, address] = ids.map(|ids| {
            let text = self.string(storage, ids, legacy);
            if text.starts_with("/O=") || text.starts_with("/o=") { String::new() } else { text }
        });
        mail::person(&name, &address)
    }

    /// Numbers are in a table with rows of 16 bytes: type, id, flags and value. The length of its header is a multiple of 8.
    fn number(&mut self, storage: &Path, id: u16, kind: u16) -> Option<u64> {
        let table = self.stream(&storage.join(PROPERTY_TABLE), MARKUP_BYTES_MAX)?;
        let tag = [kind.to_le_bytes(), id.to_le_bytes()].concat();
        let row = table.windows(16).step_by(8).find(|row| row.starts_with(&tag))?;
        Some(u64::from_le_bytes(*row.last_chunk()?))
    }

    /// A declared encoding.
    fn code_page(&mut self, message: &Path, ids: &[u16]) -> Option<&'static Encoding> {
        ids.iter().find_map(|id| match self.number(message, *id, INTEGER)? as u16 {
            932 => Some(SHIFT_JIS),
            936 => Some(GBK),
            949 => Some(EUC_KR),
            950 => Some(BIG5),
            number => Encoding::for_label(format!("windows-{number}").as_bytes()),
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
                Some(encoding.decode(&self.bytes(storage, id, kind)?).0.trim_end_matches('\0').to_owned())
            })
            .find(|text| text.contains(|character: char| !character.is_whitespace() && character != '\0'))
            .unwrap_or_default()
    }

    fn bytes(&mut self, storage: &Path, id: u16, kind: u16) -> Option<Vec<u8>> {
        self.stream(&property_path(storage, id, kind), MARKUP_BYTES_MAX)
    }

    fn stream(&mut self, path: &Path, bytes_max: u64) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        let stream = self.0.open_stream(path).ok()?;
        stream.take(bytes_max).read_to_end(&mut bytes).ok()?;
        Some(bytes)
    }
}

fn property_path(storage: &Path, id: u16, kind: u16) -> PathBuf {
    storage.join(format!("__substg1.0_{id:04X}{kind:04X}"))
}
