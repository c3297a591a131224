//! Windows: a value under the user's `Run` key. It starts the tray icon, which starts the daemon.

use super::Program;
use std::io;
use windows_registry::CURRENT_USER;

const RUN: &str = r"Software\Microsoft\Windows\CurrentVersion\Run";
const NAME: &str = "Holdfast";

fn command_line(program: &Program) -> io::Result<String> {
    // Paths have no quotation marks. A backslash before the closing one would escape it.
    let quote = |word: &String| format!("\"{word}{}\"", if word.ends_with('\\') { "\\" } else { "" });
    let words: Vec<String> = program.words(&["tray", "--at-login", "--detach"])?.iter().map(quote).collect();
    Ok(words.join(" "))
}

fn stored() -> Option<String> {
    CURRENT_USER.open(RUN).and_then(|run| run.get_string(NAME)).ok()
}

/// # Errors
/// If the registry cannot be written.
pub fn enable(program: &Program) -> io::Result<()> {
    Ok(CURRENT_USER.create(RUN)?.set_string(NAME, command_line(program)?)?)
}

/// # Errors
/// If the registry cannot be written.
pub fn disable() -> io::Result<()> {
    if stored().is_some() {
        CURRENT_USER.create(RUN)?.remove_value(NAME)?;
    }
    Ok(())
}

pub fn is_enabled(program: &Program) -> bool {
    stored().is_some_and(|stored| command_line(program).is_ok_and(|ours| ours.eq_ignore_ascii_case(&stored)))
}

/// Windows has no service manager for a user's programs, so the caller starts the daemon itself.
pub fn start_service(_program: &Program) -> bool {
    false
}
