//! Logs that clients append to and rotate. A log has two keys, and a rename moves the object from one to the other.

use crate::{
    Client,
    client::Response,
    history::{Model, Outcome},
    workload::object_body,
};
use rand::{RngExt, rngs::StdRng};
use std::{collections::BTreeMap, io};

/// The size of a record. An object is stored inline at first, and in packs from its second record on.
const RECORD: usize = 3000;

/// The numbers of a log's keys.
pub const KEYS: [usize; 2] = [0, 1];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Call {
    Read(usize),
    /// Appends a record with a unique value, if the object has `after` records.
    Append {
        key: usize,
        after: usize,
        value: u64,
    },
    /// Without `replaces`, the other key must be free.
    Rename {
        from: usize,
        replaces: bool,
    },
}

/// The records of an object. No records means no object.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Content {
    records: usize,
    /// Depends on the records' values and their order.
    digest: u64,
}

impl Content {
    fn with(self, value: u64) -> Self {
        let digest = (self.digest.rotate_left(17) ^ value).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Self { records: self.records + 1, digest }
    }

    /// The outcome of a read that returns it.
    fn found(self) -> Outcome {
        Outcome::Found((self.records > 0).then_some(self.digest))
    }

    /// `None` if the body has a torn or damaged record.
    fn parse(body: &[u8]) -> Option<Self> {
        body.chunks(RECORD).try_fold(Self::default(), |content, bytes| {
            let value = u64::from_le_bytes(*bytes.first_chunk()?);
            (bytes == record(value)).then(|| content.with(value))
        })
    }
}

fn record(value: u64) -> Vec<u8> {
    let mut bytes = object_body(value, RECORD);
    bytes[..8].copy_from_slice(&value.to_le_bytes());
    bytes
}

impl Model for Call {
    type State = [Content; 2];

    fn is_read(self) -> bool {
        matches!(self, Self::Read(_))
    }

    fn step(self, outcome: Outcome, state: Self::State) -> Option<Self::State> {
        let mut changed = state;
        let is_possible = match self {
            Self::Read(key) => return (outcome == state[key].found()).then_some(state),
            Self::Append { key, after, value } => {
                changed[key] = state[key].with(value);
                state[key].records == after
            }
            Self::Rename { from, replaces } => {
                changed[1 - from] = std::mem::take(&mut changed[from]);
                state[from].records > 0 && (replaces || state[1 - from].records == 0)
            }
        };
        match (outcome, is_possible) {
            (Outcome::Done | Outcome::Unknown, true) => Some(changed),
            (Outcome::Refused | Outcome::Unknown, false) => Some(state),
            _ => None,
        }
    }
}

impl Call {
    /// `log` is the path of the keys without their numbers.
    pub fn send(self, client: &Client, log: &str) -> io::Result<Response> {
        let path = |key: usize| format!("{log}{key}");
        match self {
            Self::Read(key) => client.try_request("GET", &path(key), &[], &[], b""),
            Self::Append { key, after, value } => {
                let offset = (after * RECORD).to_string();
                client.try_request(
                    "PUT",
                    &path(key),
                    &[],
                    &[("x-amz-write-offset-bytes", &offset)],
                    &record(value),
                )
            }
            Self::Rename { from, replaces } => {
                let source = path(from);
                let mut headers = vec![("x-amz-rename-source", source.as_str())];
                headers.extend((!replaces).then_some(("if-none-match", "*")));
                client.try_request("PUT", &path(1 - from), &[("renameObject", "")], &headers, b"")
            }
        }
    }
}

/// How many records one client last saw under each key, by log.
#[derive(Default)]
pub struct Logs {
    known: BTreeMap<String, [usize; 2]>,
}

impl Logs {
    /// A random call. `fresh` is a value that nobody has written.
    pub fn choose(&self, random: &mut StdRng, log: &str, fresh: u64) -> Call {
        let key = random.random_range(0..KEYS.len());
        match random.random_range(0..10) {
            0..5 => {
                Call::Append { key, after: self.known.get(log).map_or(0, |known| known[key]), value: fresh }
            }
            5 => Call::Rename { from: key, replaces: random.random() },
            _ => Call::Read(key),
        }
    }

    /// What a response means for the history. `None` if the server did not try the call.
    ///
    /// # Errors
    /// If no correct server gives this response.
    pub fn outcome(&mut self, log: &str, call: Call, answer: &Response) -> Result<Option<Outcome>, String> {
        let known = self.known.entry(log.to_owned()).or_default();
        let code = if answer.status >= 400 { answer.elements("Code").pop() } else { None };
        Ok(Some(match (call, answer.status, code.as_deref()) {
            (Call::Read(key), 200, _) | (Call::Read(key), _, Some("NoSuchKey")) => {
                let body: &[u8] = if code.is_none() { &answer.body } else { &[] };
                let content =
                    Content::parse(body).ok_or_else(|| format!("{log}{key} has a damaged record"))?;
                known[key] = content.records;
                content.found()
            }
            (Call::Append { key, after, .. }, 200, _) => {
                known[key] = after + 1;
                Outcome::Done
            }
            (Call::Rename { from, .. }, 200, _) => {
                known[1 - from] = std::mem::take(&mut known[from]);
                Outcome::Done
            }
            (Call::Append { .. }, _, Some("InvalidWriteOffset" | "NoSuchKey"))
            | (Call::Rename { .. }, _, Some("PreconditionFailed" | "NoSuchKey")) => Outcome::Refused,
            // A cluster with an older release has neither operation.
            (Call::Append { .. }, _, Some("ConditionalRequestConflict")) | (_, 501, _) => return Ok(None),
            (_, 200..=499, _) => {
                return Err(format!("{call:?} of {log} was answered {} {}", answer.status, answer.text()));
            }
            _ => Outcome::Unknown,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Operation, is_linearizable};

    /// Whether the calls can have these outcomes, one after the other.
    fn is_possible(calls: &[(Call, Outcome)]) -> bool {
        let timed = |(at, (call, outcome)): (u64, &(Call, Outcome))| Operation {
            called: 2 * at,
            returned: 2 * at + 1,
            call: *call,
            outcome: *outcome,
        };
        is_linearizable(&(0..).zip(calls).map(timed).collect::<Vec<_>>())
    }

    fn append(after: usize, value: u64, outcome: Outcome) -> (Call, Outcome) {
        (Call::Append { key: 0, after, value }, outcome)
    }

    fn read(key: usize, values: &[u64]) -> (Call, Outcome) {
        let body: Vec<u8> = values.iter().flat_map(|value| record(*value)).collect();
        (Call::Read(key), Content::parse(&body).unwrap().found())
    }

    #[test]
    fn lost_repeated_and_torn_appends_are_found() {
        let [one, two] = [append(0, 1, Outcome::Done), append(1, 2, Outcome::Done)];
        assert!(is_possible(&[one, two, read(0, &[1, 2])]));
        for wrong in [&[1][..], &[2, 1], &[1, 2, 2]] {
            assert!(!is_possible(&[one, two, read(0, wrong)]));
        }
        assert!(!is_possible(&[one, two, append(1, 3, Outcome::Done)]));
        assert!(!is_possible(&[one, append(1, 2, Outcome::Refused)]));
        assert!(is_possible(&[one, append(1, 2, Outcome::Unknown), read(0, &[1]), read(0, &[1, 2])]));
        assert_eq!(Content::parse(&record(1)[..100]), None);
    }

    #[test]
    fn the_unknown_calls_of_a_long_outage_do_not_stall_the_search() {
        let mut calls = vec![append(0, 1, Outcome::Done)];
        for number in 0..40 {
            calls.push(append(7, 100 + number as u64, Outcome::Unknown));
            calls.push((Call::Rename { from: number % 2, replaces: false }, Outcome::Unknown));
        }
        assert!(is_possible(&[&calls[..], &[read(1, &[1])]].concat()));
        assert!(!is_possible(&[&calls[..], &[read(1, &[2])]].concat()));
    }

    #[test]
    fn half_a_rename_is_found() {
        let one = append(0, 1, Outcome::Done);
        let rename = (Call::Rename { from: 0, replaces: false }, Outcome::Unknown);
        assert!(is_possible(&[one, rename, read(1, &[1]), read(0, &[])]));
        assert!(!is_possible(&[one, rename, read(1, &[1]), read(0, &[1])]));
        assert!(!is_possible(&[one, rename, read(0, &[]), read(1, &[])]));
    }
}
