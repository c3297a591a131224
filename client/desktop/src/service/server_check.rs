//! Asks an account's server, at a slow pace, whether the login still works and whether it offers a newer `hf`.

use holdfast_client_api::{Account, Api};
use holdfast_client_engine::error::Result;
use holdfast_proto::sync::{Space, failure::Code};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

/// Every tray icon asks this often, so it must be rare.
const INTERVAL: Duration = Duration::from_secs(120);
const PACKAGES_INTERVAL: Duration = Duration::from_secs(3600);

/// The spaces, and the names of the installers if they were asked for.
type Answer = Result<(Vec<Space>, Option<Vec<String>>)>;

pub struct ServerCheck {
    pub account: Account,
    started: Option<Instant>,
    packages_listed: Option<Instant>,
    request: Option<JoinHandle<Answer>>,
    /// The server no longer accepts this device.
    pub is_signed_out: bool,
    /// The newer version that the server offers.
    pub update: Option<String>,
    /// A folder of the account was stopped at the last poll.
    had_stop: bool,
}

impl ServerCheck {
    pub fn new(account: Account) -> Self {
        let (started, packages_listed, request, update) = (None, None, None, None);
        Self { account, started, packages_listed, request, is_signed_out: false, update, had_stop: false }
    }

    /// Starts a request if one is due, and returns the spaces from one that has ended. It never waits for the server.
    pub async fn poll(&mut self, is_paused: bool, has_stop: bool) -> Option<Vec<Space>> {
        // A revocation may be the cause of a new stop.
        if has_stop && !std::mem::replace(&mut self.had_stop, true) {
            self.started = None;
        }
        self.had_stop = has_stop;
        let is_due = |last: Option<Instant>, interval| last.is_none_or(|last| last.elapsed() >= interval);
        if !is_paused && self.request.is_none() && is_due(self.started, INTERVAL) {
            let (api, wants_packages) =
                (Api::new(self.account.clone()), is_due(self.packages_listed, PACKAGES_INTERVAL));
            self.started = Some(Instant::now());
            self.request = Some(tokio::spawn(async move {
                let spaces = api.spaces().await?.spaces;
                Ok((spaces, if wants_packages { api.client_packages().await.ok() } else { None }))
            }));
        }
        match self.request.take_if(|request| request.is_finished())?.await.ok()? {
            Ok((spaces, packages)) => {
                self.is_signed_out = false;
                if let Some(names) = packages {
                    self.update = newer_version(&names, std::env::consts::OS, env!("CARGO_PKG_VERSION"));
                    self.packages_listed = Some(Instant::now());
                }
                Some(spaces)
            }
            Err(error) => {
                self.is_signed_out |= error.code() == Some(Code::NotSignedIn);
                None
            }
        }
    }
}

/// The highest version above `own` among the installers for `system`, by the names that `make dist` gives them.
fn newer_version(names: &[String], system: &str, own: &str) -> Option<String> {
    let numbers = |text: &str| -> Option<[u32; 3]> {
        let version = text.split(['-', '_', '~']).next()?;
        version.split('.').map(|part| part.parse().ok()).collect::<Option<Vec<_>>>()?.try_into().ok()
    };
    let foreign = if cfg!(target_arch = "aarch64") {
        ["amd64", "x64", "x86_64"].as_slice()
    } else {
        &["arm64", "aarch64"]
    };
    let offered = names
        .iter()
        .filter(|name| !foreign.iter().any(|processor| name.contains(processor)))
        .filter_map(|name| match name.strip_prefix("holdfast-hf_") {
            Some(rest) => numbers(rest).filter(|_| system == "linux"),
            None => numbers(name.strip_prefix("hf-").filter(|rest| rest.contains(&format!("-{system}-")))?),
        });
    let [major, minor, patch] = offered.max().filter(|newest| Some(*newest) > numbers(own))?;
    Some(format!("{major}.{minor}.{patch}"))
}

#[cfg(test)]
#[cfg(target_arch = "x86_64")]
mod tests {
    use super::*;

    #[test]
    fn only_a_higher_version_of_hf_for_this_system_is_an_update() {
        for (name, on_linux, on_windows) in [
            ("holdfast-hf_0.10.0-20270101.120000_amd64.deb", Some("0.10.0"), None),
            ("hf-0.4.1-linux-amd64.tar.gz", Some("0.4.1"), None),
            ("hf-1.0.0-windows-x64-setup.exe", None, Some("1.0.0")),
            ("hf-0.4.0-linux-amd64.tar.gz", None, None),
            ("holdfast-9.0.0-linux-amd64.tar.gz", None, None),
            ("holdfast-hf_9.0.0_arm64.deb", None, None),
            ("hf-latest-linux-amd64.tar.gz", None, None),
        ] {
            let found = ["linux", "windows"].map(|system| newer_version(&[name.to_owned()], system, "0.4.0"));
            assert_eq!(found.each_ref().map(Option::as_deref), [on_linux, on_windows], "{name}");
        }
    }
}
