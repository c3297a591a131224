//! Downloads of many small files in one call. A rate limit needs requests for portions, so it rules these out.

use super::{Api, unexpected};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_client_engine::{error::Result, server::Receiving};
use holdfast_client_link::{PATIENCE, Stream};
use holdfast_proto::sync::{FetchFiles, NamedVersion, call::Call, reply::Reply};

struct Batch<'a> {
    api: &'a Api,
    stream: Stream,
}

pub(super) async fn fetch<'a>(
    api: &'a Api,
    space: &str,
    files: Vec<NamedVersion>,
) -> Result<Option<Box<dyn Receiving + 'a>>> {
    if api.limits.is_down_limited() {
        return Ok(None);
    }
    let mut stream = api.say(Call::FetchFiles(FetchFiles { space: space.to_owned(), files })).await?;
    stream.finish().await?;
    Ok(Some(Box::new(Batch { api, stream })))
}

#[async_trait]
impl Receiving for Batch<'_> {
    async fn next(&mut self) -> Result<Option<Bytes>> {
        if self.api.limits.is_down_limited() {
            return Ok(None);
        }
        match self.api.next(&mut self.stream, PATIENCE).await? {
            Some(Reply::Chunk(chunk)) => Ok(Some(chunk.data)),
            Some(_) => unexpected(),
            None => Ok(None),
        }
    }
}
