//! Reads a TOML file key by key, and collects every error and warning with its line.
//!
//! A key is known because the code asks for it. [`File::finish`] reports all other keys as unknown.

use super::ConfigError;
use holdfast_core::text::in_one_line;
use std::path::{Path, PathBuf};
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

/// Files that a data directory has once its host was set up.
const IDENTITY_FILES: [&str; 2] = ["identity.toml", "cluster.toml"];

/// The keys of one table, and which of them were asked for.
#[derive(Default)]
struct Table<'a> {
    entries: DeTable<'a>,
    known: Vec<&'static str>,
    /// Where the header of a `[[table]]` is.
    header: Option<usize>,
}

struct Finding {
    line: Option<usize>,
    text: String,
    is_error: bool,
}

/// A configuration that can be used, and what is questionable in it.
#[derive(Debug)]
pub struct Checked<T> {
    pub config: T,
    pub warnings: Vec<String>,
}

impl<T> Checked<T> {
    /// Logs the warnings and returns the configuration.
    pub fn logged(self) -> T {
        self.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        self.config
    }
}

/// A configuration file that is being read.
pub struct File<'a> {
    name: &'a str,
    text: &'a str,
    table: Table<'a>,
    /// The `[[tables]]` that were read, with their names.
    nested: Vec<(&'static str, Table<'a>)>,
    findings: Vec<Finding>,
    /// Lines with a syntax error. Nothing else is reported about them.
    broken: Vec<usize>,
    /// Whether the data directory belongs to a host that was set up already.
    existing: bool,
}

/// Whether a host was set up in `data`.
pub fn is_set_up(data: &Path) -> bool {
    IDENTITY_FILES.iter().any(|name| data.join(name).exists())
}

/// The candidate that `key` most likely misspells.
pub fn similar<'k>(key: &str, candidates: &[&'k str]) -> Option<&'k str> {
    let key = key.to_ascii_lowercase().replace('-', "_");
    let distances = candidates.iter().map(|known| (strsim::damerau_levenshtein(&key, known), *known));
    distances.filter(|(distance, known)| *distance <= (known.len() / 3).max(1)).min().map(|(_, known)| known)
}

impl<'a> File<'a> {
    pub fn new(name: &'a str, text: &'a str) -> Self {
        let (entries, errors) = DeTable::parse_recoverable(text);
        let table = Table { entries: entries.into_inner(), ..Table::default() };
        let (nested, findings, broken) = Default::default();
        let mut file = Self { name, text, table, nested, findings, broken, existing: false };
        for error in errors {
            let at = error.span().map_or(0, |span| span.start);
            file.report(Some(at), true, &format!("invalid TOML: {}", error.message()));
            file.broken.push(file.line(at));
        }
        file.existing = file.peek("data").is_some_and(|data| is_set_up(Path::new(data)));
        file
    }

    /// The keys that the file has, known or not.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.table.entries.keys().map(|key| &**key.get_ref())
    }

    pub fn has(&self, key: &str) -> bool {
        self.table.entries.contains_key(key)
    }

    fn peek(&self, key: &str) -> Option<&str> {
        self.table.entries.get(key)?.get_ref().as_str()
    }

    fn line(&self, at: usize) -> usize {
        self.text.bytes().take(at).filter(|byte| *byte == b'\n').count() + 1
    }

    /// Where `key` is, or else the table that lacks it.
    fn position(&self, key: &str) -> Option<usize> {
        self.table.entries.get_key_value(key).map(|(key, _)| key.span().start).or(self.table.header)
    }

    fn report(&mut self, at: Option<usize>, is_error: bool, text: &str) {
        let line = at.map(|at| self.line(at));
        if line.is_none_or(|line| !self.broken.contains(&line)) {
            self.findings.push(Finding { line, text: in_one_line(text), is_error });
        }
    }

    /// Reports an error at the line of `key`.
    pub fn error(&mut self, key: &str, text: &str) {
        self.report(self.position(key), true, text);
    }

    /// Reports a warning at the line of `key`.
    pub fn warn(&mut self, key: &str, text: &str) {
        self.report(self.position(key), false, text);
    }

    /// Reports a value that earlier versions accepted: an error for a new host, and a warning for an existing one,
    /// which must still start after an upgrade.
    pub fn error_if_new(&mut self, key: &str, text: &str) {
        self.report(self.position(key), !self.existing, text);
    }

    /// Reports each of `keys` that is missing, unless a misspelling or a syntax error explains that.
    pub fn require(&mut self, keys: &[&str]) {
        for key in keys {
            let misspelled = self.keys().any(|present| similar(present, &[key]).is_some());
            if !misspelled && self.broken.is_empty() {
                self.error(key, &format!("the key `{key}` is missing"));
            }
        }
    }

    fn value(&mut self, key: &'static str) -> Option<Spanned<DeValue<'a>>> {
        self.table.known.push(key);
        self.table.entries.get(key).cloned()
    }

    fn typed<T>(
        &mut self,
        key: &'static str,
        expected: &str,
        convert: impl FnOnce(&DeValue<'a>) -> Option<T>,
    ) -> Option<T> {
        let value = self.value(key)?;
        let converted = convert(value.get_ref());
        if converted.is_none() {
            self.error(key, &format!("`{key}` must be {expected}; found {}", value.get_ref().type_str()));
        }
        converted
    }

    /// A string. Like the other readers, it returns `None` if the key is absent or its value was reported as wrong.
    pub fn string(&mut self, key: &'static str) -> Option<String> {
        self.typed(key, "a string in quotes", |value| value.as_str().map(str::to_owned))
    }

    pub fn boolean(&mut self, key: &'static str) -> Option<bool> {
        self.typed(key, "true or false, without quotes", DeValue::as_bool)
    }

    pub fn number(&mut self, key: &'static str) -> Option<u32> {
        self.typed(key, "a whole number from 0 to 4294967295, without quotes", |value| {
            let number = value.as_integer()?;
            u32::from_str_radix(number.as_str(), number.radix()).ok()
        })
    }

    /// A string, converted by `parse`.
    pub fn parsed<T>(
        &mut self,
        key: &'static str,
        parse: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<T> {
        parse(&self.string(key)?).map_err(|error| self.error(key, &format!("{error} (in `{key}`)"))).ok()
    }

    /// A size, converted by `parse`. A number of bytes needs no quotes.
    pub fn size(
        &mut self,
        key: &'static str,
        parse: impl FnOnce(&str) -> Result<u64, String>,
    ) -> Option<u64> {
        let text = self.typed(key, "a size, such as \"512MiB\"", |value| {
            let number = value.as_integer().filter(|number| number.radix() == 10);
            value.as_str().or(number.map(|number| number.as_str())).map(str::to_owned)
        })?;
        parse(&text).map_err(|error| self.error(key, &format!("{error} (in `{key}`)"))).ok()
    }

    /// A list of strings, each converted by `parse`. Wrong items are reported and left out.
    pub fn list<T>(
        &mut self,
        key: &'static str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<Vec<T>> {
        let items =
            self.typed(key, "a list of strings, such as [\"a\", \"b\"]", |value| value.as_array().cloned())?;
        let mut parsed = Vec::new();
        for item in &items {
            let wrong_type = || format!("expected a string in quotes; found {}", item.get_ref().type_str());
            match item.get_ref().as_str().ok_or_else(wrong_type).and_then(&parse) {
                Ok(value) => parsed.push(value),
                Err(error) => self.report(Some(item.span().start), true, &format!("{error} (in `{key}`)")),
            }
        }
        Some(parsed)
    }

    pub fn path(&mut self, key: &'static str) -> Option<PathBuf> {
        let path = self.string(key)?;
        if path.is_empty() {
            self.error_if_new(key, &format!("`{key}` is empty: write a path"));
        } else if (path.starts_with(['~', '$'])) && (self.existing || !Path::new(&path).exists()) {
            let text =
                format!("`{key}` is {path:?}, but ~ and variables are not expanded: write the full path");
            self.error_if_new(key, &text);
        }
        Some(path.into())
    }

    /// Calls `read` for each `[[key]]` table. Meanwhile, all readers take their keys from that table.
    pub fn tables(&mut self, key: &'static str, mut read: impl FnMut(&mut Self)) {
        let expected = format!("written as [[{key}]] tables");
        let tables = self.typed(key, &expected, |value| {
            let table = |item: &Spanned<DeValue<'a>>| {
                let entries = item.get_ref().as_table()?.clone();
                Some(Table { entries, known: Vec::new(), header: Some(item.span().start) })
            };
            value.as_array()?.iter().map(table).collect::<Option<Vec<_>>>()
        });
        for table in tables.unwrap_or_default() {
            let outer = std::mem::replace(&mut self.table, table);
            read(self);
            let inner = std::mem::replace(&mut self.table, outer);
            self.nested.push((key, inner));
        }
    }

    /// Reports `key`, if the file has it, as an error with its own explanation instead of as unknown.
    pub fn reject(&mut self, key: &'static str, text: &str) {
        if !self.table.known.contains(&key) && self.has(key) {
            self.error(key, text);
            self.table.entries.remove(key);
        }
    }

    fn unknown_keys(&self) -> Vec<(usize, String)> {
        let nested = self.nested.iter().map(|(name, table)| (Some(name), table));
        let mut unknown = Vec::new();
        for (name, table) in nested.chain([(None, &self.table)]) {
            for key in table.entries.keys().filter(|key| !table.known.contains(&&**key.get_ref())) {
                let (at, key) = (key.span().start, &**key.get_ref());
                let text = match (name, similar(key, &table.known)) {
                    (Some(name), _) if self.table.known.contains(&key) => {
                        format!("`{key}` is not a key of [[{name}]]: move it above the first [[{name}]]")
                    }
                    (_, Some(meant)) => format!("unknown key `{key}`: did you mean `{meant}`?"),
                    (Some(name), None) => format!("unknown key `{key}` in [[{name}]]"),
                    (None, None) => format!("unknown key `{key}`: see docs/reference/configuration.md"),
                };
                unknown.push((at, text));
            }
        }
        unknown
    }

    /// # Errors
    /// With all errors and warnings in the order of their lines, if there is an error.
    pub fn finish<T>(mut self, config: T) -> Result<Checked<T>, ConfigError> {
        for (at, text) in self.unknown_keys() {
            self.report(Some(at), true, &text);
        }
        self.findings.sort_by_key(|finding| finding.line.unwrap_or(usize::MAX));
        let failed = self.findings.iter().any(|finding| finding.is_error);
        let lines = self.findings.iter().map(|Finding { line, text, is_error }| {
            let line = line.map(|line| format!(":{line}")).unwrap_or_default();
            format!("{}{line}: {}{text}", self.name, if *is_error { "" } else { "warning: " })
        });
        let lines = lines.collect();
        if failed { Err(ConfigError(lines)) } else { Ok(Checked { config, warnings: lines }) }
    }
}
