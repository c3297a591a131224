//! Recognizes text in scans and photos with Tesseract.

use super::{INPUT, open, pdf, picture_of, read, tool};
use crate::{
    Format, Refusal,
    child::{NO_LANGUAGE, NO_SPACE, Request},
    picture,
    program::Tool,
};
use image::ImageFormat;
use std::time::Instant;

/// A page takes several seconds, so later scanned pages are left out.
const PAGES_MAX: usize = 50;

/// Pixels of the longer side: about 260 dpi for A4.
const SIDE: u32 = 3000;

/// Each language adds time and memory. With more than this installed, English is used unless languages are configured.
const LANGUAGES_MAX: usize = 6;

/// Tesseract finds stray letters in any photo. A line is kept if the mean confidence of its letters, in percent, is this
/// high, and a page if one of its lines has a certain word.
const LINE_CONFIDENCE_MIN: f32 = 60.0;
const CERTAIN_CONFIDENCE_MIN: f32 = 85.0;
const CERTAIN_WORD_BYTES_MIN: usize = 4;

pub(super) fn text(request: &Request, format: Format) -> Result<String, Refusal> {
    let languages = languages(request)?;
    let recognize = |name: &str, page: usize| {
        let page = format!("tessedit_page_number={page}");
        let arguments = [name, "-", "-l", &languages, "-c", "tessedit_create_tsv=1", "-c", &page];
        tool::run(&request.tools, Tool::Tesseract, &arguments, tool::MESSAGES_BYTES_MAX)?.success()
    };
    // Stopping early keeps the pages that are done.
    let started = Instant::now();
    let has_time = || started.elapsed() < request.job.wall_time(request.priority) / 2;
    if format == Format::Pdf {
        let mut pages = pdf::pages(&request.tools)?;
        for number in
            pdf::scanned_pages(&request.tools, &pages).into_iter().take(PAGES_MAX).take_while(|_| has_time())
        {
            match pdf::grey_page(&request.tools, number, SIDE).and_then(|name| recognize(name, 0)) {
                Ok(table) => pages[number - 1].push_str(&confident_text(&table)),
                Err(failure @ Refusal::Failed(_)) => return Err(failure),
                Err(_only_this_page) => {}
            }
        }
        return Ok(pages.join("\n"));
    }
    if image::guess_format(&read(open(INPUT)?, 16)?).is_ok_and(|format| format == ImageFormat::Tiff) {
        // Scanners and fax machines store many pages in one TIFF file.
        let mut text = confident_text(&recognize(INPUT, 0)?);
        let later = (1..PAGES_MAX).take_while(|_| has_time()).map_while(|page| recognize(INPUT, page).ok());
        text.extend(later.take_while(|table| table.lines().count() > 1).map(|table| confident_text(&table)));
        return Ok(text);
    }
    let (file, rotation) = picture_of(request, format, SIDE)?;
    let image = picture::decode(file, SIDE, rotation)?.into_luma_alpha8();
    let mut grey = format!("P5 {} {} 255\n", image.width(), image.height()).into_bytes();
    // Transparent parts become white.
    grey.extend(
        image.pixels().map(|pixel| 255 - (u16::from(255 - pixel[0]) * u16::from(pixel[1]) / 255) as u8),
    );
    drop(image);
    std::fs::write("page.pgm", grey).map_err(|_| Refusal::failed(NO_SPACE))?;
    Ok(confident_text(&recognize("page.pgm", 0)?))
}

fn languages(request: &Request) -> Result<String, Refusal> {
    let listing =
        tool::run(&request.tools, Tool::Tesseract, &["--list-langs"], tool::MESSAGES_BYTES_MAX)?.output;
    // The first line is a heading, and `osd` and `equ` are not languages.
    let installed: Vec<&str> =
        listing.lines().skip(1).filter(|name| !["osd", "equ"].contains(name)).collect();
    let chosen = match &request.ocr_languages {
        Some(configured) => configured.clone(),
        None if installed.len() > LANGUAGES_MAX => "eng".to_owned(),
        None => installed.join("+"),
    };
    if chosen.split('+').all(|name| installed.contains(&name)) {
        Ok(chosen)
    } else {
        Err(Refusal::failed(NO_LANGUAGE))
    }
}

/// The text in Tesseract's table of words. A row has the level, four numbers that name the line, the word's number, its box,
/// its confidence and its text.
fn confident_text(table: &str) -> String {
    let rows: Vec<Vec<&str>> = table.lines().map(|row| row.split('\t').collect()).collect();
    let words: Vec<(&[&str], f32, &str)> = rows
        .iter()
        .filter_map(|row| Some((row.get(1..5)?, row.get(10)?.parse().ok()?, row.get(11)?.trim())))
        .filter(|(_, _, word)| !word.is_empty())
        .collect();
    let (mut text, mut is_certain) = (String::new(), false);
    for line in words.chunk_by(|left, right| left.0 == right.0) {
        let margin: f32 = line
            .iter()
            .map(|(_, confidence, word)| (confidence - LINE_CONFIDENCE_MIN) * word.len() as f32)
            .sum();
        if margin < 0.0 {
            continue;
        }
        for (_, confidence, word) in line {
            let letters: usize =
                word.chars().filter(|letter| letter.is_alphanumeric()).map(char::len_utf8).sum();
            is_certain |= *confidence >= CERTAIN_CONFIDENCE_MIN && letters >= CERTAIN_WORD_BYTES_MIN;
            // Chinese and Japanese have no spaces between words.
            let is_unspaced = |letter: char| ('\u{3000}'..='\u{9fff}').contains(&letter);
            if !(text.is_empty()
                || text.ends_with('\n')
                || text.ends_with(is_unspaced) && word.starts_with(is_unspaced))
            {
                text.push(' ');
            }
            text.push_str(word);
        }
        text.push('\n');
    }
    if is_certain { text } else { String::new() }
}

#[cfg(test)]
mod tests {
    use super::confident_text;

    #[test]
    fn only_confident_lines_are_kept() {
        for (words, expected) in [
            (&[(1, 96, "Invoice"), (1, 40, "17"), (2, 30, "wj~e"), (3, 70, "due")][..], "Invoice 17\ndue\n"),
            (&[(1, 95, "a"), (2, 70, "Sees"), (3, 99, "----")], ""),
            (&[(1, 93, "東京"), (1, 93, "都"), (1, 90, "2024")], "東京都 2024\n"),
        ] {
            let row = |(line, confidence, word): &(u8, u8, &str)| {
                format!("5\t1\t1\t1\t{line}\t1\t0\t0\t9\t9\t{confidence}\t{word}\n")
            };
            let table: String = words.iter().map(row).collect();
            assert_eq!(confident_text(&format!("level\tpage_num\n{table}5\t1")), expected);
        }
    }
}
