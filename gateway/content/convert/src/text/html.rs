//! The visible text and the title of an HTML page.

use encoding_rs::{Encoding, WINDOWS_1252};

use super::{encoding, sink::Sink};
use crate::Refusal;

/// Browsers look for the charset in the first kilobyte, but pages also declare it later.
const DECLARATION_BYTES_MAX: usize = 4096;

/// The longest entity is `&CounterClockwiseContourIntegral;`.
const ENTITY_BYTES_MAX: usize = 33;

/// Elements whose content is not shown. `xml` holds the settings of pages that Word saved.
const HIDDEN: &[&str] = &["script", "style", "template", "xml"];

/// Pronunciation guides, which would split the words that they annotate.
const PHONETIC: &[&str] = &["rt", "rp"];

/// Elements that can begin or end inside a word.
const INLINE: &[&str] = &[
    "a", "abbr", "acronym", "b", "bdi", "bdo", "big", "cite", "code", "data", "del", "dfn", "em", "font",
    "i", "ins", "kbd", "mark", "nobr", "q", "rb", "rp", "rt", "ruby", "s", "samp", "small", "span", "strike",
    "strong", "sub", "sup", "time", "tspan", "tt", "u", "var", "wbr",
];

pub(super) fn extract(bytes: &[u8], sink: &mut Sink) -> Result<(), Refusal> {
    push(&encoding::decode(bytes, declared_encoding(bytes)).ok_or(Refusal::Damaged)?, sink);
    Ok(())
}

/// The encoding in a `meta` element or an XML declaration.
pub(super) fn declared_encoding(bytes: &[u8]) -> Option<&'static Encoding> {
    let start =
        String::from_utf8_lossy(&bytes[..bytes.len().min(DECLARATION_BYTES_MAX)]).to_ascii_lowercase();
    start.split('<').find_map(|tag| {
        let tag = tag.split('>').next()?;
        let (_, value) = match tag.strip_prefix("?xml") {
            Some(declaration) => declaration.split_once("encoding")?,
            None => tag.strip_prefix("meta")?.split_once("charset")?,
        };
        let label = value.split(['=', '"', '\'', ' ', ';', '/']).find(|label| !label.is_empty())?;
        Encoding::for_label_no_replacement(label.as_bytes())
    })
}

pub(super) fn push(html: &str, sink: &mut Sink) {
    walk(html, sink, |_, _, _| {});
}

/// Like [`push`], with marks for the formatting without which a reader would misread the text.
pub(super) fn push_marked(html: &str, sink: &mut Sink) {
    let (mut address, mut is_first_cell) = (None, true);
    walk(html, sink, |tag, is_start, sink| {
        let name = tag.split(|letter: char| !letter.is_ascii_alphanumeric()).next().unwrap_or_default();
        match (name.to_ascii_lowercase().as_str(), is_start) {
            ("sup", true) => sink.push("^"),
            ("s" | "strike" | "del", _) => sink.push("~~"),
            ("li", true) => sink.push("• "),
            ("blockquote", true) => sink.push("“"),
            ("blockquote", false) => sink.push_lines("”"),
            ("tr", _) => is_first_cell = true,
            ("td" | "th", true) if !std::mem::take(&mut is_first_cell) => sink.push("| "),
            ("a", true) => address = link_address(tag).map(str::to_owned),
            ("a", false) => address.take().into_iter().for_each(|to| push_text(&format!(" ({to})"), sink)),
            _ => {}
        }
    });
}

fn link_address(tag: &str) -> Option<&str> {
    let value = &tag[tag.to_ascii_lowercase().find("href=")? + "href=".len()..];
    value.trim_start_matches(['"', '\'']).split(['"', '\'', ' ']).next().filter(|to| to.starts_with("http"))
}

/// Calls `mark` after each tag, with the tag from its name on, and whether it starts an element.
fn walk(html: &str, sink: &mut Sink, mut mark: impl FnMut(&str, bool, &mut Sink)) {
    let mut rest = html;
    let mut is_phonetic = false;
    sink.end_line();
    while !rest.is_empty() && !sink.is_full() {
        let (text, markup) = rest.split_at(rest.find('<').unwrap_or(rest.len()));
        if !is_phonetic {
            push_text(text, sink);
        }
        let Some(tag) = markup.strip_prefix('<') else { break };
        let name = tag.strip_prefix('/').unwrap_or(tag);
        rest = if tag.starts_with("!--") {
            split(&tag[1..], "-->").1
        } else if let Some(data) = tag.strip_prefix("![CDATA[") {
            let (text, after) = split(data, "]]>");
            sink.push(text);
            after
        } else if tag.starts_with(['!', '?']) {
            split(tag, ">").1
        } else if name.starts_with(|first: char| first.is_ascii_alphabetic()) {
            let (inside, after) = split_tag(name);
            let name = inside.split([' ', '\t', '\r', '\n', '/']).next().unwrap_or_default();
            let is_one_of = |names: &[&str]| names.iter().any(|known| known.eq_ignore_ascii_case(name));
            let has_content = !tag.starts_with('/') && !inside.ends_with('/');
            is_phonetic = has_content && is_one_of(PHONETIC);
            if has_content && is_one_of(HIDDEN) {
                skip_element(after, name)
            } else {
                if is_one_of(&["td", "th", "img"]) {
                    sink.end_word();
                } else if !is_one_of(INLINE) && !is_one_of(HIDDEN) {
                    sink.end_line();
                }
                mark(inside, has_content, sink);
                after
            }
        } else {
            sink.push("<");
            tag
        };
    }
    sink.end_line();
}

fn split<'a>(text: &'a str, end: &str) -> (&'a str, &'a str) {
    text.split_once(end).unwrap_or((text, ""))
}

/// Splits at the first `>` that is not in a quoted attribute value.
fn split_tag(tag: &str) -> (&str, &str) {
    let (mut quote, mut previous) = (None, 0);
    for (index, byte) in tag.bytes().enumerate() {
        match (quote, byte) {
            (None, b'>') => return (&tag[..index], &tag[index + 1..]),
            (None, b'"' | b'\'') if previous == b'=' => quote = Some(byte),
            (Some(open), _) if open == byte => quote = None,
            _ => {}
        }
        if !byte.is_ascii_whitespace() {
            previous = byte;
        }
    }
    (tag, "")
}

/// The rest of the page, from the end tag of the element.
fn skip_element<'a>(content: &'a str, name: &str) -> &'a str {
    let mut tags = content.match_indices("</").map(|(index, _)| &content[index..]);
    tags.find(|tag| tag.get(2..2 + name.len()).is_some_and(|found| found.eq_ignore_ascii_case(name)))
        .unwrap_or_default()
}

fn push_text(text: &str, sink: &mut Sink) {
    let mut rest = text;
    while let Some(start) = rest.find('&') {
        sink.push(&rest[..start]);
        rest = &rest[start..];
        let name = rest.bytes().skip(1).take(ENTITY_BYTES_MAX);
        let end = 1 + name.take_while(|&byte| byte.is_ascii_alphanumeric() || byte == b'#').count();
        let has_semicolon = rest[end..].starts_with(';');
        let (entity, after) = rest.split_at(end + usize::from(has_semicolon));
        if has_semicolon {
            push_entity(entity, sink);
        } else {
            // Old pages omit the semicolon, most often here.
            sink.push(if entity == "&nbsp" { " " } else { entity });
        }
        rest = after;
    }
    sink.push(rest);
}

fn push_entity(entity: &str, sink: &mut Sink) {
    let mut text = String::new();
    mail_parser::decoders::html::add_html_token(&mut text, entity.as_bytes(), false);
    match text.chars().next().map(u8::try_from) {
        // HTML reads these numbers as Windows-1252.
        Some(Ok(byte @ 0x80..=0x9f)) => sink.push(&WINDOWS_1252.decode_without_bom_handling(&[byte]).0),
        _ => sink.push(&text),
    }
}
