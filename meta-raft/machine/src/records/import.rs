//! A version that is copied from another store, with its original modification time.

use std::fmt;

/// The document of an imported version that holds [`Import::id`].
pub const IMPORTED: &str = "imported";

/// The document of a command or an upload that holds a whole [`Import`]. The commit replaces it with [`IMPORTED`].
pub const IMPORT: &str = "import";

/// The document of an import that a later one will replace, and of the delete marker that hides it until then.
pub const INTERIM: &str = "interim";

/// Bytes of an id. S3 allows version ids of 1,024 bytes.
const ID_BYTES_MAX: usize = 1100;

/// The end of the year 9999, the last time that S3 can write.
const MODIFIED_MS_MAX: u64 = 253_402_300_799_999;

/// The text form is `MODIFIED_MS named|null ID [AFTER]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Import {
    pub modified_ms: u64,
    /// It is its key's null version, which replaces an earlier null version.
    pub is_null: bool,
    /// The importer's name for the version.
    pub id: String,
    /// The id that the key's newest version must have, or `None` if the key must have no version. So no version is
    /// imported twice or out of order, and no import hides what a client wrote.
    pub after: Option<String>,
}

impl Import {
    pub fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        let modified_ms = words.next()?.parse().ok().filter(|ms| *ms <= MODIFIED_MS_MAX)?;
        let is_null = match words.next()? {
            "null" => true,
            "named" => false,
            _ => return None,
        };
        let (id, after) = (words.next()?, words.next());
        let is_id = |id: &str| {
            (1..=ID_BYTES_MAX).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic())
        };
        (is_id(id) && after.is_none_or(is_id) && words.next().is_none()).then(|| Self {
            modified_ms,
            is_null,
            id: id.to_owned(),
            after: after.map(str::to_owned),
        })
    }
}

impl fmt::Display for Import {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.modified_ms, if self.is_null { "null" } else { "named" }, self.id)?;
        self.after.iter().try_for_each(|after| write!(f, " {after}"))
    }
}
