//! What a bucket's lifecycle rules say of the history of a key. Decides, and does nothing.

use super::thin;
use crate::xml::unix_ms_of;
use holdfast_core::ids::VersionId;
use holdfast_meta_raft_machine::{list::VersionShown, records::VersionName};
use s3s::dto::{
    BucketLifecycleConfiguration, ExpirationStatus, LifecycleRule, NoncurrentVersionTransition, Tag,
    Transition,
};
use std::collections::{BTreeMap, BTreeSet};

/// How long a day is, in milliseconds. A real one ends at midnight; shorter ones are for trying rules out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Day(pub u64);

impl Day {
    pub const REAL: Self = Self(24 * 60 * 60 * 1000);

    pub fn hour_ms(self) -> u64 {
        self.0 / 24
    }

    /// When something of `from_ms` is so many days old: at the midnight that follows.
    pub fn after(self, from_ms: u64, days: u64) -> u64 {
        let due = from_ms.saturating_add(days.saturating_mul(self.0));
        if self == Self::REAL { due.next_multiple_of(self.0) } else { due }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum When {
    /// Days after it was written.
    Days(u64),
    /// Milliseconds since 1970.
    Date(u64),
}

impl When {
    /// In milliseconds since 1970, for what was written at `from_ms`.
    fn due_ms(self, from_ms: u64, day: Day) -> u64 {
        match self {
            Self::Days(days) => day.after(from_ms, days),
            Self::Date(at) => at,
        }
    }
}

/// Which small objects rules leave where they are that name no size themselves. Here small objects cost as little in one pool
/// as in another, so that all are moved where a bucket does not ask for S3's ways.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Small {
    #[default]
    Moved,
    /// `all_storage_classes_128K`.
    Stay,
    /// `varies_by_storage_class`: they go to the two classes of archives only.
    Archived,
}

/// What is small, in bytes ("Constraints and considerations for transitions", Amazon S3 user guide).
const SMALL_BYTES: u64 = 128 << 10;

impl Small {
    /// By S3's names.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "all_storage_classes_128K" => Some(Self::Stay),
            "varies_by_storage_class" => Some(Self::Archived),
            _ => None,
        }
    }

    fn may_go(self, bytes: u64, class: &str) -> bool {
        bytes >= SMALL_BYTES
            || match self {
                Self::Moved => true,
                Self::Stay => false,
                Self::Archived => ["GLACIER", "DEEP_ARCHIVE"].contains(&class),
            }
    }
}

/// A rule that is enabled.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Rule {
    id: String,
    prefix: Vec<u8>,
    tags: Vec<(String, String)>,
    larger_than: Option<u64>,
    smaller_than: Option<u64>,
    expire: Option<When>,
    expire_markers: bool,
    /// Days after another version took a version's place, and how many such versions are kept whatever their age.
    expire_noncurrent: Option<(u64, usize)>,
    abort_uploads: Option<u64>,
    /// To which storage classes it moves objects, and when.
    moves: Vec<(When, String)>,
    /// The same of versions whose place another took: days since then, and how many stay whatever their age.
    moves_noncurrent: Vec<(u64, usize, String)>,
    small: Small,
}

/// The storage classes that rules move objects to, each to those behind it only ("Supported transitions", Amazon S3 user
/// guide).
pub const COLDER: [&str; 6] =
    ["STANDARD_IA", "INTELLIGENT_TIERING", "ONEZONE_IA", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE"];

/// How cold a storage class is.
fn coldness(class: Option<&str>) -> usize {
    class.and_then(|class| COLDER.iter().position(|known| *known == class)).map_or(0, |at| at + 1)
}

/// A version that is to be moved to a storage class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Move<'a> {
    /// Which one of the history.
    pub at: usize,
    pub class: &'a str,
}

/// What is to be done with a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Deletes what is there: behind a marker, where versions are kept.
    Expire,
    /// Removes one version for good whose place another has taken.
    Remove(VersionName, VersionId),
    /// Removes a delete marker with nothing under it.
    Uncover(VersionName, VersionId),
}

fn count(number: Option<i32>) -> Option<u64> {
    number.and_then(|number| u64::try_from(number).ok())
}

fn transition(wanted: &Transition) -> Option<(When, String)> {
    let class = wanted.storage_class.as_ref()?.as_str().to_owned();
    let days = count(wanted.days).map(When::Days);
    Some((days.or_else(|| wanted.date.as_ref().map(|at| When::Date(unix_ms_of(at))))?, class))
}

fn noncurrent_transitions(rule: &LifecycleRule) -> Vec<(u64, usize, String)> {
    let read = |wanted: &NoncurrentVersionTransition| {
        let kept = count(wanted.newer_noncurrent_versions).unwrap_or(0) as usize;
        Some((count(wanted.noncurrent_days)?, kept, wanted.storage_class.as_ref()?.as_str().to_owned()))
    };
    rule.noncurrent_version_transitions.iter().flatten().filter_map(read).collect()
}

impl Rule {
    pub fn expires_current(&self) -> bool {
        self.expire.is_some()
    }

    pub fn expires_noncurrent(&self) -> bool {
        self.expire_noncurrent.is_some()
    }

    fn read(rule: &LifecycleRule) -> Self {
        let pair = |tag: &Tag| (tag.key.clone().unwrap_or_default(), tag.value.clone().unwrap_or_default());
        let size = |bytes: Option<i64>| bytes.and_then(|bytes| u64::try_from(bytes).ok());
        let filter = rule.filter.as_ref();
        let and = filter.and_then(|filter| filter.and.as_ref());
        let prefix = rule.prefix.as_ref().or(filter.and_then(|filter| filter.prefix.as_ref()));
        let prefix = prefix.or(and.and_then(|and| and.prefix.as_ref()));
        let one = filter.and_then(|filter| filter.tag.as_ref());
        let many = and.and_then(|and| and.tags.as_ref()).into_iter().flatten();
        let larger = filter.and_then(|filter| filter.object_size_greater_than);
        let smaller = filter.and_then(|filter| filter.object_size_less_than);
        let expiration = rule.expiration.as_ref();
        let days = expiration.and_then(|wanted| count(wanted.days)).map(When::Days);
        let date = expiration.and_then(|wanted| wanted.date.as_ref()).map(|at| When::Date(unix_ms_of(at)));
        let noncurrent = rule.noncurrent_version_expiration.as_ref();
        let uploads = rule.abort_incomplete_multipart_upload.as_ref();
        Self {
            id: rule.id.clone().unwrap_or_default(),
            prefix: prefix.cloned().unwrap_or_default().into_bytes(),
            tags: one.into_iter().chain(many).map(pair).collect(),
            larger_than: size(larger.or(and.and_then(|and| and.object_size_greater_than))),
            smaller_than: size(smaller.or(and.and_then(|and| and.object_size_less_than))),
            expire: days.or(date),
            expire_markers: expiration
                .is_some_and(|wanted| wanted.expired_object_delete_marker == Some(true)),
            expire_noncurrent: noncurrent.and_then(|wanted| {
                let kept = count(wanted.newer_noncurrent_versions).unwrap_or(0) as usize;
                Some((count(wanted.noncurrent_days)?, kept))
            }),
            abort_uploads: uploads.and_then(|wanted| count(wanted.days_after_initiation)),
            moves: rule.transitions.iter().flatten().filter_map(transition).collect(),
            moves_noncurrent: noncurrent_transitions(rule),
            small: Small::default(),
        }
    }

    /// Whether it moves anything to another storage class.
    pub fn moves(&self) -> bool {
        !self.moves.is_empty() || !self.moves_noncurrent.is_empty()
    }

    /// The rules of a configuration that are enabled.
    pub fn all(config: &BucketLifecycleConfiguration, small: Small) -> Vec<Self> {
        let enabled = |rule: &&LifecycleRule| rule.status.as_str() == ExpirationStatus::ENABLED;
        let read = |rule| {
            let rule = Self::read(rule);
            // Whoever names a size means it.
            let named = rule.larger_than.is_some() || rule.smaller_than.is_some();
            Self { small: if named { Small::Moved } else { small }, ..rule }
        };
        config.rules.iter().filter(enabled).map(read).collect()
    }

    /// When it removes an empty folder that was deleted at `deleted_ms` from the trash: when it would remove a file there.
    pub fn purges_folder_at(&self, key: &[u8], deleted_ms: u64, day: Day) -> Option<u64> {
        let (days, _) =
            self.expire_noncurrent.filter(|(_, kept)| *kept == 0 && self.is_about(key, 0, &[]))?;
        Some(day.after(deleted_ms, days))
    }

    /// Whether it may have removed versions of a key, of which it has left `older` ones, that others replaced until `until_ms`.
    pub fn may_have_removed(&self, key: &[u8], older: usize, until_ms: u64, now_ms: u64) -> bool {
        self.expire_noncurrent.is_some_and(|(days, kept)| {
            let is_old = || Day::REAL.after(until_ms, days) <= now_ms;
            key.starts_with(&self.prefix) && older >= kept && (kept > 0 || is_old())
        })
    }

    fn is_about(&self, key: &[u8], bytes: u64, tags: &[(String, String)]) -> bool {
        key.starts_with(&self.prefix)
            && self.larger_than.is_none_or(|least| bytes > least)
            && self.smaller_than.is_none_or(|most| bytes < most)
            && self.tags.iter().all(|tag| tags.contains(tag))
    }

    /// When it expires an object, in milliseconds since 1970.
    fn expires_at(
        &self,
        key: &[u8],
        bytes: u64,
        tags: &[(String, String)],
        written_ms: u64,
        day: Day,
    ) -> Option<u64> {
        let when = self.expire.filter(|_| self.is_about(key, bytes, tags))?;
        Some(when.due_ms(written_ms, day))
    }
}

/// When an object expires, and by which rule.
pub fn expiry<'a>(
    rules: &'a [Rule],
    key: &[u8],
    bytes: u64,
    tags: &[(String, String)],
    written_ms: u64,
    day: Day,
) -> Option<(u64, &'a str)> {
    let of = |rule: &'a Rule| Some((rule.expires_at(key, bytes, tags, written_ms, day)?, rule.id.as_str()));
    // Of several at the same time, the first.
    rules.iter().filter_map(of).min_by_key(|(at, _)| *at)
}

/// When an upload is given up that began at `began_ms`, and by which rule.
pub fn given_up<'a>(rules: &'a [Rule], key: &[u8], began_ms: u64, day: Day) -> Option<(u64, &'a str)> {
    let of = |rule: &'a Rule| {
        let plain = rule.tags.is_empty() && rule.larger_than.is_none() && rule.smaller_than.is_none();
        let days = rule.abort_uploads.filter(|_| plain && key.starts_with(&rule.prefix))?;
        Some((day.after(began_ms, days), rule.id.as_str()))
    };
    rules.iter().filter_map(of).min_by_key(|(at, _)| *at)
}

/// Where versions of a key are to be moved, whose `classes` are given as they are. Of several classes it is the coldest.
pub fn moves<'a>(
    rules: &'a [Rule],
    history: &[VersionShown],
    classes: &[Option<String>],
    now_ms: u64,
    day: Day,
) -> Vec<Move<'a>> {
    let coldest = |at: usize| {
        let version = &history[at];
        let about = rules.iter().filter(|rule| rule.is_about(&version.key, version.bytes, &version.tags));
        let due = about.flat_map(|rule| {
            let current = rule
                .moves
                .iter()
                .filter(move |(when, _)| at == 0 && when.due_ms(version.modified_ms, day) <= now_ms);
            let older = rule.moves_noncurrent.iter().filter(move |(days, kept, _)| {
                at > *kept && day.after(history[at - 1].modified_ms, *days) <= now_ms
            });
            let due =
                current.map(|(_, class)| class.as_str()).chain(older.map(|(_, _, class)| class.as_str()));
            due.filter(|class| rule.small.may_go(version.bytes, class))
        });
        let coldest = due.max_by_key(|class| coldness(Some(class)))?;
        let now = classes.get(at).and_then(Option::as_deref);
        (coldness(Some(coldest)) > coldness(now)).then_some(Move { at, class: coldest })
    };
    let versions = (0..history.len()).filter(|at| !history[*at].marker);
    versions.filter_map(coldest).collect()
}

/// What a bucket wants of its versions beside its rules.
#[derive(Debug, Clone, Default)]
pub struct Keeping {
    /// Of versions of a file that is saved often, so many milliseconds at least are between those that stay.
    pub spacing_ms: Option<u64>,
    /// Versions that no rule takes.
    pub pinned: BTreeSet<VersionId>,
    /// Of keys whose name, or a directory's above them, was given away: how often it was since.
    pub followed: BTreeMap<Vec<u8>, usize>,
}

/// How many of a key's older versions no spacing takes: as many as rules keep by count.
pub fn spared(rules: &[Rule]) -> usize {
    let counts = rules.iter().filter_map(|rule| Some(rule.expire_noncurrent?.1));
    counts.filter(|kept| *kept > 0).min().unwrap_or_default()
}

/// Which versions go for their spacing: the eldest of those that crowd others, and only where there are too many.
fn crowded_out(rules: &[Rule], keeping: &Keeping, history: &[VersionShown]) -> BTreeSet<usize> {
    let crowded = keeping.spacing_ms.map(|spacing| thin::crowded(history, spacing, &keeping.pinned));
    let too_many = history.len().saturating_sub(1 + spared(rules));
    crowded.unwrap_or_default().into_iter().rev().take(too_many).collect()
}

/// Which versions go whose place others have taken.
fn outlived(
    rules: &[Rule],
    keeping: &Keeping,
    history: &[VersionShown],
    now_ms: u64,
    day: Day,
) -> BTreeSet<usize> {
    // From when on it was not the current one any more.
    let is_aged = |at: usize, days| day.after(history[at - 1].modified_ms, days) <= now_ms;
    let crowded = crowded_out(rules, keeping, history);
    // What will go for that takes no other's place until it does.
    let older: Vec<usize> = (1..history.len()).filter(|at| !crowded.contains(at)).collect();
    let followed =
        history.first().and_then(|newest| keeping.followed.get(&newest.key)).copied().unwrap_or_default();
    let is_late = |at: &usize| history[*at - 1].modified_ms + day.hour_ms() <= now_ms;
    let mut gone: BTreeSet<usize> = crowded.into_iter().filter(is_late).collect();
    for rule in rules {
        let Some((days, kept)) = rule.expire_noncurrent else { continue };
        let may_go = |at: usize| {
            let version = &history[at];
            let about = rule.is_about(&version.key, version.bytes, &version.tags);
            about && !keeping.pinned.contains(&version.id) && is_aged(at, days)
        };
        if followed >= kept.max(1) {
            // A directory that is deleted and made again has as many lives as a file has versions.
            gone.extend(older.iter().copied().filter(|at| may_go(*at)));
            continue;
        }
        match keeping.spacing_ms.is_some() && kept > 1 {
            true => {
                // Today's take nobody's place yet.
                let aged = older.iter().copied().filter(|at| is_aged(*at, days)).collect();
                gone.extend(thin::outnumbered(history, aged, kept, now_ms, may_go));
            }
            false => gone.extend(older.iter().copied().skip(kept).filter(|at| may_go(*at))),
        }
    }
    gone
}

/// Which versions of a key are not among the newest that a rule counts, spaced as the bucket wants. There are such because no rule
/// takes a version within a day; one that waits longer means that.
pub fn surplus(rules: &[Rule], keeping: &Keeping, history: &[VersionShown]) -> BTreeSet<usize> {
    let mut surplus = BTreeSet::new();
    for rule in rules {
        let Some((1, kept @ 1..)) = rule.expire_noncurrent else { continue };
        let crowded = crowded_out(std::slice::from_ref(rule), keeping, history);
        let behind = (1..history.len()).filter(|at| !crowded.contains(at)).skip(kept);
        surplus.extend(behind.chain(crowded.iter().copied()).filter(|at| {
            let version = &history[*at];
            rule.is_about(&version.key, version.bytes, &version.tags) && !keeping.pinned.contains(&version.id)
        }));
    }
    surplus
}

/// What is to be done with a key, whose versions are given from the newest to the oldest.
pub fn actions(
    rules: &[Rule],
    keeping: &Keeping,
    history: &[VersionShown],
    now_ms: u64,
    day: Day,
) -> Vec<Action> {
    let Some(newest) = history.first() else { return Vec::new() };
    let remove = |at: usize| Action::Remove(history[at].name, history[at].id);
    let mut actions: Vec<Action> =
        outlived(rules, keeping, history, now_ms, day).into_iter().map(remove).collect();
    if !newest.marker {
        let due = expiry(rules, &newest.key, newest.bytes, &newest.tags, newest.modified_ms, day);
        if due.is_some_and(|(at, _)| at <= now_ms) {
            actions.push(Action::Expire);
        }
        return actions;
    }
    // A marker under which nothing is left hides nothing. What is to go from under it may yet be held: the next pass sees.
    let alone = history.len() == 1;
    let done = |rule: &Rule| {
        let about = rule.tags.is_empty() && newest.key.starts_with(&rule.prefix);
        let aged = rule.expire.is_some_and(|when| when.due_ms(newest.modified_ms, day) <= now_ms);
        about && (rule.expire_markers || aged)
    };
    if alone && rules.iter().any(done) {
        actions.push(Action::Uncover(newest.name, newest.id));
    }
    actions
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_meta_raft_machine::records::Etag;

    const DAY: Day = Day(1000);

    fn shown(id: u64, modified_ms: u64, marker: bool) -> VersionShown {
        VersionShown {
            key: b"logs/a".to_vec(),
            id: VersionId(id),
            name: VersionName::Id(VersionId(id)),
            latest: false,
            marker,
            modified_ms,
            bytes: 100,
            etag: Etag::Md5([0; 16]),
            checksum: None,
            owner: String::new(),
            tags: vec![("kind".into(), "log".into())],
        }
    }

    fn rule() -> Rule {
        Rule { id: "r".into(), prefix: b"logs/".to_vec(), ..Rule::default() }
    }

    fn id(number: u64) -> Action {
        Action::Remove(VersionName::Id(VersionId(number)), VersionId(number))
    }

    fn marker(number: u64) -> Action {
        Action::Uncover(VersionName::Id(VersionId(number)), VersionId(number))
    }

    #[test]
    fn the_last_version_before_a_clock_was_set_back_is_not_thinned() {
        let history = [shown(3, 5000, false), shown(2, 900_010, false), shown(1, 900_000, false)];
        assert_eq!(thin::crowded(&history, 100, &BTreeSet::new()), BTreeSet::new());
    }

    #[test]
    fn versions_move_to_the_coldest_class_that_is_due_and_never_back() {
        let rules = [Rule {
            moves: vec![(When::Days(1), "STANDARD_IA".into()), (When::Days(3), "GLACIER".into())],
            moves_noncurrent: vec![(2, 1, "DEEP_ARCHIVE".into())],
            ..rule()
        }];
        let history = [shown(3, 5000, false), shown(2, 4000, false), shown(1, 1000, false)];
        let at = |now, classes: &[Option<&str>]| {
            let classes: Vec<_> = classes.iter().map(|class| class.map(str::to_owned)).collect();
            moves(&rules, &history, &classes, now, DAY)
                .into_iter()
                .map(|to| (to.at, to.class.to_owned()))
                .collect::<Vec<_>>()
        };
        let to = |at: usize, class: &str| (at, class.to_owned());
        assert_eq!(at(5999, &[None; 3]), []);
        assert_eq!(at(6000, &[None; 3]), [to(0, "STANDARD_IA"), to(2, "DEEP_ARCHIVE")]);
        assert_eq!(at(8000, &[Some("STANDARD_IA"), None, Some("DEEP_ARCHIVE")]), [to(0, "GLACIER")]);
        assert_eq!(at(8000, &[Some("DEEP_ARCHIVE"), None, Some("DEEP_ARCHIVE")]), []);
        let strange = [Rule { prefix: b"other".to_vec(), ..rules[0].clone() }];
        assert_eq!(moves(&strange, &history, &[const { None }; 3], 99_000, DAY), []);
        let small = |small| {
            let rules = [Rule { small, ..rules[0].clone() }];
            moves(&rules, &history, &[const { None }; 3], 8000, DAY)
                .iter()
                .map(|to| to.at)
                .collect::<Vec<_>>()
        };
        assert_eq!(small(Small::Stay), [] as [usize; 0]);
        assert_eq!(small(Small::Archived), [0, 2]);
        let gone = [shown(4, 9000, true)];
        assert_eq!(moves(&rules, &gone, &[None], 99_000, DAY), [], "a marker is nothing to move");
    }

    #[test]
    fn real_days_end_at_midnight() {
        let day = Day::REAL;
        assert_eq!(day.after(1, 1), 2 * day.0);
        assert_eq!(day.after(0, 1), day.0);
        assert_eq!(DAY.after(1, 1), 1001);
    }

    #[test]
    fn current_versions_expire_by_age_date_and_filter() {
        let rules = [Rule { expire: Some(When::Days(3)), ..rule() }];
        let history = [shown(1, 5000, false)];
        assert_eq!(actions(&rules, &Keeping::default(), &history, 7999, DAY), []);
        assert_eq!(actions(&rules, &Keeping::default(), &history, 8000, DAY), [Action::Expire]);
        for strange in [
            Rule { prefix: b"other".to_vec(), ..rules[0].clone() },
            Rule { larger_than: Some(100), ..rules[0].clone() },
            Rule { smaller_than: Some(100), ..rules[0].clone() },
            Rule { tags: vec![("kind".into(), "other".into())], ..rules[0].clone() },
        ] {
            assert_eq!(actions(&[strange], &Keeping::default(), &history, 99_999, DAY), []);
        }
        let tagged =
            Rule { tags: vec![("kind".into(), "log".into())], larger_than: Some(99), ..rules[0].clone() };
        assert_eq!(actions(&[tagged], &Keeping::default(), &history, 8000, DAY), [Action::Expire]);
        let dated = [Rule { expire: Some(When::Date(6000)), ..rule() }];
        assert_eq!(actions(&dated, &Keeping::default(), &history, 5999, DAY), []);
        assert_eq!(actions(&dated, &Keeping::default(), &history, 6000, DAY), [Action::Expire]);
    }

    #[test]
    fn noncurrent_versions_go_by_the_time_since_they_were_replaced() {
        let history =
            [shown(4, 9000, false), shown(3, 8000, false), shown(2, 2000, false), shown(1, 1000, false)];
        let rules = [Rule { expire_noncurrent: Some((2, 0)), ..rule() }];
        assert_eq!(actions(&rules, &Keeping::default(), &history, 9999, DAY), [id(1)], "replaced at 2000");
        assert_eq!(
            actions(&rules, &Keeping::default(), &history, 10_000, DAY),
            [id(2), id(1)],
            "replaced at 8000"
        );
        assert_eq!(actions(&rules, &Keeping::default(), &history, 11_000, DAY), [id(3), id(2), id(1)]);
        let rules = [Rule { expire_noncurrent: Some((2, 2)), ..rule() }];
        assert_eq!(actions(&rules, &Keeping::default(), &history, 99_000, DAY), [id(1)], "two are kept");
    }

    #[test]
    fn what_was_in_a_directory_goes_once_others_of_its_name_were_deleted_since() {
        let history = [shown(3, 3000, true), shown(2, 2000, false), shown(1, 1000, false)];
        let rules = [Rule { expire_noncurrent: Some((1, 2)), ..rule() }];
        let after = |followed: usize, now| {
            let followed = BTreeMap::from([(b"logs/a".to_vec(), followed)]);
            actions(&rules, &Keeping { followed, ..Keeping::default() }, &history, now, DAY)
        };
        assert_eq!(after(1, 9000), []);
        assert_eq!(after(2, 9000), [id(2), id(1)]);
        assert_eq!(after(2, 3500), [id(1)], "a day at least");
    }

    proptest::proptest! {
        #[test]
        fn as_many_versions_are_listed_as_a_rule_counts_however_young_they_are(
            pauses in proptest::collection::vec(0u64..200_000, 1..80),
            spacing_ms in proptest::option::of(1u64..120_000),
        ) {
            let now_ms = 1 << 40;
            let times = pauses.iter().scan(now_ms, |time, pause| { *time -= pause; Some(*time) });
            let history: Vec<_> = times.zip(0..).map(|(time, at)| shown(100 - at, time, false)).collect();
            let keeping = Keeping { spacing_ms, ..Keeping::default() };
            let of = |days, kept| {
                surplus(&[Rule { expire_noncurrent: Some((days, kept)), ..rule() }], &keeping, &history)
            };
            let over = of(1, 29);
            proptest::prop_assert_eq!(history.len() - over.len(), history.len().min(30));
            // Of the newest, only those that were replaced at once.
            let is_crowded = |at: usize| spacing_ms.is_some_and(|spacing| at > 0 && pauses[at] < spacing);
            proptest::prop_assert!(over.iter().all(|at| *at >= 30 || is_crowded(*at)));
            // Who has versions wait means that.
            proptest::prop_assert!(of(2, 29).is_empty() && of(1, 0).is_empty());
        }
    }

    #[test]
    fn of_versions_that_crowd_each_other_some_are_kept() {
        // Saved every 10 ms for a while, and then again.
        let times = [9000, 5000, 2050, 2040, 2030, 2020, 2010, 2000, 1000];
        let history: Vec<_> =
            times.iter().enumerate().map(|(at, time)| shown(100 - at as u64, *time, false)).collect();
        let rules = [Rule { expire_noncurrent: Some((1, 5)), ..rule() }];
        let keeping = |pinned: &[u64]| Keeping {
            spacing_ms: Some(25),
            pinned: pinned.iter().map(|id| VersionId(*id)).collect(),
            ..Keeping::default()
        };
        let gone = |keeping: &Keeping, now: u64| -> Vec<u64> {
            let removed = |action: Action| match action {
                Action::Remove(_, id) => Some(id.0),
                Action::Expire | Action::Uncover(..) => None,
            };
            actions(&rules, keeping, &history, now, DAY).into_iter().filter_map(removed).collect()
        };
        assert_eq!(gone(&keeping(&[]), 2050), [0; 0], "nothing is an hour old");
        // The last of them stood for long.
        assert_eq!(gone(&keeping(&[]), 99_000), [97, 95, 94]);
        // What has a name stays, and others are held against it.
        assert_eq!(gone(&keeping(&[95]), 99_000), [97, 96, 94]);
        assert_eq!(gone(&keeping(&[]), 2100), [97, 95, 94], "not a day old");
        // As often as it is looked at again.
        let left: Vec<_> = history
            .iter()
            .filter(|version| !gone(&keeping(&[]), 99_000).contains(&version.id.0))
            .cloned()
            .collect();
        assert_eq!(actions(&rules, &keeping(&[]), &left, 99_000, DAY), []);
        // No more go than are too many.
        for (kept, count) in [(7, 1), (8, 0), (29, 0)] {
            let rules = [Rule { expire_noncurrent: Some((1, kept)), ..rule() }];
            assert_eq!(actions(&rules, &keeping(&[]), &history, 99_000, DAY), vec![id(94); count]);
        }
    }

    #[test]
    fn a_day_of_saving_leaves_what_was_long_before() {
        let day = Day(86_400_000);
        let (minute, start) = (60_000, 400 * day.0);
        // A version a week for a year, then one in a minute for a day.
        let weekly = (0..52).map(|week| start - (week + 1) * 7 * day.0);
        let busy = (0..1440).map(|n| start + n * minute);
        let mut times: Vec<u64> = weekly.chain(busy).collect();
        times.sort_unstable_by(|one, other| other.cmp(one));
        let shown = |(at, time): (usize, &u64)| shown(5000 - at as u64, *time, false);
        let history: Vec<_> = times.iter().enumerate().map(shown).collect();
        let rules = [Rule { expire_noncurrent: Some((1, 29)), ..rule() }];
        let keeping = Keeping { spacing_ms: Some(minute), ..Keeping::default() };
        let now = start + 3 * day.0;
        let gone = actions(&rules, &keeping, &history, now, day);
        let left: Vec<_> = history
            .iter()
            .filter(|version| !gone.contains(&Action::Remove(version.name, version.id)))
            .cloned()
            .collect();
        assert_eq!(left.len(), 30);
        // On that day they take no place of an older one's yet.
        let gone = actions(&rules, &keeping, &history, start + day.0 / 2, day);
        let weekly = |version: &VersionShown| version.modified_ms < start;
        let left_then = history.iter().filter(|version| weekly(version));
        let left_then = left_then.filter(|version| !gone.contains(&Action::Remove(version.name, version.id)));
        assert_eq!(left_then.count(), 29 + 1, "one was replaced today");
        let before =
            |days: u64| left.iter().filter(|version| version.modified_ms < start - days * day.0).count();
        assert!(before(0) >= 10 && before(30) >= 5 && before(180) >= 2, "{left:?}");
        assert_eq!(actions(&rules, &keeping, &left, now, day), []);
        // Where nobody asks for that, the newest ones stay, as in S3.
        let plain = actions(&rules, &Keeping::default(), &history, now, day);
        assert_eq!(plain.len(), history.len() - 30);
        assert!(!plain.contains(&Action::Remove(history[29].name, history[29].id)));
    }

    #[test]
    fn a_marker_goes_when_nothing_is_under_it() {
        let alone = [shown(2, 5000, true)];
        let rules = [Rule { expire_markers: true, ..rule() }];
        assert_eq!(actions(&rules, &Keeping::default(), &alone, 5000, DAY), [marker(2)]);
        let over_one = [shown(2, 5000, true), shown(1, 1000, false)];
        assert_eq!(actions(&rules, &Keeping::default(), &over_one, 99_000, DAY), []);
        let both = [Rule { expire_noncurrent: Some((1, 0)), ..rules[0].clone() }];
        assert_eq!(
            actions(&both, &Keeping::default(), &over_one, 6000, DAY),
            [id(1)],
            "it may be held: the marker waits"
        );
        let by_age = [Rule { expire: Some(When::Days(1)), ..rule() }];
        assert_eq!(actions(&by_age, &Keeping::default(), &alone, 5999, DAY), []);
        assert_eq!(actions(&by_age, &Keeping::default(), &alone, 6000, DAY), [marker(2)]);
    }

    #[test]
    fn uploads_are_given_up_by_prefix_and_age() {
        let rules = [Rule { abort_uploads: Some(2), ..rule() }];
        assert_eq!(given_up(&rules, b"logs/x", 1000, DAY), Some((3000, "r")));
        assert_eq!(given_up(&rules, b"x", 1000, DAY), None);
    }
}
