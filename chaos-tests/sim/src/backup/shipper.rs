//! A storage host's uploads: it reads the queue, uploads a pack and reports it, each in a step of its own.

use super::{Call, Env, KEY, site::Site};
use holdfast_core::ids::{PackId, PgId};
use holdfast_meta_raft_archive::backup::{Name, OVERHEAD, seal};
use holdfast_meta_raft_machine::{
    backup,
    command::{BackupChange, Shipment},
    records::QueuedPack,
};
use std::collections::BTreeSet;

enum Stage {
    Read,
    Upload(QueuedPack),
    Report(QueuedPack, Shipment),
}

pub(super) struct Shipper {
    groups: BTreeSet<PgId>,
    stage: Stage,
    /// The run in which the queue was read.
    run: u64,
    pub stalled_until_ms: u64,
}

impl Shipper {
    pub fn new(group: u32) -> Self {
        Self { groups: BTreeSet::from([PgId(group)]), stage: Stage::Read, run: 0, stalled_until_ms: 0 }
    }

    pub fn step(&mut self, site: &mut Site, env: &mut Env) {
        if env.now_ms < self.stalled_until_ms || env.rng.chance(25) {
            return;
        }
        self.stage = match self.stage {
            Stage::Read => {
                // Two hosts ship one group while it changes hands.
                let groups = (!env.rng.chance(5)).then_some(&self.groups);
                let page = backup::queue(&site.state, groups, (0, PackId([0; 16])), 3).expect("memory reads");
                let pack = page.packs.get(env.rng.below(page.packs.len().max(1) as u64) as usize);
                let access =
                    backup::pack_access(&site.state).expect("memory reads").filter(|access| access.ships);
                self.run = access.as_ref().map_or(0, |access| access.run);
                pack.filter(|_| access.is_some()).map_or(Stage::Read, |pack| Stage::Upload(*pack))
            }
            Stage::Upload(pack) => {
                upload(pack, site, env).map_or(Stage::Read, |shipment| Stage::Report(pack, shipment))
            }
            Stage::Report(pack, shipment) => {
                let packs = vec![(pack.id, pack.index, shipment)];
                site.command(env.now_ms, BackupChange::Shipped { run: self.run, packs }.into());
                // A report whose answer is lost is sent again.
                if env.rng.chance(3) { Stage::Report(pack, shipment) } else { Stage::Read }
            }
        };
    }
}

fn upload(pack: QueuedPack, site: &Site, env: &mut Env) -> Call<Shipment> {
    let name = Name::Pack(pack.id);
    if pack.may_exist
        && env.reach()?.object(name).is_some_and(|sealed| sealed.len() as u64 == pack.bytes + OVERHEAD)
    {
        env.count("pack already there");
        return Ok(Shipment::AlreadyThere);
    }
    let Some(bytes) = site.disks.get(&pack.id) else { return Ok(Shipment::Lost) };
    let sealed = seal(&KEY.for_packs(), name, env.rng.bytes(), bytes);
    env.put(name, sealed)?;
    env.count("pack uploaded");
    Ok(Shipment::Uploaded)
}
