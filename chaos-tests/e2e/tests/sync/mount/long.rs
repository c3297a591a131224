//! The long tier: file system test suites, LibreOffice, a full disk, slow retries and an unprivileged user.

use super::{
    crash,
    harness::{MIB, Mount, errno, has_fuse, in_mount, proxied_device},
};
use crate::common::{
    can,
    devices::{World, hf},
    eventually,
    mounted::Mounted,
    noise, possible,
    random::number,
    succeeds,
    suites::{clients, run},
};
use rustix::{io::Errno, process::geteuid};
use std::{
    fs::{self, File, Permissions},
    io::{self, Write},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
};

/// fsx's default operations, and the optional ones that a mount supports.
const FSX_WEIGHTS: &str = "[weights]
close_open = 1
copy_file_range = 1
fsync = 1
invalidate = 1
posix_fallocate = 1
sendfile = 1
truncate = 2
";

const PJDFSTEST_SETTINGS: &str = r#"[features]
[settings]
naptime = 0.02
[dummy_auth]
entries = [["nobody", "nogroup"], ["daemon", "daemon"], ["bin", "bin"]]
"#;

/// The cases that `rclone mount` passes with its full cache, of 398.
const PJDFSTEST_RCLONE: u32 = 105;

const OFFICE: &str = r#"office() {
    soffice --headless --norestore "-env:UserInstallation=file://$(dirname "$PWD")/profile" "$@"
}"#;

/// Opens `letter.odt`, appends a word and saves it in place.
const OFFICE_EDIT: &str = r#"cat > ../profile/user/basic/Standard/Module1.xba <<END
<script:module xmlns:script="http://openoffice.org/2000/script" script:name="Module1" script:language="StarBasic">
Sub Edit
    document = StarDesktop.loadComponentFromURL("file://$PWD/letter.odt", "_blank", 0, Array())
    document.Text.insertString(document.Text.End, " edited", False)
    document.store()
    document.close(True)
End Sub
</script:module>
END
office macro:///Standard.Module1.Edit"#;

/// Runs the script `$2` as `nobody`, with the program `$1` as `hf`. It needs a private mount namespace, in which it
/// covers `/dev/fuse` with a device node that all users may open.
const AS_NOBODY: &str = r#"mkdir tools; mount -t tmpfs tmpfs tools
mknod -m 666 tools/fuse c 10 229; mount --bind tools/fuse /dev/fuse
touch tools/hf; mount --bind "$1" tools/hf
chmod 755 .; chown -R nobody:nogroup user; PATH="$PWD/tools:$PATH"; cd user
exec setpriv --reuid=nobody --regid=nogroup --clear-groups bash -exc "$2""#;

const KILL_AND_REMOUNT: &str = r#"trap 'hf unmount --force cloud || true' EXIT
mkfifo output; hf mount cloud docs --foreground > output & read -r ready < output
printf ', edited' >> cloud/plan; mkdir cloud/folder; printf new > cloud/folder/new
kill -KILL $!; wait
hf mount cloud docs; test "$(stat -c %U cloud/folder/new)" = nobody
hf unmount cloud; rmdir cloud"#;

/// A program that `deploy/packages.sh test-all` builds.
fn tool(name: &str) -> Option<PathBuf> {
    let path = clients().join("filesystem/bin").join(name);
    can(name, || path.is_file()).then_some(path)
}

#[test]
fn many_seeds_of_kills_and_network_cuts_lose_nothing() {
    if !has_fuse() {
        return;
    }
    let start = number("HOLDFAST_MOUNT_START", 3);
    for seed in start..start + number("HOLDFAST_MOUNT_SEEDS", 24) {
        crash::run(seed, 8);
    }
}

#[test]
fn fsx_passes() {
    let Some(fsx) = tool("fsx") else { return };
    // With `--fsync server`, uploads replace the file's base version many times during a run.
    for (fsync, operations) in [("local", "10000"), ("server", "3000")] {
        in_mount(&["--fsync", fsync], |world, mount, desk| {
            let settings = world.dir.path().join("fsx.toml");
            for (seed, length) in [("1", 256 << 10), ("2", 6 * MIB)] {
                fs::write(&settings, format!("flen = {length}\n{FSX_WEIGHTS}")).expect("it is written");
                let mut command = Command::new(&fsx);
                command.args(["-N", operations, "-S", seed, "-f"]).arg(&settings);
                command.arg("-P").arg(world.dir.path()).arg(mount.path(seed));
                assert!(run(command).contains("All operations completed A-OK!"));
            }
            mount.assert_replicated(world, desk);
        });
    }
}

#[test]
fn fio_verifies_its_writes_in_the_mount_and_on_another_device() {
    if !can("fio", || succeeds("fio", &["--version"])) {
        return;
    }
    in_mount(&[], |world, mount, desk| {
        let fio = "fio --size=32M --rw=randwrite --bsrange=4k-128k --fsync=64 --verify=crc32c --verify_fatal=1 \
            --verify_state_save=0";
        let jobs = "--name=psync --ioengine=psync --numjobs=2 --name=mmap --ioengine=mmap";
        // The second run overwrites files that are on the server.
        for seed in [1, 2] {
            mount.shell(&format!("{fio} --randseed={seed} {jobs} >&2"));
            mount.assert_replicated(world, desk);
        }
        desk.shell(&format!("{fio} --randseed=2 --verify_only {jobs} >&2"));
    });
}

#[test]
fn pjdfstest_passes_more_cases_than_on_rclone() {
    let Some(pjdfstest) = tool("pjdfstest") else { return };
    if !can("pjdfstest as several users", || geteuid().is_root()) {
        return;
    }
    in_mount(&["--allow-other"], |world, mount, _| {
        let (top, settings) = (world.dir.path(), world.dir.path().join("pjdfstest.toml"));
        fs::set_permissions(top, Permissions::from_mode(0o755)).expect("the mode is set");
        fs::write(&settings, PJDFSTEST_SETTINGS).expect("it is written");
        let mut command = Command::new(pjdfstest);
        command
            .arg("-c")
            .arg(settings)
            .args(["-p", &mount.top])
            .env("NO_COLOR", "1")
            .env("RUST_BACKTRACE", "0");
        let output = command.output().expect("pjdfstest runs");
        let report = String::from_utf8_lossy(&output.stdout);
        let lines: Vec<&str> = report.lines().collect();
        for pair in lines.windows(2).filter(|pair| pair[0].ends_with("FAILED")) {
            println!("{}: {}", pair[0].trim_end_matches("FAILED").trim(), pair[1].trim());
        }
        let summary = lines.iter().find_map(|line| line.strip_prefix("Summary: "));
        let summary =
            summary.unwrap_or_else(|| panic!("{report}{}", String::from_utf8_lossy(&output.stderr)));
        println!("{summary}");
        let passed = summary.split(", ").find_map(|part| part.strip_suffix(" passed")?.parse::<u32>().ok());
        assert!(passed > Some(PJDFSTEST_RCLONE), "{summary}");
        mount.wait_until_uploaded();
    });
}

#[test]
fn libreoffice_saves_a_document_as_a_new_version() {
    if !can("LibreOffice", || succeeds("soffice", &["--version"])) {
        return;
    }
    in_mount(&[], |world, mount, desk| {
        mount.shell(&format!("{OFFICE}; echo first > ../letter.txt; office --convert-to odt ../letter.txt"));
        mount.wait_until_uploaded();
        desk.run(&["link", "create", "docs/letter.odt"]);
        mount.shell(&format!("{OFFICE}; {OFFICE_EDIT}"));
        mount.assert_replicated(world, desk);
        assert_eq!(mount.names(""), ["letter.odt"]);
        assert!(desk.shell(&format!("{OFFICE}; office --cat letter.odt")).contains("first edited"));
        assert!(desk.json(&["versions", "docs/letter.odt", "--all"]).as_array().map(Vec::len) >= Some(2));
        assert_eq!(desk.json(&["link", "list", "docs"])[0]["path"], "letter.odt");
    });
}

fn write_durably(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::create(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

#[test]
fn a_full_disk_evicts_the_cache_then_gives_enospc_and_keeps_unsent_data() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let home = world.dir.path().join("home-laptop");
    fs::create_dir(&home).expect("the folder is made");
    let Some(_disk) = possible("a small file system", Mounted::small(home, 64)) else { return };
    let (s3, (laptop, proxy)) = (world.client(), proxied_device(&world, "alice", "laptop"));
    laptop.run(&["spaces", "create", "docs"]);
    s3.put("/docs/cached", &noise(100, 16 * MIB));
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    assert_eq!((mount.bytes("cached").len(), mount.state("cached")), (16 * MIB, "cached".to_owned()));

    proxy.disconnect();
    let write = |number: u64| write_durably(&mount.path(&number.to_string()), &noise(number, MIB));
    let failure = (0..64).find_map(|number| errno(write(number)).map(|error| (number, error)));
    let (written, error) = failure.expect("the disk fills up");
    assert_eq!(error, Errno::NOSPC);
    // 32 MiB stay free, so more than 16 MiB fit only if cached data is evicted.
    assert!((17..=32).contains(&written), "{written} MiB were written");
    assert_eq!(mount.state("cached"), "online");
    assert!((0..written).all(|number| mount.bytes(&number.to_string()) == noise(number, MIB)));
    mount.shell(&format!("rm -f {written}"));

    proxy.restore();
    mount.wait_until_uploaded();
    assert!((0..written).all(|number| s3.get(&format!("/docs/{number}")) == noise(number, MIB)));
    for number in written..written + 8 {
        write(number).expect("uploaded data is evicted to make room");
    }
}

#[test]
fn a_write_over_the_quota_stays_local_and_is_retried() {
    in_mount(&["--fsync", "server"], |world, mount, desk| {
        world.operate(&["user", "quota", "alice", "100000"]);
        let bytes = noise(1, 200_000);
        assert_eq!(errno(write_durably(&mount.path("large"), &bytes)), Some(Errno::DQUOT));
        eventually("the refusal is shown", || {
            let status = mount.status();
            let first = &status["pending"][0];
            status["refused_changes"] == 1 && first["path"] == "large" && first["error"].is_string()
        });
        assert!(mount.bytes("large") == bytes);
        world.operate(&["user", "quota", "alice", "none"]);
        mount.assert_replicated(world, desk);
        assert!(world.client().get("/docs/large") == bytes);
    });
}

#[test]
fn a_user_without_root_mounts_writes_and_recovers_from_a_kill() {
    let has_namespaces = || geteuid().is_root() && succeeds("unshare", &["--mount", "true"]);
    if !has_fuse() || !can("a private mount namespace", has_namespaces) {
        return;
    }
    let world = World::new();
    let (s3, laptop) = (world.client(), world.device("laptop"));
    laptop.run(&["spaces", "create", "docs"]);
    s3.put("/docs/plan", b"text");
    let home = world.dir.path().join("user/home");
    fs::create_dir(world.dir.path().join("user")).expect("the folder is made");
    fs::rename(&laptop.home, &home).expect("the login is moved");

    let mut command = Command::new("unshare");
    command.args(["--mount", "--propagation", "private", "bash", "-ec", AS_NOBODY, "bash"]);
    command.arg(hf()).arg(KILL_AND_REMOUNT).current_dir(world.dir.path()).env("HF_HOME", home);
    run(command);
    assert_eq!(s3.get("/docs/plan"), b"text, edited");
    assert_eq!(s3.get("/docs/folder/new"), b"new");
}
