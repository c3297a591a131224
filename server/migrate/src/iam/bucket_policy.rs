//! Translates a bucket policy of MinIO, where it binds only anonymous callers.

use super::{
    policy::{covers, list, translate, with_implied},
    renamed,
};
use crate::Renames;
use serde_json::{Value, json};

/// MinIO does not check these for anonymous requests. The translation adds them where the plain action implies them.
const UNCHECKED: [&str; 4] = [
    "s3:DeleteObjectVersion",
    "s3:GetObjectVersionTagging",
    "s3:PutObjectVersionTagging",
    "s3:DeleteObjectVersionTagging",
];

/// The policy for Holdfast, and the problems to report. There is no policy if none of it can apply.
pub fn bucket_policy(document: &[u8], renames: &Renames) -> (Option<Vec<u8>>, Vec<String>) {
    convert(document, renames).unwrap_or_else(|error| {
        (
            None,
            vec![format!(
                "the bucket policy is not carried over, so anonymous requests are refused: {error}"
            )],
        )
    })
}

fn convert(document: &[u8], renames: &Renames) -> Result<(Option<Vec<u8>>, Vec<String>), String> {
    let policy: Value = serde_json::from_slice(document).map_err(|error| error.to_string())?;
    let mut anonymous = list(&policy["Statement"]);
    anonymous.retain(|statement| {
        let principal = &statement["Principal"];
        principal == "*" || list(&principal["AWS"]).iter().any(|name| name == "*")
    });
    for fields in anonymous.iter_mut().filter_map(Value::as_object_mut) {
        fields.remove("Principal");
        if let Some(actions) = fields.get_mut("Action").and_then(Value::as_array_mut) {
            actions.retain(|action| !UNCHECKED.iter().any(|name| action == name));
        }
    }
    anonymous.retain(|statement| statement["Action"] != json!([]) || !statement["NotAction"].is_null());
    let (policy, warnings) = renamed::follow(&json!({"Statement": anonymous}), renames)?;
    let mut problems: Vec<String> =
        warnings.iter().map(|text| format!("the bucket policy: {text}")).collect();
    let translated = translate(&policy)?;
    if !translated.dropped.is_empty() {
        let actions = translated.dropped.join(", ");
        problems.push(format!(
            "the bucket policy allows {actions}, which Holdfast does not have: stop using them"
        ));
    }
    let mut policy: Value = serde_json::from_str(&translated.document).map_err(|error| error.to_string())?;
    let mut statements = list(&policy["Statement"]);
    // This drops the placeholder of a policy without statements.
    statements.retain(|statement| statement["Action"] != "iam:CreateUser");
    let mut allows_uploads = false;
    for statement in &mut statements {
        let has_put = |field: &str| {
            list(&statement[field])
                .iter()
                .filter_map(Value::as_str)
                .any(|action| covers(action, "s3:PutObject"))
        };
        let puts = if statement["Action"].is_null() { !has_put("NotAction") } else { has_put("Action") };
        allows_uploads |= puts && statement["Effect"] == "Allow";
        for field in ["Action", "NotAction"] {
            if let Some(actions) = statement.get_mut(field) {
                *actions = with_implied(actions, version_listing);
            }
        }
        statement["Principal"] = json!({"AWS": ["*"]});
        statement["Condition"]["StringEquals"]["aws:PrincipalType"] = json!(["Anonymous"]);
    }
    if allows_uploads {
        problems.push(
            "the bucket policy allows anonymous uploads. In Holdfast they cannot be multipart uploads or copies, and \
             tags need s3:PutObjectTagging: give such clients a key or presigned URLs"
                .to_owned(),
        );
    }
    let is_empty = statements.is_empty();
    policy["Statement"] = statements.into();
    Ok(((!is_empty).then(|| policy.to_string().into_bytes()), problems))
}

fn version_listing(pattern: &str) -> Vec<String> {
    let is_implied = covers(pattern, "s3:ListBucket") && !covers(pattern, "s3:ListBucketVersions");
    Vec::from_iter(is_implied.then(|| "s3:ListBucketVersions".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_bind_only_anonymous_callers() {
        let statement = |principal: &str| json!({"Effect": "Deny", "Principal": {"AWS": [principal]}, "Action": ["s3:ListBucket"], "Resource": ["arn:aws:s3:::b"]});
        let convert = |statements: Value| {
            let document = json!({"Statement": statements}).to_string();
            let (policy, problems) = bucket_policy(document.as_bytes(), &Renames(Default::default()));
            assert!(problems.is_empty(), "{problems:?}");
            policy.map(|policy| serde_json::from_slice::<Value>(&policy).expect("JSON")["Statement"].take())
        };
        let mut expected = statement("*");
        expected["Action"] = json!(["s3:ListBucket", "s3:ListBucketVersions"]);
        expected["Condition"] = json!({"StringEquals": {"aws:PrincipalType": ["Anonymous"]}});
        assert_eq!(convert(json!([statement("*"), statement("alice")])), Some(json!([expected])));
        assert_eq!(convert(json!([statement("alice")])), None);
    }
}
