//! Changes of the [`BackupHistory`].

use super::{Step, Tx, require, shorten};
use crate::{
    backup,
    command::{Finding, HistoryChange},
    records::{Backup, BackupHistory, BackupPhase, Drill, RetentionHold},
};
use holdfast_core::kv::View;

const ACKNOWLEDGED_MAX: usize = 8;

impl<V: View + ?Sized> Tx<'_, V> {
    /// Writes nothing if nothing changes, so the logs of older releases replay to the same state.
    fn change_history(&mut self, change: impl FnOnce(&mut BackupHistory)) -> Step<()> {
        let before: BackupHistory = self.read(&backup::history_key())?.unwrap_or_default();
        let mut after = before.clone();
        change(&mut after);
        if after != before {
            self.write(backup::history_key(), &after);
        }
        Ok(())
    }

    pub(super) fn forget_target(&mut self) -> Step<()> {
        self.change_history(|history| {
            (history.offered, history.drill, history.drill_clock_ms) = (None, None, None);
            (history.is_key_retired, history.is_stopped) = (false, false);
        })
    }

    pub(super) fn is_key_retired(&self) -> Step<bool> {
        Ok(self.read::<BackupHistory>(&backup::history_key())?.is_some_and(|history| history.is_key_retired))
    }

    pub(super) fn retire_key(&mut self, mut backup: Backup) -> Step<Backup> {
        let ships = backup.phase.ships();
        if ships {
            self.begin_run(&mut backup, BackupPhase::ReadOnly)?;
        }
        self.change_history(|history| {
            history.is_key_retired = true;
            history.is_stopped |= ships;
        })?;
        Ok(backup)
    }

    pub(super) fn order_history(&mut self, mut backup: Backup, change: HistoryChange) -> Step<Backup> {
        if matches!(change, HistoryChange::Clear { .. }) {
            require(backup.phase.ships() && !backup.refilling)?;
            backup.is_claimed = false;
            self.begin_run(&mut backup, BackupPhase::Scanning { after: None })?;
            self.forget_target()?;
        }
        let clock_ms = self.header.clock_ms;
        self.change_history(|history| match change {
            HistoryChange::Hold { retention_ms, for_ms } => {
                history.hold =
                    Some(RetentionHold { retention_ms, until_clock_ms: clock_ms.saturating_add(for_ms) });
            }
            HistoryChange::SetDrillInterval { every_ms } => history.drill_every_ms = Some(every_ms),
            HistoryChange::AcknowledgeLoss => {
                history.acknowledged.splice(0..0, history.lost.take());
                history.acknowledged.truncate(ACKNOWLEDGED_MAX);
            }
            HistoryChange::Clear { disk } => history.clearing = Some((backup.run, disk)),
        })?;
        Ok(backup)
    }

    pub(super) fn note_finding(&mut self, finding: Finding) -> Step<()> {
        let (clock_ms, ended_ms) = (self.header.clock_ms, self.wall_ms);
        self.change_history(|history| match finding {
            Finding::Offered(offered) => {
                history.offered = Some(offered);
                history.drill_clock_ms.get_or_insert(clock_ms);
            }
            Finding::Lost(text) if history.acknowledged.contains(&shorten(&text)) => {}
            Finding::Lost(text) => history.lost = Some(shorten(&text)),
            Finding::Drilled { fault } => {
                history.drill = Some(Drill { ended_ms, fault: fault.as_deref().map(shorten) });
                history.drill_clock_ms = Some(clock_ms);
            }
        })
    }
}
