//! The text of a MIME message or of a mailbox in mbox format.

use mail_parser::{MessageParser, MessagePart, PartKind, mailbox::mbox::MessageIterator};

use super::{encoding, html, sink::Sink};
use crate::Refusal;

pub(super) fn extract(bytes: &[u8], sink: &mut Sink) -> Result<(), Refusal> {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).trim_ascii_start();
    let parser = MessageParser::new();
    if bytes.starts_with(b"From ") {
        for message in MessageIterator::new(bytes).map_while(Result::ok) {
            push_message(&parser, message.contents(), sink);
            if sink.is_full() {
                break;
            }
        }
    } else {
        push_message(&parser, bytes, sink);
    }
    if sink.is_empty() {
        // A message that was saved without headers, or in UTF-16.
        sink.push_lines(&encoding::decode(bytes, None).ok_or(Refusal::Damaged)?);
    }
    Ok(())
}

/// Adds a message, and the messages that are attached to it.
fn push_message(parser: &MessageParser, bytes: &[u8], sink: &mut Sink) {
    let Some(parsed) = parser.parse(bytes).filter(|parsed| parsed.headers().has_known()) else { return };
    for message in parsed.messages() {
        let headers = message.headers();
        sink.push_lines(headers.subject().unwrap_or_default());
        for people in
            headers.all_from().chain(headers.all_to()).chain(headers.all_cc()).chain(headers.all_bcc())
        {
            for word in people.mailboxes().flat_map(|person| [person.name(), person.address()]).flatten() {
                sink.push(word);
                sink.end_word();
            }
            sink.end_line();
        }
        // Mail programs show the HTML alternative, and the plain one is often a stub. This list has the plain
        // parts if there is no HTML.
        for part in message.html_body().filter(MessagePart::is_text) {
            push_body(&part, sink);
        }
        for name in message.parts().filter_map(|part| part.attachment_name()) {
            sink.push_lines(name);
        }
    }
}

fn push_body(part: &MessagePart<'_>, sink: &mut Sink) {
    let has_charset = part.content_type().is_some_and(|content| content.has_attribute("charset"));
    match (matches!(part.kind(), PartKind::Html), has_charset) {
        (true, true) => html::push(&part.text().unwrap_or_default(), sink),
        (true, false) => html::extract(&part.decoded(), sink).unwrap_or_default(),
        (false, true) => sink.push_lines(&part.text().unwrap_or_default()),
        (false, false) => sink.push_lines(&encoding::decode(&part.decoded(), None).unwrap_or_default()),
    }
}
