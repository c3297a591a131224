//! `holdfast mail`: the SMTP server for invitations and notifications.

use clap::{Args, Subcommand, ValueEnum};
use holdfast_server_admin::{
    AdminError,
    client::AdminClient,
    mail::{MailOAuth, MailOrder, MailSecurity, MailTest},
};
use hyper::Method;
use serde_json::Value;
use std::{path::PathBuf, time::Duration};

pub const EXAMPLES: &str = "\
Examples:
  # Send mail through a server that needs STARTTLS and a password
  holdfast mail set --host smtp.example.org --from files@example.org \\
      --web-url https://files.example.org --username files --password-stdin

  # Check the settings and the queue
  holdfast mail test admin@example.org
  holdfast mail show";

const SETTINGS_COLUMNS: [&str; 8] =
    ["host", "port", "security", "username", "has_password", "from", "web_url", "bundle_seconds"];

const QUEUE_COLUMNS: [&str; 4] = ["waiting", "oldest_ms", "last_sent_ms", "last_error"];

#[derive(Debug, Subcommand)]
pub enum MailCommand {
    /// Set the mail server; this replaces all earlier settings
    ///
    /// Without --password-stdin the stored password is kept, if the host, the port and the user name stay the same and
    /// TLS is not weakened.
    #[command(after_help = EXAMPLES)]
    Set(Box<MailArgs>),
    /// Show the settings and the queue
    Show,
    /// Send a test message at once, and print the mail server's error if it fails
    Test {
        /// Recipient
        address: String,
    },
    /// Remove the settings; no more mail is sent
    Disable,
}

#[derive(Debug, Args)]
pub struct MailArgs {
    /// Host name or IP address of the SMTP server
    #[arg(long)]
    host: String,
    /// Port [default: 587 for starttls, 465 for tls, 25 for none]
    #[arg(long)]
    port: Option<u16>,
    /// How the connection is protected
    #[arg(long, value_name = "MODE", default_value = "starttls")]
    security: Security,
    /// User name at the SMTP server
    #[arg(long)]
    username: Option<String>,
    /// Read the password, or with OAuth the client secret, from standard input
    #[arg(long, requires = "username")]
    password_stdin: bool,
    /// Sign in with an OAuth token from this URL, as Microsoft 365 needs; --username is the mailbox
    #[arg(long, value_name = "URL", requires = "oauth_client_id", requires = "username")]
    oauth_token_url: Option<String>,
    /// OAuth client ID
    #[arg(long, value_name = "ID", requires = "oauth_token_url")]
    oauth_client_id: Option<String>,
    /// OAuth scope [default: that of Microsoft 365]
    #[arg(long, value_name = "SCOPE", requires = "oauth_token_url")]
    oauth_scope: Option<String>,
    /// PEM file with the certificate authority of the SMTP server, if it is a private one
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Sender address
    #[arg(long, value_name = "ADDRESS")]
    from: String,
    /// Address of the web app, with which all links in mail begin
    #[arg(long, value_name = "URL")]
    web_url: String,
    /// How long notifications are collected for one message, such as 5m
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    bundle: Option<Duration>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Security {
    /// Require an upgrade to TLS after connecting
    Starttls,
    /// Use TLS from the start
    Tls,
    /// No encryption, for a relay on a trusted network
    None,
}

fn read_password() -> Result<String, AdminError> {
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).map_err(|error| {
        AdminError::invalid(format!("cannot read the password from standard input: {error}"))
    })?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

impl MailArgs {
    fn into_order(self) -> Result<MailOrder, AdminError> {
        let read = |path: PathBuf| {
            std::fs::read_to_string(&path)
                .map_err(|error| AdminError::invalid(format!("cannot read {}: {error}", path.display())))
        };
        Ok(MailOrder {
            host: self.host,
            port: self.port,
            security: match self.security {
                Security::Starttls => MailSecurity::StartTls,
                Security::Tls => MailSecurity::Tls,
                Security::None => MailSecurity::None,
            },
            username: self.username,
            oauth: self.oauth_token_url.zip(self.oauth_client_id).map(|(token_url, client_id)| MailOAuth {
                token_url,
                client_id,
                scope: self.oauth_scope,
            }),
            ca_pem: self.ca_file.map(read).transpose()?,
            password: self.password_stdin.then(read_password).transpose()?,
            from: self.from,
            web_url: self.web_url,
            bundle_seconds: self.bundle.map(|time| time.as_secs()),
        })
    }
}

/// Runs a command, and passes each table or JSON document to `show` with its columns.
///
/// # Errors
/// If the input cannot be read, or the server cannot be reached or refuses.
pub async fn run(
    client: &AdminClient,
    json: bool,
    command: MailCommand,
    show: impl Fn(&[&str], Value),
) -> Result<(), AdminError> {
    let answer: Value = match command {
        MailCommand::Set(args) => client.send(Method::PUT, "/v1/mail", &args.into_order()?).await?,
        MailCommand::Show => client.get("/v1/mail").await?,
        MailCommand::Test { address } => {
            client.send(Method::POST, "/v1/mail/test", &MailTest { to: address }).await?
        }
        MailCommand::Disable => client.send(Method::DELETE, "/v1/mail", &()).await?,
    };
    if json || answer.is_null() {
        show(&[], answer);
        return Ok(());
    }
    if answer["settings"].is_null() {
        eprintln!("note: no mail server is set: run \"holdfast mail set\"");
    } else {
        show(&SETTINGS_COLUMNS, answer["settings"].clone());
    }
    show(&QUEUE_COLUMNS, answer["queue"].clone());
    Ok(())
}
