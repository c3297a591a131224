//! Every change of a user's e-mail address, by the user or by an administrator.

use crate::{
    Identities, IdentityError, Records, User, attached,
    change::{change_indexed, invalid, read, write},
    invitations, mailed_links,
};
use holdfast_boxed::boxed;
use holdfast_meta_raft_server::Meta;

pub(crate) fn require_free(identities: &Identities, name: &str, address: &str) -> Result<(), IdentityError> {
    if identities.users_with_email(address).any(|known| known.user.name != name) {
        return invalid("another user has this e-mail address: enter another one");
    }
    Ok(())
}

/// Writes the address, and ends an invitation that may have been mailed to the earlier one, which it returns.
pub(crate) fn replace(
    records: &mut Records,
    before: &Identities,
    name: &str,
    address: Option<&str>,
) -> Result<Option<String>, IdentityError> {
    let key = format!("user/{name}");
    let mut user: User = read(records, &key, "user")?;
    if user.email.as_deref() == address {
        return Ok(user.email);
    }
    if let Some(address) = address {
        require_free(before, name, address)?;
    }
    let old = std::mem::replace(&mut user.email, address.map(str::to_owned));
    if old.is_some() {
        records.remove(&invitations::key_of(name));
    }
    write(records, key, &user)?;
    Ok(old)
}

/// Sets or removes the address without confirmation. Links that may have been mailed to the earlier address stop working.
///
/// # Errors
/// If the user does not exist, or another user has the address.
#[boxed]
pub async fn set(meta: &Meta, name: &str, address: Option<String>) -> Result<(), IdentityError> {
    let old = change_indexed::<Option<String>, IdentityError>(meta, |records, before| {
        replace(records, before, name, address.as_deref())
    })
    .await?;
    if old != address && attached::is_available(meta).await? {
        mailed_links::end_links(meta, name).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invitation_ends_with_the_address_that_it_was_mailed_to() {
        let (a, b) = (Some("a@example.org"), Some("b@example.org"));
        for (old, new, is_kept) in [(a, b, false), (a, None, false), (a, a, true), (None, b, true)] {
            let mut records = Records::default();
            let user = User { name: "bob".to_owned(), email: old.map(str::to_owned), ..User::default() };
            write(&mut records, "user/bob".to_owned(), &user).expect("a user");
            records.insert(invitations::key_of("bob"), "{}".to_owned());
            let earlier = replace(&mut records, &Identities::default(), "bob", new).expect("a free address");
            assert_eq!(earlier.as_deref(), old);
            assert_eq!(records.contains_key(&invitations::key_of("bob")), is_kept, "{old:?} {new:?}");
        }
    }
}
