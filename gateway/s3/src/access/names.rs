//! The condition keys that bucket policies may name ("Actions, resources, and condition keys for Amazon S3", Service Authorization
//! Reference), those too that no request here has: a policy that comes from elsewhere may name them.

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
pub fn is_condition_key(key: &str) -> bool {
    let Some(name) = key.strip_prefix("s3:") else { return true };
    let begins = ["existingobjecttag/", "requestobjecttag/", "x-amz-"];
    KEYS.contains(&name) || ABSENT.contains(&name) || begins.iter().any(|start| name.starts_with(start))
}
