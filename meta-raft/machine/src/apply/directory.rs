//! The root's directory: partitions, the routes of bucket names, and where users have buckets and shares.

use super::{Step, Tx};
use crate::{
    command::{DirectoryChange, Outcome, Rejection},
    keys,
    partitions::{self, Kind, Partitions},
    quotas,
    records::{BucketRoute, Partition, PartitionPhase, Presence},
};
use holdfast_core::{ids::PartitionId, kv::View};

fn has_room(partition: &Partition) -> bool {
    partition.is_open() && !partition.full
}

/// The partition for a new owner, at random by weight. A full one is the last resort.
fn choose(all: &Partitions, random: u64) -> PartitionId {
    let any_has_room = all.values().any(has_room);
    let open =
        || all.iter().filter(|(_, partition)| partition.is_open() && !(any_has_room && partition.full));
    let has_weights = open().any(|(_, partition)| partition.weight > 0);
    let weight = |partition: &Partition| if has_weights { u64::from(partition.weight) } else { 1 };
    let mut point = random % open().map(|(_, partition)| weight(partition)).sum::<u64>().max(1);
    for (id, partition) in open() {
        match point.checked_sub(weight(partition)) {
            Some(rest) => point = rest,
            None => return *id,
        }
    }
    PartitionId::ROOT
}

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn change_directory(&mut self, change: DirectoryChange) -> Step<Outcome> {
        match change {
            DirectoryChange::Add { id, nonce, size } => self.add_partition(id, nonce, size)?,
            DirectoryChange::Update { id, was, now } => {
                if self.partition(id)? != was || (was.is_ready() && !now.is_ready()) {
                    return Err(Rejection::PreconditionFailed.into());
                }
                let phase_index = if now.phase == was.phase { now.phase_index } else { self.index };
                self.write(Kind::Record.key_of(id), &Partition { phase_index, ..now });
            }
            DirectoryChange::Close { id, closed } => {
                let record = match self.partition(id)? {
                    known if closed && !known.is_ready() => known.abandoned(),
                    known => Partition { closed, ..known },
                };
                self.write(Kind::Record.key_of(id), &record);
                if !partitions::all(&self.kv)?.values().any(Partition::is_open) {
                    return Err(Rejection::PreconditionFailed.into());
                }
            }
            DirectoryChange::Reserve { name, owner, random } => return self.reserve(&name, &owner, random),
            DirectoryChange::ReserveIn { name, partition } => {
                let known = partitions::route(&self.kv, &name)?;
                return Ok(Outcome::Reserved(if known.is_some() {
                    known
                } else {
                    self.set_route(&name, partition)?
                }));
            }
            DirectoryChange::DropRoute { name, ticket } => {
                if partitions::route(&self.kv, &name)?.is_some_and(|route| route.ticket == ticket) {
                    self.kv.delete(Kind::Route.key(name));
                }
            }
            DirectoryChange::RestoreRoute { name, partition } => drop(self.set_route(&name, partition)?),
            DirectoryChange::NoteOwner { owner, partition } => self.note_owner(&owner, partition)?,
            DirectoryChange::NoteGuest { guest, partition } => {
                self.partition(partition)?;
                let mut presence = partitions::presence(&self.kv, &guest)?;
                presence.guest_in.insert(partition);
                self.write(Kind::Presence.key(guest), &presence);
            }
            DirectoryChange::Settled { owner, stamp } => {
                if partitions::number(&self.kv, &Kind::Unsettled.key(&owner))? == stamp {
                    self.kv.delete(Kind::Unsettled.key(owner));
                }
            }
            DirectoryChange::ImportAudit { partition, after, entries } => {
                let imported = partitions::imported(&self.kv, partition)?;
                if imported < after {
                    return Err(Rejection::PreconditionFailed.into());
                }
                for entry in entries.into_iter().filter(|entry| entry.number > imported) {
                    self.put_number(Kind::Imported.key_of(partition), entry.number);
                    self.append_audit_entry(entry.event, entry.time_ms)?;
                }
            }
        }
        Ok(Outcome::Done)
    }

    pub(super) fn put_number(&mut self, key: Vec<u8>, number: u64) {
        self.kv.put(key, number.to_be_bytes().to_vec());
    }

    fn partition(&self, id: PartitionId) -> Step<Partition> {
        Ok(self.read(&Kind::Record.key_of(id))?.ok_or(Rejection::WrongPartition)?)
    }

    fn add_partition(&mut self, id: PartitionId, nonce: u64, size: Option<u8>) -> Step<()> {
        let all = partitions::all(&self.kv)?;
        if all.get(&id).is_some_and(|known| known.nonce == nonce) {
            return Ok(());
        }
        if id.number() as usize != all.len().max(1) {
            return Err(Rejection::PreconditionFailed.into());
        }
        if all.is_empty() {
            let root = Partition { phase: PartitionPhase::Ready, ..Partition::default() };
            self.write(Kind::Record.key_of(PartitionId::ROOT), &root);
        }
        self.write(
            Kind::Record.key_of(id),
            &Partition { nonce, size, phase_index: self.index, ..Partition::default() },
        );
        Ok(())
    }

    /// A second creator of one name shares the first one's route, so neither waits for the other.
    fn reserve(&mut self, name: &str, owner: &str, random: u64) -> Step<Outcome> {
        if let Some(route) = partitions::route(&self.kv, name)? {
            return Ok(Outcome::Reserved(Some(route)));
        }
        let home = self.home(owner, random)?;
        Ok(Outcome::Reserved(self.set_route(name, home)?))
    }

    fn set_route(&mut self, name: &str, partition: PartitionId) -> Step<Option<BucketRoute>> {
        if self.kv.get(&keys::bucket_name(name))?.is_some() {
            return Err(Rejection::BucketExists.into());
        }
        if partition.is_root() {
            return Ok(None);
        }
        // A recovery skips this counter, so tickets grow across it.
        let route = BucketRoute { partition, ticket: self.header.next_bucket };
        self.header.next_bucket += 1;
        self.write(Kind::Route.key(name), &route);
        Ok(Some(route))
    }

    /// An owner keeps its home until that is closed or full. Each bucket of the root account is placed by itself.
    fn home(&mut self, owner: &str, random: u64) -> Step<PartitionId> {
        let all = partitions::all(&self.kv)?;
        if owner.is_empty() {
            return Ok(choose(&all, random));
        }
        let presence = partitions::presence(&self.kv, owner)?;
        let in_root = (quotas::owner_counts(&self.kv, owner)?.buckets > 0).then_some(PartitionId::ROOT);
        let stays = |id: &PartitionId| {
            all.get(id).is_some_and(|home| has_room(home) || (home.is_open() && !all.values().any(has_room)))
        };
        let known = presence.home.or(in_root).or(presence.owner_in.first().copied());
        let home = known.filter(stays).unwrap_or_else(|| choose(&all, random));
        self.write(Kind::Presence.key(owner), &Presence { home: Some(home), ..presence });
        Ok(home)
    }

    fn note_owner(&mut self, owner: &str, partition: PartitionId) -> Step<()> {
        self.partition(partition)?;
        let mut presence = partitions::presence(&self.kv, owner)?;
        presence.owner_in.insert(partition);
        self.write(Kind::Presence.key(owner), &presence);
        self.unsettle(owner)
    }

    /// Makes the root's leader refresh the owner's allowances, in case the sender of the command does not.
    pub(super) fn unsettle(&mut self, owner: &str) -> Step<()> {
        if !owner.is_empty() && partitions::presence(&self.kv, owner)?.owner_in.iter().any(|id| !id.is_root())
        {
            self.put_number(Kind::Unsettled.key(owner), self.config_number());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_partition_is_chosen_before_a_full_one() {
        let record = |full| Partition { phase: PartitionPhase::Ready, full, ..Partition::default() };
        let all = PartitionId::all().zip([true, false, true].map(record)).collect();
        assert_eq!([0, 1, 2].map(|random| choose(&all, random).number()), [1; 3]);
    }
}
