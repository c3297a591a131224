//! An OpenID Connect provider that signs web identity tokens.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode};
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Write},
    net::{SocketAddr, TcpListener},
    time::{SystemTime, UNIX_EPOCH},
};

/// A provider with one key, on a port of its own.
pub struct Provider {
    pub address: SocketAddr,
    pub key: rcgen::KeyPair,
}

impl Provider {
    pub fn start() -> Self {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address");
        let point = key.public_key_raw();
        let part = |range: std::ops::Range<usize>| BASE64_URL_SAFE_NO_PAD.encode(&point[range]);
        let jwk = json!({"kty": "EC", "crv": "P-256", "kid": "k1", "use": "sig", "alg": "ES256",
            "x": part(1..33), "y": part(33..65)});
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let mut line = String::new();
                let mut reader = BufReader::new(&stream);
                reader.read_line(&mut line).expect("a request");
                let body = match line.contains("openid-configuration") {
                    true => {
                        json!({"issuer": format!("http://{address}"), "jwks_uri": format!("http://{address}/keys")})
                    }
                    false => json!({"keys": [jwk.clone()]}),
                };
                let body = body.to_string();
                let length = body.len();
                write!(
                    &stream,
                    "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}"
                )
                .expect("an answer");
            }
        });
        Self { address, key }
    }

    pub fn token(&self, change: impl FnOnce(&mut Value)) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock after 1970").as_secs();
        let mut claims = json!({"iss": format!("http://{}", self.address), "sub": "repo:main", "aud": "builds",
            "exp": now + 300, "iat": now});
        change(&mut claims);
        let header = Header { kid: Some("k1".to_owned()), ..Header::new(Algorithm::ES256) };
        encode(&header, &claims, &EncodingKey::from_ec_der(&self.key.serialize_der())).expect("a token")
    }
}
