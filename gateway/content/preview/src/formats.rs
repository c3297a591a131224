//! Decides which files have previews, from their names and sizes and the installed programs.

use crate::{Previews, SIDES};
use holdfast_gateway_convert::{Format, Job, Refusal};

/// Its text can be read like that of an Office file, but LibreOffice cannot open it.
const EPUB: &str = "epub";

const TIFF: [&str; 2] = ["tif", "tiff"];
const SPREADSHEETS: [&str; 9] = ["xlsx", "xlsm", "xltx", "xltm", "xls", "xlt", "xlsb", "ods", "ots"];

fn has_extension(name: &str, extensions: &[&str]) -> bool {
    name.rsplit_once('.').is_some_and(|(_, own)| extensions.iter().any(|one| one.eq_ignore_ascii_case(own)))
}

/// The extensions that have previews on a gateway, in lower case and without the dot.
#[derive(Debug, Default)]
pub struct Extensions {
    pub thumbnail: Vec<&'static str>,
    pub pdf: Vec<&'static str>,
}

/// The format of a file name, if that format can have a thumbnail.
pub(crate) fn of(name: &str) -> Option<Format> {
    let is_epub = has_extension(name, &[EPUB]);
    let is_text = |format| matches!(format, Format::Text | Format::Html | Format::Mail | Format::Outlook);
    Format::of(name).filter(|format| !is_epub && !is_text(*format))
}

pub(crate) fn is_tiff(name: &str) -> bool {
    has_extension(name, &TIFF)
}

/// The format of a file name, if that format can become a PDF.
pub(crate) fn of_pdf(name: &str) -> Option<Format> {
    of(name).filter(|format| is_office(*format) || is_tiff(name))
}

/// Anything but mail and spreadsheets is read as text.
pub(crate) fn of_data(name: &str) -> Format {
    let is_mail = |format| matches!(format, Format::Mail | Format::Outlook);
    Format::of(name)
        .filter(|format| is_mail(*format) || has_extension(name, &SPREADSHEETS))
        .unwrap_or(Format::Text)
}

pub(crate) fn is_office(format: Format) -> bool {
    matches!(format, Format::Office | Format::LegacyOffice | Format::Slides)
}

/// Whether a name is that of a picture or a video, and not of a document.
pub fn is_photo_or_video(name: &str) -> bool {
    matches!(of(name), Some(Format::Image | Format::Heif | Format::Svg | Format::Video))
}

impl Previews {
    /// Whether a file's name and size suggest that it has a thumbnail.
    pub fn has_thumbnail(&self, name: &str, bytes: u64) -> bool {
        of(name).is_some_and(|format| self.check_thumbnail(format, bytes).is_ok())
    }

    /// Whether a file's name and size suggest that it can be converted to a PDF.
    pub fn has_pdf(&self, name: &str, bytes: u64) -> bool {
        of_pdf(name).is_some_and(|format| self.check(format, Job::Pdf, bytes).is_ok())
    }

    pub fn extensions(&self) -> Extensions {
        let mut found = Extensions::default();
        for &extension in Format::ALL.into_iter().flat_map(Format::extensions) {
            let name = format!(".{extension}");
            found.thumbnail.extend(self.has_thumbnail(&name, 1).then_some(extension));
            found.pdf.extend(self.has_pdf(&name, 1).then_some(extension));
        }
        found
    }

    pub(crate) fn check_thumbnail(&self, format: Format, bytes: u64) -> Result<(), Refusal> {
        let job = Job::Thumbnail { side: SIDES[0] };
        if is_office(format) {
            self.check(format, Job::Pdf, bytes)?;
            // The size of the PDF is not known yet.
            return self.check(Format::Pdf, job, 1);
        }
        self.check(format, job, bytes)
    }

    pub(crate) fn check(&self, format: Format, job: Job, bytes: u64) -> Result<(), Refusal> {
        if bytes == 0 { Err(Refusal::Damaged) } else { self.0.converter.supports(format, job, bytes) }
    }
}
