//! One folder or file: how the mount shows it, how the server has it, and what remains to be uploaded.

use crate::content::FileVersion;
use holdfast_client_engine::{
    error::Result,
    sql::{AsValue, Row, Value},
};

/// The id and inode of the mount's top folder.
pub const ROOT: i64 = 1;

/// The parent of an entry that was deleted here, until the server has deleted it too.
pub const DELETED: i64 = -1;

/// An inode number has the entry's id in these low bits, and its revision above them.
const ID_BITS: u32 = 40;

/// Bits of [`Entry::changes`]. They are stored, and the schema and some queries spell them out.
pub mod change {
    /// It was created, renamed or deleted.
    pub const PLACE: i64 = 1;
    pub const CONTENT: i64 = 2;
    pub const EXECUTABLE: i64 = 4;
    pub const TIME: i64 = 8;
}

/// The discriminants are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Kind {
    #[default]
    Folder = 0,
    File = 1,
    Executable = 2,
    Link = 3,
    Fifo = 4,
    Socket = 5,
}

impl Kind {
    fn from_number(number: i64) -> Self {
        let all = [Self::Folder, Self::File, Self::Executable, Self::Link, Self::Fifo, Self::Socket];
        all.into_iter().find(|kind| *kind as i64 == number).unwrap_or(Self::File)
    }

    /// Whether the server stores it as a file.
    pub fn has_content(self) -> bool {
        matches!(self, Self::File | Self::Executable | Self::Link)
    }

    /// Whether it exists on this computer only.
    pub fn is_special(self) -> bool {
        matches!(self, Self::Fifo | Self::Socket)
    }
}

/// How well a folder's children are known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Listed {
    #[default]
    Never = 0,
    Current = 1,
    /// Changes were missed. The old listing still serves while the server is unreachable.
    Stale = 2,
}

/// Why an entry is no longer at its last known place on the server. A rename may arrive as a removal and an addition,
/// so the entry stays until the end of the journal is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detached {
    Removed = 1,
    /// It moved to an unknown place.
    Misplaced = 2,
}

pub type ContentHash = [u8; 32];

/// An entry as the server has it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Remote {
    /// 0 for the root of a space.
    pub node: u64,
    /// The id of the parent's entry.
    pub parent: i64,
    pub name: Vec<u8>,
    pub kind: Kind,
    pub version: u64,
    pub bytes: u64,
    pub mtime_ns: Option<i64>,
    pub content: Option<ContentHash>,
    pub detached: Option<Detached>,
}

impl Remote {
    pub fn source(&self) -> Option<Source> {
        self.kind.has_content().then_some(Source {
            node: self.node,
            version: self.version,
            bytes: self.bytes,
        })
    }
}

/// The version on the server that local layers are written over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Source {
    pub node: u64,
    pub version: u64,
    pub bytes: u64,
}

/// What a commit tried to create or write. It identifies the result if the commit's reply is lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sent {
    pub parent: i64,
    pub name: Vec<u8>,
    /// `None` for a folder.
    pub content: Option<ContentHash>,
}

/// Attributes that the server does not store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Posix {
    pub mode: Option<u32>,
    pub uid: Option<u32>,
    pub gid: Option<u32>,
    pub atime_ns: Option<i64>,
    pub ctime_ns: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Entry {
    pub id: i64,
    /// `None` for a top folder that is no space.
    pub space: Option<u64>,
    pub parent: i64,
    pub name: Vec<u8>,
    pub kind: Kind,
    pub bytes: u64,
    pub mtime_ns: i64,
    pub posix: Posix,
    /// Counts the versions from other devices. The page cache is per inode, so each needs an inode of its own.
    pub revision: u64,
    pub listed: Listed,
    pub pinned: bool,
    /// The store's clock when the server last confirmed the entry.
    pub seen: i64,
    /// `None` if the server does not have it.
    pub server: Option<Remote>,
    pub source: Option<Source>,
    /// The last path of a source that was deleted on the server, where its history is.
    pub source_path: Option<Vec<u8>>,
    /// The version that a local edit or deletion replaces.
    pub base_version: u64,
    pub sent: Option<Sent>,
    pub changes: i64,
    /// When the oldest unsent change was made, by [`clock_ms`](super::clock_ms).
    pub since_ms: i64,
    /// When the uploader looks at it next.
    pub due_ms: i64,
}

/// The columns after `id`, in the order of [`Entry::values`].
pub const COLUMNS: [&str; 35] = [
    "space",
    "parent",
    "name",
    "kind",
    "bytes",
    "mtime_ns",
    "mode",
    "uid",
    "gid",
    "atime_ns",
    "ctime_ns",
    "revision",
    "listed",
    "pinned",
    "seen",
    "node",
    "server_parent",
    "server_name",
    "server_kind",
    "version",
    "server_bytes",
    "server_mtime_ns",
    "content",
    "detached",
    "source_node",
    "source_version",
    "source_bytes",
    "source_path",
    "base_version",
    "sent_parent",
    "sent_name",
    "sent_content",
    "changes",
    "since_ms",
    "due_ms",
];

/// The value of a column.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Column<'a>(Value<'a>);

impl AsValue for Column<'_> {
    fn as_value(&self) -> Value<'_> {
        self.0
    }
}

impl Entry {
    pub fn inode(&self) -> u64 {
        self.id as u64 | (self.revision << ID_BITS)
    }

    pub fn id_of(inode: u64) -> i64 {
        (inode & ((1 << ID_BITS) - 1)) as i64
    }

    /// The source, as the cache knows it. `None` for a folder and for a file that was created here.
    pub fn file(&self) -> Option<FileVersion> {
        let (space_id, Source { node, version, bytes }) = self.space.zip(self.source)?;
        Some(FileVersion { space_id, node, version, bytes })
    }

    /// The server's newer version of an unedited file, if the mount does not show it yet.
    pub fn next_file(&self) -> Option<FileVersion> {
        let (shown, server) = (self.file()?, self.server.as_ref()?);
        let is_newer = server.node == shown.node && server.version != shown.version;
        (is_newer && !self.has(change::CONTENT)).then_some(FileVersion {
            version: server.version,
            bytes: server.bytes,
            ..shown
        })
    }

    pub fn has(&self, change: i64) -> bool {
        self.changes & change != 0
    }

    pub fn is_deleted(&self) -> bool {
        self.parent == DELETED
    }

    /// Whether it is the top folder or the root of a space.
    pub fn is_root(&self) -> bool {
        self.space.is_none() || self.server.as_ref().is_some_and(|server| server.node == 0)
    }

    pub fn set_write_time(&mut self, mtime_ns: i64) {
        // A time that a program has set is stored already, with its own change time.
        if mtime_ns != self.mtime_ns {
            (self.mtime_ns, self.posix.ctime_ns) = (mtime_ns, self.posix.ctime_ns.max(Some(mtime_ns)));
        }
    }

    pub fn is_at(&self, server: &Remote) -> bool {
        self.parent == server.parent && self.name == server.name
    }

    pub(super) fn values(&self) -> [Column<'_>; COLUMNS.len()] {
        let number = |number: Option<i64>| Column(number.map_or(Value::Null, Value::Integer));
        let unsigned = |value: Option<u64>| number(value.map(|value| value as i64));
        fn blob(bytes: Option<&[u8]>) -> Column<'_> {
            Column(bytes.map_or(Value::Null, Value::Blob))
        }
        let (server, source, sent) = (self.server.as_ref(), self.source, self.sent.as_ref());
        [
            unsigned(self.space),
            number(Some(self.parent)),
            blob(Some(&self.name)),
            number(Some(self.kind as i64)),
            unsigned(Some(self.bytes)),
            number(Some(self.mtime_ns)),
            number(self.posix.mode.map(i64::from)),
            number(self.posix.uid.map(i64::from)),
            number(self.posix.gid.map(i64::from)),
            number(self.posix.atime_ns),
            number(self.posix.ctime_ns),
            unsigned(Some(self.revision)),
            number(Some(self.listed as i64)),
            number(Some(self.pinned.into())),
            number(Some(self.seen)),
            unsigned(server.map(|server| server.node)),
            number(server.map(|server| server.parent)),
            blob(server.map(|server| server.name.as_slice())),
            number(server.map(|server| server.kind as i64)),
            unsigned(server.map(|server| server.version)),
            unsigned(server.map(|server| server.bytes)),
            number(server.and_then(|server| server.mtime_ns)),
            blob(server.and_then(|server| Some(server.content.as_ref()?.as_slice()))),
            number(server.and_then(|server| Some(server.detached? as i64))),
            unsigned(source.map(|source| source.node)),
            unsigned(source.map(|source| source.version)),
            unsigned(source.map(|source| source.bytes)),
            blob(self.source_path.as_deref()),
            unsigned(Some(self.base_version)),
            number(sent.map(|sent| sent.parent)),
            blob(sent.map(|sent| sent.name.as_slice())),
            blob(sent.and_then(|sent| Some(sent.content.as_ref()?.as_slice()))),
            number(Some(self.changes)),
            number(Some(self.since_ms)),
            number(Some(self.due_ms)),
        ]
    }

    /// Reads `id`, followed by [`COLUMNS`].
    pub(super) fn read(row: Row<'_>) -> Result<Self> {
        let number = |column| row.get::<i64>(column).map(|number| number as u64);
        let optional = |column| row.get::<Option<i64>>(column);
        let small = |column| optional(column).map(|number| number.map(|number| number as u32));
        let server = |node: i64| -> Result<Remote> {
            Ok(Remote {
                node: node as u64,
                parent: row.get(17)?,
                name: row.get(18)?,
                kind: Kind::from_number(row.get(19)?),
                version: number(20)?,
                bytes: number(21)?,
                mtime_ns: optional(22)?,
                content: row.get(23)?,
                detached: optional(24)?
                    .map(|why| if why == 1 { Detached::Removed } else { Detached::Misplaced }),
            })
        };
        let source = |node: i64| -> Result<Source> {
            Ok(Source { node: node as u64, version: number(26)?, bytes: number(27)? })
        };
        let sent =
            |parent: i64| -> Result<Sent> { Ok(Sent { parent, name: row.get(31)?, content: row.get(32)? }) };
        Ok(Self {
            id: row.get(0)?,
            space: optional(1)?.map(|space| space as u64),
            parent: row.get(2)?,
            name: row.get(3)?,
            kind: Kind::from_number(row.get(4)?),
            bytes: number(5)?,
            mtime_ns: row.get(6)?,
            posix: Posix {
                mode: small(7)?,
                uid: small(8)?,
                gid: small(9)?,
                atime_ns: optional(10)?,
                ctime_ns: optional(11)?,
            },
            revision: number(12)?,
            listed: match number(13)? {
                0 => Listed::Never,
                1 => Listed::Current,
                _ => Listed::Stale,
            },
            pinned: row.get(14)?,
            seen: row.get(15)?,
            server: optional(16)?.map(server).transpose()?,
            source: optional(25)?.map(source).transpose()?,
            source_path: row.get(28)?,
            base_version: number(29)?,
            sent: optional(30)?.map(sent).transpose()?,
            changes: row.get(33)?,
            since_ms: row.get(34)?,
            due_ms: row.get(35)?,
        })
    }
}
