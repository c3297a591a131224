//! The check of the resources in a new policy of an identity. A mistyped one never matches, so a `Deny` would deny nothing.

use crate::{
    Policy, PolicyError,
    locate::{Path, Step},
};

/// Characters of a resource that a message repeats.
const SHOWN_MAX: usize = 200;

/// The S3 resources that have a region and an account. Buckets and objects have neither.
const REGIONAL: [&str; 6] = ["accesspoint", "access-grants", "async-request", "job", "storage-lens", "*"];

/// The text with an `x` for each variable, because a variable has a colon of its own.
fn without_variables(resource: &str) -> String {
    let mut parts = resource.split("${");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + "x" + part.split_once('}').map_or(part, |(_, rest)| rest))
}

fn can_match(resource: &str) -> bool {
    let resource = without_variables(resource);
    let parts: Vec<&str> = resource.splitn(6, ':').collect();
    let is_any = |part: &str| part.chars().all(|letter| letter == '*');
    match parts[..] {
        ["*"] => true,
        // Policies that `mc` manages name MinIO's keys with its own partition.
        ["arn", partition, ..] if !["*", "minio"].contains(&partition) && !partition.starts_with("aws") => {
            false
        }
        ["arn", _, "s3", region, account, name] => {
            let is_bucket =
                is_any(region) && is_any(account) && !name.is_empty() && !name.starts_with([':', '/']);
            is_bucket || REGIONAL.iter().any(|start| name.starts_with(start))
        }
        ["arn", _, _, _, _, _] => true,
        // A final star stands for the missing parts.
        ["arn", _, "s3", .., last] => last == "*",
        ["arn", .., last] => last.ends_with('*') && !last.contains('/'),
        _ => false,
    }
}

impl Policy {
    /// After an error, `path` leads to the resource.
    pub(crate) fn find_malformed_resource(&self, path: &mut Path) -> Result<(), PolicyError> {
        for (number, statement) in self.statements.iter().enumerate() {
            let resources = &statement.resources;
            if let Some(at) = resources.items.iter().position(|resource| !can_match(resource.text())) {
                let field = if resources.negated { "NotResource" } else { "Resource" };
                *path = vec![Step::key("Statement"), Step::Index(number), Step::key(field), Step::Index(at)];
                let shown: String = resources.items[at].text().chars().take(SHOWN_MAX).collect();
                return Err(PolicyError::Invalid(format!(
                    "Resource {shown:?} must be in ARN format or \"*\", such as \"arn:aws:s3:::BUCKET/FOLDER/*\""
                )));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resource_that_can_never_match_is_refused() {
        let good = "* arn:* arn:aws:* arn:aws:s3* arn:aws:s3:* arn:aws:s3::* arn:aws:s3:::* arn:aws:s3:::b arn:aws:s3:*:*:b/* \
                    arn:aws:s3:::b/a:b/${aws:username}/* arn:aws:s3:::${aws:username} arn:aws-cn:s3:::b arn:aws:iam::1:user/a \
                    arn:aws:iam::1* arn:aws:s3:eu:1:accesspoint/a arn:minio:kms:::key";
        let bad = "b/Salaries/* s3://b/Salaries/* arn:aws:s3::b/Salaries/* arn:aws:s3::b* arn:aws:s3::b/${aws:username}/* \
                   arn:aws:s3::::b arn:aws:s3:::/b arn:aws:s3::: arn:aws:s3:eu:1:b/* arn:s3:::b/* arn:aws:iam:user/* aws:s3:::b arn";
        for (resources, expected) in [(good, true), (bad, false)] {
            for resource in resources.split(' ') {
                assert_eq!(can_match(resource), expected, "{resource}");
            }
        }
    }
}
