//! How durable the running cluster is, and would be.

use super::{Operator, show::say};
use holdfast_server_admin::system::SystemError;

impl Operator {
    pub(super) async fn durability(&self, what_if: &[String]) -> Result<(), SystemError> {
        let report = self.cluster.durability(what_if).await?;
        say(if self.json { format!("{:#}", serde_json::json!(report)) } else { report.text() });
        Ok(())
    }
}
