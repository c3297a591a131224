//! The kinds of files that a search can filter by.

use crate::terms;
use std::str::FromStr;

/// A file's kind follows from its extension.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    Folder,
    Document,
    Spreadsheet,
    Presentation,
    Pdf,
    Text,
    Mail,
    Image,
    Video,
    Audio,
    Archive,
    Other,
}

impl Kind {
    pub const ALL: [Self; 12] = [
        Self::Folder,
        Self::Document,
        Self::Spreadsheet,
        Self::Presentation,
        Self::Pdf,
        Self::Text,
        Self::Mail,
        Self::Image,
        Self::Video,
        Self::Audio,
        Self::Archive,
        Self::Other,
    ];

    pub fn of(name: &str, is_folder: bool) -> Self {
        if is_folder {
            return Self::Folder;
        }
        let Some(extension) = terms::extension(name) else { return Self::Other };
        let has_it = |kind: &Self| kind.extensions().split_ascii_whitespace().any(|known| known == extension);
        Self::ALL.into_iter().find(has_it).unwrap_or(Self::Other)
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Folder => "folder",
            Self::Document => "document",
            Self::Spreadsheet => "spreadsheet",
            Self::Presentation => "presentation",
            Self::Pdf => "pdf",
            Self::Text => "text",
            Self::Mail => "mail",
            Self::Image => "image",
            Self::Video => "video",
            Self::Audio => "audio",
            Self::Archive => "archive",
            Self::Other => "other",
        }
    }

    fn extensions(self) -> &'static str {
        match self {
            Self::Folder | Self::Other => "",
            Self::Document => "doc docx docm dot dotx dotm odt ott fodt rtf pages wpd epub",
            Self::Spreadsheet => "xls xlsx xlsm xlsb xlt xltx xltm ods ots fods csv tsv numbers",
            Self::Presentation => "ppt pptx pptm pps ppsx pot potx odp otp fodp key",
            Self::Pdf => "pdf",
            Self::Text => {
                "txt text md markdown rst adoc org tex log html htm xhtml xml json yaml yml toml ini conf cfg \
                 sql sh ps1 bat c h cc cpp hpp cs go java kt js jsx ts tsx css php py rb rs swift srt vtt"
            }
            Self::Mail => "eml msg mbox",
            Self::Image => {
                "jpg jpeg png gif webp bmp tif tiff heic heif avif svg ico psd dng cr2 cr3 nef arw orf raf rw2"
            }
            Self::Video => "mp4 m4v mov mkv webm avi wmv mpg mpeg mts m2ts 3gp ogv flv",
            Self::Audio => "mp3 m4a aac wav flac ogg oga opus wma aif aiff",
            Self::Archive => "zip tar gz tgz bz2 xz zst 7z rar iso dmg",
        }
    }
}

impl FromStr for Kind {
    type Err = String;

    /// Accepts plurals and a few other usual words. The error is a sentence for users.
    fn from_str(text: &str) -> Result<Self, String> {
        let lowered = text.to_ascii_lowercase();
        let name = match lowered.strip_suffix('s').unwrap_or(&lowered) {
            "directory" | "dir" => "folder",
            "doc" | "word" => "document",
            "sheet" | "excel" => "spreadsheet",
            "slide" | "powerpoint" => "presentation",
            "email" => "mail",
            "photo" | "picture" => "image",
            "movie" => "video",
            "music" => "audio",
            name => name,
        };
        Self::ALL.into_iter().find(|kind| kind.name() == name).ok_or_else(|| {
            let names = Self::ALL.map(Self::name).join(", ");
            format!("the file type is unknown: use one of {names}, or an extension as in ext:docx")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_extension_decides_the_kind() {
        for (name, is_folder, kind) in [
            ("a.PDF", false, Kind::Pdf),
            ("a.pdf", true, Kind::Folder),
            ("a.tar.gz", false, Kind::Archive),
            ("pdf", false, Kind::Other),
            ("a.", false, Kind::Other),
        ] {
            assert_eq!(Kind::of(name, is_folder), kind, "{name}");
        }
    }

    #[test]
    fn names_are_read_back() {
        assert!(Kind::ALL.into_iter().all(|kind| kind.name().parse() == Ok(kind)));
        assert_eq!("Photos".parse(), Ok(Kind::Image));
        assert!("cake".parse::<Kind>().is_err());
    }
}
