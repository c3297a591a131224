//! Explains why the metadata does not answer. Members answer a health call without a quorum, so each is asked directly.

use super::{Code, Reason, some_of};
use bytes::Bytes;
use futures::{StreamExt, future::ready, stream::FuturesUnordered};
use holdfast_core::{buffer::BufferPool, roles::Role};
use holdfast_meta_raft_server::in_background;
use holdfast_net::{NetError, Remote, Target, Tls};
use holdfast_proto::{self as proto, HealthNow, call::Method, reply};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a read may take before the members are asked.
const SUSPECT_AFTER: Duration = Duration::from_millis(1500);

/// How long a member may take to answer.
const PROBE: Duration = Duration::from_millis(2500);

/// How long to wait if most members do not answer. They may be starting.
const MINORITY_WAIT: Duration = Duration::from_secs(4);

/// How long to wait for an election if most members answer.
const ELECTION_WAIT: Duration = Duration::from_secs(10);

/// A voter that its leader has not heard from for this long does not count towards the quorum.
const SILENT_MS: u64 = 3000;

/// The metadata cannot be read.
#[derive(Debug, Clone)]
pub struct Outage {
    pub reason: Reason,
    /// The view of a member that answered, if one did.
    pub heartbeats: HealthNow,
    pub members_down: usize,
}

impl Outage {
    /// An error that a missing quorum does not explain.
    pub fn other(error: &impl std::fmt::Display) -> Self {
        let message = format!("the metadata cannot be read: {error}");
        let reason = Reason::new(Code::MetadataUnavailable, message, "see the logs of the metadata members");
        Self { reason, heartbeats: HealthNow::default(), members_down: 0 }
    }
}

/// Runs `work`, but gives up within seconds if the members at `addresses` have no quorum.
///
/// # Errors
/// If there is no quorum.
pub async fn unless_lost<T>(
    tls: &Tls,
    addresses: &[String],
    work: impl Future<Output = T>,
) -> Result<T, Box<Outage>> {
    let diagnose = async {
        let began = Instant::now();
        sleep(SUSPECT_AFTER).await;
        loop {
            let probes: Vec<_> = addresses.iter().map(|address| probe(tls, address)).collect();
            let answers = futures::future::join_all(probes).await;
            match explain(addresses, &answers) {
                Some((outage, wait)) if began.elapsed() >= wait => return outage,
                Some(_) | None => sleep(Duration::from_millis(500)).await,
            }
        }
    };
    tokio::select! {
        biased;
        result = in_background(work) => Ok(result),
        outage = diagnose => Err(Box::new(outage)),
    }
}

/// Whether one of the members at `addresses` answers as the leader.
pub async fn reaches_leader(tls: &Tls, addresses: &[String]) -> bool {
    // A silent member must not delay the assessment that reports it.
    let probes: FuturesUnordered<_> = addresses.iter().map(|address| probe(tls, address)).collect();
    probes.any(|view| ready(view.is_ok_and(|view| view.leads))).await
}

/// How long a member can still believe in a leader that has stopped.
const STALE_LEADER: Duration = Duration::from_secs(3);

/// The address of a member that keeps having a leader, if one is among `addresses`.
pub async fn find_working(tls: &Tls, addresses: &[String]) -> Option<String> {
    let led = async || {
        let probes: Vec<_> = addresses.iter().map(|address| probe(tls, address)).collect();
        let views = futures::future::join_all(probes).await;
        views.iter().position(|view| view.as_ref().is_ok_and(|view| view.leader != 0))
    };
    led().await?;
    sleep(STALE_LEADER).await;
    led().await.map(|at| addresses[at].clone())
}

/// A member's view, or why there is none.
async fn probe(tls: &Tls, address: &str) -> Result<HealthNow, String> {
    let remote = Remote::new(tls.clone(), Target::Any(Role::Meta), address.to_owned(), BufferPool::new(0));
    match remote.call(Method::Health(proto::Health::default()), Bytes::new(), PROBE).await {
        Ok((reply::Result::Health(health), _)) => match hung_disk(&health, address) {
            Some(path) => Err(format!("its metadata disk at {path} does not answer")),
            None => Ok(health),
        },
        Ok(_) => Err("unexpected answer".to_owned()),
        Err(NetError::Failed(failure)) => Err(failure.message),
        Err(NetError::Unreachable { reason, .. }) => Err(reason),
        Err(_) => Err("no answer".to_owned()),
    }
}

/// The metadata directory of the host at `address`, if the thread of its root member is blocked.
fn hung_disk<'a>(view: &'a HealthNow, address: &str) -> Option<&'a str> {
    let heard = view.hosts.iter().filter(|host| host.silent_ms.is_some_and(|ms| ms < SILENT_MS));
    let facts = heard.filter_map(|host| host.facts.as_ref()).find(|facts| facts.address == address)?;
    facts.partitions.iter().any(|member| member.partition == 0 && member.hung).then_some(&facts.meta_path)
}

/// The outage, and how long it must last to be reported. `None` if a leader has a quorum.
pub(super) fn explain(
    addresses: &[String],
    answers: &[Result<HealthNow, String>],
) -> Option<(Outage, Duration)> {
    let views: Vec<&HealthNow> = answers.iter().flatten().collect();
    let has_quorum = |view: &&HealthNow| {
        let heard = view.hosts.iter().filter(|host| {
            view.voters.contains(&host.host)
                && !host.stopped
                && !host.facts.as_ref().is_some_and(|facts| facts.without_member)
                && host.silent_ms.is_some_and(|ms| ms < SILENT_MS)
        });
        view.leads && (view.voters.len() == 1 || 2 * heard.count() > view.voters.len())
    };
    if views.iter().any(has_quorum) {
        return None;
    }
    let name = |address: &String| {
        let mut facts = views.iter().flat_map(|view| &view.hosts).filter_map(|host| host.facts.as_ref());
        let found = facts.find(|facts| facts.address == *address);
        found.map_or_else(|| address.clone(), |facts| format!("{} at {address}", facts.name))
    };
    let failed =
        addresses.iter().zip(answers).filter_map(|(address, answer)| Some((address, answer.as_ref().err()?)));
    let down: Vec<String> = failed.map(|(address, why)| format!("{} ({why})", name(address))).collect();
    let (up, all, members_down) = (views.len(), addresses.len(), down.len());
    let mut message = format!("no quorum: {up} of {all} metadata members answer");
    let (action, wait) = if 2 * up > all {
        message += ", but they have no leader";
        ("check the network between the members, and their logs", ELECTION_WAIT)
    } else if all == 1 {
        let action = "start the server (with the Debian package: `sudo systemctl start holdfast`), or see its log; if its \
         metadata is lost, see `holdfast recover --help`";
        (action, MINORITY_WAIT)
    } else {
        let action = "start the members that are down, or check the network; if they are permanently lost, see \
         `holdfast recover --help`";
        (action, MINORITY_WAIT)
    };
    if !down.is_empty() {
        message += &format!("; down: {}", some_of(down));
    }
    let heartbeats = views.first().map(|view| (*view).clone()).unwrap_or_default();
    if let Some(conflict) = views.iter().find_map(|view| view.conflict.as_ref()) {
        let reason =
            Reason::new(Code::NoQuorum, format!("{message}; {}", conflict.message), &conflict.action);
        return Some((Outage { reason, heartbeats, members_down }, MINORITY_WAIT));
    }
    Some((Outage { reason: Reason::new(Code::NoQuorum, message, action), heartbeats, members_down }, wait))
}
