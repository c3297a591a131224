//! Events in the format that receivers written for MinIO expect.

use super::Event;
use holdfast_meta_raft_machine::records::{Attributes, Bucket, BucketConfig, Change};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value, json};

/// The characters that Go's `url.QueryEscape` keeps. It writes a space as `+`.
const KEY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// MinIO encodes a record's key for targets, and not for listeners.
#[derive(Clone, Copy)]
pub enum Reader<'a> {
    /// With the id of its rule.
    Target(&'a str),
    Listener {
        may_read_object: bool,
    },
}

/// The name of a user metadata header as Go writes it, such as `X-Amz-Meta-Order-Id`.
fn header_name(name: &str) -> String {
    let mut header = "X-Amz-Meta-".to_owned();
    for letter in name.chars() {
        header.push(if header.ends_with('-') { letter.to_ascii_uppercase() } else { letter });
    }
    header
}

/// An object's headers under the names that MinIO gives them in events and listings.
pub fn user_metadata(attributes: &Attributes) -> Map<String, Value> {
    let standard = [
        ("content-type", &attributes.content_type),
        ("cache-control", &attributes.cache_control),
        ("content-disposition", &attributes.content_disposition),
        ("content-encoding", &attributes.content_encoding),
        ("content-language", &attributes.content_language),
        ("expires", &attributes.expires),
    ];
    let standard = standard.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value.clone()?)));
    let user = attributes.user.iter().map(|(name, value)| (header_name(name), value.clone()));
    standard.chain(user).map(|(name, value)| (name, Value::String(value))).collect()
}

/// MinIO's name for an S3 event, without `s3:`.
pub fn name_of(event: &str) -> &str {
    match event {
        "ObjectTagging:Put" => "ObjectCreated:PutTagging",
        "ObjectTagging:Delete" => "ObjectCreated:DeleteTagging",
        "LifecycleExpiration:Delete" => "ObjectRemoved:Delete",
        "LifecycleExpiration:DeleteMarkerCreated" => "ObjectRemoved:DeleteMarkerCreated",
        "LifecycleTransition" => "ObjectTransition:Complete",
        same => same,
    }
}

/// The name by which a listener or a rule for MinIO selects an event. The expiry of an earlier version has none: spaces
/// do that by default, and a mirror would delete the current file.
pub fn selected_as<'a>(event: &Event<'a>) -> Option<&'a str> {
    (event.record.change != Change::Prune).then(|| name_of(event.name))
}

/// An event as MinIO writes it.
pub fn message(
    bucket: &Bucket,
    config: &BucketConfig,
    event: &Event<'_>,
    sequencer_base: u64,
    reader: Reader<'_>,
) -> Value {
    let (name, key) = (format!("s3:{}", name_of(event.name)), String::from_utf8_lossy(&event.record.key));
    let (rule, shown_key, may_read) = match reader {
        Reader::Target(rule) => (rule, utf8_percent_encode(&key, KEY).to_string().replace("%20", "+"), true),
        Reader::Listener { may_read_object } => ("Config", key.to_string(), may_read_object),
    };
    let mut record = super::message(bucket, config, event, sequencer_base, rule)["Records"][0].take();
    record["eventName"] = json!(name);
    record["eventVersion"] = json!("2.0");
    record["eventSource"] = json!("minio:s3");
    record["requestParameters"]["principalId"] = record["userIdentity"]["principalId"].clone();
    record["requestParameters"]["region"] = record["awsRegion"].clone();
    record["source"] =
        json!({"host": record["requestParameters"]["sourceIPAddress"], "port": "", "userAgent": ""});
    let object = &mut record["s3"]["object"];
    object["key"] = json!(shown_key);
    if name.starts_with("s3:ObjectCreated:") {
        if let Some(made) = &event.made {
            (object["size"], object["eTag"]) = (json!(made.bytes), json!(made.etag.to_string()));
        }
        if let Some((version, _)) = event.version.filter(|_| may_read) {
            let mut metadata = user_metadata(&version.attributes);
            object["contentType"] =
                metadata.entry("content-type").or_insert(json!("binary/octet-stream")).clone();
            object["userMetadata"] = Value::Object(metadata);
        }
    }
    json!({"EventName": name, "Key": format!("{}/{key}", bucket.name), "Records": [record]})
}
