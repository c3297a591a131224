//! Follows a synced subfolder that is renamed or moved on the server.
//!
//! The folder is addressed by its path, which every server understands. Its id is used only when the path no longer leads to it.

use crate::{engine::Engine, error::Result};
use holdfast_proto::sync::{Changes, failure::Code};

/// Set in the number of a space that is a folder. The other bits are the folder's node.
const FOLDER: u64 = 1 << 63;

/// The address by id of a synced subfolder, whose space has the number `known`. `None` for a whole space.
pub fn address_by_id(space: &str, known: u64) -> Option<String> {
    let (bucket, _) = space.split_once('/').filter(|_| known & FOLDER != 0)?;
    Some(format!("{bucket}/@{}", known & !FOLDER))
}

impl Engine {
    /// Reads a page of changes of the space with the number `known`, wherever its folder is by now. If the folder is gone,
    /// returns what the server says about its last path.
    pub(in crate::engine) async fn read_changes(
        &mut self,
        known: u64,
        cursor: u64,
        mark: u64,
    ) -> Result<Changes> {
        let (api, space) = (self.means.api.clone(), self.root.space.clone());
        let by_name = api.changes(&space, cursor, mark).await;
        let Some(by_id) = address_by_id(&space, known) else { return by_name };
        let pin = format!("@{}", known & !FOLDER);
        let is_it = |page: &Changes| page.space == known && !page.name.is_empty();
        // If its own share has ended, the share of a parent folder may still give access by id.
        if space.ends_with(&pin) && by_name.is_ok() {
            // The server follows a shared folder itself, and the name is only shown.
            if let Some(page) = by_name.as_ref().ok().filter(|page| is_it(page)) {
                self.rename_space(format!("{}{pin}", page.name));
            }
            return by_name;
        }
        let is_elsewhere = match &by_name {
            Ok(page) => page.space != known,
            Err(error) => error.code() == Some(Code::NotFound),
        };
        if !is_elsewhere {
            return by_name;
        }
        match api.changes(&by_id, cursor, mark).await {
            Ok(page) if is_it(&page) => {
                self.rename_space(page.name.clone());
                Ok(page)
            }
            Err(error) if error.is_passing() => Err(error),
            Ok(_) | Err(_) => by_name,
        }
    }

    fn rename_space(&mut self, name: String) {
        if name != self.root.space {
            tracing::info!(from = %self.root.space, to = %name, "the synced folder was renamed on the server");
            self.driver.space_renamed(&name);
            self.means.space.clone_from(&name);
            self.root.space = name;
        }
    }
}
