//! Restores a purged folder of 10 MB from a backup of 5 GB in a directory, with Holdfast and with restic.

use super::{
    Operator,
    restore::{LAYOUT, restic, timed},
    verdict,
};
use crate::{options::Config, process, report::Outcome, systems};
use holdfast_e2e::{ACCESS_KEY, Client, SECRET_KEY, files, noise};
use serde_json::{Value, json};
use std::{fs, io, path::Path, time::Duration};

/// Each small file of the folder is written between large ones, so that the folder is spread over the backup.
const FOLDER_FILES: u64 = 100;
const FOLDER_FILE_BYTES: usize = 100_000;
const OTHER_FILES_EACH: u64 = 10;
const OTHER_FILE_BYTES: usize = 5_000_000;

const READ_PERCENT_MAX: f64 = 2.0;

/// Each file's name and size. Its position is the seed of its content.
fn tree(config: &Config) -> Vec<(String, usize)> {
    let file = |number| match number % (OTHER_FILES_EACH + 1) {
        0 => (format!("folder/{number}"), FOLDER_FILE_BYTES),
        _ => (format!("other/{number}"), OTHER_FILE_BYTES),
    };
    (0..config.scaled(FOLDER_FILES) * (OTHER_FILES_EACH + 1)).map(file).collect()
}

fn verify(tree: &[(String, usize)], read: impl Fn(&str) -> io::Result<Vec<u8>>) -> io::Result<()> {
    for (number, (name, size)) in tree.iter().enumerate().filter(|(_, (name, _))| name.starts_with("folder/"))
    {
        if read(name)? != noise(number as u64, *size) {
            return Err(io::Error::other(format!("{name} was restored with other content")));
        }
    }
    Ok(())
}

/// All bytes that a process has read from files, which includes the backup.
fn bytes_read(pid: u32) -> io::Result<u64> {
    let text = fs::read_to_string(format!("/proc/{pid}/io"))?;
    text.lines()
        .find_map(|line| line.strip_prefix("rchar: ")?.parse().ok())
        .ok_or_else(|| io::Error::other("no I/O counters"))
}

/// Returns the seconds, the bytes that were read, and the size of the backup.
fn run_holdfast(scratch: &Path, config: &Config, tree: &[(String, usize)]) -> io::Result<(f64, u64, u64)> {
    let (target, options) = (tempfile::tempdir_in(scratch)?, [&LAYOUT[..], &["--gc-grace", "10s"]].concat());
    let server = systems::single_host(&config.build, &options, tempfile::tempdir_in(scratch)?);
    let (operator, client) = (
        Operator::new(config, &server),
        Client::with_keys(&server.endpoint.addresses[0], ACCESS_KEY, SECRET_KEY),
    );
    let ask = |arguments: &[&str]| {
        serde_json::from_str::<Value>(&operator.run(&[arguments, &["--json"]].concat())?)
            .map_err(io::Error::other)
    };
    client.create_bucket("box");
    operator.run(&["backup", "enable", "--dir", &target.path().display().to_string()])?;
    for (number, (name, size)) in tree.iter().enumerate() {
        client.put(&format!("/box/{name}"), &noise(number as u64, *size));
    }
    operator.run(&["backup", "wait", "--timeout", "1h"])?;
    let listing = ask(&["backup", "ls"])?;
    let stored =
        files(target.path()).iter().filter_map(|path| fs::metadata(path).ok()).map(|found| found.len()).sum();

    // With no pack left in the cluster, every restored byte comes from the backup.
    tree.iter().for_each(|(name, _)| client.delete(&format!("/box/{name}")));
    process::wait_until("garbage collection", Duration::from_secs(2), &mut [], || {
        ask(&["backup", "verify"]).is_ok_and(|status| status["verification"]["packs"] == 0)
    })?;
    let (before, point) = (bytes_read(server.pids[0])?, listing["point"].as_str().unwrap_or_default());
    let seconds =
        timed(scratch, || operator.run(&["backup", "restore", "box/folder", "--point", point]).map(drop))?;
    let read = bytes_read(server.pids[0])? - before;
    verify(tree, |name| Ok(client.get(&format!("/box/{name}"))))?;
    Ok((seconds, read, stored))
}

fn run_restic(scratch: &Path, tree: &[(String, usize)]) -> io::Result<f64> {
    let dir = tempfile::tempdir_in(scratch)?;
    let run = |arguments: &[&str]| restic(dir.path(), "repository", arguments);
    ["folder", "other"].iter().try_for_each(|name| fs::create_dir(dir.path().join(name)))?;
    for (number, (name, size)) in tree.iter().enumerate() {
        fs::write(dir.path().join(name), noise(number as u64, *size))?;
    }
    run(&["init"])?;
    run(&["backup", "folder", "other"])?;
    let seconds = timed(scratch, || {
        run(&["restore", "latest", "--include", "/folder", "--target", "restored"])?;
        process::flush_file_system(scratch)
    })?;
    verify(tree, |name| fs::read(dir.path().join("restored").join(name))).map(|()| seconds)
}

pub fn measure(scratch: &Path, config: &Config) -> io::Result<Outcome> {
    let tree = tree(config);
    let ((ours, read, stored), theirs) = (run_holdfast(scratch, config, &tree)?, run_restic(scratch, &tree)?);
    let percent = read as f64 * 100.0 / stored as f64;
    let text = format!(
        "Holdfast took {ours:.1} s, and `restic restore --include` {theirs:.1} s. The server read {read} bytes, which is \
         {percent:.2} % of the backup's {stored}. Target {READ_PERCENT_MAX} %: {}.",
        verdict(percent < READ_PERCENT_MAX)
    );
    Ok(Outcome::Note {
        text,
        figures: json!({ "holdfast_s": ours, "restic_s": theirs, "read_bytes": read, "backup_bytes": stored }),
    })
}
