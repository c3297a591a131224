//! `holdfast sign-on`.

use super::Connection;
use crate::args::SignOnCommand;
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::{Value, json};

impl Connection {
    pub(super) async fn sign_on_command(&self, command: SignOnCommand) -> Result<(), SystemError> {
        let SignOnCommand::Check { force } = command;
        let mut result: Value =
            self.client.send(Method::POST, "/v1/sign-on/check", &json!({ "force": force })).await?;
        // The API's list has both suspended and removed users.
        result["lost_access"] = result["removed"].clone();
        self.print(&["checked", "lost_access", "updated", "held_back"], vec![result]);
        Ok(())
    }
}
