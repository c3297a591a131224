//! Names that somebody gives to files.

use crate::common;
use common::devices::{World, agree};
use std::{ffi::OsStr, fs, os::unix::ffi::OsStrExt};

#[test]
fn names_may_be_odd() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    fs::create_dir_all(&a.root).expect("it is there");
    let long = "ü".repeat(127);
    let names: [&[u8]; 30] = [
        b" leading",
        b"trailing ",
        b"dot.",
        b"a\nb",
        b"100%",
        b"back\\slash",
        b"CON",
        b"NUL.txt",
        b"<>:\"|?*",
        b"\xff\xfe invalid",
        b"Foo",
        b"foo",
        "\u{e9}".as_bytes(),
        "e\u{301}".as_bytes(),
        "\u{202e}txt.exe".as_bytes(),
        "zero\u{200b}width".as_bytes(),
        "\u{1f980}".as_bytes(),
        long.as_bytes(),
        b"-rf",
        b".hidden",
        b"#x",
        b"a&b=c+d",
        // Upper and lower case are not the same everywhere, nor one letter each.
        "\u{130}".as_bytes(),
        "\u{131}".as_bytes(),
        "i\u{307}".as_bytes(),
        "I".as_bytes(),
        "stra\u{df}e".as_bytes(),
        "stra\u{1e9e}e".as_bytes(),
        b"strasse",
        "\u{fb01}n".as_bytes(),
    ];
    for name in names {
        fs::write(a.root.join(OsStr::from_bytes(name)), name).expect("the file system can");
    }
    a.write("x (conflicted copy, y, 2026-01-01).txt", "a name like that of a copy");
    agree(&[&a, &b]);
    for name in names {
        let path = b.root.join(OsStr::from_bytes(name));
        assert_eq!(fs::read(&path).ok().as_deref(), Some(name), "{path:?}");
    }
    // Renames that change the case alone, of a file and of a directory with something in it.
    a.write("Case/inside", "x");
    a.write("case.txt", "y");
    agree(&[&a, &b]);
    fs::rename(a.root.join("Case"), a.root.join("cASE")).expect("it is renamed");
    fs::rename(a.root.join("case.txt"), a.root.join("CASE.txt")).expect("it is renamed");
    agree(&[&a, &b]);
    assert!(b.has("cASE/inside") && b.has("CASE.txt") && !b.has("Case") && !b.has("case.txt"));
}

#[test]
fn what_is_called_like_hfs_own_files_harms_none_of_them() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "x");
    agree(&[&a, &b]);
    let mark = fs::read(a.root.join(".holdfast/mark")).expect("it is marked");
    let client = world.client();
    for key in [".holdfast/mark", ".holdfast/tmp/partial-1-1", ".holdfast/age", "dir/.holdfast/mark"] {
        client.put(&format!("/docs/{key}"), b"by S3");
    }
    for device in [&a, &b] {
        assert!(device.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
        assert!(device.run(&["sync", "status"]).contains("reserved for hf's own files"));
        // Elsewhere it is a name as any other.
        assert_eq!(device.read("dir/.holdfast/mark"), "by S3");
    }
    assert_eq!(fs::read(a.root.join(".holdfast/mark")).expect("it is marked"), mark);
    assert_eq!(client.list("docs", ".holdfast/").len(), 3, "nor is anything deleted for that");
}

#[test]
fn a_name_that_is_too_long_for_the_file_system_is_listed_and_stays_on_the_server() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    // 90 characters and 270 bytes: valid on NTFS and APFS, and too long for Linux's own file systems.
    let long = "漢".repeat(90);
    a.write("short", "text");
    a.wait();
    a.run(&["cp", "docs:short", &format!("docs:{long}")]);
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("1 file is not synced"));
    let status = a.run(&["sync", "status"]);
    assert!(status.contains(&format!("{long}: the name is too long for this file system")), "{status}");
    assert_eq!(a.run(&["cat", &format!("docs:{long}")]), "text");

    a.run(&["mv", &format!("docs:{long}"), "docs:shortened"]);
    a.wait();
    assert_eq!(a.tree(), ["short=text", "shortened=text"]);

    // A synced file that gets such a name keeps its old one here.
    a.run(&["mv", "docs:short", &format!("docs:{long}")]);
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("1 file is not synced"));
    assert_eq!(a.read("short"), "text");
    assert_eq!(a.run(&["cat", &format!("docs:{long}")]), "text");
}
