//! Reads a MIME message, or a mailbox in mbox format.

use mail_parser::{AddressList, Encoding, MessageParser, MessagePart, MessageRef, PartKind};
use serde::Serialize;
use std::ops::ControlFlow;
use utoipa::ToSchema;

use super::{encoding, html, sink::Sink};
use crate::Refusal;

/// Messages that are attached more deeply are left out.
pub(super) const DEPTH_MAX: usize = 8;

#[derive(Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = PreviewMail)]
pub struct Mail {
    pub subject: String,
    pub from: Vec<String>,
    pub to: Vec<String>,
    pub cc: Vec<String>,
    pub bcc: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub date_ms: Option<i64>,
    /// Plain text, also of an HTML message.
    pub text: String,
    /// Their names.
    pub attachments: Vec<String>,
    /// Their sizes. It is null for one that is no file, such as a link, or a message inside an Outlook message.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attachment_bytes: Vec<Option<u64>>,
    /// The message is attached to an earlier one.
    pub is_attached: bool,
    #[serde(skip)]
    pub is_cut: bool,
    /// The text for search, without the marks for HTML's formatting.
    #[serde(skip)]
    pub words: String,
}

/// Takes each message, and after it those that are attached to it.
pub(crate) type Visit<'a> = &'a mut dyn FnMut(Mail, ContentOf<'_>) -> ControlFlow<()>;

/// Reads the attachment at a position in the message's list.
pub(crate) type ContentOf<'a> = &'a mut dyn FnMut(usize) -> Option<Vec<u8>>;

pub(super) fn read(bytes: &[u8], visit: Visit<'_>) -> Result<(), Refusal> {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).trim_ascii_start();
    let (parser, mut is_empty) = (MessageParser::new(), true);
    let mut read_one = |bytes: &[u8]| {
        let Some(message) = parser.parse(bytes) else { return ControlFlow::Continue(()) };
        read_message(message.root(), 0, &mut |mail, content_of| {
            if mail == Mail::default() {
                return ControlFlow::Continue(());
            }
            is_empty = false;
            visit(mail, content_of)
        })
    };
    let _is_stopped =
        if bytes.starts_with(b"From ") { try_each_of_mailbox(bytes, &mut read_one) } else { read_one(bytes) };
    if is_empty {
        // A message that was saved without headers, or in UTF-16.
        let mut mail = Mail::default();
        mail.add_text(&encoding::decode(bytes, None).ok_or(Refusal::Damaged)?);
        let _is_stopped = visit(mail, &mut |_| None);
    }
    Ok(())
}

/// Whether a line that begins with `From ` separates two messages. Some programs do not escape such a line of
/// text, so a separator must also have a time.
fn is_separator(line: &[u8]) -> bool {
    let has_seconds = |part: &[u8]| matches!(part, [b'0'..=b'9', b':', _, _, b':', b'0'..=b'9']);
    let words: Vec<&[u8]> =
        line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).take(6).collect();
    // A time without seconds is common in text, so it counts only as in `From a@b Mon Jan 1 01:05`.
    matches!(words.as_slice(), [_, _, [_, _, _], [_, _, _], [b'0'..=b'9', ..], [b'0'..=b'9', _, b':', _, _]])
        || line.windows(6).any(has_seconds)
        || line.trim_ascii_end() == b"From -"
}

fn try_each_of_mailbox(bytes: &[u8], read: &mut dyn FnMut(&[u8]) -> ControlFlow<()>) -> ControlFlow<()> {
    let mut message = Vec::new();
    // The first line is the separator of the first message, whatever its form.
    for line in bytes.split_inclusive(|byte| *byte == b'\n').skip(1) {
        let quotes = line.iter().take_while(|byte| **byte == b'>').count();
        let is_from = line[quotes..].starts_with(b"From ");
        if is_from && quotes == 0 && is_separator(line) {
            read(&std::mem::take(&mut message))?;
        } else {
            message.extend_from_slice(&line[usize::from(is_from && quotes > 0)..]);
        }
    }
    read(&message)
}

/// `Name <address>`, or the one that is known.
pub(super) fn person(name: &str, address: &str) -> Option<String> {
    match (name.trim(), address.trim()) {
        ("", "") => None,
        (only, "") | ("", only) => Some(only.to_owned()),
        (name, address) if name == address => Some(address.to_owned()),
        (name, address) => Some(format!("{name} <{address}>")),
    }
}

fn people(list: Option<AddressList<'_>>) -> Vec<String> {
    let all = list.into_iter().flat_map(|list| list.mailboxes());
    all.filter_map(|one| person(one.name().unwrap_or_default(), one.address().unwrap_or_default())).collect()
}

fn read_message(message: MessageRef<'_>, depth: usize, visit: Visit<'_>) -> ControlFlow<()> {
    if depth > DEPTH_MAX {
        return ControlFlow::Continue(());
    }
    let mut mail = Mail {
        subject: message.subject().unwrap_or_default().to_owned(),
        from: people(message.from()),
        to: people(message.to()),
        cc: people(message.cc()),
        bcc: people(message.bcc()),
        date_ms: message
            .date()
            .filter(|date| date.is_valid())
            .map(|date| date.to_timestamp().saturating_mul(1000)),
        is_attached: depth > 0,
        ..Mail::default()
    };
    // Mail programs show the HTML alternative, and the plain one is often a stub. This list has the plain
    // parts if there is no HTML.
    message.html_body().for_each(|part| add_body(part, &mut mail));
    if mail.words.trim().is_empty() {
        message.text_body().filter(|part| !is_html(*part)).for_each(|part| add_body(part, &mut mail));
    }
    let mut attached = Vec::new();
    for part in message.parts() {
        // An attachment without a name, such as an invitation, is listed by its type.
        let kind = part.content_type().filter(|_| !part.is_message() && part.is_attachment());
        let kind = kind.map(|kind| format!("{}/{}", kind.ctype(), kind.subtype().unwrap_or_default()));
        if let Some(name) = part.attachment_name().map(str::to_owned).or(kind) {
            mail.attachments.push(name);
            mail.attachment_bytes.push((!part.is_multipart()).then(|| part.decoded_len() as u64));
            attached.push(part);
        }
    }
    visit(mail, &mut |position| Some(attached.get(position)?.decoded().into_owned()))?;
    message
        .parts()
        .filter_map(|part| part.nested())
        .try_for_each(|attached| read_message(attached, depth + 1, visit))
}

fn is_html(part: MessagePart<'_>) -> bool {
    matches!(part.kind(), PartKind::Html)
}

fn add_body(part: MessagePart<'_>, mail: &mut Mail) {
    let Some(text) = part.text().filter(|_| part.is_text()) else { return };
    // The parser assumes UTF-8 where no charset is declared.
    let is_misread = part.encoding() == Encoding::None
        && text.contains(char::REPLACEMENT_CHARACTER)
        && !part.content_type().is_some_and(|content| content.has_attribute("charset"));
    let detected = is_misread.then(|| encoding::decode(part.raw_body(), None)).flatten();
    let text: &str = detected.as_deref().unwrap_or(&text);
    if is_html(part) { mail.add_html(text) } else { mail.add_text(text) }
}

impl Mail {
    fn add(&mut self, text: &str, words: &str) {
        for (all, more) in [(&mut self.text, text), (&mut self.words, words)] {
            all.extend((!all.is_empty()).then_some('\n'));
            all.push_str(more.replace("\r\n", "\n").trim_end());
        }
    }

    pub(super) fn add_text(&mut self, text: &str) {
        self.add(text, text);
    }

    pub(super) fn add_html(&mut self, page: &str) {
        let (mut marked, mut plain) = (Sink::default(), Sink::default());
        html::push_marked(page, &mut marked);
        html::push(page, &mut plain);
        self.is_cut |= marked.is_full();
        self.add(&marked.finish(), &plain.finish());
    }

    /// Adds the words by which the message can be found.
    pub(super) fn push_to(&self, sink: &mut Sink) -> ControlFlow<()> {
        sink.push_lines(&self.subject);
        for people in [&self.from, &self.to, &self.cc, &self.bcc] {
            sink.push_lines(&people.join(" ").replace(['<', '>'], ""));
        }
        sink.push_lines(&self.words);
        self.attachments.iter().for_each(|name| sink.push_lines(name));
        if sink.is_full() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}
