//! What an error's document says beside its code and its message ("Error responses", Amazon S3 API reference).

use super::{
    heard::Heard,
    refusals::{rewritten, with_message},
    scope::date_of,
    website::PlainPage,
};
use crate::{Query, error::DETAIL};
use holdfast_gateway_common::{
    clock::{rfc3339_s, unix_ms},
    s3_client::child_text,
    text::escaped,
};
use hyper::{Method, Response, header};
use percent_encoding::percent_decode_str;

/// Which request an error is about.
pub struct Failed<'a> {
    pub heard: &'a Heard,
    pub bucket: &'a str,
    /// As the path has it.
    pub key: &'a str,
    /// The request's id, and the gateway's.
    pub ids: (&'a str, &'a str),
}

type Detail = (String, String);

impl Failed<'_> {
    /// What follows from the error's code, its text and the request alone.
    fn known(&self, code: &str, text: &str) -> Vec<Detail> {
        let query = Query::parse(self.heard.uri.query().unwrap_or_default());
        let asked = |name: &str| query.get(name).unwrap_or_default().to_owned();
        let key = || percent_decode_str(self.key).decode_utf8_lossy().into_owned();
        let of_bucket = [
            "BucketAlreadyExists",
            "BucketAlreadyOwnedByYou",
            "BucketNotEmpty",
            "InvalidBucketName",
            "NoSuchCORSConfiguration",
            "NoSuchLifecycleConfiguration",
            "NoSuchPublicAccessBlockConfiguration",
            "NoSuchTagSet",
            "NoSuchWebsiteConfiguration",
        ];
        let details = match code {
            "NoSuchKey" => vec![("Key", key())],
            "NoSuchVersion" => vec![("Key", key()), ("VersionId", asked("versionId"))],
            "NoSuchUpload" | "InvalidPart" | "InvalidPartOrder" => vec![("UploadId", asked("uploadId"))],
            "MethodNotAllowed" => {
                let kind = match (self.bucket, self.key) {
                    ("", _) => "SERVICE",
                    (_, "") => "BUCKET",
                    _ if query.get("uploadId").is_some() => "UPLOAD",
                    _ => "OBJECT",
                };
                vec![("Method", self.heard.method.to_string()), ("ResourceType", kind.to_owned())]
            }
            "PreconditionFailed" => {
                self.heard.condition.iter().map(|name| ("Condition", (*name).to_owned())).collect()
            }
            "SignatureDoesNotMatch" => {
                let key = self.heard.access_key().map(|key| ("AWSAccessKeyId", key));
                let host = self.heard.host.iter().flat_map(|host| host.to_str());
                let hint = ("Hint", "A proxy must pass on the Host header and the path unchanged".to_owned());
                key.into_iter().chain(host.map(|host| ("Host", host.to_owned()))).chain([hint]).collect()
            }
            "AccessDenied" if text.contains("Request has expired") => expired(&query).unwrap_or_default(),
            // What a bucket does not have, or that there is none.
            _ if of_bucket.contains(&code)
                || code.starts_with("NoSuchBucket")
                || code.ends_with("NotFoundError") =>
            {
                vec![("BucketName", self.bucket.to_owned())]
            }
            _ => Vec::new(),
        };
        details.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// All that is said, with what the error was made with.
    fn all(&self, code: &str, text: &str, given: Vec<Detail>) -> Vec<Detail> {
        let mut all = self.known(code, text);
        all.retain(|(name, _)| !given.iter().any(|(given, _)| given == name));
        all.extend(given);
        let (id, host) = self.ids;
        all.extend([("RequestId".to_owned(), id.to_owned()), ("HostId".to_owned(), host.to_owned())]);
        all
    }
}

/// Since when a presigned request is of no use any more.
fn expired(query: &Query) -> Option<Vec<(&'static str, String)>> {
    let seconds = query.get("X-Amz-Expires")?;
    let signed = date_of(query.get("X-Amz-Date")?)?.unix_timestamp();
    let until_ms = u64::try_from(signed).ok()?.checked_add(seconds.parse().ok()?)?.checked_mul(1000)?;
    Some(vec![
        ("X-Amz-Expires", seconds.to_owned()),
        ("Expires", rfc3339_s(until_ms)),
        ("ServerTime", rfc3339_s(unix_ms())),
    ])
}

/// The details that an error was made with; nobody outside sees how they came here.
fn given(response: &mut Response<s3s::Body>) -> Vec<Detail> {
    let split = |value: &header::HeaderValue| {
        let (name, value) = value.to_str().ok()?.split_once('=')?;
        Some((name.to_owned(), percent_decode_str(value).decode_utf8_lossy().into_owned()))
    };
    let details = response.headers().get_all(DETAIL).iter().filter_map(split).collect();
    response.headers_mut().remove(DETAIL);
    details
}

/// An error with a complete document, and its code.
pub async fn complete(
    mut response: Response<s3s::Body>,
    failed: &Failed<'_>,
) -> (Response<s3s::Body>, Option<String>) {
    let given = given(&mut response);
    let is_xml = response.headers().get(header::CONTENT_TYPE).is_none_or(|kind| kind == "application/xml");
    let is_page = response.extensions().get::<PlainPage>().is_some();
    if !(is_xml || is_page) || failed.heard.method == Method::HEAD {
        return (response, None);
    }
    if is_page {
        let code = response.headers().get("x-amz-error-code").and_then(|code| code.to_str().ok());
        let code = code.map(str::to_owned);
        let edit = |text: &str| {
            let all = failed.all(code.as_deref().unwrap_or_default(), text, given);
            let item = |(name, value): &Detail| format!("<li>{name}: {}</li>\n", escaped(value));
            text.replacen("</ul>", &(all.iter().map(item).collect::<String>() + "</ul>"), 1)
        };
        return (rewritten(response, edit).await, code);
    }
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/xml"));
    let mut code = None;
    let edit = |text: &str| {
        code = child_text(text, "Code");
        let name = code.as_deref().unwrap_or_default();
        let element = |(name, value): &Detail| format!("<{name}>{}</{name}>", escaped(value));
        let details: String = failed.all(name, text, given).iter().map(element).collect();
        let text = with_message(text, name);
        // s3s quotes a malformed value after the second colon, and that may be a secret.
        let message = child_text(&text, "Message").unwrap_or_default();
        let reason = Vec::from_iter(message.split(": ").take(if message.starts_with("invalid ") {
            2
        } else {
            usize::MAX
        }));
        holdfast_gateway_common::meter::Meter::note(|facts| facts.reason = reason.join(": "));
        text.replacen("</Error>", &(details + "</Error>"), 1)
    };
    (rewritten(response, edit).await, code)
}
