//! Downloads of many small files in one call. Each file is authorized and logged as a `Fetch` of it would be.

use super::{Answer, At, Refused, Session, refuse, say, version_ref};
use bytes::Bytes;
use futures::{StreamExt, future::join_all};
use holdfast_client_link::Stream;
use holdfast_core::limits::{FETCHED_FILE_BYTES_MAX, FETCHED_FILES_MAX};
use holdfast_gateway_bucket::{
    admission::{Party, Work},
    recheck::Recheck,
};
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_proto::sync::{Chunk, FetchFiles, NamedVersion, failure::Code, reply::Reply};

/// Files that are read together. Each counts against the user's share of the download memory.
const READ_AT_ONCE: usize = 16;

impl Session {
    pub(super) async fn fetch_files(&self, stream: &mut Stream, request: FetchFiles) -> Answer {
        let _one = self.one_of_few()?;
        let mut at = self.at(&request.space).await?;
        if request.files.len() > FETCHED_FILES_MAX {
            refuse(Code::Malformed, format!("the request must list at most {FETCHED_FILES_MAX} files"))?;
        }
        let work = Work::Download(request.files.len() as u64 * FETCHED_FILE_BYTES_MAX);
        self.door.gateway().admit(&Party::User(at.who.user.clone()), work).await.map_err(Refused::from)?;
        let recheck = Recheck::default();
        for files in request.files.chunks(READ_AT_ONCE) {
            if recheck.is_due(files.len() as u64 * FETCHED_FILE_BYTES_MAX) {
                at = self.at(&request.space).await?;
            }
            // All reads end before anything is sent, so a slow client holds none of the download memory.
            let reads: Vec<_> = files.iter().map(|file| self.read_small(&at, file)).collect();
            let results = join_all(reads).await;
            for result in results {
                let data = result?;
                say(stream, Reply::Chunk(Chunk { data, ..Chunk::default() })).await?;
            }
        }
        Ok(())
    }

    async fn read_small(&self, at: &At, file: &NamedVersion) -> Result<Bytes, Refused> {
        let (version, extra) = at.version_to_read(&file.path, file.of.map(version_ref)).await?;
        let seal = at.cipher_of(&extra).await?;
        if version.bytes > FETCHED_FILE_BYTES_MAX {
            return refuse(Code::Malformed, "a file in a batch must not be larger than 64 KiB");
        }
        if version.bytes == 0 {
            return Ok(Bytes::new());
        }
        let engine = &self.door.gateway().engine;
        let content = engine.content(at.bucket().bucket.id, &version, 0..version.bytes, seal).await?;
        let (mut content, mut data) = (Box::pin(content), Vec::<u8>::with_capacity(version.bytes as usize));
        while (data.len() as u64) < version.bytes {
            let piece = content.next().await.ok_or(EngineError::Gone)??;
            data.extend_from_slice(&piece);
        }
        Ok(data.into())
    }
}
