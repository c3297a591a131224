//! Databases as an engine sees them: statements in SQLite's dialect, and the rows that come of them. Trees of millions of files
//! do not fit in memory; where they are kept, the engine does not know.

use crate::error::{Error, Result};
use std::ops::ControlFlow;

/// A database that is open. Its errors are [`Error::Database`].
pub trait Database: Send {
    /// Carries out statements, one after another.
    fn batch(&self, sql: &str) -> Result<()>;

    /// Carries out one. How many rows it has changed.
    fn execute(&self, sql: &str, values: Params<'_>) -> Result<usize>;

    /// Gives the rows of one to `each` as they are read, until that has enough or fails. It may use the database meanwhile.
    fn query(
        &self,
        sql: &str,
        values: Params<'_>,
        each: &mut dyn FnMut(Row<'_>) -> Result<ControlFlow<()>>,
    ) -> Result<()>;
}

impl dyn Database {
    /// What `read` makes of each row.
    pub fn all<T>(
        &self,
        sql: &str,
        values: Params<'_>,
        mut read: impl FnMut(Row<'_>) -> Result<T>,
    ) -> Result<Vec<T>> {
        let mut all = Vec::new();
        self.query(sql, values, &mut |row| read(row).map(|one| all.push(one)).map(ControlFlow::Continue))?;
        Ok(all)
    }

    /// The same of the first row, if there is one.
    pub fn first<T>(
        &self,
        sql: &str,
        values: Params<'_>,
        read: impl Fn(Row<'_>) -> Result<T>,
    ) -> Result<Option<T>> {
        let mut first = None;
        self.query(sql, values, &mut |row| read(row).map(|one| first = Some(one)).map(ControlFlow::Break))?;
        Ok(first)
    }

    /// The same where there must be one.
    pub fn one<T>(&self, sql: &str, values: Params<'_>, read: impl Fn(Row<'_>) -> Result<T>) -> Result<T> {
        self.first(sql, values, read)?
            .ok_or_else(|| unexpected("a required record is missing from the sync database"))
    }

    /// The only column of that.
    pub fn value<T: FromValue>(&self, sql: &str, values: Params<'_>) -> Result<T> {
        self.one(sql, values, |row| row.get(0))
    }
}

fn unexpected(why: &str) -> Error {
    Error::Database { why: why.to_owned(), is_damaged: false }
}

/// What a statement's placeholders stand for: see [`params`](crate::params).
pub type Params<'a> = &'a [&'a dyn AsValue];

/// [`Params`] of any types.
#[macro_export]
macro_rules! params {
    ($($value:expr),* $(,)?) => {
        &[$(&$value as &dyn $crate::sql::AsValue),*] as $crate::sql::Params<'_>
    };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Value<'a> {
    Null,
    Integer(i64),
    /// UTF-8, unless it is damaged.
    Text(&'a [u8]),
    Blob(&'a [u8]),
}

/// The values of a row.
pub trait Columns {
    /// `None` where there is no such column, or it holds no [`Value`].
    fn value(&self, column: usize) -> Option<Value<'_>>;
}

#[derive(Clone, Copy)]
pub struct Row<'a>(pub &'a dyn Columns);

impl Row<'_> {
    /// # Errors
    /// Where the column holds something of another type.
    pub fn get<T: FromValue>(self, column: usize) -> Result<T> {
        let value = self.0.value(column).and_then(T::from_value);
        value.ok_or_else(|| unexpected(&format!("column {column} has an unexpected type")))
    }
}

/// What can be written to a database.
pub trait AsValue {
    fn as_value(&self) -> Value<'_>;
}

/// What can be read of one.
pub trait FromValue: Sized {
    /// `None` of a value of another type.
    fn from_value(value: Value<'_>) -> Option<Self>;
}

macro_rules! written {
    ($($type:ty: |$it:ident| $value:expr;)*) => {$(
        impl AsValue for $type {
            fn as_value(&self) -> Value<'_> {
                let $it = self;
                $value
            }
        }
    )*};
}

macro_rules! read {
    ($($type:ty: $kind:ident($it:ident) => $value:expr;)*) => {$(
        impl FromValue for $type {
            fn from_value(value: Value<'_>) -> Option<Self> {
                if let Value::$kind($it) = value { $value } else { None }
            }
        }
    )*};
}

written! {
    i64: |number| Value::Integer(*number);
    usize: |number| Value::Integer(i64::try_from(*number).unwrap_or(i64::MAX));
    bool: |is_so| Value::Integer(i64::from(*is_so));
    str: |text| Value::Text(text.as_bytes());
    String: |text| Value::Text(text.as_bytes());
    [u8]: |bytes| Value::Blob(bytes);
    [u8; 32]: |bytes| Value::Blob(bytes);
    Vec<u8>: |bytes| Value::Blob(bytes);
}

read! {
    i64: Integer(number) => Some(number);
    usize: Integer(number) => number.try_into().ok();
    bool: Integer(number) => Some(number != 0);
    String: Text(text) => String::from_utf8(text.to_vec()).ok();
    [u8; 32]: Blob(bytes) => bytes.try_into().ok();
    Vec<u8>: Blob(bytes) => Some(bytes.to_vec());
}

impl<T: AsValue + ?Sized> AsValue for &T {
    fn as_value(&self) -> Value<'_> {
        T::as_value(self)
    }
}

impl<T: AsValue> AsValue for Option<T> {
    fn as_value(&self) -> Value<'_> {
        self.as_ref().map_or(Value::Null, T::as_value)
    }
}

impl<T: FromValue> FromValue for Option<T> {
    fn from_value(value: Value<'_>) -> Option<Self> {
        if value == Value::Null { Some(None) } else { T::from_value(value).map(Some) }
    }
}
