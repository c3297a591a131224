//! Who sends a request, and the guard by which s3s asks that.

use super::Scene;
use crate::{
    S3Door,
    error::{self, Detailed},
};
use holdfast_gateway_identity::{AuthenticationError, Who};
use holdfast_gateway_pipeline::engine::EngineError;
use hyper::HeaderMap;
use s3s::{
    S3Error, S3Result,
    access::{S3Access, S3AccessContext},
    auth::{Credentials, S3Auth, SecretKey},
    s3_error,
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// A request that has queued for longer than this is authorized again.
const SHORT_WAIT: Duration = Duration::from_secs(1);

fn invalid_token() -> S3Error {
    s3_error!(InvalidToken, "The provided token is malformed or otherwise invalid.")
}

impl S3Door {
    /// Who sends a request. Only when its bucket was looked at is it known whether the key that it was checked with is still
    /// good.
    pub(super) async fn sender(&self, given: Option<&Credentials>, headers: &HeaderMap) -> S3Result<Who> {
        let token = headers.get("x-amz-security-token");
        let token = token.map(|token| token.to_str().map_err(|_| invalid_token())).transpose()?;
        match given {
            Some(given) => self.identify(&given.access_key, &given.secret_key, token).await,
            None => Ok(Who::Anonymous),
        }
    }

    /// Whose a key is that a request was just checked with.
    ///
    /// # Errors
    /// Where it is nobody's any more, or its session is over.
    pub async fn identify(&self, access: &str, secret: &SecretKey, token: Option<&str>) -> S3Result<Who> {
        self.identities.identify(access, secret, token).await.map_err(|failed| match failed {
            AuthenticationError::UnknownKey => unknown_key(access),
            AuthenticationError::InvalidToken => invalid_token(),
            AuthenticationError::ExpiredToken => s3_error!(ExpiredToken, "The provided token has expired."),
        })
    }
}

fn unknown_key(access: &str) -> S3Error {
    s3_error!(InvalidAccessKeyId, "The AWS Access Key Id you provided does not exist in our records.")
        .detail("AWSAccessKeyId", access)
}

/// The door's own guard, as s3s asks it.
#[derive(Clone)]
pub struct Guard(pub S3Door);

#[async_trait::async_trait]
impl S3Auth for Guard {
    async fn get_secret_key(&self, access_key: &str) -> S3Result<SecretKey> {
        let found = self.0.identities.secret_of(access_key).await;
        found
            .map_err(|failed| error::engine(EngineError::Meta(failed)))?
            .ok_or_else(|| unknown_key(access_key))
    }
}

#[async_trait::async_trait]
impl S3Access for Guard {
    async fn check(&self, context: &mut S3AccessContext<'_>) -> S3Result<()> {
        let name = crate::rename::operation(context.s3_op().name(), context.uri())?.to_owned();
        holdfast_gateway_common::Operation::set(context.extensions_mut(), &name);
        self.0.judge(context, &name).await?;
        let Some(scene) = context.extensions_mut().get::<Arc<Scene>>().cloned() else { return Ok(()) };
        let start = Instant::now();
        self.0.admit_work(&scene, &name).await?;
        if start.elapsed() > SHORT_WAIT {
            self.0.judge(context, &name).await?;
        }
        Ok(())
    }
}
