//! Translates lifecycle rules one by one. A translated rule never deletes more, or sooner, than its original.

use crate::endpoint::{children, text_of};
use holdfast_gateway_bucket::lifecycle::rules::COLDER;
use holdfast_gateway_common::text::escaped;
use xmltree::{Element, ParserConfig};

const CONDITIONS: [&str; 4] = ["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    pub id: String,
    /// The whole `Rule` element.
    pub xml: String,
}

#[derive(Debug, Default)]
pub struct Translation {
    pub rules: Vec<Rule>,
    /// Each names a rule that is changed or left out.
    pub problems: Vec<String>,
}

/// The configuration that has these rules.
pub fn document(rules: &[Rule]) -> Vec<u8> {
    let rules: String = rules.iter().map(|rule| rule.xml.as_str()).collect();
    element("LifecycleConfiguration", &rules).into_bytes()
}

/// MinIO's transitions name tiers, which are other stores, even if they are called like storage classes.
pub fn translate(document: &[u8], is_minio: bool) -> Translation {
    let mut translation = Translation::default();
    // A prefix of spaces must not become the empty prefix, which matches every key.
    let config = ParserConfig::new().whitespace_to_characters(true);
    let Ok(root) = Element::parse_with_config(document, config) else {
        translation
            .problems
            .push("the lifecycle configuration is not valid XML: set it up in Holdfast".to_owned());
        return translation;
    };
    for (at, rule) in children(&root).filter(|child| child.name == "Rule").enumerate() {
        let id = text_of(rule, "ID").unwrap_or_else(|| format!("unnamed-{}", at + 1));
        let mut changes = Vec::new();
        let body = match filter(rule) {
            Ok(filter) => {
                let has_tags = filter.contains("<Tag>");
                let actions: String = children(rule)
                    .filter_map(|child| action(child, has_tags, is_minio, &mut changes))
                    .collect();
                (!actions.is_empty()).then(|| format!("{filter}{actions}"))
            }
            Err(unknown) => {
                changes.push(format!("Holdfast has no filter {unknown}"));
                None
            }
        };
        if body.is_none() && changes.is_empty() {
            changes.push("it has no action".to_owned());
        }
        if !changes.is_empty() {
            let outcome = if body.is_some() { "is changed" } else { "is not carried over" };
            translation.problems.push(format!("the lifecycle rule {id} {outcome}: {}", changes.join("; ")));
        }
        if let Some(body) = body {
            let status = rule.get_child("Status").map(copy).unwrap_or_default();
            let xml = element("Rule", &format!("{}{status}{body}", element("ID", &escaped(&id))));
            translation.rules.push(Rule { id, xml });
        }
    }
    translation
}

/// The rule's filter in a form that S3 accepts, or the name of an unknown condition.
fn filter(rule: &Element) -> Result<String, String> {
    let prefix = rule.get_child("Prefix");
    let Some(filter) = rule.get_child("Filter") else {
        return Ok(prefix.map_or_else(|| element("Filter", ""), copy));
    };
    let mut conditions: Vec<&Element> = prefix.into_iter().collect();
    for child in children(filter) {
        if child.name == "And" { conditions.extend(children(child)) } else { conditions.push(child) }
    }
    if let Some(unknown) = conditions.iter().find(|condition| !CONDITIONS.contains(&&*condition.name)) {
        return Err(unknown.name.clone());
    }
    if prefix.is_none() && children(filter).count() <= 1 {
        return Ok(copy(filter));
    }
    conditions.retain(|condition| !condition.children.is_empty());
    let all: String = conditions.iter().copied().map(copy).collect();
    Ok(element("Filter", &if conditions.len() > 1 { element("And", &all) } else { all }))
}

/// The translation of a rule's child, if that is an action that Holdfast can take.
fn action(child: &Element, has_tags: bool, is_minio: bool, changes: &mut Vec<String>) -> Option<String> {
    let has_only = |known: &[&str]| children(child).all(|field| known.contains(&&*field.name));
    let is_set = |name: &str| text_of(child, name).is_some_and(|text| !["0", "false"].contains(&text.trim()));
    match &*child.name {
        "ID" | "Status" | "Prefix" | "Filter" => None,
        _ if children(child).next().is_none() => None,
        "AbortIncompleteMultipartUpload" => Some(copy(child)),
        "Expiration"
            if has_only(&["Days", "Date", "ExpiredObjectDeleteMarker", "ExpiredObjectAllVersions"]) =>
        {
            if is_set("ExpiredObjectAllVersions") {
                changes.push(
                    "it expires only the current version, not all versions: add a NoncurrentVersionExpiration".to_owned(),
                );
            }
            let time = ["Days", "Date"].into_iter().find(|name| is_set(name));
            if is_set("ExpiredObjectDeleteMarker") && (has_tags || time.is_some()) {
                changes.push(
                    "ExpiredObjectDeleteMarker cannot be combined with tags or a time: give it its own rule"
                        .to_owned(),
                );
            }
            let field = time.or((!has_tags).then_some("ExpiredObjectDeleteMarker"))?;
            Some(element("Expiration", &copy(child.get_child(field)?)))
        }
        "NoncurrentVersionExpiration" if has_only(&["NoncurrentDays", "NewerNoncurrentVersions"]) => {
            let field = |name: &str| child.get_child(name).filter(|_| is_set(name)).map(copy);
            let (days, newer) = (field("NoncurrentDays"), field("NewerNoncurrentVersions"));
            if days.is_none() {
                newer.as_ref()?;
                changes.push(
                    "it removes surplus versions after one day, not at once: allow for the space".to_owned(),
                );
            }
            let days = days.unwrap_or_else(|| element("NoncurrentDays", "1"));
            Some(element(&child.name, &format!("{days}{}", newer.unwrap_or_default())))
        }
        "Transition" | "NoncurrentVersionTransition" => {
            let class = text_of(child, "StorageClass").unwrap_or_default();
            if !is_minio && COLDER.contains(&&*class) {
                return Some(copy(child));
            }
            changes.push(format!(
                "Holdfast has no tier {class}: allow for the space, or add a transition to a storage class"
            ));
            None
        }
        "DelMarkerExpiration" => {
            changes.push(
                "Holdfast has no DelMarkerExpiration: use NoncurrentVersionExpiration and ExpiredObjectDeleteMarker"
                    .to_owned(),
            );
            None
        }
        name => {
            changes.push(format!("Holdfast cannot express its {name}: write a replacement"));
            None
        }
    }
}

fn element(name: &str, content: &str) -> String {
    format!("<{name}>{content}</{name}>")
}

/// An element as text, without its attributes and layout.
fn copy(original: &Element) -> String {
    let content: String = match children(original).next() {
        Some(_) => children(original).map(copy).collect(),
        None => escaped(&original.get_text().unwrap_or_default()),
    };
    element(&original.name, &content)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAYS: &str = "<Expiration><Days>3</Days></Expiration>";
    const TAG: &str = "<Tag><Key>a</Key><Value>&lt;</Value></Tag>";
    const ALL: &str = "<Filter></Filter>";

    fn rule(body: &str) -> String {
        format!("<Rule><ID>r1</ID><Status>Enabled</Status>{body}</Rule>")
    }

    #[test]
    fn each_rule_is_kept_or_named() {
        let noncurrent = |days: &str| {
            element(
                "NoncurrentVersionExpiration",
                &format!("{days}<NewerNoncurrentVersions>3</NewerNoncurrentVersions>"),
            )
        };
        let spaces = format!("<Filter><Prefix> </Prefix></Filter>{DAYS}");
        let markers = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
        let all_versions = "<Expiration><Days>3</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>";
        let tier = "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>";
        let plain = Some(format!("{ALL}{DAYS}"));
        let one_day = Some(format!("{ALL}{}", noncurrent("<NoncurrentDays>1</NoncurrentDays>")));
        for (original, translated, problem) in [
            (DAYS.to_owned(), plain.clone(), None),
            (spaces.clone(), Some(spaces), None),
            (
                format!("<Prefix>p</Prefix><Filter>{TAG}</Filter>{DAYS}"),
                Some(format!("<Filter><And><Prefix>p</Prefix>{TAG}</And></Filter>{DAYS}")),
                None,
            ),
            (noncurrent(""), one_day, Some("after one day")),
            (all_versions.to_owned(), plain.clone(), Some("only the current version")),
            (format!("{tier}{DAYS}"), plain, Some("no tier GLACIER")),
            (format!("<Filter>{TAG}</Filter>{markers}"), None, Some("its own rule")),
            (format!("<Filter><And><Suffix>x</Suffix></And></Filter>{DAYS}"), None, Some("no filter Suffix")),
            ("<Expiration><Days>3</Days><If>x</If></Expiration>".to_owned(), None, Some("its Expiration")),
            ("<DelMarkerExpiration><Days>3</Days></DelMarkerExpiration>".to_owned(), None, Some("DelMarker")),
        ] {
            let found = translate(element("LifecycleConfiguration", &rule(&original)).as_bytes(), true);
            assert_eq!(found.rules.first().map(|rule| rule.xml.clone()), translated.as_deref().map(rule));
            assert_eq!(found.problems.len(), usize::from(problem.is_some()), "{original}");
            for (line, problem) in found.problems.iter().zip(problem) {
                assert!(line.contains("rule r1 ") && line.contains(problem), "{line}");
            }
        }
        let of_aws = translate(element("LifecycleConfiguration", &rule(tier)).as_bytes(), false);
        assert!(of_aws.problems.is_empty() && of_aws.rules[0].xml.contains(tier));
    }
}
