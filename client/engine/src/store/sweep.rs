//! Open nodes that one side has deleted, and the other has as both had them.

use super::{Store, number};
use crate::error::Result;
use holdfast_client_sync::{Id, Side};
use rusqlite::params;

/// Whether the server, or the directory, has a node as both had it.
const THERE_AS_SYNCED: &str = "remote.parent = synced.parent AND remote.name = synced.name
    AND remote.content IS synced.content AND remote.executable = synced.executable
    AND CASE WHEN remote.version IS NULL THEN 0 WHEN remote.link THEN 2 ELSE 1 END = synced.class";
const HERE_AS_SYNCED: &str = "local.parent = synced.parent AND local.name = synced.name
    AND local.content IS synced.content AND local.executable = synced.executable
    AND local.class = synced.class AND local.unread = 0";

/// The table of a side, that of the other, and whether the first has a node as both had it.
fn tables_of(side: Side) -> (&'static str, &'static str, &'static str) {
    match side {
        Side::Remote => ("remote", "local", THERE_AS_SYNCED),
        Side::Local => ("local", "remote", HERE_AS_SYNCED),
    }
}

/// The open nodes that are more than deleted on one side.
fn beside_deletions() -> String {
    format!(
        "SELECT open.id FROM open LEFT JOIN local USING (id) LEFT JOIN remote USING (id)
            LEFT JOIN synced USING (id) WHERE open.why IS NULL AND NOT coalesce(
                local.id IS NULL AND (remote.id IS NULL OR {THERE_AS_SYNCED})
                OR remote.id IS NULL AND {HERE_AS_SYNCED}, 0)"
    )
}

impl Store {
    /// Whether nothing is open but what was deleted on one side, and is on the other as both had it.
    pub fn has_deletions_alone(&self) -> Result<bool> {
        Ok(self.ids(&format!("{} LIMIT 1", beside_deletions()), [])?.is_empty())
    }

    /// Some of the other open nodes, in order and behind one, which were not looked at in this pass.
    pub fn due_beside_deletions(&self, pass: i64, after: Id, limit: usize) -> Result<Vec<Id>> {
        // The plus has SQLite go by ids: by passes it would sort all that is open each time.
        let sql =
            format!("{} AND +open.pass < ? AND open.id > ? ORDER BY open.id LIMIT ?", beside_deletions());
        self.ids(&sql, params![pass, number(after), limit])
    }

    /// The first directory behind one that a side has moved, and the other has deleted.
    pub fn moved_and_deleted(&self, moved: Side, after: Id) -> Result<Option<Id>> {
        let (has, lacks, _) = tables_of(moved);
        let sql = format!(
            "SELECT id FROM open CROSS JOIN synced USING (id) CROSS JOIN {has} USING (id)
            WHERE open.id > ? AND synced.class = 0 AND {has}.name >= x'01'
                AND ({has}.parent, {has}.name) != (synced.parent, synced.name)
                AND NOT EXISTS (SELECT 1 FROM {lacks} WHERE {lacks}.id = open.id)
            ORDER BY open.id LIMIT 1"
        );
        Ok(self.ids(&sql, [number(after)])?.first().copied())
    }

    /// Goes through a directory and all that is in it on a side, as far as the other side lacks it. `then` may change anything.
    pub fn each_lacking(&self, side: Side, directory: Id, then: impl FnMut(Id) -> Result<()>) -> Result<()> {
        let (has, lacks, _) = tables_of(side);
        // It is the sorting that has all be read before the first is given.
        let sql = format!(
            "WITH RECURSIVE inside (id) AS (SELECT ? UNION
                SELECT {has}.id FROM inside CROSS JOIN {has} ON {has}.parent = inside.id
                WHERE NOT EXISTS (SELECT 1 FROM {lacks} WHERE {lacks}.id = {has}.id))
            SELECT id FROM inside ORDER BY id"
        );
        self.each(&sql, [number(directory)], then)
    }

    /// Some of those that a side still has, and in which it has nothing, which were not looked at in this pass.
    pub fn deleted_beyond(&self, side: Side, pass: i64, limit: usize) -> Result<Vec<Id>> {
        let (has, lacks, as_synced) = tables_of(side);
        let sql = format!(
            "SELECT id FROM open CROSS JOIN {has} USING (id) CROSS JOIN synced USING (id)
            WHERE open.why IS NULL AND open.pass < ? AND {as_synced}
                AND NOT EXISTS (SELECT 1 FROM {lacks} WHERE {lacks}.id = open.id)
                AND NOT EXISTS (SELECT 1 FROM {has} AS inside WHERE inside.parent = open.id)
            LIMIT ?"
        );
        self.ids(&sql, params![pass, limit as i64])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::{Info, Local, Remote, RemoteFile};
    use holdfast_client_sync::{Base, Content, Kind, Node, Place};
    use holdfast_core::ids::NodeId;

    fn known(node: u64) -> Id {
        Id::Known(NodeId(node))
    }

    /// A directory 1 with the files 2 and 3, which both sides had.
    fn store(dir: &std::path::Path) -> Store {
        let store = Store::open(&dir.join("trees")).expect("it is made");
        for (id, parent, name) in [(1, 0, "d"), (2, 1, "a"), (3, 1, "b")] {
            let place =
                Place { parent: if parent == 0 { Id::Root } else { known(parent) }, name: name.into() };
            let content = (id != 1).then_some([id as u8; 32]);
            let kind = content.map_or(Kind::Directory, |content| Kind::File { content: Content(content) });
            let node = Node { place, kind, executable: false };
            let file = content.map(|content| RemoteFile {
                version: id,
                bytes: 1,
                mtime_ns: 0,
                content: Some(content),
                executable: false,
                link: false,
            });
            store.hear(id, Some(&Remote { parent, name: name.into(), file })).expect("it is kept");
            store.put_local(known(id), &Local::of(&node, Info::default(), false)).expect("it is kept");
            store.set_base(known(id), Some(&Base::from(node))).expect("it is kept");
        }
        store
    }

    #[test]
    fn what_was_deleted_goes_from_the_innermost_on() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let store = store(dir.path());
        assert!(!store.has_deletions_alone().expect("it reads"), "nothing was deleted");
        (1..4).for_each(|id| store.remove_local(known(id)).expect("it is kept"));
        assert!(store.has_deletions_alone().expect("it reads"));
        let due = |side| store.deleted_beyond(side, 9, 10).expect("it reads");
        assert_eq!((due(Side::Remote), due(Side::Local)), (vec![known(2), known(3)], vec![]));
        for id in [2, 3] {
            store.hear(id, None).expect("it is kept");
        }
        assert_eq!(due(Side::Remote), [known(1)]);
        // Something else is to be done as well.
        let name = Remote { parent: 0, name: b"new".to_vec(), file: None };
        store.hear(4, Some(&name)).expect("it is kept");
        assert!(!store.has_deletions_alone().expect("it reads"));
        assert_eq!(store.due_beside_deletions(9, Id::Root, 10).expect("it reads"), [known(4)]);
        assert_eq!(store.due_beside_deletions(9, known(4), 10).expect("it reads"), []);
        let moved = |side, after| store.moved_and_deleted(side, after).expect("it reads");
        assert_eq!(moved(Side::Remote, Id::Root), None);
        store.hear(1, Some(&Remote { name: b"moved".to_vec(), ..name })).expect("it is kept");
        assert_eq!(moved(Side::Remote, Id::Root), Some(known(1)));
        assert_eq!((moved(Side::Remote, known(1)), moved(Side::Local, Id::Root)), (None, None));
    }

    #[test]
    fn with_a_directory_all_that_is_in_it_is_missed() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let store = store(dir.path());
        store.miss(known(1)).expect("it is kept");
        for id in [1, 2, 3].map(known) {
            assert_eq!((store.local(id).expect("it reads"), store.base(id).expect("it reads")), (None, None));
            assert!(store.is_marked(id).expect("it reads"));
        }
    }
}
