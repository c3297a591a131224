//! Creates and deletes the bucket of a run.

use super::{
    balancer::{Balancer, Request},
    in_parallel, note, removal_hint,
};
use std::{
    sync::OnceLock,
    time::{Duration, Instant},
};

const LIST: &[(&str, &str)] = &[("list-type", "2")];

/// Creates the bucket, and checks that every endpoint that is up can see it.
pub fn create(balancer: &Balancer, bucket: &str, wait: Duration) -> Result<(), String> {
    let (path, deadline) = (format!("/{bucket}"), Instant::now() + wait);
    let list = Request { query: LIST, ..Request::new("GET", &path) };
    let failed = |reason| format!("cannot create bucket {bucket}: {reason}");
    // CreateBucket may also succeed for a bucket that the caller already owns.
    if balancer.send_until(deadline, 0, &list).map_err(failed)?.status != 404 {
        return Err(failed(
            "the endpoint answers as if it existed. Check that the URL is an S3 endpoint".into(),
        ));
    }
    balancer.send_until(deadline, 0, &Request::new("PUT", &path)).map_err(failed)?;
    for mut cursor in 0..balancer.count() {
        let error = match balancer.send(&mut cursor, &list) {
            Ok(response) if response.status == 404 => format!(
                "{} does not see the new bucket. All endpoints must belong to one cluster",
                balancer.last_used(cursor)
            ),
            Err(failure) if failure.permanent => failure.reason,
            Ok(_) | Err(_) => continue,
        };
        let delete = Request::new("DELETE", &path);
        if !balancer.send_until(deadline, 0, &delete).is_ok_and(|response| response.status == 204) {
            note(&format!("The empty bucket is left. {}", removal_hint(bucket)));
        }
        return Err(error);
    }
    Ok(())
}

/// Deletes the bucket's objects, then the bucket. Gives up after `wait` without progress.
pub fn remove(balancer: &Balancer, bucket: &str, threads: usize, wait: Duration) -> Result<(), String> {
    let path = format!("/{bucket}");
    let send = |cursor, request: &Request| balancer.send_until(Instant::now() + wait, cursor, request);
    let mut previous = None;
    loop {
        let keys = send(0, &Request { query: LIST, ..Request::new("GET", &path) })?.elements("Key");
        if previous.as_ref() == Some(&keys) {
            return Err("objects remain after they were deleted".to_owned());
        }
        let failure = OnceLock::new();
        in_parallel(&keys, threads, |at, key| {
            if failure.get().is_none()
                && let Err(reason) = send(at, &Request::new("DELETE", &format!("{path}/{key}")))
            {
                failure.get_or_init(|| reason);
            }
        });
        failure.into_inner().map_or(Ok(()), Err)?;
        // A write that timed out may have arrived after the listing.
        if keys.is_empty() && send(0, &Request::new("DELETE", &path))?.status != 409 {
            return Ok(());
        }
        previous = Some(keys);
    }
}
