//! `holdfast config check`, and the same checks in the commands that use a file.

use crate::common::holdfast;
use std::{path::Path, process::Command};

const HOST: &str =
    "data = \"data\"\nname = \"h\"\nroles = [\"meta\"]\nplace = \"z/r/h\"\nlisten = \"127.0.0.1:7400\"\n";

/// Runs a command on a file with the given bytes, and returns its exit code and all its output.
fn run(dir: &Path, command: &[&str], file: impl AsRef<[u8]>) -> (Option<i32>, String) {
    std::fs::write(dir.join("h.toml"), file).expect("a file");
    let output =
        Command::new(holdfast()).current_dir(dir).args(command).args(["--config", "h.toml"]).output();
    let output = output.expect("the program runs");
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn every_command_reports_all_errors_and_changes_nothing() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = HOST.replace("roles", "role").replace("127.0.0.1", "0.0.0.0")
        + "gc_grace = 10\n[[device]]\ndri = \"d\"\nmetrics = \"127.0.0.1:1\"\n";
    for command in [&["config", "check"][..], &["server"], &["cluster", "init"]] {
        let (code, output) = run(dir.path(), command, &file);
        let expected = [
            "h.toml:3: unknown key `role`: did you mean `roles`?",
            "h.toml:5: \"0.0.0.0:7400\" is a wildcard address",
            "h.toml:6: `gc_grace` must be a string",
            "h.toml:8: unknown key `dri`: did you mean `dir`?",
            "h.toml:9: `metrics` is not a key of [[device]]: move it above",
        ];
        assert_eq!((code, output.matches("h.toml").count()), (Some(2), expected.len()), "{output}");
        assert!(expected.iter().all(|line| output.contains(line)), "{output}");
        assert!(!dir.path().join("data").exists());
    }
}

#[test]
fn a_file_saved_on_windows_is_valid_and_a_key_without_effect_gets_a_warning() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let text = format!("\u{feff}{HOST}s3 = \"127.0.0.1:9000\"\n").replace('\n', "\r\n");
    for file in [text.as_bytes().to_vec(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
        let (code, output) = run(dir.path(), &["config", "check"], &file);
        assert_eq!(code, Some(0), "{output}");
        assert!(
            output.contains("h.toml:6: warning: `s3` has no effect without the role \"gateway\""),
            "{output}"
        );
        assert_eq!(run(dir.path(), &["config", "check", "--strict"], &file).0, Some(2));
    }
}

#[test]
fn a_missing_device_directory_gets_a_warning_that_fails_no_check() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::create_dir(dir.path().join("present")).expect("a directory");
    let storage = HOST.replace("\"meta\"", "\"meta\", \"storage\"");
    for host in ["data = \"data\"\nec = \"1+1\"\n", storage.as_str()] {
        let file = format!("{host}[[device]]\ndir = \"present\"\n[[device]]\ndir = \"absent\"\n");
        let (code, output) = run(dir.path(), &["config", "check", "--strict"], file);
        assert_eq!((code, output.matches("warning").count()), (Some(0), 1), "{output}");
        assert!(output.contains("absent does not exist"), "{output}");
    }
}

#[test]
fn a_host_that_exists_gets_a_warning_where_a_new_one_is_refused() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = format!("{HOST}out_after = \"10M\"\n");
    assert_eq!(run(dir.path(), &["cluster", "init"], &file).0, Some(2));
    assert_eq!(run(dir.path(), &["cluster", "init"], HOST).0, Some(0));
    let (code, output) = run(dir.path(), &["config", "check"], &file);
    assert!(code == Some(0) && output.contains("h.toml:6: warning: M in \"10M\" means months"), "{output}");
}
