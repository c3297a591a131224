//! Chooses between QUIC and TCP for large transfers.
//!
//! With packets of 1500 bytes QUIC costs more CPU, which limits a transfer on a short, clean path (docs/performance.md). Large
//! transfers use TCP there, unless it has failed lately. On a long or lossy path they stay on QUIC, like all other calls.

use super::{Api, transport};
use holdfast_client_engine::error::Result;
use holdfast_client_link::{Connection, Stream, is_loss_tolerant};
use holdfast_proto::sync::{Call, call::Call as Asked};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Bytes that are worth the round trips of another connection.
const LONG_BYTES: u64 = 32 << 20;

/// How long TCP may take to connect.
const TCP_CONNECTING: Duration = Duration::from_secs(5);

/// How long it may take for a frame. On a slower line CPU does not matter.
pub(super) const TCP_PATIENCE: Duration = Duration::from_secs(10);

/// How long TCP is left alone after it has failed.
const TCP_PAUSE: Duration = Duration::from_secs(600);

/// The TCP connections of one transfer, from when it has any.
#[derive(Default)]
pub(super) struct Bulk(Option<Connection>);

impl Bulk {
    /// A stream over TCP on which `asked` was said, where that works and is worth while for the `bytes` that are left.
    pub async fn say(&mut self, api: &Api, asked: &Asked, bytes: u64) -> Option<Stream> {
        let said = timeout(TCP_CONNECTING, self.try_to_say(api, asked, bytes)).await;
        let Ok(Ok(stream)) = said else {
            self.0 = None;
            api.give_up_tcp().await;
            return None;
        };
        stream
    }

    async fn try_to_say(&mut self, api: &Api, asked: &Asked, bytes: u64) -> Result<Option<Stream>> {
        if self.0.is_none() && bytes >= LONG_BYTES {
            self.0 = api.beside_quic(asked).await?;
        }
        let Some(connection) = &self.0 else { return Ok(None) };
        let mut stream = connection.stream().await?;
        stream.send(&Call { call: Some(asked.clone()) }).await?;
        Ok(Some(stream))
    }
}

impl Api {
    /// TCP to the gateway that QUIC leads to, unless the user chose a transport, TCP has failed lately, or the path favors QUIC.
    async fn beside_quic(&self, asked: &Asked) -> Result<Option<Connection>> {
        let has_failed = self.tcp_failed.lock().await.is_some_and(|failed| failed.elapsed() < TCP_PAUSE);
        let open = self
            .open
            .lock()
            .await
            .as_ref()
            .map(|open| (open.connection.clone(), open.gateway, open.loss_tolerant));
        let Some((quic, gateway @ Some(_), gateway_tolerates_loss)) = open else { return Ok(None) };
        let Some(path) = quic.path_stats() else { return Ok(None) };
        if has_failed || transport()?.is_some() {
            return Ok(None);
        }
        // The sender's congestion control counts, and an older gateway has only CUBIC.
        let sender_tolerates_loss =
            if matches!(asked, Asked::Upload(_)) { is_loss_tolerant() } else { gateway_tolerates_loss };
        let stays_on_quic = sender_tolerates_loss && path.favors_quic();
        tracing::debug!(?path, stays_on_quic, "chose the transport for a large transfer");
        if stays_on_quic {
            return Ok(None);
        }
        let connection = quic.over_tcp().await?;
        self.sign_in(&connection, gateway).await?;
        Ok(Some(connection))
    }

    pub(super) async fn give_up_tcp(&self) {
        tracing::info!("TCP failed or is slow; using QUIC for large transfers");
        *self.tcp_failed.lock().await = Some(Instant::now());
    }
}
