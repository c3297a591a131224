//! Backs the same data up and restores it with Holdfast and with restic, and measures what a second copy ships.
//!
//! Each source is read once and written back before its backup, so that both programs find it in the page cache.

use super::{Operator, PREFIX, endpoint_url, start_target, verdict};
use crate::{
    data::{Content, MIB, size_text},
    load::{DataSet, Limit, drive, key},
    options::Config,
    process,
    report::{Outcome, median},
    s3::{BUCKET, Connection},
    systems::{self, System},
};
use holdfast_e2e::{ACCESS_KEY, Client, SECRET_KEY};
use serde_json::json;
use std::{
    fs::{self, File},
    io,
    path::Path,
    process::Command,
    time::Instant,
};

const DATA: DataSet = DataSet { size: 16 * MIB, objects: 64 };

/// The smallest profile with less overhead than a mirror. It writes 1.5 bytes for each byte, and restic writes one.
pub(super) const LAYOUT: [&str; 4] = ["--ec", "2+1", "--devices", "3"];

const CONNECTIONS: u64 = 4;

/// A second copy may add this share of the first copy's bytes to the target.
const SECOND_COPY_PERCENT_MAX: f64 = 1.0;

/// The seconds of each run of one program.
#[derive(Default)]
struct Times {
    backup: Vec<f64>,
    restore: Vec<f64>,
}

pub fn measure(scratch: &Path, config: &Config) -> io::Result<Outcome> {
    let version = process::output(Command::new("restic").arg("version"))
        .map_err(|error| io::Error::other(format!("{error}. Run `make setup-test` to install restic")))?;
    let version = version.split_whitespace().take(2).collect::<Vec<_>>().join(" ");
    let (mut ours, mut theirs, mut first_read) = (Times::default(), Times::default(), Vec::new());
    let (mut first_copy, mut second_copy) = (0, 0);
    // A run takes about a minute, so this row has half as many as the others.
    let runs = config.repeats.div_ceil(2);
    for run in 0..runs {
        let target = start_target(scratch, config)?;
        let mut server = systems::single_host(&config.build, &LAYOUT, tempfile::tempdir_in(scratch)?);
        Connection::open(&server.endpoint)?.create_bucket()?;
        let objects = DATA.upload(&mut server, config)?;
        let operator = Operator::new(config, &server);
        operator.create_remote(&target)?;
        ours.backup.push(timed(scratch, || operator.enable_backup())?);
        if run == 0 {
            first_copy = stored_bytes(&target)?;
            drive(&server, CONNECTIONS, &Limit::requests(objects.len() as u64), |connection, _, index| {
                connection.put(&format!("copy/{}", key(objects[index])), objects[index])
            })?;
            operator.run(&["backup", "wait", "--timeout", "5m"])?;
            second_copy = stored_bytes(&target)?.saturating_sub(first_copy);
        }
        let recovery_key = scratch.join("recovery.key");
        fs::write(&recovery_key, fs::read(server.data_dir().join("recovery.key"))?)?;
        // This kills the server and deletes its disks.
        drop(server);

        run_restic(scratch, &target, &objects, &mut theirs)?;

        let dir = tempfile::tempdir_in(scratch)?;
        let mut recover = Command::new(config.build.join("holdfast"));
        let url = format!("{}/{BUCKET}/{PREFIX}", endpoint_url(&target));
        recover.args(["recover", "--force", "--from-backup", url.as_str()]);
        recover.arg("--key").arg(&recovery_key).arg("--data").arg(dir.path().join("data"));
        process::flush_file_system(scratch)?;
        let start = Instant::now();
        process::output(with_credentials(&mut recover))?;
        let restored = systems::single_host(&config.build, &LAYOUT, dir);
        Connection::open(&restored.endpoint)?.verify(&key(objects[0]), objects[0], None)?;
        first_read.push(start.elapsed().as_secs_f64());
        Operator::new(config, &restored)
            .wait_for("the refill", |status| status["state"] != "off" && status["refill"].is_null())?;
        process::flush_file_system(scratch)?;
        ours.restore.push(start.elapsed().as_secs_f64());

        // Without the target, the bytes can come only from the refilled disks.
        drop(target);
        drive(&restored, CONNECTIONS, &Limit::requests(objects.len() as u64), |connection, _, index| {
            connection.verify(&key(objects[index]), objects[index], None)
        })?;
    }

    let percent = second_copy as f64 * 100.0 / first_copy as f64;
    let bytes = config.scaled(DATA.objects) * DATA.size;
    let lines = [
        format!(
            "{} in objects of {}, against {version}, to one MinIO. Runs: {runs}. Holdfast restores at 2+1, so it \
             writes half as much again as restic. All restored bytes were compared.\n",
            size_text(bytes),
            size_text(DATA.size)
        ),
        "| Work | Holdfast | restic | Ratio | Target |\n|---|--:|--:|--:|---|".to_owned(),
        table_row("Backup, until the first recovery point", &ours.backup, &theirs.backup),
        table_row("Restore, until all data is on the disks", &ours.restore, &theirs.restore),
        format!(
            "| Restore, until the first object is read | {:.1} s | | | none |",
            median(first_read.clone())
        ),
        format!("| Added to the target by the first copy | {first_copy} bytes | | | none |"),
        format!(
            "| Added by a second copy | {second_copy} bytes, {percent:.3} % | | | {SECOND_COPY_PERCENT_MAX} %: {} |",
            verdict(percent <= SECOND_COPY_PERCENT_MAX)
        ),
    ];
    let figures = json!({
        "bytes": bytes,
        "holdfast": {"backup_s": ours.backup, "restore_s": ours.restore, "first_read_s": first_read},
        "restic": {"version": version, "backup_s": theirs.backup, "restore_s": theirs.restore},
        "first_copy_bytes": first_copy,
        "second_copy_bytes": second_copy,
    });
    Ok(Outcome::Note { text: lines.join("\n"), figures })
}

fn table_row(title: &str, ours: &[f64], theirs: &[f64]) -> String {
    let (ours, theirs) = (median(ours.to_vec()), median(theirs.to_vec()));
    let ratio = theirs / ours;
    format!("| {title} | {ours:.1} s | {theirs:.1} s | **{ratio:.2}x** | 1x: {} |", verdict(ratio >= 1.0))
}

/// The seconds that `work` takes on a file system without dirty pages.
pub(super) fn timed(scratch: &Path, work: impl FnOnce() -> io::Result<()>) -> io::Result<f64> {
    process::flush_file_system(scratch)?;
    let start = Instant::now();
    work()?;
    Ok(start.elapsed().as_secs_f64())
}

/// Gives a command the target's keys in place of the user's own.
fn with_credentials(command: &mut Command) -> &mut Command {
    command.env_remove("AWS_SESSION_TOKEN").envs([
        ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
        ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
        ("AWS_REGION", "us-east-1"),
        ("AWS_DEFAULT_REGION", "us-east-1"),
    ])
}

/// Runs restic in `dir`, with its default settings and no cache.
pub(super) fn restic(dir: &Path, repository: &str, arguments: &[&str]) -> io::Result<()> {
    let mut command = Command::new("restic");
    // The user's RESTIC_* variables must not apply.
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    command.env("RESTIC_PASSWORD", "benchmark").env("HOME", dir).env("TMPDIR", dir);
    command.current_dir(dir).args(["--quiet", "--no-cache", "--repo", repository]).args(arguments);
    process::output(with_credentials(&mut command)).map(drop)
}

/// Backs up and restores one file for each object, with restic's default settings.
fn run_restic(scratch: &Path, target: &System, objects: &[Content], times: &mut Times) -> io::Result<()> {
    let dir = tempfile::tempdir_in(scratch)?;
    let repository = format!("s3:{}/{BUCKET}/restic", endpoint_url(target));
    let restic = |arguments: &[&str]| restic(dir.path(), &repository, arguments);
    let verify = |files: &Path| {
        objects.iter().try_for_each(|object| object.verify(File::open(files.join(object.id.to_string()))?))
    };
    let files = dir.path().join("files");
    fs::create_dir(&files)?;
    for object in objects {
        fs::write(files.join(object.id.to_string()), object.to_vec())?;
    }
    verify(&files)?;
    restic(&["init"])?;
    times.backup.push(timed(scratch, || restic(&["backup", "files"]))?);
    fs::remove_dir_all(&files)?;
    times.restore.push(timed(scratch, || {
        restic(&["restore", "latest", "--target", "restored"])?;
        process::flush_file_system(scratch)
    })?);
    verify(&dir.path().join("restored/files"))
}

/// The size of all objects of Holdfast's backup, as the target lists them.
fn stored_bytes(target: &System) -> io::Result<u64> {
    let client = Client::with_keys(&target.endpoint.addresses[0], ACCESS_KEY, SECRET_KEY);
    let (mut bytes, mut marker) = (0, String::new());
    loop {
        let query = [("marker", marker.as_str()), ("prefix", PREFIX)];
        let page = client.try_request("GET", &format!("/{BUCKET}"), &query, &[], b"")?;
        if page.status != 200 {
            return Err(io::Error::other(format!("cannot list the target: {}", page.text())));
        }
        for size in page.elements("Size") {
            bytes += size.parse::<u64>().map_err(io::Error::other)?;
        }
        match page.elements("Key").pop() {
            Some(last) if page.elements("IsTruncated") == ["true"] => marker = last,
            Some(_) | None => return Ok(bytes),
        }
    }
}
