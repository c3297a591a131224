//! What each gateway tells the health model about its certificate.

use crate::Validity;
use holdfast_core::ids::HostId;
use holdfast_gateway_identity::{
    IdentityError,
    attached::{Attached, Holder},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use serde::{Deserialize, Serialize};

const PREFIX: &str = "acme/host/";

/// One page, which is more than a cluster has hosts.
const REPORTS_MAX: u32 = 1000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub domains: Vec<String>,
    /// Of the certificate in use. `None` while that is the self-signed one.
    pub validity: Option<Validity>,
    /// Why the certificate cannot be ordered, renewed or loaded.
    pub error: Option<String>,
    /// When a failed order is tried again, in seconds since 1970.
    pub retry_at: Option<u64>,
}

pub(crate) fn record_of(host: HostId) -> String {
    format!("{PREFIX}{}", host.0)
}

/// The last report of each gateway that uses ACME.
///
/// # Errors
/// If the metadata service does not answer, or this host may not read attached records.
pub async fn read_reports(meta: &Meta) -> Result<Vec<(HostId, Report)>, MetaError> {
    let page = match Attached::new(meta, Holder::Cluster).page::<Report>(PREFIX, None, REPORTS_MAX).await {
        Ok(page) => page,
        Err(IdentityError::Meta(error)) => return Err(error),
        Err(error) => return Err(MetaError::Refused(error.to_string())),
    };
    let with_host = |(name, report): (String, Report)| -> Option<(HostId, Report)> {
        Some((HostId(name.strip_prefix(PREFIX)?.parse().ok()?), report))
    };
    Ok(page.records.into_iter().filter_map(with_host).collect())
}

/// Removes the report of a gateway that no longer uses ACME. It writes nothing if there is none.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn remove_report(meta: &Meta, host: HostId) -> Result<(), IdentityError> {
    let (records, name) = (Attached::new(meta, Holder::Cluster), record_of(host));
    if records.get::<Report>(&name).await?.is_some() {
        records.remove(&name).await?;
    }
    Ok(())
}
