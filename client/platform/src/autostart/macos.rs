//! macOS: two launchd agents, for the daemon and for the menu bar icon.

use super::{Program, remove, succeeds, write};
use crate::paths;
use std::{fs, io, path::PathBuf};

const DAEMON: &str = "holdfast.hf.daemon";
const TRAY: &str = "holdfast.hf.tray";

fn agent_path(label: &str) -> io::Result<PathBuf> {
    let home = paths::home().ok_or_else(|| io::Error::other("cannot find your home directory: set HOME"))?;
    Ok(home.join(format!("Library/LaunchAgents/{label}.plist")))
}

/// An agent that starts at login, and again after a failure.
fn agent(label: &str, words: &[String]) -> String {
    let string =
        |word: &String| format!("<string>{}</string>", word.replace('&', "&amp;").replace('<', "&lt;"));
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<plist version="1.0">
<dict>
  <key>Label</key><string>{label}</string>
  <key>ProgramArguments</key><array>{}</array>
  <key>RunAtLoad</key><true/>
  <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
  <key>AbandonProcessGroup</key><true/>
</dict>
</plist>
"#,
        words.iter().map(string).collect::<String>()
    )
}

/// # Errors
/// If a file cannot be written.
pub fn enable(program: &Program) -> io::Result<()> {
    write(&agent_path(DAEMON)?, &agent(DAEMON, &program.words(&["daemon"])?))?;
    write(&agent_path(TRAY)?, &agent(TRAY, &program.words(&["tray", "--at-login"])?))
}

/// # Errors
/// If a file cannot be removed.
pub fn disable() -> io::Result<()> {
    [DAEMON, TRAY].iter().try_for_each(|label| remove(&agent_path(label)?))
}

pub fn is_enabled(program: &Program) -> bool {
    let (Ok(path), Ok(words)) = (agent_path(DAEMON), program.words(&["daemon"])) else { return false };
    fs::read_to_string(path).is_ok_and(|text| text == agent(DAEMON, &words))
}

/// Asks launchd to start the daemon, if the agent is for this program. Returns whether it did.
pub fn start_service(program: &Program) -> bool {
    let Ok(path) = agent_path(DAEMON) else { return false };
    let domain = format!("gui/{}", rustix::process::getuid().as_raw());
    is_enabled(program)
        && (succeeds("launchctl", &["bootstrap", &domain, &path.to_string_lossy()])
            || succeeds("launchctl", &["kickstart", &format!("{domain}/{DAEMON}")]))
}
