//! Makes the resources of a policy follow renamed buckets.

use super::policy::list;
use crate::Renames;
use serde_json::Value;

const ARN: &str = "arn:aws:s3:::";

/// The policy with the new names, and a warning for each pattern that may have changed its meaning.
///
/// # Errors
/// If a new name would give access that the old name did not.
pub fn follow(policy: &Value, renames: &Renames) -> Result<(Value, Vec<String>), String> {
    let (mut policy, mut warnings) = (policy.clone(), Vec::new());
    let mut statements = list(&policy["Statement"]);
    for statement in &mut statements {
        let is_allow = statement["Effect"] == "Allow";
        for (field, grants) in [("Resource", is_allow), ("NotResource", !is_allow)] {
            let Some(value) = statement.get_mut(field) else { continue };
            let mut resources = Vec::new();
            for resource in list(value).iter().filter_map(Value::as_str) {
                resources.extend(rename(resource, renames, grants, &mut warnings)?);
            }
            *value = resources.into();
        }
        if !renames.0.is_empty() && statement["Condition"].to_string().contains("x-amz-copy-source") {
            warnings.push("check the bucket names in its condition on s3:x-amz-copy-source".to_owned());
        }
    }
    if let Some(value) = policy.get_mut("Statement") {
        *value = statements.into();
    }
    warnings.sort_unstable();
    warnings.dedup();
    Ok((policy, warnings))
}

fn rename(
    resource: &str,
    renames: &Renames,
    grants: bool,
    warnings: &mut Vec<String>,
) -> Result<Vec<String>, String> {
    let Some(path) = resource.strip_prefix(ARN) else { return Ok(vec![resource.to_owned()]) };
    let (bucket, rest) = path.split_at(path.find('/').unwrap_or(path.len()));
    if let Some(new) = renames.0.get(bucket) {
        return Ok(vec![format!("{ARN}{new}{rest}")]);
    }
    let (start, wildcard) = bucket.split_at(bucket.find(['*', '?', '$']).unwrap_or(bucket.len()));
    let covers = |name: &str| if wildcard.is_empty() { name == start } else { name.starts_with(start) };
    let mut resources = vec![resource.to_owned()];
    for (old, new) in &renames.0 {
        match (covers(old), covers(new)) {
            (false, false) => {}
            _ if !["", "*"].contains(&wildcard) => warnings
                .push(format!("{resource} may cover only one of {old} and its new name {new}: check the policy")),
            (true, true) => {}
            (true, false) => resources.extend([format!("{ARN}{new}{rest}"), format!("{ARN}{new}/*{rest}")]),
            (false, true) if grants => {
                return Err(format!(
                    "{resource} would give access to {old} under its new name {new}: choose another name"
                ));
            }
            (false, true) => warnings.push(format!(
                "{resource} now restricts {old} under its new name {new}: change the policy or choose another name"
            )),
        }
    }
    Ok(resources)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resource_follows_the_bucket_or_is_reported() {
        let renames = Renames([("api".to_owned(), "old-api".to_owned())].into());
        for (resource, grants, expected) in [
            ("api/a/*", true, Some(("old-api/a/*", 0))),
            ("apis", true, Some(("apis", 0))),
            ("*", true, Some(("*", 0))),
            ("ap*", false, Some(("ap* old-api old-api/*", 0))),
            ("old-*", true, None),
            ("old-api/*", true, None),
            ("old-*", false, Some(("old-*", 1))),
            ("a?i/*", false, Some(("a?i/*", 1))),
        ] {
            let mut warnings = Vec::new();
            let found = rename(&format!("{ARN}{resource}"), &renames, grants, &mut warnings);
            let found = found.ok().map(|all| all.join(" ").replace(ARN, ""));
            assert_eq!(found.as_deref().map(|all| (all, warnings.len())), expected, "{resource}");
        }
    }
}
