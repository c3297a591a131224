//! An administrator's change of a user's e-mail address. It needs no confirmation.

use crate::{
    IdentityError, User, attached,
    change::{change_indexed, invalid, read, write},
    invitations, mailed_links,
};
use async_recursion::async_recursion as boxed;
use holdfast_meta_raft_server::Meta;

/// Sets or removes the address. Links that may have been mailed to the earlier address stop working.
///
/// # Errors
/// If the user does not exist, or another user has the address.
#[boxed]
pub async fn set(meta: &Meta, name: &str, address: Option<String>) -> Result<(), IdentityError> {
    let is_changed = change_indexed::<bool, IdentityError>(meta, |records, before| {
        let key = format!("user/{name}");
        let mut user: User = read(records, &key, "user")?;
        if user.email == address {
            return Ok(false);
        }
        let is_taken = |address: &str| before.users_with_email(address).any(|known| known.user.name != name);
        if address.as_deref().is_some_and(is_taken) {
            return invalid("another user has this e-mail address");
        }
        if user.email.is_some() {
            records.remove(&invitations::key_of(name));
        }
        user.email.clone_from(&address);
        write(records, key, &user)?;
        Ok(true)
    })
    .await?;
    if is_changed && attached::is_available(meta).await? {
        mailed_links::end_links(meta, name).await?;
    }
    Ok(())
}
