//! Requests to copy a bucket's existing objects to a destination, and their progress. Both are documents of the bucket.
//!
//! Only the worker writes the progress, and it names its request, so a checkpoint never undoes a new request.

use super::{Destination, Rule};
use holdfast_meta_raft_machine::records::BucketConfig;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const REQUEST: &str = "replication-existing/";
pub(crate) const PROGRESS: &str = "replication-existing-progress/";

/// The error while a leader of an older release could ignore a request.
pub const NEEDS_UPGRADE: &str = "Existing objects cannot be replicated until every host is upgraded";

/// A document's name and its new text; `None` removes it.
pub type DocumentChange = (String, Option<String>);

/// A request to copy existing objects to one destination.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyRequest {
    id: u64,
    /// Identifies the destination's rules that asked for existing objects at the time.
    rules: String,
    /// An operator asked, so every rule counts.
    pub all_rules: bool,
}

/// How far a request is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyProgress {
    request: u64,
    /// The last key that is done.
    pub after: Vec<u8>,
    pub done: bool,
    /// Objects that were examined, and those of them that the destination rejected.
    pub scanned: u64,
    pub failed: u64,
}

impl CopyProgress {
    pub fn document(&self, to: &Destination) -> DocumentChange {
        (format!("{PROGRESS}{}", to.short()), serde_json::to_string(self).ok())
    }
}

fn request_of(config: &BucketConfig, to: &Destination) -> Option<CopyRequest> {
    serde_json::from_str(config.documents.get(&format!("{REQUEST}{}", to.short()))?).ok()
}

/// The last request for a destination, and its progress.
pub fn state(config: &BucketConfig, to: &Destination) -> Option<(CopyRequest, CopyProgress)> {
    let request = request_of(config, to)?;
    let stored = config.documents.get(&format!("{PROGRESS}{}", to.short()));
    let progress = stored
        .and_then(|text| serde_json::from_str::<CopyProgress>(text).ok())
        .filter(|progress| progress.request == request.id)
        .unwrap_or(CopyProgress { request: request.id, ..CopyProgress::default() });
    Some((request, progress))
}

/// Each destination, with a hash of its rules that ask for existing objects. The hash is empty if none does.
fn fingerprints(rules: &[Rule]) -> BTreeMap<&Destination, String> {
    let mut filters: BTreeMap<&Destination, BTreeSet<String>> = BTreeMap::new();
    for rule in rules {
        let filter = || format!("{:?}", (&rule.prefix, &rule.tags, rule.kms_key.is_some()));
        filters.entry(&rule.to).or_default().extend(rule.existing.then(filter));
    }
    let hash = |filters: BTreeSet<String>| match filters.is_empty() {
        true => String::new(),
        false => blake3::hash(format!("{filters:?}").as_bytes()).to_hex().to_string(),
    };
    filters.into_iter().map(|(to, filters)| (to, hash(filters))).collect()
}

fn new_request(to: &Destination, rules: String, all_rules: bool) -> DocumentChange {
    let request = CopyRequest { id: rand::random(), rules, all_rules };
    (format!("{REQUEST}{}", to.short()), serde_json::to_string(&request).ok())
}

/// Starts the copy anew for every destination, with all of its rules.
pub fn restart(rules: &[Rule]) -> Vec<DocumentChange> {
    fingerprints(rules).into_iter().map(|(to, rules)| new_request(to, rules, true)).collect()
}

/// After a restore, compares the versions that were replicated with each destination again. An operator's copy goes on.
pub fn recheck(config: &BucketConfig, rules: &[Rule]) -> Vec<DocumentChange> {
    let is_asked =
        |to| state(config, to).is_some_and(|(request, progress)| request.all_rules && !progress.done);
    fingerprints(rules).into_iter().map(|(to, rules)| new_request(to, rules, is_asked(to))).collect()
}

/// The requests that new `rules` start or cancel. Saving the same rules again changes nothing.
pub fn follow_rules(config: &BucketConfig, rules: &[Rule]) -> Vec<DocumentChange> {
    let (mut changes, mut kept) = (Vec::new(), BTreeSet::new());
    for (to, wanted) in fingerprints(rules) {
        let is_same = request_of(config, to).is_some_and(|request| request.rules == wanted);
        if is_same || !wanted.is_empty() {
            kept.insert(to.short());
            changes.extend((!is_same).then(|| new_request(to, wanted, false)));
        }
    }
    let is_obsolete = |name: &&String| {
        name.strip_prefix(REQUEST).or(name.strip_prefix(PROGRESS)).is_some_and(|to| !kept.contains(to))
    };
    changes.extend(config.documents.keys().filter(is_obsolete).map(|name| (name.clone(), None)));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(config: &mut BucketConfig, changes: Vec<DocumentChange>) {
        for (name, text) in changes {
            config.documents.remove(&name);
            config.documents.extend(text.map(|text| (name, text)));
        }
    }

    #[test]
    fn a_copy_starts_again_only_when_its_filters_change_or_an_operator_asks() {
        let to = Destination { remote: "far".to_owned(), bucket: "copy".to_owned() };
        let rules = |prefix: &str, existing: bool| {
            [Rule {
                priority: 0,
                prefix: prefix.to_owned(),
                tags: Vec::new(),
                to: to.clone(),
                storage_class: None,
                markers: false,
                explicit_markers: false,
                kms_key: None,
                existing,
            }]
        };
        let mut config = BucketConfig::default();
        // The rule, and whether the copy is done after it is saved.
        for (prefix, existing, done) in [
            ("a/", false, None),
            ("a/", true, Some(false)),
            ("a/", true, Some(true)),
            ("b/", true, Some(false)),
            ("b/", false, None),
        ] {
            let changes = follow_rules(&config, &rules(prefix, existing));
            apply(&mut config, changes);
            let progress = state(&config, &to).map(|(_, progress)| progress);
            assert_eq!(progress.as_ref().map(|progress| progress.done), done, "{prefix} {existing}");
            let finished = progress.map(|progress| CopyProgress { done: true, ..progress }.document(&to));
            apply(&mut config, finished.into_iter().collect());
        }
        assert!(config.documents.is_empty());
        apply(&mut config, restart(&rules("b/", false)));
        assert!(follow_rules(&config, &rules("b/", false)).is_empty());
        assert!(state(&config, &to).is_some_and(|(request, progress)| request.all_rules && !progress.done));
    }
}
