//! Text extraction from plain text, HTML, mail and zipped documents, and the conversion of TIFF files.
#![no_main]

use std::io::Write;

#[path = "../../../gateway/content/convert/src/format.rs"]
mod format;
#[path = "../../../gateway/content/convert/src/picture.rs"]
mod picture;
#[path = "../../../gateway/content/convert/src/text/mod.rs"]
mod text;
#[path = "../../../gateway/content/convert/src/render/tiff.rs"]
mod tiff_pdf;

use format::Format;

/// Smaller than the real limit, so that short inputs reach it.
const TEXT_BYTES_MAX: usize = 256;

/// The refusals that extraction gives. The real type would bring in the sandbox.
enum Refusal {
    Unsupported,
    TooLarge,
    Protected,
    Damaged,
}

impl Refusal {
    fn failed(error: impl std::fmt::Display) -> Self {
        panic!("a bad file was reported as the server's fault: {error}")
    }
}

/// Makes an archive of names and contents that are separated by `|`, so that mutations reach the XML.
fn zip(data: &[u8]) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
    let mut archive = rawzip::ZipArchiveWriter::new(Vec::new());
    let mut fields = data.split(|&byte| byte == b'|');
    while let (Some(name), Some(content)) = (fields.next(), fields.next()) {
        let (mut entry, config) = archive.new_file(std::str::from_utf8(name)?).start()?;
        let mut writer = config.wrap(&mut entry);
        writer.write_all(content)?;
        let (_, descriptor) = writer.finish()?;
        entry.finish(descriptor)?;
    }
    Ok(archive.finish()?)
}

fn check(formats: &[Format], bytes: &[u8]) {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).unwrap();
    for &format in formats {
        assert!(text::extract(format, &file).unwrap_or_default().len() <= TEXT_BYTES_MAX);
    }
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    check(
        &[Format::Text, Format::Html, Format::Mail, Format::Outlook, Format::Office, Format::LegacyOffice],
        data,
    );
    assert!(tiff_pdf::to_pdf(data.to_vec()).ok().is_none_or(|pdf| pdf.starts_with(b"%PDF-")));
    let mut slides = cfb::CompoundFile::create(std::io::Cursor::new(Vec::new())).unwrap();
    slides.create_stream("PowerPoint Document").unwrap().write_all(data).unwrap();
    slides.flush().unwrap();
    check(&[Format::LegacyOffice], slides.into_inner().get_ref());
    if let Ok(archive) = zip(data) {
        check(&[Format::Office], &archive);
    }
});
