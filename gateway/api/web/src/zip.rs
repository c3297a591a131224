//! Streams files as a ZIP archive: stored without compression, and with ZIP64 where sizes need it.

use crate::zip_names::EntryNames;
use bytes::Bytes;
use futures::{SinkExt, Stream, StreamExt, TryStreamExt, channel::mpsc, future, stream};
use holdfast_gateway_files::{ARCHIVE_ENTRIES_MAX, ArchiveItem, Result};
use holdfast_gateway_pipeline::upload::BoxError;
use rawzip::{CompressionMethod, ZipArchiveWriter, time::UtcDateTime};
use std::{
    io::{self, Write},
    mem::take,
    pin::pin,
    sync::{Arc, Mutex, PoisonError},
};

/// The bytes of the archive. It is written only as fast as it is read. An error among the items ends it with an error.
pub(crate) fn stream(
    items: impl Stream<Item = Result<ArchiveItem>> + Send + 'static,
) -> impl Stream<Item = io::Result<Bytes>> + Send + 'static {
    let (sender, pieces) = mpsc::channel(1);
    let failure = stream::once(write(items, sender)).filter_map(|written| {
        future::ready(written.err().map(|error| {
            tracing::warn!(%error, "ZIP download failed");
            Err(io::Error::other(error))
        }))
    });
    stream::select(pieces.map(Ok), failure)
}

/// Collects what the synchronous ZIP writer produces until it is sent.
#[derive(Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

impl Buffer {
    fn take(&self) -> Bytes {
        take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner)).into()
    }
}

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

async fn write(
    items: impl Stream<Item = Result<ArchiveItem>>,
    mut sender: mpsc::Sender<Bytes>,
) -> Result<(), BoxError> {
    let buffer = Buffer::default();
    let (mut archive, mut items, mut count) = (ZipArchiveWriter::new(buffer.clone()), pin!(items), 0);
    let mut names = EntryNames::default();
    while let Some(ArchiveItem { path, file }) = items.try_next().await? {
        count += 1;
        if count > ARCHIVE_ENTRIES_MAX {
            return Err("the archive has too many entries".into());
        }
        let name = names.assign(&path, file.is_none());
        if let Some(file) = file {
            // A symbolic link becomes a regular file, so that no later entry can be extracted through it.
            let mode = if file.properties.executable { 0o100_755 } else { 0o100_644 };
            let (mut entry, config) = archive
                .new_file(name.as_str())
                .compression_method(CompressionMethod::STORE)
                .last_modified(UtcDateTime::from_unix(file.modified_ms().div_euclid(1000)))
                .unix_permissions(mode)
                .start()?;
            let (mut data, mut content) = (config.wrap(&mut entry), file.read(0..file.version.bytes).await?);
            while let Some(piece) = content.try_next().await? {
                data.write_all(&piece)?;
                sender.send(buffer.take()).await?;
            }
            let (_, descriptor) = data.finish()?;
            entry.finish(descriptor)?;
        } else {
            archive.new_dir(format!("{name}/").as_str()).unix_permissions(0o040_755).create()?;
        }
        sender.send(buffer.take()).await?;
    }
    archive.finish()?;
    Ok(sender.send(buffer.take()).await?)
}
