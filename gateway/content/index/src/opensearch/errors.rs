//! Turns OpenSearch's failures into errors that name the cause and the fix.

use crate::{IndexError, Result};
use reqwest::StatusCode;
use serde_json::Value;
use std::error::Error;

/// Characters of OpenSearch's own explanation that an error repeats.
const REASON_CHARACTERS_MAX: usize = 300;

pub fn unreachable(error: reqwest::Error) -> IndexError {
    // The URL may contain credentials.
    let error = error.without_url();
    let mut cause: &dyn Error = &error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    IndexError::Unavailable(format!(
        "OpenSearch does not answer: {cause}. Check that it runs, and check its URL and CA certificate in the configuration"
    ))
}

pub fn unexpected() -> IndexError {
    IndexError::Unavailable(
        "the answer is not from OpenSearch. Check its URL in the configuration".to_owned(),
    )
}

pub fn refused(status: StatusCode, answer: &Value) -> IndexError {
    match answer.get("error") {
        _ if status == StatusCode::UNAUTHORIZED => IndexError::Unavailable(
            "OpenSearch refused the credentials. Check the user name and password in the configuration"
                .to_owned(),
        ),
        Some(error) if error.is_object() => failure(error),
        _ => IndexError::Unavailable(format!("OpenSearch answered {status}. Check its URL and its log")),
    }
}

fn failure(error: &Value) -> IndexError {
    let error = error.pointer("/root_cause/0").unwrap_or(error);
    let kind = error["type"].as_str().unwrap_or("unknown error");
    let reason: String =
        error["reason"].as_str().unwrap_or_default().chars().take(REASON_CHARACTERS_MAX).collect();
    match kind {
        "index_not_found_exception" => {
            IndexError::Damaged("OpenSearch has no index of this name and format".to_owned())
        }
        "corrupt_index_exception" | "strict_dynamic_mapping_exception" => {
            IndexError::Damaged(format!("OpenSearch reports {kind}"))
        }
        "security_exception" => IndexError::Unavailable(format!(
            "OpenSearch denied access: {reason}. Give the user all permissions on the index and its alias"
        )),
        "cluster_block_exception" => IndexError::Unavailable(format!(
            "OpenSearch blocks the index: {reason}. Check its free disk space"
        )),
        // Other reasons can quote users' documents and queries.
        _ => IndexError::Unavailable(format!("OpenSearch reports {kind}. Check its health and its log")),
    }
}

/// Fails if a successful answer covers only a part of the request.
pub fn check_complete(answer: &Value) -> Result<()> {
    let list = |key: &str| answer[key].as_array().into_iter().flatten();
    let items = list("items").filter_map(|item| item.as_object()?.values().next());
    let error = (items.chain(list("docs")).find_map(|item| item.get("error")))
        .or_else(|| answer.pointer("/_shards/failures/0/reason"))
        .or_else(|| {
            list("failures").next().map(|failure| failure.get("cause").unwrap_or(&failure["reason"]))
        });
    if let Some(error) = error {
        return Err(failure(error));
    }
    let has_failed_shards = answer["_shards"]["failed"].as_u64().is_some_and(|failed| failed > 0);
    if has_failed_shards || answer["timed_out"] == true || answer["errors"] == true {
        return Err(IndexError::Unavailable(
            "OpenSearch completed only a part of a request. Check its health and its load".to_owned(),
        ));
    }
    Ok(())
}
