//! The settings of single sign-on and two-step verification, checks of the directory, and SCIM tokens.

use crate::{Admin, AdminError, Code, audit::Origin};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    current,
    sign_on::{
        self, Ldap, SignOn,
        directory_check::{self, DirectoryCheck, Findings},
        scim_tokens::{self, ScimToken},
        status,
    },
};
use holdfast_gateway_signon::{code_flow, ldap};
use holdfast_meta_raft_machine::cluster_version::CREDENTIAL_REVOCATION;
use holdfast_meta_raft_server::{Meta, MetaHandle};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// How often the leader looks whether a check of the directory is due. The shortest interval is a minute.
const TICK: Duration = Duration::from_secs(20);

/// The actor of periodic checks in the audit log.
const SYSTEM: &str = "system";

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckDirectory {
    /// Applies the result even if most users would lose their access.
    #[serde(default)]
    pub force: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewScimToken {
    pub name: String,
}

#[derive(Serialize, ToSchema)]
pub struct CreatedScimToken {
    pub name: String,
    /// Shown only now.
    pub token: String,
    /// The SCIM base URL to enter at the provider.
    pub url: String,
}

#[derive(Default, Serialize, ToSchema)]
pub struct SignOnTest {
    /// Null if the provider publishes its endpoints and keys, or none is set. Only a sign-in tests the client's secret.
    pub oidc_error: Option<String>,
    /// Null if connecting, binding and searching work, or no directory is set.
    pub ldap_error: Option<String>,
    /// What saving these settings would do to existing users.
    pub warnings: Vec<String>,
}

impl Admin {
    /// The sign-on settings, without their secrets.
    pub async fn sign_on_settings(&self) -> Result<SignOn, AdminError> {
        let meta = self.metadata();
        Ok(SignOn::clone(&current(&meta).await?.sign_on).without_secrets())
    }

    /// Replaces the sign-on settings. Requiring one-time codes ends the browser sessions of local users who have none.
    pub async fn set_sign_on(&self, settings: SignOn) -> Result<SignOn, AdminError> {
        let meta = self.metadata();
        Ok(sign_on::configure(&meta, &settings).await?.without_secrets())
    }

    /// Tries settings from a metadata member, without saving them.
    pub async fn test_sign_on(&self, settings: SignOn) -> Result<SignOnTest, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        let settings = settings.complete(&identities)?;
        let mut result =
            SignOnTest { warnings: settings.warnings(&identities.sign_on), ..SignOnTest::default() };
        if let Some(oidc) = &settings.oidc {
            result.oidc_error = code_flow::test(oidc).await.err().map(|error| error.to_string());
        }
        if let Some(directory) = &settings.ldap {
            result.ldap_error = ldap::test(directory).await.err().map(|error| error.to_string());
        }
        Ok(result)
    }

    /// Checks all directory users now.
    pub async fn check_directory(
        &self,
        request: CheckDirectory,
        origin: &Origin,
    ) -> Result<DirectoryCheck, AdminError> {
        check_directory(&self.metadata(), request.force, &origin.actor).await
    }

    /// The SCIM tokens, without their secrets.
    pub async fn scim_tokens(&self) -> Result<Vec<ScimToken>, AdminError> {
        Ok(scim_tokens::list(&*current(&self.metadata()).await?))
    }

    /// Creates a token for the provider's SCIM client.
    pub async fn create_scim_token(
        &self,
        new: NewScimToken,
        origin: &Origin,
    ) -> Result<CreatedScimToken, AdminError> {
        if origin.actor.starts_with("token:") {
            let text = "a SCIM token would outlive this admin token: create it in the console, or on a metadata member";
            return Err(AdminError::new(Code::Forbidden, text));
        }
        let meta = self.metadata();
        let settings = current(&meta).await?.sign_on.clone();
        let token = scim_tokens::create(&meta, &new.name, &origin.actor, unix_ms()).await?;
        let url = settings.oidc.as_ref().map(sign_on::Oidc::scim_url).unwrap_or_default();
        Ok(CreatedScimToken { name: new.name, token, url })
    }

    /// Revokes a SCIM token, and returns the others.
    pub async fn revoke_scim_token(&self, name: String) -> Result<Vec<ScimToken>, AdminError> {
        scim_tokens::revoke(&self.metadata(), &name).await?;
        self.scim_tokens().await
    }
}

async fn check_directory(meta: &Meta, force: bool, actor: &str) -> Result<DirectoryCheck, AdminError> {
    let time = meta.time().await?;
    let identities = current(meta).await?;
    let Some(settings) = &identities.sign_on.ldap else {
        return Err(AdminError::invalid("no LDAP directory is set up: add one to the sign-on settings"));
    };
    let users = ldap::look_up(settings, directory_check::users(&identities), time.earliest_ms)
        .await
        .map_err(|error| {
            AdminError::new(
                Code::Unavailable,
                format!("the directory could not be checked, so nobody was removed: {error}"),
            )
        })?;
    let findings = Findings { identities: &identities, users };
    Ok(directory_check::apply(meta, &findings, force, actor, time.latest_ms).await?)
}

/// While `member` leads, checks the directory at its interval, starts the clock for lapsing credentials, and removes users who
/// have been suspended for a week. Never returns.
pub async fn follow_providers(meta: Meta, member: MetaHandle) {
    let (mut checked_at, mut reported) = (None::<Instant>, None::<String>);
    loop {
        tokio::time::sleep(TICK).await;
        if !member.leads() || member.cluster_version() < CREDENTIAL_REVOCATION {
            continue;
        }
        let Ok(time) = member.time() else { continue };
        if let Err(error) = status::start_lapse_clock(&meta, time.latest_ms).await {
            tracing::debug!(%error, "cannot start the clock for lapsing credentials, will retry");
        }
        if let Err(error) = sign_on::access::settle(&meta, time.latest_ms).await {
            tracing::debug!(%error, "cannot apply changed groups or mappings, will retry");
        }
        if let Err(error) = status::remove_long_suspended(&meta, time.earliest_ms).await {
            tracing::debug!(%error, "cannot delete the credentials of suspended users, will retry");
        }
        let Ok(identities) = current(&meta).await else { continue };
        let Some(interval) = identities.sign_on.ldap.as_ref().and_then(Ldap::check_interval) else {
            continue;
        };
        if checked_at.is_some_and(|at| at.elapsed() < interval) {
            continue;
        }
        let problem = match check_directory(&meta, false, SYSTEM).await {
            Ok(check) if check.held_back.is_empty() => None,
            Ok(check) => Some(format!(
                "{} of {} directory users would lose their access or all groups, so they were left unchanged: check the \
                 sign-on settings, then run the check with force",
                check.held_back.len(),
                check.checked
            )),
            Err(error) => Some(error.to_string()),
        };
        checked_at = Some(Instant::now());
        if let Some(problem) = &problem {
            tracing::warn!(%problem, "directory check failed");
            // A lasting failure makes one audit entry.
            if reported.as_ref() != Some(problem) {
                let origin = Origin { actor: SYSTEM.to_owned(), source: "directory".to_owned() };
                let failure = async { Err::<(), String>(problem.clone()) };
                let _logged_above = meta.audited(origin.action("sso.check"), failure, String::clone).await;
            }
        }
        reported = problem;
    }
}
