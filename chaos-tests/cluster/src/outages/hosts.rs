//! The outages of eight hosts: several at once, and one while the pool is nearly full.

use super::{is_clean, read_back, settle, until_seen};
use crate::{
    Lab,
    harness::process::pause,
    lab::{MEMORY_DISK_BYTES, Role},
    lasting::{POLL, Scenario},
    load::Size,
    run::Plan,
};
use rand::{RngExt, seq::SliceRandom};
use serde_json::Value;

/// An even spread of 8+4 puts at most two shards on a host, and five members keep their quorum without two.
const MAY_BE_DOWN: u64 = 2;

/// Large objects that fill the pool, about 80 MiB on each disk. A disk takes space in steps of 4 MiB, and counts as full one
/// step early. With less data, that would use up the 9 % that are left after a rebuild.
const BALLAST_OBJECTS: usize = 1100;

/// What happens while a host is away.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Absence {
    /// Its data would not fit on the others.
    Held,
    /// Its data is rebuilt on the others, which are then 91 % full.
    Rebuilt,
    /// It returns when the rebuild has just begun.
    Short,
}

/// Stops as many hosts as the status allows. Reads and writes must go on.
pub fn stop_several(it: &mut Scenario<'_>, _: &Plan) -> Result<(), String> {
    it.lab.until_healthy()?;
    let (status, pools) = (it.lab.order_json(&["status"])?, it.lab.order_json(&["pool", "list"])?);
    // Older releases lack the field. They are held to what the hardware allows.
    let claims = [&status, &pools[0]].map(|it| it["hosts_may_be_down"].as_u64().unwrap_or(MAY_BE_DOWN));
    if claims.iter().any(|claim| *claim < MAY_BE_DOWN) {
        let error =
            format!("the status and the pool say that {claims:?} hosts may be down, not {MAY_BE_DOWN}");
        it.check::<()>(Err(error));
    }
    it.note(format!("hosts_may_be_down in the status is {}", status["hosts_may_be_down"]));
    let mut hosts: Vec<usize> = (0..it.lab.hosts.len()).collect();
    hosts.shuffle(it.random);
    if it.random.random() {
        let leader = it.leader()?;
        hosts.sort_by_key(|at| *at != leader);
    }
    hosts.truncate(claims[0].max(MAY_BE_DOWN) as usize);
    for &at in &hosts {
        let is_killed = it.random.random();
        it.note(format!("{} {}", if is_killed { "kill -9" } else { "stop" }, it.name(at)));
        if is_killed { it.lab.kill(at) } else { it.lab.stop(at) }
    }
    it.check(it.until_serving());
    // Gateways choose other groups once they know of the outage.
    let named = it.until_named(&["host_down"], &hosts);
    it.check(named.and_then(|_| it.until_serving()));
    let gateways = it.lab.gateways_on(|host| host.server.process().is_some());
    read_back(it, &gateways);
    hosts.iter().try_for_each(|at| it.lab.start(*at))?;
    settle(it)
}

/// Keeps a host away from a nearly full pool for longer than `out_after`. Writes must go on.
pub fn keep_one_away(it: &mut Scenario<'_>, plan: &Plan) -> Result<(), String> {
    let absence = [Absence::Held, Absence::Rebuilt, Absence::Short][(plan.seed % 3) as usize];
    // Merging these packs would store their data twice until it is collected, so the fill would drift.
    it.lab.order(&["job", "pause", "compaction"])?;
    it.load.write_objects(it.lab, BALLAST_OBJECTS, Size::Large)?;
    // Seven hosts take the data of eight up to 83 %.
    shrink_disks(it, if absence == Absence::Held { 0.86 } else { 0.80 })?;
    let at = it.pick(Role::Storage, None);
    let name = it.name(at);
    let shards: u64 = it.lab.devices(at).iter().filter_map(|disk| disk["shards"].as_u64()).sum();
    if absence == Absence::Short {
        // The limit stands in for large disks, whose rebuild takes days.
        it.lab.order(&["job", "limit", "50KB"])?;
    }
    it.lab.kill(at);
    it.note(format!("kill -9 {name}"));
    let has_duty = |status: &Value, duty: &str| {
        let disks = status["devices"].as_array()?;
        Some(disks.iter().filter(|disk| disk["host"] == name).all(|disk| disk["duty"] == duty))
    };
    if absence == Absence::Held {
        let named = it.until_named(&["rebuild_held"], &[]);
        it.check(named);
        let is_held = has_duty(&it.lab.order_json(&["status"])?, "serving") == Some(true);
        it.check(
            is_held.then_some(()).ok_or_else(|| "disks are out although their data does not fit".to_owned()),
        );
    } else {
        until_seen(it, "the rebuild to begin", |it| {
            let status = it.lab.status()?;
            let mut disks = status["devices"].as_array()?.iter();
            Some(has_duty(&status, "out")? && disks.any(|disk| disk["leaving"] != 0))
        })?;
        it.note("the rebuild has begun".to_owned());
    }
    if absence == Absence::Rebuilt {
        until_seen(it, "the rebuild to end", |it| is_clean(&it.lab.status()?))?;
        it.note(format!(
            "the rebuild has ended, and the pool is {:.0} % full",
            100.0 * Space::of(it.lab)?.fill()
        ));
    }
    it.check(it.until_serving());

    let before = copied_shards(it.lab)?;
    it.lab.start(at)?;
    until_seen(it, "the disks to return", |it| has_duty(&it.lab.status()?, "serving"))?;
    it.lab.order(&["job", "limit", "0"])?;
    settle(it)?;
    let copied = copied_shards(it.lab)?.saturating_sub(before);
    it.note(format!("{name} had {shards} shards, and {copied} were copied after its return"));
    if absence != Absence::Rebuilt && copied > shards / 2 {
        it.check::<()>(Err("the disks did not take their slots back".to_owned()));
    }
    it.check(it.until_serving());
    // Chance fills single disks this small, and the final check wants a healthy cluster.
    it.lab.resize_disks(MEMORY_DISK_BYTES)?;
    it.lab.order(&["job", "resume", "compaction"]).map(drop)
}

/// Shrinks all disks to one size, at which the shards take the share `fill` of the space for clients.
fn shrink_disks(it: &mut Scenario<'_>, fill: f64) -> Result<(), String> {
    // Heartbeats bring the figures, so they are only right once the writes have stopped for a while.
    it.load.paused(|| {
        let mut last = None;
        let space = loop {
            pause(2 * POLL);
            let space = Space::of(it.lab)?;
            if last.replace(space.stored).is_some_and(|last: f64| space.stored < last * 1.002) {
                break space;
            }
        };
        let excess = space.stored + space.room - space.stored / fill;
        it.lab.resize_disks(MEMORY_DISK_BYTES - (excess / space.disks) as u64)?;
        until_seen(it, "the disks to report their new size", |it| {
            Some((Space::of(it.lab).ok()?.fill() - fill).abs() < 0.01)
        })
    })?;
    it.note(format!("the pool is {:.0} % full", 100.0 * Space::of(it.lab)?.fill()));
    Ok(())
}

/// The sums over the disks that are up.
struct Space {
    disks: f64,
    /// Bytes of shards.
    stored: f64,
    /// Free bytes above the reserves.
    room: f64,
}

impl Space {
    fn of(lab: &Lab) -> Result<Self, String> {
        let disks = lab.order_json(&["device", "list"])?;
        let mut space = Self { disks: 0.0, stored: 0.0, room: 0.0 };
        for disk in disks.as_array().into_iter().flatten().filter(|disk| disk["up"] == true) {
            let figure =
                |name: &str| disk[name].as_f64().ok_or_else(|| format!("a disk lacks `{name}`: {disk}"));
            space.disks += 1.0;
            space.stored += figure("live")?;
            space.room += figure("usable_total")? * (1.0 - figure("fill")?);
        }
        Ok(space)
    }

    fn fill(&self) -> f64 {
        self.stored / (self.stored + self.room)
    }
}

/// The shards that the running hosts have rebuilt or moved since they started.
fn copied_shards(lab: &Lab) -> Result<u64, String> {
    let running = lab.hosts.iter().filter(|host| host.server.process().is_some());
    let counters = running.flat_map(|host| {
        ["holdfast_repaired_shards_total", "holdfast_moved_shards_total"].map(|name| host.server.metric(name))
    });
    counters.map(|count| count.map(|count| count as u64).map_err(|error| error.to_string())).sum()
}
