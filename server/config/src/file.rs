//! Reads a TOML file key by key, and collects every error and warning with its line.
//!
//! A key is known because the code asks for it. [`File::finish`] reports all other keys as unknown. Environment variables
//! can override the top-level keys.

#[cfg(test)]
mod reference;

use super::{
    ConfigError,
    environment::{self, Variables},
};
use holdfast_core::text::in_one_line;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};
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
    known: Vec<String>,
    /// Where the header of a `[[table]]` is.
    header: Option<usize>,
    has_error: bool,
}

impl Table<'_> {
    fn knows(&self, key: &str) -> bool {
        self.known.iter().any(|known| known == key)
    }

    fn has_unknown_key(&self) -> bool {
        self.entries.keys().any(|key| !self.knows(key.get_ref()))
    }

    fn similar(&self, key: &str) -> Option<&str> {
        similar(key, &Vec::from_iter(self.known.iter().map(String::as_str)))
    }
}

/// The kind of a `[[table]]`, its name if it has one, and its position.
pub type InvalidTable = (&'static str, Option<String>, usize);

struct Finding {
    line: Option<usize>,
    /// The variable that it concerns, instead of a line.
    variable: Option<String>,
    text: String,
    is_error: bool,
}

/// A configuration that can be used, and what is questionable in it.
#[derive(Debug)]
pub struct Checked<T> {
    pub config: T,
    pub warnings: Vec<String>,
}

fn text_or_number(value: &DeValue<'_>) -> Option<String> {
    let number = value.as_integer().filter(|number| number.radix() == 10);
    value.as_str().or(number.map(|number| number.as_str())).map(str::to_owned)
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
    /// `None` if the environment is not read.
    variables: Option<Variables>,
    /// The page that lists the file's keys.
    pub manual: &'static str,
    /// The positions of the `[[tables]]` that are not read.
    pub skipped: Vec<usize>,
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
        Self::with_variables(name, text, None)
    }

    pub fn with_variables(name: &'a str, text: &'a str, variables: Option<Variables>) -> Self {
        let (entries, errors) = DeTable::parse_recoverable(text);
        let table = Table { entries: entries.into_inner(), ..Table::default() };
        let (nested, findings, broken) = Default::default();
        let manual = "docs/reference/configuration.md";
        let mut file = Self {
            name,
            text,
            table,
            nested,
            findings,
            broken,
            existing: false,
            variables,
            manual,
            skipped: Vec::new(),
        };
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
        let variables =
            self.variables.iter().filter(|_| self.table.header.is_none()).flat_map(Variables::keys);
        self.table.entries.keys().map(|key| &**key.get_ref()).chain(variables.map(String::as_str))
    }

    pub fn has(&self, key: &str) -> bool {
        self.table.entries.contains_key(key) || self.variable(key).is_some()
    }

    pub fn reads_environment(&self) -> bool {
        self.variables.is_some()
    }

    /// The value of the environment variable for a top-level key.
    pub fn variable(&self, key: &str) -> Option<&str> {
        self.variables.as_ref().filter(|_| self.table.header.is_none())?.get(key).map(String::as_str)
    }

    /// As [`Self::variable`], and makes the key known.
    pub fn take_variable(&mut self, key: &str) -> Option<String> {
        let text = self.variable(key)?.to_owned();
        self.table.known.push(key.to_owned());
        Some(text)
    }

    fn peek(&self, key: &str) -> Option<&str> {
        self.variable(key).or_else(|| self.table.entries.get(key)?.get_ref().as_str())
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
        self.table.has_error |= is_error;
        if line.is_none_or(|line| !self.broken.contains(&line)) {
            self.findings.push(Finding { line, variable: None, text: in_one_line(text), is_error });
        }
    }

    fn report_key(&mut self, key: &str, is_error: bool, text: &str) {
        match self.variable(key) {
            Some(_) => {
                let variable = Some(environment::name_of(key));
                self.findings.push(Finding { line: None, variable, text: in_one_line(text), is_error });
            }
            None => self.report(self.position(key), is_error, text),
        }
    }

    /// Reports an error at the line of `key`.
    pub fn error(&mut self, key: &str, text: &str) {
        self.report_key(key, true, text);
    }

    /// Reports a warning at the line of `key`.
    pub fn warn(&mut self, key: &str, text: &str) {
        self.report_key(key, false, text);
    }

    /// Reports a value that earlier versions accepted: an error for a new host, and a warning for an existing one,
    /// which must still start after an upgrade.
    pub fn error_if_new(&mut self, key: &str, text: &str) {
        self.report_key(key, !self.existing, text);
    }

    /// Reports each of `keys` that is missing, unless a misspelling or a syntax error explains that.
    pub fn require(&mut self, keys: &[&str]) {
        for key in keys {
            let misspelled = self.keys().any(|present| similar(present, &[key]).is_some());
            if !misspelled && self.broken.is_empty() {
                let fix = match self.reads_environment() && self.table.header.is_none() {
                    true => format!(": set {}", environment::name_of(key)),
                    false => String::new(),
                };
                self.error(key, &format!("the key `{key}` is missing{fix}"));
            }
        }
    }

    fn value(&mut self, key: &str) -> Option<Spanned<DeValue<'a>>> {
        self.table.known.push(key.to_owned());
        self.table.entries.get(key).cloned()
    }

    fn typed<T>(
        &mut self,
        key: &str,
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
    pub fn string(&mut self, key: &str) -> Option<String> {
        (self.take_variable(key))
            .or_else(|| self.typed(key, "a string in quotes", |value| value.as_str().map(str::to_owned)))
    }

    pub fn boolean(&mut self, key: &'static str) -> Option<bool> {
        if self.variable(key).is_some() {
            return self.parsed(key, holdfast_core::text::boolean);
        }
        self.typed(key, "true or false, without quotes", DeValue::as_bool)
    }

    pub fn number(&mut self, key: &'static str) -> Option<u32> {
        if self.variable(key).is_some() {
            return self
                .parsed(key, |text| text.parse().map_err(|_| format!("{text:?} is not a whole number")));
        }
        self.typed(key, "a whole number from 0 to 4294967295, without quotes", |value| {
            let number = value.as_integer()?;
            u32::from_str_radix(number.as_str(), number.radix()).ok()
        })
    }

    /// A string, converted by `parse`.
    pub fn parsed<T>(&mut self, key: &str, parse: impl FnOnce(&str) -> Result<T, String>) -> Option<T> {
        parse(&self.string(key)?).map_err(|error| self.error(key, &format!("{error} (in `{key}`)"))).ok()
    }

    /// A string, a boolean or a whole number as text, if `check` accepts it.
    pub fn scalar(&mut self, key: &str, check: impl FnOnce(&str) -> Result<(), String>) -> Option<String> {
        let text = self.typed(key, "a string, true, false or a whole number", |value| {
            text_or_number(value).or(value.as_bool().map(|flag| flag.to_string()))
        })?;
        check(&text).map_err(|error| self.error(key, &format!("{error} (in `{key}`)"))).ok().map(|()| text)
    }

    /// A size, converted by `parse`. A number of bytes needs no quotes.
    pub fn size<T>(&mut self, key: &'static str, parse: impl FnOnce(&str) -> Result<T, String>) -> Option<T> {
        if self.variable(key).is_some() {
            return self.parsed(key, parse);
        }
        let text = self.typed(key, "a size, such as \"512MiB\"", text_or_number)?;
        parse(&text).map_err(|error| self.error(key, &format!("{error} (in `{key}`)"))).ok()
    }

    /// A list of strings, each converted by `parse`. Wrong items are reported and left out.
    pub fn list<T>(
        &mut self,
        key: &'static str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<Vec<T>> {
        if let Some(text) = self.take_variable(key) {
            let item =
                |item| parse(item).map_err(|error| self.error(key, &format!("{error} (in `{key}`)"))).ok();
            return Some(environment::items(&text).filter_map(item).collect());
        }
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
                Some(Table { entries, header: Some(item.span().start), ..Table::default() })
            };
            value.as_array()?.iter().map(table).collect::<Option<Vec<_>>>()
        });
        for table in tables.unwrap_or_default() {
            if table.header.is_some_and(|at| self.skipped.contains(&at)) {
                continue;
            }
            let outer = std::mem::replace(&mut self.table, table);
            read(self);
            let inner = std::mem::replace(&mut self.table, outer);
            self.nested.push((key, inner));
        }
    }

    /// The `[[tables]]` with an error, and those with the same name. `None` after a syntax error, which can move keys to
    /// another table.
    pub fn invalid_tables(&self) -> Option<Vec<InvalidTable>> {
        let name_of = |table: &Table<'_>| {
            let name = table.entries.get("name").or(table.entries.get("access_key"))?;
            name.get_ref().as_str().map(str::to_owned)
        };
        let invalid = self.nested.iter().filter(|(_, table)| table.has_error || table.has_unknown_key());
        let invalid = BTreeSet::from_iter(invalid.map(|(kind, table)| (*kind, name_of(table))));
        let tables =
            self.nested.iter().filter_map(|(kind, table)| Some((*kind, name_of(table), table.header?)));
        let tables = tables.filter(|(kind, name, _)| invalid.contains(&(*kind, name.clone())));
        self.broken.is_empty().then(|| tables.collect())
    }

    /// Whether the top of the file has an unknown key or table.
    pub fn has_unknown_key(&self) -> bool {
        self.table.has_unknown_key()
    }

    /// Reports `key`, if the file has it, as an error with its own explanation instead of as unknown.
    pub fn reject(&mut self, key: &'static str, text: &str) {
        if !self.table.knows(key) && self.has(key) {
            self.error(key, text);
            self.table.entries.remove(key);
            self.variables.iter_mut().for_each(|variables| drop(variables.remove(key)));
        }
    }

    fn unknown_keys(&self) -> Vec<(usize, String)> {
        let nested = self.nested.iter().map(|(name, table)| (Some(name), table));
        let mut unknown = Vec::new();
        for (name, table) in nested.chain([(None, &self.table)]) {
            for key in table.entries.keys().filter(|key| !table.knows(key.get_ref())) {
                let (at, key) = (key.span().start, &**key.get_ref());
                let text = match (name, table.similar(key)) {
                    (Some(name), _) if self.table.knows(key) => {
                        format!("`{key}` is not a key of [[{name}]]: move it above the first [[{name}]]")
                    }
                    (_, Some(meant)) => format!("unknown key `{key}`: did you mean `{meant}`?"),
                    (Some(name), None) => format!("unknown key `{key}` in [[{name}]]"),
                    (None, None) => format!("unknown key `{key}`: see {}", self.manual),
                };
                unknown.push((at, text));
            }
        }
        unknown
    }

    /// A misspelled variable is an error. Others only get a warning, because the environment has many owners.
    fn report_unknown_variables(&mut self) {
        let keys = self.variables.iter().flat_map(Variables::keys);
        let unknown: Vec<String> = keys.filter(|key| !self.table.knows(key)).cloned().collect();
        for key in unknown {
            match self.table.similar(&key).map(environment::name_of) {
                Some(meant) => self.error(&key, &format!("unknown variable: did you mean {meant}?")),
                None => self.warn(&key, "this variable is not a setting of the server"),
            }
        }
    }

    /// # Errors
    /// With all errors and warnings in the order of their lines, if there is an error.
    pub fn finish<T>(mut self, config: T) -> Result<Checked<T>, ConfigError> {
        #[cfg(test)]
        reference::note_keys(&self);
        for (at, text) in self.unknown_keys() {
            self.report(Some(at), true, &text);
        }
        self.report_unknown_variables();
        self.findings.sort_by_key(|finding| finding.line.unwrap_or(usize::MAX));
        let failed = self.findings.iter().any(|finding| finding.is_error);
        let lines = self.findings.iter().map(|Finding { line, variable, text, is_error }| {
            let line = line.map(|line| format!(":{line}")).unwrap_or_default();
            let source = variable.as_deref().unwrap_or(self.name);
            format!("{source}{line}: {}{text}", if *is_error { "" } else { "warning: " })
        });
        let lines = lines.collect();
        if failed { Err(ConfigError(lines)) } else { Ok(Checked { config, warnings: lines }) }
    }
}
