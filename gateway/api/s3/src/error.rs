//! What went wrong inside, as S3 says it.

use holdfast_core::{kv::KvError, limits::PART_BYTES_MIN};
use holdfast_gateway_bucket::{ErrorKind, GatewayError};
use holdfast_gateway_common::meter::Meter;
use holdfast_gateway_identity::keyring::KeyringError;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::command::Rejection;
use holdfast_meta_raft_server::MetaError;
use hyper::header::HeaderValue;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use s3s::{S3Error, S3ErrorCode, s3_error};
use std::fmt::Display;

/// Takes details of an error to where its document is completed, as `NAME=VALUE`.
pub const DETAIL: &str = "x-holdfast-detail";

/// What of a value is escaped on that way.
const VALUE: &AsciiSet = &CONTROLS.add(b'%');

/// Says more of an error than its message does.
pub trait Detailed {
    /// With an element of its document.
    fn detail(self, name: &str, value: impl Display) -> Self;
}

impl Detailed for S3Error {
    fn detail(mut self, name: &str, value: impl Display) -> Self {
        let mut headers = self.headers().cloned().unwrap_or_default();
        let text = format!("{name}={}", utf8_percent_encode(&value.to_string(), VALUE));
        if let Ok(value) = HeaderValue::from_str(&text) {
            headers.append(DETAIL, value);
        }
        self.set_headers(headers);
        self
    }
}

/// Fails the request for its latest authorization decision. A caller in the resource's account is told the cause, as by AWS.
pub fn denied() -> S3Error {
    match Meter::note(|facts| facts.confirm_denial()?.message.clone()).flatten() {
        Some(message) => s3_error!(AccessDenied, "Access Denied. {message}"),
        None => s3_error!(AccessDenied, "Access Denied"),
    }
}

/// A denial by a rule that is no policy. Only the request's record names it.
pub fn denied_by(rule: &str) -> S3Error {
    Meter::note(|facts| (facts.refusal, facts.error) = (None, format!("AccessDenied: {rule}")));
    s3_error!(AccessDenied, "Access Denied")
}

pub fn no_such_bucket() -> S3Error {
    s3_error!(NoSuchBucket, "The specified bucket does not exist")
}

pub fn no_such_version() -> S3Error {
    s3_error!(NoSuchVersion, "The specified version does not exist.")
}

/// An argument is not what it may be: a header, a parameter of the query or an element of the body.
pub fn argument(name: &str, message: impl Display) -> S3Error {
    s3_error!(InvalidArgument, "{message}").detail("ArgumentName", name)
}

/// An error whose code s3s does not know.
pub fn custom(code: &'static str, status: hyper::StatusCode, message: &str) -> S3Error {
    let mut error = S3Error::with_message(S3ErrorCode::Custom(code.into()), message.to_owned());
    error.set_status_code(status);
    error
}

/// What refuses a body of `length` bytes, if that was said: one that is longer than it says is not too long.
pub fn ingesting(length: Option<u64>) -> impl FnOnce(EngineError) -> S3Error {
    move |failed| match length.is_some() && matches!(failed, EngineError::TooLarge) {
        true => incomplete(),
        false => engine(failed),
    }
}

/// The error of a body whose sender or receiver lost access during the transfer.
#[derive(Debug)]
pub struct Revoked(pub S3Error);

impl std::fmt::Display for Revoked {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "access ended during the transfer: {}", self.0.code().as_str())
    }
}

impl std::error::Error for Revoked {}

/// A body is not the one that `x-amz-content-sha256` says.
pub fn wrong_sha256() -> S3Error {
    let message = "The provided 'x-amz-content-sha256' header does not match what was computed.";
    custom("XAmzContentSHA256Mismatch", hyper::StatusCode::BAD_REQUEST, message)
}

pub fn kv(error: KvError) -> S3Error {
    tracing::error!(%error, "cannot read the metadata");
    s3_error!(InternalError, "We encountered an internal error. Please try again.")
}

pub fn rejection(rejection: &Rejection) -> S3Error {
    match rejection {
        Rejection::NoSuchBucket => no_such_bucket(),
        Rejection::BucketExists => {
            s3_error!(
                BucketAlreadyOwnedByYou,
                "Your previous request to create the named bucket succeeded and you already own it."
            )
        }
        Rejection::BucketNotEmpty => s3_error!(BucketNotEmpty, "The bucket you tried to delete is not empty"),
        Rejection::NoSuchKey => s3_error!(NoSuchKey, "The specified key does not exist."),
        Rejection::BadKey => s3_error!(KeyTooLongError, "Your key is too long"),
        Rejection::PreconditionFailed | Rejection::Overtaken { .. } => {
            s3_error!(PreconditionFailed, "At least one of the pre-conditions you specified did not hold")
        }
        Rejection::NoSuchUpload => s3_error!(
            NoSuchUpload,
            "The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed."
        ),
        Rejection::InvalidPart(number) => s3_error!(
            InvalidPart,
            "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag."
        )
        .detail("PartNumber", number),
        Rejection::InvalidPartOrder => {
            s3_error!(
                InvalidPartOrder,
                "The list of parts was not in ascending order. Parts must be ordered by part number."
            )
        }
        Rejection::PartTooSmall(number) => {
            s3_error!(
                EntityTooSmall,
                "Your proposed upload is smaller than the minimum allowed size"
            )
            .detail("MinSizeAllowed", PART_BYTES_MIN)
            .detail("PartNumber", number)
        }
        Rejection::TooLarge => {
            s3_error!(EntityTooLarge, "Your proposed upload exceeds the maximum allowed size")
        }
        Rejection::Malformed => s3_error!(InvalidRequest, "The request is malformed"),
        Rejection::ChunkGone(_) | Rejection::SegmentGone | Rejection::StaleEpoch { .. } => {
            s3_error!(SlowDown, "The request conflicted with background maintenance. Please try again.")
        }
        Rejection::RequestExpired => s3_error!(RequestTimeTooSkewed, "The request took too long to be retried safely, or the hosts' clocks differ. Please try again."),
        Rejection::NoSuchVersion => no_such_version(),
        Rejection::IsMarker => {
            s3_error!(MethodNotAllowed, "The specified method is not allowed against this resource.")
        }
        Rejection::Locked => {
            s3_error!(AccessDenied, "Access Denied because object protected by object lock.")
        }
        Rejection::BucketState => {
            s3_error!(InvalidRequest, "Bucket is missing Object Lock Configuration")
        }
        Rejection::OverLimit(limit @ holdfast_meta_raft_machine::quotas::Limit::Buckets(_)) => {
            custom("TooManyBuckets", hyper::StatusCode::BAD_REQUEST, &limit.to_string())
        }
        Rejection::OverLimit(limit) => {
            custom("QuotaExceeded", hyper::StatusCode::FORBIDDEN, &limit.to_string())
        }
        Rejection::OverQuota => custom(
            "QuotaExceeded",
            hyper::StatusCode::FORBIDDEN,
            "The bucket owner's storage quota is used up. Delete data or ask an administrator to raise the quota.",
        ),
        Rejection::Superseded | Rejection::WrongPartition => {
            custom("ServiceUnavailable", hyper::StatusCode::SERVICE_UNAVAILABLE, &rejection.to_string())
        }
        Rejection::Full => full("The metadata disk is nearly full. Delete data or enlarge the disk."),
        Rejection::IdentitiesChanged => s3_error!(SlowDown, "Users or policies changed during the request. Please try again."),
        Rejection::NeedsClusterVersion(_) => custom(
            "NotImplemented",
            hyper::StatusCode::NOT_IMPLEMENTED,
            "This operation is not available until every host of the cluster is upgraded",
        ),
        Rejection::NoSuchPg
        | Rejection::BelowQuorum
        | Rejection::Tombstoned
        | Rejection::NoSuchPack
        | Rejection::PackInUse
        | Rejection::NoSuchDevice
        | Rejection::PoolExists
        | Rejection::CollectionStopped(_)
        | Rejection::ClusterExists
        | Rejection::BadToken
        | Rejection::TokenExpired
        | Rejection::RolesNotAllowed
        | Rejection::NameTaken
        | Rejection::NoSuchHost
        | Rejection::PgMoving(_)
        | Rejection::NotYourDevice
        | Rejection::NotReplaceable => {
            tracing::error!(%rejection, "the metadata service rejected a request unexpectedly");
            s3_error!(InternalError, "We encountered an internal error. Please try again.")
        }
    }
}

fn full(message: &str) -> S3Error {
    custom("InsufficientStorage", hyper::StatusCode::INSUFFICIENT_STORAGE, message)
}

/// What `failed` is told as, where it is the `expected` rejection; any other error as always.
pub fn expecting(expected: &Rejection, told: S3Error) -> impl FnOnce(EngineError) -> S3Error {
    move |failed| match matches!(&failed, EngineError::Rejected(rejected) if rejected == expected) {
        true => told,
        false => engine(failed),
    }
}

pub fn engine(error: EngineError) -> S3Error {
    match error {
        EngineError::Rejected(rejected) => rejection(&rejected),
        EngineError::Kv(error) | EngineError::Meta(MetaError::Store(error)) => kv(error),
        EngineError::TooLarge => {
            s3_error!(EntityTooLarge, "Your proposed upload exceeds the maximum allowed size")
        }
        EngineError::Stalled => {
            s3_error!(
                RequestTimeout,
                "Your socket connection to the server was not read from or written to within the timeout period."
            )
        }
        EngineError::Body(source) => match source.downcast::<EngineError>() {
            // The body of a copy comes from here.
            Ok(ours) => engine(*ours),
            Err(source) => match source.downcast::<Revoked>() {
                Ok(revoked) => revoked.0,
                Err(source) => body(&*source),
            },
        },
        EngineError::Full => {
            tracing::warn!("write refused: the devices are full");
            full("The devices are full. Delete data or add devices.")
        }
        EngineError::BelowQuorum { durable, quorum } => {
            tracing::warn!(durable, quorum, "write refused: too few devices are available");
            s3_error!(
                ServiceUnavailable,
                "Too few devices are available to store the object durably. Please try again."
            )
        }
        EngineError::Meta(error) if error.is_passing() && !matches!(error, MetaError::Busy) => {
            tracing::warn!(%error, "the metadata service is unavailable");
            s3_error!(ServiceUnavailable, "The metadata service is unavailable. Please try again.")
        }
        EngineError::Meta(MetaError::Busy) | EngineError::Busy | EngineError::Gone => {
            s3_error!(SlowDown, "Please reduce your request rate")
        }
        EngineError::ShuttingDown
        | EngineError::CacheDir { .. }
        | EngineError::Spool(_)
        | EngineError::Thread(_)
        | EngineError::Archive(_)
        | EngineError::Meta(MetaError::Stopped) => {
            s3_error!(ServiceUnavailable, "The server is shutting down. Please try again.")
        }
        EngineError::BackupUnavailable => s3_error!(
            ServiceUnavailable,
            "The object must be read from the backup, which is unavailable. Please try again."
        ),
        EngineError::DisksUnreachable { pack, .. } => {
            tracing::warn!(%pack, "read refused: too many devices cannot be reached");
            s3_error!(
                ServiceUnavailable,
                "The object is on devices that cannot be reached now. Please try again."
            )
        }
        EngineError::OtherKey => {
            tracing::error!("cannot decrypt an object with its recorded key");
            s3_error!(InternalError, "The object cannot be decrypted")
        }
        EngineError::Unreadable(pack) => {
            tracing::error!(%pack, "an object cannot be read: more shards are lost than parity can replace");
            s3_error!(
                InternalError,
                "The object cannot be read because too many of its shards are missing or damaged"
            )
        }
        EngineError::Meta(error) => {
            tracing::error!(%error, "the metadata service failed");
            s3_error!(InternalError, "We encountered an internal error. Please try again.")
        }
    }
}

/// Why a body ended. s3s's error types are private; what they print is not.
pub fn body(error: &(dyn std::error::Error + Send + Sync + 'static)) -> S3Error {
    let mut text = String::new();
    let mut next: Option<&dyn std::error::Error> = Some(error);
    while let Some(error) = next {
        text.push_str(&error.to_string());
        text.push(' ');
        next = error.source();
    }
    let has = |word: &str| text.contains(word);
    if has("Sha256Mismatch") {
        return wrong_sha256();
    }
    if has("SignatureMismatch") {
        return s3_error!(SignatureDoesNotMatch, "A chunk's signature does not match what was computed.");
    }
    if has("InvalidChunkSizeError") {
        let message = "Only the last chunk is allowed to have a size less than 8192 bytes";
        return custom("InvalidChunkSizeError", hyper::StatusCode::BAD_REQUEST, message);
    }
    if has("MalformedTrailerError") {
        return malformed_trailer();
    }
    tracing::debug!(error = %text, "request body ended early");
    if has("before its last chunk") {
        return s3_error!(IncompleteBody, "The request body terminated unexpectedly");
    }
    incomplete()
}

/// What follows a body is not what its head says.
pub fn malformed_trailer() -> S3Error {
    let message = "The request contained trailing data that was not well-formed or did not conform to our published schema.";
    custom("MalformedTrailerError", hyper::StatusCode::BAD_REQUEST, message)
}

/// A body has another length than it says.
pub fn incomplete() -> S3Error {
    s3_error!(
        IncompleteBody,
        "You did not provide the number of bytes specified by the Content-Length HTTP header"
    )
}

/// An error of the service layer as S3 reports it.
pub fn gateway(error: GatewayError) -> S3Error {
    let (kind, message) = (error.kind(), error.to_string());
    match error {
        GatewayError::Engine(failed) => engine(failed),
        GatewayError::Keyring(KeyringError::Meta(failed)) => engine(failed.into()),
        GatewayError::Keyring(KeyringError::Unknown(_)) => {
            custom("KMS.NotFoundException", hyper::StatusCode::BAD_REQUEST, &message)
        }
        GatewayError::Keyring(KeyringError::Disabled(_)) => {
            custom("KMS.DisabledException", hyper::StatusCode::BAD_REQUEST, &message)
        }
        GatewayError::Keyring(KeyringError::Unavailable(_) | KeyringError::Refused(_)) => {
            custom("ServiceUnavailable", hyper::StatusCode::SERVICE_UNAVAILABLE, &message)
        }
        GatewayError::ConfigurationTooLarge => s3_error!(EntityTooLarge, "{message}"),
        GatewayError::Keyring(KeyringError::Service(_))
        | GatewayError::Identity(_)
        | GatewayError::TooManyShares
        | GatewayError::LinkLimit(_)
        | GatewayError::Locked { .. }
        | GatewayError::Request { .. } => match kind {
            ErrorKind::Unauthenticated | ErrorKind::Denied | ErrorKind::Locked => denied(),
            ErrorKind::Malformed | ErrorKind::NotFound | ErrorKind::Exists | ErrorKind::Invalid => {
                s3_error!(InvalidRequest, "{message}")
            }
            ErrorKind::Conflict | ErrorKind::ChunksGone | ErrorKind::Busy => s3_error!(SlowDown, "{message}"),
            ErrorKind::Quota => rejection(&Rejection::OverQuota),
            ErrorKind::Full => full(&message),
            ErrorKind::Internal => s3_error!(InternalError, "{message}"),
        },
    }
}
