//! The slow link between two devices: its settings, and the process that emulates it. See `link.py` for the method.

use crate::process::Daemon;
use clap::{Args, ValueEnum, value_parser};
use std::{fs, io, path::Path, process::Command, time::Duration};

const EMULATOR: &str = include_str!("../link.py");

/// The start of the link's line in `/proc/net/dev`.
const DEVICE: &str = "slow0:";

#[derive(Args, Clone)]
#[command(next_help_heading = "Rows on the slow link")]
pub struct LinkSettings {
    /// Round-trip time
    #[arg(long, value_name = "MS", default_value_t = 50, value_parser = value_parser!(u32).range(2..=2000))]
    link_rtt: u32,
    /// Packets that are lost in each direction
    #[arg(long, value_name = "PERCENT", default_value_t = 0.5, value_parser = parse_loss)]
    link_loss: f64,
    /// Bandwidth in each direction
    #[arg(long, value_name = "MBIT/S", default_value_t = 1000, value_parser = value_parser!(u32).range(1..))]
    link_mbit: u32,
    /// TCP's congestion control for both systems, such as cubic or bbr [default: the machine's]
    #[arg(long, value_name = "NAME")]
    link_tcp: Option<String>,
    /// The device that reaches Holdfast's server without the link
    #[arg(long, value_name = "DEVICE", value_enum, default_value_t = End::Destination)]
    server_beside: End,
    /// Stop a run after this time, and report its rate so far
    #[arg(long, value_name = "N", default_value_t = 120, value_parser = value_parser!(u64).range(1..=86_400))]
    link_seconds: u64,
}

#[derive(Clone, Copy, ValueEnum)]
enum End {
    Source,
    Destination,
}

fn parse_loss(text: &str) -> Result<f64, &'static str> {
    text.parse::<f64>().ok().filter(|loss| (0.0..=50.0).contains(loss)).ok_or("use a number from 0 to 50")
}

/// The IP addresses of the source's site and of the destination's site.
#[derive(Clone, Copy)]
pub struct Sites {
    /// Where a process at the site listens.
    pub local: [&'static str; 2],
    /// How the other site reaches it.
    pub remote: [&'static str; 2],
    /// The index of the site that has Holdfast's server.
    pub server: usize,
}

impl Sites {
    pub const LOOPBACK: Self = Self { local: ["127.0.0.1"; 2], remote: ["127.0.0.1"; 2], server: 0 };

    pub fn server_from(self, site: usize) -> &'static str {
        if site == self.server { self.local[self.server] } else { self.remote[self.server] }
    }
}

impl LinkSettings {
    /// The link exists until the returned process is dropped.
    pub fn start(&self, scratch: &Path) -> io::Result<Daemon> {
        let mut command = Command::new("python3");
        command.args(["-c", EMULATOR]);
        command.args([self.link_rtt.to_string(), self.link_loss.to_string(), self.link_mbit.to_string()]);
        command.args(&self.link_tcp);
        let started = Daemon::spawn(&mut command, scratch.join("link.log"))
            .and_then(|mut emulator| emulator.wait_until_ready().map(|()| emulator));
        started.map_err(|error| {
            io::Error::other(format!(
                "cannot start the slow link, which needs python3 and /dev/net/tun: {error}"
            ))
        })
    }

    pub fn sites(&self) -> Sites {
        let server = self.server_beside as usize;
        Sites { local: ["10.78.0.1", "10.78.0.2"], remote: ["10.78.1.1", "10.78.1.2"], server }
    }

    pub fn time_limit(&self) -> Duration {
        Duration::from_secs(self.link_seconds)
    }

    pub fn describe(&self) -> String {
        let default = || fs::read_to_string("/proc/sys/net/ipv4/tcp_congestion_control").unwrap_or_default();
        let tcp = self.link_tcp.clone().unwrap_or_else(default);
        let (device, crossing) = match self.server_beside {
            End::Source => ("source", "download"),
            End::Destination => ("destination", "upload"),
        };
        format!(
            "The slow link has a round trip of {} ms, and {} % loss and {} Mbit/s in each direction. TCP uses {}. \
             Holdfast's server is beside the {device}, so the {crossing} crosses the link. A run on it stops after \
             {} s. CPU does not include the emulator, which also does the kernel's work of receiving.",
            self.link_rtt,
            self.link_loss,
            self.link_mbit,
            tcp.trim(),
            self.link_seconds,
        )
    }
}

/// The bytes that the link has delivered in both directions, with their headers.
pub fn delivered_bytes() -> io::Result<u64> {
    let table = fs::read_to_string("/proc/net/dev")?;
    let counters = table.lines().find_map(|line| line.trim_start().strip_prefix(DEVICE));
    let received = counters.and_then(|counters| counters.split_whitespace().next()?.parse().ok());
    received.ok_or_else(|| io::Error::other("the emulator of the slow link has ended"))
}
