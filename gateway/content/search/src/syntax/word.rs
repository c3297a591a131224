//! A word, a phrase or a glob of a search, and which names it matches.

use super::near::{ENDING_LETTERS_MAX, NUMBER_LETTERS_MAX};
use crate::terms;
use holdfast_core::ids::NodeId;

/// Characters that a prefix needs to be looked for in contents. A shorter one begins too many different terms.
const CONTENT_PREFIX_CHARS_MIN: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Form {
    /// Whole terms in a content, or any part of a name.
    #[default]
    Plain,
    /// Whole terms in a content or a name.
    Whole,
    /// As `Plain`, but the last term can go on.
    Prefix,
    /// A pattern for the whole name, with `*` and `?`.
    Glob,
    /// One term with a short ending. This and the following are near forms.
    Stem,
    /// A part of one term.
    Part,
    /// One term, but for one typo.
    Typo,
    /// The digits of one term, after a few letters.
    Digits,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Word {
    pub form: Form,
    /// The normalized text, without the star of a prefix. Never empty.
    pub text: String,
    /// Empty for a glob, and for a text without letters and digits.
    pub terms: Vec<String>,
    /// Whether contents are searched too. If so, there are terms.
    pub in_content: bool,
    /// The word before normalization.
    pub typed: String,
    /// Words that match in this one's place: those after `OR`, and near forms. They have no others themselves.
    pub others: Vec<Word>,
    /// Folders whose name has the word. All below them match in its place.
    pub folders: Vec<NodeId>,
    /// A result may lack one of the words that have this mark.
    pub is_optional: bool,
}

/// A file's name, prepared for matching.
pub struct Name {
    text: String,
    terms: Vec<String>,
}

impl Name {
    pub fn new(name: &str) -> Self {
        Self { text: terms::normalize(name), terms: terms::list(name) }
    }
}

impl Word {
    /// `None` if there is nothing to look for. A dash or an ampersand between words is no condition.
    pub(super) fn new(typed: &str, is_quoted: bool, is_name_only: bool) -> Option<Self> {
        let stem = typed.trim_end_matches('*');
        let (form, typed) = if !typed.contains('*') || is_quoted && !is_name_only {
            (Form::Plain, typed)
        } else if stem.is_empty() || stem.contains(['*', '?']) {
            (Form::Glob, typed)
        } else if stem.ends_with(terms::is_unspaced) {
            (Form::Plain, stem)
        } else {
            (Form::Prefix, stem)
        };
        let text = terms::normalize(typed);
        let terms = if form == Form::Glob { Vec::new() } else { terms::list(typed) };
        let is_punctuation = form == Form::Plain && !is_quoted && ["-", "–", "—", "&", "+"].contains(&typed);
        if text.is_empty() || is_punctuation {
            return None;
        }
        let is_long_enough =
            |last: &String| form != Form::Prefix || last.chars().count() >= CONTENT_PREFIX_CHARS_MIN;
        let in_content = !is_name_only && terms.last().is_some_and(is_long_enough);
        let word = Self { form, text, terms, in_content, typed: typed.to_owned(), ..Self::default() };
        Some(if is_quoted { word.whole() } else { word })
    }

    /// The same word, but it no longer matches inside a word of a name.
    pub fn whole(self) -> Self {
        if self.form == Form::Plain && !self.terms.is_empty() {
            Self { form: Form::Whole, ..self }
        } else {
            self
        }
    }

    /// The word itself, and its others.
    pub fn forms(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.others)
    }

    /// Whether one of the forms is looked for in contents.
    pub fn reaches_content(&self) -> bool {
        self.forms().any(|form| form.in_content)
    }

    /// Whether `term` can be the word's own term at `position`.
    pub fn accepts(&self, position: usize, term: &str) -> bool {
        let Some(own) = self.terms.get(position).map(String::as_str) else { return false };
        match self.form {
            Form::Prefix if position + 1 == self.terms.len() => term.starts_with(own),
            Form::Stem => {
                term.strip_prefix(own).is_some_and(|ending| ending.chars().count() <= ENDING_LETTERS_MAX)
            }
            Form::Part => term.contains(own),
            Form::Typo => term.len().abs_diff(own.len()) <= 4 && strsim::osa_distance(own, term) <= 1,
            Form::Digits => term.strip_suffix(own).is_some_and(|letters| {
                (1..=NUMBER_LETTERS_MAX).contains(&letters.len())
                    && letters.bytes().all(|byte| byte.is_ascii_lowercase())
            }),
            Form::Plain | Form::Whole | Form::Prefix | Form::Glob => term == own,
        }
    }

    pub fn matches(&self, name: &Name) -> bool {
        self.forms().any(|form| form.matches_itself(name))
    }

    /// Whether the name matches, or one of these folders above it.
    pub fn matches_path(&self, ancestors: &[NodeId], name: &Name) -> bool {
        self.matches(name) || self.folders.iter().any(|folder| ancestors.contains(folder))
    }

    fn matches_itself(&self, name: &Name) -> bool {
        let has_terms = || {
            !self.terms.is_empty() && name.terms.windows(self.terms.len()).any(|terms| terms == self.terms)
        };
        match self.form {
            Form::Plain | Form::Prefix => name.text.contains(&self.text) || has_terms(),
            Form::Whole => has_terms(),
            Form::Glob => matches_glob(&self.text, &name.text),
            Form::Stem | Form::Part | Form::Typo | Form::Digits => {
                name.terms.iter().any(|term| self.accepts(0, term))
            }
        }
    }

    /// Texts that every matching name contains, once it is normalized.
    pub fn literals(&self) -> Vec<&str> {
        match self.form {
            _ if !self.others.is_empty() => Vec::new(),
            Form::Stem | Form::Part | Form::Typo | Form::Digits => Vec::new(),
            Form::Glob => self.text.split(['*', '?']).filter(|literal| !literal.is_empty()).collect(),
            Form::Plain | Form::Whole | Form::Prefix if self.terms.is_empty() => vec![self.text.as_str()],
            Form::Plain | Form::Whole | Form::Prefix => self.terms.iter().map(String::as_str).collect(),
        }
    }
}

/// Goes back only to the last star, so the time is at most the product of the two lengths.
fn matches_glob(glob: &str, name: &str) -> bool {
    let (glob, name): (Vec<char>, Vec<char>) = (glob.chars().collect(), name.chars().collect());
    let (mut in_glob, mut in_name, mut last_star) = (0, 0, None);
    while in_name < name.len() {
        match glob.get(in_glob) {
            Some('*') => {
                in_glob += 1;
                last_star = Some((in_glob, in_name));
            }
            Some(letter) if *letter == '?' || *letter == name[in_name] => {
                in_glob += 1;
                in_name += 1;
            }
            Some(_) | None => {
                let Some((after_star, tried)) = last_star else { return false };
                (in_glob, in_name) = (after_star, tried + 1);
                last_star = Some((in_glob, in_name));
            }
        }
    }
    glob[in_glob..].iter().all(|letter| *letter == '*')
}
