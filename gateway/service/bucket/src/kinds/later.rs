//! Carries later changes of a bucket's settings over to a restored time.

use super::{Restore, of_key};
use crate::{
    acl::{Acl, To},
    encryption,
    settings::Block,
};
use holdfast_gateway_identity::revocation::later::{self, Report};
use holdfast_meta_raft_machine::{
    command::ConfigChange,
    records::{BucketConfig, Period, Versioning},
};
use std::collections::BTreeSet;

/// One setting in the restored bucket, and before and after its later change.
pub struct Later<'a> {
    pub config: &'a BucketConfig,
    pub restored: Option<&'a String>,
    pub before: Option<&'a String>,
    pub after: Option<&'a String>,
}

/// Applies to `restored` what was tightened between `before` and `after`, and returns those changes. The others are listed.
pub fn carry_over(
    bucket: &str,
    restored: &mut BucketConfig,
    [before, after]: [&BucketConfig; 2],
    report: &mut Report,
) -> Vec<ConfigChange> {
    // Without `..`, so that a new field needs a rule. The document `object-lock` changes with the default retention.
    let BucketConfig { owner, versioning, object_lock, default_retention: _, documents, number: _ } = after;
    let fields = [
        (*owner != before.owner, "was handed to another owner"),
        (*versioning != before.versioning, "had its versioning changed"),
        (*object_lock != before.object_lock, "had Object Lock turned on"),
    ];
    let changed = fields.into_iter().filter(|(is_changed, _)| *is_changed);
    report.to_review.extend(changed.map(|(_, text)| format!("bucket {bucket} {text}")));

    let mut changes = Vec::new();
    for key in BTreeSet::from_iter(before.documents.keys().chain(documents.keys())) {
        let [own, before, after] = [&*restored, before, after].map(|config| config.documents.get(key));
        if before == after || own == after {
            continue;
        }
        let kind = of_key(key);
        let stricter = match kind.map_or(&Restore::List, |kind| &kind.restore) {
            Restore::Undo => continue,
            Restore::List => None,
            Restore::Tighten(rule) => rule(&Later { config: restored, restored: own, before, after }),
        };
        let name = kind.map_or_else(|| key.clone(), |kind| kind.name_of(key));
        let Some(text) = stricter else {
            report.to_review.insert(format!("the setting {name} of bucket {bucket} was changed"));
            continue;
        };
        restored.documents.remove(key);
        restored.documents.extend(text.clone().map(|text| (key.clone(), text)));
        report.revoked.insert(format!("the setting {name} of bucket {bucket} was tightened"));
        changes.push(ConfigChange::Document(key.clone(), text));
    }
    changes
}

impl Later<'_> {
    /// The later text, if `is_stricter`.
    pub fn repeat_if(&self, is_stricter: bool) -> Option<Option<String>> {
        is_stricter.then(|| self.after.cloned())
    }

    pub(super) fn policy(&self) -> Option<Option<String>> {
        self.repeat_if(later::only_restricts(
            self.restored.map(String::as_str),
            self.after.map(String::as_str),
        ))
    }

    pub(super) fn acl(&self) -> Option<Option<String>> {
        let owner = &self.config.owner;
        let [mut acl, old, new] = [self.restored, self.before, self.after].map(|text| Acl::kept(text, owner));
        let count = acl.grants.len();
        acl.grants.retain(|grant| {
            grant.to == To::User(owner.clone()) || new.grants.contains(grant) || !old.grants.contains(grant)
        });
        (acl.grants.len() < count).then(|| Some(serde_json::json!(acl).to_string()))
    }

    pub(super) fn public_access_block(&self) -> Option<Option<String>> {
        let [own, new] = [self.restored, self.after].map(|text| {
            let block = Block::of(text);
            [
                block.block_public_acls,
                block.ignore_public_acls,
                block.block_public_policy,
                block.restrict_public_buckets,
            ]
        });
        self.repeat_if(own.into_iter().zip(new).all(|(own, new)| new || !own))
    }

    pub(super) fn link_rules(&self) -> Option<Option<String>> {
        later::stricter_link_rules(self.restored, self.after).map(Some)
    }

    /// A named key may not exist at the restored time, and the bucket would then refuse all writes.
    pub(super) fn encryption(&self) -> Option<Option<String>> {
        let by_system =
            |text: &String| matches!(encryption::Default::read(text), Ok(encryption::Default::System));
        self.repeat_if(self.restored.is_none() && self.after.is_some_and(by_system))
    }

    /// Only more days count as stricter. An intruder could stop all writes with a small limit.
    pub(super) fn protection(&self) -> Option<Option<String>> {
        let [own, new] = [self.restored, self.after].map(|text| text.and_then(|text| Period::parse(text)));
        let (own, new) = (own.unwrap_or_default(), new?);
        self.repeat_if(
            new.days > own.days
                && new.max_bytes == own.max_bytes
                && self.config.versioning != Versioning::Off,
        )
    }
}
