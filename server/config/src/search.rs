//! The settings of a gateway's search index, previews and file converter.

use super::{
    ConfigError,
    environment::Variables,
    file::{Checked, File},
    read_text,
    resources::{cache_dir_size, size_between},
};
use holdfast_core::size::{self, GIB, MIB};
use holdfast_gateway_identity::vault::{is_unprotected, parse_address};
use holdfast_gateway_index::OpenSearchSettings;
use std::path::{Path, PathBuf};

/// The directory in the data directory for everything that a gateway can build again.
const CACHE_DIR: &str = "cache";

const PREVIEW_CACHE_DEFAULT: u64 = GIB;

/// LibreOffice needs most of this for a large presentation.
const CONVERTER_MEMORY_DEFAULT: u64 = 2 * GIB;

/// A smaller limit cannot hold a decoded photo.
const CONVERTER_MEMORY_MIN: u64 = 256 * MIB;
const CONVERTER_MEMORY_MAX: u64 = 256 * GIB;

/// OpenSearch allows 255 bytes. The rest is left for suffixes.
const INDEX_NAME_BYTES_MAX: usize = 200;

const OPENSEARCH_KEYS: [&str; 6] = [
    "search_url",
    "search_index",
    "search_username",
    "search_password",
    "search_password_file",
    "search_ca_file",
];

/// The other keys of this module. Only gateways use them.
pub(super) const GATEWAY_KEYS: [&str; 7] = [
    "search_engine",
    "search_dir",
    "search_ocr",
    "search_ocr_languages",
    "preview_dir",
    "preview_cache_size",
    "converter_memory",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchEngine {
    Off,
    Tantivy,
    OpenSearch(OpenSearchSettings),
}

/// The server deletes files in the three directories, so each is a subdirectory of the configured one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchConfig {
    pub engine: SearchEngine,
    /// Holds the tantivy index.
    pub index_dir: PathBuf,
    pub ocr: bool,
    /// In tesseract's form, such as `eng+deu`.
    pub ocr_languages: Option<String>,
    pub preview_dir: PathBuf,
    pub preview_cache_bytes: u64,
    /// Holds the files that are being converted.
    pub scratch_dir: PathBuf,
    /// The limit of one converter process.
    pub converter_memory_bytes: u64,
    /// The limit of all of them together.
    pub converter_shared_memory_bytes: u64,
}

/// The flags of `holdfast dev`. They are checked as the keys of the same names.
#[derive(Clone, Default, clap::Args)]
pub struct SearchArgs {
    /// Search engine: tantivy, opensearch or off [default: tantivy]
    #[arg(long, value_name = "ENGINE", env = "HOLDFAST_SEARCH_ENGINE")]
    search_engine: Option<String>,
    /// Directory for the tantivy index [default: cache in the data directory]
    #[arg(long, value_name = "DIR", env = "HOLDFAST_SEARCH_DIR")]
    search_dir: Option<String>,
    /// Address of OpenSearch
    #[arg(long, value_name = "URL", env = "HOLDFAST_SEARCH_URL", hide_env_values = true)]
    search_url: Option<String>,
    /// Name of the index in OpenSearch [default: holdfast]
    #[arg(long, value_name = "NAME", env = "HOLDFAST_SEARCH_INDEX")]
    search_index: Option<String>,
    /// User name at OpenSearch
    #[arg(long, value_name = "NAME", env = "HOLDFAST_SEARCH_USERNAME")]
    search_username: Option<String>,
    /// Password at OpenSearch; prefer the variable or --search-password-file
    #[arg(long, value_name = "S", env = "HOLDFAST_SEARCH_PASSWORD", hide_env_values = true)]
    search_password: Option<String>,
    /// File with the password at OpenSearch
    #[arg(long, value_name = "FILE", env = "HOLDFAST_SEARCH_PASSWORD_FILE")]
    search_password_file: Option<String>,
    /// PEM file with the certificate authority of OpenSearch, if it is a private one
    #[arg(long, value_name = "FILE", env = "HOLDFAST_SEARCH_CA_FILE")]
    search_ca_file: Option<String>,
    /// Read the text in scans and photos, if tesseract is installed [default: true]
    #[arg(long, value_name = "BOOL", env = "HOLDFAST_SEARCH_OCR")]
    search_ocr: Option<String>,
    /// Tesseract's languages, separated by commas, such as eng,deu
    #[arg(long, value_name = "LANGUAGES", env = "HOLDFAST_SEARCH_OCR_LANGUAGES")]
    search_ocr_languages: Option<String>,
    /// Directory for cached previews and files that are being converted [default: cache in the data directory]
    #[arg(long, value_name = "DIR", env = "HOLDFAST_PREVIEW_DIR")]
    preview_dir: Option<String>,
    /// Space for cached thumbnails and previews; 0 turns the cache off [default: 1GiB]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_PREVIEW_CACHE_SIZE")]
    preview_cache_size: Option<String>,
    /// Memory limit of each process that extracts text or renders a preview [default: a third of the memory, at most 2GiB]
    #[arg(long, value_name = "SIZE", env = "HOLDFAST_CONVERTER_MEMORY")]
    converter_memory: Option<String>,
}

impl std::fmt::Debug for SearchArgs {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("SearchArgs").finish_non_exhaustive()
    }
}

impl SearchArgs {
    /// Errors and warnings begin with the flag that they concern.
    pub(super) fn check(self, data: &Path) -> Result<Checked<SearchConfig>, ConfigError> {
        let given = [
            ("search_engine", self.search_engine),
            ("search_dir", self.search_dir),
            ("search_url", self.search_url),
            ("search_index", self.search_index),
            ("search_username", self.search_username),
            ("search_password", self.search_password),
            ("search_password_file", self.search_password_file),
            ("search_ca_file", self.search_ca_file),
            ("search_ocr", self.search_ocr),
            ("search_ocr_languages", self.search_ocr_languages),
            ("preview_dir", self.preview_dir),
            ("preview_cache_size", self.preview_cache_size),
            ("converter_memory", self.converter_memory),
        ];
        let variables: Variables = given
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value.filter(|value| !value.is_empty())?)))
            .collect();
        let mut file = File::with_variables("the command line", "", Some(variables));
        let config = file.search(data);
        let with_flags = |lines: Vec<String>| Vec::from_iter(lines.into_iter().map(with_flag));
        let checked = file.finish(config).map_err(|error| ConfigError(with_flags(error.0)))?;
        Ok(Checked { config: checked.config, warnings: with_flags(checked.warnings) })
    }
}

/// Replaces the variable at the start of a finding with its flag.
fn with_flag(line: String) -> String {
    match line.strip_prefix("HOLDFAST_").and_then(|rest| rest.split_once(": ")) {
        Some((name, text)) => format!("--{}: {text}", name.to_ascii_lowercase().replace('_', "-")),
        None => line,
    }
}

/// A size of 0 turns the cache off.
fn preview_cache_size(text: &str) -> Result<u64, String> {
    if size::parse(text, 1) == Ok(0) { Ok(0) } else { cache_dir_size(text) }
}

fn index_name(text: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_allowed = |c: char| is_plain(c) || c == '-' || c == '_';
    if text.starts_with(is_plain) && text.chars().all(is_allowed) && text.len() <= INDEX_NAME_BYTES_MAX {
        return Ok(text.to_owned());
    }
    Err(format!(
        "an index name must have 1 to {INDEX_NAME_BYTES_MAX} lower-case letters, digits, hyphens and underscores, \
         and begin with a letter or a digit"
    ))
}

/// One of tesseract's languages, or several that are joined by `+`.
fn ocr_language(text: &str) -> Result<String, String> {
    let is_name = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    match text.split('+').all(is_name) {
        true => Ok(text.to_owned()),
        false => Err(format!("{text:?} is not a language of tesseract, such as \"eng\" or \"chi_sim\"")),
    }
}

impl File<'_> {
    /// Reads the settings and the files that they name. It does not contact OpenSearch.
    pub fn search(&mut self, data: &Path) -> SearchConfig {
        for (table, example) in [("search", "search_engine"), ("previews", "preview_cache_size")] {
            self.reject(table, &format!("`{table}` is not a key or a table: write keys such as `{example}`"));
        }
        let engine = self.search_engine();
        if engine != SearchEngine::Tantivy && self.has("search_dir") {
            self.warn("search_dir", "`search_dir` has no effect unless `search_engine` is \"tantivy\"");
        }
        let ocr = self.boolean("search_ocr").unwrap_or(true);
        let languages = self.list("search_ocr_languages", ocr_language).filter(|names| !names.is_empty());
        if !ocr && languages.is_some() {
            self.warn(
                "search_ocr_languages",
                "`search_ocr_languages` has no effect while `search_ocr` is false",
            );
        }
        let [search_dir, preview_dir] =
            ["search_dir", "preview_dir"].map(|key| self.path(key).unwrap_or_else(|| data.join(CACHE_DIR)));
        let memory = |text: &str| size_between(text, CONVERTER_MEMORY_MIN, CONVERTER_MEMORY_MAX);
        // The server's own budgets and its base take over half of a small host's memory.
        let shared_memory = (crate::memory::limit() / 3).max(CONVERTER_MEMORY_MIN);
        let converter_memory_bytes =
            self.size("converter_memory", memory).unwrap_or(CONVERTER_MEMORY_DEFAULT.min(shared_memory));
        SearchConfig {
            engine,
            index_dir: search_dir.join("search-index"),
            ocr,
            ocr_languages: languages.map(|names| names.join("+")),
            preview_dir: preview_dir.join("preview-cache"),
            preview_cache_bytes: self
                .size("preview_cache_size", preview_cache_size)
                .unwrap_or(PREVIEW_CACHE_DEFAULT),
            scratch_dir: preview_dir.join("converter-scratch"),
            converter_memory_bytes,
            converter_shared_memory_bytes: shared_memory.max(converter_memory_bytes),
        }
    }

    fn search_engine(&mut self) -> SearchEngine {
        let name = self.string("search_engine");
        match name.as_deref().unwrap_or("tantivy") {
            "tantivy" => {
                for key in OPENSEARCH_KEYS {
                    self.reject(key, &format!("`{key}` needs `search_engine` to be \"opensearch\""));
                }
                SearchEngine::Tantivy
            }
            "opensearch" => {
                if !self.has("search_url") {
                    let text = "OpenSearch needs `search_url`, such as \"https://search.internal:9200\"";
                    self.error("search_engine", text);
                }
                self.opensearch().map_or(SearchEngine::Off, SearchEngine::OpenSearch)
            }
            other => {
                if other != "off" {
                    let text = format!(
                        "{other:?} is not a search engine: use \"tantivy\", \"opensearch\" or \"off\""
                    );
                    self.error("search_engine", &text);
                }
                // The keys for OpenSearch may stay in the file while the index is turned off.
                self.opensearch();
                SearchEngine::Off
            }
        }
    }

    fn opensearch(&mut self) -> Option<OpenSearchSettings> {
        let url = self.parsed("search_url", parse_address);
        if url.as_deref().is_some_and(is_unprotected) {
            self.warn(
                "search_url",
                "the text of users' files would cross the network unencrypted: use https://",
            );
        }
        let index = self.parsed("search_index", index_name).unwrap_or_else(|| "holdfast".to_owned());
        let password_key = ["search_password", "search_password_file"].into_iter().find(|key| self.has(key));
        match (self.has("search_username"), password_key) {
            (true, None) => self.error("search_username", "`search_username` needs `search_password_file`"),
            (false, Some(key)) => self.error(key, &format!("`{key}` needs `search_username`")),
            (true, Some(_)) | (false, None) => {}
        }
        let username = self.parsed("search_username", |name| match name.is_empty() || name.contains(':') {
            true => Err("the user name must not be empty or contain a colon".to_owned()),
            false => Ok(name.to_owned()),
        });
        let password = self.secret("search_password", "search_password_file");
        if let Some((key, password)) = password_key.zip(password.as_ref())
            && (password.is_empty() || password.contains(char::is_control))
        {
            self.error(key, &format!("the password must be one line of text (in `{key}`)"));
        }
        let ca_pem = self.parsed("search_ca_file", |path| {
            let text = read_text(Path::new(path)).map_err(|error| format!("cannot read {path}: {error}"))?;
            match text.contains("-----BEGIN CERTIFICATE-----") {
                true => Ok(text),
                false => Err(format!("{path} has no PEM certificate")),
            }
        });
        if ca_pem.is_some() && url.as_deref().is_some_and(|url| url.starts_with("http://")) {
            self.error("search_ca_file", "`search_ca_file` needs a `search_url` that begins with https://");
        }
        Some(OpenSearchSettings { url: url?, index, username, password, ca_pem })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPENSEARCH: &str = "search_engine = 'opensearch'\nsearch_url = 'https://search.example:9200/'\n";

    /// `SECRET`, `EMPTY` and `CERTIFICATE` in the text stand for files.
    fn read(text: &str) -> Result<(SearchConfig, String), String> {
        let dir = tempfile::tempdir().unwrap();
        let mut text = text.to_owned();
        let files =
            [("SECRET", "not-for-logs\n"), ("EMPTY", ""), ("CERTIFICATE", "-----BEGIN CERTIFICATE-----")];
        for (name, content) in files {
            let path = dir.path().join(content.len().to_string());
            std::fs::write(&path, content).unwrap();
            text = text.replace(name, &path.display().to_string());
        }
        let mut file = File::new("f", &text);
        let config = file.search(Path::new("/data"));
        let checked = file.finish(config).map_err(|error| error.to_string())?;
        Ok((checked.config, checked.warnings.join("\n")))
    }

    fn directories(config: &SearchConfig) -> [String; 3] {
        [&config.index_dir, &config.preview_dir, &config.scratch_dir].map(|dir| dir.display().to_string())
    }

    #[test]
    fn the_defaults_need_no_setup() {
        let (config, warnings) = read("").unwrap();
        assert_eq!(
            directories(&config),
            ["/data/cache/search-index", "/data/cache/preview-cache", "/data/cache/converter-scratch"]
        );
        assert_eq!(
            (config.engine, config.ocr, config.preview_cache_bytes),
            (SearchEngine::Tantivy, true, GIB)
        );
        assert_eq!(warnings, "");
    }

    #[test]
    fn the_server_uses_only_subdirectories_of_a_configured_directory() {
        let (config, _) = read("search_dir = '/ssd'\npreview_dir = '/ssd'").unwrap();
        assert_eq!(
            directories(&config),
            ["/ssd/search-index", "/ssd/preview-cache", "/ssd/converter-scratch"]
        );
    }

    #[test]
    fn the_password_is_read_from_its_file_and_never_printed() {
        let (config, _) =
            read(&format!("{OPENSEARCH}search_username = 'u'\nsearch_password_file = 'SECRET'")).unwrap();
        assert!(!format!("{config:?}").contains("not-for-logs"));
        let expected = OpenSearchSettings {
            url: "https://search.example:9200".to_owned(),
            index: "holdfast".to_owned(),
            username: Some("u".to_owned()),
            password: Some("not-for-logs".to_owned()),
            ca_pem: None,
        };
        assert_eq!(config.engine, SearchEngine::OpenSearch(expected));
        assert_eq!(read(&OPENSEARCH.replace("'opensearch'", "'off'")).unwrap().0.engine, SearchEngine::Off);
    }

    #[test]
    fn questionable_settings_get_a_warning() {
        for (text, expected) in [
            (OPENSEARCH.replace("https", "http"), "unencrypted"),
            (format!("{OPENSEARCH}search_dir = '/ssd'"), "`search_dir` has no effect"),
            ("search_ocr = false\nsearch_ocr_languages = ['eng']".to_owned(), "while `search_ocr` is false"),
        ] {
            let (_, warnings) = read(&text).unwrap();
            assert!(warnings.contains(expected), "{text}: {warnings}");
        }
    }

    #[test]
    fn errors_name_the_key_and_no_secret() {
        let with = |lines: &str| format!("{OPENSEARCH}{lines}");
        for (text, expected) in [
            ("search_engine = 'solr'".to_owned(), "is not a search engine"),
            ("search_engine = 'opensearch'".to_owned(), "needs `search_url`"),
            ("search_url = 'https://search.example'".to_owned(), "needs `search_engine`"),
            ("[search]\nengine = 'off'".to_owned(), "write keys such as `search_engine`"),
            ("search_ocr_languages = ['../eng']".to_owned(), "not a language of tesseract"),
            ("preview_cache_size = 5".to_owned(), "too small"),
            ("converter_memory = '1MiB'".to_owned(), "at least 256MiB"),
            (OPENSEARCH.replace("//", "//u:not-for-logs@"), "without a user"),
            (with("search_index = '_all'"), "an index name must"),
            (with("search_index = 'a*'"), "an index name must"),
            (with("search_username = 'u'"), "needs `search_password_file`"),
            (with("search_password_file = 'SECRET'"), "needs `search_username`"),
            (
                with("search_username = 'u'\nsearch_password = 'not-for-logs'"),
                "keep secrets out of this file",
            ),
            (with("search_username = 'u'\nsearch_password_file = 'EMPTY'"), "one line of text"),
            (with("search_ca_file = 'SECRET'"), "no PEM certificate"),
            (with("search_ca_file = 'CERTIFICATE'").replace("https", "http"), "begins with https://"),
        ] {
            let error = read(&text).expect_err("an error");
            assert!(error.contains(expected) && !error.contains("not-for-logs"), "{text}: {error}");
        }
    }

    #[test]
    fn flags_are_checked_as_keys() {
        let given = |text: &str| Some(text.to_owned());
        let flags = SearchArgs {
            search_ocr_languages: given("eng, deu"),
            search_dir: given(""),
            ..SearchArgs::default()
        };
        let config = flags.check(Path::new("/data")).unwrap().config;
        assert_eq!(config.ocr_languages.as_deref(), Some("eng+deu"));
        assert!(config.index_dir.starts_with("/data"));
        let flags = SearchArgs { search_ocr: given("maybe"), ..SearchArgs::default() };
        let error = flags.check(Path::new("/data")).expect_err("an error").to_string();
        assert!(error.contains("--search-ocr: \"maybe\" is not true or false"), "{error}");
    }
}
