//! Pages of other origins: what browsers ask before they send, and what they are told with each answer.

use super::S3Door;
use crate::{
    error::{self, Detailed},
    http::oversized,
};
use holdfast_gateway_bucket::BucketView;
use hyper::{
    HeaderMap, Method, Response, StatusCode,
    header::{self, HeaderName, HeaderValue},
};
use s3s::{
    S3Result,
    dto::{CORSRule, CORSRules},
};

/// Methods that rules can be about, as S3 writes them.
pub const METHODS: [&str; 5] = ["GET", "PUT", "HEAD", "POST", "DELETE"];

/// Whether a text matches a pattern with at most one `*`.
fn like(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == text,
        Some((start, end)) => {
            text.len() >= start.len() + end.len() && text.starts_with(start) && text.ends_with(end)
        }
    }
}

/// Whether a rule lets somebody send all of these headers, which are in lower case.
fn lets(rule: &CORSRule, headers: &[String]) -> bool {
    if headers.is_empty() {
        return true;
    }
    let patterns = rule.allowed_headers.iter().flatten();
    let patterns: Vec<String> = patterns.map(|pattern| pattern.to_ascii_lowercase()).collect();
    headers.iter().all(|header| patterns.iter().any(|pattern| like(pattern, header)))
}

/// The first rule that lets an origin use a method with these headers.
fn find<'a>(rules: &'a CORSRules, origin: &str, method: &str, headers: &[String]) -> Option<&'a CORSRule> {
    rules.iter().find(|rule| {
        rule.allowed_origins.iter().any(|pattern| like(pattern, origin))
            && rule.allowed_methods.iter().any(|allowed| allowed.as_str() == method)
            && lets(rule, headers)
    })
}

/// What a browser is told of a rule.
fn describe(rule: &CORSRule, origin: &str, headers: &mut HeaderMap) {
    let mut add = |name: HeaderName, value: String| {
        if let Ok(value) = HeaderValue::from_str(&value) {
            headers.insert(name, value);
        }
    };
    let everybody = rule.allowed_origins.iter().any(|pattern| pattern == "*");
    add(header::ACCESS_CONTROL_ALLOW_ORIGIN, if everybody { "*".to_owned() } else { origin.to_owned() });
    let methods: Vec<&str> = rule.allowed_methods.iter().map(|method| method.as_str()).collect();
    add(header::ACCESS_CONTROL_ALLOW_METHODS, methods.join(", "));
    if let Some(exposed) = rule.expose_headers.as_ref().filter(|exposed| !exposed.is_empty()) {
        add(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed.join(", "));
    }
    if let Some(seconds) = rule.max_age_seconds {
        add(header::ACCESS_CONTROL_MAX_AGE, seconds.to_string());
    }
    if !everybody {
        add(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true".to_owned());
    }
    add(header::VARY, "Origin, Access-Control-Request-Headers, Access-Control-Request-Method".to_owned());
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

/// The headers that a browser asks leave for, in lower case.
fn asked_headers(headers: &HeaderMap) -> S3Result<Vec<String>> {
    let wanted = text(headers, &header::ACCESS_CONTROL_REQUEST_HEADERS).unwrap_or_default();
    let names = wanted.split(',').map(|name| name.trim().to_ascii_lowercase());
    let names: Vec<String> = names.filter(|name| !name.is_empty()).collect();
    match names.iter().find(|name| HeaderName::from_bytes(name.as_bytes()).is_err()) {
        Some(name) => {
            let message = format!("Access-Control-Request-Headers \"{name}\" contains invalid character.");
            Err(error::custom("BadRequest", StatusCode::BAD_REQUEST, &message))
        }
        None => Ok(names),
    }
}

fn rules(view: &BucketView) -> Option<&CORSRules> {
    view.cors.as_ref().map(|config| &config.cors_rules)
}

impl S3Door {
    /// Answers what a browser asks before it sends a request.
    ///
    /// # Errors
    /// Where the bucket's rules do not allow the request.
    pub async fn preflight(
        &self,
        bucket: &str,
        of_object: bool,
        headers: &HeaderMap,
    ) -> S3Result<Response<s3s::Body>> {
        if let Some(refused) = oversized(headers) {
            return Err(refused);
        }
        let refuse = |code, status, message: &str| error::custom(code, status, message);
        let origin = text(headers, &header::ORIGIN).filter(|origin| !origin.is_empty()).ok_or_else(|| {
            let message = "Insufficient information. Origin request header needed.";
            refuse("BadRequest", StatusCode::BAD_REQUEST, message)
        })?;
        let asked = text(headers, &header::ACCESS_CONTROL_REQUEST_METHOD);
        let names = asked_headers(headers)?;
        let is_known = |method: &str| match METHODS.contains(&method) {
            true => Ok(()),
            false => {
                let message = format!("Invalid Access-Control-Request-Method: {method}");
                Err(refuse("BadRequest", StatusCode::BAD_REQUEST, &message))
            }
        };
        asked.map_or(Ok(()), is_known)?;
        let (view, _) = self.look(bucket, None).await?;
        let forbidden = |kind, message| {
            let refused = refuse("AccessForbidden", StatusCode::FORBIDDEN, message);
            refused.detail("Method", asked.unwrap_or("OPTIONS")).detail("ResourceType", kind)
        };
        let view = view.ok_or_else(|| forbidden("BUCKET", "CORSResponse: Bucket not found"))?;
        let rules = rules(&view)
            .ok_or_else(|| forbidden("BUCKET", "CORSResponse: CORS is not enabled for this bucket."))?;
        let method = asked.unwrap_or_default();
        is_known(method)?;
        let rule = find(rules, origin, method, &names).ok_or_else(|| {
            forbidden(
                if of_object { "OBJECT" } else { "BUCKET" },
                "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.",
            )
        })?;
        let mut response = Response::new(s3s::Body::empty());
        describe(rule, origin, response.headers_mut());
        if !names.is_empty()
            && let Ok(value) = HeaderValue::from_str(&names.join(", "))
        {
            response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_HEADERS, value);
        }
        Ok(response)
    }

    /// Tells a browser whether a page of `origin` may see an answer. The bucket was looked at for the request itself.
    pub fn tell_origin(&self, bucket: &str, method: &Method, origin: &str, headers: &mut HeaderMap) {
        let Some(view) = self.cached_bucket(bucket) else { return };
        let rule = rules(&view).and_then(|rules| find(rules, origin, method.as_str(), &[]));
        if let Some(rule) = rule {
            describe(rule, origin, headers);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use s3s::dto::AllowedMethod;

    fn rule(origins: &[&str], methods: &[&'static str], headers: &[&str]) -> CORSRule {
        let owned = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect::<Vec<_>>();
        CORSRule {
            allowed_origins: owned(origins),
            allowed_methods: methods.iter().map(|&method| AllowedMethod::from(method.to_owned())).collect(),
            allowed_headers: Some(owned(headers)),
            expose_headers: None,
            id: None,
            max_age_seconds: None,
        }
    }

    #[test]
    fn the_first_rule_that_fits_counts() {
        let rules = vec![
            rule(&["https://*.example.org"], &["GET"], &[]),
            rule(&["*"], &["GET", "PUT"], &["x-amz-*", "Content-Type"]),
        ];
        let at = |origin, method, headers: &[&str]| {
            let headers: Vec<String> = headers.iter().map(|&name| name.to_owned()).collect();
            find(&rules, origin, method, &headers).map(|found| rules.iter().position(|rule| rule == found))
        };
        assert_eq!(at("https://a.example.org", "GET", &[]), Some(Some(0)));
        assert_eq!(at("https://a.example.org", "PUT", &["content-type", "x-amz-acl"]), Some(Some(1)));
        assert_eq!(at("https://a.example.org", "GET", &["x-other"]), None);
        assert_eq!(at("https://elsewhere", "DELETE", &[]), None);
    }

    proptest! {
        #[test]
        fn a_star_stands_for_any_text(start in "[a-c]{0,3}", middle in "[a-c]{0,3}", end in "[a-c]{0,3}") {
            let pattern = format!("{start}*{end}");
            let whole = format!("{start}{middle}{end}");
            prop_assert!(like(&pattern, &whole));
            prop_assert_eq!(like(&pattern, &format!("{whole}z")), end.is_empty(), "another end");
            prop_assert!(like(&whole, &whole), "and without one");
        }
    }
}
