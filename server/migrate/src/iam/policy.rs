//! Translates a MinIO policy, which may name actions that only MinIO has.

use holdfast_gateway_identity::change::check_policy;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub struct Translated {
    pub document: String,
    /// The policy as it was given, with its lists sorted.
    pub original: String,
    /// Allowed actions that have no meaning in Holdfast, such as `admin:*`.
    pub dropped: Vec<String>,
}

/// # Errors
/// If Holdfast cannot evaluate the policy as MinIO does.
pub fn translate(policy: &Value) -> Result<Translated, String> {
    let text = policy.to_string();
    if ["jwt:", "ldap:"]
        .iter()
        .any(|prefix| text.contains(&format!("\"{prefix}")) || text.contains(&format!("${{{prefix}")))
    {
        return Err("it uses claims from OpenID Connect or LDAP: write a policy without them".to_owned());
    }
    if ["aws:groups", "aws:userid", "aws:principaltype"]
        .iter()
        .any(|key| text.to_ascii_lowercase().contains(key))
    {
        return Err("it uses aws:groups, aws:userid or aws:principaltype, which have different values in Holdfast: write a policy without them".to_owned());
    }
    if depends_on_version_ids(policy) {
        return Err("it compares s3:versionid with version IDs, which are different in Holdfast: write a policy without them".to_owned());
    }
    let (mut statements, mut dropped) = (Vec::new(), Vec::new());
    for mut statement in list(&policy["Statement"]) {
        let is_allow = statement["Effect"] == "Allow";
        let Some(fields) = statement.as_object_mut() else {
            return Err("a statement is not a JSON object".to_owned());
        };
        fields.retain(|_, value| !is_empty(value));
        if let Some(excluded) = fields.get("NotAction").filter(|_| is_allow) {
            // In MinIO "all other actions" includes no IAM actions.
            let excluded = list(excluded)
                .into_iter()
                .map(|action| if action == "*" { "s3:*".into() } else { action })
                .filter(is_s3_action)
                .chain(["iam:*", "sts:*", "kms:*"].map(Value::from));
            fields["NotAction"] = excluded.collect();
        }
        if let Some(actions) = fields.get("Action") {
            let actions =
                list(actions).into_iter().map(|action| if action == "*" { "s3:*".into() } else { action });
            let (known, unknown): (Vec<Value>, Vec<Value>) = actions.partition(is_s3_action);
            dropped.extend(
                unknown.iter().filter(|_| is_allow).filter_map(|action| Some(action.as_str()?.to_owned())),
            );
            if known.is_empty() {
                continue;
            }
            fields["Action"] = known.into();
        }
        for (name, value) in fields {
            match &**name {
                "Action" | "NotAction" => {
                    *value = with_implied(&with_implied(value, plain_read), version_actions)
                }
                "Resource" | "NotResource" => *value = with_implied(value, bucket_of),
                _ => {}
            }
        }
        statements.push(statement);
    }
    if statements.is_empty() {
        // A policy needs a statement. This one changes nothing: imported users have no IAM rights.
        statements.push(json!({"Effect": "Deny", "Action": "iam:CreateUser", "Resource": "*"}));
    }
    let mut document = json!({"Version": "2012-10-17", "Statement": statements});
    sort_strings(&mut document);
    let document = document.to_string();
    dropped.sort_unstable();
    check_policy(&document).map_err(|error| error.to_string())?;
    let mut original = policy.clone();
    sort_strings(&mut original);
    Ok(Translated { document, original: original.to_string(), dropped })
}

/// Whether a policy depends on the value of `s3:versionid`, and not only on whether a request names a version.
pub fn depends_on_version_ids(policy: &Value) -> bool {
    let is_id = |value: &Value| !matches!(value.as_str(), Some("" | "null" | "*" | "?*"));
    let compares = |statement: &Value| {
        let operators = statement["Condition"].as_object().into_iter().flatten();
        operators
            .filter(|(operator, _)| *operator != "Null")
            .filter_map(|(_, keys)| keys.as_object())
            .flatten()
            .any(|(key, values)| key.eq_ignore_ascii_case("s3:versionid") && list(values).iter().any(is_id))
    };
    policy.to_string().to_ascii_lowercase().contains("${s3:versionid")
        || list(&policy["Statement"]).iter().any(compares)
}

pub(super) fn with_implied(patterns: &Value, implied: fn(&str) -> Vec<String>) -> Value {
    let given: Vec<String> =
        list(patterns).iter().filter_map(|pattern| Some(pattern.as_str()?.to_owned())).collect();
    let all: BTreeSet<String> =
        given.iter().flat_map(|pattern| implied(pattern)).chain(given.clone()).collect();
    all.into_iter().collect()
}

/// In MinIO, `s3:GetObjectVersion` also covers the current version.
fn plain_read(pattern: &str) -> Vec<String> {
    Vec::from_iter((pattern == "s3:GetObjectVersion").then(|| "s3:GetObject".to_owned()))
}

pub(super) fn covers(pattern: &str, action: &str) -> bool {
    matches(pattern.as_bytes(), action.as_bytes())
}

/// In MinIO, an action on an object also covers the object's versions.
fn version_actions(pattern: &str) -> Vec<String> {
    let actions =
        ["GetObject", "GetObjectTagging", "PutObjectTagging", "DeleteObject", "DeleteObjectTagging"];
    let pairs = actions
        .map(|action| (format!("s3:{action}"), format!("s3:{}", action.replace("Object", "ObjectVersion"))));
    pairs
        .into_iter()
        .filter(|(plain, versioned)| covers(pattern, plain) && !covers(pattern, versioned))
        .map(|(_, versioned)| versioned)
        .collect()
}

/// In MinIO, `BUCKET/*` also covers the bucket.
fn bucket_of(resource: &str) -> Vec<String> {
    let bucket = resource.split_once('/').filter(|(_, key)| key.bytes().all(|byte| byte == b'*'));
    Vec::from_iter(bucket.map(|(bucket, _)| bucket.to_owned()))
}

/// Matches an action against a pattern with `*` and `?`. The order of the parts between two `*` is not checked.
fn matches(pattern: &[u8], action: &[u8]) -> bool {
    let same = |(wanted, given): (&u8, &u8)| *wanted == b'?' || wanted.eq_ignore_ascii_case(given);
    let mut parts = pattern.split(|byte| *byte == b'*');
    let (start, end) = (parts.next().unwrap_or_default(), parts.next_back());
    let fits = end.map_or(start.len() == action.len(), |end| start.len() + end.len() <= action.len());
    let middle_occurs = |part: &[u8]| {
        part.is_empty() || action.windows(part.len()).any(|window| part.iter().zip(window).all(same))
    };
    fits && start.iter().zip(action).all(same)
        && end.unwrap_or_default().iter().rev().zip(action.iter().rev()).all(same)
        && parts.all(middle_occurs)
}

/// MinIO writes a service account without a policy of its own as one without statements.
pub fn has_statements(policy: &Value) -> bool {
    !list(&policy["Statement"]).is_empty()
}

fn is_s3_action(action: &Value) -> bool {
    let probe = json!({"Statement": {"Effect": "Allow", "Action": action, "Resource": "*"}});
    action.as_str().is_some_and(|name| name.starts_with("s3:")) && check_policy(&probe.to_string()).is_ok()
}

/// MinIO writes lists of strings in another order each time.
pub fn sort_strings(value: &mut Value) {
    if let Some(values) = value.as_array_mut() {
        values.sort_by(|one, other| one.as_str().cmp(&other.as_str()));
        values.iter_mut().for_each(sort_strings);
    } else if let Some(fields) = value.as_object_mut() {
        fields.values_mut().for_each(sort_strings);
    }
}

fn is_empty(value: &Value) -> bool {
    [Value::Null, json!(""), json!([]), json!({})].contains(value)
}

/// A policy field holds one value or a list.
pub(super) fn list(value: &Value) -> Vec<Value> {
    match value.as_array() {
        Some(values) => values.clone(),
        None => Vec::from_iter(Some(value.clone()).filter(|value| !value.is_null())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_s3_rights_are_carried_over() {
        let policy = json!({"Statement": [
            {"Effect": "Allow", "Action": ["admin:*", "kms:*"]},
            {"Effect": "Allow", "Action": "*", "Resource": "arn:aws:s3:::*", "Sid": "", "Condition": {}},
            {"Effect": "Deny", "Action": ["s3:ForceDeleteBucket", "s3:DeleteBucket"], "Resource": "arn:aws:s3:::*"},
        ]});
        let Translated { document, dropped, .. } = translate(&policy).expect("it can be translated");
        let expected = json!({"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::*"]},
            {"Effect": "Deny", "Action": ["s3:DeleteBucket"], "Resource": ["arn:aws:s3:::*"]},
        ]});
        assert_eq!(serde_json::from_str::<Value>(&document).expect("JSON"), expected);
        assert_eq!(dropped, ["admin:*", "kms:*"]);
    }

    #[test]
    fn a_statement_covers_versions_and_the_bucket_as_in_minio() {
        let denial = json!({"Effect": "Deny", "Action": ["s3:Del*Object"], "Resource": ["arn:aws:s3:::b/*", "arn:aws:s3:::c/d/*"]});
        let translated = translate(&json!({"Statement": [denial]})).expect("it can be translated");
        let statement =
            serde_json::from_str::<Value>(&translated.document).expect("JSON")["Statement"][0].take();
        assert_eq!(statement["Action"], json!(["s3:Del*Object", "s3:DeleteObjectVersion"]));
        assert_eq!(
            statement["Resource"],
            json!(["arn:aws:s3:::b", "arn:aws:s3:::b/*", "arn:aws:s3:::c/d/*"])
        );
    }

    #[test]
    fn a_condition_on_a_version_id_is_refused() {
        let old = "0b1c2d3e-0000-4000-8000-000000000000";
        for (condition, is_refused) in [
            (json!({"StringEquals": {"s3:versionid": [old]}}), true),
            (json!({"StringNotEquals": {"s3:VersionId": ["null", old]}}), true),
            (json!({"StringLike": {"s3:versionid": "0b1c*"}}), true),
            (json!({"StringEquals": {"s3:versionid": ["null"]}}), false),
            (json!({"Null": {"s3:versionid": ["false"]}}), false),
        ] {
            let denial = json!({"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::b/*", "Condition": condition});
            assert_eq!(translate(&json!({"Statement": [denial]})).is_err(), is_refused, "{condition}");
        }
    }

    #[test]
    fn a_denial_that_could_never_match_is_refused() {
        let denial = json!({"Effect": "Deny", "Action": "s3:*", "Resource": "arn:aws:s3:::b/${jwt:sub}/*"});
        assert!(translate(&json!({"Statement": [denial]})).is_err());
    }
}
