//! Renames of objects.

use super::{
    nodes::{machine_at, put},
    *,
};
use crate::{cluster_version::APPEND_AND_RENAME, command::Rename};

/// Writes `from`, and returns the command that moves it to `to`.
fn write_source(machine: &mut Machine) -> Command {
    let Outcome::Committed(file) = machine.run(0, put(BUCKET, b"from", 1)) else { panic!("not written") };
    let stored = query::version(&machine.store, BUCKET, file.node, file.version).expect("a read");
    Command::RenameObject(Box::new(Rename {
        bucket: BUCKET,
        from: b"from".to_vec(),
        to: b"to".to_vec(),
        source: stored.expect("the version").1.fingerprint(file.version),
        condition: Condition::Always,
        new_version: None,
        owner: String::new(),
        author: String::new(),
        receipt: None,
    }))
}

#[test]
fn a_rename_needs_its_cluster_version_and_the_keys_as_they_were_authorized() {
    let mut old = machine_at(APPEND_AND_RENAME - 1);
    let rename = write_source(&mut old);
    assert_eq!(old.run(0, rename), Outcome::Rejected(Rejection::NeedsClusterVersion(APPEND_AND_RENAME)));

    let (mut machine, overtaken) =
        (machine_at(APPEND_AND_RENAME), Outcome::Rejected(Rejection::PreconditionFailed));
    let [earlier, later] = [(); 2].map(|()| write_source(&mut machine));
    assert_eq!(machine.run(0, earlier), overtaken);
    assert_eq!(machine.run(0, later), Outcome::Done);
    let onto_a_history = write_source(&mut machine);
    assert_eq!(machine.run(0, onto_a_history), overtaken);
}
