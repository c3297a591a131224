//! `hf setup` and `hf trash` for the members of a team.

use crate::client::{Web, ok};
use holdfast_e2e::{
    devices::{Device, World},
    door::{Door, call},
};
use holdfast_proto::sync::{ListSpaces, call::Call as Asked, reply::Reply};
use serde_json::json;
use std::process::{Command, Stdio};

/// Runs a command without a terminal, and away from the desktop of the user who runs the tests. Returns whether it
/// succeeded, and its standard error.
fn attempt(device: &Device, args: &[&str]) -> (bool, String) {
    let isolated = |mut command: Command| {
        let bus = format!("unix:path={}", device.home.join("bus").display());
        command.env("HOME", &device.home).env("XDG_RUNTIME_DIR", &device.home);
        command.env_remove("XDG_CONFIG_HOME").env("DBUS_SESSION_BUS_ADDRESS", bus);
        command.stdin(Stdio::null()).output().expect("it ends")
    };
    let output = isolated(device.command(args));
    isolated(device.command(&["daemon", "stop"]));
    (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn existing_files_and_the_trash_of_a_team_need_the_users_choice() {
    let world = World::new();
    let admin = Web::administrator(&world);
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    ok(admin.admin("POST", "/user-groups/design/add-member", json!({ "user": "bob" })));
    ok(admin.admin("POST", "/buckets", json!({ "name": "studio", "owner": "group:design" })));
    let set_up = |user: &str, name: &str, options: &[&str]| {
        let device = world.device_of(user, name);
        device.write("payslip.txt", "private");
        let root = device.root.display().to_string();
        let args = ["setup", world.sync.as_str(), "--folder", root.as_str(), "--no-autostart", "--no-tray"];
        let (is_done, said) = attempt(&device, &[&args[..], options].concat());
        (device, is_done, said)
    };

    let (bob, is_done, said) = set_up("bob", "laptop", &[]);
    assert!(is_done && said.contains(" with bob") && !said.contains("will be uploaded"), "{said}");
    let (_, is_done, said) = set_up("bob", "desk", &["--space", "studio"]);
    assert!(is_done && said.contains("everyone in the team will see them"), "{said}");
    bob.run(&["share", "bob", "alice", "--role", "viewer"]);
    let (_, is_done, said) = set_up("bob", "tablet", &[]);
    assert!(!is_done && said.contains("--space bob"), "{said}");
    world.operate(&["user", "create", "carol", "--password-stdin"]);
    let (_, is_done, said) = set_up("carol", "phone", &["--space", "notes"]);
    assert!(is_done && said.contains("Created the space notes"), "{said}");

    bob.run(&["spaces", "rename", "studio", "Design Team"]);
    assert!(bob.run(&["spaces"]).contains("Design Team"));
    for path in ["studio:logos/one", "studio:logos/two"] {
        bob.run(&["cp", &bob.path("payslip.txt"), path]);
    }
    assert_eq!(bob.json(&["ls", "studio"])[0]["total_bytes"], 14);
    bob.run(&["link", "create", "studio/logos"]);
    assert!(attempt(&bob, &["rm", "-r", "studio/logos"]).1.contains("0 shares and 1 link"));
    let items = bob.json(&["trash", "studio", "--items"]);
    let fields = ["path", "kind", "author", "files", "bytes"].map(|field| items[0][field].clone());
    assert_eq!(json!(fields), json!(["logos", "folder", "bob", 2, 14]));
    assert_eq!(bob.run(&["trash", "studio"]).lines().count(), 2, "a pipe gets one line for each file");
    bob.run(&["restore", "studio/logos"]);
    assert_eq!(bob.run(&["link", "list", "studio"]).lines().count(), 1);

    for path in ["studio/logos/one", "studio/logos/two"] {
        bob.run(&["rm", path]);
    }
    let (is_done, said) = attempt(&bob, &["trash", "studio", "--purge", "logos/one"]);
    assert!(!is_done && said.contains("--yes"), "{said}");
    bob.run(&["trash", "studio", "--purge", "logos/one", "--yes"]);
    assert_eq!(bob.run(&["trash", "studio"]).lines().count(), 1);
    let (is_done, said) = attempt(&bob, &["trash", "studio", "--empty"]);
    assert!(is_done && said.contains("your colleagues"), "{said}");
    assert_eq!(bob.run(&["trash", "studio"]), "");

    let (_, is_done, said) = set_up("bob", "office", &["--space", "Design Team"]);
    assert!(is_done && said.contains(" with studio"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_client_gets_an_empty_list_so_that_it_creates_the_first_space() {
    let door = Door::open(&["alice"]);
    let alice = door.signed_in("alice").await;
    for (provide_personal, count) in [(false, 0), (true, 1), (false, 1)] {
        let reply = call(&alice, Asked::ListSpaces(ListSpaces { provide_personal })).await;
        let Ok(Some(Reply::Spaces(list))) = reply else { panic!("no list: {reply:?}") };
        assert_eq!(list.spaces.len(), count);
    }
}
