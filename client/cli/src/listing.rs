//! Prints a listing row by row, as text or as a JSON array.

use crate::saying::{confirm, say};
use serde_json::Value;
use std::io::IsTerminal;

pub struct Listing {
    json: bool,
    header: String,
    has_rows: bool,
    /// The last row of a JSON array, which gets its comma when another follows.
    last: Option<Value>,
}

/// JSON leaves DEL and the C1 control characters unescaped, but some terminals obey them.
fn escape_controls(value: &Value) -> String {
    let escape = |c: char| if c.is_control() { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() };
    value.to_string().chars().map(escape).collect()
}

impl Listing {
    /// The header is shown only in a terminal, so that a pipe gets one line for each row.
    pub fn new(json: bool, header: impl Into<String>) -> Self {
        Self { json, header: header.into(), has_rows: false, last: None }
    }

    pub fn row(&mut self, text: &str, value: Value) {
        let is_first = !std::mem::replace(&mut self.has_rows, true);
        if self.json {
            match self.last.replace(value) {
                Some(last) => say!("  {},", escape_controls(&last)),
                None => say!("["),
            }
            return;
        }
        if is_first && !self.header.is_empty() && std::io::stdout().is_terminal() {
            say!("{}", self.header);
        }
        say!("{}", holdfast_core::text::in_one_line(text.trim_end()));
    }

    /// Ends the listing, and tells the user if it is empty.
    pub fn finish(self, if_empty: &str) {
        match self.last {
            Some(last) => say!("  {}\n]", escape_controls(&last)),
            None if self.json => say!("[]"),
            None if !self.has_rows => confirm!("{if_empty}"),
            None => {}
        }
    }
}
