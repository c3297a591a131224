//! Addresses and signatures of requests that Holdfast sends to an S3 server.

use crate::text::PATH;
use aws_credential_types::Credentials;
use aws_sigv4::{
    http_request::{
        PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SignatureLocation,
        SigningInstructions, SigningSettings, UriPathNormalizationMode, sign,
    },
    sign::v4::SigningParams,
};
use percent_encoding::{AsciiSet, utf8_percent_encode};
use reqwest::{
    Method, Url,
    header::{HeaderMap, HeaderName, HeaderValue},
};
use std::time::{Duration, SystemTime};
use thiserror::Error;

/// The characters that stay as they are in a query's names and values.
pub const QUERY: &AsciiSet = &PATH.add(b'/');

/// At the start of a store's host name, this selects virtual-hosted addresses.
const BUCKET_LABEL: &str = "{bucket}.";

/// A store's address without the `{bucket}.` of virtual-hosted addresses.
pub fn store_address(url: &Url) -> Url {
    let host = url.host_str().and_then(|host| host.strip_prefix(BUCKET_LABEL));
    host.and_then(|host| with_host(url, host)).unwrap_or_else(|| url.clone())
}

fn with_host(url: &Url, host: &str) -> Option<Url> {
    let mut url = url.clone();
    url.set_host(Some(host)).ok()?;
    Some(url)
}

/// Users choose bucket names, so no other text may become part of a host name.
fn is_dns_label(name: &str) -> bool {
    (1..=63).contains(&name.len())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
}

/// A header that cannot be sent.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct BadHeader(String);

/// An S3 server and an access key for it.
#[derive(Clone)]
pub struct Signer {
    base: Url,
    is_virtual_hosted: bool,
    region: String,
    credentials: Credentials,
}

impl Signer {
    pub fn new(base: Url, region: &str, access_key: &str, secret_key: &str) -> Self {
        let credentials = Credentials::new(access_key, secret_key, None, None, "holdfast");
        let address = store_address(&base);
        Self { is_virtual_hosted: address != base, base: address, region: region.to_owned(), credentials }
    }

    /// Signs with temporary credentials, if there is a token.
    pub fn with_session_token(self, token: Option<String>) -> Self {
        let (access_key, secret_key) =
            (self.credentials.access_key_id(), self.credentials.secret_access_key());
        let credentials = Credentials::new(access_key, secret_key, token, None, "holdfast");
        Self { credentials, ..self }
    }

    pub(super) fn is_bucket_in_host(&self, bucket: &str, key: &str) -> bool {
        let is_minio_admin = bucket == "minio" && key.starts_with("admin/v3/");
        self.is_virtual_hosted && is_dns_label(bucket) && !is_minio_admin
    }

    /// `None` for a key with `.` or `..` between slashes, which a URL cannot hold.
    pub fn url(&self, bucket: &str, key: &str, query: &[(&str, &str)]) -> Option<Url> {
        let encoded = utf8_percent_encode(key, PATH);
        let (mut url, path) = if self.is_bucket_in_host(bucket, key) {
            (with_host(&self.base, &format!("{bucket}.{}", self.base.host_str()?))?, format!("/{encoded}"))
        } else if key.is_empty() {
            (self.base.clone(), format!("/{bucket}"))
        } else {
            (self.base.clone(), format!("/{bucket}/{encoded}"))
        };
        let pair = |(name, value): &(&str, &str)| {
            format!("{}={}", utf8_percent_encode(name, QUERY), utf8_percent_encode(value, QUERY))
        };
        let query = query.iter().map(pair).collect::<Vec<_>>().join("&");
        url.set_path(&path);
        url.set_query(Some(&*query).filter(|query| !query.is_empty()));
        (url.path() == path).then_some(url)
    }

    /// `headers` and the headers of their signature. Without `body`, the signature does not cover the body.
    ///
    /// # Errors
    /// If a name or a value is not allowed in a header.
    pub fn sign(
        &self,
        method: &Method,
        url: &Url,
        headers: &[(String, String)],
        body: Option<&[u8]>,
    ) -> Result<HeaderMap, BadHeader> {
        let body = body.map_or(SignableBody::UnsignedPayload, SignableBody::Bytes);
        let mut settings = SigningSettings::default();
        settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
        let instructions = self.instructions(settings, method, url, headers, body)?;
        let given = || headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let mut signed = HeaderMap::new();
        for (name, value) in given().chain(instructions.headers()) {
            let name = HeaderName::from_bytes(name.as_bytes()).map_err(|error| bad(&error))?;
            signed.insert(name, HeaderValue::from_bytes(value.as_bytes()).map_err(|error| bad(&error))?);
        }
        Ok(signed)
    }

    /// A URL with which anybody can GET `url` for a while.
    ///
    /// # Errors
    /// If the URL cannot be signed.
    pub fn presign(&self, url: &Url, lifetime: Duration) -> Result<String, BadHeader> {
        let mut settings = SigningSettings::default();
        settings.signature_location = SignatureLocation::QueryParams;
        settings.expires_in = Some(lifetime);
        let instructions =
            self.instructions(settings, &Method::GET, url, &[], SignableBody::UnsignedPayload)?;
        let added = instructions
            .params()
            .iter()
            .map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, QUERY)));
        Ok(format!(
            "{url}{}{}",
            if url.query().is_some() { '&' } else { '?' },
            added.collect::<Vec<_>>().join("&")
        ))
    }

    fn instructions(
        &self,
        mut settings: SigningSettings,
        method: &Method,
        url: &Url,
        headers: &[(String, String)],
        body: SignableBody<'_>,
    ) -> Result<SigningInstructions, BadHeader> {
        settings.percent_encoding_mode = PercentEncodingMode::Single;
        settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;
        let identity = self.credentials.clone().into();
        let params = SigningParams::builder().identity(&identity).region(&self.region).name("s3");
        let params =
            params.time(SystemTime::now()).settings(settings).build().map_err(|error| bad(&error))?.into();
        let headers = headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let request = SignableRequest::new(method.as_str(), url.as_str(), headers, body)
            .map_err(|error| bad(&error))?;
        Ok(sign(request, &params).map_err(|error| bad(&error))?.into_parts().0)
    }
}

fn bad(error: &dyn std::fmt::Display) -> BadHeader {
    BadHeader(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(base: &str, bucket: &str, key: &str) -> Option<String> {
        let signer = Signer::new(Url::parse(base).expect("a URL"), "us-east-1", "a", "s");
        signer.url(bucket, key, &[("id", "x/y=")]).map(String::from)
    }

    #[test]
    fn keys_are_encoded_once() {
        for (base, bucket) in [
            ("http://s3.test", "http://s3.test/box"),
            ("http://{bucket}.s3.test:81", "http://box.s3.test:81"),
        ] {
            assert_eq!(
                url(base, "box", "/a b/ü%2F+"),
                Some(format!("{bucket}//a%20b/%C3%BC%252F%2B?id=x%2Fy%3D"))
            );
            for key in ["a/../b", "./a", "a/.."] {
                assert_eq!(url(base, "box", key), None, "{key}");
            }
        }
    }

    #[test]
    fn a_bucket_that_is_no_dns_label_stays_in_the_path() {
        for bucket in ["", "Box", "a.b", "other.test/", "other.test:80", "a@b"] {
            assert_eq!(
                url("https://{bucket}.s3.test", bucket, ""),
                Some(format!("https://s3.test/{bucket}?id=x%2Fy%3D"))
            );
        }
    }

    #[test]
    fn a_session_token_is_sent_and_signed() {
        let url = Url::parse("http://127.0.0.1:9000/").expect("a URL");
        let signer =
            Signer::new(url.clone(), "us-east-1", "a", "s").with_session_token(Some("token".to_owned()));
        let headers = signer.sign(&Method::GET, &url, &[], None).expect("valid headers");
        assert_eq!(headers["x-amz-security-token"], "token");
        assert!(headers["authorization"].to_str().expect("text").contains("x-amz-security-token"));
    }
}
