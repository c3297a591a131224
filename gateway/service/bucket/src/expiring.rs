//! Small records that all gateways share and that expire.

use crate::{ErrorKind, Gateway, GatewayError, Result};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    ask::ExpiringValue,
    cluster_version::EXPIRING_RECORDS,
    command::{Command, Rejection},
};
use std::time::Duration;

impl Gateway {
    /// The value of a record. It can outlast its lifetime, so the value itself must say when it ends.
    ///
    /// # Errors
    /// If the metadata service does not answer, or the cluster is too old.
    pub async fn get_expiring(&self, key: &str) -> Result<Option<Vec<u8>>> {
        if self.is_before(EXPIRING_RECORDS).await? {
            return Err(GatewayError::new(
                ErrorKind::Busy,
                "the cluster is being upgraded: try again after all hosts are upgraded",
            ));
        }
        Ok(self.meta().ask(ExpiringValue { key: key.to_owned() }).await?)
    }

    /// Replaces or removes a record. Returns false, and changes nothing, if its value is not `expected`.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn swap_expiring(
        &self,
        key: &str,
        expected: Option<Vec<u8>>,
        value: Option<Vec<u8>>,
        lifetime: Duration,
    ) -> Result<bool> {
        let for_ms = lifetime.as_millis() as u64;
        match self.engine.run(Command::SwapExpiring { key: key.to_owned(), expected, value, for_ms }).await {
            Ok(_) => Ok(true),
            Err(EngineError::Rejected(Rejection::PreconditionFailed)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
