//! When each user last signed in with a browser, or paired a device.
//!
//! A session's record ends at sign-out, so the time has an attached record of its own.

use crate::{
    Identities, IdentityError,
    attached::{self, Attached, Holder},
    logins::LoginKind,
};
use holdfast_meta_raft_server::{Meta, audit_log::outside_action};

const RECORD: &str = "last-sign-in";

/// A failure does not refuse the sign-in, whose session or device is already stored and has the same time.
#[holdfast_boxed::boxed]
pub(crate) async fn record(meta: &Meta, user: &str, now_ms: u64) {
    if let Ok(false) = attached::is_available(meta).await {
        return;
    }
    if let Err(error) = outside_action(Attached::of_user(meta, user).put(RECORD, &now_ms)).await {
        tracing::warn!(%error, user, "could not record the time of a sign-in");
    }
}

/// The times of `users`, in their order, with one query for each thousand.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn of_users(
    meta: &Meta,
    identities: &Identities,
    users: &[&str],
) -> Result<Vec<Option<u64>>, IdentityError> {
    let wanted = Vec::from_iter(users.iter().map(|&user| (Holder::User(user.to_owned()), RECORD.to_owned())));
    let recorded = attached::get_many::<u64>(meta, &wanted).await?;
    Ok(users.iter().zip(recorded).map(|(user, ms)| ms.max(from_credentials(identities, user))).collect())
}

/// Earlier releases wrote no record, but their sessions, devices and provider sign-ins have times.
fn from_credentials(identities: &Identities, user: &str) -> Option<u64> {
    let sessions = identities.logins_of(user).filter(|login| login.kind == LoginKind::Browser);
    sessions
        .map(|login| login.created_ms)
        .chain(identities.devices_of(user).map(|device| device.paired_ms))
        .chain(identities.user(user).map(|known| known.status.signed_in_ms))
        .filter(|ms| *ms > 0)
        .max()
}
