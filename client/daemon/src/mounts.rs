//! The remembered mounts. Each is served by an `hf mount` process of its own, so this module only keeps their settings and
//! runs `hf` to start or remove them. It never deletes a state directory, because only `hf` can save the unsent files in it.

use crate::home::{Home, write_json};
use holdfast_client_api::Account;
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::{fs as private, paths};
use holdfast_core::ids::ChunkId;
use serde::{Deserialize, Serialize};
use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};
use tokio::task::spawn_blocking;

const MOUNTS: &str = "mounts";
const SETTINGS: &str = "mount.json";
const UNSENT: &str = "unsent";
const PAUSED: &str = "mounts-paused";

/// The file that marks a state directory which may hold the only copy of a user's work.
const WRITABLE: &str = "writable";

/// The file in a state directory that the mount's process keeps locked.
pub const PROCESS_LOCK: &str = "process.lock";

/// The hexadecimal digits in the name of a state directory.
const NAME_DIGITS: usize = 16;

/// The settings of a mount, stored until `hf unmount`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// Absolute, and without links.
    pub directory: PathBuf,
    /// `None` shows all spaces and shares.
    pub space: Option<String>,
    pub cache_bytes: u64,
    #[serde(default)]
    pub read_only: bool,
    #[serde(default)]
    pub allow_other: bool,
    #[serde(default)]
    pub fsync_to_server: bool,
    /// The user and the server whose files the cache holds.
    pub user: String,
    pub fingerprint: String,
}

impl Mount {
    pub fn belongs_to(&self, account: &Account) -> bool {
        self.user == account.user
            && account.fingerprint().is_ok_and(|known| known.to_string() == self.fingerprint)
    }

    /// What the mount shows, for messages.
    pub fn contents(&self) -> &str {
        self.space.as_deref().unwrap_or("all spaces")
    }

    /// The value of `--fsync`.
    pub fn fsync(&self) -> &'static str {
        if self.fsync_to_server { "server" } else { "local" }
    }

    /// The `hf mount` command with these settings.
    ///
    /// # Errors
    /// If the path of this program is unknown.
    pub fn command(&self, home: &Home, foreground: bool) -> Result<Command> {
        let mut command = hf(home)?;
        command.args(["mount", "--cache-size", &self.cache_bytes.to_string(), "--fsync", self.fsync()]);
        command.arg(if self.read_only { "--read-only" } else { "--read-write" });
        command.arg(if self.allow_other { "--allow-other" } else { "--no-allow-other" });
        command.args(foreground.then_some("--foreground")).arg("--").arg(&self.directory).args(&self.space);
        Ok(command)
    }

    /// Stores the settings in the state directory, which must exist.
    ///
    /// # Errors
    /// If they cannot be written.
    pub fn save(&self, home: &Home) -> Result<()> {
        let state = state_directory(home, &self.directory);
        write_json(&state.join(SETTINGS), self)?;
        // The state directory and its parent may be new.
        state.ancestors().skip(1).take(2).try_for_each(private::sync_directory).map_err(at(&state))
    }
}

/// What became of the changes that a removed mount had not uploaded. `hf unmount --json` prints it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Removal {
    pub unsent_changes: u64,
    /// The folder with copies of the changed files.
    pub saved_in: Option<String>,
}

impl Removal {
    /// What the user must be told, if anything.
    pub fn notice(&self) -> Option<String> {
        let start = "The mount had changes that were not uploaded";
        match (&self.saved_in, self.unsent_changes) {
            (Some(folder), _) => Some(format!(
                "{start}. Renames and deletions were dropped, and the changed files are saved in {folder}"
            )),
            (None, 0) => None,
            (None, _) => Some(format!("{start}. They had no file content, and were dropped")),
        }
    }
}

/// Where files go whose changes can no longer be uploaded.
pub fn unsent_directory(home: &Home) -> PathBuf {
    home.path().join(UNSENT)
}

/// The first [`unsent_directory`] of the covered accounts that is not empty.
pub fn unsent_files(home: &Home) -> Option<PathBuf> {
    let mut directories = home.covered().into_iter().map(|home| unsent_directory(&home));
    directories.find(|directory| fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some()))
}

/// The file that exists while all mounts are paused.
pub fn pause_marker(home: &Home) -> PathBuf {
    home.path().join(PAUSED)
}

pub(crate) fn pause(home: &Home, paused: bool) -> Result<()> {
    let marker = pause_marker(home);
    if paused {
        return write_json(&marker, &true);
    }
    match fs::remove_file(&marker) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| private::sync_directory(home.path())).map_err(at(&marker)),
    }
}

/// Whether a state directory must be saved to [`unsent_directory`] before it is deleted.
pub fn may_hold_unsent(state: &Path) -> bool {
    state.join(WRITABLE).try_exists().unwrap_or(true)
}

/// The directory with the settings, the log and the cache of the mount at `directory`.
pub fn state_directory(home: &Home, directory: &Path) -> PathBuf {
    let name = hex::encode(&ChunkId::of(paths::to_bytes(directory)).0[..NAME_DIGITS / 2]);
    home.path().join(MOUNTS).join(name)
}

/// The file whose removal tells a mount's process to end.
pub fn settings_path(home: &Home, directory: &Path) -> PathBuf {
    state_directory(home, directory).join(SETTINGS)
}

/// The remembered mounts, ordered by directory. Damaged settings are logged and left out.
///
/// # Errors
/// If the list cannot be read.
pub fn list(home: &Home) -> Result<Vec<Mount>> {
    let top = home.path().join(MOUNTS);
    let entries = match fs::read_dir(&top) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(at(&top))?,
    };
    let mut mounts: Vec<Mount> = Vec::new();
    for entry in entries {
        let path = entry.map_err(at(&top))?.path().join(SETTINGS);
        let text = match fs::read(&path) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => continue,
            text => text.map_err(at(&path))?,
        };
        match serde_json::from_slice(&text) {
            Ok(mount) => mounts.push(mount),
            Err(error) => tracing::warn!(path = %path.display(), %error, "ignoring damaged mount settings"),
        }
    }
    mounts.sort_by(|a, b| a.directory.cmp(&b.directory));
    Ok(mounts)
}

/// The mounts of all accounts on this computer.
///
/// # Errors
/// As [`list`].
pub fn list_all(home: &Home) -> Result<Vec<Mount>> {
    Ok(home.all().iter().map(list).collect::<Result<Vec<_>>>()?.concat())
}

/// Keeps synced folders apart from mounts, also from stopped ones: a mount's files appear and vanish without the user's doing.
///
/// # Errors
/// If `directory` is a mount point, is inside one or contains one.
pub fn refuse_syncing(home: &Home, directory: &Path) -> Result<()> {
    for mount in list_all(home)? {
        if let Some(relation) = overlap(directory, &mount.directory) {
            return plain(format!(
                "cannot sync {}: it {relation} the mount {}. Choose another folder, or run \"hf unmount\" first",
                directory.display(),
                mount.directory.display()
            ));
        }
    }
    Ok(())
}

/// How `path` overlaps `other`, as the verb of a message.
pub fn overlap(path: &Path, other: &Path) -> Option<&'static str> {
    match (path.starts_with(other), other.starts_with(path)) {
        (true, true) => Some("is"),
        (true, false) => Some("is inside"),
        (false, true) => Some("contains"),
        (false, false) => None,
    }
}

/// Starts the remembered mounts that are not running, without waiting for them. Failures are logged.
pub(crate) fn restore(home: &Home) {
    let mounts = list(home).inspect_err(|error| tracing::warn!(%error, "cannot list the mounts"));
    for mount in mounts.unwrap_or_default() {
        let home = home.clone();
        spawn_blocking(move || {
            if let Err(error) = mount.command(&home, false).and_then(run) {
                tracing::warn!(directory = %mount.directory.display(), %error, "cannot restore a mount");
            }
        });
    }
}

/// Starts a remembered mount, and waits until it answers.
///
/// # Errors
/// The message of `hf mount`.
pub async fn start(home: &Home, mount: &Mount) -> Result<()> {
    run_async(mount.command(home, false)?).await.map(drop)
}

/// Mounts all spaces at `directory`, which must be absolute, and waits until the mount answers.
///
/// # Errors
/// The message of `hf mount`.
pub async fn add(home: &Home, directory: &Path) -> Result<()> {
    let mut command = hf(home)?;
    command.args(["mount", "--"]).arg(directory);
    run_async(command).await.map(drop)
}

/// Uploads a mount's changes and removes it.
///
/// # Errors
/// If it is in use, or has changes that cannot be uploaded now.
pub async fn remove(home: &Home, mount: &Mount) -> Result<Removal> {
    unmount(home, &[], &mount.directory).await
}

/// Unmounts all mounts but those of the account `keep`, also busy ones, and removes their cached data.
///
/// Call it while their login is still valid: each mount gets a short time to upload its changes. The rest is saved, and
/// `notices` gets the messages that say where.
///
/// # Errors
/// The first failure, after all mounts were tried.
pub async fn remove_all(home: &Home, keep: Option<&Account>, notices: &mut Vec<String>) -> Result<()> {
    let mut removals = Vec::new();
    for mount in list(home)? {
        if keep.is_none_or(|account| !mount.belongs_to(account)) {
            removals.push(unmount(home, &["--force"], &mount.directory).await);
        }
    }
    let entries = fs::read_dir(home.path().join(MOUNTS)).into_iter().flatten().flatten();
    let leftovers: Vec<PathBuf> =
        entries.map(|entry| entry.path()).filter(|state| lock_leftover(state).is_some()).collect();
    for state in leftovers {
        removals.push(unmount(home, &["--leftover"], &state).await);
    }
    notices.extend(removals.iter().flatten().filter_map(Removal::notice));
    removals.into_iter().try_for_each(|removal| removal.map(drop))
}

/// Takes the lock of a state directory that has no valid settings and no process, as after an interrupted `hf unmount`.
pub fn lock_leftover(state: &Path) -> Option<fs::File> {
    // `HF_HOME` can be any directory, so the name and the lock file must show that this one is ours.
    let name = state.file_name()?.to_str()?;
    if name.len() != NAME_DIGITS || !name.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let lock = fs::File::options().write(true).open(state.join(PROCESS_LOCK)).ok()?;
    let is_leftover = lock.try_lock().is_ok()
        && match fs::read(state.join(SETTINGS)) {
            Ok(text) => serde_json::from_slice::<Mount>(&text).is_err(),
            Err(error) => error.kind() == ErrorKind::NotFound,
        };
    is_leftover.then_some(lock)
}

async fn unmount(home: &Home, options: &[&str], path: &Path) -> Result<Removal> {
    let mut command = hf(home)?;
    command.args(["unmount", "--json"]).args(options).arg("--").arg(path);
    let output = run_async(command).await?;
    serde_json::from_slice(&output)
        .or_else(|error| plain(format!("cannot read the output of \"hf unmount\": {error}")))
}

fn hf(home: &Home) -> Result<Command> {
    let mut command = Command::new(home.program()?.executable);
    command.arg("--home").arg(home.path()).current_dir(home.path()).stdin(Stdio::null());
    Ok(command)
}

async fn run_async(command: Command) -> Result<Vec<u8>> {
    spawn_blocking(move || run(command)).await.unwrap_or_else(|error| plain(error.to_string()))
}

/// Returns the standard output.
fn run(mut command: Command) -> Result<Vec<u8>> {
    let output = command.output().map_err(at("cannot run hf"))?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let messages = String::from_utf8_lossy(&output.stderr);
    plain(failure_in(&messages).unwrap_or(messages.trim()))
}

/// The error among the messages of an `hf` process.
pub fn failure_in(messages: &str) -> Option<&str> {
    messages.lines().rev().find_map(|line| line.strip_prefix("hf: "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_that_the_settings_lack_have_their_defaults() {
        let text = r#"{"directory":"/cloud","space":null,"cache_bytes":1,"user":"ada","fingerprint":"f"}"#;
        let mount: Mount = serde_json::from_str(text).unwrap();
        assert_eq!((mount.read_only, mount.allow_other, mount.fsync()), (false, false, "local"));
    }
}
