//! `hf`: files in Holdfast, for the people who keep them there.

mod account;
mod args;
mod asking;
mod background;
mod choice;
mod conflicts;
mod desktop;
mod download;
mod files;
mod history;
mod links;
mod listing;
mod mount;
mod place;
mod progress;
mod rewind;
mod saying;
mod search;
mod setup;
mod spaces;
mod status;
mod syncing;
mod times;
mod tools;
mod trash;
mod trees;

use args::{AnyCommand, Args, Command};
use holdfast_client_api::Api;
use holdfast_client_daemon::{accounts::Existing, database::Database, home::Home};
use holdfast_client_engine::error::{Result, at};
use place::Remote;
use std::{io::IsTerminal, path::PathBuf, process::ExitCode};

/// A scan runs on any thread, and glibc keeps for each of them the memory of the largest directory that it has listed.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Each synced folder has a thread of its own.
const THREADS_MAX: usize = 16_384;

fn main() -> ExitCode {
    start_logging();
    let args = Args::from_command_line();
    let home =
        args.home.or_else(|| std::env::var_os("HF_HOME").filter(|home| !home.is_empty()).map(PathBuf::from));
    let runtime =
        tokio::runtime::Builder::new_multi_thread().max_blocking_threads(THREADS_MAX).enable_all().build();
    let done = match (args.command, runtime) {
        (AnyCommand::Tool(command), _) => tools::run(command).map(|()| ExitCode::SUCCESS),
        (AnyCommand::Client(command), Ok(runtime)) => {
            // Boxed, because the main thread's stack is small on Windows.
            let home =
                Home::open(home).and_then(|home| choice::home_for(&home, args.account.as_deref(), &command));
            let done = home.and_then(|home| runtime.block_on(Box::pin(run(&home, command))));
            // Tasks that still run end with the process. In a runtime that is shut down their clocks panic.
            std::mem::forget(runtime);
            done
        }
        (_, Err(error)) => Err(at("cannot start threads")(error)),
    };
    done.unwrap_or_else(|error| {
        eprintln!("hf: {error}");
        ExitCode::FAILURE
    })
}

fn start_logging() {
    let is_terminal = std::io::stderr().is_terminal();
    let filter = std::env::var("HF_LOG").ok().filter(|text| !text.is_empty());
    // The first two write down whole frames, with the device's secret; the third complains of each directory that is deleted.
    let quiet = "tungstenite=info,tokio_tungstenite=info,notify::inotify=error";
    // The verifier logs each refused certificate, which the command's own error explains.
    let default = "warn,rustls_platform_verifier=off";
    // A daemon in a terminal lists the files that it syncs.
    let activity = if is_terminal { "info" } else { "off" };
    let filter = format!("activity={activity},{},{quiet}", filter.as_deref().unwrap_or(default));
    let filter = tracing_subscriber::EnvFilter::new(filter);
    let has_colors = is_terminal && !cfg!(windows);
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(has_colors)
        .with_writer(std::io::stderr)
        .init();
}

/// The server, for the account that is logged in.
fn connect(home: &Home, refuses_ambiguity: bool) -> Result<Remote<'_>> {
    let api = Api::new(home.account()?);
    api.limits().set(&Database::open(home)?.limits()?);
    Ok(Remote { home, api, refuses_ambiguity })
}

async fn run(home: &Home, command: Command) -> Result<ExitCode> {
    let only_reads = matches!(
        command,
        Command::Ls { .. }
            | Command::Search(_)
            | Command::Cat { .. }
            | Command::Versions { name: None, .. }
            | Command::Trash(args::TrashOptions { empty: false, purge: None, restore: None, .. })
            | Command::Shares { .. }
            | Command::Link(args::LinkCommand::List { .. })
    );
    let remote = || connect(home, !only_reads);
    match command {
        Command::Status { json } => return status::overview(home, json).await,
        Command::Setup(options) => setup::run(home, *options).await,
        Command::Login { server, login } => {
            account::login(home, &server, login, Existing::Replace).await.map(drop)
        }
        Command::Logout { offline } => account::logout(home, offline).await,
        Command::Whoami { json } => account::whoami(home, json).await,
        Command::Passwd => account::change_password(&remote()?.api).await,
        Command::Devices { command, json } => account::devices(&remote()?.api, command, json).await,
        Command::Log { count, json } => status::log(home, count, json),
        Command::Spaces { command, json } => spaces::run(&remote()?.api, command, json).await,
        Command::Sync(command) => syncing::run(home, command).await,
        Command::Mounts(command) => mount::run(home, command).await,
        Command::Daemon { command } => background::daemon(home, command).await,
        Command::Autostart { command } => background::autostart(home, command),
        Command::Tray(options) => background::tray(home, options).await,
        Command::Window { page } => desktop::window(home, page).await,
        Command::State { paths, json } => desktop::state(home, &paths, json).await,
        Command::Action { action, paths } => desktop::action(home, action, &paths).await,
        Command::Service => holdfast_client_desktop::service::feed::run(home).await,
        Command::Report { file } => desktop::report(home, file.as_deref()).await,
        Command::Ls { place, json } => files::list(&remote()?, place.as_deref(), json).await,
        Command::Search(options) => search::run(&remote()?, options).await,
        Command::Cat { place, version } => {
            let remote = remote()?;
            download::cat(&remote.api, &remote.file(&place).await?, version).await
        }
        Command::Cp { from, to, recursive } => files::copy(&remote()?.api, &from, &to, recursive).await,
        Command::Mkdir { place } => files::make_directory(&remote()?, &place).await,
        Command::Mv { from, to } => {
            let remote = remote()?;
            files::rename(&remote.api, &remote.on_server(&from).await?, &remote.on_server(&to).await?).await
        }
        Command::Rm { place, recursive } => {
            let remote = remote()?;
            files::remove(&remote.api, &remote.on_server(&place).await?, recursive).await
        }
        Command::Versions { place, version: Some(version), name: Some(name), .. } => {
            history::label(&remote()?, &place, version, &name).await
        }
        Command::Versions { place, all, json, .. } => history::versions(&remote()?, &place, all, json).await,
        Command::Restore { place, at: Some(time), by: user, device, dry_run: preview, .. } => {
            let options = holdfast_proto::sync::RestoreTo { user, device, preview, ..Default::default() };
            rewind::run(&remote()?, &place, &time, options).await
        }
        Command::Restore { place, version, .. } => history::restore(&remote()?, &place, version).await,
        Command::Trash(options) => trash::run(&remote()?, options).await,
        Command::Share { place, user, role } => spaces::share(&remote()?, &place, &user, &role).await,
        Command::Unshare { place, user } => spaces::share(&remote()?, &place, &user, "").await,
        Command::Decline { place } => spaces::decline(&remote()?, &place).await,
        Command::Shares { space, json } => spaces::shares(&remote()?, space.as_deref(), json).await,
        Command::Link(command) => links::run(&remote()?, command).await,
        Command::Conflicts { command, json } => conflicts::run(home, command, json).await,
    }
    .map(|()| ExitCode::SUCCESS)
}
