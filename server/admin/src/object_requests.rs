//! The object browser's details and deletions. They go through the S3 front end as root, so S3's rules apply.

use crate::{
    Admin, AdminError, Code,
    buckets::{find, root_key},
};
use axum::body::{Body, to_bytes};
use holdfast_gateway_common::{REGION, s3_client::Signer};
use holdfast_gateway_server::LocalS3;
use holdfast_meta_raft_server::Meta;
use http_body_util::BodyExt;
use hyper::{
    Method, Request, Response, StatusCode,
    header::{self, HeaderValue},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt::Display, io};
use utoipa::ToSchema;
use xmltree::{Element, XMLNode};

/// The longest XML response that is read. Tags and errors are far smaller.
const XML_MAX: usize = 1 << 20;

const BASE_URL: &str = "http://localhost";

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ObjectAddress {
    pub key: String,
    /// The current version by default.
    pub version_id: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct ObjectDetails {
    pub size: u64,
    /// An HTTP date.
    pub last_modified: Option<String>,
    pub etag: Option<String>,
    pub version_id: Option<String>,
    pub content_type: Option<String>,
    /// Cache-Control, Content-Disposition, Content-Encoding, Content-Language and Expires, in lower case.
    pub headers: BTreeMap<String, String>,
    /// User metadata, without the prefix `x-amz-meta-`.
    pub metadata: BTreeMap<String, String>,
    pub tags: BTreeMap<String, String>,
    /// Base64 by algorithm, such as `crc32`.
    pub checksums: BTreeMap<String, String>,
    pub storage_class: String,
    /// `AES256` or `aws:kms`.
    pub encryption: Option<String>,
    pub kms_key: Option<String>,
    /// `GOVERNANCE` or `COMPLIANCE`.
    pub retention_mode: Option<String>,
    /// RFC 3339.
    pub retain_until: Option<String>,
    pub legal_hold: bool,
    pub replication_status: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct ObjectDeleted {
    /// A delete marker was created or removed.
    pub delete_marker: bool,
    pub version_id: Option<String>,
}

pub(crate) fn internal(error: impl Display) -> AdminError {
    AdminError::new(Code::Internal, error.to_string())
}

/// One object or version, and the means to send S3 requests for it.
pub(crate) struct S3Object<'a> {
    s3: &'a LocalS3,
    signer: Signer,
    bucket: &'a str,
    address: &'a ObjectAddress,
}

impl<'a> S3Object<'a> {
    pub async fn new(
        s3: &'a LocalS3,
        meta: &Meta,
        bucket: &'a str,
        address: &'a ObjectAddress,
    ) -> Result<Self, AdminError> {
        // Without a key, the request would be one on the bucket.
        if address.key.is_empty() {
            return Err(AdminError::invalid("the object key must not be empty"));
        }
        find(meta, bucket).await?;
        let [access, secret] = root_key(meta).await?;
        let signer = Signer::new(BASE_URL.parse().map_err(internal)?, REGION, &access, &secret);
        Ok(Self { s3, signer, bucket, address })
    }

    /// Returns a successful response, whose body is streamed. An unsatisfiable range is not an error here.
    pub async fn send(
        &self,
        method: Method,
        query: &[(&str, &str)],
        headers: &[(String, String)],
        body: Body,
    ) -> Result<Response<Body>, AdminError> {
        let mut query = query.to_vec();
        query.extend(self.address.version_id.as_deref().map(|id| ("versionId", id)));
        let url = self.signer.url(self.bucket, &self.address.key, &query).ok_or_else(|| {
            AdminError::invalid("a key with . or .. between slashes cannot be used here: use an S3 client")
        })?;
        let signed = self.signer.sign(&method, &url, headers, None);
        let mut signed = signed.map_err(|error| AdminError::invalid(error.to_string()))?;
        signed.insert(header::HOST, HeaderValue::from_static("localhost"));
        let request = Request::builder().method(method).uri(url.as_str().trim_start_matches(BASE_URL));
        let mut request = request.body(body.map_err(io::Error::other).boxed_unsync()).map_err(internal)?;
        *request.headers_mut() = signed;
        let response = self.s3.exchange(request).await.map_err(|error| {
            AdminError::new(Code::Unavailable, format!("the transfer was interrupted ({error}): try again"))
        })?;
        let (status, response) = (response.status(), response.map(Body::new));
        if status.is_success() || status == StatusCode::RANGE_NOT_SATISFIABLE {
            return Ok(response);
        }
        let body = to_bytes(response.into_body(), XML_MAX).await.unwrap_or_default();
        Err(refusal(status, Element::parse(&*body).ok().as_ref()))
    }
}

pub(crate) fn child_text(element: &Element, name: &str) -> Option<String> {
    Some(element.get_child(name)?.get_text()?.into_owned())
}

pub(crate) fn header_text(response: &Response<Body>, name: &str) -> Option<String> {
    response.headers().get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
}

/// The document of a successful response. S3 can report a late failure in it.
pub(crate) async fn document(response: Response<Body>) -> Result<Element, AdminError> {
    let body = to_bytes(response.into_body(), XML_MAX).await.map_err(internal)?;
    let root = Element::parse(&*body).map_err(internal)?;
    if root.name == "Error" { Err(refusal(StatusCode::CONFLICT, Some(&root))) } else { Ok(root) }
}

fn refusal(status: StatusCode, error: Option<&Element>) -> AdminError {
    let (code, fallback) = match status {
        // S3 answers 405 for a delete marker.
        StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => {
            (Code::NotFound, "the object or version does not exist")
        }
        // The administrator is authorized, so the cause is Object Lock, a quota or the bucket's policy.
        StatusCode::FORBIDDEN | StatusCode::CONFLICT | StatusCode::INSUFFICIENT_STORAGE => {
            (Code::Conflict, "the bucket's settings do not allow this request")
        }
        StatusCode::PRECONDITION_FAILED => {
            return AdminError::new(
                Code::AlreadyExists,
                "an object with this key exists: replace it or choose another key",
            );
        }
        StatusCode::SERVICE_UNAVAILABLE => (Code::Unavailable, "the cluster is busy: try again"),
        status if status.is_client_error() => {
            (Code::InvalidRequest, "the version ID is not valid, or the object needs a customer-provided key")
        }
        _ => (Code::Internal, "the request failed: see the host's log"),
    };
    let message = error.and_then(|error| child_text(error, "Message").or_else(|| child_text(error, "Code")));
    AdminError::new(code, message.unwrap_or_else(|| fallback.to_owned()))
}

fn details(head: &Response<Body>, tags: BTreeMap<String, String>) -> ObjectDetails {
    let text = |name: &str| header_text(head, name);
    let with_prefix = |prefix: &str| -> BTreeMap<String, String> {
        let names = head.headers().keys().map(|name| name.as_str());
        names.filter_map(|name| Some((name.strip_prefix(prefix)?.to_owned(), text(name)?))).collect()
    };
    let mut checksums = with_prefix("x-amz-checksum-");
    checksums.remove("type");
    let headers = ["cache-control", "content-disposition", "content-encoding", "content-language", "expires"];
    ObjectDetails {
        size: text("content-length").and_then(|size| size.parse().ok()).unwrap_or_default(),
        last_modified: text("last-modified"),
        etag: text("etag").map(|etag| etag.trim_matches('"').to_owned()),
        version_id: text("x-amz-version-id"),
        content_type: text("content-type"),
        headers: headers.into_iter().filter_map(|name| Some((name.to_owned(), text(name)?))).collect(),
        metadata: with_prefix("x-amz-meta-"),
        tags,
        checksums,
        storage_class: text("x-amz-storage-class").unwrap_or_else(|| "STANDARD".to_owned()),
        encryption: text("x-amz-server-side-encryption"),
        kms_key: text("x-amz-server-side-encryption-aws-kms-key-id"),
        retention_mode: text("x-amz-object-lock-mode"),
        retain_until: text("x-amz-object-lock-retain-until-date"),
        legal_hold: text("x-amz-object-lock-legal-hold").is_some_and(|hold| hold == "ON"),
        replication_status: text("x-amz-replication-status"),
    }
}

impl Admin {
    fn local_s3(&self) -> Result<&LocalS3, AdminError> {
        self.s3.get().ok_or_else(|| AdminError::new(Code::Unavailable, "the cluster has no pool yet"))
    }

    /// An object's metadata and tags.
    ///
    /// # Errors
    /// If the object does not exist, or is encrypted with a customer-provided key.
    pub async fn inspect_object(
        &self,
        bucket: String,
        address: ObjectAddress,
    ) -> Result<ObjectDetails, AdminError> {
        let object = S3Object::new(self.local_s3()?, &self.metadata(), &bucket, &address).await?;
        let tagging = object.send(Method::GET, &[("tagging", "")], &[], Body::empty()).await?;
        let tagging = document(tagging).await?;
        let tags: BTreeMap<String, String> = tagging
            .get_child("TagSet")
            .into_iter()
            .flat_map(|set| set.children.iter().filter_map(XMLNode::as_element))
            .filter_map(|tag| Some((child_text(tag, "Key")?, child_text(tag, "Value").unwrap_or_default())))
            .collect();
        let with_checksums = [("x-amz-checksum-mode".to_owned(), "ENABLED".to_owned())];
        let head = object.send(Method::HEAD, &[], &with_checksums, Body::empty()).await?;
        Ok(details(&head, tags))
    }

    /// Deletes an object or one version, as S3's `DeleteObject` does. Retention is never bypassed.
    ///
    /// # Errors
    /// If Object Lock protects the version.
    pub async fn delete_object(
        &self,
        bucket: String,
        address: ObjectAddress,
    ) -> Result<ObjectDeleted, AdminError> {
        let object = S3Object::new(self.local_s3()?, &self.metadata(), &bucket, &address).await?;
        let response = object.send(Method::DELETE, &[], &[], Body::empty()).await?;
        Ok(ObjectDeleted {
            delete_marker: header_text(&response, "x-amz-delete-marker").is_some_and(|flag| flag == "true"),
            version_id: header_text(&response, "x-amz-version-id"),
        })
    }
}
