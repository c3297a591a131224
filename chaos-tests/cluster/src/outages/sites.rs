//! The loss of one of two sites, and of the link between them.

use super::{read_back, settle, until_seen};
use crate::{
    client::fetch,
    harness::process::{parallel, pause},
    lab::{OUT_AFTER, within},
    lasting::{HOLD, REACTION, Scenario},
    nemesis::Fault,
    run::Plan,
    spread::Spread,
};
use std::time::{Duration, Instant};

/// The K of the layout's profile.
const DATA_SHARDS: usize = 4;

/// How long the witness may lead.
const HANDOVER: Duration = Duration::from_secs(30);

/// The pause between two probes, which is also the precision of the measured stall.
const PROBE_PAUSE: Duration = Duration::from_millis(200);

/// Loses a site and the leader for longer than `out_after`. The two lowest bits of `case` select the site, and whether it
/// is killed or cut off. The other site must serve without an operator.
pub fn lose(it: &mut Scenario<'_>, case: u64) -> Result<(), String> {
    let (lost, kept) = if case & 1 == 0 { (1, 2) } else { (2, 1) };
    let hosts: Vec<usize> = (0..it.lab.hosts.len()).filter(|at| it.lab.hosts[*at].rack == lost).collect();
    let gateways = it.lab.gateways_on(|host| host.rack == kept);
    it.lab.until_healthy()?;
    let shards = Spread::read(it.lab)?.shards_in(&it.lab.layout.place(kept));
    let bare = shards.iter().filter(|count| **count <= DATA_SHARDS).count();
    if bare > 0 {
        it.check::<()>(Err(format!("{bare} of {} groups have no spare shard in site {kept}", shards.len())));
    }
    until_seen(it, "the leader to move to the site", |it| {
        let leads = hosts.contains(&it.leader().ok()?);
        Some(leads || it.lab.order(&["meta", "transfer-leader", &it.name(hosts[0])]).is_ok())
    })?;

    let is_killed = case & 2 == 0;
    let fault = if is_killed { Fault::KillTwo(hosts[0], hosts[1]) } else { Fault::CutRack(lost) };
    it.note(format!("site {lost} is {}", if is_killed { "killed" } else { "cut off" }));
    fault.begin(it.lab, it.random)?;
    let stalls = parallel(&gateways, |gateway| longest_stall(it, *gateway));
    if let Some(stalls) = it.check(stalls) {
        let (longest, after) = stalls.into_iter().max().unwrap_or_default();
        let (longest, after) = (longest.as_secs_f64(), after.as_secs_f64());
        it.note(format!(
            "the longest stall in site {kept} was {longest:.1} s, from {after:.1} s after the loss"
        ));
    }
    read_back(it, &gateways);
    it.check(until_leader_in(it, &[kept]));
    fault.end(it.lab)?;
    settle(it)?;
    it.until_serving()
}

/// Cuts the link between the sites, which both still reach the witness. Only one site may stay ready, and it must serve.
pub fn cut_link(it: &mut Scenario<'_>, _: &Plan) -> Result<(), String> {
    it.lab.until_healthy()?;
    for (at, host) in it.lab.hosts.iter().enumerate() {
        for other in it.lab.hosts.iter().filter(|other| matches!((host.rack, other.rack), (1, 2) | (2, 1))) {
            it.lab.drop_incoming(at, &["ip", "saddr", &other.address, "drop"])?;
        }
    }
    it.note("the link between the sites is cut".to_owned());
    let ready = |it: &Scenario<'_>| {
        pause(PROBE_PAUSE);
        it.lab.gateways_on(|host| {
            let answer = fetch(&host.server.address("metrics").unwrap_or_default(), "/health/ready");
            serde_json::from_str::<serde_json::Value>(&answer).is_ok_and(|answer| answer["ready"] == true)
        })
    };
    let sites = [1, 2].map(|site| it.lab.gateways_on(|host| host.rack == site));
    let parted = within(REACTION, "only one site to be ready", || sites.contains(&ready(it)));
    if it.check(parted).is_some() {
        let (began, serving) = (Instant::now(), ready(it));
        let mut later = std::iter::repeat_with(|| ready(it)).take_while(|_| began.elapsed() < 2 * OUT_AFTER);
        if later.any(|now| now != serving) || !sites.contains(&serving) {
            it.check::<()>(Err("the ready gateways keep changing".to_owned()));
        }
        let served = parallel(&serving, |gateway| {
            within(REACTION, "reads and writes in the ready site", || it.load.probe(it.lab, *gateway))
        });
        it.check(served);
        read_back(it, &serving);
    }
    it.lab.heal_network();
    settle(it)?;
    it.until_serving()
}

/// Makes the witness the leader. It must hand over by itself.
pub fn make_witness_lead(it: &mut Scenario<'_>, _: &Plan) -> Result<(), String> {
    it.lab.until_healthy()?;
    // The command may fail because the witness has already handed over again.
    let error = it.lab.order(&["meta", "transfer-leader", "witness"]).err();
    let error = error.map(|error| format!(" ({})", error.trim())).unwrap_or_default();
    it.note(format!("the witness is asked to lead{error}"));
    if it.check(until_leader_in(it, &[1, 2])).is_some() {
        it.note("a host with disks leads".to_owned());
    }
    Ok(())
}

fn until_leader_in(it: &Scenario<'_>, sites: &[usize]) -> Result<(), String> {
    within(HANDOVER, "a leader in a running site, instead of the witness", || {
        pause(PROBE_PAUSE);
        it.leader().is_ok_and(|at| sites.contains(&it.lab.hosts[at].rack))
    })
}

/// Writes and reads through a gateway until `out_after` is well over. Returns the longest time that a write and a read
/// took together, with their retries, and when it began.
fn longest_stall(it: &Scenario<'_>, gateway: usize) -> Result<(Duration, Duration), String> {
    let (began, mut longest) = (Instant::now(), Default::default());
    while began.elapsed() < OUT_AFTER + HOLD {
        let since = Instant::now();
        within(REACTION, "reads and writes in the other site", || it.load.probe(it.lab, gateway))?;
        longest = (since.elapsed(), since - began).max(longest);
        pause(PROBE_PAUSE);
    }
    Ok(longest)
}
