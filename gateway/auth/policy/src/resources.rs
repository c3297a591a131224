//! The check of the resources in a new policy of an identity. A mistyped one never matches, so a `Deny` would deny nothing.

use crate::{
    Effect, Policy, PolicyError, Statement,
    actions::is_only_for_objects,
    locate::{Path, Step},
};

/// Characters of a resource that a message repeats.
const SHOWN_MAX: usize = 200;

/// The S3 resources that have a region and an account. Holdfast has none of them, so there is nothing to deny.
const REGIONAL: [&str; 5] = ["accesspoint", "access-grants", "async-request", "job", "storage-lens"];

/// The text with a star for each variable, which can stand for anything.
fn without_variables(resource: &str) -> String {
    let mut parts = resource.split("${");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + "*" + part.split_once('}').map_or(part, |(_, rest)| rest))
}

/// Whether the pattern can match a bucket or an object. After its first star, anything can be part of a key.
fn can_match_s3(resource: &str) -> bool {
    const START: &[u8] = b"arn:aws:s3:::";
    let fixed = resource.split('*').next().unwrap_or_default().as_bytes();
    let mut name = fixed.iter().skip(START.len()).take_while(|byte| !b"/?".contains(byte));
    fixed.iter().zip(START).all(|(byte, wanted)| byte == wanted || *byte == b'?')
        && fixed.get(START.len()).map_or(resource.contains('*'), |first| *first != b'/')
        && name.all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-_".contains(byte))
}

fn is_arn(resource: &str) -> bool {
    let mut parts = resource.split(':');
    // Policies that `mc` manages name MinIO's keys with its own partition.
    let is_known = |partition: &str| ["*", "minio"].contains(&partition) || partition.starts_with("aws");
    // A star may stand for several parts.
    parts.next() == Some("arn")
        && parts.next().is_some_and(is_known)
        && (parts.count() >= 4 || resource.ends_with('*'))
}

impl Statement {
    /// The first resource that is malformed, and the form that it needs.
    fn malformed_resource(&self) -> Option<(usize, &'static str)> {
        let resources =
            Vec::from_iter(self.resources.items.iter().map(|item| without_variables(item.text())));
        // Only here does a resource that never matches let somebody in. An `Allow` may name other services' resources.
        let restricts = (self.effect == Effect::Deny) != self.resources.negated;
        let actions = || self.actions.items.iter().filter(|_| !self.actions.negated);
        let is_only_s3 =
            !self.actions.negated && actions().all(|action| action.text().to_lowercase().starts_with("s3:"));
        let is_regional = |resource: &str| {
            resource
                .splitn(6, ':')
                .nth(5)
                .is_some_and(|name| REGIONAL.iter().any(|start| name.starts_with(start)))
        };
        let is_wrong = |resource: &String| {
            let is_for_s3 = is_only_s3
                || resource.split(':').nth(2).is_some_and(|service| service.eq_ignore_ascii_case("s3"));
            !can_match_s3(resource) && (!is_arn(resource) || restricts && is_for_s3 && !is_regional(resource))
        };
        if let Some(at) = resources.iter().position(is_wrong) {
            return Some((at, "must be in ARN format or \"*\""));
        }
        let names_objects = resources.iter().any(|resource| resource.contains(['/', '*', '?']));
        let is_void =
            self.effect == Effect::Deny && restricts && !names_objects && actions().any(is_only_for_objects);
        (is_void && !resources.is_empty())
            .then_some((0, "must name objects, because the statement denies an action on objects"))
    }
}

impl Policy {
    /// After an error, `path` leads to the resource.
    pub(crate) fn find_malformed_resource(&self, path: &mut Path) -> Result<(), PolicyError> {
        for (number, statement) in self.statements.iter().enumerate() {
            if let Some((at, rule)) = statement.malformed_resource() {
                let field = if statement.resources.negated { "NotResource" } else { "Resource" };
                *path = vec![Step::key("Statement"), Step::Index(number), Step::key(field), Step::Index(at)];
                let shown: String = statement.resources.items[at].text().chars().take(SHOWN_MAX).collect();
                return Err(PolicyError::Invalid(format!(
                    "Resource {shown:?} {rule}, such as \"arn:aws:s3:::my-bucket/folder/*\""
                )));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_accepted(effect: &str, action: &str, field: &str, resource: &str) -> bool {
        let statement = serde_json::json!({ "Effect": effect, "Action": action, field: resource });
        Policy::new_of_identity(&serde_json::json!({ "Statement": statement }).to_string()).is_ok()
    }

    #[test]
    fn a_restriction_that_can_never_match_is_refused() {
        let matching = "* */Salaries/* arn:* arn:aws:s3* arn:aws:s3::* arn:aws:s3:::* arn:aws:s3:*:b/* arn:aws:s3:*:*:b/* \
                        arn:aws:s3:::b/A:b/${aws:username}/* arn:aws:s3:::${aws:username} arn:aws:s3:eu:1:accesspoint/a";
        let harmless_in_allow = "arn:aws:s3::b/Salaries/* arn:aws:s3::b* arn:aws:s3::::b/* arn:aws:s3:::/b arn:aws:s3:eu:1:b/* \
                        arn:aws:S3:::b/* arn:aws:s4:::b/* arn:aws-cn:s3:::b/* arn:aws:s3:::B/* arn:aws:s3:::s3://b/* arn:aws:s3:::";
        let no_arn = "b/Salaries/* s3://b/Salaries/* arn:s3:::b/* aws:s3:::b arn";
        for (resources, in_allow, in_deny) in
            [(matching, true, true), (harmless_in_allow, true, false), (no_arn, false, false)]
        {
            for resource in resources.split(' ') {
                let accepted = [("Allow", "Resource"), ("Deny", "Resource"), ("Allow", "NotResource")]
                    .map(|(effect, field)| is_accepted(effect, "s3:GetObject", field, resource));
                assert_eq!(accepted, [in_allow, in_deny, in_deny], "{resource}");
            }
        }
        for (action, resource, expected) in [
            ("s3:GetObject", "arn:aws:s3:::b", false),
            ("s3:ListBucket", "arn:aws:s3:::b", true),
            ("*", "arn:aws:iam::1:user/a", true),
            ("*", "arn:aws:s3::b/*", false),
            ("kms:*", "arn:minio:kms:::key", true),
        ] {
            assert_eq!(is_accepted("Deny", action, "Resource", resource), expected, "{action} {resource}");
        }
    }
}
