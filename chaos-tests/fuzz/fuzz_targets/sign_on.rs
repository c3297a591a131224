//! Text from identity providers: distinguished names, and SCIM filters and paths.
#![no_main]

#[path = "../../../gateway/auth/signon/src/scim/filter.rs"]
mod filter;
#[path = "../../../gateway/auth/identity/src/sign_on/names.rs"]
mod names;

use serde_json::{Value, json};

// What the included files import from their crates.
const OWNER: &str = "holdfast";
const USER_SCHEMA: &str = "urn:ietf:params:scim:schemas:core:2.0:User";
const GROUP_SCHEMA: &str = "urn:ietf:params:scim:schemas:core:2.0:Group";

type Records = std::collections::BTreeMap<String, String>;

struct Problem;

impl Problem {
    fn bad(_scim_type: &str, _detail: &str) -> Self {
        Self
    }
}

fn boolean(value: &Value) -> Option<bool> {
    value.as_bool()
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    let canonical = names::canonical_dn(&text);
    assert_eq!(names::canonical_dn(&canonical), canonical);
    if let Ok(path) = filter::Path::parse(&text) {
        assert!(!path.attribute.is_empty());
    }
    if let Ok(filter) = filter::Filter::parse(&text) {
        assert!(!filter.matches(&json!({})));
        let _any_result =
            filter.matches(&json!({"active": true, "emails": [{"type": "work", "value": "a"}]}));
    }
});
