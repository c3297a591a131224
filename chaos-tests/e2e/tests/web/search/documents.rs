//! Small documents that contain a given text.

use rawzip::{CompressionMethod, ZipArchiveWriter};
use std::io::Write;

const OPEN_XML: &str = "http://schemas.openxmlformats.org";

/// One page with one line of ASCII text, in letters that are large enough for OCR.
pub fn pdf(text: &str) -> Vec<u8> {
    let content = format!("BT /F1 20 Tf 40 100 Td ({text}) Tj ET");
    let objects = [
        "<< /Type /Catalog /Pages 2 0 R >>".to_owned(),
        "<< /Type /Pages /Kids [3 0 R] /Count 1 >>".to_owned(),
        "<< /Type /Page /Parent 2 0 R /MediaBox [0 0 800 200] /Contents 4 0 R /Resources << /Font << /F1 5 0 R >> >> >>"
            .to_owned(),
        format!("<< /Length {} >>\nstream\n{content}\nendstream", content.len()),
        "<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica >>".to_owned(),
    ];
    let (mut file, mut table) = ("%PDF-1.4\n".to_owned(), "0000000000 65535 f \n".to_owned());
    for (index, object) in objects.iter().enumerate() {
        table += &format!("{:010} 00000 n \n", file.len());
        file += &format!("{} 0 obj\n{object}\nendobj\n", index + 1);
    }
    let (count, start) = (objects.len() + 1, file.len());
    format!(
        "{file}xref\n0 {count}\n{table}trailer\n<< /Size {count} /Root 1 0 R >>\nstartxref\n{start}\n%%EOF\n"
    )
    .into_bytes()
}

fn relationships(targets: &[(&str, &str)]) -> String {
    let relationship = |(index, (kind, target)): (usize, &(&str, &str))| {
        let kind = format!("{OPEN_XML}/officeDocument/2006/relationships/{kind}");
        format!(r#"<Relationship Id="rId{index}" Type="{kind}" Target="{target}"/>"#)
    };
    let all: String = targets.iter().enumerate().map(relationship).collect();
    format!(r#"<Relationships xmlns="{OPEN_XML}/package/2006/relationships">{all}</Relationships>"#)
}

/// An Office Open XML package. Its first part is the main one, and has the type `main_type`.
fn package(main_type: &str, parts: &[(&str, String)]) -> Vec<u8> {
    let main = parts[0].0;
    let types = format!(
        r#"<Types xmlns="{OPEN_XML}/package/2006/content-types"><Override PartName="/{main}" ContentType="application/vnd.openxmlformats-officedocument.{main_type}.main+xml"/></Types>"#
    );
    let common =
        [("[Content_Types].xml", types), ("_rels/.rels", relationships(&[("officeDocument", main)]))];
    let mut bytes = Vec::new();
    let mut archive = ZipArchiveWriter::new(&mut bytes);
    for (name, xml) in common.iter().chain(parts) {
        let file = archive.new_file(*name).compression_method(CompressionMethod::STORE);
        let (mut entry, config) = file.start().expect("the entry begins");
        let mut data = config.wrap(&mut entry);
        write!(data, r#"<?xml version="1.0" encoding="UTF-8"?>{xml}"#).expect("the part is written");
        let (_, descriptor) = data.finish().expect("the part ends");
        entry.finish(descriptor).expect("the entry ends");
    }
    archive.finish().expect("the archive ends");
    bytes
}

pub fn docx(text: &str) -> Vec<u8> {
    let body = format!(
        r#"<w:document xmlns:w="{OPEN_XML}/wordprocessingml/2006/main"><w:body><w:p><w:r><w:t>{text}</w:t></w:r></w:p></w:body></w:document>"#
    );
    package("wordprocessingml.document", &[("word/document.xml", body)])
}

pub fn xlsx(text: &str) -> Vec<u8> {
    let namespace = format!(r#"xmlns="{OPEN_XML}/spreadsheetml/2006/main""#);
    let workbook = format!(
        r#"<workbook {namespace} xmlns:r="{OPEN_XML}/officeDocument/2006/relationships"><sheets><sheet name="Sheet1" sheetId="1" r:id="rId0"/></sheets></workbook>"#
    );
    let links =
        relationships(&[("worksheet", "worksheets/sheet1.xml"), ("sharedStrings", "sharedStrings.xml")]);
    let sheet = format!(
        r#"<worksheet {namespace}><sheetData><row r="1"><c r="A1" t="s"><v>0</v></c></row></sheetData></worksheet>"#
    );
    let parts = [
        ("xl/workbook.xml", workbook),
        ("xl/_rels/workbook.xml.rels", links),
        ("xl/worksheets/sheet1.xml", sheet),
        ("xl/sharedStrings.xml", format!("<sst {namespace}><si><t>{text}</t></si></sst>")),
    ];
    package("spreadsheetml.sheet", &parts)
}

/// A message whose body is encoded, so that its words are found only after decoding.
pub fn eml(subject: &str, body: &str) -> Vec<u8> {
    use base64::{Engine as _, prelude::BASE64_STANDARD};
    let head = format!(
        "From: sender@example.org\r\nTo: reader@example.org\r\nSubject: {subject}\r\nMIME-Version: 1.0"
    );
    let encoding = "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: base64";
    format!("{head}\r\n{encoding}\r\n\r\n{}\r\n", BASE64_STANDARD.encode(body)).into_bytes()
}

/// Little-endian, with a byte order mark.
pub fn utf16(text: &str) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

pub fn latin1(text: &str) -> Vec<u8> {
    text.chars().map(|letter| u8::try_from(letter).expect("a Latin-1 character")).collect()
}
