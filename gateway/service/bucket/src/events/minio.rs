//! Events in the format that receivers written for MinIO expect.

use holdfast_meta_raft_machine::records::Attributes;
use serde_json::{Map, Value, json};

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

/// Converts an S3 event message. `object` is `BUCKET/KEY`, and `attributes` are those of the event's version, if it exists.
pub fn convert(mut message: Value, object: &str, attributes: Option<&Attributes>) -> Value {
    let mut record = message["Records"][0].take();
    let name = match record["eventName"].as_str().unwrap_or_default() {
        "ObjectTagging:Put" => "ObjectCreated:PutTagging",
        "ObjectTagging:Delete" => "ObjectCreated:DeleteTagging",
        "LifecycleExpiration:Delete" => "ObjectRemoved:Delete",
        "LifecycleExpiration:DeleteMarkerCreated" => "ObjectRemoved:DeleteMarkerCreated",
        "LifecycleTransition" => "ObjectTransition:Complete",
        same => same,
    };
    let name = format!("s3:{name}");
    record["eventName"] = json!(name);
    record["eventVersion"] = json!("2.0");
    record["eventSource"] = json!("minio:s3");
    record["requestParameters"]["principalId"] = record["userIdentity"]["principalId"].clone();
    record["requestParameters"]["region"] = record["awsRegion"].clone();
    record["source"] =
        json!({"host": record["requestParameters"]["sourceIPAddress"], "port": "", "userAgent": ""});
    let described = &mut record["s3"]["object"];
    described["key"] = json!(described["key"].as_str().unwrap_or_default().replace('/', "%2F"));
    if let Some(attributes) = attributes.filter(|_| name.starts_with("s3:ObjectCreated:")) {
        described["contentType"] = json!(attributes.content_type.as_deref().unwrap_or("binary/octet-stream"));
        described["userMetadata"] = Value::Object(user_metadata(attributes));
    }
    json!({"EventName": name, "Key": object, "Records": [record]})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_have_minios_names_and_fields() {
        let attributes = Attributes {
            content_type: Some("application/pdf".to_owned()),
            user: vec![("order-id".to_owned(), "7".to_owned())],
            ..Attributes::default()
        };
        let metadata = json!({"content-type": "application/pdf", "X-Amz-Meta-Order-Id": "7"});
        for (name, expected, metadata) in [
            ("ObjectCreated:Put", "s3:ObjectCreated:Put", &metadata),
            ("ObjectTagging:Put", "s3:ObjectCreated:PutTagging", &metadata),
            ("LifecycleExpiration:Delete", "s3:ObjectRemoved:Delete", &Value::Null),
        ] {
            let message = json!({"Records": [{"eventName": name, "s3": {"object": {"key": "s/a+b"}}}]});
            let event = convert(message, "inbox/s/a b", Some(&attributes));
            let record = &event["Records"][0];
            assert_eq!(event["EventName"], expected);
            assert_eq!(event["Key"], "inbox/s/a b");
            assert_eq!(record["eventName"], expected);
            assert_eq!(record["s3"]["object"]["key"], "s%2Fa+b");
            assert_eq!(&record["s3"]["object"]["userMetadata"], metadata);
        }
    }
}
