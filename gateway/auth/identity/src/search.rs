//! Finds people and groups by the beginnings of words, within the [discovery setting](crate::discovery).
//!
//! The index is plain text with one line for each enabled user who is no guest, about 80 bytes. A search reads all of it in sequence.

use crate::{
    Identities, User,
    discovery::{Discovery, visible_groups},
    groups,
};
use icu_normalizer::DecomposingNormalizerBorrowed;
use std::collections::BTreeSet;

/// Suggestions in one answer. A longer list is slower to read than typing another letter.
pub const FOUND_MAX: usize = 10;

/// Letters that have no decomposition, and how people type them.
const PLAIN_LETTERS: [(char, &str); 10] = [
    ('ß', "ss"),
    ('æ', "ae"),
    ('œ', "oe"),
    ('ø', "o"),
    ('ł', "l"),
    ('đ', "d"),
    ('ð', "d"),
    ('þ', "th"),
    ('ı', "i"),
    ('ς', "σ"),
];

/// Accents, Hebrew and Arabic vowel marks, and Japanese voicing marks.
fn is_mark(letter: char) -> bool {
    matches!(u32::from(letter), 0x300..=0x36f | 0x591..=0x5bd | 0x64b..=0x65f | 0x3099 | 0x309a)
}

/// In scripts without spaces, each character counts as a word: Thai, Lao, Korean syllables, kana and Han.
fn begins_word(letter: char) -> bool {
    matches!(u32::from(letter), 0xe00..=0xeff | 0x1100..=0x115f | 0x3040..=0x9fff | 0x2_0000..=0x3_ffff)
}

/// The words of a text in lower case and without accents, each after one space.
fn fold(text: &str) -> String {
    let (mut folded, mut is_in_word) = (String::new(), false);
    let decomposed = DecomposingNormalizerBorrowed::new_nfkd().normalize(text);
    for letter in decomposed.chars().flat_map(char::to_lowercase).filter(|letter| !is_mark(*letter)) {
        if letter.is_alphanumeric() {
            if !is_in_word || begins_word(letter) {
                folded.push(' ');
            }
            match PLAIN_LETTERS.iter().find(|(special, _)| !letter.is_ascii() && *special == letter) {
                Some((_, plain)) => folded.push_str(plain),
                None => folded.push(letter),
            }
        }
        is_in_word = letter.is_alphanumeric();
    }
    folded
}

/// A user's line has three fields between tabs: the words of the display name, the words of the login and the address, and
/// the groups between slashes.
pub(crate) fn line(user: &User, groups: impl Iterator<Item = String>) -> String {
    let (name, login) = (fold(&user.display_name), fold(&user.name));
    let address = fold(user.email.as_deref().unwrap_or_default());
    format!("{name}\t{login}{address}\t{}", groups.collect::<Vec<_>>().join("/"))
}

/// How well a person or a group matches, best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Exact,
    StartOfName,
    WordsOfName,
    LoginOrAddress,
}

struct Query {
    phrase: String,
    /// Each with its leading space.
    words: Vec<String>,
}

impl Query {
    fn new(text: &str) -> Self {
        let phrase = fold(text);
        let mut words: Vec<String> = phrase.split(' ').skip(1).map(|word| format!(" {word}")).collect();
        words.sort_unstable();
        words.dedup();
        Self { phrase, words }
    }

    fn matches(&self, folded: &str) -> bool {
        !self.words.is_empty() && self.words.iter().all(|word| folded.contains(word.as_str()))
    }

    /// The rank of a match with this folded name.
    fn rank(&self, name: &str) -> Rank {
        if name.starts_with(&self.phrase) {
            Rank::StartOfName
        } else if self.matches(name) {
            Rank::WordsOfName
        } else {
            Rank::LoginOrAddress
        }
    }
}

/// A person or a group that a search has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// A login, or `group:NAME`.
    pub subject: String,
    pub display_name: String,
    pub address: Option<String>,
}

/// The rank, whether it is outside the caller's groups, the folded name, and the login or `group:NAME`.
type Candidate = (Rank, bool, String, String);

fn best_people(
    identities: &Identities,
    caller: &str,
    text: &str,
    query: &Query,
    discovery: Discovery,
) -> Vec<Candidate> {
    let own_groups: BTreeSet<String> = identities.groups_of(caller).collect();
    let is_outside = |groups: &str| !groups.split('/').any(|group| own_groups.contains(group));
    let exact = (identities.user(text).or_else(|| identities.by_email(text)))
        .or_else(|| identities.user(&text.to_lowercase()))
        .map(|known| known.user.name.clone());
    let mut best: Vec<Candidate> = Vec::new();
    let mut offer = |candidate: Candidate| {
        let (_, is_outside, _, ref login) = candidate;
        if (is_outside && discovery == Discovery::Groups)
            || best.get(FOUND_MAX - 1).is_some_and(|worst| *worst < candidate)
            || login == caller
            || identities.principal(login).is_none()
        {
            return;
        }
        let place = best.partition_point(|other| *other < candidate);
        best.insert(place, candidate);
        best.truncate(FOUND_MAX);
    };
    if let Some(login) = &exact {
        offer((
            Rank::Exact,
            identities.groups_of(login).all(|group| is_outside(&group)),
            String::new(),
            login.clone(),
        ));
    }
    if discovery != Discovery::Exact {
        // Only the folded fields have spaces, so the words cannot match in the others.
        for (login, line) in identities.search.below("", None).filter(|(_, line)| query.matches(line)) {
            let mut fields = line.split('\t');
            if let (Some(name), Some(groups)) = (fields.next(), fields.nth(1))
                && Some(&login) != exact.as_ref()
            {
                offer((query.rank(name), is_outside(groups), name.to_owned(), login));
            }
        }
    }
    best
}

/// The best matches for `text` that `caller` may find, without the caller and disabled users. Each word of the text
/// must begin a word of the name, the login or the address. The time grows with the number of users.
pub fn find(identities: &Identities, caller: &str, text: &str) -> Vec<Found> {
    if identities.is_guest(caller) {
        return Vec::new();
    }
    let (text, discovery) = (text.trim(), Discovery::of_cluster(&identities.records));
    let group_text = groups::name_of(text).unwrap_or(text);
    let query = Query::new(group_text);
    let mut best: Vec<Candidate> = Vec::new();
    if group_text == text {
        best = best_people(identities, caller, text, &query, discovery);
    }
    let own_groups: BTreeSet<String> = identities.groups_of(caller).collect();
    for group in visible_groups(identities, caller, text) {
        let name = fold(&group);
        if query.matches(&name) && !groups::is_placeholder(identities, &group) {
            let rank = if group.eq_ignore_ascii_case(group_text) { Rank::Exact } else { query.rank(&name) };
            best.push((rank, !own_groups.contains(&group), name, groups::subject(&group)));
            best.sort_unstable();
            best.truncate(FOUND_MAX);
        }
    }
    let describe = |(_, _, _, subject): Candidate| {
        let address = identities.user(&subject).and_then(|known| known.user.email.clone());
        let is_shown =
            |address: &String| discovery != Discovery::Exact || address.to_lowercase() == text.to_lowercase();
        Found { display_name: identities.display_name(&subject), address: address.filter(is_shown), subject }
    };
    best.into_iter().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn record(name: &str, text: &str) -> (String, Option<String>) {
        (name.to_owned(), Some(text.to_owned()))
    }

    fn user(login: &str, name: &str, disabled: bool) -> (String, Option<String>) {
        let user = json!({"name": login, "account": login, "display_name": name, "created_ms": 0,
            "email": format!("{login}@Example.org"), "disabled": disabled});
        record(&format!("user/{login}"), &user.to_string())
    }

    fn people() -> Identities {
        let mut identities = Identities::default();
        identities.apply(vec![
            user("me", "Mulder", false),
            user("bm", "Bob Müller", false),
            user("ms", "Mulan\tStrauß\n", false),
            user("wang", "王小明", false),
            user("off", "Mull", true),
            record("group/sales-team", "{}"),
            record("group/support", "{}"),
            record("group/legal", groups::FOR_TEAM_SPACE),
            record("member/me/sales-team", ""),
            record("member/wang/sales-team", ""),
        ]);
        identities
    }

    fn subjects(identities: &Identities, text: &str) -> String {
        find(identities, "me", text).into_iter().map(|found| found.subject).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn each_mode_finds_only_what_it_allows() {
        let mut identities = people();
        for (text, expected) in [
            ("mul", ["ms bm", "", ""]),
            ("bob mü", ["bm", "", ""]),
            ("MU\u{308}LLER ｂ", ["bm", "", ""]),
            ("strauss", ["ms", "", ""]),
            ("ller", ["", "", ""]),
            ("小明", ["wang", "wang", ""]),
            ("example", ["wang bm ms", "wang", ""]),
            ("bm", ["bm", "", "bm"]),
            ("BM@example.org", ["bm", "", "bm"]),
            ("off", ["", "", ""]),
            ("team", ["group:sales-team", "group:sales-team", ""]),
            ("group:Support", ["group:support", "", "group:support"]),
            ("legal", ["", "", ""]),
            (" @ ", ["", "", ""]),
        ] {
            for (mode, expected) in ["everyone", "groups", "exact"].into_iter().zip(expected) {
                identities.apply(vec![record("discovery", &json!(mode).to_string())]);
                assert_eq!(subjects(&identities, text), expected, "{text} in the mode {mode}");
            }
        }
        assert_eq!(find(&identities, "me", "bm")[0].address, None);
        assert!(find(&identities, "me", "bm@example.org")[0].address.is_some());
    }

    #[test]
    fn the_index_follows_changes() {
        let mut identities = people();
        // More users than shards, so that lines have neighbours.
        identities.apply((1000..2500).map(|number| user(&format!("u{number}"), "Old", false)).collect());
        identities.apply((1000..2499).map(|number| user(&format!("u{number}"), "New", false)).collect());
        identities.apply(vec![
            user("bm", "Bob Müller", true),
            user("off", "Mull", false),
            ("user/ms".to_owned(), None),
        ]);
        assert_eq!(subjects(&identities, "mul"), "off");
        assert_eq!(subjects(&identities, "old"), "u2499");
        let first: Vec<String> = (1000..1010).map(|number| format!("u{number}")).collect();
        assert_eq!(subjects(&identities, "new"), first.join(" "));
        assert_eq!(identities.search.names("", None).count(), 1503);
    }
}
