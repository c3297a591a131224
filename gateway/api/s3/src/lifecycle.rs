//! Lifecycle rules of buckets: kept, checked, and told with each object.

use super::{
    S3Door,
    access::scene,
    attributes::{http_date, second},
    documents::{kept, malformed, set, to_xml},
    error,
    extras::header,
};
use holdfast_gateway_bucket::{
    BucketView,
    lifecycle::{
        SMALL,
        rules::{self, COLDER, Day, Small, expiry},
    },
    xml::{from_xml, unix_ms_of},
};
use holdfast_meta_raft_machine::ask::Object;
use hyper::StatusCode;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        BucketLifecycleConfiguration, DeleteBucketLifecycleInput, DeleteBucketLifecycleOutput,
        ExpirationStatus, GetBucketLifecycleConfigurationInput, GetBucketLifecycleConfigurationOutput,
        LifecycleRule, LifecycleRuleFilter, PutBucketLifecycleConfigurationInput,
        PutBucketLifecycleConfigurationOutput, Timestamp, TransitionDefaultMinimumObjectSize,
    },
    s3_error,
};
use std::collections::BTreeSet;

/// Rules that a bucket may have, as in S3.
const RULES_MAX: usize = 1000;

const ID_BYTES_MAX: usize = 255;

/// The header that says which small objects stay in their storage class.
const SMALL_HEADER: &str = "x-amz-transition-default-minimum-object-size";

/// A rule's id as headers have it, whatever its author has called it.
fn in_header(id: &str) -> String {
    const KEPT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(id, KEPT).to_string()
}

/// What S3 says of when an object goes that was written at `written_ms`: the date, in real days, and the rule.
pub fn expiration(
    bucket: &BucketView,
    key: &str,
    bytes: u64,
    tags: &[(String, String)],
    written_ms: u64,
) -> Option<String> {
    let (at, id) = expiry(&bucket.lifecycle, key.as_bytes(), bytes, tags, written_ms, Day::REAL)?;
    let date = http_date(at)?;
    Some(format!("expiry-date=\"{date}\", rule-id=\"{}\"", in_header(id)))
}

/// When an upload that began at `began_ms` is given up, in real days, and the rule.
pub fn given_up(bucket: &BucketView, key: &str, began_ms: u64) -> Option<(Timestamp, String)> {
    let (at, id) = rules::given_up(&bucket.lifecycle, key.as_bytes(), began_ms, Day::REAL)?;
    Some((second(at), in_header(id)))
}

/// The same of an object that is there: the past does not expire by this rule.
pub fn expiration_of(bucket: &BucketView, key: &str, object: &Object) -> Option<String> {
    let version = &object.version;
    let told = || expiration(bucket, key, version.bytes, &object.extra.tags, version.modified_ms);
    if object.latest { told() } else { None }
}

/// Which small objects stay where they are, as S3 names it where nobody did.
fn told(small: Option<String>) -> TransitionDefaultMinimumObjectSize {
    let by_default = TransitionDefaultMinimumObjectSize::ALL_STORAGE_CLASSES_128K;
    small.map_or_else(|| TransitionDefaultMinimumObjectSize::from_static(by_default), Into::into)
}

pub fn get_bucket_lifecycle_configuration(
    _door: &S3Door,
    request: S3Request<GetBucketLifecycleConfigurationInput>,
) -> S3Result<S3Response<GetBucketLifecycleConfigurationOutput>> {
    let scene = scene(&request)?;
    let absent = || {
        let text = "The lifecycle configuration does not exist";
        error::custom("NoSuchLifecycleConfiguration", StatusCode::NOT_FOUND, text)
    };
    let text = kept(scene.bucket()?, "lifecycle", absent)?;
    let rules = from_xml::<BucketLifecycleConfiguration>(text).map(|config| config.rules);
    let small = scene.bucket()?.config.documents.get(SMALL).cloned();
    let transition_default_minimum_object_size = Some(told(small));
    Ok(S3Response::new(GetBucketLifecycleConfigurationOutput {
        rules,
        transition_default_minimum_object_size,
    }))
}

fn positive(days: Option<i32>, what: &str) -> S3Result<()> {
    match days {
        Some(..=0) => Err(s3_error!(InvalidArgument, "'{what}' must be a positive integer")),
        Some(_) | None => Ok(()),
    }
}

fn is_midnight(at: &Timestamp) -> bool {
    unix_ms_of(at).is_multiple_of(Day::REAL.0)
}

/// Whether a rule moves objects to other storage classes.
fn moves(rule: &LifecycleRule) -> bool {
    rule.transitions.as_ref().is_some_and(|list| !list.is_empty())
        || rule.noncurrent_version_transitions.as_ref().is_some_and(|list| !list.is_empty())
}

fn check_transitions(rule: &LifecycleRule) -> S3Result<()> {
    let mut classes = BTreeSet::new();
    let (mut days, mut dates) = (0, 0);
    for wanted in rule.transitions.iter().flatten() {
        let class = wanted.storage_class.as_ref().map(|class| class.as_str()).ok_or_else(malformed)?;
        if !COLDER.contains(&class) || wanted.days.is_some() == wanted.date.is_some() {
            return Err(malformed());
        }
        if wanted.days.is_some_and(|days| days < 0) {
            return Err(s3_error!(InvalidArgument, "'Days' for Transition action must be nonnegative"));
        }
        if wanted.date.as_ref().is_some_and(|at| !is_midnight(at)) {
            return Err(s3_error!(InvalidArgument, "'Date' must be at midnight GMT"));
        }
        days += i32::from(wanted.days.is_some());
        dates += i32::from(wanted.date.is_some());
        if !classes.insert(class) {
            return Err(s3_error!(
                InvalidRequest,
                "'StorageClass' must be different for 'Transition' actions in same 'Rule'"
            ));
        }
        let expires = rule.expiration.as_ref().and_then(|expiration| expiration.days);
        if expires.zip(wanted.days).is_some_and(|(expires, moves)| expires <= moves) {
            return Err(s3_error!(
                InvalidArgument,
                "'Days' in the Expiration action for filter must be greater than 'Days' in the Transition action"
            ));
        }
    }
    if days > 0 && dates > 0 {
        return Err(s3_error!(
            InvalidRequest,
            "Found mixed 'Date' and 'Days' based Transition actions in lifecycle rule"
        ));
    }
    for wanted in rule.noncurrent_version_transitions.iter().flatten() {
        let class = wanted.storage_class.as_ref().map(|class| class.as_str()).ok_or_else(malformed)?;
        if !COLDER.contains(&class) || wanted.noncurrent_days.is_none_or(|days| days < 0) {
            return Err(malformed());
        }
        positive(wanted.newer_noncurrent_versions, "NewerNoncurrentVersions")?;
    }
    Ok(())
}

/// Refuses filters that mean nothing, and actions that are not about tags or sizes in rules that are: they would never act.
fn check_filter(rule: &LifecycleRule, filter: &LifecycleRuleFilter) -> S3Result<()> {
    let and = filter.and.as_ref();
    let tags = filter.tag.iter().chain(and.and_then(|and| and.tags.as_ref()).into_iter().flatten());
    let names: Vec<_> = tags.map(|tag| tag.key.as_deref().unwrap_or_default()).collect();
    if names.iter().collect::<BTreeSet<_>>().len() < names.len() {
        return Err(s3_error!(InvalidRequest, "Duplicate Tag Keys are not allowed."));
    }
    let sizes = [
        filter.object_size_greater_than,
        filter.object_size_less_than,
        and.and_then(|and| and.object_size_greater_than),
        and.and_then(|and| and.object_size_less_than),
    ];
    let single = [
        filter.prefix.is_some(),
        filter.tag.is_some(),
        filter.object_size_greater_than.is_some(),
        filter.object_size_less_than.is_some(),
        and.is_some(),
    ];
    // What cannot be meant must not mean more than was meant.
    let negative = sizes.into_iter().flatten().any(|size| size < 0);
    if negative || names.contains(&"") || single.into_iter().filter(|one| *one).count() > 1 {
        return Err(malformed());
    }
    let [greater, less] = [sizes[0].or(sizes[2]), sizes[1].or(sizes[3])];
    if greater.zip(less).is_some_and(|(greater, less)| greater >= less) {
        let text = "ObjectSizeLessThan must be greater than ObjectSizeGreaterThan";
        return Err(s3_error!(InvalidRequest, "{text}"));
    }
    let (by_tags, by_size) = (!names.is_empty(), sizes.iter().any(Option::is_some));
    let aborts = rule.abort_incomplete_multipart_upload.is_some();
    let markers =
        rule.expiration.as_ref().is_some_and(|wanted| wanted.expired_object_delete_marker.is_some());
    let text = match () {
        () if aborts && by_tags => "AbortIncompleteMultipartUpload cannot be specified with Tags.",
        () if aborts && by_size => "AbortIncompleteMultipartUpload cannot be specified with Object Size.",
        () if markers && by_tags => "ExpiredObjectDeleteMarker cannot be specified with Tags.",
        () => return Ok(()),
    };
    Err(s3_error!(InvalidRequest, "{text}"))
}

fn check(rule: &LifecycleRule) -> S3Result<()> {
    if ![ExpirationStatus::ENABLED, ExpirationStatus::DISABLED].contains(&rule.status.as_str()) {
        return Err(malformed());
    }
    if rule.id.as_ref().is_some_and(|id| id.len() > ID_BYTES_MAX) {
        return Err(s3_error!(InvalidArgument, "ID length should not exceed allowed limit of 255"));
    }
    if rule.filter.is_none() == rule.prefix.is_none() {
        return Err(malformed());
    }
    rule.filter.as_ref().map_or(Ok(()), |filter| check_filter(rule, filter))?;
    check_transitions(rule)?;
    if let Some(wanted) = &rule.expiration {
        positive(wanted.days, "Days for Expiration action")?;
        let ways =
            [wanted.days.is_some(), wanted.date.is_some(), wanted.expired_object_delete_marker.is_some()];
        if ways.into_iter().filter(|way| *way).count() != 1 {
            return Err(malformed());
        }
        if wanted.date.as_ref().is_some_and(|at| !is_midnight(at)) {
            return Err(s3_error!(InvalidArgument, "'Date' must be at midnight GMT"));
        }
    }
    if let Some(wanted) = &rule.noncurrent_version_expiration {
        positive(wanted.noncurrent_days, "NoncurrentDays for NoncurrentVersionExpiration action")?;
        positive(wanted.newer_noncurrent_versions, "NewerNoncurrentVersions")?;
        if wanted.noncurrent_days.is_none() {
            let text =
                "NoncurrentVersionExpiration needs NoncurrentDays: with mc, add --noncurrent-expire-days 1";
            return Err(s3s::s3_error!(MalformedXML, "{text}"));
        }
    }
    if let Some(wanted) = &rule.abort_incomplete_multipart_upload {
        positive(
            wanted.days_after_initiation,
            "DaysAfterInitiation for AbortIncompleteMultipartUpload action",
        )?;
        if wanted.days_after_initiation.is_none() {
            return Err(malformed());
        }
    }
    let nothing = rule.expiration.is_none()
        && rule.noncurrent_version_expiration.is_none()
        && !moves(rule)
        && rule.abort_incomplete_multipart_upload.is_none();
    if nothing {
        return Err(s3_error!(InvalidRequest, "At least one action needs to be specified in a rule"));
    }
    Ok(())
}

pub async fn put_bucket_lifecycle_configuration(
    door: &S3Door,
    request: S3Request<PutBucketLifecycleConfigurationInput>,
) -> S3Result<S3Response<PutBucketLifecycleConfigurationOutput>> {
    let scene = scene(&request)?;
    let mut config = request.input.lifecycle_configuration.ok_or_else(malformed)?;
    if config.rules.is_empty() || config.rules.len() > RULES_MAX {
        return Err(malformed());
    }
    config.rules.iter().try_for_each(check)?;
    for rule in &mut config.rules {
        rule.id.get_or_insert_with(|| format!("{:032x}", rand::random::<u128>()));
    }
    let ids: BTreeSet<_> = config.rules.iter().map(|rule| &rule.id).collect();
    if ids.len() != config.rules.len() {
        return Err(s3_error!(
            InvalidArgument,
            "Rule ID must be unique. Found same ID for more than one rule"
        ));
    }
    if config.rules.iter().any(moves) {
        door.allow_storage_classes(scene.bucket()?).await.map_err(error::gateway)?;
    }
    let small = header(&request.headers, SMALL_HEADER)?.map(str::to_owned);
    if small.as_ref().is_some_and(|name| Small::named(name).is_none()) {
        let name = small.unwrap_or_default();
        return Err(s3_error!(InvalidRequest, "Invalid TransitionDefaultMinimumObjectSize found: {name}"));
    }
    if scene.bucket()?.config.documents.get(SMALL) != small.as_ref() {
        set(door, scene.bucket()?, SMALL, small.clone()).await?;
    }
    set(door, scene.bucket()?, "lifecycle", Some(to_xml(&config)?)).await?;
    let transition_default_minimum_object_size = Some(told(small));
    Ok(S3Response::new(PutBucketLifecycleConfigurationOutput { transition_default_minimum_object_size }))
}

pub async fn delete_bucket_lifecycle(
    door: &S3Door,
    request: S3Request<DeleteBucketLifecycleInput>,
) -> S3Result<S3Response<DeleteBucketLifecycleOutput>> {
    let scene = scene(&request)?;
    set(door, scene.bucket()?, "lifecycle", None).await?;
    Ok(S3Response::new(DeleteBucketLifecycleOutput::default()))
}
