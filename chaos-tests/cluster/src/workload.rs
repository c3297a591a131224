//! The requests that the lab and `verify` both send: operations on registers, and objects that are written once.

use crate::{
    client::Response,
    history::{Call, Outcome},
};
use rand::{Rng, RngExt, SeedableRng, rngs::StdRng};
use std::{collections::BTreeMap, time::Duration};

/// The pause between two operations of a client.
pub const PAUSE: Duration = Duration::from_millis(25);

/// Large enough for a pack of its own.
pub const LARGEST_OBJECT: u64 = 1_200_000;

/// The size of an object. The sizes cover inline objects, shared packs and packs of their own.
pub fn object_size(seed: u64, largest: u64) -> usize {
    [600, 9_000, 200_000, largest][seed as usize % 4].min(largest) as usize
}

/// Bytes that no compressor shrinks.
pub fn object_body(seed: u64, size: usize) -> Vec<u8> {
    let mut body = vec![0; size];
    StdRng::seed_from_u64(seed).fill_bytes(&mut body);
    body
}

/// A copy of `noise` with `seed` in every 200 bytes. It is faster than new random bytes in a debug build, and no chunk or
/// shard equals another object's.
pub fn stamped(noise: &[u8], seed: u64) -> Vec<u8> {
    let mut body = noise.to_vec();
    body.as_chunks_mut::<200>().0.iter_mut().for_each(|part| part[..8].copy_from_slice(&seed.to_le_bytes()));
    body
}

/// The value in a register's body.
pub fn value_of(body: &[u8]) -> Option<u64> {
    std::str::from_utf8(body).ok()?.parse().ok()
}

/// The method, headers and body of a call. `tag` is the entity tag that a swap expects.
pub fn request_for(call: Call, tag: &str) -> (&'static str, Vec<(&'static str, &str)>, Vec<u8>) {
    let put = |value: u64, headers| ("PUT", headers, value.to_string().into_bytes());
    match call {
        Call::Read => ("GET", vec![], vec![]),
        Call::Delete => ("DELETE", vec![], vec![]),
        Call::Write(value) => put(value, vec![]),
        Call::Swap(None, value) => put(value, vec![("if-none-match", "*")]),
        Call::Swap(Some(_), value) => put(value, vec![("if-match", tag)]),
    }
}

/// The value and entity tag that one client last read or wrote, by register.
#[derive(Default)]
pub struct Registers {
    known: BTreeMap<String, (u64, String)>,
}

impl Registers {
    /// A random call, and the entity tag that it expects. `fresh` is a value that nobody has written.
    pub fn choose(&self, random: &mut StdRng, key: &str, fresh: u64) -> (Call, String) {
        let call = match (random.random_range(0..10), self.known.get(key)) {
            (4..=5, _) => Call::Write(fresh),
            (6, _) => Call::Delete,
            (7, _) => Call::Swap(None, fresh),
            (8.., Some((value, tag))) => return (Call::Swap(Some(*value), fresh), tag.clone()),
            _ => Call::Read,
        };
        (call, String::new())
    }

    /// What a response means for the history.
    ///
    /// # Errors
    /// If no correct server gives this response.
    pub fn outcome(&mut self, key: &str, call: Call, answer: &Response) -> Result<Outcome, String> {
        let tag = answer.headers.get("etag").cloned().unwrap_or_default();
        Ok(match (call, answer.status) {
            (Call::Read, 200) => {
                let value = value_of(&answer.body)
                    .ok_or_else(|| format!("{key} holds a value that no client wrote"))?;
                self.known.insert(key.to_owned(), (value, tag));
                Outcome::Found(Some(value))
            }
            (Call::Read, 404) => Outcome::Found(None),
            (Call::Write(value) | Call::Swap(_, value), 200) => {
                self.known.insert(key.to_owned(), (value, tag));
                Outcome::Done
            }
            (Call::Delete, 204) => Outcome::Done,
            (Call::Swap(..), 412 | 404) => Outcome::Refused,
            (_, 200..=499) => {
                return Err(format!("{call:?} of {key} was answered {} {}", answer.status, answer.text()));
            }
            // It may have been carried out all the same.
            _ => Outcome::Unknown,
        })
    }
}
