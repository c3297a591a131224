//! IAM users that follow MinIO's rules, and their service accounts.

use crate::principal::{Read, read_policy};
use holdfast_gateway_common::clock::rfc3339_s;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Marks an IAM user whose policies have MinIO's meaning. The IAM API cannot set or change it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MinioUser {
    /// The value of `aws:username`. A service account has its parent's name in MinIO.
    pub username: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<Service>,
}

/// The part of a service account that an ordinary user does not have.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Service {
    /// The id of the IAM user `username`, whose current rights it has. Without one, its own attached policies count.
    pub parent_id: Option<String>,
    /// The translated policy that limits it.
    pub limit: Option<String>,
    /// The same policy as it was given.
    pub original: Option<String>,
    pub expires_ms: Option<u64>,
    pub name: String,
    pub description: String,
}

impl MinioUser {
    /// The name and id of the IAM user whose rights a service account has.
    pub fn parent(&self) -> Option<(&str, &str)> {
        Some((self.username.as_str(), self.service.as_ref()?.parent_id.as_deref()?))
    }

    pub(crate) fn limits(&self) -> Vec<Vec<Read>> {
        let Some(service) = &self.service else { return Vec::new() };
        let until = service.expires_ms.map(|ms| {
            let condition = json!({"DateLessThan": {"aws:CurrentTime": rfc3339_s(ms)}});
            json!({"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": condition}})
                .to_string()
        });
        let limits =
            [(&service.limit, "the service account's own policy"), (&until, "the service account's expiry")];
        limits
            .into_iter()
            .filter_map(|(text, name)| Some(vec![read_policy(text.as_ref()?).named(name)]))
            .collect()
    }
}
