//! Why an order failed, in words for the operator.

use crate::keys::KeyError;
use holdfast_gateway_identity::{IdentityError, keyring::KeyringError};
use instant_acme::{Error, Problem};

/// Decides what is tried next, and when.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The CA or the metadata did not answer. A retry uses up no rate limit.
    Transient,
    /// The CA no longer knows the stored account.
    UnknownAccount,
    /// The CA could not validate a domain. Another type of challenge may work.
    Validation,
    Rejected,
    RateLimited,
}

#[derive(Debug)]
pub(crate) struct Failure {
    pub cause: Cause,
    pub message: String,
}

impl Failure {
    pub fn new(cause: Cause, message: impl Into<String>) -> Self {
        Self { cause, message: message.into() }
    }

    /// This failure, in an order whose earlier validations failed for `reasons`. A quick retry would repeat those, and
    /// CAs allow few of them.
    pub fn after(self, reasons: &[String]) -> Self {
        if reasons.is_empty() {
            return self;
        }
        let cause = if self.cause == Cause::Transient { Cause::Validation } else { self.cause };
        Self::new(cause, format!("{}. Before that, {}", self.message, reasons.join(". ")))
    }
}

fn type_of(problem: &Problem) -> &str {
    problem.r#type.as_deref().and_then(|urn| urn.rsplit(':').next()).unwrap_or("error")
}

/// The CA's own explanation.
pub(crate) fn describe(problem: &Problem) -> String {
    let details = problem.subproblems.iter().filter_map(|part| part.detail.as_deref());
    let details: Vec<&str> = problem.detail.as_deref().into_iter().chain(details).collect();
    format!("{} ({})", details.join("; "), type_of(problem))
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        if let Error::Api(problem) = &error {
            let cause = match type_of(problem) {
                "accountDoesNotExist" => Cause::UnknownAccount,
                "rateLimited" => Cause::RateLimited,
                "badNonce" | "serverInternal" => Cause::Transient,
                _ => Cause::Rejected,
            };
            Self::new(cause, format!("the CA refused the request: {}", describe(problem)))
        } else if matches!(error, Error::Json(_)) {
            Self::new(Cause::Transient, "the CA's response is not ACME: check `acme_directory`")
        } else {
            Self::new(Cause::Transient, error.to_string())
        }
    }
}

impl From<IdentityError> for Failure {
    fn from(error: IdentityError) -> Self {
        Self::new(Cause::Transient, error.to_string())
    }
}

impl From<KeyringError> for Failure {
    fn from(error: KeyringError) -> Self {
        Self::new(Cause::Transient, error.to_string())
    }
}

impl From<KeyError> for Failure {
    fn from(error: KeyError) -> Self {
        Self::new(Cause::Transient, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_keeps_the_reason_of_the_ca() {
        let text = r#"{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many",
            "subproblems": [{"detail": "for a.test"}]}"#;
        let failure = Failure::from(Error::Api(serde_json::from_str(text).unwrap()));
        assert_eq!(failure.cause, Cause::RateLimited);
        assert_eq!(failure.message, "the CA refused the request: too many; for a.test (rateLimited)");
    }

    #[test]
    fn no_failure_is_transient_after_a_failed_validation() {
        let timeout = || Failure::new(Cause::Transient, "timed out");
        assert_eq!(timeout().after(&[]).cause, Cause::Transient);
        let failure = timeout().after(&["HTTP-01: refused".to_owned()]);
        assert_eq!(failure.cause, Cause::Validation);
        assert_eq!(failure.message, "timed out. Before that, HTTP-01: refused");
    }
}
