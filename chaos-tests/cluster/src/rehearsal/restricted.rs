//! A restricted folder. No event may show its content to a member of the space who is not on its list.

use super::{
    Year,
    people::{Browser, OWNER, s3_client},
};
use crate::{Client, client::timestamp, harness::process::pause, lab::command, retention::put};
use serde_json::json;
use std::{path::PathBuf, time::Duration};

const SPACE: &str = "personnel";

/// The content of everything that is written inside the folder and not moved out on purpose.
const SECRET: &str = "confidential salaries";

const PUBLISHED: &str = "a job offer";

pub struct Folder {
    listed: Client,
    unlisted: Client,
    /// Where the unlisted member's app keeps her spaces.
    app_files: PathBuf,
}

/// Restricts a folder, and then moves, deletes and restores files across its border.
pub fn set_up(year: &mut Year) -> Result<(), String> {
    let office = year.office.lock();
    let (studio, owner) = (&office.computers[office.position("studio")?], s3_client(&year.lab, OWNER)?);
    // Unlike a share, a role in a team space also holds for the member's S3 keys.
    year.lab.order(&["group", "create", "staff"])?;
    year.lab.order(&["bucket", "create", SPACE, "--owner", "group:staff", "--space"])?;
    for (user, role) in [(OWNER, "manager"), ("bob", "editor"), ("carol", "editor")] {
        year.lab.order(&["team", "set", SPACE, user, role])?;
    }
    put(&owner, &format!("/{SPACE}/hr/"), &[], &[], b"")?;
    let restriction =
        json!({ "space": SPACE, "path": "hr", "members": [{ "user": "bob", "role": "editor" }] });
    Browser::sign_in(&year.lab, OWNER)?.send("PUT", "/restrictions", &restriction)?;
    let folder = Folder {
        listed: s3_client(&year.lab, "bob")?,
        unlisted: s3_client(&year.lab, "carol")?,
        app_files: year.lab.dir.join("app/files"),
    };
    let write = |name: &str, text: &str| {
        put(&folder.listed, &format!("/{SPACE}/hr/{name}"), &[], &[], text.as_bytes())
    };
    // A restore's time has whole seconds.
    let now = || {
        pause(Duration::from_millis(1100));
        (timestamp(0), pause(Duration::from_millis(1100))).0
    };
    write("salaries", SECRET)?;
    write("offer", SECRET)?;
    let while_secret = now();
    write("offer", PUBLISHED)?;
    studio.hf(&["mv", &format!("{SPACE}/hr/offer"), &format!("{SPACE}/offer")])?;
    let once_published = now();
    folder.check()?;
    studio.hf(&["rm", "--recursive", &format!("{SPACE}/hr")])?;
    folder.check_closed()?;
    for time in [while_secret, once_published] {
        studio.hf(&["restore", SPACE, "--at", &time])?;
        folder.check_closed()?;
    }
    drop(office);
    year.restricted = Some(folder);
    year.note("a folder is restricted, a file leaves it, and it is deleted and restored to two times");
    Ok(())
}

fn read(client: &Client, key: &str, query: &[(&str, &str)]) -> Result<crate::client::Response, String> {
    client
        .try_request("GET", &format!("/{SPACE}/{key}"), query, &[], b"")
        .map_err(|it| format!("{key}: {it}"))
}

impl Folder {
    /// Each member reads what is meant for them, and nothing more.
    pub fn check(&self) -> Result<(), String> {
        for (client, key, text) in
            [(&self.listed, "hr/salaries", SECRET), (&self.unlisted, "offer", PUBLISHED)]
        {
            let found = read(client, key, &[])?.text();
            if found != text {
                return Err(format!("{key} must be readable, but has: {found}"));
            }
        }
        self.check_closed()
    }

    /// Tries every version that the listed member knows of, as the unlisted one, and searches her app's files.
    fn check_closed(&self) -> Result<(), String> {
        let listing = read(&self.listed, "", &[("versions", "")])?;
        let (keys, versions) = (listing.elements("Key"), listing.elements("VersionId"));
        if keys.is_empty() || keys.len() != versions.len() {
            return Err(format!("the versions cannot be listed: {}", listing.text()));
        }
        for (key, version) in keys.iter().zip(&versions) {
            let response = read(&self.unlisted, key, &[("versionId", version)])?;
            if response.status >= 500 || response.text().contains(SECRET) {
                return Err(format!("an unlisted member got this for {key}: {}", response.text()));
            }
        }
        let found = command("grep", None).args(["-rl", SECRET]).arg(&self.app_files).output();
        match found.map_err(|error| error.to_string())?.stdout.as_slice() {
            [] => Ok(()),
            files => Err(format!("an unlisted member's app has {}", String::from_utf8_lossy(files))),
        }
    }
}
