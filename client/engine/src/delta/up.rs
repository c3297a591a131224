//! Uploads chunks as deltas against the version that they were made from.

use super::{Like, effort::Effort};
use crate::{
    error::{Error, Result},
    server::{Sending, Server},
};
use bytes::Bytes;
use fast_rsync::{Signature, diff};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{NamedVersion, Piece, Range, VersionOf, failure::Code};
use std::collections::BTreeMap;

/// Versions whose signatures are requested at once. The server limits the transfers of each user.
const REQUESTS_AT_ONCE: usize = 8;

/// A version on the server that new chunks may resemble.
#[derive(Clone)]
pub struct Base {
    pub path: Vec<u8>,
    pub of: VersionOf,
    pub bytes: u64,
    pub like: Like,
}

impl Base {
    /// The first of `versions` as a base, which has so many bytes.
    pub fn of(versions: &[NamedVersion], bytes: u64, like: Like) -> Option<Self> {
        versions.first().and_then(|first| Some(Self { path: first.path.clone(), of: first.of?, bytes, like }))
    }
}

/// Whether an upload with deltas should be repeated without them. A delta can give other bytes than intended, which the server
/// notices, and its base may have been moved or deleted.
pub fn may_be_of_delta(error: &Error) -> bool {
    matches!(error.code(), Some(Code::Malformed | Code::NotFound))
}

/// Sends the chunks of one upload, each as a delta if that is smaller.
pub struct Encoder<'a> {
    api: &'a dyn Server,
    space: &'a str,
    bases: &'a [Base],
    /// For each chunk that may have a delta, the number of its base and the range there.
    like: BTreeMap<ChunkId, (usize, Range)>,
    /// The chunks of the current batch, with their signatures if the server gave any.
    batch: BTreeMap<ChunkId, Option<Bytes>>,
    effort: Effort,
}

impl<'a> Encoder<'a> {
    pub fn new(api: &'a dyn Server, space: &'a str, bases: &'a [Base]) -> Self {
        let ranges = |(number, base): (usize, &'a Base)| {
            base.like.iter().map(move |(id, range)| (*id, (number, *range)))
        };
        let like = bases.iter().enumerate().flat_map(ranges).collect();
        Self { api, space, bases, like, batch: BTreeMap::new(), effort: Effort::default() }
    }

    /// Sends `data` as the first of the `remaining` chunks. Returns the bytes that travel.
    ///
    /// # Errors
    /// The network's and the server's.
    pub async fn send(
        &mut self,
        sending: &mut dyn Sending,
        remaining: &[ChunkId],
        data: Bytes,
    ) -> Result<u64> {
        let (Some(&id), bytes) = (remaining.first(), data.len() as u64) else { return Ok(0) };
        if let Some(&(number, range)) = self.like.get(&id) {
            if self.batch.is_empty() {
                match self.effort.next_batch() {
                    Some(most) => self.request_signatures(remaining, most).await?,
                    None => self.effort.skip(bytes),
                }
            }
            if let Some(signature) = self.batch.remove(&id) {
                let delta = signature.and_then(|signature| delta_of(&signature, &data));
                let sent = delta.as_ref().map_or(bytes, |delta| delta.len() as u64);
                self.effort.count(bytes, bytes - sent);
                if let Some(delta) = delta {
                    let Base { path, of, .. } = &self.bases[number];
                    let piece = Piece { path: path.clone(), of: Some(*of), range: Some(range) };
                    return sending.delta(id, delta, piece).await.map(|()| sent);
                }
            }
        }
        sending.chunk(id, data).await.map(|()| bytes)
    }

    /// Begins a batch of about `most` bytes.
    async fn request_signatures(&mut self, remaining: &[ChunkId], most: u64) -> Result<()> {
        let (mut requests, mut total) = (BTreeMap::<usize, (Vec<ChunkId>, Vec<Range>, u64)>::new(), 0);
        for (id, &(number, range)) in remaining.iter().filter_map(|id| Some((id, self.like.get(id)?))) {
            let (ids, ranges, sum) = requests.entry(number).or_default();
            // The server refuses a request for more than twice a file's size.
            if total >= most || *sum + range.end - range.start > self.bases[number].bytes.saturating_mul(2) {
                break;
            }
            *sum += range.end - range.start;
            total += range.end - range.start;
            ids.push(*id);
            ranges.push(range);
            self.batch.insert(*id, None);
        }
        let (api, space, bases) = (self.api, self.space, self.bases);
        let request = |(number, (ids, ranges, _)): (usize, (Vec<ChunkId>, Vec<Range>, u64))| {
            let Base { path, of, .. } = &bases[number];
            let answer = api.signatures(space, path, *of, ranges).map(move |answer| match answer {
                Ok(signatures) => Ok(ids.into_iter().zip(signatures.into_iter().map(Some)).collect()),
                // Whatever the server's reason is, the chunks can still go whole.
                Err(error) if error.code().is_some() => Ok(Vec::new()),
                Err(error) => Err(error),
            });
            answer.boxed()
        };
        let requests: Vec<_> = requests.into_iter().map(request).collect();
        let signatures: Vec<_> =
            stream::iter(requests).buffer_unordered(REQUESTS_AT_ONCE).try_concat().await?;
        self.batch.extend(signatures);
        Ok(())
    }
}

/// A delta, if it saves enough to be worth the server's work.
fn delta_of(signature: &[u8], data: &[u8]) -> Option<Bytes> {
    let signature = Signature::deserialize(signature.to_vec()).ok()?;
    let mut delta = Vec::new();
    diff(&signature.index(), data, &mut delta).ok()?;
    (delta.len() < data.len() - data.len() / 16).then(|| delta.into())
}
