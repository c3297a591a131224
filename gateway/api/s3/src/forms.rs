//! Uploads by browsers' forms. What a form asks for, and its policy foresees, is a PUT of whoever signed it: from there on it is
//! judged and carried out as any other.

mod policy;
mod reading;
mod signature;

pub use reading::Form;

use super::{
    S3Door, amended::Original, attributes::METADATA, buckets::BucketNames, digest::CHECKSUM,
    documents::malformed, error::argument,
};
use crate::{addressing::address_of, http::oversized};
use holdfast_core::limits::PUT_BYTES_MAX;
use holdfast_gateway_bucket::xml::from_xml;
use holdfast_gateway_common::{
    Peer,
    text::{PATH, escaped},
};
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode, Uri,
    header::{CONTENT_TYPE, ETAG, HOST, HeaderName, HeaderValue, LOCATION, REFERER, USER_AGENT},
    http::request::Parts,
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use policy::Policy;
use s3s::{S3Result, dto::Tagging, s3_error, validation::NameValidation};
use signature::signer;
use std::{collections::BTreeMap, ops::RangeInclusive};
use time::OffsetDateTime;
use url::Url;

/// What a form says, by its fields' names in small letters.
pub type Fields = BTreeMap<String, String>;

/// Fields that say what headers of the same name do. Others have no say: a form copies nothing, and grants nothing.
const HEADERS: [&str; 14] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
    "x-amz-date",
    "x-amz-object-lock-legal-hold",
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-security-token",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];

/// Headers or fields that keep an upload from replacing an object. They apply as in a PUT, or are refused.
const GUARDS: [&str; 3] = ["if-match", "if-none-match", crate::append::OFFSET];

/// Prefixes of further fields that count as headers.
const HEADERS_OF: [&str; 3] = [METADATA, "x-amz-server-side-encryption", CHECKSUM];

/// Marks an upload that came by a form.
#[derive(Debug, Clone)]
pub struct Posted {
    /// How many bytes the file may have.
    pub bytes: RangeInclusive<u64>,
    pub by_version_2: bool,
}

/// What the sender of a form is to hear when the file is stored.
pub struct Reply {
    bucket: String,
    key: String,
    /// Where the object is found.
    location: String,
    redirect: Option<Url>,
    status: StatusCode,
}

/// Tags as forms have them, as headers have them.
fn tags_as_header(xml: &str) -> S3Result<String> {
    let tagging = from_xml::<Tagging>(&crate::documents::plain_xml(xml.as_bytes())?).ok_or_else(malformed)?;
    let encode = |text: &Option<String>| {
        utf8_percent_encode(text.as_deref().unwrap_or_default(), NON_ALPHANUMERIC).to_string()
    };
    let pairs = tagging.tag_set.iter().map(|tag| format!("{}={}", encode(&tag.key), encode(&tag.value)));
    Ok(pairs.collect::<Vec<_>>().join("&"))
}

/// What a form says in its fields, where a request says it in headers. Of its own, those count that say who asks.
fn headers_of(fields: &Fields, own: &HeaderMap) -> S3Result<HeaderMap> {
    let mut headers = HeaderMap::new();
    for name in [USER_AGENT, REFERER].into_iter().chain(GUARDS.map(HeaderName::from_static)) {
        own.get(&name).and_then(|value| headers.insert(name, value.clone()));
    }
    let mut say = |name: &str, value: &str| -> S3Result<()> {
        let header = HeaderName::try_from(name).ok().zip(HeaderValue::from_bytes(value.as_bytes()).ok());
        let (name, value) = header
            .ok_or_else(|| argument(name, "The form field's name or value is not valid in an HTTP header"))?;
        headers.insert(name, value);
        Ok(())
    };
    let is_said = |name: &str, value: &str| !value.is_empty() || name.starts_with(METADATA);
    for (name, value) in fields.iter().filter(|(name, value)| is_said(name, value)) {
        let is_header = HEADERS.contains(&name.as_str())
            || GUARDS.contains(&name.as_str())
            || HEADERS_OF.iter().any(|start| name.starts_with(start));
        match name.as_str() {
            "acl" => say("x-amz-acl", value)?,
            "tagging" => say("x-amz-tagging", &tags_as_header(value)?)?,
            _ if is_header => say(name, value)?,
            _ => {}
        }
    }
    Ok(headers)
}

/// The upload that a form with this head asks for, which is to be carried out as it is, and what its sender is to hear then.
///
/// # Errors
/// Where it is malformed, is signed by nobody who is known here, or asks for what its policy does not foresee.
pub async fn upload(
    mut form: Form,
    door: &S3Door,
    bucket: &str,
    mut head: Parts,
) -> S3Result<(Request<s3s::Body>, Reply)> {
    // It is to lead nowhere else.
    if !BucketNames.validate_bucket_name(bucket) {
        return Err(s3_error!(InvalidBucketName, "The specified bucket is not valid."));
    }
    let now = OffsetDateTime::now_utc();
    let signer = signer(door, &form.fields, now).await?;
    // What the form says of that does not count.
    form.fields.insert("bucket".to_owned(), bucket.to_owned());
    let policy = form.fields.get("policy").map(|policy| Policy::parse(policy)).transpose()?;
    policy.iter().try_for_each(|policy| policy.check(&form.fields, now))?;
    // Without a key it would be about the bucket.
    let key = form.fields.get("key").filter(|key| !key.is_empty()).ok_or_else(|| {
        argument(
            "key",
            "Bucket POST must contain a field named 'key'.  If it is specified, please check the order of the fields.",
        )
    })?;
    let location = address_of(&head.headers, head.extensions.get::<Peer>().copied(), bucket, key);
    let reply = Reply::wanted(&form.fields, bucket, key, location);
    let headers = headers_of(&form.fields, &head.headers)?;
    if let Some(refused) = oversized(&headers) {
        return Err(refused);
    }
    let path = format!("/{bucket}/{}", utf8_percent_encode(key, PATH));
    let uri: Uri = path.parse().map_err(|_| s3_error!(KeyTooLongError, "Your key is too long"))?;
    if let Some(trimmed) = door.trimmed_path(bucket, &format!("/{bucket}/{key}"), key).await? {
        head.extensions.insert(trimmed);
    }
    head.extensions.insert(Posted {
        bytes: policy.map_or(0..=PUT_BYTES_MAX, |policy| policy.bytes()),
        by_version_2: signer.as_ref().is_some_and(|signer| signer.by_version_2),
    });
    let credentials = signer.map(|signer| signer.credentials);
    let original = Original { uri, headers, credentials, trailing_headers: None };
    let mut request = original.again(Method::PUT, form.file, head.extensions);
    // A name of the service itself: the path says which bucket.
    request.headers_mut().insert(HOST, HeaderValue::from_static("localhost"));
    Ok((request, reply))
}

impl Reply {
    fn wanted(fields: &Fields, bucket: &str, key: &str, location: String) -> Self {
        let redirect = fields.get("success_action_redirect").or_else(|| fields.get("redirect"));
        // What leads nowhere was not said.
        let redirect = redirect.and_then(|url| Url::parse(url).ok()).filter(Url::has_host);
        let status = match fields.get("success_action_status").map(String::as_str) {
            Some("200") => StatusCode::OK,
            Some("201") => StatusCode::CREATED,
            Some(_) | None => StatusCode::NO_CONTENT,
        };
        Self { bucket: bucket.to_owned(), key: key.to_owned(), location, redirect, status }
    }

    /// What is said of a file that was stored. Refusals stay what they are.
    pub fn to(self, mut stored: Response<s3s::Body>) -> Response<s3s::Body> {
        if !stored.status().is_success() {
            return stored;
        }
        let Self { bucket, key, location, redirect, status } = self;
        let etag =
            stored.headers().get(ETAG).and_then(|etag| etag.to_str().ok()).unwrap_or_default().to_owned();
        let (status, location) = match redirect {
            Some(mut url) => {
                let said = [("bucket", bucket.as_str()), ("key", &key), ("etag", &etag)];
                url.query_pairs_mut().extend_pairs(said);
                (StatusCode::SEE_OTHER, url.into())
            }
            None => (status, location),
        };
        *stored.status_mut() = status;
        if status == StatusCode::CREATED {
            let [place, bucket, key, etag] = [&location, &bucket, &key, &etag].map(|text| escaped(text));
            *stored.body_mut() = s3s::Body::from(format!(
                "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<PostResponse><Location>{place}</Location><Bucket>{bucket}</Bucket><Key>{key}</Key><ETag>{etag}</ETag></PostResponse>"
            ));
            stored.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/xml"));
        }
        if let Ok(location) = HeaderValue::from_str(&location) {
            stored.headers_mut().insert(LOCATION, location);
        }
        stored
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::documents::to_xml;
    use holdfast_gateway_bucket::xml::tag_set;

    #[test]
    fn tags_survive_the_way_into_a_header() {
        let tags = vec![("a b".to_owned(), "1&2=3".to_owned()), ("ü".to_owned(), String::new())];
        let xml = to_xml(&Tagging { tag_set: tag_set(&tags) }).expect("XML");
        assert_eq!(tags_as_header(&xml).expect("tags"), "a%20b=1%262%3D3&%C3%BC=");
        assert!(tags_as_header("<Tagging").is_err());
    }

    #[test]
    fn fields_are_heard_that_a_form_may_say() {
        let said = [("acl", "private"), ("x-amz-copy-source", "b/k"), ("x-amz-meta-a", "ü"), ("expires", "")];
        let fields = said.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let own = HeaderMap::from_iter([
            (USER_AGENT, HeaderValue::from_static("u")),
            (HOST, HeaderValue::from_static("h")),
        ]);
        let headers = headers_of(&fields, &own).expect("headers");
        let mut names: Vec<&str> = headers.keys().map(HeaderName::as_str).collect();
        names.sort_unstable();
        assert_eq!(names, ["user-agent", "x-amz-acl", "x-amz-meta-a"]);
        assert!(headers_of(&Fields::from([("content-type".to_owned(), "a\nb".to_owned())]), &own).is_err());
    }
}
