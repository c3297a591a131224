//! Versions that are copied from another store.

use super::*;
use crate::{
    CLUSTER_VERSION, cluster_version,
    command::ConfigChange,
    list::{ListRequest, VersionItem, list_versions},
    records::{Extra, IMPORT, IMPORTED, VersionName, Versioning},
};

const OUT_OF_ORDER: Outcome = Outcome::Rejected(Rejection::PreconditionFailed);

fn versioned(cluster_version: u32) -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: cluster_version });
    let change = ConfigChange::Versioning(Versioning::Enabled);
    machine.run(0, Command::ConfigureBucket { bucket: BUCKET, change });
    machine
}

fn put(document: &str, text: &str) -> Command {
    let object = NewObject { bytes: 1, content: NewContent::Inline(vec![7]), ..Machine::object(Vec::new()) };
    let extra = Extra { documents: [(document.to_owned(), text.to_owned())].into(), ..Extra::default() };
    Command::PutVersion { bucket: BUCKET, key: b"k".to_vec(), condition: Condition::Always, object, extra }
}

fn marker(import: &str) -> Command {
    Command::ImportMarker {
        bucket: BUCKET,
        key: b"k".to_vec(),
        owner: String::new(),
        import: import.to_owned(),
    }
}

/// Newest first: the time, whether it is a marker, and whether it is the null version.
fn history(machine: &Machine) -> Vec<(u64, bool, bool)> {
    let request = ListRequest { prefix: Vec::new(), delimiter: Vec::new(), after: Vec::new(), max: 10 };
    let page = list_versions(&machine.store, BUCKET, &request, None).expect("memory reads");
    let entry = |item| match item {
        VersionItem::Version(shown) => {
            Some((shown.modified_ms, shown.marker, shown.name == VersionName::Null))
        }
        VersionItem::CommonPrefix(_) => None,
    };
    page.items.into_iter().filter_map(entry).collect()
}

#[test]
fn imports_keep_their_times_and_arrive_once_and_in_order() {
    let mut machine = versioned(CLUSTER_VERSION);
    assert_eq!(machine.run(0, put(IMPORT, "20 named b a")), OUT_OF_ORDER);
    machine.run(0, put(IMPORT, "10 null a"));
    assert_eq!(machine.run(0, put(IMPORT, "10 null a")), OUT_OF_ORDER);
    machine.run(0, put(IMPORT, "20 named b a"));
    machine.run(0, marker("30 named c b"));
    assert_eq!(machine.run(0, marker("30 named c b")), OUT_OF_ORDER);
    assert_eq!(history(&machine), [(30, true, false), (20, false, false), (10, false, true)]);
    machine.run(0, put(IMPORT, "40 null d c"));
    assert_eq!(history(&machine), [(40, false, true), (30, true, false), (20, false, false)]);
    assert_eq!(machine.run(0, put(IMPORT, "soon named e d")), Outcome::Rejected(Rejection::Malformed));
}

#[test]
fn an_import_never_hides_what_a_client_wrote() {
    let mut machine = versioned(CLUSTER_VERSION);
    machine.run(0, put(IMPORT, "10 named a"));
    // A restore copies the documents of the version that it restores.
    machine.run(0, put(IMPORTED, "a"));
    for import in ["20 named b a", "20 named b"] {
        assert_eq!(machine.run(0, put(IMPORT, import)), OUT_OF_ORDER);
        assert_eq!(machine.run(0, marker(import)), OUT_OF_ORDER);
    }
}

#[test]
fn imports_wait_for_their_cluster_version() {
    let mut machine = versioned(cluster_version::IMPORTS - 1);
    for command in [put(IMPORT, "10 named a"), marker("10 named a")] {
        let refused = Outcome::Rejected(Rejection::NeedsClusterVersion(cluster_version::IMPORTS));
        assert_eq!(machine.run(0, command), refused);
    }
}
