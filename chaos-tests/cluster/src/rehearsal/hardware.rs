//! Events of disks and hosts. The steps are the manual's, or those that the status advises.

use super::Year;
use crate::{
    harness::process::pause,
    lab::{Role, run, until},
    nemesis::{Fault, empty},
    outages::{is_clean, settle, until_seen},
    retention::put,
    workload::object_body,
};
use std::{fs, time::Duration};

/// Objects whose deletion makes room in a full pool.
const BALLAST_OBJECTS: u64 = 120;
const BALLAST_BYTES: usize = 3_600_000;

/// Waits until `ok-to-stop` approves of a host.
pub fn until_ok_to_stop(year: &Year, at: usize) -> Result<(), String> {
    until("ok-to-stop to approve", || year.lab.order(&["ok-to-stop", &year.lab.hosts[at].name]).is_ok())
}

fn begin(year: &mut Year, fault: &Fault) -> Result<(), String> {
    year.note(fault.describe(&year.lab));
    fault.begin(&mut year.lab, &mut year.random)
}

/// A host with all roles is killed, and returns when its rebuild may have begun.
pub fn crash(year: &mut Year) -> Result<(), String> {
    let at = year.scenario(|it| it.pick(Role::All, None));
    begin(year, &Fault::Kill(at))?;
    year.scenario(|it| it.until_named(&["host_down"], &[at]))?;
    pause(Duration::from_secs(10));
    year.lab.start(at)?;
    year.scenario(|it| it.until_recovered(&["host_down", "device_out"]))
}

/// A host stays away until its shards are rebuilt on the others. The spread must be even again after its return.
pub fn absent_host(year: &mut Year) -> Result<(), String> {
    let at = year.scenario(|it| it.pick(Role::Storage, None));
    begin(year, &Fault::Kill(at))?;
    year.scenario(|it| {
        until_seen(it, "the rebuild to end", |it| {
            let disks = it.lab.devices(at);
            let is_out = !disks.is_empty() && disks.iter().all(|disk| disk["duty"] == "out");
            Some(is_out && is_clean(&it.lab.status()?)?)
        })?;
        it.note("its shards are rebuilt, and it returns".to_owned());
        it.until_serving()?;
        it.lab.start(at)?;
        settle(it)
    })
}

/// Bytes flip on a disk. No read may return them, and a scrub must repair them.
pub fn damage(year: &mut Year) -> Result<(), String> {
    let at = year.scenario(|it| it.pick(Role::All, None));
    begin(year, &Fault::Damage(at))?;
    year.lab.order(&["scrub", "start"])?;
    year.scenario(|it| {
        let advice = it.until_named(&["device_read_errors"], &[at])?;
        // An error after the acknowledgement would raise the warning again.
        let mut last = None;
        until("the scrub to find no more errors", || {
            pause(Duration::from_secs(8));
            let errors = it.lab.device(at).and_then(|device| device["read_errors"].as_u64());
            std::mem::replace(&mut last, errors) == errors
        })?;
        it.follow(&advice, "device acknowledge", "")?;
        it.until_recovered(&["device_read_errors", "packs_degraded"])
    })
}

/// A disk is swapped for an empty one while its host is stopped.
pub fn replace_disk(year: &mut Year) -> Result<(), String> {
    let at = year.scenario(|it| it.pick(Role::Storage, None));
    let name = year.lab.hosts[at].name.clone();
    let device = year.lab.device(at).ok_or("the host has no device")?["device"].to_string();
    year.lab.order(&["what-if", "--lose", &device])?;
    until_ok_to_stop(year, at)?;
    year.lab.order(&["maintenance", "start", &name, "--for", "1h", "--reason", "new disk"])?;
    year.lab.stop(at);
    empty(&year.lab.disk(at))?;
    year.lab.start(at)?;
    year.note(format!("device {device} of {name} is swapped for an empty disk"));
    year.scenario(|it| {
        let advice = it.until_named(&["device_down"], &[at])?;
        it.follow(&advice, "device replace", "")
    })?;
    year.lab.order(&["maintenance", "stop", &name])?;
    year.scenario(|it| it.until_recovered(&["device_down", "packs_degraded"]))
}

pub fn add_host(year: &mut Year) -> Result<(), String> {
    let at = year.lab.add_host()?;
    until("the new disk to get data", || {
        year.lab.device(at).is_some_and(|it| it["live"].as_u64() > Some(0))
    })?;
    year.note(format!("{} joins, and gets its share", year.lab.hosts[at].name));
    year.scenario(settle)
}

/// Other files take all room on the disks. Reads go on, and deleting objects brings writes back.
pub fn fill_pool(year: &mut Year) -> Result<(), String> {
    let client = year.lab.client(0);
    let ballast =
        || (0..BALLAST_OBJECTS).map(|number| (u64::MAX - number, format!("/objects-1/ballast-{number}")));
    for (seed, key) in ballast() {
        put(&client, &key, &[], &[], &object_body(seed, BALLAST_BYTES))?;
    }
    year.lab.order(&["backup", "wait", "--timeout", "3m"])?;
    // The devices report their free space every few seconds.
    pause(Duration::from_secs(3));
    let (devices, mut fillers) = (year.lab.order_json(&["device", "list"])?, Vec::new());
    for mount in year.lab.hosts.iter().flat_map(|host| &host.mounts) {
        let mut serving = devices.as_array().into_iter().flatten().filter(|it| it["duty"] == "serving");
        let device = serving.find(|it| it["path"].as_str() == mount.to_str());
        let size = device.and_then(|device| device["usable_total"].as_f64().zip(device["fill"].as_f64()));
        let (total, fill) = size.ok_or("a device does not report its size")?;
        let filler = mount.join("filler");
        run("fallocate", &["-l", &format!("{:.0}", total * (1.0 - fill)), &filler.display().to_string()])?;
        fillers.push(filler);
    }
    year.note("other files fill the disks");
    let advice = year.scenario(|it| it.until_named(&["writes_refused"], &[]))?;
    if !advice.contains("delete data") {
        return Err(format!("expected the advice to delete data, but got: {advice}"));
    }
    for (seed, key) in ballast() {
        let request = |method| client.try_request(method, &key, &[], &[], b"");
        if !request("GET").is_ok_and(|response| response.body == object_body(seed, BALLAST_BYTES))
            || !request("DELETE").is_ok_and(|response| response.status == 204)
        {
            return Err(format!("{key} cannot be read or deleted in a full pool"));
        }
    }
    year.note("as advised: delete data");
    year.scenario(|it| it.until_recovered(&["writes_refused"]))?;
    fillers.iter().try_for_each(fs::remove_file).map_err(|error| error.to_string())
}
