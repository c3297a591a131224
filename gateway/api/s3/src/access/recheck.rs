//! Authorizes a long download, upload or copy again, so that a revoked key, a disabled user or a new policy ends it.

use super::{Scene, actions::rule_of, facts::Facts};
use crate::{S3Door, error};
use bytes::Bytes;
use futures::{FutureExt, Stream};
use holdfast_gateway_bucket::{
    BucketView,
    recheck::{Authorization, Guarded, Recheck},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{Who, session};
use s3s::{S3Error, S3ErrorCode, S3Result};
use std::{sync::Arc, time::Duration};

/// A write that is older than this is authorized again before its commit. Faster ones need no further metadata read.
const COMMIT_RECHECK_MS: u64 = 1000;

/// What a request does with a key.
#[derive(Clone, Copy)]
pub enum Transfer {
    Read { names_version: bool },
    Write,
}

/// Whether a failed authorization says that access has ended, and not that the metadata service is down.
fn is_refusal(failed: &S3Error) -> bool {
    !failed.status_code().is_some_and(|status| status.is_server_error())
}

/// Runs `work`, which sends nothing to the client, and calls `authorize` at each `interval` meanwhile.
///
/// # Errors
/// If the caller loses access. The work is then cancelled.
pub async fn unless_revoked<T, F>(
    work: impl Future<Output = T>,
    interval: Duration,
    authorize: impl Fn() -> F,
) -> S3Result<T>
where
    F: Future<Output = S3Result<()>>,
{
    let refusal = async move {
        loop {
            tokio::time::sleep(interval).await;
            if let Some(failed) = authorize().await.err().filter(is_refusal) {
                return failed;
            }
        }
    };
    tokio::select! {
        done = work => Ok(done),
        failed = refusal => Err(failed),
    }
}

impl S3Door {
    async fn current_bucket(&self, scene: &Scene) -> S3Result<Arc<BucketView>> {
        let before = scene.bucket()?;
        let (bucket, _) = self.look(&before.bucket.name, None).await?;
        bucket.filter(|bucket| bucket.bucket.id == before.bucket.id).ok_or_else(error::no_such_bucket)
    }

    /// The same request with the present time, caller and bucket, for the next step of one that takes many.
    ///
    /// # Errors
    /// If the bucket is gone, or the key or the session is no longer valid.
    pub async fn refreshed(&self, scene: &Scene) -> S3Result<Scene> {
        let bucket = self.current_bucket(scene).await?;
        let who = self.sender(scene.credentials.as_deref(), &scene.facts.headers).await?;
        let facts = Arc::new(Facts { now_ms: unix_ms(), ..Facts::clone(&scene.facts) });
        let now = Scene::new(who, Some(bucket), scene.object.clone(), scene.visit, facts);
        Ok(Scene { credentials: scene.credentials.clone(), ..now })
    }

    async fn reauthorize(&self, scene: &Scene, key: &str, transfer: Transfer) -> S3Result<()> {
        let bucket = self.current_bucket(scene).await?;
        let who = match self.sender(scene.credentials.as_deref(), &scene.facts.headers).await {
            // As in S3, a transfer may outlast the session that began it.
            Err(failed) if *failed.code() == S3ErrorCode::ExpiredToken => {
                self.session_at_start(scene).await.ok_or(failed)?
            }
            who => who?,
        };
        let (operation, names_version) = match transfer {
            Transfer::Read { names_version } => ("GetObject", names_version),
            Transfer::Write => ("PutObject", false),
        };
        let now = Scene::new(who, Some(bucket), scene.object.clone(), scene.visit, scene.facts.clone());
        now.check(rule_of(operation).ok_or_else(error::denied)?, Some(key), names_version)
    }

    /// The holder of a session that was valid when the request began, unless it has been revoked.
    async fn session_at_start(&self, scene: &Scene) -> Option<Who> {
        let (identities, access) = (&self.identities, &scene.credentials.as_ref()?.access_key);
        let token = scene.facts.headers.get("x-amz-security-token")?.to_str().ok()?;
        session::resolve(&identities.keyring, &identities.directory, access, token, scene.facts.now_ms)
            .await
            .ok()
    }

    /// Authorizes a slow request again before its write commits.
    ///
    /// # Errors
    /// If the caller has lost access.
    pub async fn recheck_before_commit(&self, scene: &Scene, key: &str, transfer: Transfer) -> S3Result<()> {
        if unix_ms().saturating_sub(scene.facts.now_ms) < COMMIT_RECHECK_MS {
            return Ok(());
        }
        Box::pin(self.reauthorize(scene, key, transfer)).await
    }

    /// A body that breaks off with `revoked` when the caller loses access. An outage of the metadata service does not end it.
    pub fn while_allowed<S, E>(
        &self,
        scene: &Arc<Scene>,
        key: &str,
        transfer: Transfer,
        body: S,
        revoked: fn(error::Revoked) -> E,
    ) -> Guarded<S, E, impl Fn() -> Authorization<E> + Send + Sync + Unpin + use<S, E>>
    where
        S: Stream<Item = Result<Bytes, E>> + Unpin,
        E: Send + 'static,
    {
        let request = Arc::new((self.clone(), scene.clone(), key.to_owned()));
        Recheck::default().guard(body, move || {
            let request = request.clone();
            async move {
                match request.0.reauthorize(&request.1, &request.2, transfer).await {
                    Err(failed) if is_refusal(&failed) => Err(revoked(error::Revoked(failed))),
                    Ok(()) | Err(_) => Ok(()),
                }
            }
            .boxed()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future;
    use std::cell::Cell;

    #[tokio::test]
    async fn a_refusal_cancels_work_and_an_outage_does_not() {
        let (interval, checks) = (Duration::from_millis(1), Cell::new(0));
        let authorize = || {
            checks.set(checks.get() + 1);
            future::ready(match checks.get() {
                1 => Ok(()),
                2 => Err(S3Error::new(S3ErrorCode::ServiceUnavailable)),
                _ => Err(S3Error::new(S3ErrorCode::AccessDenied)),
            })
        };
        let ended = unless_revoked(future::pending::<()>(), interval, authorize).await;
        assert_eq!(*ended.expect_err("access has ended").code(), S3ErrorCode::AccessDenied);
        assert_eq!(checks.get(), 3);
        assert_eq!(unless_revoked(future::ready(7), Duration::from_secs(60), authorize).await.ok(), Some(7));
    }
}
