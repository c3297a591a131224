//! Several accounts and many folders on one computer.

use crate::common::{
    devices::{Device, PASSWORD, World, feed, hf},
    eventually,
};
use std::{fs, process::Command};

/// Stops the daemons that `hf setup` has started.
struct Running(Device);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.output(&["daemon", "stop"]);
    }
}

fn set_up(device: &Device, world: &World, folder: &str) -> std::process::Output {
    let login = ["setup", &world.sync, "--user", "alice", "--password-stdin", "--no-tray", "--no-autostart"];
    feed(
        device.command(&[&login[..], &["--space", "docs", "--folder", &device.path(folder)]].concat()),
        PASSWORD,
    )
}

#[test]
fn two_servers_sync_side_by_side_and_never_share_a_folder() {
    let (work, private) = (World::new(), World::new());
    let (home, root) = (work.dir.path().join("state"), work.dir.path().join("files"));
    let running = Running(Device { home, root, daemon: None, transport: None });
    let laptop = &running.0;
    for (world, folder) in [(&work, "work"), (&private, "private"), (&work, "work"), (&private, "private")] {
        let output = set_up(laptop, world, folder);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    // A new login of the second account leaves the first alone.
    laptop.login(&private.sync, "alice", "again");
    laptop.write("work/plan", "for work");
    laptop.write("private/diary", "for me");
    laptop.wait();
    assert_eq!(
        (work.client().list("docs", ""), private.client().list("docs", "")),
        (vec!["plan".into()], vec!["diary".into()])
    );
    let status = laptop.json(&["status"]);
    assert_eq!(status["accounts"].as_array().map(Vec::len), Some(2), "{status}");
    assert_eq!(status["folders"][1]["account"], format!("alice@{}", private.sync));
    assert_eq!(laptop.run(&["cat", &laptop.path("private/diary")]), "for me");
    assert_eq!(laptop.run(&["--account", &private.sync, "cat", "docs/diary"]), "for me");
    assert!(laptop.refused(&["--account", "alice", "ls"]).contains("several accounts"));

    laptop.run(&["sync", "pause", &laptop.path("work")]);
    for folder in ["work", "work/inside", ""] {
        let said = laptop.refused(&["--account", &private.sync, "sync", "add", "docs", &laptop.path(folder)]);
        assert!(said.contains("already sync") && !said.contains("--home"), "{folder}: {said}");
    }
    laptop.write("work/later", "text");
    laptop.write("private/later", "text");
    eventually("the folder that is not paused syncs", || private.client().list("docs", "").len() == 2);
    assert_eq!(work.client().list("docs", ""), ["plan"]);
    assert!(laptop.refused(&["sync", "wait"]).contains("paused"));
    laptop.run(&["sync", "resume", &laptop.path("work")]);
    laptop.wait();

    // The second daemon is stopped although the first, which started it, has died.
    let lock = laptop.home.join("daemon.lock").display().to_string();
    // `lslocks` would not do: the kernel's list skips entries while other processes release their locks.
    let holder = format!("find /proc/[0-9]*/fd -lname '{lock}' 2>/dev/null | cut -d/ -f3");
    laptop.shell(&format!("kill -KILL $({holder}); flock '{lock}' true"));
    laptop.run(&["daemon", "stop"]);
    laptop.shell(&format!("flock -n '{}/accounts/2/daemon.lock' true", laptop.home.display()));

    laptop.run(&["logout"]);
    laptop.run(&["daemon", "stop"]);
    laptop.write("private/last", "text");
    laptop.run(&["daemon", "start"]);
    laptop.wait();
    assert_eq!(private.client().get("/docs/last"), b"text", "the second account outlasts the first");
    assert!(laptop.refused(&["rm", "docs/last"]).contains("--account"));
    fs::write(laptop.home.join("accounts/2/account.json"), "{").expect("it is written");
    assert!(laptop.refused(&["sync", "wait"]).contains("is damaged"));
}

#[test]
fn many_folders_share_watchers_and_ignored_folders_take_no_watches() {
    const FOLDERS: usize = 20;
    let world = World::new();
    let mut laptop = world.device("laptop");
    laptop.run(&["spaces", "create", "docs"]);
    for number in 0..FOLDERS {
        world.client().put(&format!("/docs/{number}/first"), b"text");
        laptop.run(&["sync", "add", &format!("docs/{number}"), &laptop.path(&number.to_string())]);
    }
    laptop.write("0/.hfignore", "build/\n");
    laptop.shell("mkdir -p 0/build/{1..100}");
    laptop.start_as(Command::new("bash").args(["-c", "ulimit -Sn 64 && exec \"$0\" daemon"]).arg(hf()));
    laptop.wait();
    let pid = laptop.daemon.as_ref().expect("it runs").id();
    let watches = || {
        let files = fs::read_dir(format!("/proc/{pid}/fdinfo")).expect("it runs").flatten();
        let counts = files
            .map(|file| fs::read_to_string(file.path()).unwrap_or_default().matches("inotify wd:").count());
        counts.filter(|count| *count > 0).collect::<Vec<_>>()
    };
    assert_eq!((watches().len(), watches().iter().sum::<usize>()), (8, FOLDERS));
    (0..FOLDERS).for_each(|number| laptop.write(&format!("{number}/second"), "text"));
    eventually("every folder is watched", || world.client().list("docs", "").len() == 2 * FOLDERS + 1);

    laptop.write("0/.hfignore", "");
    eventually("the folders are watched once they are synced", || {
        watches().iter().sum::<usize>() == FOLDERS + 101
    });
}
