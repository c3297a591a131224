//! `hf setup`: from nothing to a folder that is synced at every login.

use crate::{
    account,
    args::SetupOptions,
    asking,
    place::whole,
    saying::{confirm, say},
};
use holdfast_client_api::Api;
use holdfast_client_daemon::{
    accounts,
    database::Database,
    folders::{self, NewFolder, without_pin},
    home::Home,
};
use holdfast_client_desktop::{
    login, setup,
    space_choice::{self, Audience, Exposure},
    window,
};
use holdfast_client_engine::error::{Result, plain};
use holdfast_client_platform::process;
use holdfast_proto::sync::Space;
use std::io::IsTerminal;

pub async fn run(home: &Home, options: SetupOptions) -> Result<()> {
    let (autostart, tray) = (!options.no_autostart, !options.no_tray);
    let Some(server) = &options.server else {
        if let Ok(known) = home.account() {
            home.keep(&account::with_network(home, known, &options.login)?)?;
        }
        let network = account::given_network(&options.login)?;
        let device = options.login.device.unwrap_or_else(process::host_name);
        let show = |url: &str| say!("Continue in a browser on this computer:\n  {url}");
        let (page, version) = (window::Page::Add, crate::args::VERSION.clone());
        window::run(
            home,
            window::Options { device, autostart, tray, network, page, version, is_setup: true },
            show,
        )
        .await?;
        confirm!("This computer is set up. Check the progress with \"hf status\"");
        return Ok(());
    };
    let home = &match working_login(home, server, &options).await? {
        Some(home) => home,
        None => account::login(home, server, options.login.clone(), accounts::Existing::KeepIfUsed).await?,
    };
    let has_folders = !Database::open(home)?.roots()?.is_empty();
    if !has_folders || options.space.is_some() || options.folder.is_some() {
        add_folder(home, &options).await?;
    }
    setup::start(home, autostart, tray).await?;
    for root in Database::open(home)?.roots()? {
        let paused = if root.paused { " (paused: run \"hf sync resume\")" } else { "" };
        confirm!("Syncing {} with {}{paused}", root.directory.display(), without_pin(&root.synced.space));
    }
    if home.all().len() > 1 {
        let name = accounts::name(&home.account()?);
        confirm!("This computer has several accounts. Choose this one with \"hf --account {name} COMMAND\"");
    }
    let again = if autostart { ", and starts again when you log in" } else { "" };
    confirm!("hf runs in the background{again}. Check the progress with \"hf status\"");
    Ok(())
}

/// The account with a working login for this server and user, so that repeating the set-up adds no device.
async fn working_login(home: &Home, server: &str, options: &SetupOptions) -> Result<Option<Home>> {
    for (home, account) in accounts::logged_in(home) {
        if login::is_server_of(&account, server)
            && options.login.user.as_ref().is_none_or(|user| *user == account.user)
        {
            let changed = account::with_network(&home, account, &options.login)?;
            // Settings that do not work must not replace those that do.
            if Api::new(changed.clone()).spaces().await.is_err() {
                return Ok(None);
            }
            return home.keep(&changed).map(|()| Some(home));
        }
    }
    Ok(None)
}

async fn add_folder(home: &Home, options: &SetupOptions) -> Result<()> {
    let account = home.account()?;
    let api = Api::new(account.clone());
    let spaces = api.spaces().await?.spaces;
    let space = match &options.space {
        Some(space) => space_choice::name_of_answer(&spaces, whole(space)).to_owned(),
        None => choose_space(&spaces, &account.user)?,
    };
    let roots = Database::open(home)?.roots()?;
    let wanted =
        options.folder.as_deref().map(|folder| folders::resolve(&setup::typed_folder(folder))).transpose()?;
    let mut of_space = roots.iter().filter(|root| without_pin(&root.synced.space) == space);
    if of_space.any(|root| wanted.as_ref().is_none_or(|wanted| *wanted == root.real_directory())) {
        return Ok(());
    }
    let directory = match wanted {
        Some(directory) => directory,
        None => setup::typed_folder(&asking::with_default(
            "Folder on this computer",
            &setup::free_default_folder(home, &space, &account.server)?.to_string_lossy(),
        )?),
    };
    let new = NewFolder { space, directory, conflicts: None, without: options.without.clone() };
    if space_choice::should_create(&spaces, &new.space) {
        setup::create_space(&api, &new.space).await?;
        confirm!("Created the space {}", new.space);
    } else {
        confirm_upload(&api, &new, options.space.is_some()).await?;
    }
    folders::add(home, &api, &new).await.map(drop)
}

fn choose_space(spaces: &[Space], user: &str) -> Result<String> {
    let Some(suggested) = space_choice::suggested(spaces) else {
        return ask_for_space(spaces, "Name of your first space", &setup::first_space_name(user));
    };
    if std::io::stdin().is_terminal() {
        confirm!("Your spaces:");
        for (number, space) in (1usize..).zip(spaces) {
            confirm!("  {number}. {}: {}", space_choice::title(space), space_choice::describe(space));
        }
        return ask_for_space(spaces, "Space to sync", &suggested.name);
    }
    let Some(space) = space_choice::unattended(spaces) else {
        let names: Vec<&str> = spaces.iter().map(|space| space.name.as_str()).collect();
        return plain(format!(
            "you have several spaces: repeat the command with --space and one of {}",
            names.join(", ")
        ));
    };
    Ok(space.name.clone())
}

/// Asks until the answer can be used. The end of the input gives the default, which always can.
fn ask_for_space(spaces: &[Space], question: &str, default: &str) -> Result<String> {
    loop {
        let answer = asking::with_default(question, default)?;
        let name = space_choice::name_of_answer(spaces, whole(&answer));
        match space_choice::objection(spaces, name).filter(|_| answer != default) {
            Some(why) => {
                confirm!("{why}");
            }
            None => return Ok(name.to_owned()),
        }
    }
}

/// Asks before a folder's existing files go to a place that others can see. Without a terminal, a space that the command
/// line has `named` is the user's choice, and gets only a warning.
pub async fn confirm_upload(api: &Api, new: &NewFolder, named: bool) -> Result<()> {
    let Some(exposure) = Exposure::check(api, &new.space, &new.directory).await? else { return Ok(()) };
    confirm!("{}", exposure.warning);
    if std::io::stdin().is_terminal() {
        if !asking::yes_or_no("Upload them?")? {
            return plain("nothing was uploaded: repeat the command with an empty folder or another space");
        }
    } else if !named && exposure.audience != Audience::Unknown {
        return plain(format!(
            "nothing was uploaded: repeat the command with --space {} to agree, or with an empty folder",
            new.space
        ));
    }
    Ok(())
}
