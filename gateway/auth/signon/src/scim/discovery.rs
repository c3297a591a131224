//! The documents in which the SCIM service describes itself (RFC 7643, sections 5 to 7).

use super::{GROUP_SCHEMA, PAGE_MAX, USER_SCHEMA, list};
use serde_json::{Value, json};

pub(super) fn document(kind: &str, id: &str) -> Option<Value> {
    let all = match kind {
        "ServiceProviderConfig" if id.is_empty() => return Some(configuration()),
        "ResourceTypes" => [resource_type("User", USER_SCHEMA), resource_type("Group", GROUP_SCHEMA)],
        "Schemas" => schemas(),
        _ => return None,
    };
    if id.is_empty() { Some(list(&all, all.len(), 1)) } else { all.into_iter().find(|item| item["id"] == id) }
}

fn configuration() -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ServiceProviderConfig"],
        "patch": { "supported": true },
        "filter": { "supported": true, "maxResults": PAGE_MAX },
        "bulk": { "supported": false, "maxOperations": 0, "maxPayloadSize": 0 },
        "changePassword": { "supported": false },
        "sort": { "supported": false },
        "etag": { "supported": false },
        "authenticationSchemes": [
            { "type": "oauthbearertoken", "name": "Bearer token", "description": "A SCIM token that an administrator creates" },
        ],
    })
}

fn resource_type(name: &str, schema: &str) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:ResourceType"],
        "id": name, "name": name, "endpoint": format!("/{name}s"), "schema": schema,
    })
}

fn attribute(name: &str, kind: &str, is_key: bool) -> Value {
    let uniqueness = if is_key { "server" } else { "none" };
    json!({
        "name": name, "type": kind, "multiValued": false, "required": is_key, "caseExact": false,
        "mutability": "readWrite", "returned": "default", "uniqueness": uniqueness,
    })
}

fn complex(name: &str, is_list: bool, parts: &[&str]) -> Value {
    let mut complex = attribute(name, "complex", false);
    complex["multiValued"] = json!(is_list);
    complex["subAttributes"] = parts.iter().map(|part| attribute(part, "string", false)).collect();
    complex
}

fn schemas() -> [Value; 2] {
    let user = vec![
        attribute("userName", "string", true),
        attribute("displayName", "string", false),
        attribute("active", "boolean", false),
        complex("name", false, &["formatted", "givenName", "familyName"]),
        complex("emails", true, &["value", "type"]),
    ];
    let group = vec![attribute("displayName", "string", true), complex("members", true, &["value"])];
    [(USER_SCHEMA, "User", user), (GROUP_SCHEMA, "Group", group)].map(|(id, name, attributes)| {
        json!({ "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Schema"], "id": id, "name": name, "attributes": attributes })
    })
}
