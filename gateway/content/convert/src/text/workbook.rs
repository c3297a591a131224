//! The cells of an Excel workbook.

use std::collections::HashMap;

use super::{
    archive::{Archive, Node, attribute, stop_if},
    number_format::NumberFormat,
    sink::Sink,
};

/// Limits of the string table in memory. Strings are stored in order of first use, so the rest is beyond the text limit.
const STRINGS_BYTES_MAX: usize = 32 << 20;
const STRINGS_MAX: usize = 2 << 20;

/// Excel allows 32,767 characters in a cell.
const CELL_BYTES_MAX: usize = 128 << 10;

/// The tables that cells refer to.
#[derive(Default)]
pub(super) struct Workbook {
    strings: Vec<Box<str>>,
    /// One for each cell style.
    formats: Vec<NumberFormat>,
    counts_from_1904: bool,
}

impl Workbook {
    pub fn read(archive: &Archive<'_>, main: &str, strings: Option<&str>, styles: Option<&str>) -> Self {
        let mut workbook = Self::default();
        archive.elements(main, |element| {
            workbook.counts_from_1904 |=
                matches!(attribute(element, "date1904").as_deref(), Some("1" | "true"));
        });
        if let Some(part) = strings {
            workbook.read_strings(archive, part);
        }
        if let Some(part) = styles {
            workbook.read_styles(archive, part);
        }
        workbook
    }

    fn read_strings(&mut self, archive: &Archive<'_>, part: &str) {
        let (mut value, mut bytes) = (Value::default(), 0);
        archive.walk(part, |node| {
            value.visit(&node);
            if matches!(node, Node::Close("si")) {
                bytes += value.text.len();
                self.strings.push(value.take().into());
            }
            stop_if(bytes > STRINGS_BYTES_MAX || self.strings.len() == STRINGS_MAX)
        });
    }

    fn read_styles(&mut self, archive: &Archive<'_>, part: &str) {
        let (mut codes, mut is_cell_style) = (HashMap::new(), false);
        archive.elements(part, |element| {
            let id = attribute(element, "numFmtId").and_then(|id| id.parse().ok()).unwrap_or_default();
            match element.local_name().as_ref() {
                "numFmt" => codes.extend(attribute(element, "formatCode").map(|code| (id, code))),
                "cellXfs" => is_cell_style = true,
                "xf" if is_cell_style => {
                    let code = codes.get(&id).map(String::as_str);
                    self.formats.push(NumberFormat::new(id, code, self.counts_from_1904));
                }
                _ => {}
            }
        });
    }

    /// Adds one line for each row. A formula gives its last result. Numbers that are shown otherwise also go to `plain`.
    pub fn push_sheet(&self, archive: &Archive<'_>, part: &str, sink: &mut Sink, plain: &mut Sink) {
        let (mut value, general) = (Value::default(), NumberFormat::new(0, None, false));
        let (mut kind, mut style) = (None, None);
        archive.walk(part, |node| {
            value.visit(&node);
            match node {
                Node::Open(cell) if cell.local_name().as_ref() == "c" => {
                    (kind, style) = (attribute(cell, "t"), attribute(cell, "s"))
                }
                Node::Close("c") => {
                    let text = value.take();
                    match kind.as_deref() {
                        Some("s") => sink.push(lookup(&self.strings, &text).map_or("", |text| text)),
                        // Booleans and errors.
                        Some("b" | "e") => {}
                        Some("n") | None if let Ok(number) = text.trim().parse() => {
                            let format =
                                lookup(&self.formats, style.as_deref().unwrap_or("0")).unwrap_or(&general);
                            let (shown, unformatted) = (format.shown(number), format.plain(number));
                            sink.push(&shown);
                            if unformatted != shown {
                                plain.push_lines(&unformatted);
                            }
                        }
                        _ => sink.push(&text),
                    }
                    sink.end_word();
                }
                Node::Close("row") => sink.end_line(),
                Node::Close(name) if is_header_or_footer(name) => {
                    sink.push_lines(&without_codes(&value.take()))
                }
                Node::Open(_) | Node::Close(_) | Node::Text(_) => {}
            }
            stop_if(sink.is_full())
        });
        sink.end_line();
    }
}

fn lookup<'a, T>(table: &'a [T], index: &str) -> Option<&'a T> {
    table.get(index.trim().parse::<usize>().ok()?)
}

/// Collects the text of a cell, a shared string or a page header.
#[derive(Default)]
struct Value {
    text: String,
    is_text: bool,
    is_phonetic: bool,
}

impl Value {
    fn visit(&mut self, node: &Node<'_>) {
        match node {
            Node::Open(element) => {
                let name = element.local_name().into_inner();
                self.is_text = matches!(name, "t" | "v") || is_header_or_footer(name);
                self.is_phonetic |= name == "rPh";
            }
            Node::Close(name) => {
                self.is_text = false;
                self.is_phonetic &= *name != "rPh";
            }
            Node::Text(text) if self.is_text && !self.is_phonetic && self.text.len() < CELL_BYTES_MAX => {
                self.text.push_str(text)
            }
            Node::Text(_) => {}
        }
    }

    /// Excel writes control characters, such as a carriage return, as `_x000D_`.
    fn take(&mut self) -> String {
        let mut text = std::mem::take(&mut self.text);
        if text.contains("_x000") {
            for escape in ["_x0009_", "_x000A_", "_x000a_", "_x000B_", "_x000D_", "_x000d_"] {
                text = text.replace(escape, " ");
            }
        }
        text
    }
}

fn is_header_or_footer(name: &str) -> bool {
    matches!(name, "oddHeader" | "oddFooter" | "evenHeader" | "evenFooter" | "firstHeader" | "firstFooter")
}

/// Removes the codes of a page header: `&"font"`, `&12`, `&Krrggbb`, and single letters such as `&P`.
fn without_codes(header: &str) -> String {
    let mut text = String::new();
    let mut rest = header.chars().peekable();
    while let Some(character) = rest.next() {
        if character != '&' {
            text.push(character);
            continue;
        }
        match rest.next() {
            Some('&') => text.push('&'),
            Some('"') => _ = rest.find(|&end| end == '"'),
            Some('K') => _ = rest.nth(5),
            Some('0'..='9') => while rest.next_if(char::is_ascii_digit).is_some() {},
            _ => text.push(' '),
        }
    }
    text
}
