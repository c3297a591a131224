//! A user's own e-mail address.
//!
//! Shares, S3 grants and password resets go by the address, so a new one counts only after the link that is mailed to it
//! has been used. Without a mail server it stays unconfirmed until an administrator sets it.

use holdfast_boxed::boxed;
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_files::{Caller, ErrorKind, Files, GatewayError, LoginError, Result, Via};
use holdfast_gateway_identity::{
    IdentityError, User, address, attached,
    mailed_links::{self, CONFIRMATION_LIFETIME_MS},
};
use holdfast_gateway_inbox::mail::{self, Letter};
use std::time::Duration;

/// Changes by one user at once, and the pause between further ones. Each sends mail to an address of the user's choice.
const CHANGES_AT_ONCE: u32 = 5;
const CHANGE_PAUSE: Duration = Duration::from_secs(10 * 60);

pub struct Addresses {
    pub confirmed: Option<String>,
    pub pending: Option<String>,
    pub has_mail: bool,
}

/// # Errors
/// If the caller is no longer valid.
#[boxed]
pub async fn addresses(files: &Files, caller: &Caller) -> Result<Addresses> {
    files.identify(caller).await?;
    let identities = files.gateway().identities.directory.now();
    let user = &identities.user(&caller.user).ok_or(IdentityError::Unknown("user"))?.user;
    let pending = mailed_links::pending_address(files.gateway().meta(), user).await?;
    Ok(Addresses { confirmed: user.email.clone(), pending, has_mail: mail::settings(&identities).is_some() })
}

/// Stores `address` as unconfirmed, and mails the link that confirms it. A blank one removes the address at once.
///
/// # Errors
/// If the password is wrong, the address is not valid or is taken, or the caller signs in through a provider.
#[boxed]
pub async fn change_address(
    files: &Files,
    caller: &Caller,
    password: &str,
    address: &str,
) -> Result<(), LoginError> {
    files.accounts().confirm_password(caller, password, "web.address").await?;
    let address = Some(address.trim()).filter(|address| !address.is_empty());
    let address = address.map(mail::check_address).transpose().map_err(GatewayError::from)?;
    attached::require_available(files.gateway().meta()).await.map_err(GatewayError::from)?;
    let (_, user) = files.accounts().account(caller).await?;
    if user.guest.is_some() {
        let message = "a guest's address cannot be changed: ask for an invitation to the new one";
        return Err(GatewayError::new(ErrorKind::Denied, message).into());
    }
    if address == user.email {
        return Ok(cancel_address(files, caller).await?);
    }
    if let Some(wait) = files
        .accounts()
        .count_attempt(&format!("address/{}", user.name), CHANGES_AT_ONCE, CHANGE_PAUSE)
        .await?
    {
        let message =
            format!("the address was changed too often: try again in {} min", wait.as_secs() / 60 + 1);
        return Err(GatewayError::new(ErrorKind::Invalid, message).into());
    }
    match address {
        Some(address) => propose(files, caller, &user, &address).await?,
        None => remove(files, caller, user.email).await?,
    }
    Ok(())
}

async fn propose(files: &Files, caller: &Caller, user: &User, address: &str) -> Result<()> {
    let (meta, now_ms) = (files.gateway().meta(), unix_ms());
    let store = mailed_links::propose_address(meta, user, address, now_ms);
    let token =
        files.accounts().audited(caller, "web.address.request", &[("address", address)], store).await?;
    if mail::settings(&files.gateway().identities.directory.now()).is_some() {
        let until_ms = now_ms + CONFIRMATION_LIFETIME_MS;
        mail::queue(meta, address, None, Letter::ConfirmAddress { user: user.name.clone(), token, until_ms })
            .await?;
    }
    Ok(())
}

async fn remove(files: &Files, caller: &Caller, old: Option<String>) -> Result<()> {
    let remove = address::set(files.gateway().meta(), &caller.user, None);
    files.accounts().audited(caller, "web.address", &[("address", "")], remove).await?;
    finish_change(files, &caller.user, old, "").await;
    Ok(())
}

/// Tells the earlier address, and removes the user's links. The change is already durable, so a failure is only logged.
async fn finish_change(files: &Files, user: &str, old: Option<String>, new: &str) {
    let meta = files.gateway().meta();
    mail::report_address_change(meta, user, old, new).await;
    if let Err(error) = mailed_links::end_links(meta, user).await {
        tracing::warn!(%error, user, "the ended links of a user could not be removed");
    }
}

/// Forgets the caller's unconfirmed address.
///
/// # Errors
/// Unless the caller has a browser session.
#[boxed]
pub async fn cancel_address(files: &Files, caller: &Caller) -> Result<()> {
    files.accounts().account(caller).await?;
    let cancel = mailed_links::cancel_address(files.gateway().meta(), &caller.user);
    files.accounts().audited(caller, "web.address.cancel", &[], cancel).await
}

/// Uses the link from a confirmation mail. Returns the user's name and new address.
///
/// # Errors
/// If the token is not valid, or another user has the address by now.
#[boxed]
pub async fn confirm_address(files: &Files, token: &str, peer: Peer) -> Result<(String, String)> {
    let meta = files.gateway().meta();
    let identities = holdfast_gateway_identity::current(meta).await?;
    let found = mailed_links::find_confirmation(meta, &identities.records, token, unix_ms()).await?;
    let Some((link, address)) = found else {
        let message = "this link has been used or has expired: enter the address again on your account page";
        return Err(GatewayError::new(ErrorKind::Denied, message));
    };
    let caller = Caller { user: link.user.clone(), device: None, peer, via: Via::Web };
    let confirm = mailed_links::confirm_address(meta, &link, &address, unix_ms());
    let old =
        files.accounts().audited(&caller, "web.address", &[("address", address.as_str())], confirm).await?;
    finish_change(files, &caller.user, old, &address).await;
    Ok((caller.user, address))
}
