//! Applies PATCH operations to a resource (RFC 7644, 3.5.2), also in the forms that Entra ID and Okta send.

use super::{
    Problem,
    filter::{Filter, Path, elements, get},
};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Operations in one request. Each can visit every member of a group.
const OPERATIONS_MAX: usize = 1000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Add,
    Replace,
    Remove,
}

/// An attribute's name without its schema.
pub(super) fn last_name(name: &str) -> &str {
    name.rsplit_once(':').map_or(name, |(_, last)| last)
}

pub(super) fn apply(
    mut resource: Map<String, Value>,
    request: &Map<String, Value>,
) -> Result<Map<String, Value>, Problem> {
    let malformed = || {
        let text = format!(
            "Operations must list at most {OPERATIONS_MAX} objects, each with the op add, replace or remove"
        );
        Problem::bad("invalidSyntax", text)
    };
    let operations =
        get(request, "Operations").and_then(Value::as_array).filter(|all| all.len() <= OPERATIONS_MAX);
    for fields in operations.ok_or_else(malformed)? {
        let fields = fields.as_object().ok_or_else(malformed)?;
        let name = get(fields, "op").and_then(Value::as_str).unwrap_or_default().to_ascii_lowercase();
        let operation = match name.as_str() {
            "add" => Operation::Add,
            "replace" => Operation::Replace,
            "remove" => Operation::Remove,
            _ => return Err(malformed()),
        };
        let value = get(fields, "value");
        if value.is_none() && operation != Operation::Remove {
            return Err(Problem::bad("invalidValue", "add and replace need a value"));
        }
        let value = value.unwrap_or(&Value::Null);
        match (get(fields, "path").and_then(Value::as_str).filter(|path| !path.is_empty()), value.as_object())
        {
            (Some(path), _) => change(&mut resource, operation, path, value)?,
            // Each name in the value is a path.
            (None, Some(values)) if operation != Operation::Remove => {
                values.iter().try_for_each(|(path, value)| change(&mut resource, operation, path, value))?;
            }
            (None, _) => return Err(Problem::bad("noTarget", "the operation needs a path")),
        }
    }
    Ok(resource)
}

/// The attribute of this name in any case. It is added as null if it is missing.
fn slot<'a>(object: &'a mut Map<String, Value>, name: &str) -> &'a mut Value {
    let key = object.keys().find(|key| key.eq_ignore_ascii_case(name)).cloned();
    object.entry(key.unwrap_or_else(|| name.to_owned())).or_insert(Value::Null)
}

/// The value as an object. Null becomes an empty one.
fn as_object(value: &mut Value) -> Result<&mut Map<String, Value>, Problem> {
    if value.is_null() {
        *value = json!({});
    }
    value.as_object_mut().ok_or_else(|| Problem::bad("invalidPath", "the attribute has no sub-attributes"))
}

fn change(
    resource: &mut Map<String, Value>,
    operation: Operation,
    path: &str,
    value: &Value,
) -> Result<(), Problem> {
    // The name of an extension alone, such as urn:ietf:params:scim:schemas:extension:enterprise:2.0:User.
    if path.starts_with("urn:") && path.ends_with(":User") {
        set(resource, operation, path, value);
        return Ok(());
    }
    let path = Path::parse(path)?;
    let holder = match &path.extension {
        Some(extension) => as_object(slot(resource, extension))?,
        None => resource,
    };
    match (&path.selector, &path.sub) {
        (Some(selector), sub) => {
            change_selected(slot(holder, &path.attribute), operation, selector, sub.as_deref(), value)?
        }
        (None, Some(sub)) => set(as_object(slot(holder, &path.attribute))?, operation, sub, value),
        (None, None) => set(holder, operation, &path.attribute, value),
    }
    Ok(())
}

fn set(object: &mut Map<String, Value>, operation: Operation, name: &str, value: &Value) {
    let target = slot(object, name);
    // Elements are the same if their `value` is.
    let identity = |element: &Value| element.get("value").unwrap_or(element).to_string();
    if let Some(old) = target.as_array_mut().filter(|_| !value.is_null()) {
        let given: BTreeSet<String> = elements(value).iter().map(identity).collect();
        // Entra ID removes members by listing them in the value.
        old.retain(|element| operation != Operation::Replace && !given.contains(&identity(element)));
        if operation != Operation::Remove {
            old.extend_from_slice(elements(value));
        }
    } else if operation == Operation::Remove {
        *target = Value::Null;
    } else if let Some((old, new)) = target.as_object_mut().zip(value.as_object()) {
        for (name, value) in new {
            *slot(old, name) = value.clone();
        }
    } else if operation == Operation::Replace || !value.is_null() {
        *target = value.clone();
    }
    object.retain(|_, value| !value.is_null());
}

fn change_selected(
    target: &mut Value,
    operation: Operation,
    selector: &Filter,
    sub: Option<&str>,
    value: &Value,
) -> Result<(), Problem> {
    if target.is_null() {
        *target = json!([]);
    }
    let all =
        target.as_array_mut().ok_or_else(|| Problem::bad("invalidPath", "the attribute is not a list"))?;
    if operation == Operation::Remove && sub.is_none() {
        all.retain(|element| !selector.matches(element));
        return Ok(());
    }
    // Entra ID sets `emails[type eq "work"].value` also if there is no such address yet.
    if operation != Operation::Remove && !all.iter().any(|element| selector.matches(element)) {
        let fields =
            selector.0.iter().filter_map(|(path, value)| Some((path.attribute.clone(), value.clone()?)));
        all.push(Value::Object(fields.collect()));
    }
    for element in all.iter_mut().filter(|element| selector.matches(element)) {
        match sub {
            Some(sub) => set(as_object(element)?, operation, sub, value),
            None => *element = value.clone(),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operations_of_entra_and_okta_are_applied() {
        let object = |value: Value| value.as_object().cloned().expect("an object");
        let resource =
            object(json!({"name": {"givenName": "A"}, "members": [{"value": "1"}, {"value": "2"}]}));
        let extension = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";
        for (operation, attribute, expected) in [
            (json!({"op": "Replace", "path": "active", "value": "False"}), "active", json!("False")),
            (json!({"op": "replace", "value": {"active": false}}), "active", json!(false)),
            (
                json!({"op": "replace", "value": {"name.familyName": "B"}}),
                "name",
                json!({"givenName": "A", "familyName": "B"}),
            ),
            (
                json!({"op": "Add", "path": "emails[type eq \"work\"].value", "value": "a@b"}),
                "emails",
                json!([{"type": "work", "value": "a@b"}]),
            ),
            (
                json!({"op": "Add", "path": format!("{extension}:department"), "value": "x"}),
                extension,
                json!({"department": "x"}),
            ),
            (
                json!({"op": "Add", "path": "members", "value": [{"value": "2"}, {"value": "3"}]}),
                "members",
                json!([{"value": "1"}, {"value": "2"}, {"value": "3"}]),
            ),
            (
                json!({"op": "Remove", "path": "members", "value": [{"$ref": null, "value": "1"}]}),
                "members",
                json!([{"value": "2"}]),
            ),
            (json!({"op": "remove", "path": "members[value eq \"2\"]"}), "members", json!([{"value": "1"}])),
            (
                json!({"op": "replace", "path": "MEMBERS", "value": [{"value": "3"}]}),
                "members",
                json!([{"value": "3"}]),
            ),
            (json!({"op": "remove", "path": "members"}), "members", Value::Null),
        ] {
            let patched =
                apply(resource.clone(), &object(json!({"Operations": [operation]}))).expect("it applies");
            assert_eq!(Value::Object(patched)[attribute], expected, "{operation}");
        }
        for operation in
            [json!({"op": "remove"}), json!({"op": "move"}), json!({"op": "replace", "path": "members"})]
        {
            assert!(
                apply(resource.clone(), &object(json!({"Operations": [operation]}))).is_err(),
                "{operation}"
            );
        }
    }
}
