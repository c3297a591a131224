//! Stores what a commit is about to do, and what it did.

use super::{Action, Entry, Kind, Remote, Step, Store, change, entry::Sent};
use holdfast_client_engine::{error::Result, params};
use holdfast_proto::sync::Outcome;

impl Entry {
    /// Clears the changes that make no difference to the server's state.
    pub(super) fn clear_sent_changes(&mut self) {
        let Some(server) = &self.server else { return };
        let is_same_time = self.kind != Kind::Folder && server.mtime_ns == Some(self.mtime_ns);
        let same = [
            (change::PLACE, self.is_at(server)),
            (change::EXECUTABLE, self.kind == server.kind),
            (change::TIME, is_same_time),
        ];
        self.changes =
            same.iter().filter(|(_, is_same)| *is_same).fold(self.changes, |all, (bit, _)| all & !bit);
    }
}

impl Store {
    pub(super) fn record_sent(&mut self, step: &Step) -> Result<()> {
        if matches!(step.action, Action::MakeFolder | Action::Write(_))
            && let Some(entry) = self.entry(step.id)?
        {
            let Remote { parent, name, content, .. } = step.result.clone();
            let earlier =
                "UPDATE entries SET sent_parent = NULL WHERE sent_parent = ? AND sent_name = ? AND id <> ?";
            self.db.execute(earlier, params![parent, name, entry.id])?;
            self.update(&entry, |entry| entry.sent = Some(Sent { parent, name, content }))?;
        }
        Ok(())
    }

    /// Records that the server has refused a commit, so that nothing is mistaken for its result.
    pub fn record_refusal(&self, steps: &[Step]) -> Result<()> {
        let forget = "UPDATE entries SET sent_parent = NULL WHERE id = ? AND node IS NULL";
        steps.iter().try_for_each(|step| self.db.execute(forget, params![step.id]).map(drop))
    }

    /// Records a step that the server has made. Programs may have changed the entry since it was planned.
    pub fn record(&mut self, space: u64, step: &Step, outcome: &Outcome) -> Result<()> {
        if step.action != Action::Remove
            && let Some(other) = self.by_node(space, outcome.node)?.filter(|other| other.id != step.id)
        {
            // A file continues the history of the deleted one whose name it takes.
            self.remove_from_server(space, &[other.id])?;
        }
        let Some(entry) = self.entry(step.id)? else { return Ok(()) };
        if step.action == Action::Remove {
            return self.delete(&entry);
        }
        let mut server = Remote { node: outcome.node, ..step.result.clone() };
        let mut has_layers = false;
        if let Action::Write(snapshot) = step.action {
            server.version = outcome.version.unwrap_or_default();
            has_layers = self.drop_layers(entry.id, |number| number <= snapshot.layer)?;
            self.finish_moves_to(&entry)?;
        }
        let (seen, is_being_written) = (self.clock()?, self.is_being_written(entry.id));
        let recorded = self.update(&entry, |entry| {
            match step.action {
                Action::Write(_) => {
                    (entry.base_version, entry.sent) = (server.version, None);
                    // An open file that was deleted meanwhile keeps its layers in memory, and so its source.
                    if !entry.is_deleted() {
                        (entry.source, entry.source_path) = (server.source(), None);
                    }
                    if !has_layers {
                        entry.changes &= !change::CONTENT;
                    }
                }
                Action::MakeFolder => entry.sent = None,
                Action::Touch if server.mtime_ns == Some(entry.mtime_ns) => entry.changes &= !change::TIME,
                Action::Touch | Action::Move | Action::Describe | Action::Remove => {}
            }
            (entry.server, entry.seen) = (Some(server), seen);
            entry.clear_sent_changes();
            let remaining = std::mem::take(&mut entry.changes);
            if remaining != 0 {
                entry.mark(remaining, is_being_written);
            }
        })?;
        if entry.kind.has_content() && entry.has(change::CONTENT) {
            let is_uploaded = matches!(step.action, Action::Write(_)) && !has_layers;
            assert!(
                is_uploaded || recorded.has(change::CONTENT),
                "a file stays queued until its last layer is uploaded"
            );
        }
        Ok(())
    }
}
