//! HAProxy in front of the gateways, which sends requests to those that are ready.

use crate::{
    Lab,
    harness::process::Daemon,
    lab::{METRICS, S3, SYNC, WEB, command, until},
};
use std::{fs, net::TcpStream};

/// Starts the load balancer on [`Lab::own_address`], with the gateways' ports.
pub fn start(lab: &Lab) -> Result<Daemon, String> {
    let own = lab.own_address();
    let mut config = format!(
        "global\n maxconn 500\n\
         defaults\n timeout connect 2s\n timeout client 5m\n timeout server 5m\n timeout check 5s\n\
         option redispatch 1\n option httpchk GET /health/ready\n\
         default-server check port {METRICS} inter 500ms fall 1 rise 1\n"
    );
    for (port, mode, balance) in
        [(S3, "http", "roundrobin"), (WEB, "http", "source"), (SYNC, "tcp", "source")]
    {
        config += &format!("listen port-{port}\n mode {mode}\n balance {balance}\n bind {own}:{port}\n");
        if port == S3 {
            config += " option http-buffer-request\n";
        }
        config
            .extend(lab.hosts.iter().map(|host| format!(" server {} {}:{port}\n", host.name, host.address)));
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
