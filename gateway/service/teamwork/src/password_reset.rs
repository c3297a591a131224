//! Mails a link to a user who has forgotten the password. [`Files::accept_invitation`] takes its token.

use holdfast_boxed::boxed;
use holdfast_core::seats::address_of;
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_files::{ErrorKind, Files, GatewayError, Result};
use holdfast_gateway_identity::mailed_links::{self, RESET_LIFETIME_MS};
use holdfast_gateway_inbox::mail::{self, Letter};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::audit_log::Action;
use std::time::Duration;

/// Requests from one client address at once, and the pause between further ones. An office shares one address.
const REQUESTS_AT_ONCE: u32 = 20;
const REQUEST_PAUSE: Duration = Duration::from_secs(60);

/// Every request takes this long, so its time does not reveal whether the account exists.
const ANSWER_AFTER: Duration = Duration::from_millis(300);

/// Whether users can ask for a link, as of the last lookup of the identities.
pub fn is_offered(files: &Files) -> bool {
    mail::settings(&files.gateway().identities.directory.now()).is_some()
}

/// Mails a link if `name` is the login or the address of a user who can have one. The result does not depend on `name`.
/// A client that has asked too often gets the time that it must wait, and nothing is sent.
///
/// # Errors
/// If mail is not set up.
#[boxed]
pub async fn request(files: &Files, name: &str, peer: Peer) -> Result<Option<Duration>> {
    holdfast_gateway_identity::current(files.gateway().meta()).await?;
    if !is_offered(files) {
        let message = "this server sends no mail: ask your administrator for a link that sets a new password";
        return Err(GatewayError::new(ErrorKind::Invalid, message));
    }
    let counter = format!("reset/address/{}", address_of(peer.address));
    if let Some(wait) = files.accounts().count_attempt(&counter, REQUESTS_AT_ONCE, REQUEST_PAUSE).await? {
        return Ok(Some(wait));
    }
    let (files, name) = (files.clone(), name.trim().to_owned());
    tokio::spawn(async move {
        if let Err(error) = send(&files, &name, peer).await {
            tracing::warn!(%error, "a link to reset a password could not be queued");
        }
    });
    tokio::time::sleep(ANSWER_AFTER).await;
    Ok(None)
}

async fn send(files: &Files, name: &str, peer: Peer) -> Result<()> {
    let (meta, identities) = (files.gateway().meta(), files.gateway().identities.directory.now());
    let user = identities.resolve_password_holder(name);
    let Some(address) = identities.user(&user).and_then(|known| known.user.email.clone()) else {
        return Ok(());
    };
    let now_ms = unix_ms();
    let Some(token) = mailed_links::create_reset(meta, &identities.records, &user, now_ms).await? else {
        return Ok(());
    };
    let client = peer.address.ip().to_canonical();
    let action = Action::new(AuditClass::Anonymous, "anonymous", client, "web.password_reset.request");
    let action = action.with("user", user.as_str());
    let letter = Letter::PasswordReset { user, token, until_ms: now_ms + RESET_LIFETIME_MS };
    Ok(meta.audited(action, mail::queue(meta, &address, None, letter), ToString::to_string).await??)
}
