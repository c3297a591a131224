//! Tells spaces from plain buckets, and lets an owner change a space's settings.

use crate::{ErrorKind, OWNERSHIP, Result, Space, fail};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::lifecycle::SPACING;
use holdfast_meta_raft_machine::{command::Command, records::BucketConfig};

/// Whether a bucket was made as a space. S3 clients can replace the lifecycle rule of a space, but cannot set its spacing.
pub fn is_space(config: &BucketConfig) -> bool {
    let document = |name: &str| config.documents.get(name);
    document(SPACING).is_some()
        || (document("ownership").is_some_and(|text| text == OWNERSHIP)
            && document("lifecycle").is_some_and(|text| text.contains("<ID>versions</ID>")))
}

impl Space {
    /// Whether the caller may use [`configure`](Self::configure).
    pub fn may_configure(&self) -> bool {
        self.base.is_empty() && self.file.is_none() && self.require_owner().is_ok()
    }

    /// Runs a command that configures the space's bucket, and audits it as `action`.
    ///
    /// # Errors
    /// If the caller is neither the owner nor a manager.
    #[boxed]
    pub async fn configure(
        &self,
        action: &'static str,
        details: Vec<(&'static str, String)>,
        command: Command,
    ) -> Result<()> {
        if !self.may_configure() {
            return fail(
                ErrorKind::Denied,
                "only the owner of a space, or a manager of a team space, can change its settings",
            );
        }
        self.audited(action, details, self.run_configuration(command)).await
    }

    async fn run_configuration(&self, command: Command) -> Result<()> {
        self.gateway().engine.run(command).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NewSpace;

    #[test]
    fn a_space_is_recognized_whatever_its_version_limits_are() {
        let default = NewSpace::named("notes".to_owned());
        let unspaced = NewSpace { versions: 1, days: Some(7), spacing_seconds: 0, ..default.clone() };
        assert!(is_space(&unspaced.config(String::new())));
        let mut config = default.config(String::new());
        config.documents.remove("lifecycle");
        assert!(is_space(&config));
        config.documents.remove(SPACING);
        assert!(!is_space(&config), "a versioned bucket with enforced ownership");
    }
}
