//! Events of people: they join, leave and get infected. The steps are the manual's.

use super::{
    Year, balanced_client, create_key,
    office::{Computer, Kind, Office, PASSWORD, SPACE, SharedOffice, retry, with_password},
};
use crate::{
    Client, Lab,
    client::{Response, exchange, timestamp},
    harness::process::pause,
    lab::{SYNC, WEB},
    retention::put,
};
use rand::{SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use std::{fs, path::Path, time::Duration};

/// The space's owner. The computer `studio` has her mount, and is never infected.
pub const OWNER: &str = "ada";

fn create_user(lab: &Lab, user: &str) -> Result<(), String> {
    with_password(lab.hosts[0].server.command().args(["user", "create", user, "--password-stdin"])).map(drop)
}

/// A client with a new key of the user, through the load balancer.
pub fn s3_client(lab: &Lab, user: &str) -> Result<Client, String> {
    let (access, secret) = create_key(lab, user)?;
    Ok(balanced_client(lab, &access, &secret))
}

fn new_computer(lab: &Lab, hf: &Path, user: &str, name: &str, kind: Kind) -> Result<Computer, String> {
    let computer = Computer::new(&lab.dir, name, kind, hf)?;
    computer.log_in(&format!("{}:{SYNC}", lab.own_address()), user).map(|()| computer)
}

/// A user who is signed in to the web app.
pub struct Browser {
    address: String,
    cookie: String,
}

impl Browser {
    pub fn sign_in(lab: &Lab, user: &str) -> Result<Self, String> {
        let browser = Self { address: format!("{}:{WEB}", lab.own_address()), cookie: String::new() };
        let session = browser.send("POST", "/session", &json!({ "user": user, "password": PASSWORD }))?;
        let cookie = session.headers.get("set-cookie").and_then(|cookie| cookie.split(';').next());
        Ok(Self { cookie: cookie.ok_or_else(|| session.text())?.to_owned(), ..browser })
    }

    /// Sends a request that must succeed.
    pub fn send(&self, method: &str, path: &str, body: &Value) -> Result<Response, String> {
        let (Self { address, cookie }, body) = (self, body.to_string());
        let head = format!(
            "{method} /api/v1{path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\nx-holdfast-csrf: 1\r\n\
             cookie: {cookie}\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        match exchange(address, head.as_bytes(), body.as_bytes(), false) {
            Ok(response) if response.status < 300 => Ok(response),
            other => Err(format!("{method} {path}: {:?}", other.map(|response| response.text()))),
        }
    }
}

/// The web app's URL with a new app password.
fn app_url(lab: &Lab, user: &str) -> Result<String, String> {
    let browser = Browser::sign_in(lab, user)?;
    // The user's own space is the top of the app's folder.
    browser.send("POST", "/spaces", &json!({ "name": "photos" }))?;
    let created = browser.send("POST", "/account/app-passwords", &json!({ "name": "app" }))?;
    let fields: Value = serde_json::from_slice(&created.body).unwrap_or_default();
    let password = fields["password"].as_str().ok_or_else(|| created.text())?;
    Ok(format!("http://{user}:{password}@{}", browser.address))
}

/// Creates an encrypted space, and the people who work in it.
pub fn open_office(lab: &Lab, hf: &Path, seed: u64) -> Result<SharedOffice, String> {
    create_user(lab, OWNER)?;
    let studio = new_computer(lab, hf, OWNER, "studio", Kind::Mount)?;
    studio.hf(&["spaces", "create", SPACE, "--encrypted"])?;
    for user in ["bob", "carol", "dave"] {
        create_user(lab, user)?;
        studio.hf(&["share", SPACE, user, "--role", "editor"])?;
    }
    let mut office = Office::new(s3_client(lab, OWNER)?, StdRng::seed_from_u64(seed));
    office.computers = vec![
        studio,
        new_computer(lab, hf, OWNER, "laptop", Kind::Folder)?,
        new_computer(lab, hf, "bob", "desk", Kind::Folder)?,
        new_computer(lab, hf, "dave", "notebook", Kind::Folder)?,
        Computer::new(&lab.dir, "app", Kind::App(app_url(lab, "carol")?), hf)?,
    ];
    office.computers.iter_mut().try_for_each(Computer::connect)?;
    // The mount and the synced folders start with some files each.
    (0..100).for_each(|step| office.work(step % 4));
    Ok(SharedOffice::start(office))
}

pub fn join(year: &mut Year) -> Result<(), String> {
    create_user(&year.lab, "erin")?;
    let mut computer = new_computer(&year.lab, &year.hf, "erin", "tablet", Kind::Folder)?;
    if computer.hf(&["ls", SPACE]).is_ok() {
        return Err("a new user can list a space that is not shared with her".to_owned());
    }
    let mut office = year.office.lock();
    office.computers[office.position("studio")?].hf(&["share", SPACE, "erin", "--role", "editor"])?;
    computer.connect()?;
    office.computers.push(computer);
    drop(office);
    year.note("erin joins, and syncs the space");
    Ok(())
}

/// The checklist for a leaver, whose computer keeps running and who has a bucket of his own.
pub fn leave(year: &mut Year) -> Result<(), String> {
    let (dave, bob) = (s3_client(&year.lab, "dave")?, s3_client(&year.lab, "bob")?);
    put(&dave, "/contracts", &[], &[], b"")?;
    put(&dave, "/contracts/lease", &[], &[], b"signed")?;
    let mut office = year.office.lock();
    office.settle()?;
    let at = office.position("notebook")?;
    let notebook = office.computers.remove(at);
    year.lab.order(&["user", "access", "dave"])?;
    year.lab.order(&["user", "disable", "dave"])?;
    // The check after the event would find this file on the other computers.
    fs::write(notebook.root().join("after-leaving"), "text").map_err(|error| error.to_string())?;
    let read = |client: &Client| client.try_request("GET", "/contracts/lease", &[], &[], b"");
    let has_access = notebook.flush().is_ok() || notebook.hf(&["ls", SPACE]).is_ok();
    if has_access || !read(&dave).is_ok_and(|response| response.status == 403) {
        return Err("a disabled user still has access".to_owned());
    }
    drop(office);
    year.lab.order(&["user", "sign-out", "dave"])?;
    let buckets = year.lab.order_json(&["user", "hand-over", "dave", "--to", "bob"])?;
    year.lab.order(&["user", "delete", "dave"])?;
    if !read(&bob).is_ok_and(|response| response.body == b"signed") {
        return Err("the new owner cannot read the leaver's file".to_owned());
    }
    year.revoked.push(("a leaver's key", dave));
    year.note(format!("dave is disabled, signed out and deleted, and bob gets {buckets}"));
    Ok(())
}

/// Waits until a synced folder is in sync. If it asks before a mass deletion, that is confirmed.
fn sync_and_confirm(computer: &Computer) -> Result<(), String> {
    retry(|| computer.flush().inspect_err(|_| drop(computer.hf(&["sync", "confirm"]))))
}

/// Ransomware on the owner's laptop replaces every file and empties the trash. The owner undoes that from elsewhere.
pub fn infection(year: &mut Year) -> Result<(), String> {
    let mut office = year.office.lock();
    office.settle()?;
    // The time has whole seconds.
    pause(Duration::from_millis(1500));
    let before = timestamp(0);
    pause(Duration::from_millis(500));
    let at = office.position("laptop")?;
    let laptop = office.computers.remove(at);
    let files = laptop.tree()?;
    for (path, content) in &files {
        let (file, scrambled) = (laptop.root().join(path), Vec::from_iter(content.iter().map(|byte| !byte)));
        fs::write(file.with_extension("locked"), scrambled)
            .and_then(|()| fs::remove_file(file))
            .map_err(|error| error.to_string())?;
    }
    sync_and_confirm(&laptop)?;
    laptop.hf(&["trash", SPACE, "--empty"])?;
    office.computers.iter().try_for_each(sync_and_confirm)?;
    let desk = office.position("desk")?;
    if office.computers[desk].tree()?.keys().any(|path| files.contains_key(path)) {
        return Err("the infection did not reach a colleague, so undoing it would prove nothing".to_owned());
    }
    office.add_file(desk);
    sync_and_confirm(&office.computers[desk])?;

    let studio = &office.computers[office.position("studio")?];
    studio.hf(&["devices", "revoke", "laptop"])?;
    if laptop.hf(&["ls", SPACE]).is_ok() {
        return Err("a revoked device still has access".to_owned());
    }
    studio.hf(&["restore", SPACE, "--at", &before, "--by", OWNER, "--device", "laptop"])?;
    office.computers.iter().try_for_each(sync_and_confirm)?;
    let mut replacement = new_computer(&year.lab, &year.hf, OWNER, "new-laptop", Kind::Folder)?;
    replacement.connect()?;
    office.computers.push(replacement);
    drop(office);
    year.note(format!(
        "the laptop replaces {} files and empties the trash, while a colleague works",
        files.len()
    ));
    year.note("it is revoked, its changes are undone, and a new one syncs");
    Ok(())
}
