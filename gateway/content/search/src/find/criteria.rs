//! The conditions of a search, and their check against the current state of a file.

use super::invalid;
use crate::{
    Kind, SearchRequest, SortOrder,
    syntax::{self, Clock, Name, Parsed, Word, intersect},
    terms,
};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result, author::Author};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{Caller, Candidate, Files};
use holdfast_gateway_identity::{Identities, groups};
use holdfast_meta_raft_machine::records::AUTHOR;
use std::collections::BTreeSet;

/// No time zone is further from UTC.
const UTC_OFFSET_MINUTES_MAX: u32 = 18 * 60;

/// Bytes of a person's name: the length of the longest address.
const PERSON_BYTES_MAX: usize = 254;

#[derive(Clone)]
pub struct Criteria {
    /// Its dates and sizes include those of the request's fields.
    pub parsed: Parsed,
    /// The kinds that remain after all filters.
    pub kinds: Vec<Kind>,
    /// User names. `None` is no condition.
    pub authors: Option<BTreeSet<String>>,
    pub order: SortOrder,
}

/// The user names that `text` can mean. A full name finds only people whom the discovery setting shows to the caller.
/// An unknown name is no error, so that the answer does not tell who has an account.
fn users_named(identities: &Identities, caller: &str, text: &str) -> Vec<String> {
    if text.eq_ignore_ascii_case("me") {
        return vec![caller.to_owned()];
    }
    // The text itself also covers users who are disabled or deleted.
    let mut users = vec![text.to_owned()];
    let found = holdfast_gateway_identity::search::find(identities, caller, text);
    users.extend(found.into_iter().map(|found| found.subject).filter(|user| groups::name_of(user).is_none()));
    if text == caller || users[1..].contains(&users[0]) {
        users.truncate(1);
    } else if let Some(known) = identities.user(caller) {
        let (own, wanted) = (terms::list(&known.user.display_name), terms::list(text));
        let is_address = known.user.email.as_ref().is_some_and(|address| address.eq_ignore_ascii_case(text));
        if is_address || !wanted.is_empty() && wanted.iter().all(|term| own.contains(term)) {
            users.push(caller.to_owned());
        }
    }
    users
}

async fn authors(files: &Files, caller: &Caller, names: Vec<String>) -> Result<Option<BTreeSet<String>>> {
    if names.is_empty() {
        return Ok(None);
    }
    if names.iter().any(|name| name.len() > PERSON_BYTES_MAX) {
        return Err(invalid(format!(
            "a person's name or address must be at most {PERSON_BYTES_MAX} bytes long"
        )));
    }
    let (identities, user) = (files.gateway().identities.directory.now(), caller.user.clone());
    let find =
        move || names.iter().flat_map(|name| users_named(&identities, &user, name)).collect::<BTreeSet<_>>();
    let found = tokio::task::spawn_blocking(find)
        .await
        .map_err(|_| GatewayError::new(ErrorKind::Busy, "the search was interrupted: try again"))?;
    Ok(Some(found))
}

impl Criteria {
    pub async fn new(files: &Files, caller: &Caller, request: &SearchRequest) -> Result<Self> {
        if request.utc_offset_minutes.unsigned_abs() > UTC_OFFSET_MINUTES_MAX {
            return Err(invalid(format!(
                "the offset from UTC must be at most {UTC_OFFSET_MINUTES_MAX} minutes"
            )));
        }
        let clock = Clock { now_ms: unix_ms().cast_signed(), utc_offset_minutes: request.utc_offset_minutes };
        let mut parsed = syntax::parse(&request.text, clock).map_err(invalid)?;
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        for (filter, from, to) in [
            (&mut parsed.modified_ms, request.modified_from_ms, request.modified_to_ms),
            (&mut parsed.bytes, request.bytes_min.map(signed), request.bytes_max.map(signed)),
        ] {
            if from.or(to).is_some() {
                intersect(filter, from.unwrap_or(i64::MIN)..=to.unwrap_or(i64::MAX));
            }
        }
        let chosen: Vec<String> = request.person.iter().filter(|name| !name.is_empty()).cloned().collect();
        if parsed == Parsed::default() && request.kinds.is_empty() && chosen.is_empty() {
            return Err(invalid("the search is empty: enter a word, or a filter such as type:pdf"));
        }
        let typed = authors(files, caller, parsed.people.clone()).await?;
        let authors = match (typed, authors(files, caller, chosen).await?) {
            (Some(typed), Some(chosen)) => Some(&typed & &chosen),
            (typed, chosen) => typed.or(chosen),
        };
        // Folders have no size, author or extension, and their time is not indexed.
        let needs_file = authors.is_some()
            || parsed.bytes.is_some()
            || parsed.modified_ms.is_some()
            || !parsed.extensions.is_empty();
        let is_wanted = |kind: &Kind| {
            [&parsed.kinds, &request.kinds].iter().all(|kinds| kinds.is_empty() || kinds.contains(kind))
                && !parsed.excluded_kinds.contains(kind)
                && !(needs_file && *kind == Kind::Folder)
        };
        let kinds = Kind::ALL.into_iter().filter(is_wanted).collect();
        Ok(Self { parsed, kinds, authors, order: request.order })
    }

    /// The search for folders whose name has `word`.
    pub fn of_folders(word: &Word) -> Self {
        let by_name = |word: &Word| Word { in_content: false, ..word.clone().whole() };
        let words = vec![Word { others: word.others.iter().map(by_name).collect(), ..by_name(word) }];
        let parsed = Parsed { words, ..Parsed::default() };
        Self { parsed, kinds: vec![Kind::Folder], authors: None, order: SortOrder::Relevance }
    }

    /// Whether the filters contradict each other.
    pub fn is_impossible(&self) -> bool {
        let is_empty = [&self.parsed.bytes, &self.parsed.modified_ms]
            .into_iter()
            .flatten()
            .any(|range| range.is_empty());
        is_empty || self.kinds.is_empty()
    }

    /// All forms of the words that are looked for in contents.
    pub fn content_words(&self) -> Vec<Word> {
        let forms = self.parsed.words.iter().flat_map(Word::forms).filter(|form| form.in_content);
        forms.map(|form| Word { others: Vec::new(), ..form.clone() }).collect()
    }

    /// Whether a file with this name can match, if its content has the words that the name lacks.
    pub fn allows_name(&self, name: &Name) -> bool {
        self.parsed.words.iter().all(|word| word.reaches_content() || word.matches(name))
            && !self.parsed.excluded.iter().any(|word| word.matches(name))
    }

    /// Whether the name alone satisfies all words.
    pub fn is_satisfied_by(&self, name: &Name) -> bool {
        self.allows_name(name) && self.parsed.words.iter().all(|word| word.matches(name))
    }

    /// Checks everything but the words and the place.
    pub fn passes_filters(&self, candidate: &Candidate) -> bool {
        let (parsed, entry) = (&self.parsed, &candidate.entry);
        let name = String::from_utf8_lossy(&entry.name);
        let is_of_kind = self.kinds.contains(&Kind::of(&name, entry.file.is_none()));
        let Some(file) = &entry.file else { return is_of_kind };
        let extension = terms::extension(&name).unwrap_or_default();
        let author = candidate.extra.documents.get(AUTHOR).and_then(|text| Author::parse(text));
        is_of_kind
            && (parsed.extensions.is_empty() || parsed.extensions.contains(&extension))
            && !parsed.excluded_extensions.contains(&extension)
            && parsed.bytes.as_ref().is_none_or(|range| range.contains(&file.bytes.cast_signed()))
            && parsed
                .modified_ms
                .as_ref()
                .is_none_or(|range| entry.modified_ms().is_some_and(|ms| range.contains(&ms)))
            && self
                .authors
                .as_ref()
                .is_none_or(|users| author.is_some_and(|author| users.contains(&author.user)))
    }
}
