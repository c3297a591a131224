//! Thumbnails of the images behind a download link. They count neither as views nor as downloads.

use super::{
    Links, Reply, Visit,
    html::{self, Icon},
};
use crate::{
    api::content::tag,
    thumbnail::{self, Failure, SIDES},
};
use holdfast_gateway_bucket::admission::Party;
use holdfast_gateway_files::{GatewayError, OpenFile};
use hyper::{
    Response, StatusCode,
    header::{self, HeaderValue},
};

impl Links {
    pub(super) async fn send_thumbnail(
        &self,
        visit: &Visit,
        file: &OpenFile,
        size: &[u8],
    ) -> Result<Reply, GatewayError> {
        let (site, texts) = (&visit.site, visit.site.texts);
        let refuse =
            |status: StatusCode, why: &str| html::message(site, status, Icon::Alert, texts.no_thumbnail, why);
        if !visit.allows_previews() {
            return Ok(refuse(StatusCode::FORBIDDEN, texts.limited));
        }
        let side = match size {
            b"" | b"small" => SIDES[0],
            b"large" => SIDES[1],
            _ => return Ok(refuse(StatusCode::BAD_REQUEST, texts.thumbnail_sizes)),
        };
        let mut response = Response::new(s3s::Body::empty());
        html::protect(response.headers_mut());
        // The browser asks each time, so its copy ends with the link.
        response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
        if tag(response.headers_mut(), &visit.head.headers, &format!("{}-{side}", file.version.etag)) {
            *response.status_mut() = StatusCode::NOT_MODIFIED;
            return Ok(response);
        }
        match thumbnail::of_file(self.files.gateway(), &Party::anonymous(visit.peer), file, side).await {
            Ok(thumbnail) => {
                response.headers_mut().extend(thumbnail.headers());
                *response.body_mut() = s3s::Body::from(thumbnail.bytes);
                Ok(response)
            }
            Err(Failure::Refused(_)) => Ok(refuse(StatusCode::BAD_REQUEST, texts.thumbnail_formats)),
            Err(Failure::Throttled(_)) => Ok(html::throttled(site)),
            Err(Failure::Read(error)) => Err(error),
        }
    }
}
