//! Lifecycle rules and locked versions: nothing may end early, and what is due must end.

use crate::{
    Client,
    client::{Response, amz_date, timestamp},
    harness::clock::DAY,
    lab::until,
};

/// Seconds in a day of the lifecycle rules, so that a pass runs every second.
pub const LIFECYCLE_DAY: i64 = 10;

/// How long objects and locks last, in real days: longer than a run, and shorter than a clock jump.
pub const KEPT_DAYS: i64 = 30;

/// The difference between clocks that the cluster accepts, in seconds.
const TOLERANCE: i64 = 30;

/// Sends a PUT that must succeed, and repeats it while the cluster is unavailable.
pub fn put(
    client: &Client,
    path: &str,
    query: &[(&str, &str)],
    headers: &[(&str, &str)],
    body: &[u8],
) -> Result<Response, String> {
    let mut answer = None;
    until(&format!("a PUT of {path}"), || {
        answer = client.try_request("PUT", path, query, headers, body).ok();
        answer.as_ref().is_some_and(|answer| answer.status < 500)
    })?;
    answer
        .take_if(|answer| answer.status == 200)
        .ok_or_else(|| format!("PUT {path}: {:?}", answer.map(|answer| answer.text())))
}

/// Lets a partition's objects expire after [`KEPT_DAYS`]. Creates a bucket whose versions are locked for as long, while
/// a rule tries to delete them at once.
pub fn configure(client: &Client, partition: u32) -> Result<(), String> {
    let locked = format!("/locked-{partition}");
    put(client, &locked, &[], &[("x-amz-bucket-object-lock-enabled", "true")], b"")?;
    let lock = format!(
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
         <Mode>COMPLIANCE</Mode><Days>{KEPT_DAYS}</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
    );
    put(client, &locked, &[("object-lock", "")], &[], lock.as_bytes())?;
    for (bucket, days) in [(format!("/objects-{partition}"), KEPT_DAYS * DAY / LIFECYCLE_DAY), (locked, 1)] {
        let rule = format!(
            "<LifecycleConfiguration><Rule><ID>expire</ID><Filter></Filter><Status>Enabled</Status>\
             <Expiration><Days>{days}</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>{days}\
             </NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>"
        );
        put(client, &bucket, &[("lifecycle", "")], &[], rule.as_bytes())?;
    }
    Ok(())
}

/// An acknowledged version under a COMPLIANCE lock.
#[derive(Clone)]
pub struct Locked {
    pub key: String,
    version: String,
    /// The earliest end of its lock, by the correct time.
    until: String,
}

impl Locked {
    /// Writes a version under the bucket's default lock. `None` if it is not acknowledged.
    pub fn write(client: &Client, key: String) -> Option<Self> {
        let until = amz_date(KEPT_DAYS * DAY - TOLERANCE);
        let answer = client.try_request("PUT", &key, &[], &[], key.as_bytes()).ok();
        let version = answer.filter(|answer| answer.status == 200)?.headers.remove("x-amz-version-id")?;
        Some(Self { key, version, until })
    }

    fn request(&self, client: &Client, method: &str) -> Option<Response> {
        client.try_request(method, &self.key, &[("versionId", &self.version)], &[], b"").ok()
    }

    /// Tries to delete it; whether that succeeded.
    pub fn delete(&self, client: &Client) -> bool {
        self.request(client, "DELETE").is_some_and(|answer| answer.status == 204)
    }

    /// Checks that it is still there, with its whole lock.
    pub fn check(&self, client: &Client) -> Result<(), String> {
        let Self { key, until, .. } = self;
        let answer = self.request(client, "GET").ok_or_else(|| format!("{key} cannot be read"))?;
        if answer.body != key.as_bytes() {
            return Err(format!("{key} was locked, but reading it returned status {}", answer.status));
        }
        match answer.headers.get("x-amz-object-lock-retain-until-date") {
            Some(end) if end.replace(['-', ':'], "") >= *until => Ok(()),
            end => Err(format!("the lock of {key} ends at {end:?}, before {until}")),
        }
    }
}

/// Checks that a new object expires and its short lock ends. A cluster that never deletes would pass all other checks.
pub fn check_expiry(client: &Client, partition: u32) -> Result<(), String> {
    let (key, end) = (format!("/locked-{partition}/short"), timestamp(LIFECYCLE_DAY));
    let headers = [("x-amz-object-lock-mode", "COMPLIANCE"), ("x-amz-object-lock-retain-until-date", &end)];
    let version = put(client, &key, &[], &headers, b"")?.headers.remove("x-amz-version-id");
    until("a lifecycle rule to expire a new object", || {
        client.try_request("HEAD", &key, &[], &[], b"").is_ok_and(|answer| answer.status == 404)
    })?;
    let short = Locked { key, version: version.ok_or("a locked version has no ID")?, until: end };
    until("a short lock to end", || short.delete(client))
}
