//! The encrypted bodies of MinIO's admin calls. Their key is derived from the caller's secret key.
//!
//! A message is a salt, the id of its algorithms, a nonce prefix, and sealed fragments. Each fragment's nonce ends with its
//! number. Its associated data is a byte that marks the last fragment, and the tag of an empty fragment 0.

use argon2::{Algorithm, Argon2, Params, Version};
use aws_lc_rs::{
    aead::{AES_256_GCM, Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey},
    pbkdf2,
};
use bytes::Bytes;
use std::num::NonZeroU32;
use tokio::sync::Semaphore;

const SALT_BYTES: usize = 32;
const PREFIX_BYTES: usize = 8;
const HEADER_BYTES: usize = SALT_BYTES + 1 + PREFIX_BYTES;
const FRAGMENT_BYTES: usize = 16 << 10;
const TAG_BYTES: usize = 16;

/// Responses use it, as MinIO's do: minio-py reads only the two with Argon2.
const ARGON2_AES: u8 = 0;
const ARGON2_CHACHA: u8 = 1;
const PBKDF2_AES: u8 = 2;

/// The format fixes these costs.
const ARGON2_KIB: u32 = 64 << 10;
const ARGON2_LANES: u32 = 4;
const PBKDF2_ROUNDS: u32 = 8192;

/// One derivation runs at a time in a process, because each can take 64 MiB.
static DERIVATIONS: Semaphore = Semaphore::const_new(1);

struct Stream {
    key: LessSafeKey,
    prefix: [u8; PREFIX_BYTES],
    first_tag: Vec<u8>,
}

impl Stream {
    fn new(secret: &str, header: &[u8]) -> Option<Self> {
        let (salt, rest) = header.split_at_checked(SALT_BYTES)?;
        let (&id, prefix) = rest.split_first()?;
        let mut key = [0u8; 32];
        match id {
            ARGON2_AES | ARGON2_CHACHA => {
                let params = Params::new(ARGON2_KIB, 1, ARGON2_LANES, Some(key.len())).ok()?;
                let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
                argon2.hash_password_into(secret.as_bytes(), salt, &mut key).ok()?;
            }
            PBKDF2_AES => {
                let rounds = NonZeroU32::new(PBKDF2_ROUNDS)?;
                pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, rounds, salt, secret.as_bytes(), &mut key);
            }
            _ => return None,
        }
        let cipher = if id == ARGON2_CHACHA { &CHACHA20_POLY1305 } else { &AES_256_GCM };
        let key = LessSafeKey::new(UnboundKey::new(cipher, &key).ok()?);
        let mut stream = Self { key, prefix: prefix.try_into().ok()?, first_tag: Vec::new() };
        let mut first_tag: Vec<u8> = Vec::new();
        stream.key.seal_in_place_append_tag(stream.nonce(0)?, Aad::empty(), &mut first_tag).ok()?;
        stream.first_tag = first_tag;
        Some(stream)
    }

    fn nonce(&self, number: usize) -> Option<Nonce> {
        let number = u32::try_from(number).ok()?.to_le_bytes();
        Nonce::try_assume_unique_for_key(&[&self.prefix[..], &number[..]].concat()).ok()
    }

    fn associated(&self, is_last: bool) -> Aad<Vec<u8>> {
        let mut data = vec![if is_last { 0x80u8 } else { 0 }];
        data.extend_from_slice(&self.first_tag);
        Aad::from(data)
    }
}

fn open(secret: &str, message: &[u8]) -> Option<Vec<u8>> {
    let (header, sealed) = message.split_at_checked(HEADER_BYTES).filter(|(_, sealed)| !sealed.is_empty())?;
    let (stream, mut plain) = (Stream::new(secret, header)?, Vec::new());
    let count = sealed.len().div_ceil(FRAGMENT_BYTES + TAG_BYTES);
    for (number, fragment) in (1usize..).zip(sealed.chunks(FRAGMENT_BYTES + TAG_BYTES)) {
        let (mut fragment, associated) = (fragment.to_vec(), stream.associated(number == count));
        let opened = stream.key.open_in_place(stream.nonce(number)?, associated, &mut fragment).ok()?;
        plain.extend_from_slice(opened);
    }
    Some(plain)
}

fn seal(secret: &str, plain: &[u8]) -> Option<Vec<u8>> {
    let mut message = rand::random::<[u8; SALT_BYTES]>().to_vec();
    message.push(ARGON2_AES);
    message.extend(rand::random::<[u8; PREFIX_BYTES]>());
    let stream = Stream::new(secret, &message)?;
    let (count, mut fragments) = (plain.len().div_ceil(FRAGMENT_BYTES).max(1), plain.chunks(FRAGMENT_BYTES));
    for number in 1..=count {
        let mut fragment = fragments.next().unwrap_or_default().to_vec();
        let associated = stream.associated(number == count);
        stream.key.seal_in_place_append_tag(stream.nonce(number)?, associated, &mut fragment).ok()?;
        message.extend(fragment);
    }
    Some(message)
}

/// The permit moves into the thread, so a client that disconnects does not release it early.
async fn in_turn(work: impl FnOnce() -> Option<Vec<u8>> + Send + 'static) -> Option<Vec<u8>> {
    let permit = DERIVATIONS.acquire().await.ok()?;
    let task = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        work()
    });
    task.await.ok()?
}

/// `None` if the message was not encrypted with `secret`. It is costly, so call it only for an authenticated caller.
pub async fn decrypt(secret: String, message: Bytes) -> Option<Vec<u8>> {
    in_turn(move || open(&secret, &message)).await
}

pub async fn encrypt(secret: String, plain: Vec<u8>) -> Option<Vec<u8>> {
    in_turn(move || seal(&secret, &plain)).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    const SECRET: &str = "root-secret-1234";

    /// `mc admin user add` sent these, on a processor with AES instructions and without them.
    #[test]
    fn the_bodies_of_mc_are_read() {
        for message in [
            concat!(
                "2c1b3f2124926b44c071d251d1ab0c2895b525b398db943cfc79f5b3a192a3bb00c24152b13cf8968946ba7db11deed222b1",
                "ba36413a95efde1a10df2ea86a8a4ba348c1a8fb3dd04614965c19b1b4baa8ab134d4970cf216605200e1e523f50f5dd8b8dc6"
            ),
            concat!(
                "0a791d97763b9e674c0d3714cb3159805eb4e41861d1867864d60852efa9396501f36a902cef5b3b0808c378a76bfe502770",
                "c4a6bbca03e5c5755fe911ef5f8da34832fcbc69257a125d0ffa8c32625a286953672e84ff52d0701b4c000992ef6e390cf9e2"
            ),
        ] {
            let plain = open(SECRET, &hex::decode(message).unwrap()).unwrap();
            assert_eq!(String::from_utf8(plain).unwrap(), r#"{"secretKey":"secret123","status":"enabled"}"#);
        }
    }

    #[test]
    fn only_an_unchanged_message_opens() {
        let mut random = StdRng::seed_from_u64(1);
        let edges = [0, 1, FRAGMENT_BYTES - 1, FRAGMENT_BYTES, FRAGMENT_BYTES + 1, 2 * FRAGMENT_BYTES];
        let others: [usize; 2] = std::array::from_fn(|_| random.random_range(0..3 * FRAGMENT_BYTES));
        for length in edges.into_iter().chain(others) {
            let mut plain = vec![0u8; length];
            random.fill(&mut plain[..]);
            let message = seal(SECRET, &plain).unwrap();
            assert_eq!(open(SECRET, &message), Some(plain), "{length}");
            assert_eq!(open("another secret", &message), None, "{length}");
            let mut changed = message.clone();
            changed[random.random_range(0..message.len())] ^= 0x40;
            assert_eq!(open(SECRET, &changed), None, "{length}");
            let first_fragment = HEADER_BYTES + FRAGMENT_BYTES + TAG_BYTES;
            for end in [0, HEADER_BYTES, first_fragment, random.random_range(0..message.len())] {
                assert!(end >= message.len() || open(SECRET, &message[..end]).is_none(), "{length} {end}");
            }
        }
    }
}
