//! What was deleted, while directories come and go.

use super::*;

#[test]
fn histories_that_may_be_locked_or_fit_nowhere_else_keep_their_names_when_directories_come() {
    for (locks, length) in [(true, 1), (false, 1), (false, KEY_BYTES_MAX - 3)] {
        let mut machine = Machine::new();
        machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
        let locked = locks.then_some(ConfigChange::ObjectLock);
        for change in [ConfigChange::Versioning(Versioning::Enabled)].into_iter().chain(locked) {
            machine.run(0, Command::ConfigureBucket { bucket: BUCKET, change });
        }
        let (key, condition) = ([&b"d/"[..], &vec![b'x'; length]].concat(), Condition::Always);
        let put = Command::PutObject { bucket: BUCKET, key: key.clone(), condition, object: object(b"x") };
        let Outcome::Committed(done) = machine.run(1, put) else { panic!("it is put") };
        machine.run(1, Command::DeleteObject { bucket: BUCKET, key: key.clone(), condition });
        assert!(matches!(machine.change(make(b"d/")), Outcome::Changed(_)));
        let name = Some(VersionName::Id(done.version));
        let found = query::look_up(&machine.store, BUCKET, &key, name).expect("memory reads");
        assert_eq!(matches!(found, LookedUp::Found(_)), locks || length > 1, "{found:?}");
        if length == 1 {
            continue;
        }
        // Nor does another directory's history take their place.
        let node = |machine: &Machine| {
            *Believed::whole(&machine.store, 10).names.keys().next().expect("a directory is there")
        };
        let remove = TreeChange::RemoveDirectory { node: node(&machine), path: b"d/".into() };
        assert!(matches!(machine.change(remove), Outcome::Changed(_)));
        machine.change(make(b"e/"));
        let (other, condition) = (b"e/y".to_vec(), Condition::Always);
        machine.run(
            1,
            Command::PutObject { bucket: BUCKET, key: other.clone(), condition, object: object(b"y") },
        );
        machine.run(1, Command::DeleteObject { bucket: BUCKET, key: other, condition });
        let to = TreeChange::Move { node: node(&machine), from: b"e/".into(), to: b"d/".into() };
        assert!(matches!(machine.change(to), Outcome::Changed(_)));
        let found = query::look_up(&machine.store, BUCKET, &key, name).expect("memory reads");
        assert!(matches!(found, LookedUp::Found(_)), "{found:?}");
    }
}

#[test]
fn what_was_deleted_from_a_directory_goes_with_it() {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
    let Outcome::Bucket(bucket) = machine.run(
        0,
        Command::MakeBucket {
            name: "kept".into(),
            domain: DomainId(0),
            chunker: ChunkerProfile::V1,
            config: crate::records::BucketConfig {
                versioning: crate::records::Versioning::Enabled,
                ..Default::default()
            },
        },
    ) else {
        panic!("it is made")
    };
    let all = |machine: &mut Machine, changes| {
        let Outcome::Changed(done) = machine.run(1, all_of(bucket, changes)) else { panic!("it is made") };
        done
    };
    let done = all(&mut machine, vec![make(b"p/"), put(b"p/secret"), put(b"p/other")]);
    let on = |at: usize| (done[at].node, done[at].version.expect("a file"));
    all(&mut machine, vec![TreeChange::RemoveFile { path: b"p/secret".into(), on: on(1) }]);
    all(&mut machine, vec![TreeChange::Move { node: done[0].node, from: b"p/".into(), to: b"old/".into() }]);
    let history = |machine: &Machine, prefix: &[u8]| -> Vec<Vec<u8>> {
        let wanted = ListRequest { prefix: prefix.to_vec(), max: 100, ..ListRequest::default() };
        let page = list_versions(&machine.store, bucket, &wanted, None).expect("memory reads");
        page.items
            .into_iter()
            .filter_map(|item| match item {
                VersionItem::Version(shown) => Some(shown.key),
                VersionItem::CommonPrefix(_) => None,
            })
            .collect()
    };
    assert!(history(&machine, b"p/").is_empty());
    assert_eq!(history(&machine, b"old/secret").len(), 2, "its marker, and what was deleted");
    // A directory that is made anew has no past.
    all(&mut machine, vec![TreeChange::RemoveFile { path: b"old/other".into(), on: on(2) }]);
    all(&mut machine, vec![TreeChange::RemoveDirectory { node: done[0].node, path: b"old/".into() }]);
    all(&mut machine, vec![make(b"old/"), put(b"old/new")]);
    assert_eq!(history(&machine, b"old/"), [b"old/new".to_vec()]);
    assert_eq!(history(&machine, b"old (deleted").len(), 4, "and nothing is lost");
}

#[test]
fn no_directory_comes_to_a_name_under_which_deleted_ones_stay() {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
    let change = ConfigChange::Versioning(Versioning::Enabled);
    machine.run(0, Command::ConfigureBucket { bucket: BUCKET, change });
    let long = [b"d/".to_vec(), vec![b'x'; KEY_BYTES_MAX - 4]].concat();
    for key in [b"d/f".to_vec(), long] {
        let put = Command::PutObject {
            bucket: BUCKET,
            key: key.clone(),
            condition: Condition::Always,
            object: object(b"old"),
        };
        assert!(matches!(machine.run(1, put), Outcome::Committed(_)));
        let delete = Command::DeleteObject { bucket: BUCKET, key, condition: Condition::Always };
        assert!(matches!(machine.run(1, delete), Outcome::Deleted { .. }));
    }
    let Outcome::Changed(made) = machine.change(make(b"e/")) else { panic!("it is made") };
    assert!(matches!(machine.change(put(b"e/f")), Outcome::Changed(_)));
    let moved = TreeChange::Move { node: made[0].node, from: b"e/".into(), to: b"d/".into() };
    assert_eq!(machine.change(moved), Outcome::Rejected(Rejection::BadKey));
}

#[test]
fn renames_are_told_from_the_last_to_the_first_since_the_cluster_dates_them() {
    use crate::renames::{Rename, renames};
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: crate::cluster_version::RENAME_HISTORY - 1 });
    machine.change(make(b"undated/"));
    machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
    let Outcome::Changed(made) = machine.change(make(b"d/")) else { panic!("it is made") };
    let (node, from, to) = (made[0].node, b"d/".to_vec(), b"e/".to_vec());
    machine.change(TreeChange::Move { node, from: from.clone(), to: to.clone() });
    // More lines than a page reads.
    (0..5000).for_each(|number| machine.happen(Event::Put { key: number as u8, chunks: vec![1] }));
    machine.change(TreeChange::RemoveDirectory { node, path: to.clone() });
    let since = |since_ms| {
        let page = |before| renames(&machine.store, BUCKET, since_ms, before).expect("memory reads");
        let pages = std::iter::successors(Some(page(None)), |last| Some(page(Some(last.before?))));
        pages.flat_map(|page| page.renames).collect::<Vec<_>>()
    };
    let moved = Rename::Moved { node, from: from.clone(), to: to.clone() };
    assert_eq!(since(0), [Rename::Removed(to), moved, Rename::Made(from)]);
    assert_eq!(since(u64::MAX), []);
}

#[test]
fn a_link_to_a_deleted_file_leads_to_its_save_and_its_restore_and_to_no_other_file() {
    for (later_ms, bytes, leads) in
        [(500, &b"saved"[..], true), (60_000, b"x", true), (60_000, b"another", false)]
    {
        let mut machine = Machine::new();
        machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
        let change = ConfigChange::Versioning(Versioning::Enabled);
        machine.run(0, Command::ConfigureBucket { bucket: BUCKET, change });
        let (key, condition) = (b"scan.pdf".to_vec(), Condition::Always);
        let put = |bytes: &[u8]| {
            let object = NewObject { etag: Etag::Md5([bytes[0]; 16]), ..object(bytes) };
            Command::PutObject { bucket: BUCKET, key: key.clone(), condition, object }
        };
        machine.run(1, put(b"x"));
        let (path, creator, id) = (key.clone(), "alice".to_owned(), [1; 32]);
        let link = crate::records::Link {
            path,
            creator,
            created_ms: 0,
            password: None,
            until_ms: None,
            downloads: None,
        };
        machine.run(1, Command::MakeLink { bucket: BUCKET, id, link: Box::new(link) });
        machine.run(1, Command::DeleteObject { bucket: BUCKET, key: key.clone(), condition });
        // Entries are stamped a millisecond apart.
        machine.index += later_ms;
        // To delete it once more makes no save of what comes then.
        machine.run(1, Command::DeleteObject { bucket: BUCKET, key: key.clone(), condition });
        machine.run(1, put(bytes));
        let removed = machine.run(1, Command::RemoveLink { bucket: BUCKET, id });
        assert_eq!(removed.accepted().is_ok(), leads, "{later_ms} ms later");
    }
}

#[test]
fn what_ends_in_the_command_that_moves_it_ends_where_it_was_both_times() {
    for is_one_command in [true, false] {
        let mut machine = Machine::new();
        machine.run(0, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
        let change = ConfigChange::Versioning(Versioning::Enabled);
        machine.run(0, Command::ConfigureBucket { bucket: BUCKET, change });
        let first = vec![make(b"all/"), make(b"all/team/"), make(b"all/own/"), put(b"all/own/file")];
        let Outcome::Changed(made) = machine.run(1, all_of(BUCKET, first)) else { panic!("it is made") };
        let on = (made[3].node, made[3].version.expect("a file"));
        let changes = [
            TreeChange::Move { node: made[2].node, from: b"all/own/".into(), to: b"all/team/own/".into() },
            TreeChange::Move { node: on.0, from: b"all/team/own/file".into(), to: b"all/team/file".into() },
            TreeChange::RemoveFile { path: b"all/team/file".into(), on },
        ];
        for some in changes.chunks(if is_one_command { 3 } else { 1 }) {
            assert!(machine.run(1, all_of(BUCKET, some.to_vec())).accepted().is_ok());
        }
        let extra = query::extra(&machine.store, BUCKET, on.0, on.1).expect("memory reads");
        let [all, team, own] = [0, 1, 2].map(|at| made[at].node.0);
        let wanted = if is_one_command { format!("{all} !{team} !{own}") } else { format!("{all} {team}") };
        assert_eq!(extra.documents[crate::records::ENDED_IN], wanted);
    }
}
