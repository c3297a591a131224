//! The encryption headers of S3 requests and responses, and the operations on a bucket's default encryption.

use crate::{
    S3Door,
    access::{Scene, scene},
    documents::{kept, malformed, set, to_xml},
    error::{self, argument},
    extras::header,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_gateway_bucket::{
    BucketView,
    encryption::{BY_SYSTEM, Brought, Default, Encryption, Told},
    xml::from_xml,
};
use holdfast_gateway_md5::Md5;
use holdfast_meta_raft_machine::records::{ENCRYPTION, Extra};
use hyper::{HeaderMap, StatusCode};
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        self, GetBucketEncryptionInput, GetBucketEncryptionOutput, PutBucketEncryptionInput,
        PutBucketEncryptionOutput, ServerSideEncryption, ServerSideEncryptionConfiguration,
    },
    s3_error,
};

const METHOD: &str = "x-amz-server-side-encryption";
const KMS_KEY: &str = "x-amz-server-side-encryption-aws-kms-key-id";
const CUSTOMER: [&str; 3] = [
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-server-side-encryption-customer-key-md5",
];
const SOURCE_CUSTOMER: [&str; 3] = [
    "x-amz-copy-source-server-side-encryption-customer-algorithm",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-copy-source-server-side-encryption-customer-key-md5",
];

/// The key in headers of these names: algorithm, key and the key's MD5.
fn brought(headers: &HeaderMap, names: [&str; 3]) -> S3Result<Option<Brought>> {
    let [algorithm, key, md5] = names.map(|name| header(headers, name));
    let (algorithm, key, md5) = (algorithm?, key?, md5?);
    if algorithm.is_none() && key.is_none() && md5.is_none() {
        return Ok(None);
    }
    let wrong = |message: &str| {
        let message = format_args!(
            "Requests specifying Server Side Encryption with Customer provided keys must provide {message}"
        );
        argument(METHOD, message)
    };
    let algorithm = algorithm.ok_or_else(|| wrong("a valid encryption algorithm."))?;
    let key = key.ok_or_else(|| wrong("an appropriate secret key."))?;
    let md5 = md5.ok_or_else(|| wrong("the client calculated MD5 of the secret key."))?;
    if algorithm != "AES256" {
        return Err(error::custom(
            "InvalidEncryptionAlgorithmError",
            StatusCode::BAD_REQUEST,
            "The Encryption request you specified is not valid. Supported value: AES256.",
        ));
    }
    let bytes = BASE64_STANDARD.decode(key).ok().and_then(|key| <[u8; 32]>::try_from(key).ok());
    let Some(key) = bytes else {
        return Err(argument(METHOD, "The secret key was invalid for the specified algorithm."));
    };
    let mut sum = Md5::default();
    sum.update(&key);
    if BASE64_STANDARD.encode(sum.finish()) != md5 {
        let message = "The calculated MD5 hash of the key did not match the hash that was provided.";
        return Err(argument(METHOD, message));
    }
    Ok(Some(Brought { key, md5: md5.to_owned() }))
}

/// Refuses a malformed KMS encryption context.
fn check_context(context: &str) -> S3Result<()> {
    let is_map = |text: &str| {
        let bytes = BASE64_STANDARD.decode(text).ok();
        bytes.is_some_and(|bytes| {
            serde_json::from_slice::<std::collections::BTreeMap<String, String>>(&bytes).is_ok()
        })
    };
    if context.len() > 8192 || !is_map(context) {
        return Err(s3_error!(
            InvalidArgument,
            "The header 'x-amz-server-side-encryption-context' shall be Base64-encoded UTF-8 string holding JSON which represents a string-string map"
        ));
    }
    Ok(())
}

async fn opened(
    door: &S3Door,
    scene: &Scene,
    key: Option<Brought>,
    extra: &Extra,
) -> S3Result<Option<Encryption>> {
    Encryption::opened(door, Some(scene), key, extra).await.map_err(error::gateway)
}

/// How the object of a write is to be encrypted.
///
/// # Errors
/// Where the request is malformed, or may not use the key.
pub async fn of_write(
    door: &S3Door,
    scene: &Scene,
    headers: &HeaderMap,
    bucket: &BucketView,
) -> S3Result<Option<Encryption>> {
    let (customer_key, method) = (brought(headers, CUSTOMER)?, header(headers, METHOD)?);
    let key = header(headers, KMS_KEY)?;
    if key.is_some() && method != Some(ServerSideEncryption::AWS_KMS) {
        return Err(s3_error!(
            InvalidArgument,
            "Server Side Encryption with AWS KMS managed key requires HTTP header x-amz-server-side-encryption : aws:kms"
        ));
    }
    match (customer_key, method) {
        (Some(_), Some(_)) => Err(argument(
            METHOD,
            "Server Side Encryption with Customer provided key is incompatible with the encryption method specified",
        )),
        (Some(key), None) => Ok(Some(Encryption::with_customer_key(key))),
        (None, Some(ServerSideEncryption::AES256)) => {
            Encryption::system(door).await.map(Some).map_err(error::gateway)
        }
        (None, Some(ServerSideEncryption::AWS_KMS)) => {
            let context = header(headers, "x-amz-server-side-encryption-context")?;
            let wanted = header(headers, "x-amz-server-side-encryption-bucket-key-enabled")?;
            let by_default = matches!(&bucket.encryption, Some(Ok(Default::Kms { bucket_key: true, .. })));
            let bucket_key = wanted.map_or(by_default, |wanted| wanted.eq_ignore_ascii_case("true"));
            let encryption =
                Encryption::kms(door, Some(scene), key, context, bucket_key).await.map_err(error::gateway)?;
            context.map_or(Ok(()), check_context)?;
            Ok(Some(encryption))
        }
        (None, Some(_)) => {
            Err(s3_error!(InvalidArgument, "The encryption method specified is not supported"))
        }
        (None, None) => Encryption::by_default(door, Some(scene), bucket).await.map_err(error::gateway),
    }
}

/// How an object opens, for a request that reads it.
///
/// # Errors
/// Where the request does not bring the key, or may not use it.
pub async fn of_read(
    door: &S3Door,
    scene: &Scene,
    headers: &HeaderMap,
    extra: &Extra,
) -> S3Result<Option<Encryption>> {
    if headers.contains_key(METHOD) || headers.contains_key(KMS_KEY) {
        return Err(s3_error!(
            InvalidArgument,
            "x-amz-server-side-encryption header is not supported for this operation."
        ));
    }
    opened(door, scene, brought(headers, CUSTOMER)?, extra).await
}

/// What a request is told that reads no bytes: to learn of a key that the system has takes no leave to use it, but for the
/// checksum of what it encrypts.
///
/// # Errors
/// See [`of_read`].
pub async fn of_head(
    door: &S3Door,
    scene: &Scene,
    headers: &HeaderMap,
    extra: &Extra,
    with_checksum: bool,
) -> S3Result<Option<Told>> {
    let is_told = !with_checksum && ![METHOD, KMS_KEY].iter().any(|name| headers.contains_key(*name));
    match Told::of(extra).filter(|told| told.kms_key().is_some()) {
        Some(told) if is_told && brought(headers, CUSTOMER)?.is_none() => Ok(Some(told)),
        _ => {
            let opened = of_read(door, scene, headers, extra).await?;
            Ok(opened.map(|opened| opened.as_ref().clone()))
        }
    }
}

/// The same of a copy's source.
///
/// # Errors
/// See [`of_read`].
pub async fn of_source(
    door: &S3Door,
    scene: &Scene,
    headers: &HeaderMap,
    extra: &Extra,
) -> S3Result<Option<Encryption>> {
    opened(door, scene, brought(headers, SOURCE_CUSTOMER)?, extra).await
}

/// How the parts of an upload are encrypted.
///
/// # Errors
/// See [`of_read`].
pub async fn of_part(
    door: &S3Door,
    scene: &Scene,
    headers: &HeaderMap,
    upload: &Extra,
) -> S3Result<Option<Encryption>> {
    opened(door, scene, brought(headers, CUSTOMER)?, upload).await
}

/// How the bytes are encrypted that are appended to an object: as the object is.
///
/// # Errors
/// If the request or the bucket asks for another encryption, or the caller may not use the key.
pub async fn of_append(
    door: &S3Door,
    scene: &Scene,
    headers: &HeaderMap,
    object: &Extra,
) -> S3Result<Option<Encryption>> {
    let mismatch = |message| error::custom("EncryptionTypeMismatch", StatusCode::BAD_REQUEST, message);
    if headers.contains_key(METHOD) || headers.contains_key(KMS_KEY) {
        let wanted = of_write(door, scene, headers, scene.bucket()?).await?;
        if !wanted.zip(Told::of(object)).is_some_and(|(wanted, has)| has.has_same_key(wanted.as_ref())) {
            return Err(mismatch(
                "The request names another encryption than the object has. Leave it out, or name the object's.",
            ));
        }
    }
    let encryption = of_part(door, scene, headers, object).await?;
    if encryption.is_none() && scene.bucket()?.encryption.is_some() {
        return Err(mismatch(
            "The bucket encrypts new data, and the object is not encrypted. Copy it onto itself, and then append.",
        ));
    }
    // This authorizes the key for writing. The object keeps the key's earlier version.
    Encryption::as_before(door, scene, object).await.map_err(error::gateway)?;
    Ok(encryption)
}

/// The headers with which a request would have asked for an object's encryption.
pub fn headers_of(object: &Extra) -> [(&'static str, Option<String>); 3] {
    let told = Told::of(object);
    [
        (METHOD, told.as_ref().and_then(Told::method).map(|method| method.as_str().to_owned())),
        (KMS_KEY, told.as_ref().and_then(Told::kms_key)),
        (CUSTOMER[0], Encryption::is_by_client(object).then(|| "AES256".to_owned())),
    ]
}

/// Checks the key that the completion of an upload brings. Where a client's key encrypts, it must bring one if the upload was
/// begun with a checksum.
///
/// # Errors
/// See [`of_read`].
pub async fn check_completion(
    door: &S3Door,
    scene: &Scene,
    upload: &Extra,
    has_checksum: bool,
) -> S3Result<()> {
    let key = brought(scene.headers(), CUSTOMER)?;
    match key.is_none() && !has_checksum && Encryption::is_by_client(upload) {
        true => Ok(()),
        false => opened(door, scene, key, upload).await.map(drop),
    }
}

/// Sets the fields that answers about encrypted objects share.
macro_rules! set_encryption {
    ($output:expr, $encryption:expr) => {
        if let Some(encryption) = $encryption {
            let told: &holdfast_gateway_bucket::encryption::Told = encryption.as_ref();
            $output.server_side_encryption = told.method();
            $output.ssekms_key_id = told.kms_key();
            $output.bucket_key_enabled = told.bucket_key();
            $output.sse_customer_algorithm = told.customer_md5.as_ref().map(|_| "AES256".to_owned());
            $output.sse_customer_key_md5 = told.customer_md5.clone();
        }
    };
}
pub(crate) use set_encryption;

pub fn get_bucket_encryption(
    _door: &S3Door,
    request: S3Request<GetBucketEncryptionInput>,
) -> S3Result<S3Response<GetBucketEncryptionOutput>> {
    let scene = scene(&request)?;
    let absent = || {
        error::custom(
            "ServerSideEncryptionConfigurationNotFoundError",
            StatusCode::NOT_FOUND,
            "The server side encryption configuration was not found",
        )
    };
    let bucket = scene.bucket()?;
    let text = match kept(bucket, ENCRYPTION, absent) {
        Err(absent) if bucket.encryption.is_none() => return Err(absent),
        text => text.map_or(BY_SYSTEM, String::as_str),
    };
    let mut config = from_xml::<ServerSideEncryptionConfiguration>(text);
    for rule in config.iter_mut().flat_map(|config| &mut config.rules) {
        rule.bucket_key_enabled.get_or_insert(false);
    }
    Ok(S3Response::new(GetBucketEncryptionOutput { server_side_encryption_configuration: config }))
}

pub async fn put_bucket_encryption(
    door: &S3Door,
    request: S3Request<PutBucketEncryptionInput>,
) -> S3Result<S3Response<PutBucketEncryptionOutput>> {
    let scene = scene(&request)?;
    let text = to_xml(&request.input.server_side_encryption_configuration)?;
    let named = |rule: &dto::ServerSideEncryptionRule| {
        let by_default = rule.apply_server_side_encryption_by_default.as_ref();
        by_default.and_then(|by_default| by_default.kms_master_key_id.clone())
    };
    let rules = &request.input.server_side_encryption_configuration.rules;
    if rules.iter().filter_map(named).any(|key| key.contains(char::is_control)) {
        return Err(malformed());
    }
    let stray = match Default::read(&text) {
        Ok(Default::System) => rules.iter().any(|rule| named(rule).is_some()),
        Ok(Default::Kms { .. }) => false,
        Err(()) => return Err(malformed()),
    };
    if rules.len() != 1 {
        return Err(malformed());
    }
    if stray {
        return Err(argument(
            "ApplyServerSideEncryptionByDefault",
            "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse",
        ));
    }
    set(door, scene.bucket()?, ENCRYPTION, Some(text)).await?;
    Ok(S3Response::new(PutBucketEncryptionOutput::default()))
}
