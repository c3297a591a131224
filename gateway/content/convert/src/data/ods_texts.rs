//! The texts that an OpenDocument spreadsheet stores with its numbers and dates. calamine gives only their values.

use crate::text::archive::{Archive, Node, attribute};
use quick_xml::events::BytesStart;
use std::{
    collections::HashMap,
    fs::File,
    ops::{ControlFlow, Range},
};

/// Equal neighbours are stored once, so rows and cells are ranges. They are in order.
type Runs<T> = Vec<(Range<usize>, T)>;

/// The rows of each sheet, by its name.
#[derive(Default)]
pub(super) struct OdsTexts(HashMap<String, Runs<Runs<String>>>);

fn push_run<T: Default>(runs: &mut Runs<T>, element: &BytesStart<'_>, repeats: &str) {
    let start = runs.last().map_or(0, |(last, _)| last.end);
    let count = attribute(element, repeats).and_then(|count| count.parse().ok()).unwrap_or(1);
    runs.push((start..start.saturating_add(count), T::default()));
}

fn run_at<T>(runs: &Runs<T>, position: usize) -> Option<&T> {
    runs.get(runs.partition_point(|(run, _)| run.end <= position)).map(|(_, content)| content)
}

impl OdsTexts {
    /// Lacks the sheets that cannot be read to their end.
    pub fn read(input: &File) -> Self {
        let (mut texts, mut name, mut rows) = (Self::default(), String::new(), Runs::<Runs<String>>::new());
        let Ok(archive) = Archive::open(input) else { return texts };
        // Comments and drawings in a cell have paragraphs too, but deeper ones.
        let (mut depth, mut value_depth, mut is_shown) = (0, None, false);
        archive.walk("content.xml", |node| {
            let cells = rows.last_mut().map(|(_, cells)| cells);
            let text = match node {
                Node::Open(element) => {
                    depth += 1;
                    let local = element.local_name().into_inner();
                    match (local, cells) {
                        ("table", _) => name = attribute(element, "name").unwrap_or_default(),
                        ("table-row", _) => push_run(&mut rows, element, "number-rows-repeated"),
                        ("table-cell" | "covered-table-cell", Some(cells)) => {
                            push_run(cells, element, "number-columns-repeated");
                            let has_value =
                                attribute(element, "value-type").is_some_and(|kind| kind != "string");
                            value_depth = has_value.then_some(depth + 1);
                        }
                        ("p", _) => is_shown = value_depth == Some(depth),
                        _ => {}
                    }
                    if local == "s" { " " } else { "" }
                }
                Node::Close(local) => {
                    depth -= 1;
                    is_shown &= local != "p";
                    if local == "table" {
                        texts.0.insert(std::mem::take(&mut name), std::mem::take(&mut rows));
                    }
                    ""
                }
                Node::Text(text) => text,
            };
            if is_shown && let Some((_, cell)) = rows.last_mut().and_then(|(_, cells)| cells.last_mut()) {
                cell.push_str(text);
            }
            ControlFlow::Continue(())
        });
        texts
    }

    pub fn get(&self, sheet: &str, row: usize, column: usize) -> Option<&str> {
        let text = run_at(run_at(self.0.get(sheet)?, row)?, column)?.trim();
        (!text.is_empty()).then_some(text)
    }
}
