//! The external programs, and where they are installed.

use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

/// Searched after the directories of `PATH`.
const DEFAULT_PATH: [&str; 3] = ["/usr/local/bin", "/usr/bin", "/bin"];

/// An optional package that reads some formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Program {
    Poppler,
    LibreOffice,
    Ffmpeg,
    Libheif,
    Librsvg,
    Tesseract,
}

impl Program {
    pub const ALL: [Self; 6] =
        [Self::Poppler, Self::LibreOffice, Self::Ffmpeg, Self::Libheif, Self::Librsvg, Self::Tesseract];

    pub fn name(self) -> &'static str {
        match self {
            Self::Poppler => "Poppler",
            Self::LibreOffice => "LibreOffice",
            Self::Ffmpeg => "FFmpeg",
            Self::Libheif => "libheif",
            Self::Librsvg => "librsvg",
            Self::Tesseract => "Tesseract",
        }
    }

    /// The arguments of `apt install`, separated by spaces.
    pub fn debian_package(self) -> &'static str {
        match self {
            Self::Poppler => "poppler-utils",
            Self::LibreOffice => "libreoffice-writer-nogui libreoffice-calc-nogui libreoffice-impress-nogui",
            Self::Ffmpeg => "ffmpeg",
            Self::Libheif => "libheif-examples",
            Self::Librsvg => "librsvg2-bin",
            Self::Tesseract => "tesseract-ocr",
        }
    }

    pub fn purpose(self) -> &'static str {
        match self {
            Self::Poppler => "search in PDF files, and thumbnails of PDF and Office files",
            Self::LibreOffice => "previews of Office files, and search in older Office formats",
            Self::Ffmpeg => "thumbnails of videos",
            Self::Libheif => "previews of HEIC and AVIF photos",
            Self::Librsvg => "thumbnails of SVG drawings",
            Self::Tesseract => "search in scans and photos of text",
        }
    }
}

/// An executable of a [`Program`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Tool {
    PdfToText,
    PdfToPpm,
    PdfImages,
    Soffice,
    Ffmpeg,
    HeifConvert,
    RsvgConvert,
    Tesseract,
}

impl Tool {
    const ALL: [Self; 8] = [
        Self::PdfToText,
        Self::PdfToPpm,
        Self::PdfImages,
        Self::Soffice,
        Self::Ffmpeg,
        Self::HeifConvert,
        Self::RsvgConvert,
        Self::Tesseract,
    ];

    pub fn program(self) -> Program {
        match self {
            Self::PdfToText | Self::PdfToPpm | Self::PdfImages => Program::Poppler,
            Self::Soffice => Program::LibreOffice,
            Self::Ffmpeg => Program::Ffmpeg,
            Self::HeifConvert => Program::Libheif,
            Self::RsvgConvert => Program::Librsvg,
            Self::Tesseract => Program::Tesseract,
        }
    }

    fn file_names(self) -> &'static [&'static str] {
        match self {
            Self::PdfToText => &["pdftotext"],
            Self::PdfToPpm => &["pdftoppm"],
            Self::PdfImages => &["pdfimages"],
            Self::Soffice => &["soffice", "libreoffice"],
            Self::Ffmpeg => &["ffmpeg"],
            Self::HeifConvert => &["heif-dec", "heif-convert"],
            Self::RsvgConvert => &["rsvg-convert"],
            Self::Tesseract => &["tesseract"],
        }
    }

    fn find_in(self, directory: &Path) -> Option<PathBuf> {
        self.file_names().iter().find_map(|name| {
            let mut path = directory.join(name).canonicalize().ok()?;
            if self == Self::Soffice {
                // The launcher is a script that starts other processes, which the sandbox forbids.
                path.set_file_name("soffice.bin");
            }
            let metadata = path.metadata().ok()?;
            (metadata.is_file() && metadata.permissions().mode() & 0o111 != 0 && path.to_str().is_some())
                .then_some(path)
        })
    }
}

/// The installed executables.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Tools(BTreeMap<Tool, PathBuf>);

impl Tools {
    pub fn find() -> Self {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let directories: Vec<PathBuf> = std::env::split_paths(&path)
            .filter(|directory| directory.is_absolute())
            .chain(DEFAULT_PATH.map(PathBuf::from))
            .collect();
        let find =
            |tool: Tool| Some((tool, directories.iter().find_map(|directory| tool.find_in(directory))?));
        Self(Tool::ALL.into_iter().filter_map(find).collect())
    }

    pub fn path(&self, tool: Tool) -> Option<&Path> {
        self.0.get(&tool).map(PathBuf::as_path)
    }

    pub fn has(&self, program: Program) -> bool {
        Tool::ALL.iter().all(|tool| tool.program() != program || self.0.contains_key(tool))
    }

    /// The executables with their libraries and data. A whole prefix is never listed, because it may hold `etc` and `var`.
    pub fn installations(&self) -> Vec<PathBuf> {
        let mut paths = Vec::new();
        for (tool, path) in &self.0 {
            paths.push(path.clone());
            let Some(prefix) = path.ancestors().nth(2) else { continue };
            let parts: &[&str] = if *tool == Tool::Soffice {
                &["program", "share", "presets"]
            } else {
                &["lib", "lib64", "share/poppler", "share/tessdata", "share/fonts", "etc/fonts"]
            };
            paths.extend(parts.iter().map(|part| prefix.join(part)));
        }
        paths.sort();
        paths.dedup();
        paths
    }
}
