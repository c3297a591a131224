//! Starts a gateway's automatic HTTPS.

use super::{Duties, Host};
use crate::system::{SystemError, io_at};
use futures::FutureExt;
use holdfast_core::ids::HostId;
use holdfast_gateway_acme::{Acme, Settings, remove_report};
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_server::serve_acme_http;
use holdfast_meta_raft_server::Meta;
use std::{net::SocketAddr, time::Duration};
use tokio::net::TcpListener;

const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Returns `None` if ACME is not configured. `http` redirects to the web port, or to `s3` if there is none.
pub(super) async fn start(
    host: &Host,
    gateway: &Gateway,
    http: Option<TcpListener>,
    (s3, web): (SocketAddr, Option<SocketAddr>),
    ready: &mut String,
    duties: &mut Duties,
) -> Result<Option<Acme>, SystemError> {
    let (door, meta) = (&host.config.door, gateway.meta().clone());
    let Some(config) = &door.acme else {
        duties.spawn(withdraw_report(host.id, meta));
        return Ok(None);
    };
    let settings = Settings { answers_http: http.is_some(), ..config.settings.clone() };
    let acme = Acme::start(settings, host.id, meta, gateway.identities.keyring.clone()).await?;
    host.watch.monitor.report_acme(acme.clone());
    duties.spawn(acme.clone().run().map(Ok));
    if let Some(listener) = http {
        ready.push_str(&format!(" acme=http://{}", listener.local_addr().map_err(io_at("ACME"))?));
        let https_url = web.map_or_else(|| door.url(s3), |web| config.url(web.port()));
        duties.spawn(serve_acme_http(listener, acme.clone(), https_url, door.proxies.clone()).map(Ok));
    }
    Ok(Some(acme))
}

/// Removes what this gateway reported when it last ran with ACME, so that the health model drops it.
async fn withdraw_report(host: HostId, meta: Meta) -> Result<(), SystemError> {
    while remove_report(&meta, host).await.is_err() {
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    // A duty that ends stops the host.
    std::future::pending().await
}
