//! Sets the source's bucket quotas through the admin API, after the objects are copied.

use holdfast_gateway_migrate::{Migration, Mode, Quota, Renames};
use holdfast_server_admin::{
    AdminError,
    client::{AdminClient, encoded},
    quotas::BucketQuotaChange,
};
use hyper::Method;
use serde_json::Value;

/// Raises the quotas of earlier runs that the source has raised since, so that they do not refuse this copy.
pub async fn raise(migration: &Migration, renames: &Renames, client: &AdminClient) -> u64 {
    let mut raised = 0;
    for Quota { bucket, bytes } in migration.source_quotas().await {
        let name = renames.target(&bucket);
        // The bucket may not exist yet. `carry` reports every other failure.
        let Ok(shown) = client.get::<Value>(&path_of(name)).await else { continue };
        if shown["bytes"]["limit"].as_u64().is_some_and(|limit| limit < bytes) {
            raised += u64::from(set(client, name, bytes, Mode::Copy, true).await == Ok(true));
        }
    }
    raised
}

fn path_of(bucket: &str) -> String {
    format!("/v1/bucket-quotas/{}", encoded(bucket))
}

/// Returns the number of quotas that were set, or that a dry run would set. Without `admin`, they are only listed.
pub async fn carry(
    migration: &Migration,
    renames: &Renames,
    admin: Option<&Result<AdminClient, AdminError>>,
    mode: Mode,
    mirror: bool,
) -> u64 {
    let mut changed = 0;
    for Quota { bucket, bytes } in migration.quotas() {
        let name = renames.target(&bucket);
        let by_hand = format!("set it with \"holdfast quota bucket {name} --size {bytes}\"");
        let outcome = match admin {
            None => {
                let advice = "or select the server with --data, --operator or --admin";
                migration.report.problem(
                    &bucket,
                    None,
                    format!("its quota is not carried over: {by_hand} unless that is done, {advice}"),
                );
                continue;
            }
            Some(Err(error)) => Err(error.to_string()),
            Some(Ok(client)) => set(client, name, bytes, mode, mirror).await,
        };
        match outcome {
            Ok(is_changed) => changed += u64::from(is_changed),
            Err(cause) => migration.report.problem(
                &bucket,
                None,
                format!("its quota is not carried over ({cause}): {by_hand}"),
            ),
        }
    }
    changed
}

/// Returns whether the quota changes.
async fn set(
    client: &AdminClient,
    bucket: &str,
    bytes: u64,
    mode: Mode,
    mirror: bool,
) -> Result<bool, String> {
    let path = path_of(bucket);
    let stored = match client.get::<Value>(&path).await {
        Ok(shown) => shown["bytes"]["limit"].as_u64(),
        // A dry run has not created the bucket.
        Err(_) if mode == Mode::DryRun => None,
        Err(error) => return Err(error.to_string()),
    };
    match stored {
        Some(limit) if limit == bytes => return Ok(false),
        Some(limit) if mode == Mode::Verify || !mirror => {
            return Err(format!("Holdfast has one of {limit} bytes"));
        }
        None if mode == Mode::Verify => return Err("Holdfast has none".to_owned()),
        Some(_) | None => {}
    }
    if mode == Mode::Copy {
        let change = BucketQuotaChange { bytes: Some(bytes), ..BucketQuotaChange::default() };
        client.send::<Value>(Method::PATCH, &path, &change).await.map_err(|error| error.to_string())?;
    }
    Ok(true)
}
