//! Reads and draws PDF files with Poppler.

use super::{INPUT, open, tool};
use crate::{
    Refusal, TEXT_BYTES_MAX,
    program::{Tool, Tools},
};
use std::{collections::BTreeSet, fs::File};

/// A scanned page may carry a short line of real text, such as a stamp or a page number.
const SCAN_LETTERS_MAX: usize = 80;

/// The text of each page, up to [`TEXT_BYTES_MAX`] in all.
pub(super) fn pages(tools: &Tools) -> Result<Vec<String>, Refusal> {
    let text =
        tool::run(tools, Tool::PdfToText, &["-enc", "UTF-8", INPUT, "-"], TEXT_BYTES_MAX)?.success()?;
    Ok(text.split_terminator('\u{c}').map(str::to_owned).collect())
}

/// The numbers of the pages that have a picture and almost no text. The first page is 1.
pub(super) fn scanned_pages(tools: &Tools, pages: &[String]) -> BTreeSet<usize> {
    let is_bare = |page: &String| {
        page.chars().filter(|letter| letter.is_alphanumeric()).nth(SCAN_LETTERS_MAX).is_none()
    };
    if !pages.iter().any(is_bare) {
        return BTreeSet::new();
    }
    // The text is worth keeping even if the pictures cannot be listed.
    let listing = tool::run(tools, Tool::PdfImages, &["-list", INPUT], tool::MESSAGES_BYTES_MAX);
    let listing = listing.map(|finished| finished.output).unwrap_or_default();
    let numbers = listing.lines().filter_map(|line| line.split_whitespace().next()?.parse::<usize>().ok());
    numbers
        .filter(|number| number.checked_sub(1).and_then(|index| pages.get(index)).is_some_and(is_bare))
        .collect()
}

pub(super) fn first_page(tools: &Tools, name: &str, side: u32) -> Result<File, Refusal> {
    let side = side.to_string();
    tool::convert(
        tools,
        Tool::PdfToPpm,
        &["-png", "-cropbox", "-singlefile", "-scale-to", &side, name, "page"],
    )?;
    open("page.png")
}

/// Draws a page in grey, and returns the name of the picture.
pub(super) fn grey_page(tools: &Tools, number: usize, side: u32) -> Result<&'static str, Refusal> {
    let (number, side) = (number.to_string(), side.to_string());
    tool::convert(
        tools,
        Tool::PdfToPpm,
        &["-gray", "-cropbox", "-singlefile", "-f", &number, "-scale-to", &side, INPUT, "page"],
    )?;
    Ok("page.pgm")
}
