//! The HTML of the set-up page. It has no scripts.

use super::choices::{Choices, MountChoice, SpaceChoice};
use holdfast_client_api::Account;
use holdfast_client_daemon::{Shown, mounts::Mount};
use maud::{DOCTYPE, Html, html};

const STEPS: [&str; 4] = ["Server", "Sign in", "Folders", "Done"];

fn frame(title: &str, step: Option<usize>, error: Option<String>, content: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " – Holdfast" }
                link rel="stylesheet" href="/style.css";
            }
            body {
                main {
                    p.brand { "Holdfast" }
                    @if let Some(current) = step {
                        ol.steps aria-label="Steps" {
                            @for (index, name) in STEPS.iter().enumerate() {
                                li aria-current=[(index == current).then_some("step")] { (name) }
                            }
                        }
                    }
                    h1 { (title) }
                    @if let Some(error) = error { p.error role="alert" { (error) } }
                    (content)
                }
            }
        }
    }
}

pub fn expired() -> Html {
    let content =
        html! { p { "Start Holdfast again from your applications, or run " code { "hf setup" } "." } };
    frame("This address no longer works", None, None, &content)
}

/// `proxy` is the current setting, without credentials.
pub fn server(session: &str, address: &str, proxy: &str, error: Option<String>) -> Html {
    let content = html! {
        form method="post" action={ "/" (session) "/server" } {
            label for="address" { "Server address" }
            input #address name="address" type="text" inputmode="url" value=(address) required autofocus
                placeholder="https://files.example.org" spellcheck="false" aria-describedby="hint";
            p #hint .muted { "The address at which you open Holdfast in a browser. You sign in there next." }
            details open[error.is_some()] {
                summary { "Connection settings" }
                label for="proxy" { "Proxy" }
                input #proxy name="proxy" type="text" placeholder=(proxy) autocomplete="off" spellcheck="false"
                    aria-describedby="proxyhint";
                p #proxyhint .muted {
                    "A URL such as http://proxy.example.org:3128, or " code { "none" } ", or " code { "auto" }
                    " to follow the environment variables. Leave it empty to keep the current setting."
                }
            }
            button { "Continue" }
        }
    };
    frame("Set up this computer", Some(0), error, &content)
}

pub fn folders(
    session: &str,
    account: &Account,
    choices: &Choices,
    notices: &[String],
    error: Option<String>,
) -> Html {
    let content = html! {
        p.muted {
            "Signed in as " b { (account.user) } " at " (account.web.as_deref().unwrap_or(&account.server)) ". "
            a href={ "/" (session) "/server" } { "Change" }
        }
        @for notice in notices { p.card role="status" { (notice) } }
        form method="post" action={ "/" (session) "/folders" } {
            @for (index, space) in choices.spaces.iter().enumerate() { (space_card(index, space)) }
            p.muted { "Files that are already in a folder are kept and uploaded." }
            @if cfg!(target_os = "linux") { (mount_choice(&choices.mount)) }
            label.check { input type="checkbox" name="autostart" checked[choices.autostart]; "Start Holdfast when I log in" }
            button { "Start syncing" }
        }
        @if !choices.mounts.is_empty() { h2 { "Mounted folders" } }
        @for mount in &choices.mounts {
            form.card method="post" action={ "/" (session) "/unmount" } aria-label=(mount.directory.display()) {
                (mount_summary(mount))
                input type="hidden" name="directory" value=(mount.directory.display());
                p.muted { "Unmounting waits until all changes are uploaded, and removes the downloaded files from this computer." }
                button.secondary { "Unmount" }
            }
        }
    };
    frame("Choose what to sync", Some(2), error, &content)
}

fn mount_choice(mount: &MountChoice) -> Html {
    html! {
        div.card role="group" aria-label="Files on demand" {
            label.check {
                input type="checkbox" name="mount" checked[mount.is_chosen];
                b { "Files on demand" }
            }
            p.muted { "Shows all your spaces and shares in one folder. Files are downloaded when you open them, and your changes are uploaded." }
            p.muted { "To save disk space, untick the spaces above: a ticked space is also downloaded in full." }
            div.settings {
                label for="mount-folder" { "Empty or new folder on this computer" }
                input id="mount-folder" name="mount-folder" type="text" value=(mount.folder) spellcheck="false";
            }
        }
    }
}

fn mount_summary(mount: &Mount) -> Html {
    html! {
        b { "Files on demand: " (mount.contents()) @if mount.read_only { ", read-only" } }
        p.muted { (mount.directory.display()) }
    }
}

fn space_card(index: usize, space: &SpaceChoice) -> Html {
    let field = |name: &str| format!("{name}.{index}");
    html! {
        div.card role="group" aria-label=(space.name) {
            @if let Some(folder) = &space.synced_at {
                b { (space.title) }
                p.muted { "Synced with " (folder) }
            } @else {
                @if space.is_new {
                    label for=(field("new")) { "Name of your first space" }
                    input id=(field("new")) name=(field("new")) type="text" value=(space.name) required spellcheck="false";
                    p.muted { "A space is a top-level folder on the server. Use lowercase letters, digits and hyphens." }
                } @else {
                    input type="hidden" name=(field("name")) value=(space.name);
                    label.check {
                        input type="checkbox" name=(field("sync")) checked[space.is_chosen];
                        b { (space.title) }
                    }
                    p.muted { (space.summary) }
                }
                div.settings {
                    label for=(field("folder")) { "Folder on this computer" }
                    input id=(field("folder")) name=(field("folder")) type="text" value=(space.folder) spellcheck="false";
                    @if let Some(warning) = &space.warning {
                        p.error { (warning) }
                        label.check {
                            input type="checkbox" name=(field("upload")) value=(space.folder) checked[space.is_confirmed()];
                            "Upload these files"
                        }
                    }
                    @if !space.subfolders.is_empty() {
                        details open[space.subfolders.values().any(|is_kept| !is_kept)] {
                            summary { "Choose subfolders" }
                            @for (name, is_kept) in &space.subfolders {
                                input type="hidden" name=(field("subfolder")) value=(name);
                                label.check { input type="checkbox" name=(field("download")) value=(name) checked[*is_kept]; (name) }
                            }
                        }
                    }
                }
            }
        }
    }
}

pub fn done(account: &Account, folders: &[Shown], mounts: &[Mount], autostart: bool) -> Html {
    let content = html! {
        @for folder in folders {
            div.card {
                b { (folder.space) }
                p.muted { (folder.directory) }
                @if folder.state == "paused" { p { "This folder is paused. Resume it from the tray icon." } }
            }
        }
        @for mount in mounts { div.card { (mount_summary(mount)) } }
        p {
            "Files in these folders are synced in the background"
            @if autostart { ", also after you log in again" }
            ". "
            @if !folders.is_empty() { "The tray icon shows the progress of synced folders. " }
            "You can close this page."
        }
        @if let Some(web) = &account.web { p { a href=(web) { "Open the web app" } } }
    };
    frame("This computer is set up", Some(3), None, &content)
}
