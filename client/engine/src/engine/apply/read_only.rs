//! Keeps a viewer's files read-only, so that programs warn before an edit that the server would refuse.

use crate::{
    engine::Engine,
    error::Result,
    state::{Info, Local, shown},
};
use holdfast_client_sync::Id;

impl Engine {
    /// Records the role that the server has reported. Existing files follow at the end of the pass.
    pub(in crate::engine) fn hear_role(&mut self, is_read_only: bool) -> Result<()> {
        self.is_read_only = is_read_only;
        self.driver.heard_role(is_read_only);
        let known = self.store.read_only_state()?.map(|(was, _)| was);
        if known.unwrap_or(false) == is_read_only {
            return Ok(());
        }
        if known.is_none() {
            self.each_file_following_role(|id, names| match self.means.disk.is_read_only(names) {
                true => self.store.add_own_read_only(id),
                false => Ok(()),
            })?;
        }
        if self.store.take_viewer_refused()? && !is_read_only {
            // What a viewer kept here may be private: it is not sent without a question.
            self.store.set_access_lost(true)?;
        }
        self.store.set_read_only_state(is_read_only, true)?;
        // After a power cut, files that were changed must not pass for ones that the user made read-only.
        self.store.keep_durably()
    }

    /// Changes the permissions of existing files, if the role has changed.
    pub(in crate::engine) fn apply_role(&self) -> Result<()> {
        let Some((is_read_only, true)) = self.store.read_only_state()? else { return Ok(()) };
        self.each_file_following_role(|id, names| {
            let Some(local) = self.store.local(id)? else { return Ok(()) };
            let info = self.set_read_only(names, local.info, is_read_only);
            if info == local.info { Ok(()) } else { self.store.put_local(id, &Local { info, ..local }) }
        })?;
        self.store.set_read_only_state(is_read_only, false)?;
        self.store.keep()
    }

    /// Returns what is known of the file afterwards. A file system without permissions does not stop syncing.
    pub(in crate::engine) fn set_read_only(
        &self,
        names: &[Vec<u8>],
        known: Info,
        is_read_only: bool,
    ) -> Info {
        self.means.disk.set_read_only(names, known, is_read_only).unwrap_or_else(|error| {
            tracing::debug!(%error, path = shown(names), "cannot change the write permission");
            known
        })
    }

    fn each_file_following_role(&self, each: impl Fn(Id, &[Vec<u8>]) -> Result<()>) -> Result<()> {
        let mut after = Id::Root;
        loop {
            let page = self.store.files_following_role(after)?;
            let Some(&last) = page.last() else { return Ok(()) };
            after = last;
            for id in page {
                each(id, &self.store.disk_names(id)?)?;
            }
        }
    }
}
