//! Linux: a systemd user unit for the daemon, and an XDG autostart entry for the tray icon. Without systemd the tray icon
//! starts the daemon.

use super::{Program, remove, succeeds, write};
use crate::paths;
use std::{fs, io, path::PathBuf};

/// The first line of a unit that `hf` may replace. Any other unit is the user's own.
const HEADER: &str = "# Written by \"hf autostart enable\". Change it with \"systemctl --user edit hf\".";
const UNIT: &str = "systemd/user/hf.service";
const UNIT_LINK: &str = "systemd/user/default.target.wants/hf.service";
const DESKTOP_ENTRY: &str = "autostart/hf.desktop";

fn config(file: &str) -> io::Result<PathBuf> {
    let config = paths::from_environment("XDG_CONFIG_HOME").or_else(|| Some(paths::home()?.join(".config")));
    Ok(config.ok_or_else(|| io::Error::other("cannot find your home directory: set HOME"))?.join(file))
}

fn is_foreign_unit() -> io::Result<bool> {
    Ok(fs::read(config(UNIT)?).is_ok_and(|unit| !unit.starts_with(HEADER.as_bytes())))
}

fn exec_start(program: &Program) -> io::Result<String> {
    let quote = |word: &String| {
        format!(
            "\"{}\"",
            word.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%").replace('$', "$$")
        )
    };
    Ok(format!("ExecStart={}", program.words(&["daemon"])?.iter().map(quote).collect::<Vec<_>>().join(" ")))
}

fn desktop_exec(program: &Program) -> io::Result<String> {
    // The value is unescaped twice: as a string, and as a command line.
    let quote = |word: &String| {
        let escaped = ['"', '`', '$'].iter().fold(word.replace('\\', r"\\\\"), |word, special| {
            word.replace(*special, &format!(r"\\{special}"))
        });
        format!("\"{}\"", escaped.replace('%', "%%"))
    };
    Ok(program.words(&["tray", "--at-login"])?.iter().map(quote).collect::<Vec<_>>().join(" "))
}

/// # Errors
/// If a file cannot be written.
pub fn enable(program: &Program) -> io::Result<()> {
    let (unit, link) = (config(UNIT)?, config(UNIT_LINK)?);
    if !is_foreign_unit()? {
        let text = format!(
            "{HEADER}\n[Unit]\nDescription=Holdfast file sync\n\n[Service]\n{}\nRestart=on-failure\nRestartSec=5\n\n\
             [Install]\nWantedBy=default.target\n",
            exec_start(program)?
        );
        write(&unit, &text)?;
    }
    // As `systemctl enable` does, which needs a running service manager.
    remove(&link)?;
    link.parent().map_or(Ok(()), fs::create_dir_all)?;
    std::os::unix::fs::symlink(&unit, &link)?;
    let entry = format!(
        "[Desktop Entry]\nType=Application\nName=Holdfast\nComment=File sync\nIcon=holdfast\nExec={}\nTerminal=false\n",
        desktop_exec(program)?
    );
    write(&config(DESKTOP_ENTRY)?, &entry)
}

/// # Errors
/// If a file cannot be removed.
pub fn disable() -> io::Result<()> {
    remove(&config(UNIT_LINK)?)?;
    if !is_foreign_unit()? {
        remove(&config(UNIT)?)?;
    }
    remove(&config(DESKTOP_ENTRY)?)
}

/// Whether this program starts at login. A unit of the user's own, or the package's, counts for the default state directory.
pub fn is_enabled(program: &Program) -> bool {
    let is_ours = || {
        let unit = fs::read_to_string(config(UNIT_LINK)?)?;
        io::Result::Ok(
            unit.contains(&exec_start(program)?) || program.state.is_none() && !unit.starts_with(HEADER),
        )
    };
    is_ours().unwrap_or(false)
}

/// Asks the service manager to start the daemon, if the unit is for this program. Returns whether it did.
pub fn start_service(program: &Program) -> bool {
    is_enabled(program)
        && succeeds("systemctl", &["--user", "daemon-reload"])
        && succeeds("systemctl", &["--user", "start", "hf.service"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_in_paths_are_escaped() -> io::Result<()> {
        let program = Program { executable: "/my apps/hf".into(), state: Some("/5%$\"".into()) };
        assert_eq!(exec_start(&program)?, r#"ExecStart="/my apps/hf" "--home" "/5%%$$\"" "daemon""#);
        assert_eq!(desktop_exec(&program)?, r#""/my apps/hf" "--home" "/5%%\\$\\"" "tray" "--at-login""#);
        assert!(exec_start(&Program { executable: "/a\nb".into(), state: None }).is_err());
        Ok(())
    }
}
