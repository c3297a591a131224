//! A database in a file, which SQLite keeps.

use holdfast_client_engine::{
    error::{Error, Result},
    sql::{Columns, Database, Params, Row, Value},
};
use rusqlite::{Connection, ErrorCode, OpenFlags, config::DbConfig, params_from_iter, types::ValueRef};
use std::{
    fs, io,
    ops::ControlFlow,
    path::{Path, PathBuf},
};

/// Prepared statements that are kept.
const STATEMENTS: usize = 128;

struct Sqlite(Connection);

/// The database in a file, which is made where there is none.
///
/// # Errors
/// Where it cannot be opened.
pub fn open(path: &Path) -> Result<Box<dyn Database>> {
    Ok(Box::new(Sqlite(connect(path)?)))
}

/// An existing database that another process may be writing to.
///
/// # Errors
/// If it is missing, or cannot be opened.
pub fn open_read_only(path: &Path) -> Result<Box<dyn Database>> {
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    Ok(Box::new(Sqlite(Connection::open_with_flags(path, flags).map_err(failed)?)))
}

fn connect(path: &Path) -> Result<Connection> {
    let connection = Connection::open(path).map_err(failed)?;
    // On macOS a plain fsync leaves the data in the disk's cache. Other systems ignore this.
    connection.execute_batch("PRAGMA fullfsync = ON").map_err(failed)?;
    connection.set_prepared_statement_cache_capacity(STATEMENTS);
    // Otherwise query plans depend on the bound values, and SQLite compiles many cached statements again for every call.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true).map_err(failed)?;
    Ok(connection)
}

/// Takes a database that nobody has open out of the way, to `NAME.damaged`.
///
/// # Errors
/// Where it cannot be renamed.
pub fn set_aside(path: &Path) -> io::Result<()> {
    let beside = |end: &str| {
        let mut name = path.as_os_str().to_owned();
        name.push(end);
        PathBuf::from(name)
    };
    fs::rename(path, beside(".damaged"))?;
    for end in ["-wal", "-shm"] {
        match fs::remove_file(beside(end)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(())
}

fn failed(error: rusqlite::Error) -> Error {
    let code = error.sqlite_error_code();
    let is_damaged = matches!(code, Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase));
    Error::Database { why: error.to_string(), is_damaged }
}

fn bound(values: Params<'_>) -> impl rusqlite::Params {
    params_from_iter(values.iter().map(|value| match value.as_value() {
        Value::Null => ValueRef::Null,
        Value::Integer(number) => ValueRef::Integer(number),
        Value::Text(text) => ValueRef::Text(text),
        Value::Blob(bytes) => ValueRef::Blob(bytes),
    }))
}

impl Database for Sqlite {
    fn batch(&self, sql: &str) -> Result<()> {
        self.0.execute_batch(sql).map_err(failed)
    }

    fn execute(&self, sql: &str, values: Params<'_>) -> Result<usize> {
        self.0.prepare_cached(sql).and_then(|mut statement| statement.execute(bound(values))).map_err(failed)
    }

    fn query(
        &self,
        sql: &str,
        values: Params<'_>,
        each: &mut dyn FnMut(Row<'_>) -> Result<ControlFlow<()>>,
    ) -> Result<()> {
        let mut statement = self.0.prepare_cached(sql).map_err(failed)?;
        let mut rows = statement.query(bound(values)).map_err(failed)?;
        while let Some(row) = rows.next().map_err(failed)? {
            if each(Row(&Found(row)))?.is_break() {
                break;
            }
        }
        Ok(())
    }
}

struct Found<'a>(&'a rusqlite::Row<'a>);

impl Columns for Found<'_> {
    fn value(&self, column: usize) -> Option<Value<'_>> {
        match self.0.get_ref(column).ok()? {
            ValueRef::Null => Some(Value::Null),
            ValueRef::Integer(number) => Some(Value::Integer(number)),
            ValueRef::Text(text) => Some(Value::Text(text)),
            ValueRef::Blob(bytes) => Some(Value::Blob(bytes)),
            ValueRef::Real(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rusqlite::StatementStatus;

    #[test]
    fn a_cached_statement_is_not_compiled_again_for_other_values() {
        let connection = connect(Path::new(":memory:")).expect("it opens");
        connection.execute_batch("CREATE TABLE files (parent INTEGER)").expect("it is created");
        let mut statement =
            connection.prepare_cached("SELECT 1 FROM files WHERE parent = ? LIMIT ?").expect("valid SQL");
        for value in 1..4 {
            assert_eq!(statement.exists([value, value]), Ok(false));
        }
        assert_eq!(statement.get_status(StatementStatus::RePrepare), 0);
    }
}
