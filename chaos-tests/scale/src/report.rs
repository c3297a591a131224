//! Collects rows, saves and loads them as JSON, and prints them as a Markdown table.

use crate::{
    Result,
    row::{Kind, Row, Target, Value},
};
use std::{fs, path::Path};

#[derive(Default)]
pub struct Report {
    rows: Vec<Row>,
}

impl Report {
    /// Adds a row. If the report has it already, at the same sizes, the new values replace the old ones.
    pub fn add(&mut self, mut row: Row) {
        let Some(old) = self.rows.iter_mut().find(|old| old.name == row.name && old.sizes == row.sizes)
        else {
            return self.rows.push(row);
        };
        let values = row.before.iter_mut().chain(&mut row.after);
        for (value, old) in values.zip(old.before.iter_mut().chain(&mut old.after)) {
            *value = value.take().or(old.take());
        }
        *old = row;
    }

    pub fn merge(&mut self, path: &Path) -> Result {
        let text = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
        let rows: Vec<Row> =
            serde_json::from_str(&text).map_err(|error| format!("{}: {error}", path.display()))?;
        rows.into_iter().for_each(|row| self.add(row));
        Ok(())
    }

    pub fn save(&self, path: &Path) -> Result {
        let text = serde_json::to_string_pretty(&self.rows)?;
        Ok(fs::write(path, text + "\n").map_err(|error| format!("{}: {error}", path.display()))?)
    }

    pub fn has_failures(&self) -> bool {
        let mut values = self.rows.iter().flat_map(|row| row.before.iter().chain(&row.after));
        values.any(|value| matches!(value, Some(Value::Failed(_))))
    }

    /// The table, followed by the reasons of its failed cells.
    pub fn markdown(&self) -> String {
        let mut text = String::from(
            "| Row | Unit | Small | Large | Before, small | Before, large | After, small | After, large | Target | Met | Kind |\n\
             |---|---|---|---|--:|--:|--:|--:|---|---|---|\n",
        );
        let mut failures = Vec::new();
        for row in &self.rows {
            let mut cells = vec![row.name.clone(), row.unit.clone()];
            cells.extend(row.sizes.clone());
            cells
                .extend(row.before.iter().chain(&row.after).map(|value| cell(value.as_ref(), &mut failures)));
            cells.push(match row.target {
                Target::None => String::new(),
                Target::AtMost(most) => format!("at most {most}"),
                Target::AtLeast(least) => format!("at least {least}"),
                Target::Growth(factor) => format!("at most {factor}x"),
            });
            cells.push(row.is_met().map_or("", |met| if met { "yes" } else { "no" }).to_owned());
            cells.push(if row.kind == Kind::Measured { "measured" } else { "simulated" }.to_owned());
            text += &format!("| {} |\n", cells.join(" | "));
        }
        for (index, reason) in failures.iter().enumerate() {
            text += &format!("\nFailure {}: {reason}\n", index + 1);
        }
        text
    }
}

fn cell(value: Option<&Value>, failures: &mut Vec<String>) -> String {
    match value {
        None => "-".to_owned(),
        Some(Value::Number(number)) => rounded(*number),
        Some(Value::Over(number)) => format!("over {}", rounded(*number)),
        Some(Value::Failed(reason)) => {
            let index = failures.iter().position(|known| known == reason).unwrap_or_else(|| {
                failures.push(reason.clone());
                failures.len() - 1
            });
            format!("failure {}", index + 1)
        }
    }
}

/// Keeps about three significant digits.
fn rounded(number: f64) -> String {
    match number.abs() {
        size if size >= 100.0 || size.fract() == 0.0 => format!("{number:.0}"),
        10.0.. => format!("{number:.1}"),
        _ => format!("{number:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_that_ran_separately_share_a_line() {
        let row = Row::new("GET", "µs", ["1", "10"], Kind::Measured, Target::Growth(1.5));
        let mut report = Report::default();
        report.add(Row { before: [Some(2.0.into()), Some(Value::Over(9.0))], ..row.clone() });
        report.add(Row { after: [Some(2.0.into()), Some(2.5.into())], ..row });
        let line = "| GET | µs | 1 | 10 | 2 | over 9 | 2 | 2.50 | at most 1.5x | yes | measured |";
        assert_eq!(report.markdown().lines().skip(2).collect::<Vec<_>>(), [line]);
    }
}
