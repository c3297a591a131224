//! A cluster that is stopped to be copied, and is put back from that copy some day.

use super::Cluster;
use crate::devices::DEVICES;
use holdfast_core::kv::MemStore;
use std::collections::BTreeSet;

pub struct Backup {
    commands: usize,
    lives: usize,
    contents: BTreeSet<Vec<u8>>,
}

impl Cluster {
    pub fn back_up(&mut self) -> Backup {
        let backup =
            Backup { commands: self.log.len(), lives: self.lives.len(), contents: self.contents.clone() };
        self.start_again();
        backup
    }

    /// Forgets all that came after a backup. Nodes and versions get the same numbers once more.
    pub fn set_back(&mut self, backup: &Backup) {
        self.store = MemStore::default();
        for command in std::mem::take(&mut self.log).into_iter().take(backup.commands) {
            self.run(command);
        }
        self.lives.truncate(backup.lives);
        self.contents.clone_from(&backup.contents);
        self.staged.clear();
        self.start_again();
    }

    fn start_again(&mut self) {
        self.restart();
        self.cut_off = DEVICES.map(str::to_owned).into();
    }
}
