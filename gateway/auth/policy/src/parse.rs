//! Policies as JSON.

use crate::{
    Effect, Listed, Policy, Principal, Statement, actions,
    condition::{Operator, Order, Quantifier, Test, Wanted},
    locate::{Path, Step},
    once::Once,
    pattern::Pattern,
};
use serde_json::{Map, Value};
use thiserror::Error;

/// The most bytes that a policy of a bucket may have, as in S3.
const BYTES_MAX: usize = 20 << 10;

const STATEMENTS_MAX: usize = 512;

/// Why a policy is refused.
#[derive(Debug, Error, Clone, PartialEq, Eq)]
pub enum PolicyError {
    #[error("the policy is longer than {BYTES_MAX} bytes")]
    TooLong,
    #[error("This policy contains invalid Json")]
    NotJson,
    #[error("Policies must be valid JSON and the first byte must be '{{'")]
    NotAnObject,
    #[error("{0}")]
    Invalid(String),
}

fn invalid<T>(what: impl Into<String>) -> Result<T, PolicyError> {
    Err(PolicyError::Invalid(what.into()))
}

/// What a policy belongs to.
#[derive(Debug, Clone, Copy)]
pub enum Of<'a> {
    /// A resource, in which every statement must lie.
    Resource(&'a str),
    Identity,
    /// A role: who may assume it.
    Trust,
}

pub fn policy(text: &str, of: Of<'_>) -> Result<Policy, PolicyError> {
    policy_at(text, of, &mut Path::new())
}

/// Points `path` at a field of the object that its first `depth` steps lead to.
fn point(path: &mut Path, depth: usize, field: &str) {
    path.truncate(depth);
    path.push(Step::key(field));
}

/// Parses a policy. After an error, `path` leads to its cause.
pub fn policy_at(text: &str, of: Of<'_>, path: &mut Path) -> Result<Policy, PolicyError> {
    if text.len() > BYTES_MAX {
        return Err(PolicyError::TooLong);
    }
    if !text.trim_start().starts_with('{') {
        return Err(PolicyError::NotAnObject);
    }
    let Once(value) = serde_json::from_str(text).map_err(|_| PolicyError::NotJson)?;
    let Value::Object(root) = value else { return Err(PolicyError::NotJson) };
    if let Some(unknown) = root.keys().find(|key| !["Version", "Id", "Statement"].contains(&key.as_str())) {
        point(path, 0, unknown);
        return invalid(format!("Unknown field {unknown}"));
    }
    point(path, 0, "Version");
    let pattern = match root.get("Version").map(Value::as_str) {
        Some(Some("2012-10-17")) => Pattern::new,
        // Variables came with the newer version.
        None | Some(Some("2008-10-17")) => Pattern::without_variables,
        Some(_) => return invalid("The policy must contain a valid version string"),
    };
    point(path, 0, "Statement");
    let statements: Vec<&Value> = match root.get("Statement") {
        Some(Value::Array(statements)) => statements.iter().collect(),
        Some(one @ Value::Object(_)) => vec![one],
        None => return invalid("Missing required field Statement"),
        _ => return invalid("Could not parse the policy: Statement is empty!"),
    };
    if statements.len() > STATEMENTS_MAX {
        return invalid(format!("A policy must have at most {STATEMENTS_MAX} statements"));
    }
    if statements.is_empty() {
        return invalid("Could not parse the policy: Statement is empty!");
    }
    let parse = |(number, value)| {
        path.truncate(1);
        path.push(Step::Index(number));
        statement(value, of, pattern, path)
    };
    let parsed: Result<_, _> = statements.into_iter().enumerate().map(parse).collect();
    Ok(Policy { statements: parsed? })
}

/// How a text is read that may have wildcards.
type Read = fn(String) -> Pattern;

fn statement(value: &Value, of: Of<'_>, pattern: Read, path: &mut Path) -> Result<Statement, PolicyError> {
    const FIELDS: [&str; 9] = [
        "Sid",
        "Effect",
        "Principal",
        "NotPrincipal",
        "Action",
        "NotAction",
        "Resource",
        "NotResource",
        "Condition",
    ];
    let Value::Object(map) = value else { return invalid("A statement is not an object") };
    if let Some(unknown) = map.keys().find(|key| !FIELDS.contains(&key.as_str())) {
        point(path, 2, unknown);
        return invalid(format!("Unknown field {unknown}"));
    }
    let used = |plain, negated| if map.contains_key(negated) { negated } else { plain };
    point(path, 2, "Effect");
    let effect = match map.get("Effect").and_then(Value::as_str) {
        Some("Allow") => Effect::Allow,
        Some("Deny") => Effect::Deny,
        Some(other) => return invalid(format!("Invalid effect: {other}")),
        None => return invalid("Invalid effect"),
    };
    point(path, 2, used("Principal", "NotPrincipal"));
    let principals = match (either(map, "Principal", "NotPrincipal")?, of) {
        // Everybody but some: nobody means that.
        (Some((_, true)), Of::Resource(_) | Of::Trust) if effect == Effect::Allow => {
            return invalid("Allow with NotPrincipal is not allowed.");
        }
        (Some((value, negated)), Of::Resource(_) | Of::Trust) => {
            Some(Listed { negated, items: principals(value)? })
        }
        (None, Of::Identity) => None,
        (None, Of::Resource(_) | Of::Trust) => return invalid("Missing required field Principal"),
        (Some(_), Of::Identity) => return invalid("Policy document should not specify a principal."),
    };
    point(path, 2, used("Action", "NotAction"));
    let Some((value, negated)) = either(map, "Action", "NotAction")? else {
        return invalid("Missing required field Action");
    };
    let actions = Listed { negated, items: texts(value)?.into_iter().map(pattern).collect() };
    let is_action = |action: &Pattern| action.text() == "*" || action.text().contains(':');
    if actions.items.is_empty() {
        return invalid("Policy has invalid action");
    }
    if let Some(at) = actions.items.iter().position(|action| !is_action(action) || action.is_malformed()) {
        path.push(Step::Index(at));
        return Err(actions::unknown(actions.items[at].text()));
    }
    point(path, 2, used("Resource", "NotResource"));
    let resources = match (either(map, "Resource", "NotResource")?, of) {
        (None, Of::Trust) => Listed { negated: true, items: Vec::new() },
        (Some(_), Of::Trust) => return invalid("Has prohibited field Resource"),
        (None, Of::Resource(_) | Of::Identity) => return invalid("Missing required field Resource"),
        (Some((value, negated)), Of::Resource(_) | Of::Identity) => {
            Listed { negated, items: texts(value)?.into_iter().map(pattern).collect() }
        }
    };
    if resources.items.is_empty() && !matches!(of, Of::Trust) {
        return invalid("Policy has invalid resource");
    }
    if let Of::Resource(own) = of {
        // A wildcard may stand for more than the resource: it counts for what is in it.
        let inside = |pattern: &Pattern| {
            let container = pattern.text().split('/').next().unwrap_or_default();
            Pattern::without_variables(container.to_owned()).matches_as_written(own)
        };
        if !resources.items.iter().all(inside) {
            return invalid("Policy has invalid resource");
        }
    }
    if let Some(at) = resources.items.iter().position(Pattern::is_malformed) {
        path.push(Step::Index(at));
        return invalid("A policy variable is not closed");
    }
    point(path, 2, "Condition");
    let conditions = match map.get("Condition") {
        None => Vec::new(),
        Some(Value::Object(operators)) => conditions(operators, pattern, path)?,
        Some(_) => return invalid("Conditions must be an object"),
    };
    let id = map.get("Sid").and_then(Value::as_str).unwrap_or_default().to_owned();
    Ok(Statement { id, effect, principals, actions, resources, conditions })
}

/// The one of two fields that is there, and whether it is the second.
fn either<'a>(
    map: &'a Map<String, Value>,
    plain: &str,
    negated: &str,
) -> Result<Option<(&'a Value, bool)>, PolicyError> {
    match (map.get(plain), map.get(negated)) {
        (Some(_), Some(_)) => invalid(format!("A statement must not have both {plain} and {negated}")),
        (Some(value), None) => Ok(Some((value, false))),
        (None, Some(value)) => Ok(Some((value, true))),
        (None, None) => Ok(None),
    }
}

/// One text or a list of texts.
fn texts(value: &Value) -> Result<Vec<String>, PolicyError> {
    let text = |value: &Value| match value {
        Value::String(text) => Ok(text.clone()),
        Value::Number(number) => Ok(number.to_string()),
        Value::Bool(flag) => Ok(flag.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => {
            invalid("A value must be a string, a number or a boolean")
        }
    };
    match value {
        Value::Array(items) => items.iter().map(text).collect(),
        one @ Value::Null
        | one @ Value::Bool(_)
        | one @ Value::Number(_)
        | one @ Value::String(_)
        | one @ Value::Object(_) => Ok(vec![text(one)?]),
    }
}

fn principals(value: &Value) -> Result<Vec<Principal>, PolicyError> {
    let Value::Object(kinds) = value else {
        return match value.as_str() {
            Some("*") => Ok(vec![Principal::Anyone]),
            _ => invalid("Invalid principal in policy"),
        };
    };
    let mut all = Vec::new();
    for (kind, value) in kinds {
        for text in texts(value)? {
            all.push(principal(kind, text)?);
        }
    }
    if all.is_empty() { invalid("Invalid principal in policy") } else { Ok(all) }
}

fn principal(kind: &str, text: String) -> Result<Principal, PolicyError> {
    let account = |text: &str| text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
    Ok(match kind {
        "AWS" if text == "*" => Principal::Anyone,
        "AWS" if account(&text) => Principal::Account(text),
        "AWS" => match text.strip_prefix("arn:aws:iam::").and_then(|rest| rest.strip_suffix(":root")) {
            Some(number) if account(number) => Principal::Account(number.to_owned()),
            _ if text.starts_with("arn:aws:iam::") || text.starts_with("arn:aws:sts::") => {
                Principal::Arn(text)
            }
            _ => return invalid("Invalid principal in policy"),
        },
        "CanonicalUser" => Principal::Canonical(text),
        "Federated" => Principal::Federated(text),
        "Service" => Principal::Nobody,
        _ => return invalid("Invalid principal in policy"),
    })
}

fn conditions(
    operators: &Map<String, Value>,
    pattern: Read,
    path: &mut Path,
) -> Result<Vec<Test>, PolicyError> {
    let mut tests = Vec::new();
    for (name, keys) in operators {
        point(path, 3, name);
        let Value::Object(keys) = keys else { return invalid("Conditions must be objects") };
        for (key, values) in keys {
            point(path, 4, key);
            tests.push(test(name, key, values, pattern)?);
        }
    }
    Ok(tests)
}

fn test(name: &str, key: &str, values: &Value, pattern: Read) -> Result<Test, PolicyError> {
    let (quantifier, rest) = match name.split_once(':') {
        Some(("ForAllValues", rest)) => (Quantifier::ForAllValues, rest),
        Some(("ForAnyValue", rest)) => (Quantifier::ForAnyValue, rest),
        Some(_) => return invalid(format!("Invalid Condition type : {name}")),
        None => (Quantifier::One, name),
    };
    let (rest, if_exists) = rest.strip_suffix("IfExists").map_or((rest, false), |rest| (rest, true));
    let (operator, negated) = match rest {
        "StringEquals" => (Operator::StringEquals, false),
        "StringNotEquals" => (Operator::StringEquals, true),
        "StringEqualsIgnoreCase" => (Operator::StringEqualsIgnoreCase, false),
        "StringNotEqualsIgnoreCase" => (Operator::StringEqualsIgnoreCase, true),
        "StringLike" => (Operator::StringLike, false),
        "StringNotLike" => (Operator::StringLike, true),
        "ArnEquals" | "ArnLike" => (Operator::ArnLike, false),
        "ArnNotEquals" | "ArnNotLike" => (Operator::ArnLike, true),
        "NumericEquals" => (Operator::Numeric(Order::Equals), false),
        "NumericNotEquals" => (Operator::Numeric(Order::Equals), true),
        "NumericLessThan" => (Operator::Numeric(Order::Less), false),
        "NumericLessThanEquals" => (Operator::Numeric(Order::LessOrEqual), false),
        "NumericGreaterThan" => (Operator::Numeric(Order::Greater), false),
        "NumericGreaterThanEquals" => (Operator::Numeric(Order::GreaterOrEqual), false),
        "DateEquals" => (Operator::Date(Order::Equals), false),
        "DateNotEquals" => (Operator::Date(Order::Equals), true),
        "DateLessThan" => (Operator::Date(Order::Less), false),
        "DateLessThanEquals" => (Operator::Date(Order::LessOrEqual), false),
        "DateGreaterThan" => (Operator::Date(Order::Greater), false),
        "DateGreaterThanEquals" => (Operator::Date(Order::GreaterOrEqual), false),
        "Bool" => (Operator::Bool, false),
        "BinaryEquals" => (Operator::Binary, false),
        "IpAddress" => (Operator::IpAddress, false),
        "NotIpAddress" => (Operator::IpAddress, true),
        "Null" if !if_exists => (Operator::Null, false),
        _ => return invalid(format!("Invalid Condition type : {name}")),
    };
    let key = key.to_ascii_lowercase();
    if !key.contains(':') {
        return invalid(format!("Policy has an invalid condition key: {key}"));
    }
    let wanted: Option<Vec<Wanted>> =
        texts(values)?.iter().map(|text| Wanted::read(operator, text, pattern)).collect();
    let open = |wanted: &Wanted| matches!(wanted, Wanted::Text(pattern) if pattern.is_malformed());
    match wanted.filter(|wanted| !wanted.is_empty() && !wanted.iter().any(open)) {
        Some(wanted) => Ok(Test { operator, negated, if_exists, quantifier, key, wanted }),
        None => invalid(format!("Invalid value in condition {name} of {key}")),
    }
}
