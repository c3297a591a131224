//! Does a job inside the child. The working directory is the job's scratch directory.

mod media;
mod ocr;
mod office;
mod pdf;
mod tiff;
mod tool;

use crate::{
    Access, Format, Job, PreviewData, Refusal, TEXT_BYTES_MAX,
    child::Request,
    confine,
    picture::{self, Rotation},
    text,
};
use std::{fs::File, io::Read, os::unix::fs::FileExt};

/// The name of the user's file in the scratch directory.
pub(crate) const INPUT: &str = "input";

/// The result of the job, and whether OCR would find more.
pub(crate) fn run(request: &Request) -> Result<(Vec<u8>, bool), Refusal> {
    let input = File::open(INPUT).map_err(Refusal::failed)?;
    let format = actual_format(request.format, &input);
    if !request.job.programs(format)?.is_empty() {
        // Landlock would not cover another thread, which shares this thread's memory.
        if std::fs::read_dir("/proc/self/task").map_err(Refusal::failed)?.count() != 1 {
            return Err(Refusal::NoSandbox);
        }
        let scratch = std::env::current_dir().map_err(Refusal::failed)?;
        confine(Access::Programs { scratch: &scratch, installations: &request.tools.installations() })?;
    }
    let tools = &request.tools;
    let bytes = match request.job {
        Job::Text if format == Format::Pdf => {
            let pages = pdf::pages(tools)?;
            let has_scans = !pdf::scanned_pages(tools, &pages).is_empty();
            return Ok((text_bytes(pages.join("\n")), has_scans));
        }
        Job::Text => {
            let (format, file) = if format == Format::LegacyOffice {
                match text::extract(format, &input) {
                    Err(Refusal::Unsupported) => {}
                    read => return Ok((text_bytes(read?), false)),
                }
                (Format::Office, office::to_open_document(tools)?)
            } else {
                (format, input)
            };
            confine(Access::OpenFiles)?;
            text_bytes(text::extract(format, &file)?)
        }
        Job::Ocr => text_bytes(ocr::text(request, format)?),
        Job::Thumbnail { side } => {
            let (file, rotation) = picture_of(request, format, side)?;
            confine(Access::OpenFiles)?;
            picture::encode(picture::decode(file, side, rotation)?)?
        }
        Job::Data => {
            confine(Access::OpenFiles)?;
            PreviewData::read(format, &input)?.into_json()?
        }
        Job::Attachment { message, attachment } => {
            confine(Access::OpenFiles)?;
            PreviewData::attachment(format, &input, message, attachment)?
        }
        Job::Pdf if format == Format::Image => {
            confine(Access::OpenFiles)?;
            tiff::to_pdf(read(input, usize::MAX)?)?
        }
        Job::Pdf => read(office::to_pdf(tools, office::Pages::All)?, request.job.output_bytes_max() + 1)?,
    };
    Ok((bytes, false))
}

/// Pictures often have the extension of another picture format.
fn actual_format(named: Format, input: &File) -> Format {
    let mut head = [0; 16];
    if !matches!(named, Format::Image | Format::Heif | Format::Svg)
        || input.read_exact_at(&mut head, 0).is_err()
    {
        named
    } else if &head[4..8] == b"ftyp" {
        Format::Heif
    } else if image::guess_format(&head).is_ok() {
        Format::Image
    } else {
        named
    }
}

/// A file that a built-in decoder reads, with at least the detail for `side` pixels.
fn picture_of(request: &Request, format: Format, side: u32) -> Result<(File, Rotation), Refusal> {
    let tools = &request.tools;
    let file = match format {
        Format::Image => return Ok((open(INPUT)?, Rotation::FromMetadata)),
        Format::Heif => media::heif(tools)?,
        Format::Svg => media::svg(tools, side)?,
        Format::Video => media::video(tools, side)?,
        Format::Pdf => pdf::first_page(tools, INPUT, side)?,
        Format::Office | Format::LegacyOffice | Format::Slides => {
            office::to_pdf(tools, office::Pages::First)?;
            pdf::first_page(tools, office::PDF, side)?
        }
        Format::Text | Format::Html | Format::Mail | Format::Outlook => return Err(Refusal::Unsupported),
    };
    Ok((file, Rotation::Applied))
}

/// Opens a file that a program should have written.
fn open(name: &str) -> Result<File, Refusal> {
    File::open(name).map_err(|_| Refusal::Damaged)
}

/// The start of a file.
fn read(file: File, bytes_max: usize) -> Result<Vec<u8>, Refusal> {
    let mut bytes = Vec::new();
    file.take(bytes_max as u64).read_to_end(&mut bytes).map_err(Refusal::failed)?;
    Ok(bytes)
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

/// A text, cut to [`TEXT_BYTES_MAX`].
pub(crate) fn text_bytes(mut text: String) -> Vec<u8> {
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    text.into_bytes()
}
