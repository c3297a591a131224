//! The audit log as CSV.

use super::{
    audit::{AuditEntryShown, AuditQuery, audit_entries},
    http::{Answer, Problem},
};
use axum::{
    Json,
    extract::{Query, State},
};
use holdfast_meta_raft_server::Meta;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

const COLUMNS: [&str; 8] = ["number", "time", "actor", "source", "action", "details", "result", "error"];

#[derive(Serialize, ToSchema)]
struct AuditCsv {
    /// The first line of the file.
    header: String,
    /// Lines that end in CRLF.
    rows: String,
    /// Pass it as `before` to continue. Null at the end of the log.
    next: Option<u64>,
}

pub fn routes() -> OpenApiRouter<Meta> {
    OpenApiRouter::new().routes(routes!(export_audit))
}

/// One page of the audit log as CSV. A spreadsheet takes no cell for a formula.
#[utoipa::path(get, path = "/v1/audit/export", params(AuditQuery),
    responses((status = 200, body = AuditCsv), (status = 409, body = Problem)))]
async fn export_audit(meta: State<Meta>, query: Query<AuditQuery>) -> Answer<AuditCsv> {
    let Json(page) = audit_entries(meta, query).await?;
    Ok(Json(AuditCsv {
        header: line(COLUMNS.map(str::to_owned)),
        rows: page.entries.into_iter().map(row).collect(),
        next: page.next,
    }))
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
