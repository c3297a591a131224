//! Signatures of version 4: "Create a signed AWS API request" (AWS Identity and Access Management user guide).

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use subtle::ConstantTimeEq;

fn hmac(key: &[u8], text: &str) -> Vec<u8> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("keys of any length are good");
    mac.update(text.as_bytes());
    mac.finalize().into_bytes().to_vec()
}

/// Whether `signature` is that of `text` by whoever has the secret, in the scope `DATE/REGION/SERVICE/aws4_request`.
pub fn is_signed(secret: &str, scope: &str, text: &str, signature: &str) -> bool {
    let first = format!("AWS4{secret}").into_bytes();
    let key = scope.split('/').fold(first, |key, part| hmac(&key, part));
    let expected = hex::encode(hmac(&key, text));
    expected.as_bytes().ct_eq(signature.as_bytes()).into()
}
