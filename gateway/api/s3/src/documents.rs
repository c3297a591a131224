//! Settings of buckets that are kept as documents: policies, rules for browsers, public access, ownership.

pub use crate::xml::{malformed, plain_xml};

use super::{S3Door, access::scene, audit::set_document, cors::METHODS, error};
use holdfast_gateway_bucket::{BucketView, policy, xml::from_xml};
use holdfast_meta_raft_machine::command::Command;
use hyper::{StatusCode, header::HeaderName};
use s3s::{
    S3Error, S3ErrorCode, S3Request, S3Response, S3Result,
    dto::{
        CORSConfiguration, CORSRule, DeleteBucketCorsInput, DeleteBucketCorsOutput,
        DeleteBucketEncryptionInput, DeleteBucketEncryptionOutput, DeleteBucketOwnershipControlsInput,
        DeleteBucketOwnershipControlsOutput, DeleteBucketPolicyInput, DeleteBucketPolicyOutput,
        DeleteBucketWebsiteInput, DeleteBucketWebsiteOutput, DeletePublicAccessBlockInput,
        DeletePublicAccessBlockOutput, GetBucketCorsInput, GetBucketCorsOutput,
        GetBucketOwnershipControlsInput, GetBucketOwnershipControlsOutput, GetBucketPolicyInput,
        GetBucketPolicyOutput, GetBucketPolicyStatusInput, GetBucketPolicyStatusOutput,
        GetBucketRequestPaymentInput, GetBucketRequestPaymentOutput, GetPublicAccessBlockInput,
        GetPublicAccessBlockOutput, ObjectOwnership, OwnershipControls, Payer, PolicyStatus,
        PublicAccessBlockConfiguration, PutBucketCorsInput, PutBucketCorsOutput,
        PutBucketOwnershipControlsInput, PutBucketOwnershipControlsOutput, PutBucketPolicyInput,
        PutBucketPolicyOutput, PutBucketRequestPaymentInput, PutBucketRequestPaymentOutput,
        PutPublicAccessBlockInput, PutPublicAccessBlockOutput,
    },
    s3_error,
    xml::Serialize,
};

/// A document as XML.
///
/// # Errors
/// Where it cannot be written.
pub fn to_xml<T: Serialize>(value: &T) -> S3Result<String> {
    holdfast_gateway_bucket::xml::to_xml(value).map_err(|error| s3_error!(error, InternalError))
}

/// Keeps a document with a bucket, or removes it.
///
/// # Errors
/// Where the metadata refuses.
pub async fn set(door: &S3Door, bucket: &BucketView, name: &str, text: Option<String>) -> S3Result<()> {
    door.run(setting(bucket, name, text)?).await?;
    Ok(())
}

/// The command that [`set`] runs.
///
/// # Errors
/// Where all that the bucket keeps would be too large.
pub fn setting(bucket: &BucketView, name: &str, text: Option<String>) -> S3Result<Command> {
    bucket.set_document(name, text).map_err(error::gateway)
}

fn absent(code: &'static str, message: &'static str) -> S3Error {
    error::custom(code, StatusCode::NOT_FOUND, message)
}

/// A bucket's document; `absent` where it has none.
///
/// # Errors
/// 404.
pub fn kept<'a>(
    bucket: &'a BucketView,
    name: &str,
    absent: impl FnOnce() -> S3Error,
) -> S3Result<&'a String> {
    bucket.config.documents.get(name).ok_or_else(absent)
}

fn no_policy() -> S3Error {
    absent("NoSuchBucketPolicy", "The bucket policy does not exist")
}

pub fn get_bucket_policy(
    _door: &S3Door,
    request: S3Request<GetBucketPolicyInput>,
) -> S3Result<S3Response<GetBucketPolicyOutput>> {
    let scene = scene(&request)?;
    let policy = kept(scene.bucket()?, "policy", no_policy)?.clone();
    Ok(S3Response::new(GetBucketPolicyOutput { policy: Some(policy) }))
}

pub async fn put_bucket_policy(
    door: &S3Door,
    request: S3Request<PutBucketPolicyInput>,
) -> S3Result<S3Response<PutBucketPolicyOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let text = request.input.policy;
    let parsed = policy::parse_new(&text, &bucket.bucket.name).map_err(|wrong| {
        let mut refused = S3Error::with_message(S3ErrorCode::MalformedPolicy, wrong.to_string());
        refused.set_status_code(StatusCode::BAD_REQUEST);
        refused
    })?;
    if bucket.block.block_public_policy && parsed.is_public() {
        return Err(error::denied_by("the public access block forbids a public policy"));
    }
    set_document(door, &scene, "policy", Some(text)).await?;
    Ok(S3Response::new(PutBucketPolicyOutput::default()))
}

pub fn get_bucket_policy_status(
    _door: &S3Door,
    request: S3Request<GetBucketPolicyStatusInput>,
) -> S3Result<S3Response<GetBucketPolicyStatusOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let by_list = bucket.acl.is_public() && !bucket.block.ignore_public_acls;
    let status = PolicyStatus { is_public: Some(bucket.policy_is_public() || by_list) };
    Ok(S3Response::new(GetBucketPolicyStatusOutput { policy_status: Some(status) }))
}

/// Operations that remove a document.
macro_rules! deletions {
    ($($name:ident: $input:ident => $output:ident, $document:literal;)*) => {
        $(
            pub async fn $name(door: &S3Door, request: S3Request<$input>) -> S3Result<S3Response<$output>> {
                let scene = scene(&request)?;
                let bucket = scene.bucket()?;
                if bucket.config.documents.contains_key($document) {
                    set_document(door, &scene, $document, None).await?;
                }
                Ok(S3Response::new($output::default()))
            }
        )*
    };
}

deletions! {
    delete_bucket_encryption: DeleteBucketEncryptionInput => DeleteBucketEncryptionOutput, "encryption";
    delete_bucket_website: DeleteBucketWebsiteInput => DeleteBucketWebsiteOutput, "website";
    delete_bucket_policy: DeleteBucketPolicyInput => DeleteBucketPolicyOutput, "policy";
    delete_bucket_cors: DeleteBucketCorsInput => DeleteBucketCorsOutput, "cors";
    delete_public_access_block: DeletePublicAccessBlockInput => DeletePublicAccessBlockOutput, "public-access-block";
    delete_bucket_ownership_controls: DeleteBucketOwnershipControlsInput => DeleteBucketOwnershipControlsOutput, "ownership";
}

/// Rules for browsers that a bucket may have, as in S3.
const CORS_RULES_MAX: usize = 100;

/// Bytes of all of them, as in S3: browsers that nobody knows ask what they say.
const CORS_BYTES_MAX: usize = 64 << 10;

fn check_cors(rule: &CORSRule) -> S3Result<()> {
    if rule.allowed_origins.is_empty() || rule.allowed_methods.is_empty() {
        return Err(malformed());
    }
    if let Some(method) = rule.allowed_methods.iter().find(|method| !METHODS.contains(&method.as_str())) {
        return Err(s3_error!(
            InvalidRequest,
            "Found unsupported HTTP method in CORS config. Unsupported method is {method}"
        ));
    }
    let origins = rule.allowed_origins.iter().map(|origin| ("AllowedOrigin", origin));
    let headers = rule.allowed_headers.iter().flatten().map(|header| ("AllowedHeader", header));
    if let Some((kind, text)) = origins.chain(headers).find(|(_, text)| text.matches('*').count() > 1) {
        return Err(s3_error!(InvalidRequest, "{kind} \"{text}\" can not have more than one wildcard."));
    }
    let named = rule.allowed_headers.iter().chain(&rule.expose_headers).flatten();
    let is_name = |name: &str| HeaderName::from_bytes(name.replace('*', "x").as_bytes()).is_ok();
    match named.into_iter().find(|name| !is_name(name)) {
        Some(name) => Err(s3_error!(InvalidRequest, "AllowedHeader \"{name}\" contains invalid character.")),
        None => Ok(()),
    }
}

pub fn get_bucket_cors(
    _door: &S3Door,
    request: S3Request<GetBucketCorsInput>,
) -> S3Result<S3Response<GetBucketCorsOutput>> {
    let scene = scene(&request)?;
    let absent = || absent("NoSuchCORSConfiguration", "The CORS configuration does not exist");
    let text = kept(scene.bucket()?, "cors", absent)?;
    let rules = from_xml::<CORSConfiguration>(text).map(|config| config.cors_rules);
    Ok(S3Response::new(GetBucketCorsOutput { cors_rules: rules }))
}

pub async fn put_bucket_cors(
    door: &S3Door,
    request: S3Request<PutBucketCorsInput>,
) -> S3Result<S3Response<PutBucketCorsOutput>> {
    let scene = scene(&request)?;
    let rules = &request.input.cors_configuration.cors_rules;
    if rules.is_empty() || rules.len() > CORS_RULES_MAX {
        return Err(malformed());
    }
    rules.iter().try_for_each(check_cors)?;
    let text = to_xml(&request.input.cors_configuration)?;
    if text.len() > CORS_BYTES_MAX {
        return Err(s3_error!(
            EntityTooLarge,
            "A CORS configuration must have at most {CORS_BYTES_MAX} bytes"
        ));
    }
    set(door, scene.bucket()?, "cors", Some(text)).await?;
    Ok(S3Response::new(PutBucketCorsOutput::default()))
}

pub fn get_public_access_block(
    _door: &S3Door,
    request: S3Request<GetPublicAccessBlockInput>,
) -> S3Result<S3Response<GetPublicAccessBlockOutput>> {
    let scene = scene(&request)?;
    let absent = || {
        absent("NoSuchPublicAccessBlockConfiguration", "The public access block configuration was not found")
    };
    let bucket = scene.bucket()?;
    kept(bucket, "public-access-block", absent)?;
    let public_access_block_configuration = Some(PublicAccessBlockConfiguration {
        block_public_acls: Some(bucket.block.block_public_acls),
        block_public_policy: Some(bucket.block.block_public_policy),
        ignore_public_acls: Some(bucket.block.ignore_public_acls),
        restrict_public_buckets: Some(bucket.block.restrict_public_buckets),
    });
    Ok(S3Response::new(GetPublicAccessBlockOutput { public_access_block_configuration }))
}

pub async fn put_public_access_block(
    door: &S3Door,
    request: S3Request<PutPublicAccessBlockInput>,
) -> S3Result<S3Response<PutPublicAccessBlockOutput>> {
    let scene = scene(&request)?;
    let config = &request.input.public_access_block_configuration;
    if *config == PublicAccessBlockConfiguration::default() {
        return Err(s3_error!(InvalidRequest, "Must specify at least one configuration."));
    }
    let text = to_xml(config)?;
    set_document(door, &scene, "public-access-block", Some(text)).await?;
    Ok(S3Response::new(PutPublicAccessBlockOutput::default()))
}

pub fn get_bucket_ownership_controls(
    _door: &S3Door,
    request: S3Request<GetBucketOwnershipControlsInput>,
) -> S3Result<S3Response<GetBucketOwnershipControlsOutput>> {
    let scene = scene(&request)?;
    let absent = || absent("OwnershipControlsNotFoundError", "The bucket ownership controls were not found");
    let text = kept(scene.bucket()?, "ownership", absent)?;
    Ok(S3Response::new(GetBucketOwnershipControlsOutput { ownership_controls: from_xml(text) }))
}

/// An ownership rule as it is kept.
///
/// # Errors
/// Where there is no such ownership.
pub fn ownership_text(controls: &OwnershipControls) -> S3Result<String> {
    const KNOWN: [&str; 3] = [
        ObjectOwnership::OBJECT_WRITER,
        ObjectOwnership::BUCKET_OWNER_PREFERRED,
        ObjectOwnership::BUCKET_OWNER_ENFORCED,
    ];
    match controls.rules.as_slice() {
        [rule] if KNOWN.contains(&rule.object_ownership.as_str()) => to_xml(controls),
        _ => Err(malformed()),
    }
}

pub async fn put_bucket_ownership_controls(
    door: &S3Door,
    request: S3Request<PutBucketOwnershipControlsInput>,
) -> S3Result<S3Response<PutBucketOwnershipControlsOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let controls = &request.input.ownership_controls;
    let text = ownership_text(controls)?;
    let enforced = controls.rules[0].object_ownership.as_str() == ObjectOwnership::BUCKET_OWNER_ENFORCED;
    if enforced && bucket.acl != holdfast_gateway_bucket::acl::Acl::private(&bucket.config.owner) {
        return Err(error::custom(
            "InvalidBucketAclWithObjectOwnership",
            StatusCode::BAD_REQUEST,
            "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
        ));
    }
    set_document(door, &scene, "ownership", Some(text)).await?;
    Ok(S3Response::new(PutBucketOwnershipControlsOutput::default()))
}

pub fn get_bucket_request_payment(
    _door: &S3Door,
    request: S3Request<GetBucketRequestPaymentInput>,
) -> S3Result<S3Response<GetBucketRequestPaymentOutput>> {
    let scene = scene(&request)?;
    let payer = match scene.bucket()?.config.documents.contains_key("requester-pays") {
        true => Payer::REQUESTER,
        false => Payer::BUCKET_OWNER,
    };
    Ok(S3Response::new(GetBucketRequestPaymentOutput { payer: Some(Payer::from_static(payer)) }))
}

pub async fn put_bucket_request_payment(
    door: &S3Door,
    request: S3Request<PutBucketRequestPaymentInput>,
) -> S3Result<S3Response<PutBucketRequestPaymentOutput>> {
    let scene = scene(&request)?;
    let text = match request.input.request_payment_configuration.payer.as_str() {
        Payer::REQUESTER => Some(Payer::REQUESTER.to_owned()),
        Payer::BUCKET_OWNER => None,
        _ => return Err(malformed()),
    };
    set(door, scene.bucket()?, "requester-pays", text).await?;
    Ok(S3Response::new(PutBucketRequestPaymentOutput::default()))
}
