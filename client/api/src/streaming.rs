//! Reads a file from its beginning to its end, without a place to keep parts of it.

use crate::Api;
use holdfast_client_engine::{
    chunks,
    error::{Result, at, plain},
    server::{Listed, Receiving, Server},
};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{Range, VersionOf};
use std::io::Write;

impl Api {
    /// Writes a file in order. A slow reader can outlast the connection, so a download that made progress is resumed.
    ///
    /// # Errors
    /// If the download fails or is damaged, or `sink` cannot be written to.
    pub async fn read_into(
        &self,
        space: &str,
        path: &[u8],
        listed: Listed,
        sink: &mut impl Write,
    ) -> Result<()> {
        let name = String::from_utf8_lossy(path);
        let of = VersionOf { node: listed.node, version: listed.file.version };
        let (end, mut rest) = (chunks::size(&listed.chunks), listed.chunks.as_slice());
        while chunks::size(rest) > 0 {
            let (before, range) = (rest.len(), Range { start: end - chunks::size(rest), end });
            let receiving = self.fetch(space, path, of, vec![range]).await?;
            match write_chunks(receiving, &mut rest, &name, sink).await {
                Err(error) if !error.is_broken_link() || rest.len() == before => return Err(error),
                Ok(()) if rest.len() == before => {
                    return plain(format!("the download of {name} is incomplete: try again"));
                }
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }
}

/// Verifies and writes the chunks that arrive, and removes them from `rest`.
async fn write_chunks(
    mut receiving: Box<dyn Receiving + '_>,
    rest: &mut &[(ChunkId, u32)],
    name: &str,
    sink: &mut impl Write,
) -> Result<()> {
    let mut held = bytes::BytesMut::new();
    while let Some(data) = receiving.next().await? {
        held.extend_from_slice(&data);
        while let [(id, length), later @ ..] = *rest
            && held.len() >= *length as usize
        {
            let chunk = held.split_to(*length as usize);
            if ChunkId::of(&chunk) != *id {
                return plain(format!("the downloaded data of {name} is damaged: try again"));
            }
            sink.write_all(&chunk).map_err(at(name))?;
            *rest = later;
        }
    }
    Ok(())
}
