//! Asking people for what nobody else is to read.

use holdfast_client_engine::error::{Result, at};
use std::io::{self, IsTerminal};

/// A line of somebody's that is not shown while it is typed. From a program, the next line of standard input.
///
/// # Errors
/// Where nothing can be read.
pub fn secret(prompt: &str) -> Result<String> {
    if io::stdin().is_terminal() {
        return rpassword::prompt_password(prompt).map_err(at("the terminal"));
    }
    line()
}

/// Asks a question in the terminal. An empty answer, or no terminal, means the default.
///
/// # Errors
/// If nothing can be read.
pub fn with_default(question: &str, default: &str) -> Result<String> {
    if !io::stdin().is_terminal() {
        return Ok(default.to_owned());
    }
    eprint!("{question} [{}]: ", holdfast_core::text::in_one_line(default));
    let answer = line()?;
    Ok(if answer.trim().is_empty() { default } else { answer.trim() }.to_owned())
}

/// Asks a question in the terminal. Any answer but yes means no.
///
/// # Errors
/// If nothing can be read.
pub fn yes_or_no(question: &str) -> Result<bool> {
    eprint!("{question} [y/N]: ");
    Ok(["y", "yes"].contains(&line()?.trim().to_lowercase().as_str()))
}

/// The next line of standard input.
///
/// # Errors
/// Where nothing can be read.
pub fn line() -> Result<String> {
    let mut line = String::new();
    io::stdin().read_line(&mut line).map_err(at("standard input"))?;
    Ok(line.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']).to_owned())
}
