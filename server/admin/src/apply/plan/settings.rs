//! Plans the declared settings of a bucket, and the roles in a team space.

use super::{Planner, Step, is_public, is_same_json};
use crate::AdminError;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{
    kinds::{self, Input, Kind, PUBLIC_ACCESS_BLOCK},
    policy,
    settings::Block,
};
use holdfast_gateway_identity::{
    groups,
    teams::{self, TeamRole},
};
use holdfast_meta_raft_machine::records::BucketConfig;
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::state::Bucket;
use std::collections::BTreeMap;
use xmltree::{Element, XMLNode};

/// The elements that S3 adds to a document that lacks them.
const GENERATED: [&str; 3] = ["ID", "Id", "TargetObjectKeyFormat"];

/// Whether sending `wanted` to S3 would store `stored` again, apart from what S3 generates and sorts.
fn is_same_xml(stored: &Element, wanted: &Element) -> bool {
    let is_generated =
        |child: &Element| GENERATED.contains(&&*child.name) && wanted.get_child(&*child.name).is_none();
    let [mut own, mut new] =
        [stored, wanted].map(|parent| Vec::from_iter(parent.children.iter().filter_map(XMLNode::as_element)));
    own.retain(|child| !is_generated(child));
    if stored.name == "TagSet" {
        let key = |tag: &&Element| tag.get_child("Key").and_then(|key| Some(key.get_text()?.into_owned()));
        own.sort_by_key(key);
        new.sort_by_key(key);
    }
    (&stored.name, stored.get_text(), own.len()) == (&wanted.name, wanted.get_text(), new.len())
        && own.into_iter().zip(new).all(|(own, new)| is_same_xml(own, new))
}

pub(super) struct Changed {
    pub kind: &'static Kind,
    /// The text that a plan prints for the change.
    detail: String,
    text: String,
    erases: bool,
}

pub(super) struct PlannedBucket {
    /// `None` for a bucket that this run creates.
    pub id: Option<BucketId>,
    pub owner: String,
    pub settings: Vec<Changed>,
}

impl Planner<'_> {
    /// Each setting is an entry of its own, so that one that S3 refuses does not hold back a restriction.
    pub(super) async fn bucket_settings(
        &mut self,
        meta: &Meta,
        name: &str,
        settings: Vec<Changed>,
    ) -> Result<(), AdminError> {
        for Changed { kind, detail, text, erases } in settings {
            let entry = format!("{} of {name}", kind.name);
            self.require_entry(&format!("bucket {name}"), &entry);
            if erases && self.at_start.is_some() {
                self.conflicts.push(format!(
                    "{entry}: the file's value would erase versions, which a start never does: run `holdfast apply` with the \
                     file, or write the bucket's present value in it"
                ));
            }
            self.push("bucket.update", name, detail, Step::SetSetting(kind, text));
            self.require_support(meta, &entry, None).await?;
            self.end_entry("setting", &entry);
        }
        Ok(())
    }

    pub(super) fn changed_settings(
        &mut self,
        name: &str,
        wanted: &Bucket,
        config: &BucketConfig,
    ) -> Vec<Changed> {
        let mut changed = Vec::new();
        let mut block = Block::of(config.documents.get(PUBLIC_ACCESS_BLOCK));
        for (kind, text) in kinds::settable().filter_map(|kind| Some((kind, wanted.settings.get(kind.name)?)))
        {
            let (stored, new) = match kind.parse(text, config) {
                Ok(new) => (config.documents.get(kind.key), new),
                Err(error) => {
                    self.conflicts.push(format!("bucket {name}: {}: {error}", kind.name));
                    continue;
                }
            };
            if kind.key == PUBLIC_ACCESS_BLOCK {
                block = Block::of(new.as_ref());
            }
            if kind.needs_object_lock
                && new.is_some()
                && !config.object_lock
                && wanted.object_lock != Some(true)
            {
                self.conflicts.push(format!("bucket {name}: `{}` needs `object_lock = true`", kind.name));
            }
            let is_document = matches!(kind.input, Input::S3(_));
            // A document that only says "nothing" equals none.
            let stored = stored.filter(|text| !is_document || kind.parse(text, config) != Ok(None));
            let parse = |text: Option<&String>| Element::parse(text.filter(|_| is_document)?.as_bytes()).ok();
            if stored == new.as_ref()
                || parse(stored).zip(parse(new.as_ref())).is_some_and(|(own, new)| is_same_xml(&own, &new))
            {
                continue;
            }
            // A document can hold a secret, such as a webhook's address.
            let detail = match &new {
                None => format!("no {}", kind.name),
                Some(_) if is_document => kind.name.to_owned(),
                Some(new) => format!("{} {}", kind.name, kind.show(new)),
            };
            let erases = (kind.erases)(config, new.as_deref());
            changed.push(Changed {
                kind,
                detail,
                text: new.map_or_else(String::new, |_| text.clone()),
                erases,
            });
        }
        let is_created =
            self.changes[self.ended.0..].iter().any(|planned| matches!(planned.step, Step::CreateBucket(..)));
        let stored =
            config.documents.get(policy::DOCUMENT).filter(|_| !is_created).map_or("", String::as_str);
        let new_policy = wanted.policy.as_deref().filter(|text| !is_same_json(text, stored));
        if block.block_public_policy && new_policy.is_some_and(|text| is_public(text, name)) {
            self.conflicts.push(format!("bucket {name}: its public access block forbids a public policy"));
        }
        changed
    }

    /// `id` is `None` for a bucket that this run creates. Each member is an entry of its own.
    pub(super) fn team_roles(&mut self, name: &str, id: Option<BucketId>, owner: &str, bucket: &Bucket) {
        let (title, entry, wanted) =
            (format!("the roles of bucket {name}"), format!("bucket {name}"), &bucket.roles);
        if wanted.is_empty() {
            return;
        }
        if groups::name_of(owner).is_none() {
            self.conflicts.push(format!("{title}: only a team space has roles: make a group its owner"));
            return self.end_entry("roles", name);
        }
        let is_meant = id.is_some() && bucket.owner.as_ref().is_none_or(|meant| meant == owner);
        if !is_meant && !self.require_entry(&entry, &title) {
            return self.end_entry("roles", name);
        }
        let stored = BTreeMap::from_iter(id.map_or_else(
            || vec![(owner.to_owned(), TeamRole::Manager)],
            |id| teams::members(&self.identities, id, owner),
        ));
        // The owning group cannot be removed, so it keeps its role unless the file gives it another.
        let unlisted = stored.iter().filter(|(subject, role)| *subject != owner && wanted.contains_key(role));
        let mut roles = BTreeMap::from_iter(unlisted.map(|(subject, _)| (subject, None)));
        roles.extend(wanted.iter().flat_map(|(role, all)| all.iter().map(|subject| (subject, Some(*role)))));
        for (subject, role) in
            roles.into_iter().filter(|(subject, role)| stored.get(*subject) != role.as_ref())
        {
            // A role is taken away even if the bucket's entry is left out.
            if role.as_ref() > stored.get(subject) {
                self.require_entry(&entry, &title);
            }
            match groups::name_of(subject) {
                _ if stored.contains_key(subject) => {}
                Some(group) if self.has_group(group) => {}
                Some(group) => {
                    self.conflicts.push(format!("{title}: the group {group:?} is unknown: add a [[group]]"))
                }
                None => self.require_member(subject, &title),
            }
            let detail = format!("{} {subject}", role.map_or("remove", TeamRole::name));
            self.push("bucket.set-member", name, detail, Step::SetTeamRole(subject.clone(), role));
            self.end_entry("role", &format!("{subject} in {name}"));
        }
    }
}
