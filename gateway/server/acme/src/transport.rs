//! Sends ACME requests with the gateway's own HTTP client.

use crate::{
    Settings,
    failure::{Cause, Failure},
};
use bytes::Bytes;
use holdfast_gateway_common::outbound;
use http::{Request, Response};
use http_body_util::{BodyExt, Limited};
use instant_acme::{Account, AccountBuilder, BodyWrapper, BytesResponse, Error, HttpClient};
use std::{pin::Pin, time::Duration};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The largest response is a chain, which must fit in an attached record.
const RESPONSE_BYTES_MAX: usize = 40 << 10;

struct Transport(reqwest::Client);

pub(crate) fn account_builder(settings: &Settings) -> Result<AccountBuilder, Failure> {
    let client =
        outbound::client_with_proxy(REQUEST_TIMEOUT, &settings.directory, settings.ca_pem.as_deref());
    let client = client.map_err(|message| Failure::new(Cause::Transient, message))?;
    Ok(Account::builder_with_http(Box::new(Transport(client))))
}

async fn send(client: reqwest::Client, request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse, Error> {
    let host = request.uri().host().unwrap_or_default().to_owned();
    let failed = |error: reqwest::Error| {
        Error::Other(format!("cannot reach the CA at {host}: {}", outbound::explain(error)).into())
    };
    let (parts, body) = request.into_parts();
    let body: Bytes = body.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
    let request = reqwest::Request::try_from(Request::from_parts(parts, body)).map_err(failed)?;
    let response: Response<reqwest::Body> = client.execute(request).await.map_err(failed)?.into();
    Ok(BytesResponse::from(response.map(|body| Limited::new(body, RESPONSE_BYTES_MAX))))
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        Box::pin(send(self.0.clone(), request))
    }
}
