//! The local engine: the conformance suite, and faults of the disk.

use crate::conformance::{self, assert_damaged, document, everything, fill, found, phrase, put, strings};
use holdfast_gateway_index::{Change, Document, Engine, IndexError, LocalEngine, TextField};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

fn files(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).expect("a listing").map(|entry| entry.expect("an entry").path()).collect()
}

/// Text that does not compress.
fn noise(words: u64) -> String {
    (1..=words).map(|number| format!("{:x} ", number.wrapping_mul(0x9e37_79b9_7f4a_7c15))).collect()
}

#[tokio::test]
async fn conforms() {
    let directory = tempfile::tempdir().unwrap();
    conformance::run(&LocalEngine::new(directory.path().join("search/index"))).await;
}

#[tokio::test]
async fn commits_survive_merges_and_restarts() {
    let directory = tempfile::tempdir().unwrap();
    let engine = LocalEngine::new(directory.path().to_owned());
    engine.reset().await.unwrap();
    for round in 0..30 {
        let changes =
            [format!("n{round}"), "state".to_owned()].map(|id| put(document(&id, "", &format!("r{round}"))));
        engine.commit(changes.into(), Vec::new()).await.unwrap();
        assert_eq!(engine.count(&everything()).await.unwrap(), round + 2);
    }
    engine.verify().await.unwrap();
    let segments = files(directory.path()).into_iter().filter(|path| path.extension().unwrap() == "store");
    assert!(segments.count() < 16);
    drop(engine);
    let engine = LocalEngine::new(directory.path().to_owned());
    assert_eq!(engine.count(&everything()).await.unwrap(), 31);
    assert_eq!(found(&engine, &phrase(TextField::Content, "r29")).await, "n29 state");
}

#[tokio::test]
async fn reset_makes_the_directory_private_and_keeps_other_files() {
    let directory = tempfile::tempdir().unwrap();
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let others =
        ["notes.store", "0123456789abcdef0123456789abcdef.jpg"].map(|name| directory.path().join(name));
    for path in &others {
        fs::write(path, "mine").unwrap();
    }
    let engine = LocalEngine::new(directory.path().to_owned());
    fill(&engine, [document("a", "", "word")]).await;
    engine.reset().await.unwrap();
    assert!(others.iter().all(|path| path.exists()));
    assert_eq!(files(directory.path()).len(), others.len() + 1);
    assert_eq!(fs::metadata(directory.path()).unwrap().permissions().mode() & 0o777, 0o700);
}

#[tokio::test]
async fn removing_an_index_keeps_other_files() {
    let root = tempfile::tempdir().unwrap();
    let directory = root.path().join("index");
    let other = directory.join("notes.txt");
    fill(&LocalEngine::new(directory.clone()), [document("a", "", "word")]).await;
    fs::write(&other, "mine").unwrap();
    assert!(holdfast_gateway_index::remove_local_index(&directory).is_err());
    assert_eq!(files(&directory), std::slice::from_ref(&other));
    fs::remove_file(other).unwrap();
    holdfast_gateway_index::remove_local_index(&directory).unwrap();
    assert!(!directory.exists());
}

#[tokio::test]
async fn damage_to_any_file_is_reported_until_a_reset() {
    let harms: [fn(&Path); 4] = [
        |path| fs::remove_file(path).unwrap(),
        |path| fs::write(path, "").unwrap(),
        |path| fs::write(path, &fs::read(path).unwrap()[..9]).unwrap(),
        |path| {
            let mut bytes = fs::read(path).unwrap();
            bytes[3] ^= 1;
            fs::write(path, bytes).unwrap();
        },
    ];
    let directory = tempfile::tempdir().unwrap();
    for extension in ["json", "term", "idx", "pos", "store", "fast", "fieldnorm", "del"] {
        for (number, harm) in harms.iter().enumerate() {
            let engine = LocalEngine::new(directory.path().to_owned());
            fill(&engine, ["a", "b", "b"].map(|id| document(id, "", "one two"))).await;
            harm(files(directory.path()).iter().find(|path| path.extension().unwrap() == extension).unwrap());
            for engine in [engine, LocalEngine::new(directory.path().to_owned())] {
                let result = engine.verify().await;
                assert!(matches!(result, Err(IndexError::Damaged(_))), "{extension} {number}: {result:?}");
                assert_damaged(&engine).await;
            }
        }
    }
}

#[tokio::test]
async fn reads_notice_a_truncated_file_and_a_deleted_directory() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("index");
    let engine = LocalEngine::new(path.clone());
    fill(&engine, [Document { text: noise(9000), ..document("a", "", "") }]).await;
    fs::write(files(&path).iter().find(|path| path.extension().unwrap() == "store").unwrap(), "").unwrap();
    assert!(matches!(engine.texts(&strings("a")).await, Err(IndexError::Damaged(_))));

    fill(&engine, [document("b", "", "")]).await;
    fs::remove_dir_all(&path).unwrap();
    assert!(matches!(engine.count(&everything()).await, Err(IndexError::Damaged(_))));
    assert_damaged(&engine).await;
    fill(&engine, [document("c", "", "")]).await;
    assert_eq!(found(&engine, &everything()).await, "c");
}

#[tokio::test]
async fn compaction_removes_deleted_text_and_leaves_other_segments() {
    let directory = tempfile::tempdir().unwrap();
    let has_secret = || {
        let contents = files(directory.path()).into_iter().map(|path| fs::read(path).unwrap());
        contents.filter(|bytes| bytes.windows(8).any(|window| window == b"qzjxkvwp")).count() > 0
    };
    let engine = LocalEngine::new(directory.path().to_owned());
    fill(&engine, [document("a", "", "first")]).await;
    let untouched = files(directory.path());
    let changes = vec![put(document("b", "", "qzjxkvwp")), put(document("c", "", "third"))];
    engine.commit(changes, vec![Change::Delete("b".to_owned())]).await.unwrap();
    assert!(has_secret());
    engine.compact().await.unwrap();
    assert!(!has_secret());
    assert!(untouched.iter().all(|path| path.exists()));
    assert_eq!(found(&engine, &everything()).await, "a c");
}

#[tokio::test]
async fn a_commit_that_fails_at_its_last_step_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let engine = LocalEngine::new(directory.path().to_owned());
    fill(&engine, ["a", "b"].map(|id| document(id, "", ""))).await;
    let obstacle = directory.path().join("meta.json.tmp");
    fs::create_dir(&obstacle).unwrap();
    let changes =
        vec![Change::Delete("a".to_owned()), Change::Delete("b".to_owned()), put(document("c", "", ""))];
    let result = engine.commit(changes, Vec::new()).await;
    assert!(matches!(result, Err(IndexError::Unavailable(_))), "{result:?}");
    assert_eq!(found(&engine, &everything()).await, "a b");
    fs::remove_dir(&obstacle).unwrap();
    engine.commit(vec![Change::Delete("b".to_owned())], Vec::new()).await.unwrap();
    assert_eq!(found(&engine, &everything()).await, "a");
    engine.verify().await.unwrap();
}

struct Mounted<'a>(&'a Path);

impl Drop for Mounted<'_> {
    fn drop(&mut self) {
        let _status = Command::new("umount").arg("--lazy").arg(self.0).status();
    }
}

#[tokio::test]
async fn a_full_disk_is_an_outage_and_the_next_commit_works() {
    let directory = tempfile::tempdir().unwrap();
    let mount = Command::new("mount")
        .args(["-t", "tmpfs", "-o", "size=256k", "tmpfs"])
        .arg(directory.path())
        .status();
    if !mount.is_ok_and(|status| status.success()) {
        assert!(std::env::var_os("CI").is_none(), "mounting a tmpfs is required where CI is set");
        eprintln!("SKIPPED: mounting a tmpfs needs root");
        return;
    }
    let _mounted = Mounted(directory.path());
    let engine = LocalEngine::new(directory.path().to_owned());
    fill(&engine, [document("a", "", "")]).await;
    let large = Document { text: noise(40_000), ..document("b", "", "") };
    let result = engine.commit(vec![put(large)], vec![put(document("state", "", ""))]).await;
    assert!(
        matches!(&result, Err(IndexError::Unavailable(cause)) if cause.contains("free space")),
        "{result:?}"
    );
    assert_eq!(found(&engine, &everything()).await, "a");
    engine.commit(vec![put(document("c", "", ""))], Vec::new()).await.unwrap();
    assert_eq!(found(&engine, &everything()).await, "a c");
    engine.verify().await.unwrap();
}

/// The nice values of this process's threads that write an index.
fn writer_priorities() -> Vec<String> {
    let stats = files(Path::new("/proc/self/task"))
        .into_iter()
        .filter_map(|task| fs::read_to_string(task.join("stat")).ok());
    let names = ["(search-writer", "(thrd-tantivy", "(segment_updater", "(merge_thread"];
    stats
        .filter(|stat| names.iter().any(|name| stat.contains(name)))
        .filter_map(|stat| stat.rsplit_once(") ")?.1.split(' ').nth(16).map(str::to_owned))
        .collect()
}

#[tokio::test]
async fn the_writer_has_the_lowest_priority_and_ends_when_idle() {
    let directory = tempfile::tempdir().unwrap();
    let engine = LocalEngine::new(directory.path().to_owned());
    fill(&engine, [document("a", "", "")]).await;
    assert!(writer_priorities().iter().filter(|nice| *nice == "19").count() >= 3);
    let started = Instant::now();
    while !writer_priorities().is_empty() {
        assert!(started.elapsed() < Duration::from_secs(200), "the writer's threads still run");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    engine.commit(vec![put(document("b", "", ""))], Vec::new()).await.unwrap();
    assert_eq!(found(&engine, &everything()).await, "a b");
}

#[tokio::test]
async fn parts_of_terms_are_found_in_every_block_and_segment() {
    let directory = tempfile::tempdir().unwrap();
    let engine = LocalEngine::new(directory.path().to_owned());
    engine.reset().await.unwrap();
    let words = noise(900);
    let words: Vec<&str> = words.split_whitespace().collect();
    for end in [300, 600, 900] {
        let changes = words[end - 300..end].iter().map(|word| put(document(word, "", word)));
        engine.commit(changes.collect(), Vec::new()).await.unwrap();
        for (number, word) in words.iter().enumerate().step_by(7) {
            let part = &word[number % 5..][..2 + number % 6];
            let query = holdfast_gateway_index::Query::Part(TextField::Content, part.to_owned());
            let expected = words[..end].iter().filter(|word| word.contains(part)).count();
            assert_eq!(engine.count(&query).await.unwrap(), expected as u64, "{part}");
        }
    }
}
