//! `hf search`: finds files on the server by name and content.

use crate::{
    args::SearchOptions,
    listing::Listing,
    place::Remote,
    saying::{confirm, say},
};
use holdfast_client_daemon::{
    database::{Database, Root},
    folders::without_pin,
};
use holdfast_client_engine::error::Result;
use holdfast_client_platform::paths;
use holdfast_core::text::in_one_line;
use holdfast_proto::sync::{PassagePart, Search, SearchResult, Space};
use serde_json::{Value, json};
use std::{io::IsTerminal, path::PathBuf};

/// The filters that the server knows, as in `type:pdf`.
const FILTERS: [&str; 9] = ["type", "ext", "after", "before", "modified", "size", "by", "in", "name"];

const HIGHLIGHT: &str = "\x1b[1;31m";
const RESET: &str = "\x1b[0m";

/// Prints the results, the best first. Finding nothing is no failure.
pub async fn run(remote: &Remote<'_>, options: SearchOptions) -> Result<()> {
    let mut search = Search {
        query: query(&options),
        limit: options.limit,
        utc_offset_minutes: chrono::Local::now().offset().local_minus_utc() / 60,
        ..Search::default()
    };
    if let Some(within) = &options.within {
        let place = remote.any(within).await?;
        (search.space, search.folder) = (place.space, place.path.into_bytes());
    }
    let (roots, spaces) = (Database::open(remote.home)?.roots()?, remote.api.spaces().await?.spaces);
    let mut listing = Listing::new(options.json, "");
    let (mut left, mut is_incomplete) = (options.limit as usize, false);
    let has_more = loop {
        let page = remote.api.search(search.clone()).await?;
        for result in page.results.iter().take(left) {
            let row = Row::new(result, &roots, &spaces);
            match options.json {
                true => listing.row("", row.json()),
                false => row.print(),
            }
        }
        let has_more = page.results.len() > left || !page.next.is_empty();
        left = left.saturating_sub(page.results.len());
        is_incomplete |= page.incomplete;
        if left == 0 || !has_more {
            break has_more;
        }
        search.after = page.next;
    };
    if options.json || left == options.limit as usize {
        listing.finish("No files were found");
    }
    if has_more {
        confirm!("There may be more results: raise --limit to see them");
    }
    if is_incomplete {
        confirm!("The results may be incomplete, because the server's search index is not up to date");
    }
    Ok(())
}

/// The query as a person would type it into the web app.
fn query(options: &SearchOptions) -> String {
    let kinds = Some(options.kinds.join(",")).filter(|kinds| !kinds.is_empty());
    let flags = [
        ("type", &kinds),
        ("after", &options.after),
        ("before", &options.before),
        ("size", &options.size),
        ("by", &options.by),
    ];
    let filter = |(name, value): (&str, &Option<String>)| {
        let value = value.as_ref()?.replace('"', "");
        Some(if has_spaces(&value) { format!("{name}:\"{value}\"") } else { format!("{name}:{value}") })
    };
    // Filters come first, so that an unclosed quote among the words cannot swallow them.
    let words = options.words.iter().map(String::as_str).map(quote_phrase);
    flags.into_iter().filter_map(filter).chain(words).collect::<Vec<_>>().join(" ")
}

fn has_spaces(text: &str) -> bool {
    text.contains(char::is_whitespace)
}

/// Restores the quotes that the shell has removed, unless the argument is a whole query.
fn quote_phrase(argument: &str) -> String {
    let is_operator = |word: &str| {
        let names_filter = |(name, value): (&str, &str)| {
            !value.is_empty() && FILTERS.iter().any(|filter| filter.eq_ignore_ascii_case(name))
        };
        word.contains(['"', '“', '”', '„', '«', '»', '*'])
            || word.strip_prefix('-').is_some_and(|rest| rest.starts_with(char::is_alphabetic))
            || word.split_once(':').is_some_and(names_filter)
    };
    match has_spaces(argument) && !argument.split_whitespace().any(is_operator) {
        true => format!("\"{argument}\""),
        false => argument.to_owned(),
    }
}

/// The bucket and the id in the name of a shared folder: `BUCKET/ANYTHING@ID`.
fn pin(space: &str) -> Option<(&str, u64)> {
    let id = space.strip_prefix(without_pin(space))?.strip_prefix('@')?.parse().ok()?;
    Some((space.split_once('/')?.0, id))
}

/// The name under which `hf spaces` lists a space.
fn listed_name<'a>(space: &'a str, spaces: &'a [Space]) -> &'a str {
    let is_it = |known: &&Space| {
        known.name.split_once('/').is_some_and(|(bucket, _)| pin(space) == Some((bucket, known.id)))
    };
    spaces.iter().find(is_it).map_or(space, |known| known.name.as_str())
}

/// Where a path on the server is on this computer, if it is synced and has been downloaded.
fn local_path(on_server: &str, roots: &[Root], spaces: &[Space]) -> Option<PathBuf> {
    roots.iter().find_map(|root| {
        let rest = on_server.strip_prefix(listed_name(&root.synced.space, spaces))?;
        // A key that was written over S3 can have any names.
        let is_inside =
            (rest.is_empty() || rest.starts_with('/')) && !rest.split('/').any(|name| name == "..");
        let path = paths::below(&root.directory, rest);
        (is_inside && path.symlink_metadata().is_ok()).then_some(path)
    })
}

/// A passage in one line. Its only control characters are those of the highlighting.
fn show_passage(parts: &[PassagePart], has_colors: bool) -> String {
    let show = |part: &PassagePart| {
        let text = in_one_line(&part.text.replace(char::is_whitespace, " "));
        if part.is_match && has_colors { format!("{HIGHLIGHT}{text}{RESET}") } else { text }
    };
    parts.iter().map(show).collect()
}

/// The older Windows console prints escape sequences as text. Windows Terminal sets `WT_SESSION`.
fn terminal_has_colors() -> bool {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    !is_set("NO_COLOR") && !is_dumb && (!cfg!(windows) || is_set("WT_SESSION"))
}

/// A result, with the paths that the user can pass to other commands.
struct Row<'a> {
    result: &'a SearchResult,
    space: &'a str,
    on_server: String,
    local: Option<PathBuf>,
}

impl<'a> Row<'a> {
    fn new(result: &'a SearchResult, roots: &[Root], spaces: &'a [Space]) -> Self {
        let space = listed_name(&result.space, spaces);
        let slash = if result.path.is_empty() { "" } else { "/" };
        let on_server = format!("{space}{slash}{}", String::from_utf8_lossy(&result.path));
        Self { result, space, local: local_path(&on_server, roots, spaces), on_server }
    }

    /// A terminal gets the passage on a second line. A pipe gets it after a tab.
    fn print(&self) {
        let (path, separator) = match &self.local {
            Some(local) => (local.display().to_string(), std::path::MAIN_SEPARATOR_STR),
            None => (self.on_server.clone(), "/"),
        };
        let path = in_one_line(&path) + if self.result.is_folder { separator } else { "" };
        let passage = self.result.passage.as_slice();
        if passage.is_empty() {
            say!("{path}");
        } else if std::io::stdout().is_terminal() {
            say!("{path}\n    {}", show_passage(passage, terminal_has_colors()));
        } else {
            say!("{path}\t{}", show_passage(passage, false));
        }
    }

    fn json(&self) -> Value {
        let result = self.result;
        let part = |part: &PassagePart| json!({ "text": part.text, "is_match": part.is_match });
        json!({
            "id": result.node,
            "space": self.space,
            "space_name": result.space_name,
            "path": String::from_utf8_lossy(&result.path),
            "local_path": self.local.as_ref().map(|path| path.display().to_string()),
            "kind": if result.is_folder { "folder" } else { "file" },
            "bytes": result.bytes,
            "modified_ms": result.modified_ms,
            "passage": result.passage.iter().map(part).collect::<Vec<_>>(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: SearchOptions,
    }

    #[test]
    fn arguments_and_flags_become_one_query() {
        let cases: [(&[&str], &str); 9] = [
            (&["annual", "report"], "annual report"),
            (&["annual report", "2026"], "\"annual report\" 2026"),
            (&["note: 10:30 - lunch"], "\"note: 10:30 - lunch\""),
            (&["\"annual report\" 2026"], "\"annual report\" 2026"),
            (&["report Type:pdf"], "report Type:pdf"),
            (&["report -draft", "plan *.pdf"], "report -draft plan *.pdf"),
            (&["--type", "pdf,mail", "--type", "text"], "type:pdf,mail,text"),
            (&["a", "--by", "Ada \"L\" King", "--size", ">1MB"], "size:>1MB by:\"Ada L King\" a"),
            (&["--after", "2026-01-01", "--before", "2026-02-01"], "after:2026-01-01 before:2026-02-01"),
        ];
        for (arguments, expected) in cases {
            let line = Line::parse_from(["search"].iter().chain(arguments));
            assert_eq!(query(&line.options), expected);
        }
    }

    #[test]
    fn a_passage_cannot_control_the_terminal() {
        let part = |text: &str, is_match| PassagePart { text: text.to_owned(), is_match };
        let parts = [part("a\n\x1b[2J\u{9b}", false), part("b\x07", true)];
        assert_eq!(show_passage(&parts, false), "a \\u{1b}[2J\\u{9b}b\\u{7}");
        assert_eq!(show_passage(&parts, true), format!("a \\u{{1b}}[2J\\u{{9b}}{HIGHLIGHT}b\\u{{7}}{RESET}"));
    }

    #[test]
    fn a_shared_folder_has_its_listed_name_however_it_is_pinned() {
        let known = |name: &str, id| Space { name: name.to_owned(), id, ..Space::default() };
        let spaces = [known("docs", 7), known("other/plans", 7), known("docs/plans", 7)];
        for (space, expected) in [
            ("docs/@7", "docs/plans"),
            ("docs/old@7", "docs/plans"),
            ("docs/@8", "docs/@8"),
            ("docs@7", "docs@7"),
            ("docs", "docs"),
        ] {
            assert_eq!(listed_name(space, &spaces), expected);
        }
    }
}
