//! Answers a file manager's questions from the store, without the server and without downloads.

use crate::{
    FileState,
    store::{Entry, Kind},
    tree::Tree,
};
use holdfast_client_engine::{
    error::{Result, plain},
    store::view::Known,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Child {
    pub name: String,
    pub is_folder: bool,
    pub state: FileState,
}

pub fn entry(tree: &Tree, inode: u64) -> Result<Entry> {
    let found = tree.store.read(|store| store.by_inode(inode))?;
    found.map_or_else(|| plain("the file has just changed on the server: try again"), Ok)
}

/// Calls `visit` for the known entries of a folder. The store is free between two pages.
pub fn each_child(tree: &Tree, folder: i64, mut visit: impl FnMut(Entry) -> Result<()>) -> Result<()> {
    let mut after = 0;
    loop {
        let page = tree.store.read(|store| store.children(folder, after))?;
        let Some(last) = page.last() else { return Ok(()) };
        after = last.id;
        page.into_iter().try_for_each(&mut visit)?;
    }
}

/// Names that are not UTF-8 are left out. Blocks.
pub fn children(tree: &Tree, inode: u64) -> Result<Vec<Child>> {
    let (folder, mut children) = (entry(tree, inode)?.id, Vec::new());
    each_child(tree, folder, |child| {
        let (state, is_folder) = (tree.state_of(&child)?, child.kind == Kind::Folder);
        children.extend(String::from_utf8(child.name).ok().map(|name| Child { name, is_folder, state }));
        Ok(())
    })?;
    tree.thumbnails.request(folder);
    Ok(children)
}

/// The name of the entry's space in calls, and what the server has. `None` if it is not uploaded yet, or is the folder that lists
/// the spaces.
pub fn on_server(tree: &Tree, inode: u64) -> Result<Option<(String, Known)>> {
    let entry = entry(tree, inode)?;
    let node = entry.server.as_ref().map(|server| server.node).filter(|node| *node != 0);
    let (version, place) =
        (entry.file().map(|file| file.version), tree.store.read(|store| store.locate(entry.id))?);
    Ok(place.map(|(space, path)| (space.remote, Known { space_id: space.id, path, node, version })))
}
