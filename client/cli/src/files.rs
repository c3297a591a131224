//! Files in spaces, without a synced directory.

use crate::{
    download::{cat, download},
    listing::Listing,
    place::{Place, Remote, is_local},
    progress,
    saying::{advise, confirm, count, size},
    spaces, times, trees,
};
use bytes::Bytes;
use holdfast_client_api::{Api, ChunkSource, Outgoing};
use holdfast_client_daemon::folders;
use holdfast_client_engine::{
    chunks,
    error::{Result, at, plain},
    server::Server,
    system::{Class, File as _},
};
use holdfast_client_platform::{OpenFile, fs::private_permissions, paths};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{
    self as protocol, MakeDirectory, Move, NameChange, NamedVersion, Properties, Put, RemoveDirectory,
    RemoveFile, VersionOf, failure::Code, name_change::Change,
};
use indicatif::ProgressBar;
use serde_json::json;
use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
};

/// Lists a folder or a file. Without one: the current folder if it is synced, and else the spaces.
///
/// # Errors
/// If there is no such folder or file.
pub async fn list(remote: &Remote<'_>, text: Option<&str>, json: bool) -> Result<()> {
    let api = &remote.api;
    if text.is_none() && folders::find(remote.home, Path::new("."))?.is_none() {
        return spaces::list(api, json).await;
    }
    let place = remote.any(text.unwrap_or(".")).await?;
    let mut listing = Listing::new(json, format!("{:>10}  {:<19}  NAME", "SIZE", "MODIFIED"));
    let mut after = Some(Vec::new());
    while let Some(start) = after.take() {
        match api.directory(&place.space, &place.path, start).await {
            Ok(page) => {
                for name in &page.names {
                    match &name.totals {
                        Some(totals) => list_folder(&mut listing, &name.name, totals),
                        None => list_entry(&mut listing, &name.name, name.file.as_ref()),
                    }
                }
                after = page.after;
            }
            Err(error) if error.code() == Some(Code::NotFound) && !place.path.is_empty() => {
                let listed = match api.manifest(&place.space, place.bytes(), None).await {
                    Err(error) if error.code() == Some(Code::NotFound) => return missing(&place),
                    listed => listed?,
                };
                let name = place.path.rsplit('/').next().unwrap_or_default();
                list_entry(&mut listing, name.as_bytes(), Some(&listed.file));
            }
            Err(error) => return Err(advise(&place.to_string(), "See \"hf spaces\"")(error)),
        }
    }
    listing.finish(&format!("{place} is empty"));
    Ok(())
}

/// The JSON has no `bytes`, so that a script that adds up a listing's files counts none twice.
fn list_folder(listing: &mut Listing, name: &[u8], totals: &protocol::FolderTotals) {
    let name = String::from_utf8_lossy(name);
    listing.row(
        &format!("{:>10}  {}  {name}/", size(totals.bytes), times::show(totals.changed_ms)),
        json!({
            "name": name, "kind": "folder", "total_bytes": totals.bytes, "files": totals.files,
            "folders": totals.folders, "changed_ms": totals.changed_ms,
        }),
    );
}

fn list_entry(listing: &mut Listing, name: &[u8], file: Option<&protocol::File>) {
    let name = String::from_utf8_lossy(name);
    let Some(file) = file else {
        return listing
            .row(&format!("{:>10}  {:<19}  {name}/", "-", "-"), json!({ "name": name, "kind": "folder" }));
    };
    let modified_ms =
        file.mtime_ns.and_then(|ns| u64::try_from(ns / 1_000_000).ok()).unwrap_or(file.modified_ms);
    let kind = if file.link { "link" } else { "file" };
    listing.row(
        &format!("{:>10}  {}  {name}", size(file.bytes), times::show(modified_ms)),
        json!({ "name": name, "kind": kind, "bytes": file.bytes, "modified_ms": modified_ms, "version": file.version }),
    );
}

/// The error for a path that the server does not have.
pub fn missing<T>(place: &Place) -> Result<T> {
    plain(format!(
        "{place} was not found: look for it with \"hf ls\", or with \"hf trash\" if it was deleted. \
         After a purge, \"hf restore --at TIME\" may bring it back"
    ))
}

/// Creates a folder and the missing ones above it.
pub async fn make_directory(remote: &Remote<'_>, text: &str) -> Result<()> {
    let place = remote.file(text).await?;
    let make = Change::MakeDirectory(MakeDirectory { path: format!("{}/", place.path).into_bytes() });
    if remote.api.directory(&place.space, &place.path, Vec::new()).await.is_ok() {
        confirm!("{place} already exists");
        return Ok(());
    }
    let taken = format!(
        "cannot create {place}: a file has this name or the name of a parent folder. Choose another name"
    );
    commit(&remote.api, &place.space, vec![make], &taken).await?;
    confirm!("Created {place}");
    Ok(())
}

/// Standard input, and standard output, as files are called that are neither.
const STANDARD: &str = "-";

/// Whether one side of a copy is in a space: a file here may have a colon in its name.
fn is_place(text: &str) -> bool {
    text.contains(':') && !text.starts_with('.') && !is_local(text) && !Path::new(text).exists()
}

/// Whether one side of a copy is in a space, though it has no colon: it begins with a space's name, which nothing has here.
async fn begins_with_space(api: &Api, text: &str) -> Result<bool> {
    let first = text.split_once('/').map(|(first, _)| first);
    let Some(first) = first.filter(|first| !first.is_empty() && Path::new(first).symlink_metadata().is_err())
    else {
        return Ok(false);
    };
    Ok(api.spaces().await?.spaces.iter().any(|space| space.name.split('/').next() == Some(first)))
}

/// Where something goes: into a directory, by its own name.
fn named(to: &str, name: &str) -> String {
    if to.ends_with(['/', ':']) { format!("{to}{name}") } else { to.to_owned() }
}

/// Copies a file between here and a space, or between two spaces; with `all`, a directory with all that is in it, too.
///
/// # Errors
/// Where not both sides are what they are to be.
pub async fn copy(api: &Api, from: &str, to: &str, all: bool) -> Result<()> {
    transfer(api, from, to, all).await?;
    if to != STANDARD {
        confirm!("Copied {} to {to}", if from == STANDARD { "standard input" } else { from });
    }
    Ok(())
}

async fn transfer(api: &Api, from: &str, to: &str, all: bool) -> Result<()> {
    let sides = match (is_place(from), is_place(to)) {
        (false, false) => match (begins_with_space(api, from).await?, begins_with_space(api, to).await?) {
            // The second may be a directory that is to be made here.
            (true, true) => (false, false),
            guessed => guessed,
        },
        said => said,
    };
    match sides {
        (true, true) => unless_stopped(relay(api, from, to, all)).await,
        (false, true) if all && Path::new(from).is_dir() => {
            let own = fs::canonicalize(from).map_err(at(from))?;
            let to = named(to, &own.file_name().unwrap_or_default().to_string_lossy());
            trees::send(api, Path::new(from), &Place::of(api, &to).await?).await
        }
        (false, true) if from == STANDARD && to.ends_with(['/', ':']) => {
            plain(format!("standard input has no name: write {to}NAME"))
        }
        (false, true) if from == STANDARD => {
            let mut all =
                tempfile::NamedTempFile::new_in(paths::large_temporary()).map_err(at("a temporary file"))?;
            io::copy(&mut io::stdin().lock(), &mut all).map_err(at("standard input"))?;
            upload(api, all.path(), &Place::of(api, to).await?, true).await
        }
        (false, true) => {
            let to = named(to, &Path::new(from).file_name().unwrap_or_default().to_string_lossy());
            upload(api, Path::new(from), &Place::of(api, &to).await?, true).await
        }
        (true, false) if to == STANDARD => cat(api, &Place::of(api, from).await?, None).await,
        (true, false) => unless_stopped(fetch(api, from, Path::new(to), all)).await.map(drop),
        (false, false) => plain("cannot tell which path is on the server: write it as SPACE:PATH"),
    }
}

/// Copies a file from a space; with `all`, a directory too. Where it has come to.
async fn fetch(api: &Api, from: &str, to: &Path, all: bool) -> Result<PathBuf> {
    let place = if all { Place::of_any(api, from).await? } else { Place::of(api, from).await? };
    let is_whole = all && is_directory(api, &place).await?;
    let whole = if place.path.is_empty() { &place.space } else { &place.path };
    let name = folders::without_pin(whole).rsplit('/').next().filter(|_| place.path.is_empty());
    let name = name.or(whole.rsplit('/').next()).unwrap_or_default();
    let to = match (to.is_dir(), trees::local_name(name.as_bytes())) {
        (true, Some(name)) => to.join(name),
        (true, None) => {
            return plain(format!(
                "{name} is not a valid file name on this computer: give another name as the destination"
            ));
        }
        (false, _) => to.to_owned(),
    };
    if is_whole {
        return trees::fetch(api, &place, &to).await.map(|()| to);
    }
    match download(api, &place, &to, true).await {
        Err(error) if error.code() == Some(Code::NotFound) && is_directory(api, &place).await? => {
            plain(format!("{from} is a folder: use \"hf cp -r\" to copy it"))
        }
        done => done.map(|()| to),
    }
}

/// Copies from one place in a space to another, by way of this device.
async fn relay(api: &Api, from: &str, to: &str, all: bool) -> Result<()> {
    let mut builder = tempfile::Builder::new();
    if let Some(permissions) = private_permissions() {
        builder.permissions(permissions);
    }
    let here = builder.tempdir_in(paths::large_temporary());
    let here = here.map_err(at("a temporary directory"))?;
    let fetched = fetch(api, from, here.path(), all).await?;
    let to = Place::of(api, &named(to, &fetched.file_name().unwrap_or_default().to_string_lossy())).await?;
    match fetched.symlink_metadata().is_ok_and(|found| found.is_dir()) {
        true => {
            trees::check_copy(api, &Place::of_any(api, from).await?, &to).await?;
            trees::send(api, &fetched, &to).await
        }
        false => upload(api, &fetched, &to, false).await,
    }
}

/// Does what has temporary files, which are removed when somebody stops it.
async fn unless_stopped<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::select! {
        done = work => done,
        _ = tokio::signal::ctrl_c() => plain("stopped"),
    }
}

async fn is_directory(api: &Api, place: &Place) -> Result<bool> {
    Ok(place.path.is_empty() || find(api, &place.space, &place.path).await?.1.is_none())
}

/// Sends a file. One that is `alone` is shown on its way, and may be behind a link; of a directory's, links are sent as they are.
pub async fn upload(api: &Api, from: &Path, to: &Place, alone: bool) -> Result<()> {
    let (space, path) = (&to.space, &to.path);
    let is_link = !alone && from.is_symlink();
    if !is_link && from.is_dir() {
        return plain(format!("{} is a folder: use \"hf cp -r\" to copy it", from.display()));
    }
    let file = OpenFile(if is_link { link_as_file(from) } else { File::open(from) }.map_err(at(from))?);
    let stat = file.stat().map_err(at(from))?;
    if stat.class != Class::File {
        return plain(format!(
            "{} is not a regular file: pipe it into \"hf cp - SPACE:PATH\"",
            from.display()
        ));
    }
    let cut = chunks::cut(&file, stat.size).map_err(at(from))?;
    let (on, bytes_before) = match api.manifest(space, path.as_bytes(), None).await {
        Ok(listed) => {
            (Some(VersionOf { node: listed.node, version: listed.file.version }), listed.file.bytes)
        }
        Err(error) if error.code() == Some(Code::NotFound) => (None, 0),
        Err(error) => return Err(error),
    };
    let before = on.map(|of| NamedVersion { path: path.as_bytes().to_vec(), of: Some(of), near: None });
    let bar = if alone { progress::bytes(cut.bytes, path) } else { ProgressBar::hidden() };
    let source = &LocalFile { file: &file, path: from, bar };
    let outgoing = Outgoing { api, space, path: Some(path.as_bytes()), source, bytes_before };
    let put = outgoing.send(&cut.chunks, before.as_slice()).await?;
    let properties = Properties { mtime_ns: Some(stat.mtime_ns), executable: stat.executable, link: is_link };
    let put = Put { path: path.as_bytes().to_vec(), on, properties: Some(properties), ..put };
    let text = format!(
        "cannot write {space}:{}: it is a folder, its parent is a file, or it changed during the upload. To copy \
         into a folder, write {space}:{}/",
        to.path, to.path
    );
    commit(api, space, vec![Change::Put(put)], &text).await
}

/// A local file whose chunks are being uploaded.
struct LocalFile<'a> {
    file: &'a OpenFile,
    path: &'a Path,
    bar: ProgressBar,
}

impl ChunkSource for LocalFile<'_> {
    async fn read_chunk(&self, offset: u64, chunk: (ChunkId, u32)) -> Result<Bytes> {
        self.bar.set_position(offset + u64::from(chunk.1));
        chunks::read(self.file, offset, chunk).map_err(at(self.path))
    }
}

/// A file that holds where a link leads.
fn link_as_file(link: &Path) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    file.write_all(paths::to_bytes(&fs::read_link(link)?))?;
    Ok(file)
}

/// Makes changes, all or none; `overtaken` says why they cannot be made, where they were not refused for anything else.
pub async fn commit(api: &Api, space: &str, changes: Vec<Change>, overtaken: &str) -> Result<()> {
    let changes = changes.into_iter().map(|change| NameChange { change: Some(change), within: None });
    match api.commit(space, changes.collect()).await {
        Err(error) if error.code() == Some(Code::Overtaken) => plain(overtaken),
        done => done.map(drop),
    }
}

/// A path's node, and its newest version where it is a file.
async fn find(api: &Api, space: &str, path: &str) -> Result<(u64, Option<u64>)> {
    match api.manifest(space, path.as_bytes(), None).await {
        Ok(listed) => return Ok((listed.node, Some(listed.file.version))),
        Err(error) if error.code() == Some(Code::NotFound) => {}
        Err(error) => return Err(error),
    }
    match api.directory(space, path, Vec::new()).await {
        Ok(directory) => Ok((directory.node, None)),
        Err(error) if error.code() == Some(Code::NotFound) => {
            missing(&Place { space: space.to_owned(), path: path.to_owned() })
        }
        Err(error) => Err(error),
    }
}

pub async fn rename(api: &Api, from: &str, to: &str) -> Result<()> {
    let old = Place::of(api, from).await?;
    let to = &named(to, old.path.rsplit('/').next().unwrap_or_default());
    let mut new = Place::of(api, to).await?;
    if new.path == old.path && !new.path.is_ascii() {
        // The rename may change only the Unicode form of the name.
        let typed = Place::as_typed(api, to).await?.path;
        new.path.truncate(old.path.rfind('/').map_or(0, |slash| slash + 1));
        new.path.push_str(typed.rsplit('/').next().unwrap_or_default());
    }
    if old.space != new.space {
        return plain(
            "cannot move between spaces: copy with \"hf cp\", then delete the original with \"hf rm\"",
        );
    }
    let (node, version) = find(api, &old.space, &old.path).await?;
    let slash = if version.is_none() { "/" } else { "" };
    let key = |place: &Place| format!("{}{slash}", place.path).into_bytes();
    let overtaken = match version.is_none() && key(&new).starts_with(&key(&old)) {
        true => format!("{from} cannot be moved into itself"),
        false => format!("{to} already exists, or {from} was just moved. To move into a folder, write {to}/"),
    };
    let change = Change::Move(Move { node, from: key(&old), to: key(&new) });
    commit(api, &old.space, vec![change], &overtaken).await?;
    confirm!("Moved {old} to {new}");
    Ok(())
}

/// Deletes a file or an empty directory; with `all`, one with all that is in it.
///
/// # Errors
/// Where it is not there, or is changed meanwhile.
pub async fn remove(api: &Api, text: &str, all: bool) -> Result<()> {
    let place = Place::of(api, text).await?;
    let (found, (shares, links)) =
        tokio::join!(find(api, &place.space, &place.path), count_sharing(api, &place));
    delete(api, &place, found?, all).await?;
    confirm!("Deleted {place}. If its space keeps versions, \"hf restore\" brings it back");
    if shares + links > 0 {
        confirm!("That also stopped {} and {}", count(shares, "share"), count(links, "link"));
    }
    Ok(())
}

/// The folder shares and the download links at and below a place. A guest may list neither, and gets zeros.
async fn count_sharing(api: &Api, place: &Place) -> (u64, u64) {
    let is_below = |path: &[u8]| {
        path.strip_prefix(place.bytes()).is_some_and(|rest| rest.is_empty() || rest.starts_with(b"/"))
    };
    let (shares, links) = tokio::join!(api.shares(&place.space), api.links(&place.space));
    let shares = shares.unwrap_or_default().iter().filter(|share| is_below(&share.path)).count();
    let links = links.unwrap_or_default().iter().filter(|link| is_below(&link.path)).count();
    (shares as u64, links as u64)
}

async fn delete(api: &Api, place: &Place, found: (u64, Option<u64>), all: bool) -> Result<()> {
    let Place { space, path } = place;
    let (change, overtaken) = match found {
        (_, None) if all => return trees::remove(api, place).await,
        (node, Some(version)) => {
            let (path, on) = (path.as_bytes().to_vec(), Some(VersionOf { node, version }));
            (
                Change::RemoveFile(RemoveFile { path, on }),
                "was not deleted because it has just changed: check it and try again",
            )
        }
        (node, None) => {
            let path = format!("{path}/").into_bytes();
            (
                Change::RemoveDirectory(RemoveDirectory { node, path }),
                "is not empty: use \"hf rm --recursive\" to delete it with its contents",
            )
        }
    };
    commit(api, space, vec![change], &format!("{place} {overtaken}")).await
}
