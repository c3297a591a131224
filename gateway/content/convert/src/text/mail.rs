//! The text of a MIME message or of a mailbox in mbox format.

use mail_parser::{
    Encoding, Message, MessageParser, MessagePart, MimeHeaders, PartType, mailbox::mbox::MessageIterator,
};

use super::{encoding, html, sink::Sink};
use crate::Refusal;

/// Messages that are attached more deeply are left out.
pub(super) const DEPTH_MAX: usize = 8;

pub(super) fn extract(bytes: &[u8], sink: &mut Sink) -> Result<(), Refusal> {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).trim_ascii_start();
    let parser = MessageParser::new();
    if bytes.starts_with(b"From ") {
        for message in MessageIterator::new(bytes).map_while(Result::ok) {
            push_raw_message(&parser, message.contents(), sink);
            if sink.is_full() {
                break;
            }
        }
    } else {
        push_raw_message(&parser, bytes, sink);
    }
    if sink.is_empty() {
        // A message that was saved without headers, or in UTF-16.
        sink.push_lines(&encoding::decode(bytes, None).ok_or(Refusal::Damaged)?);
    }
    Ok(())
}

fn push_raw_message(parser: &MessageParser, bytes: &[u8], sink: &mut Sink) {
    if let Some(message) = parser.parse(bytes) {
        push_message(&message, 0, sink);
    }
}

/// Adds a message, and the messages that are attached to it.
fn push_message(message: &Message<'_>, depth: usize, sink: &mut Sink) {
    if depth > DEPTH_MAX || message.parts.is_empty() {
        return;
    }
    sink.push_lines(message.subject().unwrap_or_default());
    for people in [message.from(), message.to(), message.cc(), message.bcc()].into_iter().flatten() {
        for word in people.iter().flat_map(|person| [person.name(), person.address()]).flatten() {
            sink.push(word);
            sink.end_word();
        }
        sink.end_line();
    }
    // Mail programs show the HTML alternative, and the plain one is often a stub. This list has the plain
    // parts if there is no HTML.
    for part in message.html_body.iter().filter_map(|&id| message.part(id)) {
        push_body(message, part, sink);
    }
    for part in &message.parts {
        sink.push_lines(part.attachment_name().unwrap_or_default());
        if let PartType::Message(attached) = &part.body {
            push_message(attached, depth + 1, sink);
        }
    }
}

fn push_body(message: &Message<'_>, part: &MessagePart<'_>, sink: &mut Sink) {
    let (PartType::Text(text) | PartType::Html(text)) = &part.body else { return };
    // The parser assumes UTF-8 where no charset is declared.
    let is_misread = part.encoding == Encoding::None
        && text.contains(char::REPLACEMENT_CHARACTER)
        && !part.content_type().is_some_and(|content| content.has_attribute("charset"));
    let raw = message.raw_message.get(part.offset_body as usize..part.offset_end as usize);
    let detected = raw.filter(|_| is_misread).and_then(|raw| encoding::decode(raw, None));
    let text: &str = detected.as_deref().unwrap_or(text);
    if part.is_text_html() {
        html::push(text, sink);
    } else {
        sink.push_lines(text);
    }
}
