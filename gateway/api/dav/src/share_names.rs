//! The names of spaces in `/dav/`. A shared folder or file is `NAME (OWNER)`, which no bucket can be called.
//!
//! Programs remember addresses, so that name stays with the first share that has it, even after the share has ended.
//! Other shares get their number.

use holdfast_gateway_files::SpaceOverview;
use holdfast_gateway_identity::{
    IdentityError,
    attached::{Attached, Holder, get_many},
};
use holdfast_meta_raft_server::Meta;
use std::collections::HashMap;

fn record_of(name: &str) -> String {
    format!("dav-name/{}", blake3::hash(name.as_bytes()))
}

/// The name and the id of each of a user's spaces.
pub(crate) async fn of(
    meta: &Meta,
    user: &str,
    spaces: &[SpaceOverview],
) -> Result<Vec<(String, String)>, IdentityError> {
    let plain = |space: &SpaceOverview| format!("{} ({})", space.name, space.owner);
    let mut rivals: HashMap<String, Vec<&String>> = HashMap::new();
    for space in spaces.iter().filter(|space| space.id.contains('@')) {
        rivals.entry(plain(space)).or_default().push(&space.id);
    }
    let wanted = Vec::from_iter(rivals.keys().map(|name| (Holder::User(user.to_owned()), record_of(name))));
    let mut holders = HashMap::new();
    for ((name, ids), mut holder) in rivals.iter().zip(get_many::<String>(meta, &wanted).await?) {
        if let (None, [only]) = (&holder, ids.as_slice()) {
            let claim = |stored: &mut Option<String>| {
                Ok::<_, IdentityError>(stored.get_or_insert_with(|| (*only).clone()).clone())
            };
            // A site that is read-only or being upgraded stores nothing, and must still be readable.
            let claimed = Attached::of_user(meta, user).update(&record_of(name), claim).await;
            holder = Some(claimed.unwrap_or_else(|_| (*only).clone()));
        }
        holders.insert(name, holder);
    }
    let name = |space: &SpaceOverview| match space.id.rsplit_once('@') {
        None => space.name.clone(),
        Some(_) if holders[&plain(space)].as_ref() == Some(&space.id) => plain(space),
        Some((_, number)) => format!("{} ({}, {number})", space.name, space.owner),
    };
    Ok(spaces.iter().map(|space| (name(space), space.id.clone())).collect())
}
