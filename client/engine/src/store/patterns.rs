//! The patterns that counted last. Their file may be in the middle of being saved when a daemon starts.

use super::Store;
use crate::{error::Result, params};

impl Store {
    pub fn patterns(&self) -> Result<Vec<String>> {
        self.database.all("SELECT line FROM patterns ORDER BY number", &[], |row| row.get(0))
    }

    pub fn set_patterns(&self, lines: &[String]) -> Result<()> {
        self.execute("DELETE FROM patterns", &[])?;
        let add = |line: &String| self.execute("INSERT INTO patterns (line) VALUES (?)", params![line]);
        lines.iter().try_for_each(|line| add(line).map(drop))
    }
}
