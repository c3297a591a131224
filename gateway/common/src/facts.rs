//! What the layers below the front ends learn about the running request. The gateway makes the request's record from it.
//!
//! No field holds a URL, a header or a body, so no secret can get into a record.

use std::{borrow::Cow, time::Duration};

/// Why an action was not allowed.
#[derive(Debug, Clone)]
pub struct Denial {
    pub action: &'static str,
    /// An ARN.
    pub resource: String,
    /// The deciding rule, for operators.
    pub rule: Cow<'static, str>,
    /// What the caller may be told. `None` for a caller outside the resource's account.
    pub message: Option<String>,
}

/// A field is empty while it is unknown.
#[derive(Debug, Default)]
pub struct Facts {
    pub id: u64,
    /// Replaces the HTTP method, for front ends other than S3.
    pub operation: String,
    pub user: String,
    pub access_key: String,
    pub device: String,
    /// A bucket that exists.
    pub bucket: String,
    /// The bucket that a failed request names. It may not exist, so it is never a metric's label.
    pub named_bucket: String,
    pub object: String,
    pub error: String,
    /// The message that the caller got with the error.
    pub reason: String,
    /// The latest authorization decision, if it was negative. Many decisions only ask what a caller could do.
    pub refusal: Option<Denial>,
    /// A refusal that has failed the request, or a part of it.
    pub denial: Option<Denial>,
    /// The limit that has refused the request.
    pub throttled_by: String,
    /// The limits that can have caused `rate_limit_wait`.
    pub paced_by: Vec<String>,
    pub admission_wait: Duration,
    pub rate_limit_wait: Duration,
    pub bytes_in: u64,
    /// The request waits for changes, so its duration says nothing about speed.
    pub is_waiting: bool,
}

impl Facts {
    /// Makes the latest refusal the request's denial, and returns it.
    pub fn confirm_denial(&mut self) -> Option<&Denial> {
        Some(self.denial.insert(self.refusal.take()?))
    }
}

/// Sets a field of [`Facts`] unless it has a value.
pub fn set_once(field: &mut String, value: &str) {
    if field.is_empty() {
        field.push_str(value);
    }
}

/// [`Facts::id`] as clients and operators see it.
pub fn request_id(id: u64) -> String {
    format!("{id:016X}")
}
