//! Proofs that a join request and its answer come from hosts that know the cluster secret.
//!
//! A joining host knows no authority yet, so TLS does not authenticate either side. The secret is never sent. A request's
//! proof covers the host's public key, so a copied request yields a certificate that is useless without the private key.

use blake3::{Hash, Hasher};
use holdfast_proto::{Join, Joined, Message};

/// Marks the `secret` of a request as `shared.NONCE.PROOF`, instead of a join token.
const PREFIX: &str = "shared.";

fn mac(key: &[u8; 32], parts: &[&[u8]]) -> Hash {
    let mut hasher = Hasher::new_keyed(key);
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    hasher.finalize()
}

fn fields(request: &Join) -> Vec<u8> {
    Join { secret: String::new(), ..request.clone() }.encode_to_vec()
}

/// The nonce keeps an earlier answer from being replayed.
pub fn sign_request(key: &[u8; 32], request: Join, nonce: u128) -> Join {
    let nonce = format!("{nonce:x}");
    let proof = mac(key, &[b"request", nonce.as_bytes(), &fields(&request)]);
    Join { secret: format!("{PREFIX}{nonce}.{proof}"), ..request }
}

pub fn claims_secret(request: &Join) -> bool {
    request.secret.starts_with(PREFIX)
}

pub fn is_signed(key: &[u8; 32], request: &Join) -> bool {
    let parts = request.secret.strip_prefix(PREFIX).and_then(|rest| rest.split_once('.'));
    // Hashes are compared in constant time.
    parts.is_some_and(|(nonce, proof)| {
        Hash::from_hex(proof)
            .is_ok_and(|proof| proof == mac(key, &[b"request", nonce.as_bytes(), &fields(request)]))
    })
}

pub fn of_admission(key: &[u8; 32], request: &Join, joined: &Joined) -> Hash {
    mac(key, &[b"admitted", request.secret.as_bytes(), &joined.encode_to_vec()])
}

/// The proof that the host with this address is new. With a stale DNS name, another host may get the request.
/// It covers the first of `members`, so that two hosts cannot both take themselves for the first.
pub fn of_new_host(key: &[u8; 32], request: &Join, address: &str, first_member: &str) -> Hash {
    mac(key, &[b"new", request.secret.as_bytes(), address.as_bytes(), first_member.as_bytes()])
}

/// The single-use join token that a member makes for a request. It is the same for each retry.
pub fn token(key: &[u8; 32], request: &Join) -> [u8; 32] {
    mac(key, &[b"token", &fields(request)]).into()
}
