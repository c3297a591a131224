//! Decides what to do for one key, from its versions on both sides.

use crate::listing::{NULL, Version};
use std::collections::{HashMap, HashSet};

/// A version in Holdfast.
pub struct Stored<'a> {
    pub version: &'a Version,
    /// `None` if a client wrote it.
    pub import_id: Option<String>,
}

/// Each list holds positions in the histories, oldest first.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Versions of the source, and their copies.
    pub copied: Vec<(usize, usize)>,
    /// Versions of the source to add.
    pub missing: Vec<usize>,
    /// Versions of the source that are older than a copied one. A history can only grow at its end.
    pub gaps: Vec<usize>,
    /// Imported versions that the source no longer has.
    pub stale: Vec<usize>,
    /// A client wrote the key in Holdfast, and the source has versions that Holdfast lacks.
    pub conflict: bool,
}

pub fn plan(key: &str, source: &[Version], target: &[Stored<'_>]) -> Plan {
    let imported: HashMap<&str, usize> = target
        .iter()
        .enumerate()
        .filter_map(|(at, stored)| Some((stored.import_id.as_deref()?, at)))
        .collect();
    let mut plan = Plan::default();
    for (at, version) in source.iter().enumerate() {
        match imported.get(&*version.import_id(key)) {
            Some(copy) => {
                plan.copied.push((at, *copy));
                plan.gaps.append(&mut plan.missing);
            }
            None => plan.missing.push(at),
        }
    }
    if let Some(newest) = target.last().filter(|_| imported.len() < target.len()) {
        // A lifecycle rule may have added a delete marker on each side.
        let is_same = |at: &usize| source[*at].etag.is_none() && newest.version.etag.is_none();
        let conflict = !plan.missing.iter().all(is_same);
        return Plan { conflict, gaps: plan.gaps, copied: plan.copied, ..Plan::default() };
    }
    let kept: HashSet<usize> = plan.copied.iter().map(|(_, copy)| *copy).collect();
    let replaces_null = plan.missing.iter().any(|at| source[*at].id == NULL);
    let is_replaced = |at: &usize| replaces_null && target[*at].version.id == NULL;
    plan.stale = (0..target.len()).filter(|at| !kept.contains(at) && !is_replaced(at)).collect();
    plan
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A letter is a version with that id and ETag. A digit is a null version. In the target, a capital is a client's.
    fn check(source: &str, target: &str) -> Plan {
        let version = |name: char| Version {
            id: if name.is_ascii_digit() { NULL.to_owned() } else { name.to_ascii_lowercase().to_string() },
            modified_ms: 0,
            bytes: 1,
            class: None,
            etag: Some(name.to_ascii_lowercase().to_string()),
        };
        let versions: Vec<Version> = target.chars().map(version).collect();
        let stored = |(version, name): (_, char)| Stored {
            version,
            import_id: (!name.is_ascii_uppercase()).then(|| version.import_id("k")),
        };
        let stored: Vec<Stored<'_>> = versions.iter().zip(target.chars()).map(stored).collect();
        plan("k", &source.chars().map(version).collect::<Vec<_>>(), &stored)
    }

    #[test]
    fn new_versions_are_added_and_deleted_ones_are_stale() {
        let expected =
            Plan { copied: vec![(0, 1)], missing: vec![1, 2], stale: vec![0, 2], ..Plan::default() };
        assert_eq!(check("bde", "abc"), expected);
    }

    #[test]
    fn an_overwritten_null_version_is_replaced() {
        assert_eq!(check("2", "1"), Plan { missing: vec![0], ..Plan::default() });
    }

    #[test]
    fn a_version_below_a_copied_one_is_a_gap() {
        assert_eq!(
            check("abc", "b"),
            Plan { copied: vec![(1, 0)], missing: vec![2], gaps: vec![0], ..Plan::default() }
        );
    }

    #[test]
    fn a_key_that_a_client_wrote_is_left_alone() {
        assert_eq!(check("", "aX"), Plan::default());
        assert_eq!(check("x", "X"), Plan { conflict: true, ..Plan::default() });
        assert_eq!(check("ab", "aX"), Plan { copied: vec![(0, 0)], conflict: true, ..Plan::default() });
    }
}
