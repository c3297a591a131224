//! Which request made a version, for those who are told of it: the journal keeps the version's document [`MADE`].

use super::{S3Door, access::Scene};
use crate::http::RequestIds;
use holdfast_meta_raft_machine::records::{Extra, MADE};
use s3s::S3Result;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The first cluster version whose members read more in the document than the name of an operation.
const TOLD_SINCE: u32 = 17;

/// A request that made a version.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// `Put`, `Post` or `Copy`.
    pub operation: String,
    /// A canonical id or an ARN.
    pub requester: Option<String>,
    pub address: Option<IpAddr>,
    /// What its answer was called; devices' commits have no such names.
    pub ids: Option<RequestIds>,
}

impl Origin {
    /// What a document says; an earlier one is the operation alone.
    pub fn read(text: &str) -> Self {
        serde_json::from_str(text).unwrap_or_else(|_| Self { operation: text.to_owned(), ..Self::default() })
    }

    /// Has a version that is about to be written say where it is from, where its bucket tells anybody.
    ///
    /// # Errors
    /// Where the metadata cannot be read.
    pub async fn keep(
        door: &S3Door,
        scene: &Scene,
        (operation, ids): (&str, Option<&RequestIds>),
        extra: &mut Extra,
    ) -> S3Result<()> {
        if !scene.bucket()?.notifies {
            return Ok(());
        }
        let (requester, address) = scene.sender();
        let requester = Some(if requester.is_empty() { "Anonymous".to_owned() } else { requester });
        let origin = Self { operation: operation.to_owned(), requester, address, ids: ids.cloned() };
        let is_read = !door.is_before(TOLD_SINCE).await?;
        let whole = serde_json::to_string(&origin).ok().filter(|_| is_read);
        extra.documents.insert(MADE.to_owned(), whole.unwrap_or(origin.operation));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_earlier_versions_wrote_is_an_operation() {
        assert_eq!(Origin::read("Copy"), Origin { operation: "Copy".to_owned(), ..Origin::default() });
    }
}
