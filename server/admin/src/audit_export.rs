//! The audit log as CSV.

use crate::{
    Admin, AdminError,
    audit::{AuditEntryShown, AuditQuery},
};
use serde::Serialize;
use utoipa::ToSchema;

const COLUMNS: [&str; 8] = ["number", "time", "actor", "source", "action", "details", "result", "error"];

#[derive(Serialize, ToSchema)]
pub struct AuditCsv {
    /// The first line of the file.
    pub header: String,
    /// Lines that end in CRLF.
    pub rows: String,
    /// Pass it as `before` to continue. Null at the end of the log.
    pub next: Option<u64>,
}

fn row(entry: AuditEntryShown) -> String {
    let details: Vec<String> = entry.details.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let AuditEntryShown { number, time, actor, source, action, result, error, .. } = entry;
    line([
        number.to_string(),
        time,
        actor,
        source,
        action,
        details.join(" "),
        result,
        error.unwrap_or_default(),
    ])
}

fn line(cells: [String; 8]) -> String {
    cells.map(|text| cell(&text)).join(",") + "\r\n"
}

/// Puts an apostrophe wherever a spreadsheet could begin a formula. Some locales split cells at semicolons.
fn cell(text: &str) -> String {
    let (mut safe, mut may_begin_cell) = (String::new(), true);
    for letter in text.chars().map(|letter| if letter.is_control() { ' ' } else { letter }) {
        if may_begin_cell && "=+-@＝＋－＠".contains(letter) {
            safe.push('\'');
        }
        may_begin_cell = letter == ';' || (may_begin_cell && (letter.is_whitespace() || letter == '"'));
        safe.push(letter);
    }
    format!("\"{}\"", safe.replace('"', "\"\""))
}

impl Admin {
    /// One page of the audit log as CSV. A spreadsheet takes no cell for a formula.
    pub async fn export_audit(&self, query: AuditQuery) -> Result<AuditCsv, AdminError> {
        let page = self.audit_entries(query).await?;
        Ok(AuditCsv {
            header: line(COLUMNS.map(str::to_owned)),
            rows: page.entries.into_iter().map(row).collect(),
            next: page.next,
        })
    }
}
