//! Segments that wait for their commit.

use super::*;
use crate::CLUSTER_VERSION;

#[test]
fn a_segment_that_is_kept_outlasts_the_grace_period_and_keeps_nothing_else() {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
    let pack = machine.pack(PoolId::FIRST, &[(1, None), (2, None), (3, None)]);
    machine.run(0, Command::RegisterPack(pack));
    let all @ [used, abandoned, unkept] = [1, 2, 3].map(|chunk| {
        let (segment, register) = machine.segment(PoolId::FIRST, &[chunk]);
        machine.entry(0, vec![register]);
        segment
    });
    let there_after = |machine: &mut Machine, periods| {
        for _ in 0..periods {
            machine.run(GRACE_MS, Command::Collect { grace_ms: GRACE_MS, steps: 100 });
        }
        machine.check(1).expect("all counters are right");
        all.map(|segment| query::segment(&machine.store, segment.id).expect("memory reads").is_some())
    };
    let keep = |ids| Command::KeepSegments { ids, for_ms: 10 * GRACE_MS };
    machine.run(0, keep(vec![used.id, abandoned.id]));
    assert_eq!(there_after(&mut machine, 8), [true, true, false]);

    let (key, object) = (b"k".to_vec(), Machine::object(vec![used, used]));
    machine.run(0, Command::PutObject { bucket: BUCKET, key, condition: Condition::Always, object });
    let again = keep(vec![used.id, abandoned.id, unkept.id]);
    assert_eq!(machine.run(0, again), Outcome::Kept(vec![abandoned.id]));
    assert_eq!(there_after(&mut machine, 8), [true, true, false]);
    assert_eq!(there_after(&mut machine, 4), [true, false, false]);
}
