//! The end of a run: without further faults, the cluster must become whole by itself.

use super::{GATEWAY, GRACE_MS, WORKER, World};
use holdfast_core::{ids::DeviceId, topology::FailureDomain};
use holdfast_meta_raft_machine::{audit::audit, query, records::Duty};
use holdfast_meta_raft_planner::{change, lint};
use holdfast_storage_node_store::ShardId;
use std::collections::BTreeSet;

impl World {
    pub(super) fn converge(&mut self) {
        self.note("faults end");
        self.down.clear();
        for (id, device) in query::devices(&self.state).expect("memory reads") {
            if device.duty == Duty::Out {
                self.set_duty(id, Duty::Serving);
            }
        }
        for _ in 0..40 {
            self.now_ms += 2 * GRACE_MS;
            self.plan();
            self.refresh(GATEWAY);
            self.refresh(WORKER);
            self.due_tasks(true);
            self.relocate_all();
            self.due_tasks(true);
            self.repair_some();
            self.due_tasks(true);
            self.collect();
            self.compact_some();
            self.due_tasks(true);
            for id in self.devices.keys().copied().collect::<Vec<_>>() {
                self.reconcile(id);
            }
            self.due_tasks(true);
            if self.report.violation.is_some() {
                return;
            }
        }
        self.check_whole();
    }

    fn check_whole(&mut self) {
        self.report.healed += 1;
        let backlog = self.backlog();
        if backlog.degraded_packs + backlog.moving_packs != 0 {
            return self.violate(format!("it does not become whole: {backlog:?}"));
        }
        let (devices, table) = (
            query::devices(&self.state).expect("memory reads").into_iter().collect(),
            query::pgs(&self.state).expect("memory reads"),
        );
        if let Some(breach) = lint(self.code.profile(), FailureDomain::Node, &devices, &table).pop() {
            return self.violate(breach);
        }
        if let Some(left) = change(self.code.profile(), FailureDomain::Node, &devices, &table).changes.pop() {
            return self.violate(format!("group {} does not come to rest: {}", left.pg, left.reason));
        }
        let mut expected: BTreeSet<(DeviceId, ShardId)> = BTreeSet::new();
        for (id, _) in query::packs(&self.state, None, None, usize::MAX).expect("memory reads") {
            let Some((_, pg)) = table.iter().find(|(group, _)| *group == id.pg()) else { continue };
            let shards = pg.devices.iter().enumerate();
            expected
                .extend(shards.map(|(index, device)| (*device, ShardId { pack: id, index: index as u8 })));
        }
        let mut found = BTreeSet::new();
        let mut damaged = Vec::new();
        for (id, device) in &self.devices {
            let store = device.store.as_ref().expect("devices are up");
            for line in store.inventory(None, usize::MAX).expect("memory reads") {
                found.insert((*id, line.id));
                if store.verify(line.id).is_err() {
                    damaged.push(line.id);
                }
            }
        }
        if !damaged.is_empty() {
            return self.violate(format!("{} shards are damaged at the end", damaged.len()));
        }
        if let Some((device, shard)) = expected.difference(&found).next() {
            return self.violate(format!("device {device} lacks {shard:?}"));
        }
        if let Some((device, shard)) = found.difference(&expected).next() {
            return self.violate(format!("device {device} keeps {shard:?}, which belongs to nobody"));
        }
        for key in self.objects.keys().copied().collect::<Vec<_>>() {
            self.check_object(key);
        }
        if let Err(mismatch) = audit(&self.state).expect("memory reads") {
            self.violate(mismatch.0);
        }
    }
}
