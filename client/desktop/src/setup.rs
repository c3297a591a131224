//! The steps of setting up a computer that follow the login.

use crate::tray;
use holdfast_client_api::Api;
use holdfast_client_daemon::{control, folders, home::Home};
use holdfast_client_engine::error::{Result, at};
use holdfast_client_platform::{autostart, paths};
use holdfast_proto::sync::MakeSpace;
use std::path::PathBuf;

/// The settings of a new space, unless the user chooses others.
pub const DEFAULT_VERSIONS: u32 = 30;
pub const DEFAULT_SPACING_SECONDS: u32 = 60;

/// `~/Holdfast/NAME`, with the last name of a space or shared folder.
pub fn default_folder(space: &str) -> PathBuf {
    // Another user has chosen the name of a shared folder.
    let name = space.rsplit('/').next().unwrap_or_default().replace(['\\', ':'], "_");
    let name = name.trim_matches('.');
    paths::home().unwrap_or_default().join("Holdfast").join(if name.is_empty() { "shared" } else { name })
}

/// [`default_folder`], unless that is taken. Another account may have a space of the same name.
///
/// # Errors
/// If the synced folders cannot be listed.
pub fn free_default_folder(home: &Home, space: &str, server: &str) -> Result<PathBuf> {
    let mut folder = default_folder(space);
    for other in home.all().iter().filter(|other| other.path() != home.path()) {
        if folders::find(other, &folder)?.is_some() {
            folder.as_mut_os_string().push(format!(" on {}", server.replace(':', "_")));
        }
    }
    Ok(folder)
}

/// `~/Cloud`. It is outside `~/Holdfast`, where any name may be a space's.
pub fn default_mount_folder() -> PathBuf {
    paths::home().unwrap_or_default().join("Cloud")
}

/// Reads a folder as people type or paste it: in quotation marks, or beginning with `~`.
pub fn typed_folder(text: &str) -> PathBuf {
    let text = text.trim().trim_matches('"');
    let rest =
        text.strip_prefix('~').filter(|rest| rest.is_empty() || rest.starts_with(std::path::is_separator));
    match rest.zip(paths::home()) {
        Some((rest, home)) => home.join(rest.trim_start_matches(std::path::is_separator)),
        None => text.into(),
    }
}

/// A valid name for a user's first space.
pub fn first_space_name(user: &str) -> String {
    let lowercase = user.to_ascii_lowercase();
    let words: Vec<&str> =
        lowercase.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let name: String = words.join("-").chars().take(50).collect();
    format!("{name}-files").trim_start_matches('-').to_owned()
}

/// # Errors
/// If the name is invalid or taken.
pub async fn create_space(api: &Api, name: &str) -> Result<()> {
    let (versions, spacing) = (DEFAULT_VERSIONS, DEFAULT_SPACING_SECONDS);
    let (name, conflicts) = (name.to_owned(), "copy".to_owned());
    api.make_space(MakeSpace { name, versions, spacing, conflicts, ..MakeSpace::default() }).await
}

/// # Errors
/// If the system's start-up settings cannot be written.
pub fn enable_autostart(home: &Home) -> Result<()> {
    autostart::enable(&home.program()?).map_err(at("cannot enable autostart"))
}

/// Starts syncing now: also at every login if `at_login`, and with the tray icon if `with_tray` and there is a desktop.
///
/// # Errors
/// If the daemon does not start.
pub async fn start(home: &Home, at_login: bool, with_tray: bool) -> Result<()> {
    let first = home.first();
    if at_login {
        enable_autostart(&first)?;
    }
    for home in [&first].into_iter().chain(Some(home).filter(|home| home.path() != first.path())) {
        if !control::start(home).await? {
            control::reload(home).await?;
        }
    }
    if with_tray && tray::has_desktop() {
        control::spawn(&first, "tray", &["--at-login"])?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_names_are_valid_and_stay_in_the_holdfast_folder() {
        assert_eq!(first_space_name("Ada.Lovelace@example.org"), "ada-lovelace-example-org-files");
        for (space, name) in
            [("docs", "docs"), ("docs/team", "team"), ("docs/..", "shared"), ("a/C:\\x", "C__x")]
        {
            assert!(default_folder(space).ends_with(PathBuf::from("Holdfast").join(name)), "{space}");
        }
    }
}
