//! `holdfast node restart`: restarts one host at a time, each when the others can serve without it.

use super::{Connection, show::say};
use crate::args::RestartArgs;
use holdfast_core::text::in_one_line;
use holdfast_server_admin::{AdminError, Code, client::encoded, health::MaintenanceWindow};
use holdfast_server_health::{
    impact::Impact,
    model::{Node, Said},
};
use holdfast_server_node::system::{SystemError, io_at, panicked, refuse};
use hyper::Method;
use serde_json::json;
use std::{
    cell::Cell,
    process::Command,
    sync::LazyLock,
    time::{Duration, Instant},
};

const PACE: Duration = Duration::from_secs(1);

/// Checks that must pass in a row. Meanwhile gateways and load balancers notice that the last host is back.
const PASSES: u32 = 4;

/// How long a host stays in maintenance if this command is interrupted.
const RESERVATION: Duration = Duration::from_mins(5);

const REASON: &str = "node restart";

/// The reason in this command's maintenance windows, by which it tells them from another command's.
static OWN_REASON: LazyLock<String> = LazyLock::new(|| format!("{REASON} {:08x}", rand::random::<u32>()));

/// Stands for the host's name in the command.
const PLACEHOLDER: &str = "{}";

impl Connection {
    pub(super) async fn restart_nodes(
        &self,
        RestartArgs { nodes, timeout, command }: RestartArgs,
    ) -> Result<(), SystemError> {
        if !command.iter().any(|word| word.contains(PLACEHOLDER)) {
            return refuse("the command must contain {} in place of the host's name");
        }
        let mut all: Vec<Node> = self.client.get("/v1/nodes").await?;
        all.retain(|node| node.state != "revoked");
        if let Some(unknown) = nodes.iter().find(|name| all.iter().all(|node| node.name != **name)) {
            return refuse(format!("there is no host {unknown}: see \"holdfast node list\""));
        }
        // The order of an upgrade.
        all.sort_by_key(|node| (!node.roles.contains("meta"), !node.roles.contains("storage")));
        let names = if nodes.is_empty() { all.into_iter().map(|node| node.name).collect() } else { nodes };
        // Hosts choose their own names, and commands such as ssh pass them to a shell.
        let is_plain = |name: &&String| {
            !name.starts_with('-') && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
        };
        if let Some(odd) = names.iter().find(|name| !is_plain(name)) {
            return refuse(format!(
                "the name {odd:?} is not safe in a command: rename that host, or restart it by hand"
            ));
        }
        for (done, name) in names.iter().enumerate() {
            self.restart_node(name, &command, timeout).await.or_else(|error| {
                refuse(format!("{error}. These hosts are left: {}", names[done..].join(" ")))
            })?;
        }
        self.print_field("message", &format!("restarted {} hosts", names.len()));
        Ok(())
    }

    async fn restart_node(
        &self,
        name: &str,
        command: &[String],
        timeout: Duration,
    ) -> Result<(), SystemError> {
        let began = Instant::now();
        // `ok-to-stop` counts hosts in maintenance as stopped. So of two commands, at least one sees the other.
        loop {
            let left = timeout.saturating_sub(began.elapsed());
            self.until(&format!("{name} may stop"), left, async || self.obstacle_to_stop(name).await).await?;
            self.reserve(name, true).await?;
            if matches!(self.obstacle_to_stop(name).await, Ok(None)) {
                break;
            }
            self.reserve(name, false).await?;
            tokio::time::sleep(PACE.mul_f64(rand::random())).await;
        }
        let renew = async {
            loop {
                tokio::time::sleep(RESERVATION / 4).await;
                let _ = self.reserve(name, true).await;
            }
        };
        let result = tokio::select! {
            result = self.run_restart(name, command, timeout) => result,
            never = renew => never,
        };
        if let Err(error) = self.reserve(name, false).await {
            self.progress(&format!("{name} stays in maintenance for a few minutes: {error}"));
        }
        result
    }

    async fn obstacle_to_stop(&self, name: &str) -> Result<Option<String>, AdminError> {
        let windows: Vec<MaintenanceWindow> = self.client.get("/v1/maintenance").await?;
        let is_others =
            |window: &&MaintenanceWindow| window.reason.starts_with(REASON) && window.reason != *OWN_REASON;
        if let Some(window) = windows.iter().filter(is_others).find(|window| window.host == name) {
            return Ok(Some(format!(
                "another command is restarting it. If that was interrupted, its window ends at {}",
                window.until
            )));
        }
        let impact: Impact = self.client.get(&format!("/v1/nodes/{}/ok-to-stop", encoded(name))).await?;
        let causes = Vec::from_iter(impact.reasons.iter().map(|reason| in_one_line(&reason.message)));
        Ok((!impact.ok).then(|| format!("without it, {}", causes.join("; "))))
    }

    /// Starts or ends a host's maintenance. A window that somebody else has opened stays as it is.
    async fn reserve(&self, name: &str, on: bool) -> Result<(), AdminError> {
        let windows: Vec<MaintenanceWindow> = self.client.get("/v1/maintenance").await?;
        if windows.iter().any(|window| window.host == name && window.reason != *OWN_REASON) {
            return Ok(());
        }
        let order = json!({ "duration": format!("{}s", RESERVATION.as_secs()), "reason": *OWN_REASON });
        let method = if on { Method::PUT } else { Method::DELETE };
        match self.client.send::<Said>(method, &format!("/v1/maintenance/{}", encoded(name)), &order).await {
            Err(error) if error.code() != Code::UpgradeRequired => Err(error),
            _ => Ok(()),
        }
    }

    /// Runs the command, and waits until the host is back.
    async fn run_restart(
        &self,
        name: &str,
        command: &[String],
        timeout: Duration,
    ) -> Result<(), SystemError> {
        let look = async || {
            let nodes: Vec<Node> = self.client.get("/v1/nodes").await?;
            Ok::<_, AdminError>(nodes.into_iter().find(|node| node.name == name && node.state == "up"))
        };
        let (release, was_down) = (look().await?.and_then(|node| node.version), Cell::new(false));
        self.progress(&format!("restarting {name}"));
        let words = Vec::from_iter(command.iter().map(|word| word.replace(PLACEHOLDER, name)));
        let (began, mut process) = (Instant::now(), Command::new(&words[0]));
        // Standard output is for this command's own result.
        process.args(&words[1..]).stdout(std::io::stderr());
        let status = tokio::task::spawn_blocking(move || process.status()).await.map_err(panicked)?;
        let status = status.map_err(io_at(&words[0]))?;
        if !status.success() {
            return refuse(format!("the command for {name} ended with {status}"));
        }
        let is_back = async || {
            let Some(node) = look().await? else {
                was_down.set(true);
                return Ok(Some("it is down".to_owned()));
            };
            // A command such as a reboot returns before the host stops.
            let obstacle = match node.uptime_s {
                Some(up_s) => (up_s > began.elapsed().as_secs()).then_some("it has not restarted"),
                None if was_down.get() || node.version != release => None,
                None => Some("it was not seen to stop, and an older release reports no uptime"),
            };
            Ok(obstacle.map(str::to_owned))
        };
        self.until(&format!("{name} is back"), timeout, is_back).await
    }

    /// Waits until `obstacle` keeps finding none. A failed call is one too, because the member that answers may be restarting.
    async fn until(
        &self,
        goal: &str,
        timeout: Duration,
        obstacle: impl AsyncFn() -> Result<Option<String>, AdminError>,
    ) -> Result<(), SystemError> {
        let (began, mut passes, mut shown) = (Instant::now(), 0, String::new());
        loop {
            match obstacle().await.unwrap_or_else(|error| Some(error.to_string())) {
                None if passes + 1 == PASSES => return Ok(()),
                None => passes += 1,
                Some(cause) if began.elapsed() > timeout => {
                    return refuse(format!("timed out waiting until {goal}: {cause}"));
                }
                Some(cause) => {
                    passes = 0;
                    if cause != shown {
                        self.progress(&format!("waiting until {goal}: {cause}"));
                        shown = cause;
                    }
                }
            }
            tokio::time::sleep(PACE).await;
        }
    }

    fn progress(&self, text: &str) {
        if !self.json {
            say(text);
        }
    }
}
