//! Commands as people type them, who have not read how.

use crate::common;
use common::devices::{PASSWORD, World, agree, feed};
use std::process::Command;

#[test]
fn what_is_in_an_ignored_directory_is_ignored_whatever_later_patterns_say() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write(".vscode/settings.json", "first");
    a.write(".hfignore", "");
    agree(&[&a, &b]);
    // As git has it. Else it would be synced where its change is told of, and not where all is looked at.
    a.write(".hfignore", ".vscode/\n!.vscode/settings.json\n");
    a.wait();
    a.write(".vscode/settings.json", "second");
    a.write("beside", "text");
    common::eventually("what is beside it comes", || b.has("beside"));
    [&a, &b].iter().for_each(|device| device.wait());
    assert_eq!(b.read(".vscode/settings.json"), "first");
    a.write(".hfignore", ".vscode/*\n!.vscode/settings.json\n");
    agree(&[&a, &b]);
    assert_eq!(b.read(".vscode/settings.json"), "second");
}

#[test]
fn nobody_is_told_of_no_conflicts_because_syncing_is_paused() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    a.run(&["sync", "pause"]);
    assert!(a.refused(&["conflicts"]).contains("hf sync resume"));
}

#[test]
fn places_are_written_with_slashes_for_cp_too() {
    let world = World::new();
    let a = world.device("laptop");
    for space in ["docs", "other"] {
        a.run(&["spaces", "create", space]);
    }
    a.write("one", "text");
    let cp = |args: &[&str]| {
        let output = a.command(&[&["cp"], args].concat()).current_dir(&a.root).output().expect("it ends");
        if output.status.success() {
            Ok(())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    };
    for args in [["one", "docs/letters/"], ["docs/letters/one", "back"], ["docs:letters/one", "other:two"]] {
        assert_eq!(cp(&args), Ok(()), "{args:?}");
    }
    assert_eq!(cp(&["-r", "docs:letters", "other:"]), Ok(()));
    assert_eq!(a.read("back"), "text");
    assert_eq!(world.client().list("other", ""), ["letters/one", "two"]);
    assert!(cp(&["docs:letters", "."]).is_err_and(|why| why.contains("-r")));
    assert!(cp(&["one", "nowhere/two"]).is_err_and(|why| why.contains("SPACE:PATH")));
    // Nobody can tell whether a directory here is meant.
    assert!(cp(&["-r", "docs/", "docs/"]).is_err_and(|why| why.contains("SPACE:PATH")));
    assert_eq!(cp(&["-r", "docs:", "docs/"]), Ok(()));
    assert_eq!((a.read("docs/letters/one").as_str(), world.client().list("docs", "").len()), ("text", 1));
    assert!(cp(&["one", "docs/two"]).is_err_and(|why| why.contains("SPACE:PATH")));
    assert!(a.refused(&["mv", "other/two", "other/letters"]).contains("other/letters/"));
}

#[test]
fn spaces_and_shares_are_added_with_a_slash_and_shown_by_their_names() {
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let (a, b) = (world.device("laptop"), world.device_of("bob", "desk"));
    a.run(&["spaces", "create", "docs"]);
    a.write("plan", "text");
    a.run(&["cp", &a.root.join("plan").display().to_string(), "docs:team/sub/"]);
    a.run(&["share", "docs/team", "bob", "--role", "viewer"]);
    a.run(&["sync", "add", "docs/", &a.root.display().to_string()]);
    let root = b.root.display().to_string();
    assert!(b.refused(&["sync", "add", "docs/team/sub", &root]).contains("sync docs/team"));
    b.run(&["sync", "add", "docs/team/", &root]);
    let status = String::from_utf8(b.output(&["sync", "status"]).stdout).expect("text");
    assert!(status.contains("-> docs/team "), "{status}");
}

#[test]
fn users_are_made_in_the_system_that_runs_in_this_directory() {
    let world = World::new();
    let mut create = Command::new(common::holdfast());
    create.args(["user", "create", "bob", "--password-stdin"]).current_dir(world.dir.path());
    let output = feed(create, PASSWORD);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    world.device_of("bob", "desk");
    // Who names another does not mean this one.
    for other in [["--operator", "unmounted"], ["--token", "of a cluster"]] {
        let mut list = Command::new(common::holdfast());
        let output = list.args(["user", "list"]).args(other).current_dir(world.dir.path()).output();
        assert!(!output.expect("it ends").status.success(), "{other:?}");
    }
}

#[test]
fn a_login_at_the_wrong_scheme_or_port_explains_the_mistake() {
    let world = World::new();
    let mut device = world.device("laptop");
    device.transport = Some("tcp");
    let login = |server: &str| device.refused(&["login", server, "--user", "alice", "--password-stdin"]);
    let said = login(&format!("https://{}", world.web()));
    assert!(said.contains(&format!("If it uses plain HTTP, enter http://{}", world.web())), "{said}");
    let said = login(world.web());
    assert!(said.contains("does not answer as a Holdfast sync port"), "{said}");
}
