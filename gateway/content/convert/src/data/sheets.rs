//! Reads the cells of a spreadsheet with calamine.

use super::Sheet;
use crate::Refusal;
use calamine::{
    Data, ExcelDateTime, Ods, OdsError, Reader, SheetType, SheetVisible, Sheets, Xls, XlsError, Xlsx,
    XlsxError, open_workbook_auto_from_rs,
};
use std::io::Cursor;

/// Limits of one sheet.
const ROWS_MAX: usize = 10_000;
const COLUMNS_MAX: usize = 256;

/// Limits of all sheets together. Empty cells before a value count.
const CELLS_MAX: usize = 500_000;
const TEXT_BYTES_MAX: usize = 8 << 20;

type Workbook<'a> = Sheets<Cursor<&'a [u8]>>;

/// A sheet that is being filled, row by row.
struct Grid {
    sheet: Sheet,
    cells_left: usize,
    bytes_left: usize,
}

impl Grid {
    /// Returns whether there is room for later rows.
    fn put(&mut self, row: usize, column: usize, text: String) -> bool {
        if text.is_empty() {
            return true;
        }
        let rows = &mut self.sheet.rows;
        let cells =
            (column + 1).saturating_sub(rows.get(row).map_or(0, Vec::len)) + row.saturating_sub(rows.len());
        if row >= ROWS_MAX || column >= COLUMNS_MAX || cells > self.cells_left || text.len() > self.bytes_left
        {
            self.sheet.is_cut = true;
            return row < ROWS_MAX && column >= COLUMNS_MAX;
        }
        (self.cells_left, self.bytes_left) = (self.cells_left - cells, self.bytes_left - text.len());
        rows.resize_with(rows.len().max(row + 1), Vec::new);
        let values = &mut rows[row];
        values.resize_with(values.len().max(column + 1), String::new);
        values[column] = text;
        true
    }

    /// `None` if the sheet cannot be read to its end.
    fn fill(&mut self, workbook: &mut Workbook<'_>, name: &str) -> Option<()> {
        // A range has all cells between the first and the last in memory, so the usual format is streamed.
        if let Sheets::Xlsx(workbook) = workbook {
            let mut cells = workbook.worksheet_cells_reader(name).ok()?;
            while let Some(cell) = cells.next_cell_with_formula().ok()? {
                let text = match (Data::from(cell.value), cell.formula) {
                    // Libraries write formulas without their results.
                    (Data::Empty, Some(formula)) => format!("={formula}"),
                    (value, _) => shown(&value),
                };
                if !self.put(cell.pos.0 as usize, cell.pos.1 as usize, text) {
                    break;
                }
            }
        } else {
            let range = workbook.worksheet_range(name).ok()?;
            let (top, left) = range.start().unwrap_or_default();
            for (row, column, value) in range.used_cells() {
                if !self.put(top as usize + row, left as usize + column, shown(value)) {
                    break;
                }
            }
        }
        Some(())
    }
}

fn shown(value: &Data) -> String {
    match value {
        // Spreadsheets show 15 digits, which hides the errors of binary fractions.
        Data::Float(number) => format!("{number:.14e}").parse().unwrap_or(*number).to_string(),
        Data::Bool(value) => value.to_string().to_uppercase(),
        Data::DateTime(time) => shown_time(time),
        Data::DateTimeIso(time) => time.replace('T', " "),
        Data::DurationIso(time) => time.replace("PT", "").replace(['H', 'M'], ":").replace('S', ""),
        Data::Int(_) | Data::String(_) | Data::Error(_) | Data::Empty => value.to_string(),
    }
}

fn shown_time(time: &ExcelDateTime) -> String {
    let days = time.as_f64();
    if time.is_duration() || days < 1.0 {
        let (sign, seconds) = (if days < 0.0 { "-" } else { "" }, (days.abs() * 86_400.0).round() as u64);
        return format!("{sign}{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    }
    // The year 10,000. A number in a cell with a date format can be anything.
    if days >= 2_958_466.0 {
        return days.to_string();
    }
    match time.to_ymd_hms_milli() {
        (year, month, day, 0, 0, 0, _) => format!("{year:04}-{month:02}-{day:02}"),
        (year, month, day, hour, minute, second, _) => {
            format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}")
        }
    }
}

fn is_protected(bytes: &[u8]) -> bool {
    matches!(Xlsx::new(Cursor::new(bytes)), Err(XlsxError::Password))
        || matches!(Xls::new(Cursor::new(bytes)), Err(XlsError::Password))
        || matches!(Ods::new(Cursor::new(bytes)), Err(OdsError::Password))
}

/// The format follows from the content, because extensions are often wrong.
pub(super) fn read(bytes: &[u8]) -> Result<Vec<Sheet>, Refusal> {
    let mut workbook = open_workbook_auto_from_rs(Cursor::new(bytes))
        .map_err(|_| if is_protected(bytes) { Refusal::Protected } else { Refusal::Damaged })?;
    let mut grid = Grid { sheet: Sheet::default(), cells_left: CELLS_MAX, bytes_left: TEXT_BYTES_MAX };
    let (mut sheets, mut is_readable) = (Vec::new(), false);
    for listed in workbook.sheets_metadata().to_vec() {
        if listed.typ == SheetType::WorkSheet {
            let is_whole = grid.fill(&mut workbook, &listed.name).is_some();
            let Sheet { rows, is_cut, .. } = std::mem::take(&mut grid.sheet);
            is_readable |= is_whole || !rows.is_empty();
            let is_hidden = listed.visible != SheetVisible::Visible;
            sheets.push(Sheet { name: listed.name, is_hidden, rows, is_cut: is_cut || !is_whole });
        }
    }
    if is_readable { Ok(sheets) } else { Err(Refusal::Damaged) }
}
