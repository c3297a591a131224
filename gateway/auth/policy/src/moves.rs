//! Whether a policy treats an object differently after it has moved to another key.

use crate::{Policy, Request, Statement, pattern::Pattern};

/// What an object takes along to its new key, although the request does not name it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Carried {
    Versions,
    Acl,
}

impl Statement {
    fn decides_on(&self, carried: Carried) -> bool {
        match carried {
            Carried::Versions => ["s3:GetObjectVersion", "s3:DeleteObjectVersion"]
                .iter()
                .any(|action| self.actions.has(|pattern| pattern.matches_ignoring_case(action))),
            Carried::Acl => self
                .conditions
                .iter()
                .any(|test| test.key == "s3:x-amz-acl" || test.key.starts_with("s3:x-amz-grant-")),
        }
    }
}

impl Policy {
    /// Whether a statement on `carried` covers one of the request's resource and `other`, but not both, or covers only
    /// some versions. Statements about other callers count too, and conditions are assumed to hold.
    pub fn separates(&self, request: &impl Request, other: &str, carried: Carried) -> bool {
        self.statements.iter().filter(|statement| statement.decides_on(carried)).any(|statement| {
            let covers = |resource| statement.resources.has(|pattern| pattern.matches(resource, request));
            // A variable has another value for each caller.
            let is_unknown = statement.principals.is_some()
                && statement.resources.items.iter().any(Pattern::has_variables);
            // The request shows only the current version, and earlier ones have other tags.
            let tells_versions_apart = carried == Carried::Versions
                && covers(request.resource())
                && (statement.conditions.iter())
                    .any(|test| test.key.starts_with("s3:existingobjecttag") || test.key == "s3:versionid");
            is_unknown || tells_versions_apart || covers(request.resource()) != covers(other)
        })
    }
}
