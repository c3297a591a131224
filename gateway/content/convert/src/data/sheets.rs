//! Reads the cells of a spreadsheet with calamine.

use super::{Sheet, ods_texts::OdsTexts};
use crate::{
    Refusal,
    text::{
        number_format::{NumberFormat, plain_number},
        read_start,
    },
};
use calamine::{
    Data, ExcelDateTime, Ods, OdsError, Reader, SheetType, SheetVisible, Sheets, Xls, XlsError, Xlsx,
    XlsxError, open_workbook_auto_from_rs,
};
use std::{collections::HashMap, fs::File, io::Cursor};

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
    fn fill(&mut self, workbook: &mut Workbook<'_>, name: &str, texts: &OdsTexts) -> Option<()> {
        if let Sheets::Xlsx(workbook) = workbook {
            return self.fill_from_xlsx(workbook, name);
        }
        let range = workbook.worksheet_range(name).ok()?;
        let (top, left) = range.start().unwrap_or_default();
        for (row, column, value) in range.used_cells() {
            let (row, column) = (top as usize + row, left as usize + column);
            let text = texts.get(name, row, column).map_or_else(|| shown(value), str::to_owned);
            if !self.put(row, column, text) {
                break;
            }
        }
        Some(())
    }

    /// A range has all cells between the first and the last in memory, so the usual format is streamed.
    fn fill_from_xlsx(&mut self, workbook: &mut Xlsx<Cursor<&[u8]>>, name: &str) -> Option<()> {
        // calamine gives a cell with its style or with its formula, so the styles take a pass of their own.
        let (counts_from_1904, mut styles) = (workbook.has_1904_epoch(), HashMap::new());
        let mut cells = workbook.worksheet_cells_reader(name).ok()?;
        while let Ok(Some((row, column, style))) = cells.next_style_id()
            && (row as usize) < ROWS_MAX
        {
            styles.extend(((column as usize) < COLUMNS_MAX).then_some(((row, column), style)));
        }
        drop(cells);
        let (mut cells, mut formats) = (workbook.worksheet_cells_reader(name).ok()?, HashMap::new());
        while let Some(cell) = cells.next_cell_with_formula().ok()? {
            let style = styles.get(&cell.pos).copied().unwrap_or_default();
            let format = formats.entry(style).or_insert_with(|| {
                let format = cells.styles().get(style).and_then(|style| style.number_format.as_ref());
                let id = format.and_then(|format| format.format_id).unwrap_or_default();
                NumberFormat::new(id, format.map(|format| format.format_code.as_str()), counts_from_1904)
            });
            let text = match (Data::from(cell.value), cell.formula) {
                // Libraries write formulas without their results.
                (Data::Empty, Some(formula)) => format!("={formula}"),
                (Data::Float(number), _) => format.shown(number),
                (Data::Int(number), _) => format.shown(number as f64),
                (Data::DateTime(time), _) => format.shown(time.as_f64()),
                (value, _) => shown(&value),
            };
            if !self.put(cell.pos.0 as usize, cell.pos.1 as usize, text) {
                break;
            }
        }
        Some(())
    }
}

/// A value whose number format is not known.
fn shown(value: &Data) -> String {
    match value {
        Data::Float(number) => plain_number(*number),
        Data::Bool(value) => value.to_string().to_uppercase(),
        Data::DateTime(time) => shown_time(time),
        Data::DateTimeIso(time) => time.replace('T', " "),
        Data::DurationIso(time) => iso_seconds(time).map_or_else(|| time.clone(), shown_duration),
        Data::Int(_) | Data::String(_) | Data::Error(_) | Data::Empty => value.to_string(),
    }
}

/// The seconds of a duration such as `P1DT2H30M`.
fn iso_seconds(duration: &str) -> Option<f64> {
    let (days, time) = duration.trim_start_matches('-').strip_prefix('P')?.split_once('T')?;
    let mut seconds =
        if days.is_empty() { 0.0 } else { days.strip_suffix('D')?.parse::<f64>().ok()? * 86_400.0 };
    for part in time.split_inclusive(['H', 'M', 'S']) {
        let units = [('H', 3600.0), ('M', 60.0), ('S', 1.0)];
        seconds += units
            .iter()
            .find_map(|(unit, size)| Some(part.strip_suffix(*unit)?.parse::<f64>().ok()? * size))?;
    }
    Some(if duration.starts_with('-') { -seconds } else { seconds })
}

fn shown_duration(seconds: f64) -> String {
    let (sign, ms) = (if seconds < 0.0 { "-" } else { "" }, (seconds.abs() * 1000.0).round() as u64);
    let text =
        format!("{sign}{:02}:{:02}:{:02}.{:03}", ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000);
    text.trim_end_matches(".000").to_owned()
}

fn shown_time(time: &ExcelDateTime) -> String {
    let days = time.as_f64();
    if time.is_duration() || (0.0..1.0).contains(&days) {
        return shown_duration(days * 86_400.0);
    }
    // Excel has no dates before its epoch or after the year 9999, but a cell with a date format can hold any number.
    if !(0.0..2_958_466.0).contains(&days) {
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
pub(super) fn read(input: &File) -> Result<Vec<Sheet>, Refusal> {
    let bytes = &read_start(input, u64::MAX)?[..];
    let mut workbook = open_workbook_auto_from_rs(Cursor::new(bytes))
        .map_err(|_| if is_protected(bytes) { Refusal::Protected } else { Refusal::Damaged })?;
    let texts = if matches!(workbook, Sheets::Ods(_)) { OdsTexts::read(input) } else { OdsTexts::default() };
    let mut grid = Grid { sheet: Sheet::default(), cells_left: CELLS_MAX, bytes_left: TEXT_BYTES_MAX };
    let (mut sheets, mut is_readable) = (Vec::new(), false);
    for listed in workbook.sheets_metadata().to_vec() {
        if listed.typ == SheetType::WorkSheet {
            let is_whole = grid.fill(&mut workbook, &listed.name, &texts).is_some();
            let Sheet { rows, is_cut, .. } = std::mem::take(&mut grid.sheet);
            is_readable |= is_whole || !rows.is_empty();
            let is_hidden = listed.visible != SheetVisible::Visible;
            sheets.push(Sheet { name: listed.name, is_hidden, rows, is_cut: is_cut || !is_whole });
        }
    }
    if is_readable { Ok(sheets) } else { Err(Refusal::Damaged) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use calamine::ExcelDateTimeType;

    #[test]
    fn values_are_not_shown_as_others() {
        let date = |days| Data::DateTime(ExcelDateTime::new(days, ExcelDateTimeType::DateTime, false));
        for (value, expected) in [
            (date(45_366.5), "2024-03-15 12:00:00"),
            (date(83.456 / 86_400.0), "00:01:23.456"),
            (date(-18_140.0), "-18140"),
            (Data::DurationIso("PT2H30M".into()), "02:30:00"),
            (Data::DurationIso("-P1DT2H0.5S".into()), "-26:00:00.500"),
            (Data::DurationIso("P1Y".into()), "P1Y"),
            (Data::Float(1e300), "1e300"),
            (Data::Float(0.0), "0"),
        ] {
            assert_eq!(shown(&value), expected);
        }
    }
}
