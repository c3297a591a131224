//! The scenario `catch-up`: one of three metadata members is stopped while the others commit small objects.
//!
//! Every entry takes a real commit by two members, so the sizes are small. The large one exceeds the 20,000 entries and
//! 4 MiB of log that a leader used to keep for its followers.

use crate::{
    Result,
    host::{Host, parallel, pause, request},
    row::{Target, Value},
    scenario::{Cells, Measure, Run, Scenario},
};
use holdfast_e2e::{hosts::length, noise};
use std::time::{Duration, Instant};

pub const SCENARIO: Scenario = Scenario {
    name: "catch-up",
    sizes: [3000, 30_000],
    counts: "entries",
    measures: &[SNAPSHOTS, DURATION],
    prepare,
    measure,
};

const SNAPSHOTS: Measure =
    Measure("Snapshots that a returning member needs", "snapshots", Target::AtMost(0.0));
const DURATION: Measure = Measure("Start of that member until it has caught up", "s", Target::None);

/// The first host has all roles, and the others keep only the metadata.
const HOSTS: [&str; 3] = ["first", "second", "third"];
const DISKS: u64 = 3;
const BUCKET: &str = "small";

/// Such an object is stored inside its raft entry.
const OBJECT_BYTES: usize = 1000;

/// More writers would mostly make the entries larger.
const WRITERS: u64 = 3;

/// Objects that a writer stores between two looks at the log's length.
const CHECK_EVERY: usize = 100;

const APPLIED: &str = "holdfast_raft_applied_index";

fn prepare(run: &Run) -> Result {
    let mut first = run.create_host(HOSTS[0], "meta,storage,gateway", DISKS, "")?;
    first.init_cluster()?;
    first.create_pool(DISKS, &["--profile", "2+1", "--domain", "device"])?;
    first.wait_until_ready()?;
    first.client()?.create_bucket(BUCKET);
    let mut others = Vec::new();
    for name in &HOSTS[1..] {
        let mut host = run.create_host(name, "meta", 0, "")?;
        host.join(&first, "meta")?;
        others.push(host);
    }
    first.wait_for_status("three voters", |status| length(&status["voters"]) == HOSTS.len())?;
    others.iter_mut().chain([&mut first]).try_for_each(Host::stop)
}

fn measure(run: &Run, cells: &mut Cells) -> Result {
    let mut hosts = HOSTS.map(|name| run.host(name));
    hosts.iter_mut().try_for_each(|host| host.spawn(&[]))?;
    hosts.iter_mut().try_for_each(Host::wait_until_ready)?;
    // The leader raises the cluster version only while all hosts are up.
    pause(Duration::from_secs(2));
    let [first, second, third] = &mut hosts;
    let members = first.json(&["meta", "members"])?;
    let third_leads = members
        .as_array()
        .into_iter()
        .flatten()
        .any(|member| member["name"] == HOSTS[2] && member["leads"] == true);
    let away = if third_leads { second } else { third };
    away.stop()?;

    commit_entries(first, run.size)?;
    let (goal, start) = (first.metric(APPLIED)?, Instant::now());
    away.spawn(&[])?;
    let caught_up =
        away.poll(start + run.wait, |host| host.metric(APPLIED).is_ok_and(|applied| applied >= goal))?;
    let waited = start.elapsed().as_secs_f64();
    cells.set(&DURATION, if caught_up { Value::Number(waited) } else { Value::Over(waited) });
    let snapshots = away.log().matches("copying the metadata from another member").count() as f64;
    if !caught_up && snapshots == 0.0 {
        return Err("the member did not catch up".into());
    }
    cells.set(&SNAPSHOTS, snapshots);
    Ok(())
}

/// Writes objects until the log has grown by `entries`. Concurrent requests may share an entry.
fn commit_entries(host: &Host, entries: u64) -> Result {
    let (client, goal) = (host.client()?, host.metric(APPLIED)? + entries as f64);
    parallel(WRITERS, |writer| {
        let mut connection = client.connect()?;
        for (count, number) in (writer..).step_by(WRITERS as usize).enumerate() {
            if count % CHECK_EVERY == 0 && host.metric(APPLIED)? >= goal {
                break;
            }
            request(
                &mut connection,
                "PUT",
                &format!("/{BUCKET}/{number}"),
                &[],
                &noise(number, OBJECT_BYTES),
            )?;
        }
        Ok(())
    })
}
