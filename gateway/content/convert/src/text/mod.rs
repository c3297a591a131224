//! Extracts the text of the formats that need no external program.

pub(crate) mod archive;
pub(crate) mod encoding;
mod epub;
mod html;
pub(crate) mod mail;
mod markup;
pub(crate) mod number_format;
mod office;
mod ooxml;
mod open_document;
mod outlook;
mod sink;
mod slides;
mod workbook;

use std::{
    fs::File,
    io::{Read, Seek},
};

pub use self::encoding::decode_text;
use self::sink::Sink;
use crate::{Format, Refusal, TEXT_BYTES_MAX};

/// Markup is read up to this size. Pages with embedded pictures have little text for their size.
const MARKUP_BYTES_MAX: u64 = 32 << 20;

/// Mail is read up to this size. Most of a large mailbox is attachments.
pub(crate) const MAIL_BYTES_MAX: u64 = 128 << 20;

/// The text of a file in reading order, cut at [`TEXT_BYTES_MAX`]. A partly damaged file gives its readable
/// part. This parses untrusted input, so the server calls it only in the sandbox.
///
/// # Errors
///
/// [`Refusal::Unsupported`] if the format needs an external program. This includes a file with an Office
/// extension that is not zipped XML. [`Refusal::Protected`], [`Refusal::Damaged`] or [`Refusal::TooLarge`] if
/// no text can be read.
pub fn extract(format: Format, input: &File) -> Result<String, Refusal> {
    let mut sink = Sink::default();
    match format {
        // UTF-16 needs up to two bytes for each byte of text.
        Format::Text => {
            return decode_text(&read_start(input, 2 * TEXT_BYTES_MAX as u64)?).ok_or(Refusal::Damaged);
        }
        Format::Html => html::extract(&read_start(input, MARKUP_BYTES_MAX)?, &mut sink)?,
        Format::Mail | Format::Outlook => read_mail(format, input, &mut |mail, _| mail.push_to(&mut sink))?,
        Format::Office => office::extract(input, &mut sink)?,
        Format::LegacyOffice | Format::Slides => slides::extract(input, &mut sink)?,
        Format::Pdf | Format::Image | Format::Heif | Format::Svg | Format::Video => {
            return Err(Refusal::Unsupported);
        }
    }
    Ok(sink.finish())
}

pub(crate) fn read_mail(format: Format, input: &File, visit: mail::Visit<'_>) -> Result<(), Refusal> {
    match (format, cfb::CompoundFile::open(input)) {
        (Format::Outlook, Ok(file)) => outlook::read(file, visit),
        // Other mail programs use Outlook's extension for MIME messages.
        (Format::Mail | Format::Outlook, _) => mail::read(&read_start(input, MAIL_BYTES_MAX)?, visit),
        _ => Err(Refusal::Unsupported),
    }
}

pub(crate) fn read_start(mut input: &File, limit: u64) -> Result<Vec<u8>, Refusal> {
    let length = input.metadata().map_err(Refusal::failed)?.len().min(limit);
    let mut bytes = Vec::with_capacity(length as usize);
    input.rewind().and_then(|()| input.take(length).read_to_end(&mut bytes)).map_err(Refusal::failed)?;
    Ok(bytes)
}
