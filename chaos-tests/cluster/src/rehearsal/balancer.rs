//! HAProxy in front of the gateways, which sends requests to those that are ready.

use crate::{
    Lab,
    harness::process::Daemon,
    lab::{Role, S3, command, until},
};
use std::{fs, net::TcpStream};

/// The rehearsal changes only its addresses.
const SHIPPED: &str = include_str!("../../../../deploy/haproxy.cfg");

/// Starts the load balancer on [`Lab::own_address`], with the gateways' ports.
pub fn start(lab: &Lab) -> Result<Daemon, String> {
    let own = lab.own_address();
    let mut config = String::new();
    for line in SHIPPED.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["bind", port] => config += &format!("bind {own}{port}\n"),
            ["server", "gateway-1", address] => {
                let port = address.rsplit(':').next().unwrap_or_default();
                let gateways = lab.hosts.iter().filter(|host| host.role.has(Role::Gateway));
                config.extend(gateways.map(|host| format!("server {} {}:{port}\n", host.name, host.address)));
                config += &format!("server standby {}:{port}\n", lab.standby_address());
            }
            ["server", ..] => {}
            _ => config += &format!("{line}\n"),
        }
    }
    let path = lab.dir.join("haproxy.cfg");
    let started = fs::write(&path, config).and_then(|()| {
        Daemon::spawn(command("haproxy", None).args(["-db", "-f"]).arg(&path), path.with_extension("log"))
    });
    let mut daemon = started.map_err(|error| format!("the rehearsal needs haproxy: {error}"))?;
    until("the load balancer", || {
        daemon.check_running().is_err() || TcpStream::connect((&*own, S3)).is_ok()
    })?;
    daemon.check_running().map(|()| daemon).map_err(|error| error.to_string())
}
