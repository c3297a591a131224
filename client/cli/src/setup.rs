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
    database::Database,
    folders::{self, NewFolder, without_pin},
    home::Home,
};
use holdfast_client_desktop::{login, page, setup};
use holdfast_client_engine::error::{Result, plain};
use holdfast_client_platform::process;
use std::io::IsTerminal;

pub async fn run(home: &Home, options: SetupOptions) -> Result<()> {
    let (autostart, tray) = (!options.no_autostart, !options.no_tray);
    account::store_proxy(home, &options.login)?;
    let Some(server) = &options.server else {
        let proxy = account::given_proxy(&options.login)?;
        let device = options.login.device.unwrap_or_else(process::host_name);
        let show = |url: &str| say!("Continue in a browser on this computer:\n  {url}");
        page::run(home, page::Options { device, autostart, tray, proxy }, show).await?;
        confirm!("This computer is set up. Check the progress with \"hf status\"");
        return Ok(());
    };
    if !is_logged_in(home, server, options.login.user.as_deref()).await {
        account::login(home, server, options.login.clone()).await?;
    }
    let has_folders = !Database::open(home)?.roots()?.is_empty();
    if !has_folders || options.space.is_some() || options.folder.is_some() {
        add_folder(home, &options).await?;
    }
    setup::start(home, autostart, tray).await?;
    for root in Database::open(home)?.roots()? {
        let paused = if root.paused { " (paused: run \"hf sync resume\")" } else { "" };
        confirm!("Syncing {} with {}{paused}", root.directory.display(), without_pin(&root.synced.space));
    }
    let again = if autostart { ", and starts again when you log in" } else { "" };
    confirm!("hf runs in the background{again}. Check the progress with \"hf status\"");
    Ok(())
}

/// Whether the computer has a working login for this server and user, so that repeating the set-up adds no device.
async fn is_logged_in(home: &Home, server: &str, user: Option<&str>) -> bool {
    let Ok(account) = home.account() else { return false };
    let is_same =
        account.server == server || account.web.is_some() && account.web == login::web_origin(server).ok();
    is_same && user.is_none_or(|user| user == account.user) && Api::new(account).spaces().await.is_ok()
}

async fn add_folder(home: &Home, options: &SetupOptions) -> Result<()> {
    let account = home.account()?;
    let api = Api::new(account.clone());
    let names: Vec<String> = api.spaces().await?.spaces.into_iter().map(|space| space.name).collect();
    let space = match (&options.space, names.as_slice()) {
        (Some(space), _) => whole(space).to_owned(),
        (None, []) => {
            asking::with_default("Name of your first space", &setup::first_space_name(&account.user))?
        }
        (None, [only]) => only.clone(),
        (None, [first, ..]) if std::io::stdin().is_terminal() => {
            confirm!("Your spaces: {}", names.join(", "));
            asking::with_default("Space to sync", first)?
        }
        (None, _) => {
            return plain(format!(
                "you have several spaces: repeat the command with --space and one of {}",
                names.join(", ")
            ));
        }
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
            &setup::default_folder(&space).to_string_lossy(),
        )?),
    };
    // With other spaces at hand, an unknown name is more likely a typing error.
    if names.is_empty() {
        setup::create_space(&api, &space).await?;
        confirm!("Created the space {space}");
    }
    folders::add(
        home,
        &api,
        &NewFolder { space, directory, conflicts: None, without: options.without.clone() },
    )
    .await
    .map(drop)
}
