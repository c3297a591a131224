//! The text of OpenDocument texts, spreadsheets, presentations and drawings.

use quick_xml::events::BytesStart;

use super::{
    archive::{Archive, attribute},
    markup::{Role, push_part},
    number_format::plain_number,
    sink::Sink,
};

const MANIFEST: &str = "meta-inf/manifest.xml";
const STYLES: &str = "styles.xml";

pub(super) fn is_encrypted(archive: &Archive<'_>) -> bool {
    let mut is_encrypted = false;
    if archive.contains(MANIFEST) {
        archive
            .elements(MANIFEST, |element| is_encrypted |= element.local_name().as_ref() == "encryption-data");
    }
    is_encrypted
}

pub(super) fn extract(archive: &Archive<'_>, sink: &mut Sink) {
    let (mut is_text, mut is_spreadsheet, mut plain) = (false, false, Sink::default());
    push_part(archive, "content.xml", sink, |element| {
        match element.local_name().as_ref() {
            "text" => is_text = true,
            "spreadsheet" => is_spreadsheet = true,
            "table" if is_spreadsheet => return Role::Title(attribute(element, "name").unwrap_or_default()),
            // A cell's text is its value as it is shown. The plain values follow all sheets.
            "table-cell" if is_spreadsheet => {
                let number =
                    attribute(element, "value").and_then(|value| value.parse().ok()).map(plain_number);
                let date = || Some(attribute(element, "date-value")?.split('T').next()?.to_owned());
                plain.push_lines(&number.or_else(date).unwrap_or_default());
            }
            // The frames of a slide are its main text.
            "frame" | "custom-shape" if is_text => return Role::Aside,
            _ => {}
        }
        role(element)
    });
    sink.push_lines(&plain.finish());
    // Headers and footers are page styles. Those of sheets and slides are mostly placeholders.
    if is_text && archive.contains(STYLES) {
        push_part(archive, STYLES, sink, role);
    }
}

fn role(element: &BytesStart<'_>) -> Role {
    match element.local_name().as_ref() {
        "p" | "h" | "desc" => Role::Paragraph,
        "s" | "tab" => Role::Literal(" "),
        "line-break" => Role::Block,
        "note" | "annotation" => Role::Aside,
        "tracked-changes" | "ruby-text" | "binary-data" | "script" => Role::Hidden,
        _ => Role::Transparent,
    }
}
