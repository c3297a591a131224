//! Finds the line of an error in a policy document.

use crate::{Policy, PolicyError, once::Once, parse};
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use std::fmt;

/// One step from a JSON value to a part of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Key(String),
    Index(usize),
}

impl Step {
    pub fn key(name: &str) -> Self {
        Self::Key(name.to_owned())
    }
}

pub type Path = Vec<Step>;

fn parse_new_at(text: &str, path: &mut Path) -> Result<Policy, PolicyError> {
    let policy = parse::policy_at(text, parse::Of::Identity, path)?;
    policy.find_unknown_action(path)?;
    policy.find_malformed_resource(path)?;
    Ok(policy)
}

impl Policy {
    /// Reads a new policy of an identity. Every way of storing one runs these checks.
    ///
    /// # Errors
    /// If it is malformed, or names an action or a resource that can never match.
    pub fn new_of_identity(text: &str) -> Result<Self, PolicyError> {
        parse_new_at(text, &mut Path::new())
    }
}

/// [`Policy::new_of_identity`] for a text that a person wrote.
///
/// # Errors
/// A message that starts with the line of the first mistake, unless the whole document is too long.
pub fn check_identity_document(text: &str) -> Result<(), String> {
    let mut path = Path::new();
    match parse_new_at(text, &mut path) {
        Ok(_) => Ok(()),
        Err(error @ PolicyError::TooLong) => Err(error.to_string()),
        Err(error) => Err(match serde_json::from_str::<Once>(text) {
            Ok(_) => format!("line {}: {error}", line_of(text, &path)),
            Err(syntax) => {
                let (line, column, reason) = (syntax.line(), syntax.column(), syntax.to_string());
                let reason = reason.split(" at line ").next().unwrap_or_default();
                format!("line {line}, column {column}: the policy is not valid JSON: {reason}")
            }
        }),
    }
}

/// The line of the value at `path` in valid JSON, or of the nearest value around it that exists.
fn line_of(text: &str, path: &[Step]) -> usize {
    let find =
        |steps: usize| Find(&path[..steps]).deserialize(&mut serde_json::Deserializer::from_str(text)).err();
    (0..=path.len()).rev().find_map(find).map_or(1, |found| found.line())
}

/// Fails at the end of a path, or at a scalar on it, because serde_json reports positions only in errors.
struct Find<'a>(&'a [Step]);

impl<'de> DeserializeSeed<'de> for Find<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, source: D) -> Result<(), D::Error> {
        source.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Find<'_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an object or a list")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        match self.0 {
            [] => Err(A::Error::custom("found")),
            // A single statement needs no list around it.
            [Step::Index(_), rest @ ..] => Find(rest).visit_map(fields),
            [Step::Key(wanted), rest @ ..] => {
                while let Some(key) = fields.next_key::<String>()? {
                    match (key == *wanted, rest) {
                        (true, []) => return Err(A::Error::custom("found")),
                        (true, _) => fields.next_value_seed(Find(rest))?,
                        (false, _) => _ = fields.next_value::<IgnoredAny>()?,
                    }
                }
                Ok(())
            }
        }
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let [Step::Index(wanted), rest @ ..] = self.0 else { return Err(A::Error::custom("found")) };
        for _ in 0..*wanted {
            items.next_element::<IgnoredAny>()?;
        }
        items.next_element_seed(Find(rest))?;
        while items.next_element::<IgnoredAny>()?.is_some() {}
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOCUMENT: &str = r#"{
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Allow", "Action": "s3:*", "Resource": "*"},
            {
                "Effect": "Deny",
                "Action": [
                    "s3:PutObject",
                    "s3:DeleteObject"
                ],
                "Resource": "arn:aws:s3:::b/*",
                "Condition": {
                    "Bool": {"aws:SecureTransport": "false"},
                    "IpAddress": {"aws:SourceIp": "10.0.0.0/8"}
                }
            }
        ]
    }"#;

    #[test]
    fn each_kind_of_mistake_names_its_line() {
        assert_eq!(check_identity_document(DOCUMENT), Ok(()));
        for (right, wrong, start) in [
            ("2012-10-17", "2012", "line 2: "),
            ("Version", "Versoin", "line 2: Unknown field"),
            ("s3:*", "s3:Gte*", "line 4: Policy has invalid action"),
            ("Deny", "deny", "line 6: Invalid effect"),
            ("s3:DeleteObject", "s3:DeletObject", "line 9: Policy has invalid action"),
            ("s3:DeleteObject", "DeleteObject", "line 9: Policy has invalid action"),
            ("PutObject\",", "PutObject\"", "line 9, column 21: "),
            ("\"Resource\": \"arn", "\"Resources\": \"arn", "line 11: Unknown field"),
            ("\"Resource\": \"arn:aws:s3:::b/*\",", "", "line 6: Missing required field Resource"),
            ("b/*", "b/${aws:username", "line 11: "),
            ("10.0.0.0/8", "ten", "line 14: Invalid value"),
        ] {
            let error = check_identity_document(&DOCUMENT.replace(right, wrong)).expect_err(wrong);
            assert!(error.starts_with(start), "{wrong}: {error}");
        }
    }
}
