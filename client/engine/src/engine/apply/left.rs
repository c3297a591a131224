//! What whoever was stopped has left aside.

use crate::{
    disk::{Disk, INTERNAL},
    error::Result,
    state::{Local, aside_names},
    store::Store,
    system::{Names, Stat},
};
use holdfast_client_sync::{Id, Place, Side};

/// Names that are tried for what was left aside.
const RECOVERED_MAX: u32 = 1000;

/// All that is aside on the disk.
fn left(disk: &Disk) -> Vec<(Names, Stat)> {
    let aside = [INTERNAL.to_vec(), b"aside".to_vec()];
    let left = disk.entries(&aside).and_then(Iterator::collect::<std::io::Result<Vec<_>>>);
    let left = left.inspect_err(
        |error| tracing::warn!(%error, "cannot list .holdfast/aside for files from interrupted renames"),
    );
    left.into_iter().flatten().map(|(name, stat)| ([&aside[..], &[name]].concat(), stat)).collect()
}

/// Writes down which nodes have gone aside since they were written down last; each with where it was. A merge takes them on from
/// there.
pub fn note_aside(disk: &Disk, store: &Store) -> Result<Vec<(Id, Place)>> {
    let mut noted = Vec::new();
    for (names, stat) in left(disk) {
        let digits = names.last().and_then(|name| name.split(|byte| *byte == b'-').nth(1));
        let Some(number) = digits.and_then(|digits| str::from_utf8(digits).ok()?.parse().ok()) else {
            continue;
        };
        for (id, local) in store.by_inode(stat.inode, stat.device)? {
            // Another name of the same file may have gone.
            if disk.glance(&store.disk_names(id)?).is_some_and(|home| home.inode == stat.inode) {
                continue;
            }
            let (was, place) = (local.place.clone(), local.place.aside(Side::Local, number));
            if local.class == stat.class && aside_names(&place) == names && store.local_at(&place)?.is_none()
            {
                store.put_local(id, &Local { place, ..local })?;
                store.mark(id)?;
                noted.push((id, was));
            }
        }
    }
    Ok(noted)
}

/// Takes those back to where they were, if nothing else has come there: the server may be away for long.
pub fn put_back(disk: &Disk, store: &Store, noted: Vec<(Id, Place)>) -> Result<()> {
    for (id, place) in noted {
        let Some(local) = store.local(id)?.filter(|local| local.place.is_aside()) else { continue };
        let is_there = place.parent == Id::Root || store.local(place.parent)?.is_some();
        let is_free = is_there && !store.is_in(place.parent, id)? && store.local_at(&place)?.is_none();
        if is_free && disk.relocate(&aside_names(&local.place), &store.path(&place)?).is_ok() {
            store.put_local(id, &Local { place, ..local })?;
        }
    }
    Ok(())
}

/// Brings back what is aside and not known to be: to where it was, or else to where it is seen.
pub fn bring_back(disk: &Disk, store: &Store) -> Result<()> {
    let known: Vec<Names> = store.aside()?.iter().map(|(_, local)| aside_names(&local.place)).collect();
    for (from, stat) in left(disk).into_iter().filter(|(from, _)| !known.contains(from)) {
        let home = match store.by_inode(stat.inode, stat.device)?.into_iter().next() {
            Some((id, local)) if !local.place.is_aside() => Some(store.disk_names(id)?),
            Some(_) | None => None,
        };
        let back = home.is_some_and(|home| disk.relocate(&from, &home).is_ok());
        if !back && let Err(error) = recover(disk, &from) {
            tracing::error!(%error, "cannot recover a file from an interrupted rename; it is in .holdfast/aside");
        }
    }
    Ok(())
}

/// Takes all that is aside to where it is seen, in a directory that nobody syncs any more.
///
/// # Errors
/// Where something cannot be moved.
pub fn recover_all(disk: &Disk) -> std::io::Result<()> {
    left(disk).iter().try_for_each(|(from, _)| recover(disk, from))
}

/// Takes what was left aside to where it is seen.
fn recover(disk: &Disk, from: &[Vec<u8>]) -> std::io::Result<()> {
    let name = from.last().map_or(&[][..], Vec::as_slice);
    let mut number = 1;
    loop {
        let again = if number > 1 { format!(" {number}") } else { String::new() };
        match disk.relocate(from, &[[b"recovered", name, again.as_bytes()].concat()]) {
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists && number < RECOVERED_MAX => {
                number += 1;
            }
            done => return done.map(drop),
        }
    }
}
