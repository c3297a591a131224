//! Bytes on their way from the server.
//!
//! Where TCP breaks or stalls under a long download, as when a laptop changes networks, the rest comes over QUIC. Under a limit
//! it is asked for in portions: not to take what comes would fill the line all the same, until a window of megabytes waits in
//! memory, to be lost with the process.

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
use tokio::{task::JoinSet, time::timeout};

pub(super) struct Downward<'a> {
    api: &'a Api,
    /// What is still to come.
    rest: Fetch,
    call: Option<Call>,
    /// The next portion, which waits for its turn while this one comes.
    turn: JoinSet<Option<u64>>,
}

/// One call of a download.
struct Call {
    stream: Stream,
    /// Bytes that it still is to bring.
    left: u64,
    /// It goes over TCP, beside the connection of all other calls.
    is_bulk: bool,
    /// It is a portion that a limit has allowed.
    is_allowed: bool,
}

impl<'a> Downward<'a> {
    pub fn new(api: &'a Api, rest: Fetch) -> Self {
        Self { api, rest, call: None, turn: JoinSet::new() }
    }

    /// Asks for the rest, or for as much of it as may come now.
    async fn ask(&mut self) -> Result<Call> {
        let all: u64 = self.rest.ranges.iter().map(|range| range.end - range.start).sum();
        let allowed = match self.turn.join_next().await {
            Some(Ok(allowed)) => allowed,
            Some(Err(_)) | None => self.api.limits.down(all).await,
        };
        let left = allowed.unwrap_or(all).min(all);
        if left < all {
            let limits = self.api.limits.clone();
            self.turn.spawn(async move { limits.down(all - left).await });
        }
        let asked = Asked::Fetch(Fetch { ranges: front(&self.rest.ranges, left), ..self.rest.clone() });
        let (mut stream, is_bulk) = match Bulk::default().say(self.api, &asked, left).await {
            Some(stream) => (stream, true),
            None => (self.api.say(asked).await?, false),
        };
        stream.finish().await?;
        Ok(Call { stream, left, is_bulk, is_allowed: allowed.is_some() })
    }
}

#[async_trait]
impl Receiving for Downward<'_> {
    async fn next(&mut self) -> Result<Option<Bytes>> {
        loop {
            // A limit that is set meanwhile holds at once.
            let going_on =
                self.call.take().filter(|call| call.is_allowed || !self.api.limits.is_down_limited());
            let mut call = match going_on {
                Some(call) => call,
                None if self.rest.ranges.is_empty() => return Ok(None),
                None => self.ask().await?,
            };
            let reply = match call.is_bulk {
                false => self.api.next(&mut call.stream, PATIENCE).await?,
                true => match timeout(TCP_PATIENCE, call.stream.reply(PATIENCE)).await {
                    Ok(Ok(Some(reply))) => Some(reply),
                    Ok(Err(refused)) if refused.code().is_some() => return Err(refused.into()),
                    Ok(_) | Err(_) if call.left == 0 => None,
                    Ok(_) | Err(_) => {
                        self.api.give_up_tcp().await;
                        continue;
                    }
                },
            };
            match reply {
                Some(Reply::Chunk(chunk)) => {
                    advance(&mut self.rest.ranges, chunk.data.len() as u64);
                    call.left = call.left.saturating_sub(chunk.data.len() as u64);
                    self.call = Some(call);
                    return Ok(Some(chunk.data));
                }
                Some(_) => return unexpected(),
                // It broke off, as the caller sees by what it has.
                None if call.left > 0 => return Ok(None),
                None => {}
            }
        }
    }
}

/// The first `bytes` of `ranges`.
fn front(ranges: &[Range], mut bytes: u64) -> Vec<Range> {
    let cut = |range: &Range| {
        let some = bytes.min(range.end - range.start);
        bytes -= some;
        (some > 0).then_some(Range { start: range.start, end: range.start + some })
    };
    ranges.iter().map_while(cut).collect()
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
            assert_eq!(offsets(&front(&all, come as u64)), offsets(&all)[..come]);
            assert_eq!(rest.is_empty(), come == 10);
        }
    }
}
