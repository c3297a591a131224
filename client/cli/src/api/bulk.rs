//! Long transfers prefer TCP.
//!
//! With packets of 1500 bytes QUIC costs more CPU, and on a fast line that is what a transfer waits for (docs/performance.md). All
//! other calls stay on QUIC, and so do long ones for a while after TCP has failed.

use super::{Api, transport};
use holdfast_client_engine::error::Result;
use holdfast_client_link::{Connection, Stream, Transport};
use holdfast_proto::sync::{Call, call::Call as Asked};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Bytes that are worth the round trips of another connection.
const LONG_BYTES: u64 = 32 << 20;

/// How long TCP may take to connect, and for a frame of a download. On a slower line CPU does not matter.
pub(super) const TCP_PATIENCE: Duration = Duration::from_secs(3);

/// How long TCP is left alone after it has failed.
const TCP_PAUSE: Duration = Duration::from_secs(600);

/// TCP connections of one transfer, beside the QUIC connection.
pub(super) struct Bulk(Connection);

impl Bulk {
    /// A stream on which `asked` was said.
    pub async fn say(&self, asked: Asked) -> Result<Stream> {
        let mut stream = self.0.stream().await?;
        stream.send(&Call { call: Some(asked) }).await?;
        Ok(stream)
    }
}

impl Api {
    /// Begins a transfer of so many bytes: over TCP where that is worth while and works, or else as any call.
    pub(super) async fn begin_transfer(&self, asked: Asked, bytes: u64) -> Result<(Stream, Option<Bulk>)> {
        if bytes >= LONG_BYTES && transport()?.is_none() {
            let (connection, _) = self.connection().await?;
            let is_due = self.tcp_failed.lock().await.is_none_or(|failed| failed.elapsed() > TCP_PAUSE);
            if is_due && connection.transport() == Transport::Quic {
                match timeout(TCP_PATIENCE, self.begin_over_tcp(&connection, asked.clone())).await {
                    Ok(Ok((stream, bulk))) => return Ok((stream, Some(bulk))),
                    Ok(Err(_)) | Err(_) => self.give_up_tcp().await,
                }
            }
        }
        Ok((self.say(asked).await?, None))
    }

    async fn begin_over_tcp(&self, beside: &Connection, asked: Asked) -> Result<(Stream, Bulk)> {
        let bulk = Bulk(beside.over_tcp().await?);
        self.sign_in(&bulk.0).await?;
        Ok((bulk.say(asked).await?, bulk))
    }

    pub(super) async fn give_up_tcp(&self) {
        tracing::info!("TCP has failed or is slow: long transfers go over QUIC for a while");
        *self.tcp_failed.lock().await = Some(Instant::now());
    }
}
