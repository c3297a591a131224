//! Bytes on their way from the server.
//!
//! Where TCP breaks or stalls under a long download, as when a laptop changes networks, the rest comes over QUIC.

use super::{
    Api,
    bulk::{Bulk, TCP_PATIENCE},
    unexpected,
};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_client_engine::{error::Result, server::Receiving};
use holdfast_client_link::{PATIENCE, Stream};
use holdfast_proto::sync::{Fetch, Range, call::Call as Asked, reply::Reply};
use tokio::time::timeout;

pub(super) struct Downward<'a> {
    api: &'a Api,
    stream: Stream,
    /// What is still to come, as long as it comes over a connection of its own.
    rest: Option<Fetch>,
}

impl<'a> Downward<'a> {
    pub async fn begin(api: &'a Api, fetch: Fetch) -> Result<Self> {
        let bytes = fetch.ranges.iter().map(|range| range.end - range.start).sum();
        let asked = Asked::Fetch(fetch.clone());
        let (mut stream, rest) = match Bulk::default().say(api, &asked, bytes).await {
            Some(stream) => (stream, Some(fetch)),
            None => (api.say(asked).await?, None),
        };
        stream.finish().await?;
        Ok(Self { api, stream, rest })
    }

    async fn piece(&mut self) -> Result<Option<Bytes>> {
        if let Some(rest) = &mut self.rest {
            if rest.ranges.is_empty() {
                return Ok(None);
            }
            match timeout(TCP_PATIENCE, self.stream.reply(PATIENCE)).await {
                Ok(Ok(Some(Reply::Chunk(chunk)))) => {
                    advance(&mut rest.ranges, chunk.data.len() as u64);
                    return Ok(Some(chunk.data));
                }
                Ok(Err(refused)) if refused.code().is_some() => return Err(refused.into()),
                Ok(_) | Err(_) => self.api.give_up_tcp().await,
            }
            *self = Self::begin(self.api, rest.clone()).await?;
        }
        match self.api.next(&mut self.stream, PATIENCE).await? {
            None => Ok(None),
            Some(Reply::Chunk(chunk)) => Ok(Some(chunk.data)),
            Some(_) => unexpected(),
        }
    }
}

#[async_trait]
impl Receiving for Downward<'_> {
    async fn next(&mut self) -> Result<Option<Bytes>> {
        let Some(piece) = self.piece().await? else { return Ok(None) };
        // What is not taken does not come: the connection holds a few MiB.
        self.api.limits.down(piece.len()).await;
        Ok(Some(piece))
    }
}

/// Takes the `bytes` that have come from the front of `ranges`.
fn advance(ranges: &mut Vec<Range>, mut bytes: u64) {
    ranges.retain_mut(|range| {
        let come = bytes.min(range.end - range.start);
        range.start += come;
        bytes -= come;
        range.start < range.end
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rest_begins_at_the_first_byte_that_has_not_come() {
        let all = [(3, 7), (7, 8), (20, 25)].map(|(start, end)| Range { start, end });
        let offsets = |ranges: &[Range]| ranges.iter().flat_map(|one| one.start..one.end).collect::<Vec<_>>();
        for come in 0..=10 {
            let mut rest = all.to_vec();
            advance(&mut rest, come as u64);
            assert_eq!(offsets(&rest), offsets(&all)[come..]);
            assert_eq!(rest.is_empty(), come == 10);
        }
    }
}
