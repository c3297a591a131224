//! What whoever was stopped has left aside.

use crate::{disk::Disk, error::Result, store::Store};

/// Names that are tried for what was left aside.
const RECOVERED_MAX: u32 = 1000;

/// Brings back what somebody who was stopped left aside: to where it was, or else to where it is seen.
pub fn bring_back(disk: &Disk, store: &Store) -> Result<()> {
    let aside = [crate::disk::INTERNAL.to_vec(), b"aside".to_vec()];
    let left = match disk.entries(&aside).and_then(Iterator::collect::<std::io::Result<Vec<_>>>) {
        Ok(left) => left,
        Err(error) => {
            tracing::warn!(%error, "what was left aside cannot be looked for");
            return Ok(());
        }
    };
    for (name, stat) in left {
        let owner = store.by_inode(stat.inode, stat.device)?.into_iter().next();
        let from = [aside[0].clone(), aside[1].clone(), name.clone()];
        let home = match owner {
            Some((id, local)) if !local.place.is_aside() => Some(store.disk_names(id)?),
            Some(_) | None => None,
        };
        let back = home.is_some_and(|home| disk.relocate(&from, &home).is_ok());
        if !back && let Err(error) = recover(disk, &from, &name) {
            tracing::error!(%error, "a file is left in .holdfast/aside");
        }
    }
    Ok(())
}

/// Takes what was left aside to where it is seen.
fn recover(disk: &Disk, from: &[Vec<u8>], name: &[u8]) -> std::io::Result<()> {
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
