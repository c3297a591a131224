//! Carries a bucket's settings over as the documents that S3 exchanges.

use crate::{
    Error, Migration, Mode, Run,
    endpoint::{Endpoint, Request, Target, children, text_of},
    iam::policy::sort_strings,
    lifecycle::{self, Rule},
    run::Product,
};
use holdfast_boxed::boxed;
use reqwest::Method;
use serde_json::Value;
use xmltree::Element;

pub struct Setting {
    subresource: &'static str,
    pub title: &'static str,
}

const VERSIONING: Setting = Setting { subresource: "versioning", title: "versioning state" };
const OBJECT_LOCK: Setting = Setting { subresource: "object-lock", title: "Object Lock configuration" };
const ENCRYPTION: Setting = Setting { subresource: "encryption", title: "default encryption" };

const NOTIFICATION: Setting = Setting { subresource: "notification", title: "event notifications" };

pub const BEFORE_OBJECTS: &[Setting] = &[VERSIONING, OBJECT_LOCK, ENCRYPTION];

/// Lifecycle rules would act on histories that are half copied, and a policy might forbid the copy.
pub const AFTER_OBJECTS: &[Setting] = &[
    Setting { subresource: "tagging", title: "set of bucket tags" },
    Setting { subresource: "cors", title: "CORS configuration" },
    Setting { subresource: "website", title: "website configuration" },
    Setting { subresource: "publicAccessBlock", title: "public access block" },
    Setting { subresource: "policy", title: "bucket policy" },
    Setting { subresource: "lifecycle", title: "lifecycle configuration" },
];

/// These name targets that exist only in the source.
const UNSUPPORTED: [Setting; 3] = [
    Setting { subresource: "logging", title: "access logs" },
    NOTIFICATION,
    Setting { subresource: "replication", title: "replication rules" },
];

/// The source's KMS keys do not exist in Holdfast, so every default encryption becomes SSE-S3.
const SSE_S3: &str = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
    <SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";

/// MinIO ignores ACLs, so programs may send `public-read` without meaning it.
const IGNORE_PUBLIC_ACLS: &str = "<PublicAccessBlockConfiguration><BlockPublicAcls>false</BlockPublicAcls>\
    <IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>false</BlockPublicPolicy>\
    <RestrictPublicBuckets>false</RestrictPublicBuckets></PublicAccessBlockConfiguration>";

pub async fn is_versioned(source: &Endpoint, bucket: &str) -> Result<bool, Error> {
    Ok(read(source, bucket, &VERSIONING).await?.as_deref().and_then(versioning_state).is_some())
}

/// The algorithm of a bucket's default encryption.
pub async fn default_encryption(endpoint: &Endpoint, bucket: &str) -> Result<Option<String>, Error> {
    Ok(read(endpoint, bucket, &ENCRYPTION).await?.as_deref().map(encryption_algorithm))
}

pub async fn has_object_lock(source: &Endpoint, bucket: &str) -> Result<bool, Error> {
    Ok(read(source, bucket, &OBJECT_LOCK).await?.is_some())
}

#[derive(Default)]
pub struct Wanted {
    /// The setting as the source has it.
    original: Option<Vec<u8>>,
    translated: Option<Vec<u8>>,
    /// Whether the translation has reported a change, which the operator may have made up for in Holdfast.
    is_incomplete: bool,
}

/// The source's setting as Holdfast should have it. Each change of its meaning is reported.
#[boxed]
pub async fn wanted(run: &Run, bucket: &str, product: Product, setting: &Setting) -> Result<Wanted, Error> {
    let Some(document) = read(&run.source, bucket, setting).await? else { return Ok(Wanted::default()) };
    let original = Some(document.clone());
    let (translated, problems) = match setting.subresource {
        "versioning" => (versioning_state(&document), Vec::from_iter(versioning_exclusions(&document))),
        "encryption" => {
            (run.keeps_encryption(&encryption_algorithm(&document)).then(|| SSE_S3.into()), Vec::new())
        }
        "lifecycle" => {
            let lifecycle::Translation { rules, problems } =
                lifecycle::translate(&document, product == Product::Minio);
            ((!rules.is_empty()).then(|| lifecycle::document(&rules)), problems)
        }
        "policy" if product == Product::Minio => crate::iam::bucket_policy(&document, &run.options.renames),
        "policy" if run.options.renames.target(bucket) != bucket => {
            let problem =
                "the bucket policy names the old bucket, so it is not carried over: set one for the new name";
            (None, vec![problem.to_owned()])
        }
        "policy"
            if serde_json::from_slice::<serde_json::Value>(&document)
                .is_ok_and(|policy| crate::iam::policy::depends_on_version_ids(&policy)) =>
        {
            let problem = "the bucket policy compares s3:versionid with version IDs, which are different in \
                           Holdfast, so it is not carried over: set one without them";
            (None, vec![problem.to_owned()])
        }
        _ => (Some(document), Vec::new()),
    };
    let is_incomplete = !problems.is_empty();
    for problem in problems {
        run.report.problem(bucket, None, problem);
    }
    if setting.subresource == "policy"
        && translated.is_some()
        && product == Product::Other
        && run.may_be_minio(bucket).await
    {
        let problem = "the source may be MinIO, but its bucket policy is not translated. In Holdfast the policy also \
                       applies to signed requests, so it can grant or deny more: review it. For MinIO, run again with \
                       --mirror, an administrator's key and no proxy";
        run.report.problem(bucket, None, problem.to_owned());
    }
    Ok(Wanted { original, translated, is_incomplete })
}

/// Adds a setting that Holdfast lacks. One that differs may be the work of a user, so only `--mirror` replaces it.
/// `has_classes` says that the report suggests lifecycle rules for storage classes.
#[boxed]
pub async fn carry(
    migration: &Migration,
    bucket: &str,
    product: Product,
    exists: bool,
    setting: &Setting,
    has_classes: bool,
) -> Result<(), Error> {
    let target_name = migration.options.renames.target(bucket);
    let Wanted { original, translated: mut wanted, is_incomplete } =
        wanted(migration, bucket, product, setting).await?;
    let mut stored = if exists { read(&migration.target, target_name, setting).await? } else { None };
    if setting.subresource == "encryption" {
        stored = stored.map(|_| SSE_S3.into());
    }
    let title = setting.title;
    let report = |problem: String| migration.report.problem(bucket, None, problem);
    if setting.subresource == "encryption" && original.is_some() && wanted.is_none() && stored.is_some() {
        report("--sse-s3 drop has no effect, because the bucket has default encryption in Holdfast: remove that first".to_owned());
    }
    let is_permanent = BEFORE_OBJECTS.iter().any(|early| early.subresource == setting.subresource);
    if wanted.as_deref().map(meaning) == stored.as_deref().map(meaning) || (wanted.is_none() && is_permanent)
    {
        return Ok(());
    }
    let rules_of = |document: &Option<Vec<u8>>| match document {
        Some(document) if setting.subresource == "lifecycle" => lifecycle::translate(document, false).rules,
        Some(_) | None => Vec::new(),
    };
    let (mut rules, stored_rules) = (rules_of(&wanted), rules_of(&stored));
    // Earlier releases stored the source's document without translating it.
    let may_be_edited =
        stored.is_some() && stored.as_deref().map(meaning) != original.as_deref().map(meaning);
    let mut added = without_ids_of(&stored_rules, &rules);
    if may_be_edited
        && !added.is_empty()
        && (is_incomplete || has_classes || excludes_keys(&migration.source, bucket).await?)
    {
        report(format!(
            "lifecycle rules that may have been added by hand are kept ({}): delete those that you do not want",
            ids(&added)
        ));
        added.append(&mut rules);
        rules = added;
        wanted = Some(lifecycle::document(&rules));
    }
    if !rules.is_empty()
        && meaning(&lifecycle::document(&rules)) == meaning(&lifecycle::document(&stored_rules))
    {
        return Ok(());
    }
    if is_incomplete && may_be_edited && wanted.is_none() {
        report(format!(
            "the {title} in Holdfast is kept, because the source's cannot be carried over: compare them"
        ));
        return Ok(());
    }
    let only_adds = stored.is_none();
    let problem = match migration.options.mode {
        Mode::Verify if only_adds => {
            Some("is missing or incomplete: a run without --verify sets it, or says why it cannot")
        }
        Mode::Verify => Some("differs from the source: use --mirror without --verify to overwrite it"),
        Mode::Copy | Mode::DryRun => (!only_adds && !migration.options.mirror)
            .then_some("differs from the source: use --mirror to overwrite it"),
    };
    if let Some(problem) = problem {
        let missing = ids(&without_ids_of(&rules, &stored_rules));
        let detail = if missing.is_empty() { missing } else { format!(" (missing rules: {missing})") };
        report(format!("the {title} {problem}{detail}"));
        return Ok(());
    }
    if is_incomplete && may_be_edited && !is_permanent {
        report(format!("--mirror replaces the {title} in Holdfast: repeat any changes that you made to it"));
    }
    if migration.writes() {
        let method = if wanted.is_some() { Method::PUT } else { Method::DELETE };
        let request = Request::new(target_name, "").query(setting.subresource, "");
        match migration.target.set(method, request.clone(), wanted.unwrap_or_default()).await {
            Err(Error::Refused { .. }) if !rules.is_empty() => {
                set_each_rule(migration, bucket, &request, rules).await?
            }
            result => drop(result?),
        }
    }
    migration.report.count().settings += 1;
    Ok(())
}

fn without_ids_of(rules: &[Rule], others: &[Rule]) -> Vec<Rule> {
    rules.iter().filter(|rule| others.iter().all(|other| other.id != rule.id)).cloned().collect()
}

fn ids(rules: &[Rule]) -> String {
    rules.iter().map(|rule| rule.id.as_str()).collect::<Vec<_>>().join(", ")
}

/// Whether MinIO excludes keys from versioning, for which the report suggests a lifecycle rule.
async fn excludes_keys(source: &Endpoint, bucket: &str) -> Result<bool, Error> {
    Ok(read(source, bucket, &VERSIONING).await?.as_deref().and_then(versioning_exclusions).is_some())
}

/// Adds lifecycle rules one at a time, so that a refused rule does not take the others with it.
async fn set_each_rule(
    migration: &Migration,
    bucket: &str,
    request: &Request<'_>,
    rules: Vec<Rule>,
) -> Result<(), Error> {
    let mut accepted = Vec::new();
    for rule in rules {
        let id = rule.id.clone();
        accepted.push(rule);
        match migration.target.set(Method::PUT, request.clone(), lifecycle::document(&accepted)).await {
            Err(error @ Error::Refused { .. }) => {
                accepted.pop();
                migration.report.problem(
                    bucket,
                    None,
                    format!("the lifecycle rule {id} is not carried over: {error}"),
                );
            }
            result => drop(result?),
        }
    }
    Ok(())
}

/// Copies MinIO's notification rules to a bucket that has none. Call it after the objects, whose copies would be events.
/// [`report_unsupported`] reports the rules that are still missing, such as those whose target does not exist.
#[boxed]
pub async fn carry_notifications(migration: &Migration, bucket: &str) {
    let name = migration.options.renames.target(bucket);
    if let Ok(Some(rules)) = read(&migration.source, bucket, &NOTIFICATION).await
        && let Ok(None) = read(&migration.target, name, &NOTIFICATION).await
    {
        let request = Request::new(name, "").query(NOTIFICATION.subresource, "");
        let kept = without_read_rules(&rules);
        if kept.is_some() {
            migration.report.note(
                bucket,
                "its notification rules for reads are left out: reads send no events".to_owned(),
            );
        }
        let rules = kept.unwrap_or(rules);
        match migration.target.set(Method::PUT, request, rules).await {
            Ok(_) => migration.report.count().settings += 1,
            Err(error) => {
                migration.report.note(bucket, format!("its notification rules are refused: {error}"))
            }
        }
    }
}

/// The document without its rules for reads alone, if it has any. Holdfast would refuse all rules because of them.
fn without_read_rules(document: &[u8]) -> Option<Vec<u8>> {
    let mut root = Element::parse(document).ok()?;
    let is_read =
        |event: &Element| event.get_text().is_some_and(|name| name.starts_with("s3:ObjectAccessed:"));
    let count = root.children.len();
    root.children.retain(|rule| {
        !rule
            .as_element()
            .is_some_and(|rule| children(rule).filter(|child| child.name == "Event").all(is_read))
    });
    let mut kept = Vec::new();
    (root.children.len() < count && root.write(&mut kept).is_ok()).then_some(kept)
}

/// Lists the settings that must be set up by hand, unless the bucket in `target` has them.
#[boxed]
pub async fn report_unsupported(run: &Run, bucket: &str, target: Option<&Target>) {
    for setting in &UNSUPPORTED {
        let problem = match read(&run.source, bucket, setting).await {
            Ok(None) => continue,
            Ok(Some(_)) if setting.subresource == NOTIFICATION.subresource && !run.options.events => {
                "the event notifications are not carried over: from MinIO, add --events to the last run"
                    .to_owned()
            }
            Ok(Some(_)) => format!("the {} are not carried over: set them up in Holdfast", setting.title),
            Err(error) => format!("the {} cannot be read: {error}", setting.title),
        };
        if let Some(target) = target
            && matches!(read(target, run.options.renames.target(bucket), setting).await, Ok(Some(_)))
        {
            continue;
        }
        run.report.problem(bucket, None, problem);
    }
}

/// The versioning state without the elements that MinIO adds.
fn versioning_state(document: &[u8]) -> Option<Vec<u8>> {
    let status = text_of(&Element::parse(document).ok()?, "Status")?;
    Some(format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>").into())
}

/// The report about keys that MinIO excludes from versioning.
fn versioning_exclusions(document: &[u8]) -> Option<String> {
    let root = Element::parse(document).ok()?;
    let prefixes = children(&root).filter(|child| child.name == "ExcludedPrefixes");
    let mut excluded: Vec<String> = prefixes.filter_map(|child| text_of(child, "Prefix")).collect();
    if text_of(&root, "ExcludeFolders").as_deref() == Some("true") {
        excluded.push("folders".to_owned());
    }
    (!excluded.is_empty()).then(|| {
        format!(
            "Holdfast also keeps the versions that MinIO excludes ({}): add a lifecycle rule that expires them",
            excluded.join(", ")
        )
    })
}

fn encryption_algorithm(document: &[u8]) -> String {
    let algorithm = |root: Element| {
        text_of(root.get_child("Rule")?.get_child("ApplyServerSideEncryptionByDefault")?, "SSEAlgorithm")
    };
    Element::parse(document).ok().and_then(algorithm).unwrap_or_default()
}

/// `None` if the bucket has no such setting, or the store has no such feature.
async fn read(endpoint: &Endpoint, bucket: &str, setting: &Setting) -> Result<Option<Vec<u8>>, Error> {
    let document = match endpoint.document(&Request::new(bucket, "").query(setting.subresource, "")).await {
        Err(error) if error.status() == Some(501) && setting.subresource == "publicAccessBlock" => {
            IGNORE_PUBLIC_ACLS.into()
        }
        Err(error) if matches!(error.status(), Some(404 | 405 | 501)) && error.code() != "NoSuchBucket" => {
            return Ok(None);
        }
        result => result?,
    };
    let root = Element::parse(&*document).ok();
    if root.as_ref().is_some_and(|root| root.name == "ListBucketResult" || leaves(root).is_empty()) {
        // A store that does not know a subresource may list the bucket instead.
        return Ok(None);
    }
    Ok(Some(document))
}

/// A form of a document that does not depend on its layout.
fn meaning(document: &[u8]) -> Value {
    let as_xml = |_| Element::parse(document).map(|root| leaves(&root)).unwrap_or_default().into();
    let mut value = serde_json::from_slice(document).unwrap_or_else(as_xml);
    sort_strings(&mut value);
    value
}

/// The content of each child that has any, sorted.
fn leaves(element: &Element) -> Vec<String> {
    let describe = |child: &Element| {
        let content = child.get_text().map_or_else(|| leaves(child).join(","), |text| format!("{text:?}"));
        (!content.is_empty()).then(|| format!("{}({content})", child.name))
    };
    let mut leaves: Vec<String> = children(element).filter_map(describe).collect();
    leaves.sort_unstable();
    leaves
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rules_for_reads_alone_are_left_out() {
        let rule = |id: &str, events: &[&str]| {
            let events: String = events.iter().map(|name| format!("<Event>s3:{name}:*</Event>")).collect();
            format!("<QueueConfiguration><Id>{id}</Id>{events}</QueueConfiguration>")
        };
        let kept = |rules: String| {
            let document = format!("<NotificationConfiguration>{rules}</NotificationConfiguration>");
            without_read_rules(document.as_bytes()).map(|kept| String::from_utf8(kept).expect("text"))
        };
        let mixed = rule("mixed", &["ObjectAccessed", "ObjectCreated"]);
        assert_eq!(kept(mixed.clone()), None);
        let rest = kept(rule("reads", &["ObjectAccessed"]) + &mixed).expect("a rule is left out");
        assert!(rest.contains("mixed") && !rest.contains("reads"), "{rest}");
    }
}
