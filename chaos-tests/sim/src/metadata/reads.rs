//! Linearizable reads from any member. None may be answered at an index before one that was applied when it began.

use super::{Group, MEMBERS, Planted};
use holdfast_meta_raft_pump::ReadReady;

impl Group {
    /// The members take turns. A read's context has its time, and the highest index that any member has applied.
    pub(super) fn begin_read(&mut self) {
        let i = self.now as usize % MEMBERS.len();
        let newest = self.hashes.keys().next_back().copied().unwrap_or(0);
        let context = [newest.to_be_bytes(), self.now.to_be_bytes()].concat();
        let index = self.members[i].header().applied_index;
        let Some(pump) = &mut self.members[i].pump else { return };
        if self.planted == Planted::ReadWithoutQuorum && pump.leads() {
            return self.check_read(&ReadReady { context, index });
        }
        pump.read_index(context);
    }

    pub(super) fn check_read(&mut self, ReadReady { context, index }: &ReadReady) {
        let newest = u64::from_be_bytes(*context.first_chunk().expect("a context of begin_read"));
        self.report.reads += 1;
        if *index < newest {
            self.violate(format!(
                "a read is stale: it has entry {index}, and {newest} was applied before it began"
            ));
        }
    }
}
