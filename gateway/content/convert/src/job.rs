//! The jobs, with the programs that they need and their limits.

use crate::{Format, Program, Refusal, TEXT_BYTES_MAX};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A long text is read from its start. UTF-16 needs twice the bytes of the result.
pub(crate) const TEXT_HEAD_BYTES: u64 = 2 * TEXT_BYTES_MAX as u64;

/// The first seconds of a video are at its start, and its index is at one of its ends.
pub(crate) const VIDEO_HEAD_BYTES: u64 = 32 << 20;
pub(crate) const VIDEO_TAIL_BYTES: u64 = 16 << 20;

/// Other files are copied whole to the scratch directory.
const DOCUMENT_BYTES_MAX: u64 = 256 << 20;
const PICTURE_OR_MAIL_BYTES_MAX: u64 = 128 << 20;

/// Markup is parsed in memory, where it takes several times its size.
const MARKUP_BYTES_MAX: u64 = 64 << 20;

/// The server holds a result in memory.
pub(crate) const OUTPUT_BYTES_MAX: usize = 64 << 20;

/// The largest thumbnail still fits into [`OUTPUT_BYTES_MAX`] when it does not compress.
const THUMBNAIL_SIDE_MAX: u32 = 4000;

/// CPU time of each process of a job.
pub(crate) const CPU_TIME: Duration = Duration::from_secs(60);

/// The result that is wanted from a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Job {
    /// The text, without OCR.
    Text,
    /// The whole text of a PDF or picture, scans included.
    Ocr,
    /// An upright sRGB picture that fits into a square: a PNG if it has transparency, or else a JPEG.
    Thumbnail { side: u32 },
    /// An Office file, or all pages of a TIFF file, as a PDF.
    Pdf,
    /// [`PreviewData`](crate::PreviewData) as JSON.
    Data,
    /// The content of a mail's attachment, by the positions in the result of [`Job::Data`].
    Attachment { message: u16, attachment: u16 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Priority {
    Interactive,
    /// The lowest CPU and I/O priority.
    Background,
}

pub struct Output {
    /// UTF-8 for text.
    pub bytes: Vec<u8>,
    pub media_type: &'static str,
    /// [`Job::Ocr`] would find more.
    pub has_scans: bool,
}

impl std::fmt::Debug for Output {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} bytes of {}", self.bytes.len(), self.media_type)
    }
}

impl Job {
    /// The external programs that the job needs for a format.
    pub(crate) fn programs(self, format: Format) -> Result<&'static [Program], Refusal> {
        use Format::{Heif, Html, Image, LegacyOffice, Mail, Office, Outlook, Pdf, Slides, Svg, Text, Video};
        Ok(match (self, format) {
            (Self::Thumbnail { side }, _) if side == 0 || side > THUMBNAIL_SIDE_MAX => {
                return Err(Refusal::Unsupported);
            }
            (Self::Text, Text | Html | Mail | Outlook | Office | Slides)
            | (Self::Data, Text | Mail | Outlook | Office | LegacyOffice)
            | (Self::Attachment { .. }, Mail | Outlook)
            | (Self::Thumbnail { .. } | Self::Pdf, Image) => &[],
            (Self::Text, LegacyOffice) | (Self::Pdf, Office | LegacyOffice | Slides) => {
                &[Program::LibreOffice]
            }
            (Self::Text | Self::Thumbnail { .. }, Pdf) => &[Program::Poppler],
            (Self::Ocr, Pdf) => &[Program::Tesseract, Program::Poppler],
            (Self::Ocr, Image) => &[Program::Tesseract],
            (Self::Ocr, Heif) => &[Program::Tesseract, Program::Libheif],
            (Self::Thumbnail { .. }, Office | LegacyOffice | Slides) => {
                &[Program::LibreOffice, Program::Poppler]
            }
            (Self::Thumbnail { .. }, Heif) => &[Program::Libheif],
            (Self::Thumbnail { .. }, Svg) => &[Program::Librsvg],
            (Self::Thumbnail { .. }, Video) => &[Program::Ffmpeg],
            _ => return Err(Refusal::Unsupported),
        })
    }

    pub(crate) fn output_bytes_max(self) -> usize {
        match self {
            Self::Text | Self::Ocr => TEXT_BYTES_MAX,
            Self::Thumbnail { .. } | Self::Pdf | Self::Data | Self::Attachment { .. } => OUTPUT_BYTES_MAX,
        }
    }

    /// A background job waits for the CPU on a busy server, which says nothing about its file.
    pub fn wall_time(self, priority: Priority) -> Duration {
        match (self, priority) {
            (Self::Ocr, _) => 15 * CPU_TIME,
            (_, Priority::Background) => 10 * CPU_TIME,
            (_, Priority::Interactive) => CPU_TIME,
        }
    }
}

pub(crate) fn check_size(format: Format, bytes: u64) -> Result<(), Refusal> {
    let limit = match format {
        Format::Text | Format::Video => u64::MAX,
        Format::Html | Format::Svg => MARKUP_BYTES_MAX,
        Format::Image | Format::Heif | Format::Mail | Format::Outlook => PICTURE_OR_MAIL_BYTES_MAX,
        Format::Office | Format::LegacyOffice | Format::Slides | Format::Pdf => DOCUMENT_BYTES_MAX,
    };
    if bytes > limit { Err(Refusal::TooLarge) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_presentation_needs_libreoffice_only_for_previews() {
        let format = Format::of("Talk.PPT").unwrap();
        assert!(Job::Text.programs(format).unwrap().is_empty());
        assert_eq!(Job::Pdf.programs(format).unwrap(), [Program::LibreOffice]);
    }
}
