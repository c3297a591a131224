//! Connection tests for webhooks, brokers and remotes. They run on the member that serves the request.

use crate::{Admin, AdminError, Code, object_requests::internal};
use holdfast_gateway_bucket::remote::{Fault, RemoteBucket};
use holdfast_gateway_common::s3_client::Refusal;
use holdfast_gateway_identity::targets::{Remote, Webhook};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::time::Duration;
use utoipa::ToSchema;

/// Well below the admin API's limit for a request, so that the result names the cause.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Serialize, ToSchema)]
pub struct TargetTestResult {
    /// Null if the test succeeded.
    pub error: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoteTest {
    /// A bucket on the remote.
    pub bucket: String,
}

async fn check_remote(remote: &Remote, bucket: &str) -> Result<(), String> {
    let target = RemoteBucket::new(remote, bucket).map_err(|fault| fault.to_string())?;
    let answer = tokio::time::timeout(TIMEOUT, target.head("")).await;
    match answer.map_err(|_| "the remote does not answer: check its URL and the network")? {
        Ok(Some(_)) => Ok(()),
        Ok(None) => Err(format!("the remote has no bucket {bucket}: create it there")),
        Err(Fault::Key) => Err("the bucket's name is not valid".to_owned()),
        Err(Fault::Refused(Refusal { status: 403, .. })) => {
            Err("the remote denied access: check the keys, and that they may list the bucket".to_owned())
        }
        Err(Fault::Refused(Refusal { status, .. })) => {
            Err(format!("the remote answered {status}: check its URL and region"))
        }
        Err(fault) => Err(fault.to_string()),
    }
}

impl Admin {
    async fn stored_target<T: DeserializeOwned>(&self, kind: &str, name: &str) -> Result<T, AdminError> {
        let identities = holdfast_gateway_identity::current(&self.metadata()).await?;
        let prefix = format!("{kind}/");
        let mut records = identities.records.values_below::<serde_json::Value>(&prefix);
        let found = records.find(|record| record["name"] == name);
        let missing = || AdminError::new(Code::NotFound, format!("there is no {kind} {name}"));
        serde_json::from_value(found.ok_or_else(missing)?).map_err(internal)
    }

    /// Sends S3's test event to a webhook or a broker.
    ///
    /// # Errors
    /// If there is no such webhook. A failed delivery is a result.
    pub async fn test_webhook(&self, name: String) -> Result<TargetTestResult, AdminError> {
        let webhook: Webhook = self.stored_target("webhook", &name).await?;
        Ok(TargetTestResult { error: holdfast_gateway_workers::notify::send_test(webhook).await.err() })
    }

    /// Checks that a remote accepts its keys for a bucket. Nothing is written.
    ///
    /// # Errors
    /// If there is no such remote, or the bucket's name is not valid. A failed connection is a result.
    pub async fn test_remote(&self, name: String, test: RemoteTest) -> Result<TargetTestResult, AdminError> {
        if test.bucket.is_empty() || test.bucket.contains('/') {
            return Err(AdminError::invalid("give the name of a bucket on the remote"));
        }
        let remote: Remote = self.stored_target("remote", &name).await?;
        Ok(TargetTestResult { error: check_remote(&remote, &test.bucket).await.err() })
    }
}
