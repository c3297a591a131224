//! A bucket's event subscriptions, as its notification configuration states them.

use crate::xml::from_xml;
use holdfast_gateway_identity::targets::minio as minio_targets;
use holdfast_meta_raft_machine::records::{BucketConfig, NOTIFICATION};
use s3s::dto::{NotificationConfiguration, NotificationConfigurationFilter};
use std::collections::BTreeSet;

/// Under these names is kept how far a subscription is in the journal, and from which version on versions are new to it.
pub fn cursors(id: &str) -> (String, String) {
    let id = blake3::hash(id.as_bytes()).to_hex();
    (format!("events/{id}"), format!("fresh/{id}"))
}

/// Somebody who wants to be told.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    pub id: String,
    /// An operator's webhook by its name, or the address of one.
    pub target: String,
    /// The name that released versions read from a MinIO ARN. It counts if no webhook is called `target`.
    pub former_target: Option<String>,
    /// The target is named by a MinIO ARN. MinIO sends one event to several targets.
    pub has_minio_arn: bool,
    /// Without `s3:`; the last part may be `*`.
    pub events: Vec<String>,
    pub prefix: String,
    pub suffix: String,
}

impl Subscription {
    /// The names to look the target up by, in order.
    pub fn target_names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&self.target).chain(&self.former_target).map(String::as_str)
    }

    /// What it is called where nobody has named it: the same whenever the same is wanted, so that it goes on where it was.
    pub fn own_id(&self) -> String {
        let texts = [&self.target, &self.prefix, &self.suffix].into_iter().chain(&self.events);
        let mut hasher = blake3::Hasher::new();
        for text in texts {
            hasher.update(&(text.len() as u64).to_le_bytes()).update(text.as_bytes());
        }
        hasher.finalize().to_hex()[..32].to_owned()
    }

    /// Whether some event of some key could be told to this one and to another: S3 has one alone for each.
    pub fn overlaps(&self, other: &Self) -> bool {
        let begins = |one: &str, other: &str| one.starts_with(other) || other.starts_with(one);
        let ends = |one: &str, other: &str| one.ends_with(other) || other.ends_with(one);
        let same = |one: &String, other: &String| match (one.strip_suffix('*'), other.strip_suffix('*')) {
            (Some(one), Some(other)) => begins(one, other),
            (Some(kind), None) => other.starts_with(kind),
            (None, Some(kind)) => one.starts_with(kind),
            (None, None) => one == other,
        };
        (self.target == other.target || !self.has_minio_arn || !other.has_minio_arn)
            && begins(&self.prefix, &other.prefix)
            && ends(&self.suffix, &other.suffix)
            && self.events.iter().any(|one| other.events.iter().any(|other| same(one, other)))
    }

    /// Whether it sends everything that `other` sends, to the same target.
    pub fn covers(&self, other: &Self) -> bool {
        let has = |event: &String| self.wants(event, &format!("{}{}", self.prefix, self.suffix));
        self.target == other.target
            && other.prefix.starts_with(&self.prefix)
            && other.suffix.ends_with(&self.suffix)
            && other.events.iter().all(has)
    }

    /// Whether it is about an event, as `ObjectCreated:Put`, of a key.
    pub fn wants(&self, event: &str, key: &str) -> bool {
        let named = |wanted: &String| match wanted.strip_suffix('*') {
            Some(start) => event.starts_with(start),
            None => event == wanted,
        };
        key.starts_with(&self.prefix) && key.ends_with(&self.suffix) && self.events.iter().any(named)
    }
}

/// The name of a webhook in an ARN of any service: the last part that is a name.
fn target_of(arn: &str) -> &str {
    if arn.starts_with("http://") || arn.starts_with("https://") {
        return arn;
    }
    let mut parts = arn.rsplit(':').filter(|part| !part.is_empty() && *part != "webhook");
    parts.next().unwrap_or(arn)
}

fn filters(filter: Option<&NotificationConfigurationFilter>) -> Option<(String, String)> {
    let rules = filter.and_then(|filter| filter.key.as_ref()).and_then(|key| key.filter_rules.as_deref());
    let (mut prefix, mut suffix) = (None, None);
    for rule in rules.unwrap_or_default() {
        let name = rule.name.as_ref().map(|name| name.as_str().to_ascii_lowercase());
        let place = match name.as_deref() {
            Some("prefix") => &mut prefix,
            Some("suffix") => &mut suffix,
            _ => return None,
        };
        if place.replace(rule.value.clone().unwrap_or_default()).is_some() {
            return None;
        }
    }
    Some((prefix.unwrap_or_default(), suffix.unwrap_or_default()))
}

pub fn read(config: &NotificationConfiguration) -> Option<Vec<Subscription>> {
    let mut found = Vec::new();
    let mut add = |id: &Option<String>,
                   arn: &str,
                   events: Vec<&str>,
                   filter: &Option<NotificationConfigurationFilter>| {
        let (prefix, suffix) = filters(filter.as_ref())?;
        // Each counts once: they are compared with those of others.
        let events: Option<BTreeSet<String>> =
            events.into_iter().map(|event| event.strip_prefix("s3:").map(str::to_owned)).collect();
        let events = events?.into_iter().collect();
        let (name, id) = (target_of(arn).to_owned(), id.clone().unwrap_or_default());
        let (target, former_target) = match minio_targets::name_in(arn).filter(|exact| *exact != name) {
            Some(exact) => (exact, Some(name)),
            None => (name, None),
        };
        found.push(Subscription {
            id,
            target,
            former_target,
            has_minio_arn: minio_targets::name_in(arn).is_some(),
            events,
            prefix,
            suffix,
        });
        Some(())
    };
    for wanted in config.queue_configurations.iter().flatten() {
        let events = wanted.events.iter().map(|event| event.as_ref()).collect();
        add(&wanted.id, &wanted.queue_arn, events, &wanted.filter)?;
    }
    for wanted in config.topic_configurations.iter().flatten() {
        let events = wanted.events.iter().map(|event| event.as_ref()).collect();
        add(&wanted.id, &wanted.topic_arn, events, &wanted.filter)?;
    }
    for wanted in config.lambda_function_configurations.iter().flatten() {
        let events = wanted.events.iter().map(|event| event.as_ref()).collect();
        add(&wanted.id, &wanted.lambda_function_arn, events, &wanted.filter)?;
    }
    Some(found)
}

/// Whom a bucket tells.
pub fn subscriptions(config: &BucketConfig) -> Vec<Subscription> {
    let kept =
        config.documents.get(NOTIFICATION).and_then(|text| from_xml::<NotificationConfiguration>(text));
    kept.as_ref().and_then(read).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_is_about_its_events_and_keys() {
        let events = vec!["ObjectCreated:*".to_owned(), "ObjectRemoved:Delete".to_owned()];
        let (prefix, suffix) = ("in/".to_owned(), ".jpg".to_owned());
        let wanted = Subscription {
            id: String::new(),
            target: String::new(),
            former_target: None,
            has_minio_arn: false,
            events,
            prefix,
            suffix,
        };
        assert!(wanted.wants("ObjectCreated:Copy", "in/a.jpg"));
        assert!(wanted.wants("ObjectRemoved:Delete", "in/a.jpg"));
        assert!(!wanted.wants("ObjectRemoved:DeleteMarkerCreated", "in/a.jpg"));
        assert!(!wanted.wants("ObjectCreated:Put", "out/a.jpg"));
        assert!(!wanted.wants("ObjectCreated:Put", "in/a.png"));
    }

    #[test]
    fn what_is_wanted_twice_counts_once_and_is_called_the_same_again() {
        let event = || s3s::dto::Event::from("s3:ObjectAcl:Put".to_owned());
        let wanted = s3s::dto::QueueConfiguration {
            events: std::iter::repeat_with(event).take(70_000).collect(),
            filter: None,
            id: None,
            queue_arn: "hook".to_owned(),
        };
        let config =
            NotificationConfiguration { queue_configurations: Some(vec![wanted]), ..Default::default() };
        let [first, second] = [read(&config), read(&config)].map(|read| read.expect("a configuration"));
        assert_eq!(first[0].events, ["ObjectAcl:Put"]);
        assert_eq!(first[0].own_id(), second[0].own_id());
    }

    #[test]
    fn no_event_is_for_two_subscriptions() {
        let about = |event: &str, prefix: &str, suffix: &str| Subscription {
            id: String::new(),
            target: String::new(),
            former_target: None,
            has_minio_arn: false,
            events: vec![event.to_owned()],
            prefix: prefix.to_owned(),
            suffix: suffix.to_owned(),
        };
        let images = about("ObjectCreated:*", "images", ".jpg");
        for other in [("ObjectCreated:Put", "images/x", ""), ("ObjectCreated:*", "", "x.jpg")] {
            assert!(images.overlaps(&about(other.0, other.1, other.2)), "{other:?}");
        }
        for other in [
            ("ObjectRemoved:*", "images", ".jpg"),
            ("ObjectCreated:*", "other", ""),
            ("ObjectCreated:Put", "", ".png"),
        ] {
            assert!(!images.overlaps(&about(other.0, other.1, other.2)), "{other:?}");
        }
    }

    #[test]
    fn webhooks_are_named_in_arns_of_any_kind() {
        for arn in ["arn:aws:sqs:us-east-1:000000000000:hook", "arn:minio:sqs::hook:webhook", "hook"] {
            assert_eq!(target_of(arn), "hook", "{arn}");
        }
        assert_eq!(target_of("http://127.0.0.1:8080/x"), "http://127.0.0.1:8080/x");
    }

    #[test]
    fn a_brokers_arn_also_names_the_target_that_released_versions_took() {
        let queue_arn = "arn:minio:sqs::APP:kafka".to_owned();
        let wanted = s3s::dto::QueueConfiguration { events: Vec::new(), filter: None, id: None, queue_arn };
        let config =
            NotificationConfiguration { queue_configurations: Some(vec![wanted]), ..Default::default() };
        assert_eq!(Vec::from_iter(read(&config).expect("a rule")[0].target_names()), ["APP.kafka", "kafka"]);
    }
}
