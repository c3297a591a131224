//! What commands say.

use holdfast_client_engine::error::Error;
use holdfast_core::text::in_one_line;
use holdfast_proto::sync::failure::Code;
use std::{fmt::Arguments, io::Write};

/// Prints a line on standard output. Whoever reads them may have seen enough, and ends that way.
pub fn line(text: Arguments<'_>) {
    match writeln!(std::io::stdout(), "{text}") {
        Ok(()) => {}
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => std::process::exit(0),
        Err(error) => {
            eprintln!("hf: standard output: {error}");
            std::process::exit(1)
        }
    }
}

/// A name as it is shown.
pub fn name_of(name: &[u8]) -> String {
    in_one_line(&String::from_utf8_lossy(name))
}

/// A size as people read it.
pub fn size(bytes: u64) -> String {
    bytesize::ByteSize(bytes).display().si().to_string()
}

/// A number with its noun: `1 file`, `2 files`.
pub fn count(number: impl Into<u64>, noun: &str) -> String {
    let number = number.into();
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Adds the subject and the next step to the server's answer that something is missing or invalid.
pub fn advise(subject: &str, next_step: &str) -> impl FnOnce(Error) -> Error {
    move |error| match error.code() {
        Some(Code::NotFound | Code::Invalid) => Error::Plain(format!("{subject}: {error}. {next_step}")),
        _ => error,
    }
}

/// Confirms that a command has worked. Standard output stays free for data, and a closed standard error is no failure.
macro_rules! confirm {
    ($($text:tt)*) => {{
        let text = holdfast_core::text::in_one_line(&format!($($text)*));
        let _nobody_reads = std::io::Write::write_all(&mut std::io::stderr(), format!("{text}\n").as_bytes());
    }};
}
pub(crate) use confirm;

/// [`println!`] without its panic.
macro_rules! say {
    ($($text:tt)*) => {
        $crate::saying::line(format_args!($($text)*))
    };
}
pub(crate) use say;
