//! What is about to be done on the disk, until it is written down what has come of it: whoever is stopped in between leaves
//! changes that nobody here has made.

use super::{Store, id_of, kind_number, kind_of, number};
use crate::{error::Result, params, sql::Row};
use holdfast_client_sync::{Base, Id, Node, Place, Step};

/// A step on the disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doing {
    pub id: Id,
    /// What it is then; `None` where it goes.
    pub node: Option<Node>,
    /// Which of that both sides have alike then.
    pub agreed: Agreed,
    /// By which the file is known that has the place then; 0 of a directory that is made.
    pub inode: u64,
}

impl Doing {
    pub fn removal(id: Id) -> Self {
        Self { id, node: None, agreed: Agreed::default(), inode: 0 }
    }
}

/// Attributes of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Agreed {
    pub place: bool,
    pub kind: bool,
    pub executable: bool,
}

impl Agreed {
    /// Those that a step sets.
    pub fn by(step: &Step) -> Self {
        match step {
            Step::Create { .. } => Self { place: true, kind: true, executable: true },
            Step::Move { .. } => Self { place: true, ..Self::default() },
            Step::Edit { .. } => Self { kind: true, ..Self::default() },
            Step::Mark { .. } => Self { executable: true, ..Self::default() },
            Step::Remove { .. } => Self::default(),
        }
    }

    #[must_use]
    pub fn union(self, other: Self) -> Self {
        let Self { place, kind, executable } = other;
        Self {
            place: self.place || place,
            kind: self.kind || kind,
            executable: self.executable || executable,
        }
    }

    /// What both sides have alike of a node, where they had `before`.
    pub fn with(self, before: Option<Base>, node: &Node) -> Base {
        let mut base = before.unwrap_or_default();
        if self.place {
            base.place = Some(node.place.clone());
        }
        if self.kind {
            base.kind = Some(node.kind.clone());
        }
        if self.executable {
            base.executable = Some(node.executable);
        }
        base
    }
}

fn doing_of(row: Row<'_>) -> Result<Doing> {
    let parent: Option<i64> = row.get(1)?;
    let place = parent.zip(row.get(2)?).map(|(parent, name)| Place { parent: id_of(parent), name });
    let node = place.zip(kind_of(row.get(3)?, row.get(4)?));
    let executable: bool = row.get(5)?;
    Ok(Doing {
        id: id_of(row.get(0)?),
        node: node.map(|(place, kind)| Node { place, kind, executable }),
        agreed: Agreed { place: row.get(6)?, kind: row.get(7)?, executable: row.get(8)? },
        inode: row.get::<i64>(9)? as u64,
    })
}

impl Store {
    /// These are about to be done, in this order. It is kept when this returns.
    pub fn begin(&self, all: &[Doing]) -> Result<()> {
        // Size and time prove nothing, and are no longer asked for.
        let sql =
            "INSERT INTO doing (id, parent, name, class, content, executable, place_agreed, kind_agreed,
            executable_agreed, inode, size, mtime) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 0, 0)";
        for Doing { id, node, agreed, inode } in all {
            let kind = node.as_ref().map(|node| kind_number(&node.kind));
            let values = params![
                number(*id),
                node.as_ref().map(|node| number(node.place.parent)),
                node.as_ref().map(|node| &node.place.name),
                kind.map(|(class, _)| class),
                kind.and_then(|(_, content)| content),
                node.as_ref().is_some_and(|node| node.executable),
                agreed.place,
                agreed.kind,
                agreed.executable,
                *inode as i64
            ];
            self.execute(sql, values)?;
        }
        self.keep()
    }

    /// What was begun, and nobody has written down what came of it.
    pub fn begun(&self) -> Result<Vec<Doing>> {
        let sql = "SELECT id, parent, name, class, content, executable, place_agreed, kind_agreed,
            executable_agreed, inode FROM doing ORDER BY step";
        self.database.all(sql, &[], doing_of)
    }

    /// What came of it is written down.
    pub fn end(&self) -> Result<()> {
        self.execute("DELETE FROM doing", &[]).map(drop)
    }
}
