//! Which objects of a bucket are copied to which bucket of another cluster. The workers crate copies them.
//!
//! A destination names the other cluster, which operators make known as a *remote*, where ARNs have the region:
//! `arn:aws:s3:REMOTE::BUCKET`.

pub mod abilities;
pub mod existing;
pub mod gaps;

use super::{BucketView, settings::Ownership, xml::from_xml};
use crate::{Action, AuthContext, Gateway, auth::Grant, encryption::Told};
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    ask::{Object, VersionListing, VersionsOf},
    command::{Command, Request, TreeChange, VersionChange},
    list::{ListRequest, VersionItem, VersionShown},
    records::{BucketConfig, Extra, VersionName, Versioning},
};
use holdfast_meta_raft_server::MetaError;
use s3s::dto::{
    DeleteMarkerReplicationStatus, ExistingObjectReplicationStatus, ReplicationConfiguration,
    ReplicationRule, ReplicationRuleStatus, ReplicationStatus, Tag,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// Under this name a bucket keeps its rules.
pub const DOCUMENT: &str = "replication";

/// Under this name a version says that it is a copy, or that a copy failed, and under this one of which version it is a copy.
/// What becomes of it at each destination is under [`Destination::document`].
pub use holdfast_meta_raft_machine::records::REPLICATION as STATUS;
const SOURCE: &str = "replica-of";

/// A version has this that got other tags or locks after it was to be copied: which of them, as S3 calls their subresources.
/// Each of them has a document of its own, too, which is another one after each change.
pub use holdfast_meta_raft_machine::records::AMENDED;
const AMENDABLE: [&str; 3] = ["tagging", "retention", "legal-hold"];

/// How far the bucket's journal was read for copying, and where it was when there were rules for the first time, or again: for
/// all destinations, before each had its own.
pub const CURSOR: &str = "replication";
pub const SINCE: &str = "replication-since";

/// Says of a write that it is a copy, and of a version what becomes of it.
pub const STATUS_HEADER: &str = "x-amz-replication-status";

/// The version that a copy is of, so that one which was sent twice is known.
pub const SOURCE_HEADER: &str = "x-holdfast-replica-of";

/// The same for other stores, which keep only user metadata. Programs keep that when they edit an object, so the size
/// follows, and the MD5 of a single upload: `SOURCE SIZE [MD5]`.
pub const SOURCE_METADATA: &str = "x-amz-meta-holdfast-replica-of";

/// Says of a copy that it comes in the order in which its key's versions were made there: one that has another name since may
/// be older than what it replaces.
pub const IN_ORDER_HEADER: &str = "x-holdfast-replica-in-order";

/// The error of a copy that is there already, or hidden by a later one.
pub const OUTDATED: &str = "ReplicaOutdated";

pub const PENDING: &str = ReplicationStatus::PENDING;
pub const COMPLETED: &str = ReplicationStatus::COMPLETED;
pub use holdfast_meta_raft_machine::records::UNCOPIED as FAILED;
pub const REPLICA: &str = ReplicationStatus::REPLICA;

/// A bucket of another cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Destination {
    pub remote: String,
    pub bucket: String,
}

impl fmt::Display for Destination {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}", self.remote, self.bucket)
    }
}

impl Destination {
    /// Under this name a version says what became of it there.
    pub fn document(&self) -> String {
        format!("{STATUS}/{self}")
    }

    /// Under this name a version says which of its [`amendments`] the copy there has.
    pub fn amended(&self) -> String {
        format!("{AMENDED}/{self}")
    }

    /// What the copy there is still to be given of a version's tags and locks.
    pub fn lacks(&self, extra: &Extra) -> BTreeSet<&'static str> {
        let there = extra.documents.get(&self.amended()).map_or("", String::as_str);
        let has = |change: &String| there.split_whitespace().any(|known| known == change);
        amendments(extra).filter(|(_, change)| !has(change)).map(|(what, _)| what).collect()
    }

    /// Whether the copy there is still to be given a hold or a retention.
    pub fn lacks_lock(&self, extra: &Extra) -> bool {
        self.lacks(extra).iter().any(|what| *what != "tagging")
    }

    /// The document in which a version of a bucket with Object Lock keeps the version ID of its copy there.
    pub fn copy_id(&self) -> String {
        format!("replication-copy/{}", self.short())
    }

    /// How far the bucket's journal was read for it.
    pub fn cursor(&self) -> String {
        format!("{CURSOR}/{}", self.short())
    }

    /// Where the journal was when there were rules for it for the first time, or again.
    pub fn since(&self) -> String {
        format!("{SINCE}/{}", self.short())
    }

    /// Its name may be longer than a cursor's.
    fn short(&self) -> String {
        blake3::hash(self.to_string().as_bytes()).to_hex()[..32].to_owned()
    }

    /// Whether a version is still to be copied there. One that is older than destinations with their own documents says it of
    /// all at once.
    pub fn awaits(&self, extra: &Extra) -> bool {
        match extra.documents.get(&self.document()) {
            Some(own) => own == PENDING,
            None => extra.documents.get(STATUS).is_some_and(|all| [PENDING, FAILED].contains(&all.as_str())),
        }
    }
}

fn amended_last(what: &str) -> String {
    format!("{AMENDED}.{what}")
}

/// The last changes of a version's tags and locks since it was to be copied: of what, and what the change is known by.
pub fn amendments(extra: &Extra) -> impl Iterator<Item = (&'static str, String)> {
    let of = |name: &str| extra.documents.get(name).map(String::as_str);
    AMENDABLE.into_iter().filter_map(move |what| {
        // Versions before this one did not tell changes apart.
        let is_old = || of(AMENDED).is_some_and(|all| all.split_whitespace().any(|known| known == what));
        let change = of(&amended_last(what)).or(is_old().then_some(""))?;
        Some((what, format!("{what}:{change}")))
    })
}

/// Which objects go where.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    pub priority: i32,
    prefix: String,
    pub tags: Vec<(String, String)>,
    pub to: Destination,
    pub storage_class: Option<String>,
    /// Delete markers, too.
    pub markers: bool,
    /// The rule enables delete markers itself, and not only by having the older form.
    pub explicit_markers: bool,
    /// Objects under keys of the key service are copied, and encrypted with this one there.
    pub kms_key: Option<String>,
    /// Objects that are older than the rule are copied too.
    pub existing: bool,
}

impl Rule {
    fn covers(&self, key: &str, tags: &[(String, String)]) -> bool {
        key.starts_with(&self.prefix) && self.tags.iter().all(|tag| tags.contains(tag))
    }
}

/// The rules that an object follows: the one of the highest priority for each destination.
pub fn rules_for<'a>(rules: &'a [Rule], key: &str, tags: &[(String, String)]) -> Vec<&'a Rule> {
    let mut chosen: BTreeMap<&Destination, &Rule> = BTreeMap::new();
    for rule in rules.iter().filter(|rule| rule.covers(key, tags)) {
        let best = chosen.entry(&rule.to).or_insert(rule);
        if rule.priority > best.priority {
            *best = rule;
        }
    }
    chosen.into_values().collect()
}

/// What the ARN of a destination names.
pub fn target(arn: &str) -> Option<Destination> {
    let rest = arn.strip_prefix("arn:aws:s3:")?;
    let (remote, rest) = rest.split_once(':')?;
    let (_account, bucket) = rest.split_once(':')?;
    // A store would decode a percent sign, so one bucket would have several names.
    let is_name = |name: &str| !name.is_empty() && !name.contains([':', '/', '%']);
    let named = || Destination { remote: remote.to_owned(), bucket: bucket.to_owned() };
    (is_name(remote) && is_name(bucket)).then(named)
}

/// A rule that is enabled; `None` where it is malformed.
pub fn read(rule: &ReplicationRule) -> Option<Rule> {
    let pair = |tag: &Tag| Some((tag.key.clone()?, tag.value.clone()?));
    let (prefix, tags) = match (&rule.filter, &rule.prefix) {
        (None, prefix) => (prefix.clone(), Vec::new()),
        (Some(filter), None) => match (&filter.and, &filter.prefix, &filter.tag) {
            (Some(and), None, None) => (and.prefix.clone(), and.tags.clone().unwrap_or_default()),
            (None, prefix, None) => (prefix.clone(), Vec::new()),
            (None, None, Some(tag)) => (None, vec![tag.clone()]),
            _ => return None,
        },
        (Some(_), Some(_)) => return None,
    };
    let to = target(&rule.destination.bucket)?;
    let enabled =
        |status: &DeleteMarkerReplicationStatus| status.as_str() == DeleteMarkerReplicationStatus::ENABLED;
    let markers = rule.delete_marker_replication.as_ref().and_then(|wanted| wanted.status.as_ref());
    let keys =
        rule.source_selection_criteria.as_ref().and_then(|wanted| wanted.sse_kms_encrypted_objects.as_ref());
    let key = rule
        .destination
        .encryption_configuration
        .as_ref()
        .and_then(|wanted| wanted.replica_kms_key_id.clone());
    Some(Rule {
        priority: rule.priority.unwrap_or(0),
        prefix: prefix.unwrap_or_default(),
        tags: tags.iter().map(pair).collect::<Option<_>>()?,
        to,
        storage_class: rule.destination.storage_class.as_ref().map(|class| class.as_str().to_owned()),
        // Rules of the older form have no say in it.
        markers: rule.filter.is_none() || markers.is_some_and(enabled),
        explicit_markers: markers.is_some_and(enabled),
        kms_key: key.filter(|_| keys.is_some_and(|keys| keys.status.as_str() == "Enabled")),
        existing: rule
            .existing_object_replication
            .as_ref()
            .is_some_and(|wanted| wanted.status.as_str() == ExistingObjectReplicationStatus::ENABLED),
    })
}

fn is_enabled(rule: &ReplicationRule) -> bool {
    rule.status.as_str() == ReplicationRuleStatus::ENABLED
}

/// The rules of a bucket's document that are enabled.
pub fn rules(text: &str) -> Vec<Rule> {
    let config = from_xml::<ReplicationConfiguration>(text);
    let rules = config.map(|config| config.rules).unwrap_or_default();
    rules.iter().filter(|rule| is_enabled(rule)).filter_map(read).collect()
}

/// Whether an object is the bucket owner's to give to others, and not somebody else's.
pub fn is_to_give_away(bucket: &BucketView, owner: &str) -> bool {
    owner == bucket.config.owner || bucket.ownership == Ownership::BucketOwnerEnforced
}

/// Why a version that `rule` covers is not copied.
pub fn exclusion(bucket: &BucketView, rule: &Rule, extra: &Extra) -> Option<&'static str> {
    match Told::of(extra).filter(|told| !told.may_be_copied(bucket, rule)) {
        _ if !is_to_give_away(bucket, &extra.owner) => Some("it belongs to another account than the bucket"),
        Some(told) if told.kms_key().is_some() => {
            Some("SSE-KMS needs a bucket of the root account, and a rule with a destination key")
        }
        Some(_) => Some("only the client has its key (SSE-C)"),
        None => None,
    }
}

/// Whether the caller may save `rule`. If it would copy existing objects, the caller must be able to read them all.
pub fn may_save(auth: &AuthContext, bucket: &BucketView, rule: &Rule) -> bool {
    // An administrator's copy takes in every rule that is saved while it runs.
    let joins_copy = existing::state(&bucket.config, &rule.to)
        .is_some_and(|(request, progress)| request.all_rules && !progress.done);
    // Owners can change any bucket policy that denies them.
    let is_owner = matches!(auth.who, Who::Owner) || !(auth.is_cross_account() || auth.is_restricted());
    // A replica has no restricted folders.
    if auth.clearance().is_some_and(|clearance| {
        clearance.closes(rule.prefix.as_bytes()) || clearance.closes_below(rule.prefix.as_bytes())
    }) {
        return false;
    }
    if is_owner || !(rule.existing || joins_copy) {
        return true;
    }
    rule.kms_key.is_none()
        && auth.is_allowed(Action::GetObject, Grant::None, Some(&rule.prefix), None)
        && !auth.varies_under([Action::GetObject], &rule.prefix)
}

/// Marks a new version as pending for each destination whose rule covers it.
pub(crate) fn mark_pending(bucket: &BucketView, key: &str, extra: &mut Extra) {
    let is_versioned = bucket.config.versioning == Versioning::Enabled;
    if bucket.replication.is_empty() || !is_versioned {
        return;
    }
    let mut rules = rules_for(&bucket.replication, key, &extra.tags);
    rules.retain(|rule| exclusion(bucket, rule, extra).is_none());
    extra.documents.extend(rules.iter().map(|rule| (rule.to.document(), PENDING.to_owned())));
}

/// Marks a new version as a replica of the version `source` in another cluster.
pub(crate) fn mark_replica(source: Option<&str>, extra: &mut Extra) {
    extra.documents.insert(STATUS.to_owned(), REPLICA.to_owned());
    extra.documents.extend(source.map(|source| (SOURCE.to_owned(), source.to_owned())));
}

/// What the version below a delete marker is a copy of.
///
/// # Errors
/// Where the metadata cannot be asked.
pub async fn hidden_source(
    gateway: &Gateway,
    bucket: BucketId,
    key: &[u8],
    (node, marker): (NodeId, VersionName),
) -> Result<Option<String>, MetaError> {
    let Some(below) = hidden_version(gateway, bucket, key, marker).await? else { return Ok(None) };
    let found = gateway.meta().ask(VersionsOf { bucket, wanted: vec![(node, below.id)] }).await?;
    let found = found.into_iter().next().flatten();
    Ok(found.and_then(|(_, extra)| source_of(&extra).map(str::to_owned)))
}

/// The newest version below a delete marker that is not a marker itself.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn hidden_version(
    gateway: &Gateway,
    bucket: BucketId,
    key: &[u8],
    mut marker: VersionName,
) -> Result<Option<VersionShown>, MetaError> {
    loop {
        let wanted =
            ListRequest { prefix: key.to_vec(), after: key.to_vec(), max: 1, ..ListRequest::default() };
        let page = gateway.meta().ask(VersionListing { bucket, wanted, after: Some(marker) }).await?;
        let below = match page.items.into_iter().next() {
            Some(VersionItem::Version(below)) if below.key == key => below,
            Some(_) | None => return Ok(None),
        };
        if !below.marker {
            return Ok(Some(below));
        }
        // It was deleted more than once.
        marker = below.name;
    }
}

/// What has the journal tell of a version's change, where its copies are to be changed too. Older versions than the newest
/// pass on only their locks.
pub fn announce(bucket: &BucketView, key: &str, object: &Object, change: &VersionChange) -> Vec<Request> {
    let status = status_of(bucket, &object.extra);
    let is_copied = status.is_some_and(|status| status.as_str() != REPLICA) && !bucket.replication.is_empty();
    let what = match change {
        VersionChange::Tags(_) => "tagging",
        VersionChange::Retention { .. } => "retention",
        VersionChange::LegalHold(_) => "legal-hold",
        VersionChange::Document(..) => return Vec::new(),
    };
    if !is_copied || (!object.latest && what == "tagging") {
        return Vec::new();
    }
    let describe = |name: String, text: String| TreeChange::Describe {
        path: key.as_bytes().to_vec(),
        on: (object.version.node, object.version.id),
        name,
        text: Some(text),
    };
    let known = object.extra.documents.get(AMENDED).map_or("", String::as_str);
    let all: BTreeSet<&str> = known.split_whitespace().chain([what]).collect();
    let is_new = !known.split_whitespace().any(|known| known == what);
    let (all, this) = (Vec::from_iter(all).join(" "), format!("{:016x}", rand::random::<u64>()));
    if !object.latest {
        let set = |(name, text)| {
            Request::idempotent(Command::ChangeVersion {
                bucket: bucket.bucket.id,
                key: key.as_bytes().to_vec(),
                version: Some(crate::versions::name_of(object.version.id, &object.extra)),
                judged: object.version.id,
                change: VersionChange::Document(name, Some(text)),
            })
        };
        return [(amended_last(what), this), (AMENDED.to_owned(), all)].map(set).into();
    }
    let all = is_new.then(|| describe(AMENDED.to_owned(), all));
    let changes = all.into_iter().chain([describe(amended_last(what), this)]).map(Into::into).collect();
    let (bucket, owner) = (bucket.bucket.id, object.extra.owner.clone());
    vec![Request::idempotent(Command::ChangeTree { bucket, owner, changes })]
}

/// The documents in which versions say of a bucket's destinations what became of them there.
pub fn documents_of(config: &BucketConfig) -> BTreeSet<String> {
    let rules = config.documents.get(DOCUMENT).map(|text| rules(text)).unwrap_or_default();
    rules.iter().map(|rule| rule.to.document()).collect()
}

/// What is told of a version: the worst that became of it anywhere. Nobody waits for destinations that the bucket has no more.
pub fn status_of(bucket: &BucketView, extra: &Extra) -> Option<ReplicationStatus> {
    let own = extra.documents.get(STATUS).map(String::as_str);
    if own == Some(REPLICA) {
        return own.map(|status| status.to_owned().into());
    }
    let is_awaited = |name: &str| bucket.replication.iter().any(|rule| rule.to.document() == name);
    let lacks_lock = |name: &str| {
        bucket.replication.iter().any(|rule| rule.to.document() == name && rule.to.lacks_lock(extra))
    };
    let told = extra
        .documents
        .iter()
        .filter(|(name, _)| name.strip_prefix(STATUS).is_some_and(|to| to.starts_with('/')));
    let told: Vec<&str> = told
        .filter(|(name, status)| *status != PENDING || is_awaited(name))
        .map(|(name, status)| if status == COMPLETED && lacks_lock(name) { PENDING } else { status.as_str() })
        .collect();
    let worst = [FAILED, PENDING, COMPLETED].into_iter().find(|status| told.contains(status));
    worst.or(own).map(|status| status.to_owned().into())
}

/// Of which version it is a copy.
pub fn source_of(extra: &Extra) -> Option<&str> {
    extra.documents.get(SOURCE).map(String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn to(bucket: &str) -> Destination {
        Destination { remote: "far".to_owned(), bucket: bucket.to_owned() }
    }

    fn rule(priority: i32, prefix: &str, bucket: &str) -> Rule {
        Rule {
            priority,
            prefix: prefix.to_owned(),
            tags: Vec::new(),
            to: to(bucket),
            storage_class: None,
            markers: false,
            explicit_markers: false,
            kms_key: None,
            existing: false,
        }
    }

    #[test]
    fn a_destination_names_a_remote_and_a_bucket() {
        assert_eq!(target("arn:aws:s3:far::box"), Some(to("box")));
        for arn in [
            "arn:aws:s3:::box",
            "box",
            "arn:aws:s3:far::",
            "arn:aws:s3:far::a/b",
            "arn:aws:sqs:far::box",
            "arn:aws:s3:far::%62ox",
        ] {
            assert_eq!(target(arn), None, "{arn}");
        }
    }

    #[test]
    fn a_copy_lacks_what_was_amended_since_it_was_amended() {
        let mut extra = Extra::default();
        let lacks = |extra: &Extra| to("one").lacks(extra).into_iter().collect::<Vec<_>>().join(" ");
        assert_eq!(lacks(&extra), "");
        let is_copied = |extra: &mut Extra| {
            let changes: Vec<String> = amendments(extra).map(|(_, change)| change).collect();
            extra.documents.insert(to("one").amended(), changes.join(" "));
        };
        // As versions before this one wrote it.
        extra.documents.insert(AMENDED.to_owned(), "legal-hold retention".to_owned());
        assert_eq!(lacks(&extra), "legal-hold retention");
        is_copied(&mut extra);
        assert_eq!(lacks(&extra), "");
        for change in ["1", "2"] {
            extra.documents.insert(amended_last("tagging"), change.to_owned());
            assert_eq!(lacks(&extra), "tagging");
            is_copied(&mut extra);
            assert_eq!(lacks(&extra), "");
        }
    }

    #[test]
    fn the_highest_priority_decides_for_each_destination() {
        let rules = [rule(1, "", "one"), rule(2, "a/", "one"), rule(0, "", "two")];
        let chosen = |key: &str| -> Vec<(i32, &str)> {
            rules_for(&rules, key, &[])
                .into_iter()
                .map(|rule| (rule.priority, rule.to.bucket.as_str()))
                .collect()
        };
        assert_eq!(chosen("a/b"), [(2, "one"), (0, "two")]);
        assert_eq!(chosen("b"), [(1, "one"), (0, "two")]);
    }

    #[test]
    fn all_tags_of_a_filter_are_needed() {
        let tag = |name: &str| (name.to_owned(), "1".to_owned());
        let wanted = Rule { tags: vec![tag("a"), tag("b")], ..rule(0, "", "one") };
        assert!(wanted.covers("key", &[tag("a"), tag("b"), tag("c")]));
        assert!(!wanted.covers("key", &[tag("a")]));
    }
}
