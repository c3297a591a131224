//! `hf`: files in Holdfast, for the people who keep them there.

mod api;
mod args;
mod asking;
mod browser;
mod conflicts;
mod daemon;
mod database;
mod download;
mod files;
mod home;
mod hub;
mod limits;
mod links;
mod progress;
mod receipts;
mod saying;
mod syncing;
mod tools;
mod trees;
mod watching;

use api::Api;
use args::{AnyCommand, Args, Command, DevicesCommand, SpacesCommand};
use clap::Parser;
use files::Place;
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_proto::sync::{MakeSpace, failure::Code};
use home::Home;
use saying::say;
use std::{io::IsTerminal, process::ExitCode};

/// A scan runs on any thread, and glibc keeps for each of them the memory of the largest directory that it has listed.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    let filter = std::env::var("HF_LOG").ok().filter(|text| !text.is_empty());
    // The first two write down whole frames, with the device's secret; the last complains of each directory that is deleted.
    let quiet = "tungstenite=info,tokio_tungstenite=info,notify::inotify=error";
    let filter = format!("{},{quiet}", filter.as_deref().unwrap_or("warn"));
    let filter = tracing_subscriber::EnvFilter::new(filter);
    let colours = std::io::stderr().is_terminal();
    tracing_subscriber::fmt().with_env_filter(filter).with_ansi(colours).with_writer(std::io::stderr).init();
    let args = Args::parse();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let done = match (args.command, runtime) {
        (AnyCommand::Tool(command), _) => tools::run(command),
        (AnyCommand::Client(command), Ok(runtime)) => {
            let done = runtime.block_on(run(command));
            // Tasks that still run end with the process. In a runtime that is shut down their clocks panic.
            std::mem::forget(runtime);
            done
        }
        (_, Err(error)) => Err(at("threads")(error)),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("hf: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(command: Command) -> Result<()> {
    let home = Home::find()?;
    let api = || {
        let api = Api::new(home.account()?);
        api.limits().set(&database::Database::open(&home)?.limits()?);
        Ok::<_, holdfast_client_engine::error::Error>(api)
    };
    match command {
        Command::Login { server, user, password_stdin, code_stdin, device, fingerprint } => {
            if browser::is_web_address(&server) {
                if password_stdin || code_stdin {
                    return plain(
                        "a password or a code goes to the sync address, HOST:PORT, which the Account page shows",
                    );
                }
                let grant = browser::sign_in(&server, &device.clone().unwrap_or_else(host_name)).await?;
                let (secret, fingerprint) =
                    (api::Secret::Code(grant.code), fingerprint.or(Some(grant.fingerprint)));
                return login(&home, &grant.server, &grant.user, secret, device, fingerprint).await;
            }
            let Some(user) = user else {
                return plain("add --user NAME, or give the URL of the web app to sign in with a browser");
            };
            let secret = secret(&user, password_stdin, code_stdin)?;
            login(&home, &server, &user, secret, device, fingerprint).await
        }
        Command::Spaces { command: None } => {
            let spaces = api()?.spaces().await?;
            for space in spaces.spaces {
                // What others share is counted as theirs.
                let shared = space.role != "owner";
                let count = |number: u64| if shared { "-".to_owned() } else { number.to_string() };
                let (files, bytes) = (count(space.files), count(space.bytes));
                say!(
                    "{:<40} {:<8} {files:>10} versions {bytes:>16} bytes",
                    saying::name_of(space.name.as_bytes()),
                    space.role
                );
            }
            let quota = spaces.quota.map(|quota| format!(" of {quota}")).unwrap_or_default();
            say!("{}{quota} bytes are used", spaces.used);
            Ok(())
        }
        Command::Spaces { command: Some(SpacesCommand::Create(make)) } => {
            let args::CreateSpace { name, versions, days, spacing, encrypted, conflicts } = make;
            api()?.make_space(MakeSpace { name, versions, days, spacing, encrypted, conflicts }).await
        }
        Command::Spaces { command: Some(SpacesCommand::Delete { name, with_files }) } => {
            trees::remove_space(&api()?, files::whole(&name), with_files).await
        }
        Command::Sync(command) => syncing::run(&home, command).await,
        Command::Daemon => daemon::run(&home).await,
        Command::Ls { place } => files::list(&api()?, &place).await,
        Command::Cat { place } => download::cat(&api()?, &place).await,
        Command::Cp { from, to, recursive } => files::copy(&api()?, &from, &to, recursive).await,
        Command::Mv { from, to } => files::rename(&api()?, &from, &to).await,
        Command::Rm { place, recursive } => files::remove(&api()?, &place, recursive).await,
        Command::Versions { place, version: Some(version), name: Some(name), .. } => {
            let (api, place) = (api()?, place);
            let Place { space, path } = Place::of(&api, &place).await?;
            api.name_version(&space, path.as_bytes(), version, &name).await
        }
        Command::Versions { place, all, .. } => files::versions(&api()?, &place, all).await,
        Command::Restore { place, at: Some(moment), .. } => files::restore_to(&api()?, &place, &moment).await,
        Command::Restore { place, version, .. } => {
            let api = api()?;
            let Place { space, path } = Place::of(&api, &place).await?;
            match api.restore(&space, path.as_bytes(), version).await {
                Err(error) if error.code() == Some(Code::NotFound) => plain(match version {
                    Some(version) => format!("{space}/{path} has no version {version}: see \"hf versions\""),
                    None => {
                        format!("there is no file {space}/{path}: a directory comes back with \"--at TIME\"")
                    }
                }),
                done => done,
            }
        }
        Command::Trash { space, empty: true } => files::empty_trash(&api()?, files::whole(&space)).await,
        Command::Trash { space, empty: false } => files::trash(&api()?, files::whole(&space)).await,
        Command::Share { place, user, role } => {
            let api = api()?;
            let Place { space, path } = Place::of_any(&api, &place).await?;
            api.share(&space, &path, &user, &role).await
        }
        Command::Unshare { place, user } => {
            let api = api()?;
            let Place { space, path } = Place::of_any(&api, &place).await?;
            api.share(&space, &path, &user, "").await
        }
        Command::Shares { space } => {
            let space = files::whole(&space);
            for share in api()?.shares(space).await? {
                let path = saying::name_of(&share.path);
                say!("{:<8} {:<20} {space}/{path}", share.role, share.user);
            }
            Ok(())
        }
        Command::Link(command) => links::run(&api()?, command).await,
        Command::Conflicts { command } => conflicts::run(&home, command).await,
        Command::Devices { command: None } => {
            for device in api()?.devices().await? {
                let this = if device.this { " (this one)" } else { "" };
                say!("{} {} {}{this}", device.id, files::moment(device.paired_ms), device.name);
            }
            Ok(())
        }
        Command::Devices { command: Some(DevicesCommand::Code) } => {
            let made = api()?.make_code().await?;
            say!("{}", made.code);
            eprintln!("It is good once, for {} minutes.", made.seconds / 60);
            Ok(())
        }
        Command::Devices { command: Some(DevicesCommand::Revoke { device }) } => {
            let api = api()?;
            let known = api.devices().await?;
            let named: Vec<_> =
                known.into_iter().filter(|known| known.id == device || known.name == device).collect();
            match named.as_slice() {
                [one] => api.revoke(&one.id).await,
                [] => plain(format!("there is no device {device}: see \"hf devices\"")),
                _ => plain(format!(
                    "there are several called {device}: say which by its id, as in \"hf devices\""
                )),
            }
        }
    }
}

/// Reads how somebody is known.
fn secret(user: &str, password_stdin: bool, code_stdin: bool) -> Result<api::Secret> {
    match (password_stdin, code_stdin) {
        (_, true) => asking::line().map(api::Secret::Code),
        (true, false) => asking::line().map(api::Secret::Password),
        (false, false) => asking::secret(&format!("Password of {user}: ")).map(api::Secret::Password),
    }
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

async fn login(
    home: &Home,
    server: &str,
    user: &str,
    secret: api::Secret,
    device: Option<String>,
    fingerprint: Option<String>,
) -> Result<()> {
    // Who was this server is it still, or gets no password.
    let before = home.account().ok().filter(|old| old.server == server);
    let known = match fingerprint {
        Some(given) => Some(given.parse()?),
        None => before.as_ref().map(|old| old.fingerprint()).transpose()?,
    };
    let name = device.unwrap_or_else(host_name);
    let account = match api::pair(server, user, secret, &name, known).await {
        Err(error) if error.is_broken_link() => {
            return plain(format!(
                "{error}. Devices sync at a port of their own, which the server says when it starts"
            ));
        }
        paired => paired?,
    };
    let database = database::Database::open(home)?;
    // Spaces are called alike on many servers: what is here goes to none of another before somebody says so.
    let known = home.account().ok().and_then(|old| old.fingerprint().ok());
    let is_other = known != account.fingerprint().ok();
    if is_other && !database.roots()?.is_empty() {
        database.pause(true)?;
        say!(
            "This is another server: syncing is paused. \"hf sync resume\" joins what is here with its spaces of the same names"
        );
    }
    home.keep(&account)?;
    // A daemon that runs goes on as this device.
    let _none_runs = daemon::order(home, &daemon::Order::Reload).await;
    say!("This device is now one of {user}'s, as {name}");
    say!("The server's fingerprint is {}", account.fingerprint()?);
    // It may be another machine's, from which this one was copied.
    if let Some(old) = before.filter(|old| old.user == user && !is_other) {
        say!(
            "The key that it had before, as {}, is good until \"hf devices revoke {}\"",
            old.name,
            old.device
        );
    }
    Ok(())
}
