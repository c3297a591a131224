//! How far long work is, for whoever looks: nothing is drawn where standard error is no terminal.

use crate::saying::{count, name_of, size};
use holdfast_client_daemon::Shown;
use indicatif::{ProgressBar, ProgressStyle};

/// A bar for so many bytes.
pub fn bytes(all: u64, what: &str) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {bytes}/{total_bytes} {bytes_per_sec} {eta}");
    let bar = ProgressBar::new(all).with_message(what.to_owned());
    style.map_or_else(|_| bar.clone(), |style| bar.clone().with_style(style))
}

/// What a file counts beside its bytes: the least are not for nothing.
const FILE: u64 = 4096;

/// How far directories are that somebody waits for.
pub struct Waiting(ProgressBar);

impl Waiting {
    pub fn new() -> Self {
        let style = ProgressStyle::with_template("{spinner} {wide_bar} {percent} %\n{wide_msg}");
        let bar = ProgressBar::new(0);
        Self(style.map_or_else(|_| bar.clone(), |style| bar.clone().with_style(style)))
    }

    /// Says a line where there is no bar to show it.
    pub fn say_without_terminal(&self, text: &str) {
        if self.0.is_hidden() {
            eprintln!("{text}");
        }
    }

    pub fn finish(&self) {
        self.0.finish_and_clear();
    }

    pub fn show(&self, roots: &[Shown]) {
        let left: u64 = roots.iter().map(|root| root.bytes_left + FILE * root.files_left).sum();
        // What comes meanwhile is added to what there was.
        let all = self.0.length().unwrap_or_default().max(self.0.position() + left);
        self.0.set_length(all);
        self.0.set_position(all - left);
        self.0.set_message(line(roots));
        self.0.tick();
    }
}

/// What is still to be synced of a directory; nothing where that is nothing.
pub fn to_go(root: &Shown) -> String {
    if root.files_left == 0 || root.state != "syncing" {
        return String::new();
    }
    let bytes = if root.bytes_left > 0 { format!(" with {}", size(root.bytes_left)) } else { String::new() };
    let others = if root.files_left > 1 { " and others" } else { "" };
    let names = root.pending_file.as_ref().map(|path| format!(" ({}{others})", name_of(path.as_bytes())));
    format!(", {}{bytes} to go{}", count(root.files_left, "file"), names.unwrap_or_default())
}

/// What is still to be done, in a line.
pub fn line(roots: &[Shown]) -> String {
    let open = roots.iter().filter(|root| root.state != "synced");
    let said = open.map(|root| {
        let reason = root.reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
        format!("{} is {}{reason}{}", root.directory, root.state, to_go(root))
    });
    let said = said.collect::<Vec<_>>().join(", ");
    let (sent, received) = roots.first().map_or((0, 0), |root| (root.sent, root.received));
    format!("{said}; {} sent, {} received", size(sent), size(received))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_waited_for_is_said() {
        let root = |directory: &str, state: &str| Shown {
            directory: directory.to_owned(),
            state: state.to_owned(),
            sent: 1_500_000,
            files_left: 12,
            pending_file: Some("film".to_owned()),
            bytes_left: 3_000_000,
            ..Shown::default()
        };
        let line = line(&[root("/a", "synced"), root("/b", "syncing")]);
        assert_eq!(
            line,
            "/b is syncing, 12 files with 3.0 MB to go (film and others); 1.5 MB sent, 0 B received"
        );
    }
}
