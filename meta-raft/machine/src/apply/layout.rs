//! Changing a pool's profile, failure domain and number of placement groups.

use super::{Step, Tx};
use crate::{
    command::{Outcome, PoolChange, Rejection},
    keys, layout,
    records::{ClassPool, Layout, Pg, PgSpec, Pool, Retired},
};
use holdfast_core::{ids::PoolId, kv::View};

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn change_pool(&mut self, id: PoolId, change: PoolChange) -> Step<Outcome> {
        let current = layout::pool(&self.kv, id)?.ok_or(Rejection::NoSuchPg)?;
        let mut layout = layout::of(&self.kv, id)?;
        match change {
            PoolChange::Set { after, pool, groups, devices } => {
                if after != layout.changed_at {
                    // A retry of a change that was applied succeeds.
                    return if pool == current {
                        Ok(Outcome::Done)
                    } else {
                        Err(Rejection::PreconditionFailed.into())
                    };
                }
                layout.sized_for = devices;
                if pool != current {
                    self.add_groups(id, &mut layout, current, &pool, groups)?;
                    self.write_pool(id, pool)?;
                }
            }
            PoolChange::SetDevices { class } => {
                let known: ClassPool = self.read(&keys::class_pool(id))?.ok_or(Rejection::Malformed)?;
                self.write(keys::class_pool(id), &ClassPool { devices: class, ..known });
                layout.revision = self.index;
            }
            PoolChange::Archived { changed_at } => layout.awaits_archive &= changed_at != layout.changed_at,
            PoolChange::DropRetired { first } => {
                let Some(at) = layout.retired.iter().position(|retired| retired.first == first) else {
                    return Ok(Outcome::Done);
                };
                let retired = layout.retired.remove(at);
                if layout::holds_packs(&self.kv, id, &retired)? {
                    return Err(Rejection::PackInUse.into());
                }
                (first..first + retired.pool.pg_count)
                    .for_each(|number| self.kv.delete(keys::pg(id.group(number))));
                layout.revision = self.index;
            }
        }
        self.write(keys::layout(id), &layout);
        Ok(Outcome::Done)
    }

    fn add_groups(
        &mut self,
        id: PoolId,
        layout: &mut Layout,
        current: Pool,
        pool: &Pool,
        groups: Vec<PgSpec>,
    ) -> Step<()> {
        let next = layout.first + current.pg_count;
        if current.is_rewritten_by(pool) {
            layout.retired.push(Retired { first: layout.first, pool: current });
            layout.first = next;
        }
        let end = u64::from(layout.first) + u64::from(pool.pg_count);
        if groups.is_empty()
            || u64::from(next) + groups.len() as u64 != end
            || end >= u64::from(self.header.partition().groups().end)
            || layout.retired.len() > Layout::RETIRED_MAX
            || groups.iter().any(|group| group.devices.len() != pool.profile.total())
        {
            return Err(Rejection::Malformed.into());
        }
        for (number, group) in (next..).zip(groups) {
            self.write(keys::pg(id.group(number)), &Pg::from(group));
        }
        (layout.changed_at, layout.revision) = (self.index, self.index);
        // Other partitions are archived with the root's keyring.
        layout.awaits_archive =
            !self.header.partition().is_root() || self.kv.get(&keys::keyring())?.is_some();
        Ok(())
    }

    fn write_pool(&mut self, id: PoolId, pool: Pool) -> Step<()> {
        match self.read::<ClassPool>(&keys::class_pool(id))? {
            Some(class) => self.write(keys::class_pool(id), &ClassPool { pool, ..class }),
            None => self.write(keys::pool(), &pool),
        }
        Ok(())
    }
}
