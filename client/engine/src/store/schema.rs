//! The tables of a directory's database, and how those of earlier versions become these.

pub const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS life (
        one INTEGER PRIMARY KEY CHECK (one = 1), space INTEGER NOT NULL, epoch TEXT NOT NULL, cursor INTEGER,
        next_fresh INTEGER NOT NULL, pass INTEGER NOT NULL, listing INTEGER NOT NULL, mark INTEGER NOT NULL DEFAULT 0
    ) STRICT;
    INSERT OR IGNORE INTO life VALUES (1, 0, '', NULL, 1, 1, 0, 0);
    CREATE TABLE IF NOT EXISTS local (
        id INTEGER PRIMARY KEY, parent INTEGER NOT NULL, name BLOB NOT NULL, class INTEGER NOT NULL, content BLOB,
        executable INTEGER NOT NULL, inode INTEGER NOT NULL, device INTEGER NOT NULL, size INTEGER NOT NULL,
        mtime INTEGER NOT NULL, ctime INTEGER NOT NULL, racy INTEGER NOT NULL, unread INTEGER NOT NULL
    ) STRICT;
    CREATE UNIQUE INDEX IF NOT EXISTS local_place ON local (parent, name);
    CREATE INDEX IF NOT EXISTS local_inode ON local (inode);
    CREATE INDEX IF NOT EXISTS local_content ON local (content) WHERE size >= 65536;
    CREATE TABLE IF NOT EXISTS remote (
        id INTEGER PRIMARY KEY, parent INTEGER NOT NULL, name BLOB NOT NULL, version INTEGER, bytes INTEGER NOT NULL,
        mtime INTEGER NOT NULL, content BLOB, executable INTEGER NOT NULL, link INTEGER NOT NULL, listing INTEGER NOT NULL
    ) STRICT;
    CREATE INDEX IF NOT EXISTS remote_place ON remote (parent, name);
    CREATE INDEX IF NOT EXISTS remote_content ON remote (content) WHERE bytes >= 65536;
    CREATE TABLE IF NOT EXISTS synced (
        id INTEGER PRIMARY KEY, parent INTEGER, name BLOB, class INTEGER, content BLOB, executable INTEGER,
        mtime_here INTEGER, mtime_there INTEGER
    ) STRICT;
    CREATE INDEX IF NOT EXISTS synced_parent ON synced (parent);
    CREATE TABLE IF NOT EXISTS asked (
        id INTEGER PRIMARY KEY, parent INTEGER, name BLOB, class INTEGER, content BLOB, executable INTEGER,
        version INTEGER
    ) STRICT;
    CREATE INDEX IF NOT EXISTS asked_place ON asked (parent, name);
    CREATE TABLE IF NOT EXISTS doing (
        step INTEGER PRIMARY KEY, id INTEGER NOT NULL, parent INTEGER, name BLOB, class INTEGER, content BLOB,
        executable INTEGER NOT NULL, place_agreed INTEGER NOT NULL, kind_agreed INTEGER NOT NULL,
        executable_agreed INTEGER NOT NULL, inode INTEGER NOT NULL, size INTEGER NOT NULL, mtime INTEGER NOT NULL
    ) STRICT;
    CREATE TABLE IF NOT EXISTS open (
        id INTEGER PRIMARY KEY, pass INTEGER NOT NULL, tries INTEGER NOT NULL, why TEXT
    ) STRICT;
    CREATE INDEX IF NOT EXISTS open_due ON open (pass) WHERE why IS NULL;
    CREATE TABLE IF NOT EXISTS skipped (
        parent INTEGER NOT NULL, name BLOB NOT NULL, why TEXT NOT NULL, PRIMARY KEY (parent, name)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS unselected (path BLOB PRIMARY KEY, id INTEGER) STRICT;
    CREATE INDEX IF NOT EXISTS unselected_id ON unselected (id);
    CREATE TABLE IF NOT EXISTS deleted (
        at INTEGER NOT NULL, there INTEGER NOT NULL, here INTEGER NOT NULL
    ) STRICT;
    CREATE TABLE IF NOT EXISTS root (
        one INTEGER PRIMARY KEY CHECK (one = 1), born INTEGER NOT NULL, device INTEGER NOT NULL,
        age INTEGER NOT NULL DEFAULT 0
    ) STRICT;
    CREATE TABLE IF NOT EXISTS cuts (content BLOB PRIMARY KEY, lengths BLOB NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS linked (one INTEGER PRIMARY KEY CHECK (one = 1), at INTEGER NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS directory_times (
        id INTEGER PRIMARY KEY, there INTEGER, synced_here INTEGER, synced_there INTEGER, stirred_there INTEGER,
        due INTEGER NOT NULL DEFAULT 1
    ) STRICT;
    CREATE INDEX IF NOT EXISTS directory_times_due ON directory_times (id) WHERE due;
    CREATE TABLE IF NOT EXISTS brake (
        there INTEGER PRIMARY KEY, leftovers INTEGER NOT NULL, holds INTEGER NOT NULL DEFAULT 0
    ) STRICT;
    CREATE TABLE IF NOT EXISTS comparison (one INTEGER PRIMARY KEY CHECK (one = 1), last INTEGER NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS access_lost (one INTEGER PRIMARY KEY CHECK (one = 1)) STRICT;
    CREATE TABLE IF NOT EXISTS grants (number INTEGER PRIMARY KEY) STRICT;
    CREATE TABLE IF NOT EXISTS matched (content BLOB PRIMARY KEY) STRICT;
    CREATE TABLE IF NOT EXISTS viewer_refused (one INTEGER PRIMARY KEY CHECK (one = 1)) STRICT;
    CREATE TABLE IF NOT EXISTS viewer (
        one INTEGER PRIMARY KEY CHECK (one = 1), read_only INTEGER NOT NULL, due INTEGER NOT NULL
    ) STRICT;
    CREATE TABLE IF NOT EXISTS own_read_only (id INTEGER PRIMARY KEY) STRICT;
    CREATE TABLE IF NOT EXISTS patterns (number INTEGER PRIMARY KEY, line TEXT NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS rules (
        number INTEGER PRIMARY KEY, directory BLOB NOT NULL, line TEXT NOT NULL, is_error INTEGER NOT NULL
    ) STRICT;
    CREATE TABLE IF NOT EXISTS ends (content BLOB PRIMARY KEY, hash BLOB NOT NULL) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS retired (
        held BLOB PRIMARY KEY, origin BLOB NOT NULL, size INTEGER NOT NULL, mtime INTEGER NOT NULL
    ) STRICT;
    PRAGMA user_version = 6;
";

/// What makes a database of each version one of the next.
pub const CHANGES: [&str; 5] = [
    "
    BEGIN;
    DROP TABLE IF EXISTS asked;
    CREATE TABLE IF NOT EXISTS marked (one INTEGER PRIMARY KEY, born INTEGER NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS stands (one INTEGER PRIMARY KEY, device INTEGER NOT NULL) STRICT;
    CREATE TABLE root (
        one INTEGER PRIMARY KEY CHECK (one = 1), born INTEGER NOT NULL, device INTEGER NOT NULL
    ) STRICT;
    INSERT INTO root SELECT 1, born, device FROM marked JOIN stands;
    DROP TABLE marked;
    DROP TABLE stands;
    PRAGMA user_version = 2;
    COMMIT;
",
    "
    BEGIN;
    ALTER TABLE life ADD COLUMN mark INTEGER NOT NULL DEFAULT 0;
    ALTER TABLE root ADD COLUMN age INTEGER NOT NULL DEFAULT 0;
    PRAGMA user_version = 3;
    COMMIT;
",
    "
    BEGIN;
    ALTER TABLE synced ADD COLUMN mtime_here INTEGER;
    ALTER TABLE synced ADD COLUMN mtime_there INTEGER;
    UPDATE synced SET mtime_here = (SELECT mtime FROM local WHERE local.id = synced.id),
        mtime_there = (SELECT mtime FROM remote WHERE remote.id = synced.id);
    PRAGMA user_version = 4;
    COMMIT;
",
    // The times that directories have are those at which their files came, perhaps: nobody is told of them.
    "
    BEGIN;
    CREATE TABLE IF NOT EXISTS directory_times (
        id INTEGER PRIMARY KEY, there INTEGER, synced_here INTEGER, synced_there INTEGER, stirred_there INTEGER,
        due INTEGER NOT NULL DEFAULT 1
    ) STRICT;
    INSERT OR IGNORE INTO directory_times (id, stirred_there) SELECT id, 0 FROM synced WHERE class = 0 AND id & 1 = 0;
    PRAGMA user_version = 5;
    COMMIT;
",
    "
    BEGIN;
    CREATE TABLE IF NOT EXISTS emptied (there INTEGER PRIMARY KEY, stays INTEGER NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS brake (
        there INTEGER PRIMARY KEY, leftovers INTEGER NOT NULL, holds INTEGER NOT NULL DEFAULT 0
    ) STRICT;
    INSERT OR IGNORE INTO brake (there, leftovers) SELECT there, stays FROM emptied;
    DROP TABLE emptied;
    PRAGMA user_version = 6;
    COMMIT;
",
];
