//! The actions that AWS defines. A new policy may name only these: a mistyped action never matches, which voids a denial.
//!
//! Stored policies are not checked, so a change of the lists never affects them.

use crate::{
    Policy, PolicyError,
    locate::{Path, Step},
    pattern::Pattern,
};

/// Names of S3 operations that people take for actions, and the action that each needs.
const OPERATIONS: [(&str, &str); 9] = [
    ("s3:CompleteMultipartUpload", "s3:PutObject"),
    ("s3:CopyObject", "s3:PutObject"),
    ("s3:CreateMultipartUpload", "s3:PutObject"),
    ("s3:HeadBucket", "s3:ListBucket"),
    ("s3:HeadObject", "s3:GetObject"),
    ("s3:ListBuckets", "s3:ListAllMyBuckets"),
    ("s3:ListObjects", "s3:ListBucket"),
    ("s3:ListObjectsV2", "s3:ListBucket"),
    ("s3:UploadPart", "s3:PutObject"),
];

/// The one action that only MinIO defines and Holdfast checks.
const MINIO_LISTEN: (&str, &str) = ("s3:ListenBucketNotification", "bucket");

/// The characters of an unknown action that are compared and shown.
const SHOWN_MAX: usize = 80;

/// Each action of S3, IAM, STS and KMS, with its resource type if a bucket policy may name it.
fn catalogue() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("aws_actions.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split_once(' ').unwrap_or((line, ""))).chain([MINIO_LISTEN])
}

/// Whether the pattern matches actions, and all of them act on objects.
pub(crate) fn is_only_for_objects(action: &Pattern) -> bool {
    let mut matched = catalogue().filter(|(name, _)| action.matches_ignoring_case(name)).peekable();
    matched.peek().is_some() && matched.all(|(_, kind)| kind == "object")
}

/// Whether a pattern matches an action, or could match one of a service whose actions are not listed.
fn is_known(action: &Pattern) -> bool {
    let is_of_other_service = |(service, name): (&str, &str)| {
        let service = Pattern::without_variables(service.to_owned());
        let mut others = include_str!("aws_services.txt").split_whitespace();
        // A wildcard in the prefix must not hide a typo, as in `s3*:GetObjet`.
        let is_listed = ["s3", "iam", "sts", "kms"].iter().any(|own| service.matches_ignoring_case(own));
        let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"*?-_".contains(&byte));
        !name.is_empty() && is_name && !is_listed && others.any(|other| service.matches_ignoring_case(other))
    };
    catalogue().any(|(name, _)| action.matches_ignoring_case(name))
        || action.text().split_once(':').is_some_and(is_of_other_service)
}

/// The Levenshtein distance, ignoring case. A `*` in `written` stands for any text.
fn distance(written: &str, known: &str) -> usize {
    let mut row: Vec<usize> = (0..=known.len()).collect();
    for letter in written.bytes() {
        let cost = usize::from(letter != b'*');
        let mut diagonal = row[0];
        row[0] += cost;
        for (at, other) in known.bytes().enumerate() {
            let replaced = diagonal + cost * usize::from(!letter.eq_ignore_ascii_case(&other));
            diagonal = row[at + 1];
            row[at + 1] = replaced.min(diagonal + cost).min(row[at] + cost);
        }
    }
    row[known.len()]
}

fn nearest(written: &str) -> &'static str {
    let operation = OPERATIONS.iter().find(|(operation, _)| operation.eq_ignore_ascii_case(written));
    // S3 comes first in the catalogue, and wins a tie.
    let closest = || catalogue().map(|(name, _)| name).min_by_key(|name| distance(written, name));
    operation.map(|(_, action)| *action).or_else(closest).unwrap_or_default()
}

pub fn unknown(action: &str) -> PolicyError {
    let shown: String = action.chars().take(SHOWN_MAX).collect();
    let nearest = nearest(&shown);
    PolicyError::Invalid(format!(
        "Policy has invalid action {shown:?}. The nearest known action is {nearest:?}"
    ))
}

impl Policy {
    /// Checks the actions of a new policy.
    ///
    /// # Errors
    /// If `Action` or `NotAction` has an entry that matches no action of AWS.
    pub fn check_action_names(&self) -> Result<(), PolicyError> {
        self.find_unknown_action(&mut Path::new())
    }

    /// As [`Policy::check_action_names`]. After an error, `path` leads to the action.
    pub(crate) fn find_unknown_action(&self, path: &mut Path) -> Result<(), PolicyError> {
        for (number, statement) in self.statements.iter().enumerate() {
            let actions = &statement.actions;
            if let Some(at) = actions.items.iter().position(|action| !is_known(action)) {
                let field = if actions.negated { "NotAction" } else { "Action" };
                *path = vec![Step::key("Statement"), Step::Index(number), Step::key(field), Step::Index(at)];
                return Err(unknown(actions.items[at].text()));
            }
        }
        Ok(())
    }

    /// Checks the actions of a new policy for the bucket whose ARN is `resource`.
    ///
    /// # Errors
    /// If an action is unknown, or applies to none of its statement's resources, such as `s3:GetObject` to the bucket itself.
    pub fn check_bucket_actions(&self, resource: &str) -> Result<(), PolicyError> {
        self.check_action_names()?;
        for statement in self.statements.iter().filter(|statement| !statement.actions.negated) {
            let resources = &statement.resources;
            let is_bucket = |pattern: &Pattern| pattern.matches_as_written(resource);
            let is_object = |pattern: &Pattern| pattern.text().contains(['/', '*']);
            let bucket = resources.negated || resources.items.iter().any(is_bucket);
            let objects = resources.negated || resources.items.iter().any(is_object);
            for action in &statement.actions.items {
                let acts_on = |wanted: &str| {
                    catalogue().any(|(name, kind)| kind == wanted && action.matches_ignoring_case(name))
                };
                let message = match (acts_on("bucket"), acts_on("object")) {
                    (on_bucket, on_objects) if on_bucket && bucket || on_objects && objects => continue,
                    (false, false) => {
                        format!(
                            "Policy has invalid action {:?}: it applies to no bucket or object",
                            action.text()
                        )
                    }
                    _ => {
                        format!("Action does not apply to any resource(s) in statement: {:?}", action.text())
                    }
                };
                return Err(PolicyError::Invalid(message));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(action: &str) -> Result<(), PolicyError> {
        let text = format!(r#"{{"Statement":{{"Effect":"Deny","NotAction":"{action}","Resource":"*"}}}}"#);
        Policy::of_identity(&text)?.check_action_names()
    }

    #[test]
    fn real_actions_and_matching_wildcards_are_accepted() {
        let actions = "* *:* s3:* S3:getobject s3:Get* s3:*Object s3:GetObjec? s3:CreateAccessPoint iam:PassRole \
                       kms:ReEncrypt* sts:GetFederationToken ec2:DescribeInstances s3-object-lambda:*";
        for action in actions.split(' ') {
            assert_eq!(check(action), Ok(()), "{action}");
        }
    }

    #[test]
    fn an_unknown_action_is_named_with_the_nearest_one() {
        for (action, meant) in [
            ("s3:DeleteObject ", "s3:DeleteObject"),
            (" s3:DeleteObject", "s3:DeleteObject"),
            ("s3:DeleteObjects", "s3:DeleteObject"),
            ("s4:PutObject", "s3:PutObject"),
            ("s3*:GetObjet", "s3:GetObject"),
            ("s3:DeletBucket*", "s3:DeleteBucket"),
            ("s3:HeadObject", "s3:GetObject"),
            ("GetObject", "s3:GetObject"),
            ("iam:CreateUsr", "iam:CreateUser"),
        ] {
            let expected =
                format!("Policy has invalid action {action:?}. The nearest known action is {meant:?}");
            assert_eq!(check(action), Err(PolicyError::Invalid(expected)));
        }
    }

    #[test]
    fn a_stored_policy_with_an_unknown_action_is_still_read() {
        let text =
            r#"{"Statement":{"Effect":"Allow","Action":["s3:GetObjet","s3:PutObject"],"Resource":"*"}}"#;
        assert_eq!(Policy::of_identity(text).map(|policy| policy.actions().count()), Ok(2));
    }
}
