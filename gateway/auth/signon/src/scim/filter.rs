//! Attribute paths, and the filters that providers send: comparisons with `eq`, joined by `and` (RFC 7644, 3.4.2.2).

use super::{GROUP_SCHEMA, Problem, USER_SCHEMA, boolean};
use serde_json::{Map, Value};

/// Bytes of a filter or a path.
const TEXT_MAX: usize = 2048;

/// An attribute. Case does not count in names.
pub(super) fn get<'a>(object: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    object.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

/// The elements of a multi-valued attribute, or the one value of another.
pub(super) fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// `[EXTENSION:]ATTRIBUTE[[SELECTOR]][.SUB]`.
#[derive(Debug)]
pub(super) struct Path {
    pub extension: Option<String>,
    pub attribute: String,
    pub selector: Option<Filter>,
    pub sub: Option<String>,
}

/// Conditions that must all hold. One without a value holds if its path selects an element.
#[derive(Debug)]
pub(super) struct Filter(pub Vec<(Path, Option<Value>)>);

/// Consumes an attribute name, which may have a schema and a sub-attribute.
fn take_name<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let text = *rest;
    let end = text.find(|letter: char| !letter.is_ascii_alphanumeric() && !"-_$:.".contains(letter));
    let (name, after) = text.split_at(end.unwrap_or(text.len()));
    *rest = after;
    (!name.is_empty()).then_some(name)
}

/// Consumes ` WORD ` if it comes next.
fn take_word(rest: &mut &str, word: &str) -> bool {
    let text = *rest;
    let found = text.trim_start().split_once(' ').filter(|(first, _)| first.eq_ignore_ascii_case(word));
    if let Some((_, after)) = found {
        *rest = after.trim_start();
    }
    found.is_some()
}

fn take_value(rest: &mut &str) -> Option<Value> {
    let text = *rest;
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<Value>();
    let value = values.next()?.ok().filter(|value| value.is_string() || value.is_boolean())?;
    *rest = text.get(values.byte_offset()..)?;
    Some(value)
}

fn take_path(rest: &mut &str, may_select: bool) -> Option<Path> {
    let name = take_name(rest)?;
    let (schema, name) = name.rsplit_once(':').map_or((None, name), |(schema, name)| (Some(schema), name));
    let is_core =
        |schema: &str| [USER_SCHEMA, GROUP_SCHEMA].iter().any(|core| core.eq_ignore_ascii_case(schema));
    let (attribute, mut sub) = name.split_once('.').map_or((name, None), |(name, sub)| (name, Some(sub)));
    let mut selector = None;
    let text = *rest;
    if let Some(mut inner) = text.strip_prefix('[').filter(|_| may_select && sub.is_none()) {
        selector = Some(take_filter(&mut inner, false)?);
        *rest = inner.trim_start().strip_prefix(']')?;
        if rest.starts_with('.') {
            sub = take_name(rest)?.strip_prefix('.');
        }
    }
    (!attribute.is_empty() && sub != Some("")).then(|| Path {
        extension: schema.filter(|schema| !is_core(schema)).map(str::to_owned),
        attribute: attribute.to_owned(),
        selector,
        sub: sub.map(str::to_owned),
    })
}

fn take_filter(rest: &mut &str, may_select: bool) -> Option<Filter> {
    let mut conditions = Vec::new();
    loop {
        let path = take_path(rest, may_select)?;
        let value = if take_word(rest, "eq") { Some(take_value(rest)?) } else { None };
        if value.is_none() && path.selector.is_none() {
            return None;
        }
        conditions.push((path, value));
        if !take_word(rest, "and") {
            return Some(Filter(conditions));
        }
    }
}

impl Path {
    pub(super) fn parse(text: &str) -> Result<Self, Problem> {
        let mut rest = text.trim();
        let path = (text.len() <= TEXT_MAX).then(|| take_path(&mut rest, true)).flatten();
        path.filter(|_| rest.is_empty()).ok_or_else(|| {
            Problem::bad(
                "invalidPath",
                "a path must look like active, name.givenName or emails[type eq \"work\"].value",
            )
        })
    }

    fn values<'a>(&self, resource: &'a Value) -> Vec<&'a Value> {
        let inner = |value: &'a Value, name: &str| -> Option<&'a Value> { get(value.as_object()?, name) };
        let holder = self.extension.as_deref().map_or(Some(resource), |extension| inner(resource, extension));
        let all = holder.and_then(|holder| inner(holder, &self.attribute)).map(elements).unwrap_or_default();
        let selected = all
            .iter()
            .filter(|element| self.selector.as_ref().is_none_or(|selector| selector.matches(element)));
        selected
            .filter_map(|element| match &self.sub {
                Some(sub) => inner(element, sub),
                None => inner(element, "value").or(Some(element)),
            })
            .collect()
    }
}

impl Filter {
    pub(super) fn parse(text: &str) -> Result<Self, Problem> {
        let mut rest = text.trim();
        let filter = (text.len() <= TEXT_MAX).then(|| take_filter(&mut rest, true)).flatten();
        filter.filter(|_| rest.is_empty()).ok_or_else(|| {
            Problem::bad(
                "invalidFilter",
                "a filter can use only `eq` and `and`, as in userName eq \"ada@example.org\"",
            )
        })
    }

    pub(super) fn matches(&self, resource: &Value) -> bool {
        self.0.iter().all(|(path, wanted)| {
            let is_exact = ["id", "externalId"].iter().any(|name| path.attribute.eq_ignore_ascii_case(name));
            path.values(resource)
                .into_iter()
                .any(|value| wanted.as_ref().is_none_or(|wanted| is_equal(value, wanted, is_exact)))
        })
    }

    pub(super) fn mentions(&self, attribute: &str) -> bool {
        self.0.iter().any(|(path, _)| path.attribute.eq_ignore_ascii_case(attribute))
    }

    /// The text that an attribute must equal, if the filter says so.
    pub(super) fn required(&self, attribute: &str) -> Option<&str> {
        self.0.iter().find(|(path, _)| path.attribute.eq_ignore_ascii_case(attribute))?.1.as_ref()?.as_str()
    }
}

fn is_equal(value: &Value, wanted: &Value, is_exact: bool) -> bool {
    match value.as_str().zip(wanted.as_str()) {
        Some((value, wanted)) => {
            value == wanted || (!is_exact && value.to_lowercase() == wanted.to_lowercase())
        }
        None => boolean(value).is_some_and(|value| Some(value) == boolean(wanted)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};
    use serde_json::json;

    #[test]
    fn the_filters_of_entra_and_okta_are_understood_and_others_are_refused() {
        let resource = json!({"id": "7", "userName": "Ada@example.org", "externalId": "X", "active": true,
            "emails": [{"type": "work", "value": "a@b"}], "members": [{"value": "m"}]});
        for (text, expected) in [
            (r#"userName eq "ada@EXAMPLE.org""#, Some(true)),
            (r#"urn:ietf:params:scim:schemas:core:2.0:User:username EQ "ada@example.org""#, Some(true)),
            (r#"externalId eq "x""#, Some(false)),
            (r#"emails[type eq "work"].value eq "a@b""#, Some(true)),
            (r#"emails[type eq "home"].value eq "a@b""#, Some(false)),
            (r#"id eq "7" and members eq "m""#, Some(true)),
            (r#"id eq "7" and members[value eq "n"]"#, Some(false)),
            ("active eq true", Some(true)),
            (r#"userName co "ada""#, None),
            (r#"id eq "1" or id eq "7""#, None),
            ("userName", None),
        ] {
            assert_eq!(Filter::parse(text).ok().map(|filter| filter.matches(&resource)), expected, "{text}");
        }
    }

    #[test]
    fn any_text_is_parsed_or_refused_and_stays_text_inside_quotes() {
        let pieces = ["a", ".", ":", "[", "]", " eq ", " and ", "\"", "\"x\"", "\\", "é", "true"];
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..5000 {
            let length = random.random_range(0..9);
            let text: String = (0..length).map(|_| pieces[random.random_range(0..pieces.len())]).collect();
            assert!(!Filter::parse(&text).is_ok_and(|filter| filter.matches(&json!({}))), "{text}");
            assert!(!Path::parse(&text).is_ok_and(|path| path.attribute.is_empty()), "{text}");
            let quoted = Filter::parse(&format!("userName eq {}", json!(text))).expect("a filter");
            assert_eq!(quoted.required("username"), Some(text.as_str()));
        }
    }
}
