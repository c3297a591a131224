//! Imports MinIO's users, groups, policies and access keys as IAM entities of the account that owns the buckets.

mod bucket_policy;
pub mod entities;
mod export;
pub(crate) mod policy;
mod records;
mod renamed;

pub use bucket_policy::bucket_policy;
pub use export::Export;
pub use policy::{Translated, translate};

use crate::{Mode, Report};
use holdfast_boxed::boxed;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{IdentityError, OWNER_ACCOUNT, Records, change::change, current, root_key};
use holdfast_meta_raft_machine::{ask::AccessKeys, cluster_version::MINIO_COMPATIBILITY};
use holdfast_meta_raft_server::Meta;
use std::pin::Pin;

/// Runs before each commit of an import, and fails if the caller may no longer make it.
pub type Authorize =
    dyn Fn() -> Pin<Box<dyn Future<Output = Result<(), IdentityError>> + Send>> + Send + Sync;

/// Bytes of the records that one commit writes. A change of identities has 256 KiB at most.
const BATCH_BYTES: usize = 128 << 10;

/// The access keys with which the migration signs its requests.
pub struct Keys<'a> {
    pub source: &'a str,
    pub target: &'a str,
}

/// Reports what an import into an empty Holdfast would not carry over.
pub fn check(export: &Export, source_key: &str, report: &Report) {
    let stored = Records::default();
    let context = records::Context {
        account: OWNER_ACCOUNT,
        stored: &stored,
        root_keys: &[],
        source_key,
        now_ms: unix_ms(),
    };
    let planned = records::plan(export, &context, report).len();
    report.count().identities += planned as u64;
}

/// # Errors
/// If `meta` is not the target's metadata service, or refuses the change.
#[boxed]
pub async fn import(
    meta: &Meta,
    export: &Export,
    keys: &Keys<'_>,
    mode: Mode,
    mirror: bool,
    report: &Report,
    authorize: &Authorize,
) -> Result<(), IdentityError> {
    let identities = current(meta).await?;
    let mut root_keys: Vec<String> =
        meta.ask(AccessKeys {}).await?.into_iter().map(|key| key.access).collect();
    root_keys.extend(root_key::list(meta).await?.into_iter().map(|key| key.access));
    let of_user = identities.holder_of(keys.target).and_then(|holder| identities.principal(&holder));
    let account = match &of_user {
        Some(user) => &user.account,
        None if root_keys.iter().any(|access| access == keys.target) => OWNER_ACCOUNT,
        None => {
            return Err(IdentityError::Invalid(
                "--operator and --to name different Holdfast servers".to_owned(),
            ));
        }
    };
    let stored = &identities.records;
    let context = records::Context {
        account,
        stored,
        root_keys: &root_keys,
        source_key: keys.source,
        now_ms: unix_ms(),
    };
    let mut changes = Vec::new();
    for (key, text) in records::plan(export, &context, report) {
        // Outdated users and policies are replaced, because they may allow what the source now forbids.
        match (mode, &text) {
            (Mode::Verify, _) => {
                report.problem(&records::title(&key), None, "it differs from the source".to_owned())
            }
            (_, None) if !mirror => {
                let problem = "it was deleted at the source: use --mirror to remove it".to_owned();
                report.problem(&records::title(&key), None, problem);
            }
            _ => changes.push((key, text)),
        }
    }
    if mode == Mode::Copy && !changes.is_empty() && !meta.has_version(MINIO_COMPATIBILITY).await? {
        // Older gateways know neither service accounts nor MinIO's reading of policies.
        return Err(IdentityError::Busy(
            "the cluster is being upgraded: import users after all hosts are upgraded",
        ));
    }
    let mut rest = &changes[..];
    while mode == Mode::Copy && !rest.is_empty() {
        let mut bytes = 0;
        let fits = |(key, text): &&(String, Option<String>)| {
            bytes += key.len() + text.as_ref().map_or(0, String::len);
            bytes <= BATCH_BYTES
        };
        let (batch, later) = rest.split_at(rest.iter().take_while(fits).count().max(1));
        authorize().await?;
        change(meta, |records| {
            for (key, text) in batch {
                if records.get(key) != stored.get(key) && records.get(key) != *text {
                    return Err(IdentityError::Busy(
                        "another client is changing the same users: run the command again",
                    ));
                }
                match text {
                    Some(text) => records.insert(key.clone(), text.clone()),
                    None => drop(records.remove(key)),
                }
            }
            Ok(())
        })
        .await?;
        rest = later;
    }
    report.count().identities += changes.len() as u64;
    Ok(())
}
