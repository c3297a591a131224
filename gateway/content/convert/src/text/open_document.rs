//! The text of OpenDocument texts, spreadsheets, presentations and drawings.

use quick_xml::events::BytesStart;

use super::{
    archive::{Archive, attribute},
    markup::{Role, push_part},
    sink::Sink,
};

const MANIFEST: &str = "meta-inf/manifest.xml";
const STYLES: &str = "styles.xml";

pub(super) fn is_encrypted(archive: &Archive<'_>) -> bool {
    let mut is_encrypted = false;
    if archive.contains(MANIFEST) {
        archive.elements(MANIFEST, |element| {
            is_encrypted |= element.local_name().as_ref() == b"encryption-data"
        });
    }
    is_encrypted
}

pub(super) fn extract(archive: &Archive<'_>, sink: &mut Sink) {
    let (mut is_text, mut is_spreadsheet) = (false, false);
    push_part(archive, "content.xml", sink, |element| {
        match element.local_name().as_ref() {
            b"text" => is_text = true,
            b"spreadsheet" => is_spreadsheet = true,
            b"table" if is_spreadsheet => return Role::Title(attribute(element, "name").unwrap_or_default()),
            // The frames of a slide are its main text.
            b"frame" | b"custom-shape" if is_text => return Role::Aside,
            _ => {}
        }
        role(element)
    });
    // Headers and footers are page styles. Those of sheets and slides are mostly placeholders.
    if is_text && archive.contains(STYLES) {
        push_part(archive, STYLES, sink, role);
    }
}

fn role(element: &BytesStart<'_>) -> Role {
    match element.local_name().as_ref() {
        b"p" | b"h" | b"desc" => Role::Paragraph,
        b"s" | b"tab" => Role::Literal(" "),
        b"line-break" => Role::Block,
        b"note" | b"annotation" => Role::Aside,
        b"tracked-changes" | b"ruby-text" | b"binary-data" | b"script" => Role::Hidden,
        _ => Role::Transparent,
    }
}
