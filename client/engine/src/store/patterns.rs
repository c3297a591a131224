//! The ignore rules that were in force last. Their files may be in the middle of being saved when a daemon starts.

use super::Store;
use crate::{
    error::Result,
    ignored::{IGNORE_FILE, Rule},
    params,
    state::names_in,
    system::Names,
};
use holdfast_client_sync::Id;

impl Store {
    pub fn rules(&self) -> Result<Vec<Rule>> {
        let mut rules = self.database.all("SELECT line FROM patterns ORDER BY number", &[], |row| {
            Ok(Rule { directory: Names::new(), text: row.get(0)?, is_error: false })
        })?;
        let sql = "SELECT directory, line, is_error FROM rules ORDER BY number";
        rules.extend(self.database.all(sql, &[], |row| {
            let path: Vec<u8> = row.get(0)?;
            let directory = if path.is_empty() { Names::new() } else { names_in(&path) };
            Ok(Rule { directory, text: row.get(1)?, is_error: row.get(2)? })
        })?);
        Ok(rules)
    }

    /// The root's patterns are in the table `patterns`, and all other rules in `rules`.
    pub fn set_rules(&self, rules: &[Rule]) -> Result<()> {
        self.execute("DELETE FROM patterns", &[])?;
        self.execute("DELETE FROM rules", &[])?;
        for Rule { directory, text, is_error } in rules {
            match directory.is_empty() && !is_error {
                true => self.execute("INSERT INTO patterns (line) VALUES (?)", params![text])?,
                false => self.execute(
                    "INSERT INTO rules (directory, line, is_error) VALUES (?, ?, ?)",
                    params![directory.join(&b'/'), text, *is_error],
                )?,
            };
        }
        Ok(())
    }

    /// The open nodes whose names on the server begin like that of an ignore file.
    pub fn open_ignore_files(&self) -> Result<Vec<Id>> {
        let sql =
            "SELECT id FROM open CROSS JOIN remote USING (id) WHERE why IS NULL AND substr(name, 1, ?) = ?";
        self.ids(sql, params![IGNORE_FILE.len(), IGNORE_FILE])
    }
}
