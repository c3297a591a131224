//! The file formats that can be converted, by extension.

/// Well-known text files that have no extension.
const TEXT_NAMES: [&str; 10] = [
    "readme",
    "license",
    "licence",
    "copying",
    "notice",
    "authors",
    "changelog",
    "todo",
    "makefile",
    "dockerfile",
];

/// A family of file formats that are read in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum Format {
    /// Plain text in any usual encoding, including Markdown, CSV and source code.
    Text,
    Html,
    Mail,
    Outlook,
    /// Zipped XML: OOXML, OpenDocument and EPUB.
    Office,
    /// Documents that only LibreOffice reads.
    LegacyOffice,
    /// Binary PowerPoint files, whose text needs no program.
    Slides,
    Pdf,
    /// Pictures with a built-in decoder.
    Image,
    /// HEIF and AVIF.
    Heif,
    Svg,
    Video,
}

impl Format {
    pub const ALL: [Self; 12] = [
        Self::Text,
        Self::Html,
        Self::Mail,
        Self::Outlook,
        Self::Office,
        Self::LegacyOffice,
        Self::Slides,
        Self::Pdf,
        Self::Image,
        Self::Heif,
        Self::Svg,
        Self::Video,
    ];

    /// The format that a file's extension or well-known name stands for, in any case.
    pub fn of(file_name: &str) -> Option<Self> {
        if TEXT_NAMES.iter().any(|known| known.eq_ignore_ascii_case(file_name)) {
            return Some(Self::Text);
        }
        let (_, extension) = file_name.rsplit_once('.')?;
        Self::ALL
            .into_iter()
            .find(|format| format.extensions().iter().any(|known| known.eq_ignore_ascii_case(extension)))
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Html => "html",
            Self::Mail => "mail",
            Self::Outlook => "outlook",
            Self::Office => "office",
            Self::LegacyOffice => "legacy-office",
            Self::Slides => "slides",
            Self::Pdf => "pdf",
            Self::Image => "image",
            Self::Heif => "heif",
            Self::Svg => "svg",
            Self::Video => "video",
        }
    }

    /// The extensions, in lower case and without the dot. Each belongs to one format.
    pub fn extensions(self) -> &'static [&'static str] {
        match self {
            Self::Text => &[
                "txt", "text", "md", "markdown", "rst", "adoc", "org", "tex", "bib", "csv", "tsv", "log",
                "json", "jsonl", "xml", "yaml", "yml", "toml", "ini", "cfg", "conf", "srt", "vtt", "ics",
                "vcf", "sql", "sh", "bat", "ps1", "py", "rb", "pl", "php", "js", "mjs", "jsx", "ts", "tsx",
                "css", "scss", "c", "h", "cc", "cpp", "hpp", "cs", "go", "rs", "java", "kt", "swift", "lua",
                "r", "diff", "patch", "ipynb",
            ],
            Self::Html => &["html", "htm", "xhtml"],
            Self::Mail => &["eml", "mbox", "mht", "mhtml"],
            Self::Outlook => &["msg"],
            Self::Office => &[
                "docx", "docm", "dotx", "dotm", "xlsx", "xlsm", "xltx", "xltm", "pptx", "pptm", "ppsx",
                "ppsm", "potx", "potm", "odt", "ott", "ods", "ots", "odp", "otp", "odg", "otg", "epub",
            ],
            Self::LegacyOffice => &[
                "doc", "dot", "rtf", "wpd", "wps", "xls", "xlt", "xlsb", "vsd", "vsdx", "fodt", "fods",
                "fodp",
            ],
            Self::Slides => &["ppt", "pps"],
            Self::Pdf => &["pdf"],
            Self::Image => &["jpg", "jpeg", "jfif", "png", "gif", "webp", "bmp", "tif", "tiff"],
            Self::Heif => &["heic", "heif", "hif", "avif"],
            Self::Svg => &["svg"],
            Self::Video => &[
                "mp4", "m4v", "mov", "3gp", "mkv", "webm", "avi", "wmv", "flv", "mpg", "mpeg", "m2ts", "mts",
                "ogv",
            ],
        }
    }
}
