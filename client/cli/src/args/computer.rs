//! The options for setting up a computer and for its background programs. The doc comments in this file are help text.

use clap::{Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Clone, Args)]
pub struct LoginOptions {
    /// Log in with this user name and a password, without a browser
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,
    /// Read the password from standard input instead of asking for it
    #[arg(long)]
    pub password_stdin: bool,
    /// Log in with a pairing code from standard input (see "hf devices code")
    #[arg(long, conflicts_with = "password_stdin")]
    pub code_stdin: bool,
    /// Name of this device, also used in the names of conflicted copies. Defaults to the host name
    #[arg(long, value_name = "NAME")]
    pub device: Option<String>,
    /// Certificate fingerprint that the server must have, from your administrator or "hf whoami" on another computer. Without this
    /// option, the first login trusts the server that answers and prints its fingerprint
    #[arg(long, value_name = "HEX")]
    pub fingerprint: Option<String>,
    /// Proxy to store for this computer, as `http://[USER:PASSWORD@]HOST:PORT` or the same with `socks5://`. "none" uses no proxy, and
    /// "auto" follows the proxy variables of the environment. Defaults to the stored value, or to "auto"
    #[arg(long, value_name = "URL")]
    pub proxy: Option<String>,
    /// PEM file with the client certificate that a reverse proxy in front of the web app asks for, or "none". Its path is stored
    #[arg(long, value_name = "FILE")]
    pub client_cert: Option<PathBuf>,
    /// PEM file with the certificate's private key. Defaults to the file of --client-cert
    #[arg(long, requires = "client_cert", value_name = "FILE")]
    pub client_key: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct SetupOptions {
    /// URL of the web app, or the server's sync address as HOST:PORT. Without it, the set-up opens in your browser
    #[arg(value_name = "SERVER")]
    pub server: Option<String>,
    /// Space or shared folder to sync; created if you have no space besides your personal one. Defaults to your personal space
    #[arg(long, requires = "server", value_name = "SPACE[/FOLDER]")]
    pub space: Option<String>,
    /// Local folder; created if it does not exist. Defaults to ~/Holdfast/SPACE
    #[arg(long, requires = "server", value_name = "LOCAL_FOLDER")]
    pub folder: Option<String>,
    /// Do not download this folder, given as a path in the space. Can be repeated
    #[arg(long, requires = "server", value_name = "FOLDER")]
    pub without: Vec<String>,
    /// Do not start hf when you log in
    #[arg(long)]
    pub no_autostart: bool,
    /// Do not show the tray icon now
    #[arg(long)]
    pub no_tray: bool,
    #[command(flatten)]
    pub login: LoginOptions,
}

#[derive(Debug, Subcommand)]
pub enum DaemonCommand {
    /// Start the daemon in the background
    Start,
    /// Stop the daemon
    Stop,
}

#[derive(Debug, Subcommand)]
pub enum AutostartCommand {
    /// Start the daemon and the tray icon when you log in
    Enable,
    /// Do not start them when you log in
    Disable,
}

#[derive(Debug, Args)]
pub struct TrayOptions {
    /// Run in the background
    #[arg(long)]
    pub detach: bool,
    /// Close the tray icon and the window, and keep syncing
    #[arg(long, conflicts_with = "detach")]
    pub quit: bool,
    /// Do not open the window
    #[arg(long, conflicts_with = "quit")]
    pub at_login: bool,
}
