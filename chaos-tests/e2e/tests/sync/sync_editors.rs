//! Programs that write files, each in its way, and those who read what arrives meanwhile.

use crate::common;
use common::{
    devices::{Device, World, agree},
    eventually, noise,
};
use std::{
    collections::BTreeSet,
    fs,
    io::Write,
    os::unix::fs::FileExt,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

/// Whether the database that a device has is whole, and how many lines are in it.
fn book_of(device: &Device) -> (String, i64) {
    let book = rusqlite::Connection::open(device.root.join("book.db")).expect("it opens");
    let whole = book.query_row("PRAGMA integrity_check", [], |row| row.get(0)).expect("it is read");
    let lines = book.query_row("SELECT count(*) FROM lines", [], |row| row.get(0)).expect("it is read");
    (whole, lines)
}

#[test]
fn editors_save_as_they_please() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let at = |name: &str| a.root.join(name);
    for name in ["vim.txt", "word.docx", "in-place", "log"] {
        a.write(name, "first");
    }
    agree(&[&a, &b]);
    // Another file is written and takes the name.
    a.write("4913", "");
    fs::remove_file(at("4913")).expect("it is deleted");
    a.write("vim.txt.new", "second");
    fs::rename(at("vim.txt.new"), at("vim.txt")).expect("it is renamed");
    // The old one goes out of the way, and goes.
    a.write("~$word.docx", "somebody has it open");
    a.write("~WRD0001.tmp", "second");
    fs::rename(at("word.docx"), at("~WRL0002.tmp")).expect("it is renamed");
    fs::rename(at("~WRD0001.tmp"), at("word.docx")).expect("it is renamed");
    fs::remove_file(at("~WRL0002.tmp")).expect("it is deleted");
    fs::write(at("in-place"), "second").expect("it is written");
    let mut log = fs::OpenOptions::new().append(true).open(at("log")).expect("it is there");
    for line in 0..50 {
        std::io::Write::write_all(&mut log, format!("\nline {line}").as_bytes()).expect("it is written");
    }
    agree_but(&a, &b, &["~$word.docx=somebody has it open"]);
    for name in ["vim.txt", "word.docx", "in-place"] {
        assert_eq!(b.read(name), "second", "{name}");
    }
    assert!(b.read("log").ends_with("line 49"));
    // Histories go on: nothing was taken for another file.
    for name in ["vim.txt", "word.docx", "in-place"] {
        let listed = a.run(&["versions", &format!("docs/{name}")]);
        assert!(listed.lines().count() >= 2, "{name}: {listed}");
    }
    assert_eq!(a.run(&["conflicts"]), "");
}

#[test]
fn a_file_that_was_synced_before_it_took_anothers_name_is_that_ones_next_version() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("report", "first");
    agree(&[&a, &b]);
    a.write("x7Kq2", "second");
    agree(&[&a, &b]);
    // It is the same file, so the edit goes where that has gone.
    a.run(&["sync", "pause"]);
    fs::rename(a.root.join("x7Kq2"), a.root.join("report")).expect("it is renamed");
    fs::rename(b.root.join("report"), b.root.join("final")).expect("it is renamed");
    b.wait();
    a.run(&["sync", "resume"]);
    agree(&[&a, &b]);
    assert_eq!(b.tree(), ["final=second"]);
    assert_eq!(a.run(&["versions", "docs/final", "--all"]).lines().count(), 2);
    assert!(!a.run(&["trash", "docs"]).contains("replaced"));
    // A backup that is made by moving.
    a.write("final.old", "none yet");
    agree(&[&a, &b]);
    a.run(&["sync", "pause"]);
    fs::rename(a.root.join("final"), a.root.join("final.old")).expect("it is renamed");
    a.write("final", "third");
    a.run(&["sync", "resume"]);
    agree(&[&a, &b]);
    assert_eq!(b.tree(), ["final.old=second", "final=third"]);
}

/// As [`agree`], but for what is on the first device alone.
fn agree_but(a: &Device, b: &Device, alone: &[&str]) {
    for _ in 0..2 {
        a.wait();
        b.wait();
    }
    let mut mine = a.tree();
    mine.retain(|line| !alone.contains(&line.as_str()));
    assert_eq!(mine, b.tree());
}

#[test]
fn a_database_that_is_written_to_arrives_whole_when_it_is_quiet() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let path = a.root.join("book.db");
    fs::create_dir_all(&a.root).expect("it is there");
    // Until SQLite has written its head it is an empty file like any other.
    a.run(&["sync", "pause"]);
    let book = rusqlite::Connection::open(&path).expect("it opens");
    book.pragma_update(None, "journal_mode", "WAL").expect("it is set");
    book.execute_batch("CREATE TABLE lines (text TEXT NOT NULL) STRICT").expect("it is made");
    a.run(&["sync", "resume"]);
    for n in 0..300 {
        let text = format!("line {n} {}", "x".repeat(500));
        book.execute("INSERT INTO lines VALUES (?)", [text]).expect("it is written");
    }
    // Without its log it would be another database.
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert!(a.run(&["sync", "status"]).contains("book.db: cannot be read: a program has this database open"));
    assert!(!b.has("book.db"));
    // Its log is emptied into it, and goes with it.
    drop(book);
    agree(&[&a, &b]);
    assert_eq!(book_of(&b), ("ok".to_owned(), 300));
}

#[test]
fn a_database_and_its_changes_come_together() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    let (old, new) = (noise(1, 12 << 20), noise(2, 12 << 20));
    let database = |bytes: &[u8]| [b"SQLite format 3\0", bytes].concat();
    fs::write(a.root.join("x.db"), database(&old)).expect("it is written");
    agree(&[&a, &b]);
    b.run(&["sync", "limit", "--down", "6M"]);
    // As a program leaves it that is killed with the machine.
    a.kill();
    fs::write(a.root.join("x.db-wal"), "changes").expect("it is written");
    let file = fs::OpenOptions::new().write(true).open(a.root.join("x.db")).expect("it is there");
    file.write_all_at(&database(&new), 0).expect("it is written");
    drop(file);
    a.start();
    eventually("the changes came", || b.has("x.db-wal"));
    assert!(
        fs::read(b.root.join("x.db")).expect("it is read") == database(&new),
        "they came before the database"
    );
    agree(&[&a, &b]);
}

#[test]
fn a_conflict_keeps_a_database_with_its_log_and_waits_until_it_is_closed() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    let open = |device: &Device, sql: &str| {
        let book = rusqlite::Connection::open(device.path("book.db")).expect("it opens");
        book.execute_batch(sql).expect("it is written");
        book
    };
    let line = "INSERT INTO lines VALUES ('a');";
    let books = |device: &Device| {
        let paths = common::files(&device.root).into_iter();
        let count = |path| {
            let book = rusqlite::Connection::open(path).expect("it opens");
            book.query_row("SELECT count(*) FROM lines", [], |row| row.get(0)).expect("it is read")
        };
        let is_book = |path: &std::path::PathBuf| {
            path.parent() == Some(&device.root) && path.extension().is_some_and(|end| end == "db")
        };
        paths.filter(is_book).map(count).collect::<BTreeSet<i64>>()
    };
    fs::create_dir_all(&a.root).expect("it is there");
    drop(open(&a, "CREATE TABLE lines (text TEXT NOT NULL) STRICT"));
    agree(&[&a, &b]);

    let held = open(&a, "SELECT * FROM lines");
    drop(open(&b, line));
    b.wait();
    held.execute_batch(&line.repeat(2)).expect("it is written");
    a.refused(&["sync", "wait", "--timeout", "60"]);
    held.execute_batch(line).expect("the database has not moved");
    drop(held);
    agree(&[&a, &b]);
    assert_eq!(books(&b), [1, 3].into());

    drop(open(&a, "PRAGMA journal_mode = WAL"));
    agree(&[&a, &b]);
    a.kill();
    // As after a crash, the log stays.
    let crashed = open(&a, &line.repeat(10));
    crashed
        .set_db_config(rusqlite::config::DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .expect("it is set");
    drop(crashed);
    drop(open(&b, &line.repeat(20)));
    b.wait();
    a.start();
    agree(&[&a, &b]);
    assert_eq!(books(&b), [3, 11, 21].into());
}

#[test]
fn a_database_with_a_journal_arrives_whole_when_it_is_quiet() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    fs::create_dir_all(&a.root).expect("it is there");
    let book = rusqlite::Connection::open(a.root.join("book.db")).expect("it opens");
    // What does not fit into memory is written before it is committed, and what was there is in the journal.
    book.execute_batch("PRAGMA cache_size = 10; CREATE TABLE lines (text TEXT NOT NULL) STRICT; BEGIN")
        .expect("it begins");
    for n in 0..3000 {
        book.execute("INSERT INTO lines VALUES (?)", [format!("{n} {}", "x".repeat(500))])
            .expect("it is written");
    }
    assert!(a.has("book.db-journal"));
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    book.execute_batch("COMMIT").expect("it is committed");
    drop(book);
    agree(&[&a, &b]);
    assert_eq!(book_of(&b), ("ok".to_owned(), 3000));
}

#[test]
fn what_is_written_through_memory_arrives() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    fs::write(a.root.join("mapped"), vec![b'x'; 10_000]).expect("it is written");
    agree(&[&a, &b]);
    let script = "import mmap, sys\nwith open(sys.argv[1], 'r+b') as f, mmap.mmap(f.fileno(), 0) as m: m[5000:5005] = b'later'";
    let done = Command::new("python3").args(["-c", script]).arg(a.root.join("mapped")).status();
    assert!(done.expect("python3 is installed").success());
    agree(&[&a, &b]);
    assert_eq!(&fs::read(b.root.join("mapped")).expect("it is read")[4998..5007], b"xxlaterxx");
}

#[test]
fn a_log_that_is_never_quiet_arrives_all_the_same() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let mut log = fs::File::create(a.root.join("log")).expect("it is made");
    let (written, other) = (Arc::new(AtomicBool::new(true)), a.root.join("download.part"));
    let goes_on = written.clone();
    let writer = thread::spawn(move || {
        let mut download = fs::File::create(&other).expect("it is made");
        while goes_on.load(Ordering::Relaxed) {
            log.write_all(b"a line\n").expect("it is written");
            download.write_all(b"a piece").expect("it is written");
            thread::park_timeout(Duration::from_millis(20));
        }
        fs::rename(&other, other.with_extension("iso")).expect("it is renamed");
    });
    eventually("what there is of it comes", || b.has("log") && b.read("log").starts_with("a line\n"));
    written.store(false, Ordering::Relaxed);
    writer.join().expect("it ends");
    agree(&[&a, &b]);
    assert!(b.has("download.iso") && !b.has("download.part"));
    assert_eq!(a.run(&["conflicts"]), "");
}

#[test]
fn whoever_reads_while_a_file_is_replaced_sees_one_of_the_two() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let text = |n: u8| vec![b'a' + n; 700_000];
    let (file, next) = (a.root.join("file"), a.root.join("next"));
    fs::write(a.root.join("file"), text(0)).expect("it is written");
    agree(&[&a, &b]);
    let (path, reads) = (b.root.join("file"), Arc::new(AtomicBool::new(true)));
    let goes_on = reads.clone();
    let reader = thread::spawn(move || {
        let mut seen = BTreeSet::new();
        while goes_on.load(Ordering::Relaxed) {
            let found = fs::read(&path).expect("it is always there");
            assert!(found.len() == 700_000 && found.iter().all(|byte| *byte == found[0]), "it is mixed");
            seen.insert(found[0]);
        }
        seen
    });
    for n in 1..12 {
        // It is edited; or another takes its name, which the reader's device has, has of before, or has not heard of.
        let way = n % 4;
        if way == 1 || way == 2 {
            fs::write(&next, if way == 1 { text(n) } else { b"a draft".to_vec() }).expect("it is written");
            agree(&[&a, &b]);
        }
        b.run(&["sync", "pause"]);
        if way != 1 {
            fs::write(if way == 0 { &file } else { &next }, text(n)).expect("it is written");
            a.wait();
        }
        if way != 0 {
            fs::rename(&next, &file).expect("it is there");
            a.wait();
        }
        b.run(&["sync", "resume"]);
        eventually("it comes", || fs::read(b.root.join("file")).is_ok_and(|found| found == text(n)));
    }
    reads.store(false, Ordering::Relaxed);
    assert!(reader.join().expect("it saw whole files").len() > 5);
}
