//! Translates a search into the engine's query.
//!
//! The content of a file whose name matches plays no part in the query. The caller may be barred from that content, so
//! it must neither remove the file nor change its rank.

use super::criteria::Criteria;
use crate::{
    Kind,
    record::keyword,
    syntax::{
        Form, Word,
        near::{ENDING_LETTERS_MAX, NUMBER_LETTERS_MAX},
    },
    terms,
};
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::SearchRoot;
use holdfast_gateway_index::{NumberField, Query, TextField};

/// The weights are far apart, so that a word in a content does not outrank one in a name.
const WHOLE_NAME: f32 = 100_000.0;
const NAME_PHRASE: f32 = 2000.0;
const NAME_WORD: f32 = 1000.0;
const NAME_PREFIX: f32 = 500.0;
const NAME_PART: f32 = 50.0;
const CONTENT_PHRASE: f32 = 3.0;

/// A folder's name counts less than the file's, and more than the content.
const FOLDER: f32 = 20.0;

/// A near form in a name counts this many times as much as in a content. A typo does not: it is often another word.
const NAME_NEAR: f32 = 20.0;

fn boost(query: Query, weight: f32) -> Query {
    Query::Boost(Box::new(query), weight)
}

fn all(must: Vec<Query>, not: Vec<Query>) -> Query {
    Query::All { must, should: Vec::new(), filter: Vec::new(), not }
}

/// The documents that match all `filter` queries, without scores.
pub fn filtered(filter: Vec<Query>) -> Query {
    Query::All { must: Vec::new(), should: Vec::new(), filter, not: Vec::new() }
}

/// The names that contain a normalized text, which is not empty.
fn name_contains(text: &str) -> Query {
    let grams = terms::grams(text);
    if text.chars().count() < terms::GRAM_CHARS {
        Query::Prefix(TextField::NameGrams, grams.concat())
    } else {
        Query::Phrase(TextField::NameGrams, grams)
    }
}

/// The terms that a form accepts. A closer term matches more of a word's forms, and so ranks higher.
fn accepted(field: TextField, word: &Word) -> Query {
    let text = &word.text;
    match word.form {
        Form::Stem => Query::Pattern(field, format!("{text}.{{0,{ENDING_LETTERS_MAX}}}")),
        Form::Part => Query::Part(field, text.clone()),
        Form::Digits => Query::Pattern(field, format!("[a-z]{{1,{NUMBER_LETTERS_MAX}}}{text}")),
        Form::Typo => Query::Typo(field, text.clone()),
        Form::Plain | Form::Whole | Form::Prefix | Form::Glob => Query::Phrase(field, word.terms.clone()),
    }
}

fn any(mut queries: Vec<Query>) -> Query {
    if queries.len() == 1 { queries.remove(0) } else { Query::Any(queries) }
}

/// The files whose name or folder has one of the word's forms.
fn in_name(word: &Word) -> Query {
    let folders = word.folders.iter().copied().map(keyword::folder);
    let in_folders = (!word.folders.is_empty()).then(|| boost(Query::Keywords(folders.collect()), FOLDER));
    any(word.forms().map(form_in_name).chain(in_folders).collect())
}

/// For a glob, this also finds names that do not match.
fn form_in_name(word: &Word) -> Query {
    let whole = || boost(Query::Phrase(TextField::Name, word.terms.clone()), NAME_WORD);
    match word.form {
        Form::Whole => whole(),
        Form::Typo => accepted(TextField::Name, word),
        Form::Stem | Form::Digits => boost(accepted(TextField::Name, word), NAME_NEAR),
        Form::Part => boost(name_contains(&word.text), NAME_NEAR),
        Form::Plain | Form::Prefix => {
            let mut any = vec![boost(name_contains(&word.text), NAME_PART)];
            any.extend((!word.terms.is_empty()).then(whole));
            if word.terms == [word.text.as_str()] {
                any.push(boost(Query::Prefix(TextField::Name, word.text.clone()), NAME_PREFIX));
            }
            Query::Any(any)
        }
        Form::Glob => filtered(match terms::extension(&word.text) {
            Some(extension) => {
                let stem = word.text.rsplit_once('.').map_or("", |(stem, _)| stem);
                let literals = stem.split(['*', '?']).filter(|literal| !literal.is_empty());
                let mut filter: Vec<Query> = literals.map(name_contains).collect();
                // This is much faster than a phrase of pieces. Only files have the keyword.
                filter.push(Query::Keywords(vec![keyword::extension(&extension)]));
                filter
            }
            None => word.literals().into_iter().map(name_contains).collect(),
        }),
    }
}

fn in_content(word: &Word) -> Query {
    any(word.forms().filter(|form| form.in_content).map(form_in_content).collect())
}

fn form_in_content(word: &Word) -> Query {
    match word.terms.split_last().filter(|_| word.form == Form::Prefix) {
        Some((last, before)) => {
            let mut must = vec![Query::Prefix(TextField::Content, last.clone())];
            must.extend((!before.is_empty()).then(|| Query::Phrase(TextField::Content, before.to_vec())));
            all(must, Vec::new())
        }
        None => accepted(TextField::Content, word),
    }
}

/// The documents of these nodes whose content has one of the words.
pub fn contents_with_any(nodes: &[NodeId], words: &[Word]) -> Query {
    let words = words.iter().filter(|word| word.reaches_content()).map(in_content).collect();
    filtered(vec![Query::Keywords(nodes.iter().copied().map(keyword::node).collect()), Query::Any(words)])
}

/// Everything in these roots.
pub fn within<'a>(roots: impl Iterator<Item = &'a SearchRoot>) -> Query {
    let mut keywords = Vec::new();
    for root in roots {
        if root.key.is_empty() {
            keywords.push(keyword::bucket(root.bucket.bucket.id));
        } else {
            keywords.extend((!root.is_file).then(|| keyword::folder(root.node)));
            keywords.extend(root.includes_itself.then(|| keyword::node(root.node)));
        }
    }
    Query::Keywords(keywords)
}

/// The scope and the filters.
pub fn filters(criteria: &Criteria, scope: Query) -> Vec<Query> {
    let (parsed, mut filter) = (&criteria.parsed, vec![scope]);
    if criteria.kinds.len() < Kind::ALL.len() {
        filter.push(Query::Keywords(criteria.kinds.iter().copied().map(keyword::kind).collect()));
    }
    if !parsed.extensions.is_empty() {
        filter.push(extensions(&parsed.extensions));
    }
    if let Some(authors) = &criteria.authors {
        filter.push(Query::Keywords(authors.iter().map(|user| keyword::person(user)).collect()));
    }
    filter.extend(parsed.bytes.clone().map(|range| Query::Range(NumberField::Bytes, range)));
    filter.extend(parsed.modified_ms.clone().map(|range| Query::Range(NumberField::Modified, range)));
    filter
}

fn extensions(extensions: &[String]) -> Query {
    Query::Keywords(extensions.iter().map(|extension| keyword::extension(extension)).collect())
}

/// All required words, and all optional ones but one.
fn all_but_one(words: &[Word], query_of: impl Fn(&Word) -> Query) -> Query {
    let (optional, required): (Vec<&Word>, Vec<&Word>) = words.iter().partition(|word| word.is_optional);
    let enough = Query::AtLeast(optional.len() - 1, optional.into_iter().map(&query_of).collect());
    all(required.into_iter().map(&query_of).chain([enough]).collect(), Vec::new())
}

/// The files that lack at most one optional word. Here too, the content plays no part if the name suffices.
fn sentence(words: &[Word]) -> Query {
    let by_name = all_but_one(words, in_name);
    let by_both = all_but_one(words, |word| Query::Any(vec![in_name(word), in_content(word)]));
    Query::Any(vec![by_name.clone(), all(vec![by_both], vec![by_name])])
}

/// Excluded words are applied to names only. Their contents are checked after authorization.
pub fn of(criteria: &Criteria, filter: Vec<Query>) -> Query {
    let parsed = &criteria.parsed;
    let mut not: Vec<Query> =
        parsed.excluded.iter().filter(|word| word.form != Form::Glob).map(in_name).collect();
    not.extend((!parsed.excluded_extensions.is_empty()).then(|| extensions(&parsed.excluded_extensions)));
    if parsed.words.iter().any(|word| word.is_optional) {
        return Query::All { must: vec![sentence(&parsed.words)], should: Vec::new(), filter, not };
    }
    let anywhere = |word: &Word| match word.reaches_content() {
        true => Query::Any(vec![in_name(word), all(vec![in_content(word)], vec![in_name(word)])]),
        false => in_name(word),
    };
    let (mut should, phrase) =
        (Vec::new(), parsed.words.iter().flat_map(|word| word.terms.clone()).collect::<Vec<_>>());
    if !phrase.is_empty() {
        should.push(boost(Query::Phrase(TextField::Name, vec![terms::whole_name(&phrase)]), WHOLE_NAME));
    }
    if parsed.words.len() > 1 && phrase.len() > 1 {
        should.push(boost(Query::Phrase(TextField::Name, phrase.clone()), NAME_PHRASE));
        let name_has_all = filtered(parsed.words.iter().map(in_name).collect());
        should.push(all(
            vec![boost(Query::Phrase(TextField::Content, phrase), CONTENT_PHRASE)],
            vec![name_has_all],
        ));
    }
    Query::All { must: parsed.words.iter().map(anywhere).collect(), should, filter, not }
}
