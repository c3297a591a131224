//! The mounts, described like synced folders, so that one summary covers both.

use holdfast_client_daemon::{Shown, home::Home};

#[cfg(not(target_os = "linux"))]
pub fn states(_home: &Home, _may_be_starting: bool) -> Vec<Shown> {
    Vec::new()
}

/// Blocks. While `may_be_starting`, a mount without a process does not count as stopped.
#[cfg(target_os = "linux")]
pub fn states(home: &Home, may_be_starting: bool) -> Vec<Shown> {
    use holdfast_client_daemon::mounts;
    let mut all = Vec::new();
    for home in home.covered() {
        for mount in mounts::list(&home).unwrap_or_default() {
            let directory = mount.directory.display().to_string();
            let shown = match holdfast_client_mount::status(&mounts::state_directory(&home, &mount.directory))
            {
                Ok(Some(status)) => of_running(status),
                Ok(None) | Err(_) if may_be_starting => {
                    Shown { state: "syncing".to_owned(), ..Shown::default() }
                }
                Ok(None) | Err(_) => {
                    let reason = Some(
                        "it is not mounted, and may have files that are not uploaded: see \"hf status\""
                            .to_owned(),
                    );
                    Shown { state: "stopped".to_owned(), reason, ..Shown::default() }
                }
            };
            all.push(Shown { space: directory.clone(), directory, ..shown });
        }
    }
    all
}

#[cfg(target_os = "linux")]
fn of_running(status: holdfast_client_mount::Status) -> Shown {
    let files_left = status.pending_changes + status.pending_pins;
    let state = if status.paused {
        "paused"
    } else if !status.online {
        // Offline with a problem means that the server answers but rejects the device.
        if status.problem.is_some() { "stopped" } else { "offline" }
    } else if files_left > status.refused_changes {
        "syncing"
    } else if status.refused_changes > 0 || status.problem.is_some() {
        "problems"
    } else {
        "synced"
    };
    let refused = status.pending.into_iter().filter_map(|change| Some((change.path, change.error?)));
    Shown {
        state: state.to_owned(),
        problems: refused
            .chain(status.problem.clone().map(|problem| ("Files on demand".to_owned(), problem)))
            .collect(),
        reason: status.problem,
        files_left,
        bytes_left: status.pending_bytes,
        ..Shown::default()
    }
}
