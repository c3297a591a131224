//! The checks of a new bucket policy.
//!
//! The condition keys are those of "Actions, resources, and condition keys for Amazon S3" (Service Authorization Reference).
//! They include keys that no request here has, because a policy from elsewhere may name them.

use holdfast_gateway_policy::{Policy, PolicyError};

/// The name of the bucket document that holds the policy.
pub const DOCUMENT: &str = "policy";

/// Parses and checks a new policy for the bucket `name`.
///
/// # Errors
/// If it is malformed, or names another bucket or an unknown action, condition key or kind of principal.
pub fn parse_new(text: &str, name: &str) -> Result<Policy, PolicyError> {
    let own = format!("arn:aws:s3:::{name}");
    let policy = Policy::of_resource(text, &own)?;
    policy.check_bucket_actions(&own)?;
    policy.check_keys(is_condition_key)?;
    policy.check_principals()?;
    Ok(policy)
}

/// What conditions may ask of a request to S3, in lower case.
const KEYS: [&str; 18] = [
    "authtype",
    "delimiter",
    "if-match",
    "if-none-match",
    "locationconstraint",
    "max-keys",
    "object-lock-legal-hold",
    "object-lock-mode",
    "object-lock-remaining-retention-days",
    "object-lock-retain-until-date",
    "objectcreationoperation",
    "prefix",
    "requestobjecttagkeys",
    "resourceaccount",
    "signatureage",
    "signatureversion",
    "tlsversion",
    "versionid",
];

/// What AWS knows besides, of access points and reports: no request has it here.
const ABSENT: [&str; 5] = [
    "accessgrantsinstancearn",
    "accesspointnetworkorigin",
    "dataaccesspointaccount",
    "dataaccesspointarn",
    "inventoryaccessibleoptionalfields",
];

/// Whether a condition may be about this, in lower case. What is not S3's own is asked of whoever sends the request.
fn is_condition_key(key: &str) -> bool {
    let Some(name) = key.strip_prefix("s3:") else { return true };
    let begins = ["existingobjecttag/", "requestobjecttag/", "x-amz-"];
    KEYS.contains(&name) || ABSENT.contains(&name) || begins.iter().any(|start| name.starts_with(start))
}
