//! What is known in a directory, gone through by name beside what is listed there.

use crate::{
    error::Result,
    state::Local,
    store::{PAGE, Scratch, Store},
};
use holdfast_client_sync::Id;
use std::collections::VecDeque;

pub struct Known<'a> {
    store: &'a Store,
    scratch: &'a Scratch<'a>,
    directory: Id,
    page: VecDeque<(Id, Local)>,
    /// The last name that was read; `None` when there are no more.
    after: Option<Vec<u8>>,
}

impl<'a> Known<'a> {
    pub fn new(store: &'a Store, scratch: &'a Scratch<'a>, directory: Id) -> Self {
        Self { store, scratch, directory, page: VecDeque::new(), after: Some(Vec::new()) }
    }

    /// Goes on to a name that is listed, or to the end, and misses all that is before it. What has that name.
    pub fn pass_to(&mut self, name: Option<&Vec<u8>>) -> Result<Option<(Id, Local)>> {
        loop {
            if self.page.is_empty()
                && let Some(after) = &self.after
            {
                self.page = self.store.local_behind(self.directory, after)?.into();
                self.after = self.page.get(PAGE - 1).map(|(_, last)| last.place.name.clone());
            }
            let is_due = |(_, local): &mut (Id, Local)| name.is_none_or(|name| local.place.name <= *name);
            let Some((id, local)) = self.page.pop_front_if(is_due) else { return Ok(None) };
            if name == Some(&local.place.name) {
                return Ok(Some((id, local)));
            }
            // What is aside is elsewhere on the disk, and looked at each time.
            if !local.place.is_aside() {
                self.scratch.note_missing(id, Some(self.directory))?;
            }
        }
    }
}
