//! Collects what a bug report needs. It names files, users and servers, and holds no key, password or link.

use crate::service::{Kind, monitor};
use holdfast_client_daemon::{activity::Log, home::Home, mounts};
use serde_json::json;
use std::{
    fs,
    io::{Read, Seek, SeekFrom},
    path::Path,
};

const LOG_BYTES: u64 = 64 << 10;
const ACTIVITY_ENTRIES: usize = 100;
const HIDDEN: &str = "[hidden]";

/// A part that cannot be collected is replaced by its error.
pub async fn collect(home: &Home, version: &str) -> String {
    let (system, processor) = (std::env::consts::OS, std::env::consts::ARCH);
    let mut text = format!("hf {version} on {system} {processor}\n");
    let mut add = |title: &str, body: &str| text.extend(["\n== ", title, " ==\n", body, "\n"]);
    match monitor::reported(home, false).await {
        Ok(folders) => folders.iter().for_each(|folder| {
            let title = if matches!(folder.place.kind, Kind::Mount(_)) { "Mount" } else { "Synced folder" };
            add(title, &format!("{:#}", json!({ "status": folder.shown, "cache": folder.cache })));
        }),
        Err(error) => add("Status", &error.to_string()),
    }
    let mut secrets = Vec::new();
    for home in home.covered() {
        match home.last_account() {
            Ok(Some(account)) => {
                let stored = json!(account);
                let password =
                    stored["proxy"].as_str().and_then(|url| url.rsplit_once('@')?.0.splitn(3, ':').nth(2));
                secrets
                    .extend([stored["secret"].as_str(), password].into_iter().flatten().map(str::to_owned));
                let proxy = account.proxy().map(|proxy| proxy.to_string()).ok();
                let about = json!({ "user": account.user, "device": account.name, "server": account.server, "web": account.web, "proxy": proxy });
                add("Account", &format!("{about:#}"));
            }
            Ok(None) => {}
            Err(error) => add("Account", &error.to_string()),
        }
        let entries = Log::open(&home).and_then(|log| log.newest(ACTIVITY_ENTRIES));
        let lines =
            entries.map(|entries| Vec::from_iter(entries.iter().rev().map(|entry| json!(entry).to_string())));
        add("Activity", &lines.map_or_else(|error| error.to_string(), |lines| lines.join("\n")));
        let of_mounts = mounts::list(&home).unwrap_or_default().into_iter();
        for directory in of_mounts
            .map(|mount| mounts::state_directory(&home, &mount.directory))
            .chain([home.path().to_owned()])
        {
            let files = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
            for log in files.filter(|path| path.extension().is_some_and(|extension| extension == "log")) {
                add(&log.display().to_string(), &tail(&log).unwrap_or_else(|error| error.to_string()));
            }
        }
    }
    without_secrets(&text, &secrets)
}

/// The last whole lines.
fn tail(path: &Path) -> std::io::Result<String> {
    let (mut file, mut bytes) = (fs::File::open(path)?, Vec::new());
    let start = file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(LOG_BYTES)))?;
    file.take(LOG_BYTES).read_to_end(&mut bytes)?;
    Ok(Vec::from_iter(String::from_utf8_lossy(&bytes).lines().skip(usize::from(start > 0))).join("\n"))
}

/// Hides the given secrets, and of every URL all but its scheme, host and port.
fn without_secrets(text: &str, secrets: &[String]) -> String {
    let hide = |word: &str| {
        let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
        let url = rest.trim_end_matches(|letter: char| letter.is_whitespace() || "\",)".contains(letter));
        let after_password = url.rsplit_once('@').map_or(url, |(_, host)| host);
        let host = after_password.split(['/', '?', '#']).next().unwrap_or_default();
        // An `@` may also belong to the path.
        let is_ambiguous = url.rsplit_once('@').is_some_and(|(before, _)| before.contains(['/', '?', '#']));
        let shown = if is_ambiguous {
            HIDDEN.to_owned()
        } else if host == after_password {
            host.to_owned()
        } else {
            format!("{host}/{HIDDEN}")
        };
        format!("{scheme}://{shown}{}", &rest[url.len()..])
    };
    let text: String = text.split_inclusive(char::is_whitespace).map(hide).collect();
    secrets.iter().filter(|secret| !secret.is_empty()).fold(text, |text, secret| text.replace(secret, HIDDEN))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_passwords_and_the_paths_of_urls_are_hidden() {
        for (text, expected) in [
            ("key 0a1b2c, again 0a1b2c", "key [hidden], again [hidden]"),
            ("\"http://ada:p@ss@proxy:3128\",\n", "\"http://proxy:3128\",\n"),
            ("see https://files.example/-/links/docs/token now", "see https://files.example/[hidden] now"),
            ("http://host/a?code=1@2", "http://[hidden]"),
        ] {
            assert_eq!(without_secrets(text, &["0a1b2c".to_owned(), String::new()]), expected);
        }
    }
}
