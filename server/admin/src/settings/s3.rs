//! Sends the requests for S3's documents to an S3 front end, which has their rules.

use crate::{Admin, AdminError, Code, buckets::root_key};
use bytes::Bytes;
use holdfast_gateway_bucket::kinds::{self, Input};
use holdfast_gateway_server::LocalS3;
use holdfast_meta_raft_server::{Meta, RemoteMeta};
use holdfast_net::Answer;
use holdfast_proto::{AdminResponse, Failure, SettingRequest, call, failure, reply};
use hyper::{Method, StatusCode};
use std::time::Duration;

/// A member waits 20 seconds for a quorum.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy)]
pub enum S3Route<'a> {
    /// `None` until the cluster has a pool.
    Local(Option<&'a LocalS3>),
    /// A command that runs with the operator identity has no front end of its own.
    Members(&'a RemoteMeta),
}

impl Admin {
    pub(crate) fn s3_route(&self) -> S3Route<'_> {
        if self.member.is_some() { S3Route::Local(self.s3.get()) } else { S3Route::Members(&self.meta) }
    }
}

/// A member's side of a [`SettingRequest`]. The caller must be the operator.
///
/// # Errors
/// If the request is for no declared setting, or this member cannot serve it.
pub async fn answer(s3: Option<&LocalS3>, request: SettingRequest, body: Bytes) -> Answer {
    let malformed = || Failure::new(failure::Code::BadRequest, "this is no request for a bucket setting");
    let (Some(Input::S3(document)), Ok(method), Ok(body)) = (
        kinds::named(&request.subresource).map(|kind| &kind.input),
        request.method.parse(),
        str::from_utf8(&body),
    ) else {
        return Err(malformed());
    };
    let s3 = s3.ok_or_else(|| Failure::new(failure::Code::Internal, "it has no pool yet"))?;
    let sent = S3Route::Local(Some(s3))
        .exchange(s3.gateway().meta(), method, (&request.bucket, document.subresource), body)
        .await;
    let (status, body) = sent.map_err(|error| Failure::new(failure::Code::Internal, error.to_string()))?;
    Ok((reply::Result::Admin(AdminResponse { status: status.as_u16().into() }), body))
}

impl S3Route<'_> {
    async fn exchange(
        self,
        meta: &Meta,
        method: Method,
        (bucket, subresource): (&str, &'static str),
        body: &str,
    ) -> Result<(StatusCode, Bytes), AdminError> {
        let members = match self {
            Self::Local(None) => {
                return Err(AdminError::new(Code::Unavailable, "the cluster has no pool yet"));
            }
            Self::Local(Some(s3)) => {
                let sent =
                    s3.send(root_key(meta).await?, method, bucket, Some(subresource), body.to_owned()).await;
                return sent.map_err(|error| AdminError::new(Code::Internal, error.to_string()));
            }
            Self::Members(remote) => remote.members(),
        };
        let request = SettingRequest {
            method: method.to_string(),
            bucket: bucket.to_owned(),
            subresource: subresource.to_owned(),
        };
        let mut cause = String::new();
        // Such a request can be repeated without harm.
        for member in members {
            match member.call(call::Method::Setting(request.clone()), body.to_owned().into(), TIMEOUT).await {
                Ok((reply::Result::Admin(AdminResponse { status }), body)) => {
                    let status =
                        u16::try_from(status).ok().and_then(|status| StatusCode::from_u16(status).ok());
                    return Ok((status.unwrap_or(StatusCode::BAD_GATEWAY), body));
                }
                Ok(_) => {}
                Err(error) => cause = format!(" ({error})"),
            }
        }
        let text = format!(
            "no metadata member takes the setting: check that one runs this release and has a pool{cause}"
        );
        Err(AdminError::new(Code::Unavailable, text))
    }

    /// Sends a request for a setting, as root. `None` if S3 has no such document.
    pub(super) async fn send(
        self,
        meta: &Meta,
        method: Method,
        setting: (&str, &'static str),
        body: &str,
    ) -> Result<Option<String>, AdminError> {
        let (status, body) = self.exchange(meta, method.clone(), setting, body).await?;
        if status.is_success() {
            return Ok(Some(String::from_utf8_lossy(&body).into_owned()));
        }
        let error = xmltree::Element::parse(&*body).ok();
        let message = error.and_then(|error| {
            Some(error.get_child("Message").or(error.get_child("Code"))?.get_text()?.into_owned())
        });
        match status {
            StatusCode::NOT_FOUND if method == Method::GET => Ok(None),
            StatusCode::SERVICE_UNAVAILABLE => {
                Err(AdminError::new(Code::Unavailable, message.unwrap_or_default()))
            }
            _ => Err(AdminError::invalid(message.unwrap_or_else(|| status.to_string()))),
        }
    }
}
