//! The declared settings and the team roles in a `[[bucket]]` table.

use super::{Bucket, File, from_str};
use holdfast_gateway_bucket::{
    kinds::{self, Input, Kind},
    policy,
};
use holdfast_gateway_identity::teams::TeamRole;
use holdfast_meta_raft_machine::records::{BucketConfig, Versioning};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

/// The policy has a field of its own, because a new bucket gets it in the same commit.
fn declarable() -> impl Iterator<Item = &'static Kind> {
    kinds::settable().filter(|kind| kind.key != policy::DOCUMENT)
}

/// What can be checked without the cluster.
fn check(kind: &Kind, text: &str) -> Result<(), String> {
    kind.parse(text, &BucketConfig { versioning: Versioning::Enabled, ..BucketConfig::default() }).map(drop)
}

pub(super) fn read(table: &mut File<'_>, dir: &Path) -> BTreeMap<String, String> {
    let read_one = |kind: &Kind| {
        let text = match matches!(kind.input, Input::S3(_)) {
            true => {
                table.document([kind.name, &format!("{}_file", kind.name)], dir, |text| check(kind, text))
            }
            false => table.scalar(kind.name, |text| check(kind, text)),
        };
        Some((kind.name.to_owned(), text?))
    };
    declarable().filter_map(read_one).collect()
}

pub(super) fn roles(table: &mut File<'_>) -> BTreeMap<TeamRole, BTreeSet<String>> {
    let mut roles = BTreeMap::new();
    for (key, role) in
        [("viewers", TeamRole::Viewer), ("editors", TeamRole::Editor), ("managers", TeamRole::Manager)]
    {
        let Some(subjects) = table.list(key, from_str) else { continue };
        roles.insert(role, BTreeSet::from_iter(subjects));
        if let Err(error) = check_roles(&roles) {
            table.error(key, &error);
            roles.remove(&role);
        }
    }
    roles
}

fn check_roles(roles: &BTreeMap<TeamRole, BTreeSet<String>>) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    let twice = roles.values().flatten().find(|subject| !seen.insert(*subject));
    twice.map_or(Ok(()), |subject| Err(format!("{subject:?} has two roles: keep one")))
}

pub(super) fn validate(bucket: &Bucket) -> Result<(), String> {
    for (name, text) in &bucket.settings {
        let kind = declarable().find(|kind| kind.name == name);
        check(kind.ok_or_else(|| format!("there is no setting {name:?}"))?, text)
            .map_err(|error| format!("{name}: {error}"))?;
    }
    check_roles(&bucket.roles)
}
