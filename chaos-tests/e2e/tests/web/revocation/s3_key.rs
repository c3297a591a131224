//! Access keys and STS sessions, and URLs that they sign.

use hmac::{Hmac, KeyInit, Mac};
use holdfast_e2e::{Client, client::Response, forger::date};
use sha2::{Digest, Sha256};

pub struct Key {
    pub access: String,
    pub secret: String,
    /// Of an STS session.
    pub token: Option<String>,
}

fn hmac(key: &[u8], text: &str) -> Vec<u8> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("any length is a key");
    mac.update(text.as_bytes());
    mac.finalize().into_bytes().to_vec()
}

impl Key {
    pub fn client(&self, address: &str) -> Client {
        Client::with_keys(address, &self.access, &self.secret)
    }

    pub fn get(&self, address: &str, path: &str) -> Response {
        let headers = Vec::from_iter(self.token.as_deref().map(|token| ("x-amz-security-token", token)));
        self.client(address).with_headers("GET", path, &headers, b"")
    }

    /// An IAM or STS action that must succeed.
    pub fn call(&self, address: &str, service: &str, form: &str) -> Response {
        let response = self.client(address).query(service, form);
        assert_eq!(response.status, 200, "{form}: {}", response.text());
        response
    }

    /// The key or the session that an action returns.
    pub fn obtain(&self, address: &str, service: &str, form: &str) -> Self {
        let response = self.call(address, service, form);
        let [access, secret] =
            ["AccessKeyId", "SecretAccessKey"].map(|name| response.elements(name).pop().expect("a key"));
        Self { access, secret, token: response.elements("SessionToken").pop() }
    }

    /// The path and query of a presigned URL. `path` must need no encoding.
    pub fn presign(&self, address: &str, method: &str, path: &str) -> String {
        let date = date(0);
        let scope = format!("{}/us-east-1/s3/aws4_request", &date[..8]);
        let credential = format!("{}/{scope}", self.access).replace('/', "%2F");
        let query = format!(
            "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={credential}&X-Amz-Date={date}\
             &X-Amz-Expires=3600&X-Amz-SignedHeaders=host"
        );
        let canonical = format!("{method}\n{path}\n{query}\nhost:{address}\n\nhost\nUNSIGNED-PAYLOAD");
        let hash = hex::encode(Sha256::digest(canonical.as_bytes()));
        let key =
            scope.split('/').fold(format!("AWS4{}", self.secret).into_bytes(), |key, part| hmac(&key, part));
        let signature = hex::encode(hmac(&key, &format!("AWS4-HMAC-SHA256\n{date}\n{scope}\n{hash}")));
        format!("{path}?{query}&X-Amz-Signature={signature}")
    }
}
