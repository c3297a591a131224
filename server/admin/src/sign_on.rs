//! The settings of single sign-on and two-step verification.

use crate::{Admin, AdminError};
use holdfast_gateway_identity::{
    current,
    sign_on::{self, SignOn},
};
use holdfast_gateway_signon::{code_flow, ldap};
use serde::Serialize;
use utoipa::ToSchema;

#[derive(Default, Serialize, ToSchema)]
pub struct SignOnTest {
    /// Null if the provider publishes its endpoints and keys, or none is set. Only a sign-in tests the client's secret.
    pub oidc_error: Option<String>,
    /// Null if connecting, binding and searching work, or no directory is set.
    pub ldap_error: Option<String>,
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
        let (settings, mut result) = (settings.complete(&*current(&meta).await?)?, SignOnTest::default());
        if let Some(oidc) = &settings.oidc {
            result.oidc_error = code_flow::test(oidc).await.err().map(|error| error.to_string());
        }
        if let Some(directory) = &settings.ldap {
            result.ldap_error = ldap::test(directory).await.err().map(|error| error.to_string());
        }
        Ok(result)
    }
}
