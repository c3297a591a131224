//! `--follow`: runs a standby, and serves its metrics and its readiness.

use super::{Source, destination::Destination, summary::show_duration};
use crate::{
    cluster::ports::listening,
    system::{SystemError, io_at, lock, refuse, told_to_stop},
};
use holdfast_gateway_backup::{Repository, Standby, StandbyState, show_time};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_server::{listen, serve_metrics};
use holdfast_kv::durable::DirLock;
use holdfast_meta_raft_machine::records::StandbyReport;
use holdfast_server_config::{flags::RecoverArgs, identity::STANDBY_DIR};
use prometheus::{IntCounter, PullingGauge, Registry};
use serde_json::json;
use std::{
    future::pending,
    net::{Ipv4Addr, SocketAddr},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::watch, time::sleep};

/// A busy site writes a checkpoint every ten seconds.
const PACE: Duration = Duration::from_secs(5);

/// A round that fails after it has loaded a snapshot is repeated ever more slowly, up to this pause.
const RELOAD_PAUSE_MAX: Duration = Duration::from_secs(10 * 60);

const REPORT_EVERY: Duration = Duration::from_secs(20);

/// The same as for the main site's warning about its recovery point.
const BEHIND_AFTER_MS: u64 = 5 * 60 * 1000;

const NAME_BYTES_MAX: usize = 64;

#[derive(Default, Clone)]
struct Progress {
    /// `None` until the first round has ended.
    state: Option<StandbyState>,
    /// Why the last round failed.
    failure: Option<String>,
}

impl Progress {
    fn lag_ms(&self) -> Option<u64> {
        self.state.map(|state| unix_ms().saturating_sub(state.time_ms))
    }

    fn problem(&self) -> Option<String> {
        let missing = self.state.map(|state| state.missing_packs).filter(|count| *count > 0);
        self.failure.clone().or(missing.map(|count| format!("{count} packs are missing from the backup")))
    }

    /// A code and a message.
    fn why_unready(&self) -> Option<(&'static str, String)> {
        match (self.problem(), self.lag_ms()) {
            (Some(problem), _) => Some(("standby_failing", problem)),
            (None, None) => Some(("starting", "the standby is loading the metadata".to_owned())),
            (None, Some(lag_ms)) => (lag_ms > BEHIND_AFTER_MS).then(|| {
                ("standby_behind", format!("the backup's newest checkpoint is {} old", show_duration(lag_ms)))
            }),
        }
    }

    fn probe(&self) -> (bool, String) {
        let reason = self.why_unready().map(|(code, message)| json!({ "code": code, "message": message }));
        let standby = self.state.map(|state| {
            json!({ "time_ms": state.time_ms, "lag_s": self.lag_ms().map(|ms| ms / 1000), "handed_over": state.is_handed_over })
        });
        (
            reason.is_none(),
            format!("{:#}\n", json!({ "ready": reason.is_none(), "reason": reason, "standby": standby })),
        )
    }
}

/// The directory of the standby in `data`, if there is one, and its lock.
pub fn hold(data: &Path) -> Result<Option<(PathBuf, DirLock)>, SystemError> {
    let dir = data.join(STANDBY_DIR);
    match dir.exists().then(|| lock(&dir)).transpose() {
        Err(SystemError::InUse(_)) => refuse(format!(
            "a standby runs in {}: stop it first (with the Debian package: \"sudo systemctl disable --now holdfast-standby\")",
            dir.display()
        )),
        held => Ok(held?.map(|lock| (dir, lock))),
    }
}

/// Follows the backup until the process is told to stop.
pub async fn run(url: &str, args: &RecoverArgs, destination: &Destination) -> Result<(), SystemError> {
    let stop = told_to_stop();
    if args.report.as_ref().is_some_and(|name| name.is_empty() || name.len() > NAME_BYTES_MAX) {
        return refuse(format!("the name for --report must have 1 to {NAME_BYTES_MAX} bytes"));
    }
    let address =
        args.metrics.or(destination.metrics).unwrap_or(SocketAddr::from((Ipv4Addr::LOCALHOST, 9001)));
    let listener = listen(address).map_err(io_at(listening("metrics", address)))?;
    let work = async {
        // A wrong URL or key leaves nothing behind.
        let Source { repository, .. } = Source::open(url, args).await?;
        let dir = destination.data().join(STANDBY_DIR);
        // The metadata has every secret.
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&dir).map_err(io_at(&dir))?;
        let _held = hold(destination.data())?;
        let (sender, progress) = watch::channel(Progress::default());
        let (registry, counters) = metrics(&progress)?;
        println!(
            "Following the backup. Metrics and readiness: http://{}",
            listener.local_addr().map_err(io_at("metrics"))?
        );
        let probed = progress.clone();
        tokio::join!(
            serve_metrics(listener, registry, Arc::new(move |_| probed.borrow().probe()), pending()),
            follow(Standby::new(dir, repository.clone()), &sender, &counters),
            report(&repository, args.report.as_deref(), progress),
        );
        Ok(())
    };
    tokio::select! {
        result = work => result,
        () = stop => Ok(()),
    }
}

/// Also returns the counters of loads and of faults.
fn metrics(progress: &watch::Receiver<Progress>) -> Result<(Registry, [IntCounter; 2]), prometheus::Error> {
    let registry = Registry::new();
    let gauge = |name: &str, help: &str, read: fn(&Progress) -> f64| {
        let progress = progress.clone();
        registry.register(Box::new(PullingGauge::new(
            name,
            help,
            Box::new(move || read(&progress.borrow())),
        )?))
    };
    gauge(
        "holdfast_standby_lag_seconds",
        "The age of the standby's state; NaN until it has one.",
        |progress| progress.lag_ms().map_or(f64::NAN, |ms| ms as f64 / 1000.0),
    )?;
    gauge("holdfast_standby_ready", "1 if the standby is current and has no problem.", |progress| {
        f64::from(progress.why_unready().is_none())
    })?;
    let counters = [
        IntCounter::new("holdfast_standby_loads_total", "Snapshots that the standby has loaded.")?,
        IntCounter::new(
            "holdfast_standby_faults_total",
            "Logs that were damaged, or gave another state than their checkpoint.",
        )?,
    ];
    counters.iter().try_for_each(|counter| registry.register(Box::new(counter.clone())))?;
    Ok((registry, counters))
}

async fn follow(mut standby: Standby, progress: &watch::Sender<Progress>, [loads, faults]: &[IntCounter; 2]) {
    let mut pause = PACE;
    loop {
        let (round, before) = (standby.round().await, progress.borrow().clone());
        pause = if round.is_err() && standby.loads > loads.get() {
            (2 * pause).min(RELOAD_PAUSE_MAX)
        } else {
            PACE
        };
        loads.inc_by(standby.loads - loads.get());
        faults.inc_by(standby.faults - faults.get());
        let now = match round {
            Ok(state) => Progress { state: Some(state), failure: None },
            Err(error) => Progress { failure: Some(error.to_string()), ..before.clone() },
        };
        let is_handed_over = |progress: &Progress| progress.state.is_some_and(|state| state.is_handed_over);
        match (now.problem(), now.state) {
            (Some(problem), _) if before.problem().as_ref() != Some(&problem) => {
                tracing::error!(problem, "the standby is not ready")
            }
            (None, _) if is_handed_over(&now) && !is_handed_over(&before) => {
                tracing::info!("the main site has handed over")
            }
            (None, Some(state)) if before.state.is_none() || before.problem().is_some() => {
                tracing::info!(time = show_time(state.time_ms), "the standby has caught up with the backup");
            }
            (_, _) => {}
        }
        progress.send_replace(now);
        sleep(pause).await;
    }
}

/// Writes the standby's report to the target, if it has a name.
async fn report(repository: &Repository, name: Option<&str>, mut progress: watch::Receiver<Progress>) {
    let (Some(name), mut has_failed) = (name, false) else { return };
    while let Ok(now) = progress.wait_for(|now| now.state.is_some()).await.map(|now| now.clone()) {
        let StandbyState { site, time_ms, .. } = now.state.unwrap_or_default();
        let problem = now.problem().map(|text| text.chars().take(500).collect());
        let written = repository
            .put_report(&StandbyReport {
                name: name.to_owned(),
                site,
                time_ms,
                reported_ms: unix_ms(),
                problem,
            })
            .await;
        if let Some(error) = written.as_ref().err().filter(|_| !has_failed) {
            tracing::warn!(%error, "cannot report to the main site: allow the standby to write below standbys/, or leave out --report");
        }
        has_failed = written.is_err();
        sleep(REPORT_EVERY).await;
    }
}
