//! Attached records: conditions, limits, pages, and the end of their holders.

use super::{
    nodes::{delete, machine_at, put, succeed, tree},
    *,
};
use crate::{
    attached::{self, AttachedChange, BATCH_MAX, Edit, Expect, Holder, VALUE_BYTES_MAX},
    cluster_version::ATTACHED_RECORDS,
    command::{ConfigChange, LinkEdit, TreeChange},
    keys::{self, Table},
    records::{Link, VersionName, Versioning},
};
use holdfast_core::kv::scan_prefix;

fn set(name: &str, value: &str) -> Edit {
    Edit { name: name.to_owned(), expect: Expect::Any, value: Some(value.to_owned()) }
}

fn edit(holder: &Holder, edits: Vec<Edit>) -> Command {
    Command::Attached(Box::new(AttachedChange::Edit { holder: holder.clone(), edits }))
}

fn names(
    machine: &Machine,
    holder: &Holder,
    range: (&str, Option<&str>),
    limit: usize,
) -> (Vec<String>, bool) {
    let page = attached::page(&machine.store, holder, range, limit).expect("a read");
    (page.records.into_iter().map(|(name, _)| name).collect(), page.has_more)
}

fn stored_keys(machine: &Machine) -> usize {
    scan_prefix(&machine.store, &keys::table(Table::Attached), usize::MAX).expect("a read").len()
}

fn write_file(machine: &mut Machine, key: &[u8]) -> crate::command::Committed {
    let Outcome::Committed(file) = machine.run(0, put(BUCKET, key, 1)) else { panic!("not written") };
    file
}

#[test]
fn edits_need_their_cluster_version() {
    let refused = machine_at(ATTACHED_RECORDS - 1).run(0, edit(&Holder::Cluster, vec![set("a", "1")]));
    assert_eq!(refused, Outcome::Rejected(Rejection::NeedsClusterVersion(ATTACHED_RECORDS)));
}

#[test]
fn edits_apply_together_or_not_at_all() {
    let (mut machine, holder) = (machine_at(ATTACHED_RECORDS), Holder::User("ann".to_owned()));
    succeed(&mut machine, edit(&holder, vec![set("a", "1")]));
    let over_limit =
        |batch: usize| (0..BATCH_MAX).map(|at| set(&format!("{batch}/{at}"), "")).collect::<Vec<_>>();
    succeed(&mut machine, edit(&holder, over_limit(0)));
    for (edits, rejection) in [
        (
            vec![set("b", "2"), Edit { expect: Expect::Value(None), ..set("a", "3") }],
            Rejection::PreconditionFailed,
        ),
        (vec![set("b", &"x".repeat(VALUE_BYTES_MAX + 1))], Rejection::Malformed),
        (over_limit(1), Rejection::TooLarge),
    ] {
        assert_eq!(machine.run(0, edit(&holder, edits)), Outcome::Rejected(rejection));
        assert_eq!(attached::counts(&machine.store, std::slice::from_ref(&holder)), Ok(vec![1001]));
    }
    let swap = Edit { expect: Expect::Value(Some("1".to_owned())), ..set("a", "3") };
    succeed(&mut machine, edit(&holder, vec![swap]));
    let wanted = ["a", "b"].map(|name| (holder.clone(), name.to_owned()));
    assert_eq!(attached::values(&machine.store, &wanted), Ok(vec![Some("3".to_owned()), None]));
    succeed(&mut machine, Command::Attached(Box::new(AttachedChange::RemoveUser("ann".to_owned()))));
    assert_eq!(stored_keys(&machine), 0);
}

#[test]
fn pages_stay_within_their_holder_and_prefix() {
    let mut machine = machine_at(ATTACHED_RECORDS);
    let [ann, anna] = ["ann", "anna"].map(|name| Holder::User(name.to_owned()));
    succeed(&mut machine, edit(&ann, ["a", "n/1", "n/2", "n/3", "z"].map(|name| set(name, "")).to_vec()));
    succeed(&mut machine, edit(&anna, vec![set("n/4", "")]));
    for (after, expected, has_more) in [
        (None, vec!["n/1", "n/2"], true),
        (Some("a"), vec!["n/1", "n/2"], true),
        (Some("n/1"), vec!["n/2", "n/3"], false),
        (Some("y"), vec![], false),
    ] {
        let found = names(&machine, &ann, ("n/", after), 2);
        assert_eq!(found, (expected.into_iter().map(str::to_owned).collect(), has_more), "{after:?}");
    }
}

#[test]
fn a_file_keeps_its_records_until_its_last_version_is_removed() {
    let mut machine = machine_at(ATTACHED_RECORDS);
    let change = ConfigChange::Versioning(Versioning::Enabled);
    succeed(&mut machine, Command::ConfigureBucket { bucket: BUCKET, change });
    let first = write_file(&mut machine, b"a");
    let file = Holder::File { bucket: BUCKET, node: first.node };
    succeed(&mut machine, edit(&file, vec![set("comment", "text")]));
    let second = write_file(&mut machine, b"a");
    succeed(
        &mut machine,
        tree(TreeChange::Move { node: first.node, from: b"a".to_vec(), to: b"b".to_vec() }),
    );
    let Outcome::Removed(removed) = machine.run(0, delete(b"b", None)) else { panic!("not deleted") };
    for version in
        [Some(VersionName::Id(first.version)), removed.version, Some(VersionName::Id(second.version))]
    {
        assert_eq!(names(&machine, &file, ("", None), 10).0, ["comment"]);
        succeed(&mut machine, delete(b"b", version));
    }
    assert_eq!(stored_keys(&machine), 0);
    assert_eq!(machine.run(0, edit(&file, vec![set("late", "")])), Outcome::Rejected(Rejection::NoSuchKey));
}

#[test]
fn an_edit_changes_only_its_fields_and_brings_no_link_back() {
    let (mut machine, id) = (machine_at(ATTACHED_RECORDS), [7; 32]);
    let (holder, password) = (Holder::Link { bucket: BUCKET, id }, Some("hash".to_owned()));
    let link = Link {
        path: Vec::new(),
        creator: "ann".to_owned(),
        created_ms: 1,
        password,
        until_ms: None,
        downloads: Some(3),
    };
    succeed(&mut machine, Command::MakeLink { bucket: BUCKET, id, link: Box::new(link.clone()) });
    succeed(&mut machine, edit(&holder, vec![set("label", "Photos")]));
    let change = LinkEdit { bucket: BUCKET, id, password: None, until_ms: None, downloads: Some(None) };
    succeed(&mut machine, Command::EditLink(Box::new(change.clone())));
    let stored = crate::ask::Question::answer(&crate::ask::LinkOf { bucket: BUCKET, id }, &machine.store);
    assert_eq!(stored, Ok(Some(Link { downloads: None, ..link })));
    assert_eq!(names(&machine, &holder, ("", None), 10).0, ["label"]);
    succeed(&mut machine, Command::RemoveLink { bucket: BUCKET, id });
    assert_eq!(stored_keys(&machine), 0);
    assert_eq!(machine.run(0, Command::EditLink(Box::new(change))), Outcome::Rejected(Rejection::NoSuchKey));
}

#[test]
fn a_pruned_marker_between_two_files_is_remembered_and_a_restore_is_not() {
    for is_replaced in [false, true] {
        let mut machine = machine_at(ATTACHED_RECORDS);
        let change = ConfigChange::Versioning(Versioning::Enabled);
        succeed(&mut machine, Command::ConfigureBucket { bucket: BUCKET, change });
        let file = Holder::File { bucket: BUCKET, node: write_file(&mut machine, b"a").node };
        succeed(&mut machine, edit(&file, vec![set("comment", "text")]));
        let Outcome::Removed(removed) = machine.run(0, delete(b"a", None)) else { panic!("not deleted") };
        let Some(VersionName::Id(marker)) = removed.version else { panic!("no marker") };
        if is_replaced {
            write_file(&mut machine, b"a");
        }
        succeed(&mut machine, delete(b"a", removed.version));
        let found = attached::values(&machine.store, &[(file, attached::REPLACED_AT.to_owned())]);
        assert_eq!(found, Ok(vec![is_replaced.then(|| marker.0.to_string())]));
    }
}
