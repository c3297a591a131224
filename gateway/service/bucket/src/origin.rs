//! Which request made a version, for those who are told of it: the journal keeps the version's document [`MADE`](holdfast_meta_raft_machine::records::MADE).

use holdfast_gateway_common::RequestIds;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_earlier_versions_wrote_is_an_operation() {
        assert_eq!(Origin::read("Copy"), Origin { operation: "Copy".to_owned(), ..Origin::default() });
    }
}
