//! `holdfast user invite`, `edit` and `discovery`.

use clap::{ArgGroup, Subcommand};
use holdfast_server_admin::{
    AdminError,
    client::{AdminClient, encoded},
    people::InvitationOrder,
    users::UserChange,
};
use hyper::Method;
use serde_json::{Value, json};

#[derive(Debug, Subcommand)]
pub enum PeopleCommand {
    /// Create a link with which a user sets a password, valid for 7 days; it replaces an earlier link
    Invite {
        /// User name
        name: String,
        /// Also send the link to the user's email address; see "holdfast mail"
        #[arg(long)]
        mail: bool,
    },
    /// Change a user's display name or email address
    #[command(group(ArgGroup::new("change").required(true).multiple(true)))]
    Edit {
        /// User name
        name: String,
        /// New display name
        #[arg(long, group = "change")]
        display_name: Option<String>,
        /// New email address; two users cannot have the same one
        #[arg(long, group = "change")]
        email: Option<String>,
        /// Remove the email address
        #[arg(long, group = "change", conflicts_with = "email")]
        no_email: bool,
    },
    /// Show or set whom users can find when they share
    Discovery {
        /// Suggest everyone, only members of the user's own groups, or only an exact name or address
        #[arg(value_parser = ["everyone", "groups", "exact"])]
        mode: Option<String>,
    },
}

/// Runs a command, and returns the columns to show and the answer.
///
/// # Errors
/// If the server cannot be reached or refuses, or if the mail was not queued.
pub async fn run(
    client: &AdminClient,
    command: PeopleCommand,
) -> Result<(&'static [&'static str], Value), AdminError> {
    match command {
        PeopleCommand::Invite { name, mail } => {
            let path = format!("/v1/users/{}/invite", encoded(&name));
            let link: Value = client.send(Method::POST, &path, &InvitationOrder { send_mail: mail }).await?;
            if mail && link["mail_queued"] != true {
                let cause = link["mail_error"].as_str().unwrap_or("the server's release cannot send mail");
                return Err(AdminError::invalid(format!("the invitation was not sent: {cause}")));
            }
            if link["url"].is_string() {
                return Ok((&["url", "expires_ms", "mail_queued"][..], link));
            }
            eprintln!("note: append the path to the address of the web app");
            Ok((&["path", "expires_ms"][..], link))
        }
        PeopleCommand::Edit { name, display_name, email, no_email } => {
            let email = if no_email { Some(String::new()) } else { email };
            let change = UserChange { display_name, email, ..UserChange::default() };
            let user = client.send(Method::PATCH, &format!("/v1/users/{}", encoded(&name)), &change).await?;
            Ok((&["name", "display_name", "email"][..], user))
        }
        PeopleCommand::Discovery { mode: None } => Ok((&["mode"][..], client.get("/v1/discovery").await?)),
        PeopleCommand::Discovery { mode: Some(mode) } => {
            Ok((&["mode"][..], client.send(Method::PUT, "/v1/discovery", &json!({ "mode": mode })).await?))
        }
    }
}
