//! Chooses the account that a command is for, on a computer with several.

use crate::{
    args::{Command, ConflictsCommand, LinkCommand, MountCommand, SyncCommand},
    place::is_local,
};
use holdfast_client_daemon::{accounts, home::Home};
use holdfast_client_engine::error::{Result, plain};
use std::path::Path;

/// The state directory for a command: that of the `named` account, or of the one that has the command's local path. Otherwise
/// commands about this computer cover all accounts, and the others use the first.
pub fn home_for(home: &Home, named: Option<&str>, command: &Command) -> Result<Home> {
    if matches!(
        command,
        Command::Daemon { command: Some(_) }
            | Command::Autostart { .. }
            | Command::Tray(_)
            | Command::Window { .. }
    ) {
        return Ok(home.first());
    } else if let Some(name) = named {
        return accounts::named(home, name);
    } else if let Some(owner) = local_path(command).and_then(|path| accounts::of_path(home, path)) {
        return Ok(owner);
    }
    let covers_all = matches!(
        command,
        Command::Setup(_)
            | Command::Login { .. }
            | Command::Status { .. }
            | Command::Log { .. }
            | Command::Daemon { .. }
            | Command::Conflicts { .. }
            | Command::State { .. }
            | Command::Action { .. }
            | Command::Service
            | Command::Report { .. }
            | Command::Mounts(
                MountCommand::Mount { directory: None, .. }
                    | MountCommand::Pin { .. }
                    | MountCommand::Unpin { .. }
            )
            | Command::Sync(
                SyncCommand::Status { .. }
                    | SyncCommand::Wait { .. }
                    | SyncCommand::Limit { .. }
                    | SyncCommand::Pause { .. }
                    | SyncCommand::Resume { .. }
                    | SyncCommand::Confirm { .. }
            )
    );
    // After a logout, a command must not silently go to another server.
    match accounts::logged_in(home).first() {
        Some((_, other)) if !covers_all && home.account().is_err() => plain(format!(
            "the first account is logged out: choose another, as in \"hf --account {} COMMAND\"",
            accounts::name(other)
        )),
        Some(_) | None => Ok(home.clone()),
    }
}

fn local_path(command: &Command) -> Option<&Path> {
    if let Command::Sync(
        SyncCommand::Remove { directory }
        | SyncCommand::Move { from: directory, .. }
        | SyncCommand::Ignored { directory, .. }
        | SyncCommand::Unselect { folder: directory }
        | SyncCommand::Select { folder: directory }
        | SyncCommand::Pause { directory: Some(directory) }
        | SyncCommand::Resume { directory: Some(directory) }
        | SyncCommand::Confirm { directory: Some(directory), .. },
    )
    | Command::Mounts(
        MountCommand::Mount { directory: Some(directory), .. } | MountCommand::Unmount { directory, .. },
    )
    | Command::Conflicts { command: Some(ConflictsCommand::Resolve { file: directory, .. }), .. } = command
    {
        return Some(directory);
    }
    let (Command::Ls { place: Some(place), .. }
    | Command::Cat { place, .. }
    | Command::Mkdir { place }
    | Command::Mv { from: place, .. }
    | Command::Rm { place, .. }
    | Command::Versions { place, .. }
    | Command::Restore { place, .. }
    | Command::Share { place, .. }
    | Command::Unshare { place, .. }
    | Command::Decline { place }
    | Command::Shares { space: Some(place), .. }
    | Command::Trash(crate::args::TrashOptions { space: place, .. })
    | Command::Link(LinkCommand::Create { place, .. })) = command
    else {
        return None;
    };
    // Any other text names a space.
    (is_local(place) || Path::new(place).symlink_metadata().is_ok()).then(|| Path::new(place))
}
