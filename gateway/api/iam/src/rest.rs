//! Authenticates a request to another interface on the S3 port that is signed over its whole body, as MinIO's admin calls are.

use crate::{Iam, Refusal, signature::Signed, unknown_token};
use holdfast_boxed::boxed;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::Who;
use hyper::http::request::Parts;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// The characters that a signature's canonical query encodes.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// A request whose signature is correct. It has no `Debug`, because it holds the secret.
pub struct Verified {
    pub who: Who,
    pub access_key: String,
    pub secret: String,
    /// The key is from STS.
    pub is_temporary: bool,
    /// The query's decoded parameters, sorted as they were signed.
    pub query: Vec<(String, String)>,
}

/// The parameters and the canonical form of a query.
fn canonical_query(query: &str) -> (Vec<(String, String)>, String) {
    let encode = |text: &str| utf8_percent_encode(text, RESERVED).to_string();
    let mut pairs: Vec<(String, String)> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
    // MinIO's clients sign the values of a repeated name in the order in which they send them.
    pairs.sort_by(|one, other| one.0.cmp(&other.0));
    let parts: Vec<String> =
        pairs.iter().map(|(name, value)| format!("{}={}", encode(name), encode(value))).collect();
    (pairs, parts.join("&"))
}

impl Iam {
    /// Checks a request's signature against the hash of `body`, and finds its caller in the newest identities.
    ///
    /// # Errors
    /// If the request is unsigned, its key or signature is not valid, or the metadata service does not answer.
    #[boxed]
    pub async fn verify(&self, head: &Parts, body: &[u8]) -> Result<Verified, Refusal> {
        let (query, canonical) = canonical_query(head.uri.query().unwrap_or_default());
        let signed = Signed::read(&head.headers)?.filter(|signed| signed.service == "s3");
        let mut signed = signed.ok_or_else(|| Refusal::denied("The request must be signed for S3"))?;
        signed.method = head.method.as_str();
        signed.query = &canonical;
        let (who, _) = self.identify(&signed, &head.headers, head.uri.path(), body, unix_ms()).await?;
        let secret =
            self.identities.secret_of(signed.access_key).await.ok().flatten().ok_or_else(unknown_token)?;
        // The key's secret may have been replaced since the check.
        signed.check(secret.expose(), &head.headers, head.uri.path(), body, unix_ms() / 1000)?;
        Ok(Verified {
            who,
            access_key: signed.access_key.to_owned(),
            secret: secret.expose().to_owned(),
            is_temporary: signed.token.is_some(),
            query,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_is_sorted_and_encoded() {
        let (_, canonical) = canonical_query("users=b%40x&users=a+c&all&listType=svcacc-only");
        assert_eq!(canonical, "all=&listType=svcacc-only&users=b%40x&users=a%20c");
    }

    #[test]
    fn the_signature_of_mc_covers_the_method_the_query_and_the_body() {
        let authorization = "AWS4-HMAC-SHA256 Credential=minio-root/20261230//s3/aws4_request, \
            SignedHeaders=host;x-amz-content-sha256;x-amz-date, \
            Signature=b01a7f76684057ece5263e3abdef531d3219ad7b7112a9d87b1fa56e0ccd74ad";
        let mut headers = hyper::HeaderMap::new();
        for (name, value) in [
            ("authorization", authorization),
            ("host", "127.0.0.1:19463"),
            ("x-amz-content-sha256", "49af12df60a92e027efe00cf7bccadefd45ccb49df9a90d074972af9e3d83218"),
            ("x-amz-date", "20261230T123643Z"),
        ] {
            headers.insert(name, hyper::header::HeaderValue::from_static(value));
        }
        let body = hex::decode(concat!(
            "2c1b3f2124926b44c071d251d1ab0c2895b525b398db943cfc79f5b3a192a3bb00c24152b13cf8968946ba7db11deed222b1",
            "ba36413a95efde1a10df2ea86a8a4ba348c1a8fb3dd04614965c19b1b4baa8ab134d4970cf216605200e1e523f50f5dd8b8dc6"
        ))
        .unwrap();
        for (method, query, body, is_valid) in [
            ("PUT", "accessKey=alice", &body[..], true),
            ("DELETE", "accessKey=alice", &body[..], false),
            ("PUT", "accessKey=bob", &body[..], false),
            ("PUT", "accessKey=alice", &body[1..], false),
        ] {
            let mut signed = Signed::read(&headers).unwrap().unwrap();
            (signed.method, signed.query) = (method, query);
            let checked =
                signed.check("root-secret-1234", &headers, "/minio/admin/v3/add-user", body, 1798634203);
            assert_eq!(checked.is_ok(), is_valid, "{method} {query}");
        }
    }
}
