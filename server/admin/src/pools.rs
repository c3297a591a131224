//! Listing pools, and changing a pool's profile, failure domain and number of placement groups.

use super::Cluster;
use crate::{AdminError, Code, error::fail};
use bytesize::ByteSize;
use holdfast_core::{
    ids::{DeviceId, PartitionId, PgId, PoolId},
    profile::Profile,
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::{
    ask::{HeaderNow, PoolShown, RewriteLeft, SettingsNow},
    cluster_version,
    command::{Command, PoolChange},
    layout::Rewrite,
    records::{Device, Duty, Job, Layout, PgSpec, Pool},
};
use holdfast_meta_raft_planner::{
    GROUPS_MAX, default_groups, domains_that_stop_writes,
    durability::TARGET_NINES,
    first_table,
    layouts::{self, Hardware},
    lint,
};
use holdfast_server_health::model;
use std::collections::{BTreeMap, BTreeSet};

/// Packs that are counted for the progress of a change.
const COUNTED: u32 = 100_000;

/// The part of a device's free space that a change may plan to fill.
const FILL_MAX: f64 = 0.9;

/// A device that was silent for this long is down.
const DOWN_MS: u64 = 5000;

/// A pool to create. Settings that are `None` get defaults that fit the devices.
#[derive(Debug, Default)]
pub struct NewPool {
    pub profile: Option<Profile>,
    pub domain: Option<FailureDomain>,
    pub groups: Option<u32>,
    /// The storage class. The first pool has none.
    pub class: Option<String>,
    /// The device class.
    pub on: Option<String>,
}

/// A change of the pool of `class`. Settings that are `None` stay.
#[derive(Debug, Default)]
pub struct PoolUpdate {
    pub profile: Option<Profile>,
    pub domain: Option<FailureDomain>,
    pub groups: Option<u32>,
    pub class: Option<String>,
    /// The device class. It is empty for the devices without one.
    pub on: Option<String>,
}

/// A line that warns if the outage of one failure domain stops writes to these groups; otherwise empty.
pub(super) fn write_warning(
    pool: &Pool,
    devices: &BTreeMap<DeviceId, Device>,
    groups: &[(PgId, PgSpec)],
) -> String {
    let Pool { profile, domain, .. } = *pool;
    let table: Vec<_> = groups.iter().map(|(id, group)| (*id, group.clone().into())).collect();
    match domains_that_stop_writes(profile, domain, devices, &table).first() {
        None => String::new(),
        Some(name) => format!(
            "\nwarning: writes stop while one {domain} is down (such as {name}), because a write needs {} of the {} shards. \
             Add a {domain}, or choose more parity shards with \"holdfast pool set --profile K+M\"",
            profile.write_quorum(),
            profile.total()
        ),
    }
}

/// Lines that compare a new pool's layout with others, and say what it lacks for eleven nines.
pub(super) fn describe_choices(hardware: &Hardware<'_>, chosen: layouts::Layout) -> String {
    // Rounded down, so that 10.96 does not read as eleven.
    let nines = |layout: &layouts::Layout| (layout.nines * 10.0).floor() / 10.0;
    let mut text = "\n\n  PROFILE  DOMAIN  SPACE  HOSTS THAT MAY BE DOWN  NINES WITH FULL DISKS".to_owned();
    for layout in &hardware.alternatives(chosen) {
        let (mark, space) = (if *layout == chosen { '*' } else { ' ' }, layout.space());
        let (profile, domain, hosts) =
            (layout.profile.to_string(), layout.domain.to_string(), layout.hosts_may_be_down);
        let nines = nines(layout);
        text += &format!("\n{mark} {profile:<9}{domain:<8}{space:<7.2}{hosts:<24}{nines:.1}");
    }
    text += "\n\nSPACE is the bytes on the disks for each byte of data. To change the layout, run \"holdfast pool set\".";
    if chosen.nines < TARGET_NINES {
        let lack = TARGET_NINES - nines(&chosen);
        text += &format!(
            "\nThis layout lacks {lack:.1} of eleven nines. \"holdfast durability\" shows the steps that help, such as a backup."
        );
    }
    text
}

/// The placement groups of a new pool, held against the rules.
///
/// # Errors
/// Where the devices cannot carry it.
pub fn groups_of(
    id: PoolId,
    pool: &Pool,
    devices: &BTreeMap<DeviceId, Device>,
) -> Result<Vec<(PgId, PgSpec)>, AdminError> {
    let impossible = |cause: String| {
        AdminError::new(
            Code::LayoutImpossible,
            format!("the erasure coding profile does not fit the available devices: {cause}"),
        )
    };
    let Pool { profile, pg_count, domain } = *pool;
    let table = first_table(profile, domain, devices, pg_count);
    let table = table.map_err(|error| impossible(error.to_string()))?;
    let breaches = lint(profile, domain, devices, &table);
    if !breaches.is_empty() {
        return Err(impossible(breaches.join("; ")));
    }
    Ok(table.into_iter().map(|(pg, record)| (id.group(pg.0), record.spec())).collect())
}

fn describe(pool: &Pool) -> String {
    format!("{} over {}s", pool.profile, pool.domain)
}

/// Raw bytes for each stored byte.
fn overhead(pool: &Pool) -> f64 {
    pool.profile.total() as f64 / pool.profile.data() as f64
}

impl Cluster {
    /// All pools, with the progress of their changes.
    ///
    /// # Errors
    /// If the metadata cannot be reached.
    pub async fn pools_with_progress(&self) -> Result<Vec<model::Pool>, AdminError> {
        let mut rows = self.pools();
        for row in &mut rows {
            let id = holdfast_core::ids::PoolId(row.pool);
            let layout = self.topology.layout(id);
            if layout.retired.is_empty() {
                continue;
            }
            let left: Rewrite =
                self.metadata().ask_each(RewriteLeft { pool: id, limit: COUNTED }).await?.into_iter().sum();
            let header = self.meta.ask(HeaderNow {}).await?.unwrap_or_default();
            let waits_for = if layout.awaits_archive {
                Some("the metadata archive")
            } else if self.meta.ask(SettingsNow {}).await?.is_paused(Job::Compaction) {
                Some("\"holdfast job resume compaction\"")
            } else {
                header.collection_stopped.map(|_| "garbage collection, which is stopped")
            };
            let mut seen = BTreeSet::new();
            row.change = Some(model::PoolProgress {
                from: layout
                    .retired
                    .iter()
                    .map(|retired| describe(&retired.pool))
                    .filter(|text| seen.insert(text.clone()))
                    .collect(),
                groups: left.groups,
                groups_left: left.groups_left,
                packs_left: left.packs_left,
                bytes_left: left.bytes_left,
                truncated: left.truncated,
                waits_for: waits_for.map(str::to_owned),
            });
        }
        Ok(rows)
    }

    /// Changes a pool. Existing packs are rewritten in the background.
    ///
    /// # Errors
    /// If the devices cannot hold the new layout, or the metadata cannot be reached.
    pub async fn set_pool(&self, wanted: &PoolUpdate) -> Result<String, AdminError> {
        let Some(shown) = self.topology.pools().find(|pool| pool.class == wanted.class.as_deref()) else {
            return match &wanted.class {
                Some(class) => fail(
                    Code::NotFound,
                    format!("the storage class {class} has no pool of its own: see \"holdfast pool list\""),
                ),
                None => fail(Code::NoPool, "there is no pool yet: create one with \"holdfast pool create\""),
            };
        };
        if let Some(on) = &wanted.on {
            return self.move_pool(&shown, wanted, Some(on.as_str()).filter(|on| !on.is_empty())).await;
        }
        let serving = shown.devices.values().filter(|device| device.duty == Duty::Serving).count();
        let pool = target(shown.pool, wanted, serving)?;
        let summary = format!("{}, with {} placement groups", describe(&pool), pool.pg_count);
        if pool == *shown.pool {
            return Ok(format!("the pool is already {summary}"));
        }
        let version = self.meta.ask(HeaderNow {}).await?.map_or(0, |header| header.cluster_version);
        if version < cluster_version::POOL_CHANGES {
            return fail(
                Code::UpgradeRequired,
                "a pool can be changed only after every host is upgraded: finish the upgrade first",
            );
        }
        let (layout, rewrites) = (self.topology.layout(shown.id), shown.pool.is_rewritten_by(&pool));
        let unfinished =
            layout.retired.iter().filter(|retired| PartitionId::ROOT.groups().contains(&retired.first));
        if rewrites && unfinished.count() >= Layout::RETIRED_MAX {
            return fail(
                Code::Conflict,
                "too many changes of this pool are unfinished: wait until \"holdfast pool list\" shows none",
            );
        }
        let table = groups_of(shown.id, &pool, &shown.devices)?;
        if rewrites {
            self.check_room(&shown, &pool, &table).await?;
        }
        let warning = write_warning(&pool, &shown.devices, &table);
        let kept = if rewrites { 0 } else { shown.pool.pg_count as usize };
        let groups = table.into_iter().skip(kept).map(|(_, group)| group).collect();
        let change = PoolChange::Set { after: layout.changed_at, pool, groups, devices: serving as u32 };
        self.order(Command::ChangePool { id: shown.id, change }).await?;
        let rest = match rewrites {
            true => {
                ". Existing data is rewritten in the background: \"holdfast pool list\" shows the progress"
            }
            false => "",
        };
        Ok(format!("the pool is now {summary}{rest}{warning}"))
    }

    /// Moves a pool to the devices of the class `on`. As in a drain, a group that does not fit there stays where it is.
    async fn move_pool(
        &self,
        shown: &PoolShown<'_>,
        wanted: &PoolUpdate,
        on: Option<&str>,
    ) -> Result<String, AdminError> {
        if shown.class.is_none() {
            return fail(
                Code::InvalidRequest,
                "the first pool must use the devices that have no class: --on needs --class",
            );
        }
        if wanted.profile.is_some() || wanted.domain.is_some() || wanted.groups.is_some() {
            return fail(
                Code::InvalidRequest,
                "change the pool's devices and its layout with separate commands",
            );
        }
        self.require_version(cluster_version::POOL_DEVICES, "moving a pool to other devices").await?;
        let devices = self.topology.devices_of(on);
        let warning = write_warning(shown.pool, &devices, &groups_of(shown.id, shown.pool, &devices)?);
        let change = PoolChange::SetDevices { class: on.map(str::to_owned) };
        self.order(Command::ChangePool { id: shown.id, change }).await?;
        let place = on.map_or("without a class".to_owned(), |on| format!("of the class {on}"));
        Ok(format!(
            "the pool now uses the devices {place}. Its data moves there in the background: \"holdfast status\" shows the \
             progress{warning}"
        ))
    }

    /// Refuses a table whose devices are down or too small. All data on the pool's devices counts as the pool's.
    async fn check_room(
        &self,
        shown: &PoolShown<'_>,
        pool: &Pool,
        table: &[(PgId, PgSpec)],
    ) -> Result<(), AdminError> {
        let health = self.health().await?;
        let heard = |id: DeviceId| {
            health.devices.iter().find_map(|device| {
                let beat = device.beat.as_ref().filter(|beat| beat.device == id.0)?;
                Some((beat, !device.stopped && device.silent_ms < DOWN_MS))
            })
        };
        let raw: u64 = shown.devices.keys().filter_map(|id| heard(*id)).map(|(beat, _)| beat.live).sum();
        let retired = self.topology.layout(shown.id).retired.iter();
        let least = retired.map(|retired| overhead(&retired.pool)).fold(overhead(shown.pool), f64::min);
        let per_slot = raw as f64 / least * overhead(pool) / (table.len() * pool.profile.total()) as f64;
        let mut slots: BTreeMap<DeviceId, u32> = BTreeMap::new();
        table.iter().flat_map(|(_, group)| &group.devices).for_each(|id| *slots.entry(*id).or_default() += 1);
        for (id, count) in slots {
            let Some((beat, true)) = heard(id) else {
                return fail(
                    Code::Conflict,
                    format!(
                        "device {id} is down: bring it back, or remove it with \"holdfast device remove {id} --force\""
                    ),
                );
            };
            let (needed, room) =
                (per_slot * f64::from(count), beat.live as f64 + beat.free as f64 * FILL_MAX);
            if needed > room {
                return fail(
                    Code::LayoutImpossible,
                    format!(
                        "{} would put about {} on device {id}, which has room for {}: add devices, delete data, or choose a \
                     profile with less overhead",
                        describe(pool),
                        ByteSize(needed as u64),
                        ByteSize(room as u64)
                    ),
                );
            }
        }
        Ok(())
    }
}

/// The pool's settings after the change. What the operator leaves open stays, but new groups get the default count.
fn target(current: &Pool, wanted: &PoolUpdate, devices: usize) -> Result<Pool, AdminError> {
    if wanted.profile.is_none() && wanted.domain.is_none() && wanted.groups.is_none() {
        return fail(
            Code::InvalidRequest,
            "nothing to change: give a profile, a domain, a number of groups or a device class",
        );
    }
    if wanted.groups.is_some_and(|groups| !(1..=GROUPS_MAX).contains(&groups)) {
        return fail(
            Code::InvalidRequest,
            format!("the number of placement groups must be between 1 and {GROUPS_MAX}"),
        );
    }
    let (profile, domain) =
        (wanted.profile.unwrap_or(current.profile), wanted.domain.unwrap_or(current.domain));
    let is_same = (profile, domain) == (current.profile, current.domain);
    let default = if is_same { current.pg_count } else { default_groups(profile, devices) };
    Ok(Pool { profile, domain, pg_count: wanted.groups.unwrap_or(default) })
}
