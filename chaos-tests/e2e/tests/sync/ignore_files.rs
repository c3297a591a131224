//! `.hfignore` files as people save them, and system litter.

use crate::common::devices::{World, agree};
use std::fs;

#[test]
fn patterns_work_in_every_encoding_and_unicode_form() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.kill();
    let text = "\u{feff}*.key\r\nprivé/\r\n";
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (folder, bytes) in [("utf8", text.as_bytes()), ("utf16", &utf16)] {
        for name in ["server.key", "prive\u{301}/diary", "ordinary"] {
            a.write(&format!("{folder}/{name}"), "text");
        }
        fs::write(a.root.join(folder).join(".hfignore"), bytes).expect("it is written");
    }
    a.write("outside.key", "text");
    a.start();
    a.wait();
    b.wait();
    let mut synced = b.tree();
    synced.retain(|line| !line.contains(".hfignore"));
    assert_eq!(synced, ["outside.key=text", "utf16/", "utf16/ordinary=text", "utf8/", "utf8/ordinary=text"]);
    assert_eq!(a.json(&["sync", "ignored", &a.path("")]).as_array().map(Vec::len), Some(4));
}

#[test]
fn an_ignore_file_that_cannot_be_understood_holds_the_uploads_below_it() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("work/plan", "first");
    agree(&[&a, &b]);
    fs::write(a.root.join("work/.hfignore"), b"*.log\npriv\xe9/\n").expect("it is written");
    a.write("work/privé/diary", "secret");
    a.write("work/plan", "second");
    a.write("beside", "goes");
    b.write("work/incoming", "comes");
    b.wait();
    assert!(a.refused(&["sync", "wait"]).contains("not synced"));
    let status = a.run(&["sync", "status"]);
    assert!(
        status.contains("work/.hfignore line 2") && status.contains("Save the file as UTF-8"),
        "{status}"
    );
    b.wait();
    assert_eq!(b.tree(), ["beside=goes", "work/", "work/incoming=comes", "work/plan=first"]);
    assert_eq!(a.read("work/incoming"), "comes");
    a.write("work/.hfignore", "*.log\nprivé/\n");
    a.wait();
    b.wait();
    assert!(b.read("work/plan") == "second" && !b.has("work/privé"));
}

#[test]
fn an_ignore_file_in_a_folder_moves_with_it_and_counts_on_a_new_device() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    a.write("app/.hfignore", "/secret\n");
    a.write("app/secret", "of the laptop");
    a.wait();
    let mut b = world.device("desk");
    b.write("app/secret", "of the desk");
    b.write("app/notes", "text");
    b.run(&["sync", "add", "docs", &b.path("")]);
    b.start();
    b.wait();
    a.wait();
    a.shell("mv app shop");
    a.wait();
    b.wait();
    assert_eq!([a.read("shop/secret"), b.read("shop/secret")], ["of the laptop", "of the desk"]);
    assert!(a.has("shop/notes") && !b.has("app"));
    assert!(!a.run(&["ls", "docs/shop"]).contains("secret") && a.run(&["trash", "docs"]).is_empty());
    // Deleting the folder deletes its ignore file, which must not upload the other device's secret.
    a.write("keep", "text");
    a.shell("rm -r shop");
    a.wait();
    b.wait();
    b.wait();
    assert_eq!(b.read("shop/secret"), "of the desk");
    assert!(!b.has("shop/notes") && !a.run(&["ls", "docs"]).contains("shop"));
}

#[test]
fn litter_stays_local_and_neither_it_nor_ignored_files_leave_an_error() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    for path in [".hfignore", "photos/one", "app/web/main.js"] {
        a.write(path, "node_modules\n");
    }
    agree(&[&a, &b]);
    for path in
        ["photos/.DS_Store", "photos/Thumbs.db", "app/web/node_modules/x", ".Trash-1000/files/x", ".#notes"]
    {
        b.write(path, "local");
    }
    b.wait();
    a.shell("rm -r photos app");
    a.wait();
    b.wait();
    a.wait();
    assert_eq!(a.tree(), [".hfignore=node_modules\n"]);
    assert!(!b.has("photos") && !b.has("app/web/main.js") && b.has("app/web/node_modules/x"));
    let status = &b.json(&["sync", "status"])[0];
    assert!(status["state"] == "synced" && status["notes"]["app"].is_string(), "{status}");
}
