//! Starts the role `gateway`: S3, the sync service and the web app.

use super::{Duties, Host, until};
use crate::{
    logging::{announce, output_is_logged},
    system::{SystemError, io_at},
};
use futures::FutureExt;
use holdfast_client_link::{Bound, Listener as SyncListener, TunnelSender};
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_files::Files;
use holdfast_gateway_search::Search;
use holdfast_gateway_server::{Endpoints, MinioRoutes, Nextcloud, Services, WebApp, serve};
use holdfast_gateway_sync::{ConnectionLimit, SyncDoor};
use holdfast_meta_raft_server::Meta;
use holdfast_server_admin::{http::console, minio, recorder};
use std::net::SocketAddr;
use tokio::{net::TcpListener, task::JoinHandle};

pub(super) struct Listeners {
    pub s3: TcpListener,
    pub sync: Option<Bound>,
    pub web: Option<TcpListener>,
    pub acme_http: Option<TcpListener>,
    pub metrics_address: SocketAddr,
}

/// Adds the addresses to the `ready` line. The returned task ends when all requests have drained after a stop.
pub(super) async fn start(
    host: &Host,
    gateway: Gateway,
    listeners: Listeners,
    ready: &mut String,
    duties: &mut Duties,
) -> Result<JoinHandle<()>, SystemError> {
    let Listeners { s3: listener, sync, web, acme_http, metrics_address } = listeners;
    let address = listener.local_addr().map_err(io_at("S3"))?;
    let url = format!("{}://{address}", host.config.door.scheme());
    match &host.single {
        Some(single) => {
            let named = host.config.door.acme.as_ref().map(|acme| acme.url(address.port()));
            single.announce(named.as_ref().unwrap_or(&url), output_is_logged(&host.config));
            *ready = format!("ready s3={url} metrics=http://{metrics_address}");
        }
        None => ready.push_str(&format!(" s3={url}")),
    }
    let web_address = web.as_ref().map(TcpListener::local_addr).transpose().map_err(io_at("web"))?;
    let acme = super::acme::start(host, &gateway, acme_http, (address, web_address), ready, duties).await?;
    let (meta, monitor) = (gateway.meta().clone(), host.watch.monitor.clone());
    let health = monitor.health_source();
    duties.spawn(holdfast_gateway_inbox::mail::run_sender(meta.clone(), until(host.stopped.clone())).map(Ok));
    duties.spawn(monitor.clone().watch_mail(meta.clone()));
    duties.spawn(monitor.clone().watch_spool(gateway.engine.clone()));
    let requests = host.inspector.requests.get_or_init(|| gateway.requests.clone()).clone();
    let recording = recorder::run(meta, host.id, requests, move || monitor.raw_stored());
    duties.spawn(recording.map(Ok));
    let console = console::admin_api(host.admin.get().cloned(), host.remote.clone(), health, &gateway);
    let availability = host.watch.monitor.availability();
    let minio = MinioRoutes { admin: minio::admin_api(&gateway, console.clone()), availability };
    let files = Files::new(gateway, host.config.door.url(address), host.config.door.has_public_url());
    let (search, previews) = super::search::start(host, &files, duties)?;
    let public_sync_address = host.config.door.public_sync_address.clone();
    let nextcloud_apps = host.config.door.nextcloud_apps;
    let (s3_url, client_packages) = (host.config.door.url(address), host.config.data.join("client-packages"));
    let mut endpoints =
        Endpoints { s3_url, sync: None, public_sync_address, nextcloud_apps, client_packages };
    let mut tunnels = None;
    if let Some(bound) = sync {
        let services = (files.clone(), search.clone(), previews.clone());
        let (endpoint, sender) =
            start_sync(host, services, &endpoints.client_packages, bound, ready, duties).await?;
        (endpoints.sync, tunnels) = (Some(endpoint), Some(sender));
    }
    if let Some(address) = web_address {
        ready.push_str(&format!(
            " web={}",
            crate::cluster::web::announce(&files, &host.config, address).await
        ));
    }
    let nextcloud = nextcloud_apps.then(|| Nextcloud::new(files.clone(), previews.clone(), search.clone()));
    let web = web.map(|listener| {
        let app =
            WebApp::new(files.clone(), search, previews.clone(), endpoints, console, host.stopped.clone());
        (listener, app, tunnels)
    });
    let (doorway, stop) =
        (host.config.door.open(acme, host.budgets.http_connections)?, Box::pin(until(host.stopped.clone())));
    // Last, because an error during the start ends the process.
    duties.spawn(host.watch.monitor.clone().fail_requests_without_quorum(host.remote.clone()));
    let services = Services { files, previews, nextcloud };
    Ok(tokio::spawn(serve(listener, web, services, minio, doorway, host.closing.clone(), stop)))
}

/// Returns the address and the fingerprint of the sync service, and the web port's way to it.
async fn start_sync(
    host: &Host,
    (files, search, previews): (Files, Search, holdfast_gateway_preview::Previews),
    client_packages: &std::path::Path,
    bound: Bound,
    ready: &mut String,
    duties: &mut Duties,
) -> Result<((SocketAddr, String), TunnelSender), SystemError> {
    let connections = ConnectionLimit::new(host.budgets.sync_connections);
    host.watch.monitor.report_sync_connections(connections.clone());
    let (sync, identity) = SyncDoor::new(files, search, previews, client_packages, connections).await?;
    let listener = SyncListener::over(bound, &identity)?;
    announce!(
        "Sync address:      {} (UDP and TCP)\nSync fingerprint:  {}",
        listener.address().map_err(io_at("sync"))?,
        identity.fingerprint()
    );
    ready.push_str(&format!(" sync={}", listener.address().map_err(io_at("sync"))?));
    let endpoint = (listener.address().map_err(io_at("sync"))?, identity.fingerprint().to_string());
    let (proxies, stop) = (host.config.door.proxies.clone(), until(host.stopped.clone()));
    let tunnels = listener.tunnel_sender();
    duties.spawn(async move {
        sync.serve(listener, proxies, stop).await;
        Ok(())
    });
    Ok((endpoint, tunnels))
}

/// Waits until the identities are read. No request could be answered before that.
pub(super) async fn load_identities(host: &Host) {
    let meta = Meta::Remote(host.remote.clone());
    while let Err(error) = holdfast_gateway_identity::current(&meta).await {
        tracing::warn!(%error, "cannot read the users and keys; will retry");
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
}
