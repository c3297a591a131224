//! `holdfast sign-on`.

use super::Connection;
use crate::args::{ScimTokenCommand, SignOnCommand};
use holdfast_server_admin::client::encoded;
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::{Value, json};

impl Connection {
    pub(super) async fn sign_on_command(&self, command: SignOnCommand) -> Result<(), SystemError> {
        match command {
            SignOnCommand::Check { force } => self.check_directory(force).await,
            SignOnCommand::ScimToken(command) => self.scim_token(command).await,
        }
    }

    async fn scim_token(&self, command: ScimTokenCommand) -> Result<(), SystemError> {
        const PATH: &str = "/v1/scim-tokens";
        match command {
            ScimTokenCommand::Create { name } => {
                let created: Value = self.client.send(Method::POST, PATH, &json!({ "name": name })).await?;
                self.print(&["name", "token", "url"], vec![created]);
            }
            ScimTokenCommand::List => self.list(PATH, &["name", "created_ms", "issuer", "valid"]).await?,
            ScimTokenCommand::Revoke { name } => {
                self.client.send::<Value>(Method::DELETE, &format!("{PATH}/{}", encoded(&name)), &()).await?;
                self.print_field("message", "revoked the token");
            }
        }
        Ok(())
    }

    async fn check_directory(&self, force: bool) -> Result<(), SystemError> {
        let mut result: Value =
            self.client.send(Method::POST, "/v1/sign-on/check", &json!({ "force": force })).await?;
        // The API's list has both suspended and removed users.
        result["lost_access"] = result["removed"].clone();
        self.print(&["checked", "lost_access", "updated", "held_back"], vec![result]);
        Ok(())
    }
}
