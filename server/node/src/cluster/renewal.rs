//! Keeping a host's identity file current.

use super::storage::Seen;
use crate::system::SystemError;
use bytes::Bytes;
use holdfast_meta_raft_server::RemoteMeta;
use holdfast_net::{Tls, authority};
use holdfast_net_timers::Ticker;
use holdfast_proto as proto;
use holdfast_proto::{call::Method, reply};
use holdfast_server_config::{
    host::HostConfig,
    host_identity::{HostIdentity, members_of, now},
};
use std::{sync::Arc, time::Duration};

/// How often a host looks at the age of its certificate, and at the members.
const RENEW_PACE: Duration = Duration::from_secs(2);

/// Renews the certificate in time, and keeps the addresses of members.
pub async fn renew_for_ever(
    config: Arc<HostConfig>,
    mut identity: HostIdentity,
    tls: Tls,
    remote: RemoteMeta,
    seen: Seen,
) -> Result<(), SystemError> {
    let mut ticks = Ticker::new(RENEW_PACE);
    loop {
        ticks.tick().await;
        let members = members_of(&seen.load());
        if !members.is_empty() && identity.members != members {
            identity.members = members;
            if let Err(error) = identity.write(&config.data) {
                tracing::warn!(%error, "cannot save the metadata members' addresses; will retry");
            }
        }
        // A certificate from the future was issued with a wrong clock.
        if now().abs_diff(identity.issued) < authority::RENEWED_AFTER.as_secs() {
            continue;
        }
        let (key, request) = authority::request()?;
        match remote.call(Method::Renew(proto::Renew { request }), Bytes::new()).await {
            Ok(reply::Result::Renewed(renewed)) => {
                identity.renew(&tls, &key, &renewed.certificate)?;
                match identity.write(&config.data) {
                    Ok(()) => tracing::info!("host certificate renewed"),
                    // Made again in a moment; connections use the new one already.
                    Err(error) => {
                        tracing::warn!(%error, "cannot save the renewed host certificate; will retry")
                    }
                }
            }
            Ok(_) => tracing::warn!("cannot renew the host certificate: unexpected response; will retry"),
            Err(error) => tracing::warn!(%error, "cannot renew the host certificate; will retry"),
        }
    }
}
