//! The commands for packages and containers: the readiness check, shell completions and man pages.

use crate::args::{ToolCommand, command_line};
use holdfast_server_node::system::{SystemError, io_at, refuse};
use std::{
    io::{self, Read, Write},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream},
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(3);
const ANSWER_MAX: u64 = 1 << 20;

/// # Errors
/// If the server is not ready, or the output cannot be written.
pub fn run(command: ToolCommand) -> Result<(), SystemError> {
    match command {
        ToolCommand::Ready { metrics } => ready(metrics),
        ToolCommand::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut command_line(), "holdfast", &mut script);
            io::stdout().write_all(&script).map_err(io_at("standard output"))
        }
        ToolCommand::Manpages { dir } => clap_mangen::generate_to(command_line(), &dir).map_err(io_at(&dir)),
    }
}

fn ready(mut address: SocketAddr) -> Result<(), SystemError> {
    match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        IpAddr::V4(_) | IpAddr::V6(_) => {}
    }
    let answer = fetch_probe(address).map_err(io_at(format!("no server answers at {address}")))?;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
    let body: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
    if head.split(' ').nth(1) == Some("200") && body["ready"] == true {
        println!("ready");
        return Ok(());
    }
    match body["reason"]["message"].as_str() {
        Some(reason) => refuse(format!("not ready: {reason}")),
        None => refuse(format!(
            "{address} is not the metrics address of a Holdfast server: pass the right one with --metrics"
        )),
    }
}

fn fetch_probe(address: SocketAddr) -> io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.write_all(b"GET /health/ready HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")?;
    let mut answer = String::new();
    stream.take(ANSWER_MAX).read_to_string(&mut answer)?;
    Ok(answer)
}
