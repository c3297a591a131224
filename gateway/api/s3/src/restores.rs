//! RestoreObject. Nothing here is archived so that it could not be read: what has one of S3's archive classes is there at once,
//! restored or not. Programs that restore before they read are told what they wait for.

use super::{
    S3Door,
    access::scene,
    attributes::{http_date, timestamp},
    classes::documents_of,
    documents::malformed,
    error::Detailed,
};
use holdfast_gateway_bucket::{BucketView, classes::class_of, lifecycle::rules::Day};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    command::VersionChange,
    records::{Extra, VersionName},
};
use hyper::StatusCode;
use s3s::{
    S3Error, S3Request, S3Response, S3Result,
    dto::{
        OptionalObjectAttributes, OptionalObjectAttributesList, RestoreObjectInput, RestoreObjectOutput,
        RestoreStatus,
    },
    s3_error,
};

/// Classes whose objects S3 restores before they can be read.
const ARCHIVES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

/// Under this name a version says until when it is restored, in milliseconds since 1970.
const RESTORED: &str = "restored";

/// Until when something is restored that says so, if it still is.
fn until(text: Option<&String>) -> Option<u64> {
    text?.parse().ok().filter(|until| *until > unix_ms())
}

/// What `x-amz-restore` says of a version.
pub fn shown_restore(extra: &Extra) -> Option<String> {
    let date = http_date(until(extra.documents.get(RESTORED))?)?;
    Some(format!("ongoing-request=\"false\", expiry-date=\"{date}\""))
}

/// What listings say of versions in the order asked, where `wanted` names it.
///
/// # Errors
/// Where the metadata cannot be read.
pub async fn restores_of(
    door: &S3Door,
    bucket: &BucketView,
    wanted: Option<&OptionalObjectAttributesList>,
    versions: impl Iterator<Item = (Vec<u8>, Option<VersionName>)>,
) -> S3Result<std::vec::IntoIter<Option<RestoreStatus>>> {
    let is_wanted =
        |name: &OptionalObjectAttributes| name.as_str() == OptionalObjectAttributes::RESTORE_STATUS;
    let known = match wanted.is_some_and(|names| names.iter().any(is_wanted)) {
        true => documents_of(door, bucket, RESTORED, versions).await?,
        false => Vec::new(),
    };
    let status = |text: Option<String>| {
        let restore_expiry_date = Some(timestamp(until(text.as_ref())?));
        Some(RestoreStatus { is_restore_in_progress: Some(false), restore_expiry_date })
    };
    Ok(known.into_iter().map(status).collect::<Vec<_>>().into_iter())
}

fn not_archived(class: &str) -> S3Error {
    s3_error!(InvalidObjectState, "Restore is not allowed for the object's current storage class")
        .detail("StorageClass", class)
}

pub async fn restore_object(
    door: &S3Door,
    request: S3Request<RestoreObjectInput>,
) -> S3Result<S3Response<RestoreObjectOutput>> {
    let scene = scene(&request)?;
    let input = request.input;
    let wanted = input.restore_request.ok_or_else(malformed)?;
    if wanted.type_.is_some() || wanted.select_parameters.is_some() || wanted.output_location.is_some() {
        return Err(s3_error!(
            NotImplemented,
            "Restore requests with Type, SelectParameters or OutputLocation are not implemented"
        ));
    }
    let days = u64::try_from(wanted.days.ok_or_else(malformed)?).ok().filter(|days| *days > 0);
    let days = days.ok_or_else(|| s3_error!(InvalidArgument, "Days must be a positive integer"))?;
    // Until the midnight after, as in S3.
    let text = Day::REAL.after(unix_ms(), days).to_string();
    let version = input.version_id.as_deref();
    let changed =
        door.change_version(&scene, "RestoreObject", &input.key, version, |_, object| {
            match class_of(&object.extra) {
                Some(class) if ARCHIVES.contains(&class) => {
                    Ok(VersionChange::Document(RESTORED.to_owned(), Some(text.clone())))
                }
                other => Err(not_archived(other.unwrap_or(holdfast_gateway_bucket::classes::STANDARD))),
            }
        });
    let was = changed.await?;
    let mut response = S3Response::new(RestoreObjectOutput::default());
    if shown_restore(&was.extra).is_none() {
        response.extensions.insert(crate::http::Status(StatusCode::ACCEPTED));
    }
    Ok(response)
}
