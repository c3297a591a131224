//! Typed access to identity records. A damaged record is an error, and never counts as absent.

use crate::{IdentityError, Records, User, change::write};
use serde::{Serialize, de::DeserializeOwned};

/// A value that is stored as JSON under its prefix and an id. A type with only one record has the empty id.
pub trait Record: Serialize + DeserializeOwned {
    const PREFIX: &'static str;
    /// The name of the record in messages.
    const WHAT: &'static str;

    fn key(id: &str) -> String {
        format!("{}{id}", Self::PREFIX)
    }
}

impl Record for User {
    const PREFIX: &'static str = "user/";
    const WHAT: &'static str = "user";
}

impl Records {
    /// # Errors
    /// If the record is damaged.
    pub fn load<T: Record>(&self, id: &str) -> Result<Option<T>, IdentityError> {
        let damaged = |_| IdentityError::Invalid(format!("the stored {} record {id:?} is damaged", T::WHAT));
        self.get(&T::key(id)).map(|text| serde_json::from_str(&text).map_err(damaged)).transpose()
    }

    /// # Errors
    /// If the record is missing or damaged.
    pub fn require<T: Record>(&self, id: &str) -> Result<T, IdentityError> {
        self.load(id)?.ok_or(IdentityError::Unknown(T::WHAT))
    }

    pub(crate) fn store<T: Record>(&mut self, id: &str, value: &T) -> Result<(), IdentityError> {
        write(self, T::key(id), value)
    }

    pub(crate) fn delete<T: Record>(&mut self, id: &str) {
        self.remove(&T::key(id));
    }
}
