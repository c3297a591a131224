//! Policies of browsers' forms: "POST Policy" (Amazon S3 API reference).

use super::Fields;
use crate::digest::CHECKSUM;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_core::limits::PUT_BYTES_MAX;
use s3s::{S3Error, S3Result, s3_error};
use serde_json::Value;
use std::ops::RangeInclusive;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// Fields that no policy foresees.
const FREE: [&str; 5] = ["awsaccesskeyid", "policy", "signature", "submit", "x-amz-signature"];

/// What a policy lets a form ask for.
pub struct Policy {
    ends: OffsetDateTime,
    conditions: Vec<Condition>,
}

struct Condition {
    test: Test,
    /// As the policy has it.
    text: String,
}

enum Test {
    Is { field: String, value: String },
    Begins { field: String, start: String },
    Bytes(RangeInclusive<u64>),
}

fn invalid(fault: impl std::fmt::Display) -> S3Error {
    s3_error!(InvalidPolicyDocument, "Invalid Policy: {fault}")
}

fn denied(fault: impl std::fmt::Display) -> S3Error {
    s3_error!(AccessDenied, "Invalid according to Policy: {fault}")
}

/// A number, or its digits as a text.
fn number(value: &Value) -> S3Result<u64> {
    let digits = || value.as_str().and_then(|digits| digits.parse().ok());
    value.as_u64().or_else(digits).ok_or_else(|| invalid("Invalid JSON."))
}

impl Condition {
    fn parse(condition: &Value) -> S3Result<Self> {
        let text = condition.to_string();
        if let Some(simple) = condition.as_object() {
            let mut pairs = simple.iter();
            let (Some((field, value)), None) = (pairs.next(), pairs.next()) else {
                return Err(invalid(
                    "Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.",
                ));
            };
            let value =
                value.as_str().ok_or_else(|| invalid("Invalid Simple-Condition: value must be a string."))?;
            let text = format!("[\"eq\", \"${field}\", \"{value}\"]");
            let test = Test::Is { field: field.to_ascii_lowercase(), value: value.to_owned() };
            return Ok(Self { test, text });
        }
        let Some(parts) = condition.as_array() else {
            return Err(invalid("Invalid condition test: must be a List or Object."));
        };
        let operation = parts.first().and_then(Value::as_str).map(str::to_ascii_lowercase);
        let operation =
            operation.ok_or_else(|| invalid("Invalid Condition: missing operation identifier."))?;
        let is_known = ["eq", "starts-with", "content-length-range"].contains(&operation.as_str());
        let [_, first, second] = parts.as_slice() else {
            return Err(match is_known {
                true => invalid(format_args!("Invalid {operation}: wrong number of arguments.")),
                false => unknown(&operation),
            });
        };
        if operation == "content-length-range" {
            return Ok(Self { test: Test::Bytes(number(first)?..=number(second)?), text });
        }
        let name = first.as_str().ok_or_else(|| invalid("Invalid JSON."))?;
        // A name without it is no field's.
        let field = name.strip_prefix('$').map(str::to_ascii_lowercase);
        let field = field.ok_or_else(|| denied(format_args!("Policy Condition failed: {text}")))?;
        let value = match second {
            Value::String(value) => value.clone(),
            Value::Number(value) => value.to_string(),
            Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => {
                return Err(invalid("Invalid JSON."));
            }
        };
        let test = match operation.as_str() {
            "eq" => Test::Is { field, value },
            "starts-with" => Test::Begins { field, start: value },
            _ => return Err(unknown(&operation)),
        };
        Ok(Self { test, text })
    }

    /// The field that it is about.
    fn field(&self) -> Option<&str> {
        match &self.test {
            Test::Is { field, .. } | Test::Begins { field, .. } => Some(field),
            Test::Bytes(_) => None,
        }
    }

    /// Whether the fields are as it demands. How long the file is shows when it comes.
    fn holds(&self, fields: &Fields) -> bool {
        match &self.test {
            Test::Is { field, value } => fields.get(field) == Some(value),
            Test::Begins { field, start } => {
                // What may be anything may be nothing.
                let value = fields.get(field).map_or("", String::as_str);
                match field.as_str() {
                    // With commas it is a list: each has to begin so.
                    "content-type" => value.split(',').all(|kind| kind.trim_start().starts_with(start)),
                    _ => value.starts_with(start),
                }
            }
            Test::Bytes(_) => true,
        }
    }
}

fn unknown(operation: &str) -> S3Error {
    invalid(format_args!("Invalid Condition: unknown operation '{operation}'."))
}

impl Policy {
    /// Reads the field of a form that has it.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn parse(text: &str) -> S3Result<Self> {
        let text: String = text.split_whitespace().collect();
        if text.is_empty() {
            return Err(invalid("Expecting '{' but found End-of-Input"));
        }
        let json = BASE64_STANDARD.decode(text).map_err(|_| invalid("invalid Base64 encoding."))?;
        let policy: Value = serde_json::from_slice(&json).map_err(|_| invalid("Invalid JSON."))?;
        let fields = policy.as_object().ok_or_else(|| invalid("Invalid JSON."))?;
        if let Some(field) = fields.keys().find(|name| !["expiration", "conditions"].contains(&name.as_str()))
        {
            return Err(invalid(format_args!("Unexpected: \"{field}\"")));
        }
        let ends = fields.get("expiration").ok_or_else(|| invalid("Policy missing expiration."))?;
        let moment = ends.as_str().filter(|ends| ends.contains('T'));
        let moment = moment.and_then(|ends| OffsetDateTime::parse(ends, &Rfc3339).ok());
        let ends = moment.ok_or_else(|| invalid(format_args!("Invalid 'expiration' value: {ends}")))?;
        let conditions = fields.get("conditions").ok_or_else(|| invalid("Policy missing conditions."))?;
        let conditions =
            conditions.as_array().ok_or_else(|| invalid("Invalid 'conditions' value: must be a List."))?;
        Ok(Self { ends, conditions: conditions.iter().map(Condition::parse).collect::<S3Result<_>>()? })
    }

    /// Holds the fields of a form against it. The bucket is one of them: policies must say where they are good.
    ///
    /// # Errors
    /// Where it is over, a condition does not hold, or a field is not foreseen: whoever has the policy signed by somebody else
    /// must not get more than that.
    pub fn check(&self, fields: &Fields, now: OffsetDateTime) -> S3Result<()> {
        if self.ends <= now {
            return Err(denied("Policy expired."));
        }
        let is_foreseen =
            |name: &str| self.conditions.iter().any(|condition| condition.field() == Some(name));
        // A digest lets a form do nothing more.
        let is_free =
            |name: &str| FREE.contains(&name) || name.starts_with("x-ignore-") || name.starts_with(CHECKSUM);
        if let Some(name) = fields.keys().find(|name| !is_free(name) && !is_foreseen(name)) {
            return Err(denied(format_args!("Extra input fields: {name}")));
        }
        match self.conditions.iter().find(|condition| !condition.holds(fields)) {
            Some(broken) => Err(denied(format_args!("Policy Condition failed: {}", broken.text))),
            None => Ok(()),
        }
    }

    /// How many bytes the file may have: all of its ranges count.
    pub fn bytes(&self) -> RangeInclusive<u64> {
        let ranges = self.conditions.iter().filter_map(|condition| match &condition.test {
            Test::Bytes(range) => Some(range),
            Test::Is { .. } | Test::Begins { .. } => None,
        });
        ranges.fold(0..=PUT_BYTES_MAX, |all, range| {
            *all.start().max(range.start())..=*all.end().min(range.end())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    const NOW: OffsetDateTime = datetime!(2026-12-24 12:00 UTC);

    fn policy(conditions: &str) -> S3Result<Policy> {
        let json = format!("{{\"expiration\":\"2026-12-24T12:00:01.000Z\",\"conditions\":[{conditions}]}}");
        Policy::parse(&BASE64_STANDARD.encode(json))
    }

    fn check(conditions: &str, fields: &[(&str, &str)]) -> Result<(), String> {
        let fields = fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let checked = policy(conditions).expect("a policy").check(&fields, NOW);
        checked.map_err(|refused| refused.message().unwrap_or_default().to_owned())
    }

    #[test]
    fn each_field_is_foreseen_and_as_its_conditions_say() {
        let both = r#"{"bucket":"b"},["StArTs-with","$Key","in/"]"#;
        assert_eq!(check(both, &[("bucket", "b"), ("key", "in/k"), ("x-ignore-me", "x")]), Ok(()));
        let failed =
            |text: &str| Err(format!("Invalid according to Policy: Policy Condition failed: {text}"));
        let extra = |name: &str| Err(format!("Invalid according to Policy: Extra input fields: {name}"));
        assert_eq!(check(both, &[("bucket", "b")]), failed(r#"["StArTs-with","$Key","in/"]"#));
        assert_eq!(check(both, &[("bucket", "c"), ("key", "in/k")]), failed(r#"["eq", "$bucket", "b"]"#));
        assert_eq!(check(both, &[("acl", "x"), ("bucket", "b"), ("key", "in/k")]), extra("acl"));
        assert_eq!(check(r#"["eq","$key","k"]"#, &[("bucket", "b"), ("key", "k")]), extra("bucket"));
        assert_eq!(check(r#"["starts-with","$a",""]"#, &[]), Ok(()));
        assert!(check(r#"["eq","$a",""]"#, &[]).is_err());
        let kinds = r#"["starts-with","$Content-Type","image/"]"#;
        assert_eq!(check(kinds, &[("content-type", "image/png, image/gif")]), Ok(()));
        assert!(check(kinds, &[("content-type", "image/png,text/html")]).is_err());
        assert!(policy("").expect("a policy").check(&Fields::new(), NOW + time::Duration::SECOND).is_err());
    }

    #[test]
    fn all_ranges_count_whether_their_ends_are_numbers_or_texts() {
        let bytes = |conditions: &str| policy(conditions).map(|policy| policy.bytes()).ok();
        assert_eq!(bytes(""), Some(0..=PUT_BYTES_MAX));
        assert_eq!(bytes(r#"["content-length-range","5",10],["content-length-range",1,"7"]"#), Some(5..=7));
        for wrong in ["-1,5", "1", "\"x\",2", "1.5,2", "null,2"] {
            assert_eq!(bytes(&format!("[\"content-length-range\",{wrong}]")), None, "{wrong}");
        }
    }

    #[test]
    fn what_is_no_policy_is_refused() {
        for conditions in
            ["{}", "[]", "1", r#"["is","$a","b"]"#, r#"["eq","a","b"]"#, r#"{"a":1}"#, r#"["eq"]"#]
        {
            assert!(policy(conditions).is_err(), "{conditions}");
        }
        for json in [
            "",
            "[]",
            r#"{"conditions":[]}"#,
            r#"{"expiration":"2026-12-24T12:00:00Z"}"#,
            r#"{"expiration":"2026-12-24 12:00:00Z","conditions":[]}"#,
            r#"{"expiration":"2026-12-24T12:00:00Z","conditions":[],"Conditions":[]}"#,
        ] {
            assert!(Policy::parse(&BASE64_STANDARD.encode(json)).is_err(), "{json}");
        }
    }
}
