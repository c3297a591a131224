//! The states and the menu entries of paths in synced folders, and the bug report.

use crate::common::{
    devices::{Device, World},
    eventually,
    random::Rng,
};
use serde_json::{Value, json};
use std::{
    fs,
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex},
};

/// `hf service`, as a file manager runs it.
pub struct Service {
    child: Child,
    messages: Arc<Mutex<Vec<Value>>>,
}

impl Service {
    pub fn watching(device: &Device, folder: &Path) -> Self {
        let mut command = device.command(&["service"]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
        let lines = format!("not JSON\n{}\n", json!({ "watch": folder }));
        child.stdin.as_mut().expect("a pipe").write_all(lines.as_bytes()).expect("it is written");
        let (output, messages) =
            (BufReader::new(child.stdout.take().expect("a pipe")), Arc::<Mutex<Vec<Value>>>::default());
        let heard = messages.clone();
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                heard.lock().expect("no panic").push(serde_json::from_str(&line).expect("JSON"));
            }
        });
        Self { child, messages }
    }

    /// Waits until the last message about a name has this emblem.
    pub fn shows(&self, name: &str, emblem: &str) {
        eventually(&format!("{name} has the emblem {emblem}"), || {
            let messages = self.messages.lock().expect("no panic");
            let last = messages.iter().rev().find_map(|message| message["files"].get(name));
            last.is_some_and(|entry| entry["emblem"] == format!("holdfast-{emblem}"))
        });
    }

    pub fn reloads(&self) -> usize {
        self.messages
            .lock()
            .expect("no panic")
            .iter()
            .filter(|message| message.get("reload").is_some())
            .count()
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        let _may_have_ended = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// The file behind a link.
pub fn download(url: &str, name: &str) -> String {
    let url = format!("{}/{name}", url.trim());
    let output = Command::new("curl").args(["--silent", "--fail", &url]).output().expect("curl is installed");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The link that the menu makes, or the error. There is no clipboard, so the command fails after printing the link.
pub fn copy_link(device: &Device, path: &str) -> Result<String, String> {
    let mut command = device.command(&["action", "copy-link", path]);
    let output = command.env_remove("DISPLAY").env_remove("WAYLAND_DISPLAY").output().expect("it ends");
    let [link, error] =
        [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    if link.is_empty() { Err(error) } else { Ok(link) }
}

#[test]
fn a_file_is_shown_as_synced_only_if_the_server_has_its_content() {
    const FILES: [&str; 5] = ["a", "b", "in/c", "in/deep/d", "in/deep/e"];
    let world = World::new();
    let [mut laptop] = world.devices(["laptop"]);
    FILES.iter().for_each(|file| laptop.write(file, "000"));
    let (s3, mut rng, mut seen) = (world.client(), Rng::new(7), std::collections::BTreeSet::new());
    for step in 1..=40 {
        let [file, other] = [(); 2].map(|()| *rng.pick(&FILES).expect("a file"));
        match rng.below(7) {
            0 => laptop.write(file, &format!("{step:03}")),
            1 => drop(laptop.shell(&format!(
                "touch -r {file} ../time; printf {step:03} > {file}; touch -r ../time {file}"
            ))),
            2 if file != other => {
                drop(laptop.shell(&format!("mv {file} swap; mv {other} {file}; mv swap {other}")))
            }
            3 => drop(laptop.run(&["sync", "pause"])),
            4 => laptop.kill(),
            _ => {
                if laptop.daemon.is_none() {
                    laptop.start();
                }
                laptop.run(&["sync", "resume"]);
                laptop.wait();
                // After a late event, the daemon reads a file again that it had read within a tick of its last change.
                eventually("the file and its folders are synced", || {
                    let states =
                        laptop.json(&["state", &laptop.path(file), &laptop.path("in"), &laptop.path("")]);
                    states.as_array().expect("a list").iter().all(|row| row["state"] == "synced")
                });
            }
        }
        let paths = FILES.map(|file| laptop.path(file));
        let states = laptop.json(&[&["state"], &paths.each_ref().map(String::as_str)[..]].concat());
        for (file, row) in FILES.iter().zip(states.as_array().expect("a list")) {
            let stored = || s3.request("GET", &format!("/docs/{file}"), &[], b"").text();
            assert!(row["state"] != "synced" || stored() == laptop.read(file), "step {step}: {row}");
            seen.insert(row["state"].as_str().expect("a state").to_owned());
        }
    }
    assert!(seen.contains("synced") && seen.contains("waiting"), "{seen:?}");
}

#[test]
fn a_file_manager_hears_of_changes_also_without_the_daemon() {
    let world = World::new();
    let [mut laptop] = world.devices(["laptop"]);
    ["plan", "in/deep/note", "~$lock"].iter().for_each(|file| laptop.write(file, "one"));
    let [inside, above] = [&laptop.root, world.dir.path()].map(|folder| Service::watching(&laptop, folder));
    ["plan", "in"].iter().for_each(|name| inside.shows(name, "synced"));
    above.shows("laptop", "synced");
    assert_eq!(
        laptop.json(&["state", &laptop.path("~$lock")])[0],
        json!({"path": laptop.path("~$lock"), "state": "ignored", "actions": [], "problem": null})
    );
    world.operate(&["user", "quota", "alice", "1MB"]);
    fs::write(laptop.root.join("in/deep/large"), crate::common::noise(1, 2_000_000)).expect("it is written");
    inside.shows("in", "problem");
    assert!(laptop.run(&["state", &laptop.path("in/deep/large")]).contains("quota"));
    laptop.kill();
    above.shows("laptop", "waiting");
    laptop.write("plan", "two");
    inside.shows("plan", "waiting");
    laptop.start();
    inside.shows("plan", "synced");
}

#[test]
fn a_folder_with_an_offline_change_is_not_shown_as_synced() {
    let mut world = World::new();
    let [laptop] = world.devices(["laptop"]);
    ["in/deep/edited", "in/kept"].iter().for_each(|file| laptop.write(file, "one"));
    laptop.wait();
    world.server.take().expect("it runs").kill();
    laptop.write("in/deep/edited", "two");
    eventually("it is offline", || laptop.json(&["sync", "status"])[0]["state"] == "offline");
    let states = ["in", "in/deep/edited", "in/kept"]
        .map(|path| laptop.json(&["state", &laptop.path(path)])[0]["state"].clone());
    assert_eq!(states, ["waiting", "waiting", "synced"]);
}

#[test]
fn a_copied_link_is_for_the_file_that_the_user_sees() {
    let world = World::new();
    let [mut laptop] = world.devices(["laptop"]);
    ["offer", "salary", "open/a", "closed/b", "memo"].iter().for_each(|file| laptop.write(file, file));
    laptop.wait();
    let link = copy_link(&laptop, &laptop.path("offer")).expect("a link");
    assert_eq!(
        (download(&link, "offer").as_str(), copy_link(&laptop, &laptop.path("offer"))),
        ("offer", Ok(link))
    );
    laptop.kill();
    laptop.shell("mv open x; mv closed open; mv x closed; cp offer new; cp offer memo");
    laptop.run(&["mv", "docs/offer", "docs/old"]);
    laptop.run(&["mv", "docs/salary", "docs/offer"]);
    for path in ["offer", "open", "new", "memo"] {
        assert!(
            copy_link(&laptop, &laptop.path(path)).is_err_and(|error| error.contains("when it is synced")),
            "{path}"
        );
    }
    assert_eq!(laptop.json(&["link", "list"]).as_array().map(Vec::len), Some(1));
}

#[test]
fn no_link_is_made_to_content_that_differs_from_this_computers() {
    let world = World::new();
    let [mut laptop] = world.devices(["laptop"]);
    ["in/edited", "behind", "team/menu", "hr/pay"].iter().for_each(|file| laptop.write(file, "secret"));
    laptop.wait();
    let team = world.dir.path().join("team").display().to_string();
    laptop.run(&["sync", "add", "docs/team", &team]);
    laptop.wait();
    assert!(copy_link(&laptop, &team).is_ok());
    laptop.run(&["sync", "limit", "--up", "20K"]);
    fs::write(laptop.root.join("in/edited"), crate::common::noise(1, 4_000_000)).expect("it is written");
    eventually("the upload has begun", || {
        laptop.json(&["sync", "status"])[0]["bytes_left"].as_u64() > Some(0)
    });
    assert!(["in/edited", "in"].iter().all(|path| copy_link(&laptop, &laptop.path(path)).is_err()));
    laptop.kill();
    world.client().put("/docs/behind", b"newer");
    laptop.run(&["mv", "docs/team", "docs/old"]);
    laptop.run(&["mv", "docs/hr", "docs/team"]);
    assert!([laptop.path("behind"), team].iter().all(|path| copy_link(&laptop, path).is_err()));
    assert_eq!(laptop.json(&["link", "list"]).as_array().map(Vec::len), Some(1));
    laptop.run(&["spaces", "delete", "docs", "--with-files"]);
    laptop.start();
    eventually("the lost space is noticed", || laptop.json(&["sync", "status"])[0]["state"] == "stopped");
    assert_eq!(laptop.json(&["state", &laptop.path("hr/pay")])[0]["state"], "waiting");
}

#[test]
fn a_viewer_is_told_why_a_conflicted_copy_cannot_replace_the_file() {
    let world = World::new();
    let [laptop] = world.devices(["laptop"]);
    let copy = "plan (conflicted copy, bob on desk, 2027-01-01)";
    ["plan", copy].iter().for_each(|file| laptop.write(file, file));
    laptop.wait();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    laptop.run(&["share", "docs", "bob", "--role", "viewer"]);
    let mut desk = world.device_of("bob", "desk");
    desk.run(&["sync", "add", "docs", &desk.path("")]);
    desk.start();
    desk.wait();
    assert!(
        desk.refused(&["conflicts", "resolve", &desk.path("plan"), "--keep", "copy"]).contains("only view")
    );
    assert_eq!([desk.read("plan"), desk.read(copy)], ["plan", copy]);
}

#[test]
fn a_bug_report_has_the_state_and_the_logs_and_no_secret() {
    let world = World::new();
    let [laptop] = world.devices(["laptop"]);
    laptop.write("plan", "content of the plan");
    laptop.wait();
    let account: Value =
        serde_json::from_slice(&fs::read(laptop.home.join("account.json")).expect("it is read"))
            .expect("JSON");
    let (key, link) =
        (account["secret"].as_str().expect("a key"), laptop.run(&["link", "create", "docs/plan"]));
    fs::write(laptop.home.join("daemon.log"), format!("a failure with {key} and {link}"))
        .expect("it is written");
    let file = world.dir.path().join("report.txt").display().to_string();
    laptop.run(&["report", &file]);
    let report = fs::read_to_string(&file).expect("it is read");
    assert!(
        ["\"synced\"", "\"uploaded\"", "a failure with"].iter().all(|part| report.contains(part)),
        "{report}"
    );
    let token = link.trim().rsplit('/').next().expect("a token");
    assert!([key, token, "content of"].iter().all(|secret| !report.contains(secret)), "{report}");
    assert!(laptop.refused(&["report", &file]).contains("exists"));
}
