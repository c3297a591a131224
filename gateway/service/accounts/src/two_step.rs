//! Users turn one-time codes on and off for themselves.

use crate::{Accounts, Caller, LoginError, fail, login::SecondFactor};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{User, totp};

pub struct TwoStep {
    pub enabled: bool,
    /// An administrator requires it.
    pub required: bool,
    pub recovery_codes_left: usize,
}

impl Accounts {
    /// # Errors
    /// Here and below: `Denied` unless the caller has a browser session.
    pub async fn two_step(&self, caller: &Caller) -> Result<TwoStep> {
        let (identities, user) = self.account(caller).await?;
        Ok(TwoStep {
            enabled: identities.has_totp(&user.name),
            required: identities.sign_on.require_totp && user.external.is_none(),
            recovery_codes_left: totp::recovery_codes_left(&identities.records, &user.name),
        })
    }

    /// Returns a new secret for the caller's app.
    ///
    /// # Errors
    /// If the password is wrong.
    pub async fn begin_two_step(&self, caller: &Caller, password: &str) -> Result<String, LoginError> {
        self.confirm_password(caller, password, "totp.begin").await?;
        Ok(totp::begin(self.gateway().meta(), &caller.user).await.map_err(GatewayError::from)?)
    }

    /// Returns the recovery codes.
    ///
    /// # Errors
    /// If `code` is not the app's.
    pub async fn confirm_two_step(&self, caller: &Caller, code: &str) -> Result<Vec<String>> {
        self.account(caller).await?;
        let confirm = async {
            let codes =
                totp::confirm(self.gateway().meta(), &caller.user, code, caller.device.as_deref(), unix_ms())
                    .await?;
            let wrong = || {
                holdfast_gateway_identity::IdentityError::Invalid(
                    "the code is wrong: check your phone's clock".to_owned(),
                )
            };
            codes.ok_or_else(wrong)
        };
        self.audited(caller, "totp.enable", &[], confirm).await
    }

    /// # Errors
    /// If the password is wrong, or an administrator requires one-time codes.
    pub async fn end_two_step(&self, caller: &Caller, password: &str) -> Result<(), LoginError> {
        if self.two_step(caller).await?.required {
            fail(
                ErrorKind::Denied,
                "your administrator requires two-step verification, so you cannot turn it off: to use a new phone, ask them to reset it",
            )?;
        }
        self.confirm_password(caller, password, "totp.disable").await?;
        Ok(self
            .audited(caller, "totp.disable", &[], totp::remove(self.gateway().meta(), &caller.user))
            .await?)
    }

    /// Asks a signed-in local user for the password again.
    ///
    /// # Errors
    /// See [`LoginError`].
    pub async fn confirm_password(
        &self,
        caller: &Caller,
        password: &str,
        action: &'static str,
    ) -> Result<(), LoginError> {
        self.confirm_password_of(&self.account(caller).await?.1, caller, password, action).await
    }

    /// The same with the caller's record at hand.
    pub(crate) async fn confirm_password_of(
        &self,
        user: &User,
        caller: &Caller,
        password: &str,
        action: &'static str,
    ) -> Result<(), LoginError> {
        if user.external.is_some() {
            fail(ErrorKind::Invalid, "you sign in through your organization: change this there")?;
        }
        self.check_password(&caller.user, password, SecondFactor::Skip, caller.peer, action).await.map(drop)
    }
}
