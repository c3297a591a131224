//! Uploads a snapshot of the metadata.

use crate::{BackupError, coordinator::Steps, pacer::Pacer};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_archive::{
    Piece,
    backup::{METADATA, Name},
};
use holdfast_meta_raft_machine::{
    ask::PartitionsNow,
    records::{BackupSnapshot, BackupStream, Header},
};
use tokio::task::{JoinSet, spawn_blocking};

/// Plain bytes in a piece.
pub(crate) const PIECE_BYTES: usize = 4 << 20;

const PIECES_AT_ONCE: usize = 4;

/// `header` was read before the call.
pub(crate) async fn upload(
    steps: Steps,
    header: Header,
    bytes_per_s: u64,
) -> Result<BackupSnapshot, BackupError> {
    let stream = BackupStream { began: header.applied_index, random: rand::random() };
    let result = upload_to(stream, &steps, &header, bytes_per_s).await;
    if result.is_err() {
        // Each attempt would otherwise take more of a nearly full target.
        let mut names = steps.repository.names(METADATA).await?;
        names.retain(|name| matches!(name, Name::Piece(_, own, _) if *own == stream));
        steps.delete(names).await?;
    }
    result
}

async fn upload_to(
    stream: BackupStream,
    steps: &Steps,
    header: &Header,
    bytes_per_s: u64,
) -> Result<BackupSnapshot, BackupError> {
    let (meta, repository, generation) = (steps.meta.clone(), &steps.repository, steps.backup.generation);
    let (send, mut pages) = tokio::sync::mpsc::channel(1);
    let export = spawn_blocking(move || meta.export(PIECE_BYTES, |page| send.blocking_send(page).is_ok()));
    let (pacer, mut uploads) = (Pacer::new(bytes_per_s), JoinSet::new());
    let (mut pieces, mut bytes, mut time_ms) = (0, 0, None);
    while let Some(page) = pages.recv().await {
        steps.check_run()?;
        // The export's view is older than its first page.
        time_ms.get_or_insert_with(unix_ms);
        bytes += page.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum::<u64>();
        let (repository, name) = (repository.clone(), Name::Piece(generation, stream, pieces));
        uploads.spawn(async move { repository.put_piece(name, Piece::State(page)).await });
        pieces += 1;
        if uploads.len() >= PIECES_AT_ONCE
            && let Some(stored) = uploads.join_next().await
        {
            pacer.admit(stored??).await;
        }
    }
    while let Some(stored) = uploads.join_next().await {
        stored??;
    }
    let (index, partitions) = (export.await??, steps.meta.root().ask(PartitionsNow {}).await?);
    let has_opened = partitions.get(&steps.meta.partition()).is_none_or(|record| record.is_ready());
    let time_ms = if has_opened { time_ms.unwrap_or_else(unix_ms) } else { 0 };
    Ok(BackupSnapshot { stream, pieces, bytes, index, time_ms, clock_ms: header.clock_ms })
}
