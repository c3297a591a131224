//! The remembered mounts. Each is served by an `hf mount` process of its own, so this module only keeps their settings and
//! runs `hf` to start or remove them.

use crate::home::Home;
use holdfast_client_api::Account;
use holdfast_client_engine::error::{Error, Result, at, plain};
use holdfast_client_platform::{fs as private, paths};
use holdfast_core::ids::ChunkId;
use serde::{Deserialize, Serialize};
use std::{
    fs,
    io::{ErrorKind, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};
use tokio::task::spawn_blocking;

const MOUNTS: &str = "mounts";
const SETTINGS: &str = "mount.json";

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
    /// The user and the server whose files the cache holds.
    pub user: String,
    pub fingerprint: String,
}

impl Mount {
    pub fn belongs_to(&self, account: &Account) -> bool {
        self.user == account.user
            && account.fingerprint().is_ok_and(|known| known.to_string() == self.fingerprint)
    }

    /// The `hf mount` command with these settings.
    ///
    /// # Errors
    /// If the path of this program is unknown.
    pub fn command(&self, home: &Home, foreground: bool) -> Result<Command> {
        let mut command = hf(home)?;
        command.args(["mount", "--cache-size", &self.cache_bytes.to_string()]);
        command.args(foreground.then_some("--foreground")).arg("--").arg(&self.directory).args(&self.space);
        Ok(command)
    }

    /// Stores the settings in the state directory, which must exist.
    ///
    /// # Errors
    /// If they cannot be written.
    pub fn save(&self, home: &Home) -> Result<()> {
        let state = state_directory(home, &self.directory);
        let (path, part) = (state.join(SETTINGS), state.join("mount.json.part"));
        let text = serde_json::to_vec_pretty(self).map_err(|error| Error::Plain(error.to_string()))?;
        let mut file = private::create_private_file(&part).map_err(at(&part))?;
        file.write_all(&text).and_then(|()| file.sync_all()).map_err(at(&part))?;
        drop(file);
        fs::rename(&part, &path).map_err(at(&path))?;
        state.ancestors().take(3).try_for_each(private::sync_directory).map_err(at(&state))
    }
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

/// Keeps synced folders apart from mounts, also from stopped ones: a mount's files appear and vanish without the user's doing.
///
/// # Errors
/// If `directory` is a mount point, is inside one or contains one.
pub fn refuse_syncing(home: &Home, directory: &Path) -> Result<()> {
    for mount in list(home)? {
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

/// Unmounts all mounts but those of the account `keep`, also busy ones, and removes their cached data.
///
/// # Errors
/// The first failure, after all mounts were tried.
pub async fn remove_all(home: &Home, keep: Option<&Account>) -> Result<()> {
    let mut result = Ok(());
    for mount in list(home)? {
        if keep.is_some_and(|account| mount.belongs_to(account)) {
            continue;
        }
        let mut command = hf(home)?;
        command.args(["unmount", "--force"]).arg(&mount.directory);
        let removed = spawn_blocking(move || run(command)).await;
        result = result.and(removed.unwrap_or_else(|error| plain(error.to_string())));
    }
    for entry in fs::read_dir(home.path().join(MOUNTS)).into_iter().flatten().flatten() {
        result = result.and(remove_leftover(&entry.path()));
    }
    result
}

/// Removes a state directory that has no valid settings and no process, as after an interrupted `hf unmount`.
///
/// # Errors
/// If it cannot be removed.
pub fn remove_leftover(state: &Path) -> Result<()> {
    // `HF_HOME` can be any directory, so the name and the lock file must show that this one is ours.
    let name = state.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if name.len() != NAME_DIGITS || !name.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(());
    }
    let Ok(lock) = fs::File::options().write(true).open(state.join(PROCESS_LOCK)) else { return Ok(()) };
    let is_leftover = lock.try_lock().is_ok()
        && match fs::read(state.join(SETTINGS)) {
            Ok(text) => serde_json::from_slice::<Mount>(&text).is_err(),
            Err(error) => error.kind() == ErrorKind::NotFound,
        };
    if is_leftover { fs::remove_dir_all(state).map_err(at(state)) } else { Ok(()) }
}

fn hf(home: &Home) -> Result<Command> {
    let mut command = Command::new(home.program()?.executable);
    command.arg("--home").arg(home.path()).current_dir(home.path()).stdin(Stdio::null());
    Ok(command)
}

fn run(mut command: Command) -> Result<()> {
    let output = command.output().map_err(at("cannot run hf"))?;
    if output.status.success() {
        return Ok(());
    }
    plain(String::from_utf8_lossy(&output.stderr).trim().trim_start_matches("hf: "))
}
