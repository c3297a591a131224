//! Every change of a user's e-mail address, by the user or by an administrator.

use crate::{
    Identities, IdentityError, Records, User, attached,
    change::{change_indexed, invalid, read, write},
    invitations, mailed_links,
    sign_on::status::Status,
};
use holdfast_boxed::boxed;
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};

/// The start of the name of each [`Claim`]. The address follows, in lower case.
pub(crate) const CLAIMS: &str = "signon/claim/";

/// A provider has given a user the address that another of its users has. One of them has probably left, but some directories
/// let people choose their addresses. So the holder keeps it, and nothing is shared by it.
#[derive(Serialize, Deserialize)]
struct Claim {
    user: String,
    /// The claim ends when the user gets another address than this.
    own_address: Option<String>,
}

/// The user who has a claim to another user's address.
pub(crate) fn claimant(identities: &Identities, address: &str) -> Option<String> {
    let text = identities.records.get(&format!("{CLAIMS}{}", address.to_lowercase()))?;
    let Claim { user, own_address } = serde_json::from_str(&text).ok()?;
    identities
        .user(&user)
        .is_some_and(|known| !known.user.disabled && known.user.email == own_address)
        .then_some(user)
}

/// The limit of RFC 5321.
const BYTES_MAX: usize = 254;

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

/// Whether the text is one address in ASCII, without quotes or comments.
pub fn is_plain(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_graphic() && !b"\"<>[](),;:\\".contains(&byte);
    let parts = text.split_once('@').filter(|(local, domain)| !local.is_empty() && !domain.is_empty());
    text.len() <= BYTES_MAX
        && text.bytes().all(is_allowed)
        && parts.is_some_and(|(_, domain)| !domain.contains('@'))
}

/// Stores the address that a provider has given. Another user keeps it, unless that is a guest or the provider has removed that user.
pub(crate) fn take_from_provider(
    records: &mut Records,
    before: &Identities,
    name: &str,
    address: Option<&str>,
) -> Result<(), IdentityError> {
    let Some(address) = address.map(str::trim).filter(|address| is_plain(address)) else { return Ok(()) };
    let holders = before.users_with_email(address).map(|known| known.user.name.clone());
    let holders: Vec<String> = holders.filter(|holder| holder != name).collect();
    if holders.iter().any(|holder| !before.is_guest(holder) && Status::of(records, holder).removed.is_none())
    {
        if before.users_with_email(address).all(|known| known.user.external.is_none()) {
            return Ok(());
        }
        let claim = Claim { user: name.to_owned(), own_address: records.require::<User>(name)?.email };
        return write(records, format!("{CLAIMS}{}", address.to_lowercase()), &claim);
    }
    for (user, email) in holders.iter().map(|holder| (holder.as_str(), None)).chain([(name, Some(address))]) {
        let record = User { email: email.map(str::to_owned), ..records.require(user)? };
        records.store(user, &record)?;
    }
    Ok(())
}

/// Sets or removes the address without confirmation. Links that may have been mailed to the earlier address stop working.
/// Returns that address.
///
/// # Errors
/// If the user does not exist, or another user has the address.
#[boxed]
pub async fn set(meta: &Meta, name: &str, address: Option<String>) -> Result<Option<String>, IdentityError> {
    let old = change_indexed::<Option<String>, IdentityError>(meta, |records, before| {
        replace(records, before, name, address.as_deref())
    })
    .await?;
    if old != address && attached::is_available(meta).await? {
        mailed_links::end_links(meta, name).await?;
    }
    Ok(old)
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
