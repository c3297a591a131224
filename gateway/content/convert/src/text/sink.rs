//! Collects extracted text, with collapsed white space and a size limit.

use crate::TEXT_BYTES_MAX;

/// Invisible characters that would split a word: soft hyphen, word joiner and byte order mark.
const INVISIBLE: [char; 3] = ['\u{ad}', '\u{2060}', '\u{feff}'];

#[derive(Default)]
pub(super) struct Sink {
    text: String,
    /// Written before the next visible character.
    separator: Option<char>,
    is_full: bool,
}

impl Sink {
    /// Continues the current word, unless `text` begins with white space.
    pub fn push(&mut self, text: &str) {
        for character in text.chars() {
            if self.is_full {
                return;
            } else if character.is_whitespace() || character.is_control() {
                self.end_word();
            } else if !INVISIBLE.contains(&character) {
                let separator = self.separator.take().filter(|_| !self.text.is_empty());
                self.is_full = self.text.len() + usize::from(separator.is_some()) + character.len_utf8()
                    > TEXT_BYTES_MAX;
                if !self.is_full {
                    self.text.extend(separator);
                    self.text.push(character);
                }
            }
        }
    }

    /// Adds `text` on lines of its own.
    pub fn push_lines(&mut self, text: &str) {
        for line in text.lines() {
            self.end_line();
            self.push(line);
        }
        self.end_line();
    }

    pub fn end_word(&mut self) {
        self.separator.get_or_insert(' ');
    }

    pub fn end_line(&mut self) {
        self.separator = Some('\n');
    }

    pub fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    pub fn is_full(&self) -> bool {
        self.is_full
    }

    pub fn finish(self) -> String {
        self.text
    }
}
