//! What a bucket's website is set to.

use super::{
    S3Door,
    access::scene,
    documents::{kept, malformed, set, to_xml},
    error,
};
use holdfast_gateway_bucket::xml::from_xml;
use hyper::StatusCode;
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        GetBucketWebsiteInput, GetBucketWebsiteOutput, Protocol, PutBucketWebsiteInput,
        PutBucketWebsiteOutput, Redirect, RoutingRule, WebsiteConfiguration,
    },
    s3_error,
};

const DOCUMENT: &str = "website";

/// Rules that a website may have, as in S3.
const RULES_MAX: usize = 50;

/// Bytes of a website's configuration, as in S3.
const BYTES_MAX: usize = 128 << 10;

fn check(website: &WebsiteConfiguration) -> S3Result<()> {
    let invalid = |text: &str| Err(s3_error!(InvalidArgument, "{text}"));
    let alone = website.index_document.is_none()
        && website.error_document.is_none()
        && website.routing_rules.is_none();
    match (&website.redirect_all_requests_to, &website.index_document) {
        (Some(_), _) if !alone => {
            return invalid(
                "RedirectAllRequestsTo cannot be provided in conjunction with other Routing Rules.",
            );
        }
        (None, None) => {
            return invalid(
                "A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty",
            );
        }
        (None, Some(index)) if index.suffix.is_empty() || index.suffix.contains('/') => {
            return invalid("The IndexDocument Suffix is not well formed");
        }
        (Some(_), _) | (None, Some(_)) => {}
    }
    check_protocol(website.redirect_all_requests_to.as_ref().and_then(|to| to.protocol.as_ref()))?;
    if website.error_document.as_ref().is_some_and(|document| document.key.is_empty()) {
        return invalid("The ErrorDocument Key is not well formed");
    }
    if website.routing_rules.as_ref().is_some_and(Vec::is_empty) {
        return Err(malformed());
    }
    let rules = website.routing_rules.as_deref().unwrap_or_default();
    if rules.len() > RULES_MAX {
        return Err(s3_error!(
            InvalidRequest,
            "{} routing rules provided, the number of routing rules in a website configuration is limited to 50.",
            rules.len()
        ));
    }
    rules.iter().try_for_each(check_rule)
}

/// A status as a rule names it.
fn status_of(text: &str) -> S3Result<u16> {
    text.parse().map_err(|_| malformed())
}

fn check_protocol(protocol: Option<&Protocol>) -> S3Result<()> {
    match protocol.is_none_or(|protocol| ["http", "https"].contains(&protocol.as_str())) {
        true => Ok(()),
        false => Err(s3_error!(
            InvalidRequest,
            "Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically."
        )),
    }
}

fn check_rule(rule: &RoutingRule) -> S3Result<()> {
    let redirect = &rule.redirect;
    if *redirect == Redirect::default() {
        // It would lead to itself.
        return Err(malformed());
    }
    if redirect.replace_key_with.is_some() && redirect.replace_key_prefix_with.is_some() {
        return Err(s3_error!(
            InvalidRequest,
            "You can only define ReplaceKeyPrefix or ReplaceKey but not both."
        ));
    }
    check_protocol(redirect.protocol.as_ref())?;
    let code = redirect.http_redirect_code.as_deref().map(status_of).transpose()?;
    if let Some(code) = code.filter(|code| !matches!(code, 301..=305 | 307 | 308)) {
        return Err(s3_error!(
            InvalidRequest,
            "The provided HTTP redirect code ({code}) is not valid. Valid codes are 3XX except 300."
        ));
    }
    let Some(condition) = &rule.condition else { return Ok(()) };
    if condition.key_prefix_equals.is_none() && condition.http_error_code_returned_equals.is_none() {
        return Err(s3_error!(
            InvalidRequest,
            "Condition cannot be empty. To redirect all requests without a condition, the condition element shouldn't be present."
        ));
    }
    let code = condition.http_error_code_returned_equals.as_deref().map(status_of).transpose()?;
    match code.filter(|code| !matches!(code, 400..=417 | 500..=505)) {
        Some(code) => Err(s3_error!(
            InvalidRequest,
            "The provided HTTP error code ({code}) is not valid. Valid codes are 4XX or 5XX."
        )),
        None => Ok(()),
    }
}

pub fn get_bucket_website(
    _door: &S3Door,
    request: S3Request<GetBucketWebsiteInput>,
) -> S3Result<S3Response<GetBucketWebsiteOutput>> {
    let scene = scene(&request)?;
    let absent = || {
        error::custom(
            "NoSuchWebsiteConfiguration",
            StatusCode::NOT_FOUND,
            "The specified bucket does not have a website configuration",
        )
    };
    let text = kept(scene.bucket()?, DOCUMENT, absent)?;
    let website = from_xml::<WebsiteConfiguration>(text).ok_or_else(absent)?;
    Ok(S3Response::new(GetBucketWebsiteOutput {
        error_document: website.error_document,
        index_document: website.index_document,
        redirect_all_requests_to: website.redirect_all_requests_to,
        routing_rules: website.routing_rules,
    }))
}

pub async fn put_bucket_website(
    door: &S3Door,
    request: S3Request<PutBucketWebsiteInput>,
) -> S3Result<S3Response<PutBucketWebsiteOutput>> {
    let scene = scene(&request)?;
    let website = &request.input.website_configuration;
    check(website)?;
    let text = to_xml(website)?;
    if text.len() > BYTES_MAX {
        return Err(s3_error!(MaxMessageLengthExceeded, "Your request was too big."));
    }
    from_xml::<WebsiteConfiguration>(&text).ok_or_else(malformed)?;
    set(door, scene.bucket()?, DOCUMENT, Some(text)).await?;
    Ok(S3Response::new(PutBucketWebsiteOutput::default()))
}
