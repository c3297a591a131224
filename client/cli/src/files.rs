//! Files in spaces, without a synced directory.

use crate::{
    api::Api,
    download::{cat, download},
    progress,
    saying::{name_of, say},
    trees,
};
use holdfast_client_engine::{
    chunks,
    error::{Result, at, plain},
    server::{Server, reference},
    staging::{StagedFrom, Staging, segments},
};
use holdfast_client_platform::linux::OpenFile;
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{
    Move, NameChange, NamedVersion, Properties, Put, RemoveDirectory, RemoveFile, RestoreTo, Restored,
    VersionOf, failure::Code, name_change::Change,
};
use indicatif::ProgressBar;
use std::{
    collections::HashSet,
    ffi::OsString,
    fs::{self, File, Permissions},
    io::{self, Write},
    os::unix::{
        ffi::OsStrExt,
        fs::{MetadataExt, PermissionsExt},
    },
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

/// A space, or a directory that somebody shares, and a path in it.
pub struct Place {
    pub space: String,
    pub path: String,
}

impl Place {
    /// Reads SPACE/PATH or SPACE:PATH, of which the path is not empty.
    ///
    /// # Errors
    /// Where it is none.
    pub async fn of(api: &Api, text: &str) -> Result<Self> {
        let place = Self::of_any(api, text).await?;
        if place.space.is_empty() || place.path.is_empty() {
            return plain(format!("{text} is no place: write SPACE/PATH"));
        }
        if place.path.split('/').any(|name| ["", ".", ".."].contains(&name)) {
            return plain(format!("{text} is no place: its path has an empty name, . or .."));
        }
        if place.path.split('/').next() == Some(".holdfast") {
            return plain(format!("{text} is no place: .holdfast is where hf keeps its own files"));
        }
        Ok(place)
    }

    /// The same of what may be a whole space.
    ///
    /// # Errors
    /// Where the server must be asked, and does not answer.
    pub async fn of_any(api: &Api, text: &str) -> Result<Self> {
        let (mut space, mut path) = text.split_once(['/', ':']).unwrap_or((text, ""));
        if text.contains('/') {
            let spaces = api.spaces().await?.spaces;
            let is_own = spaces.iter().any(|known| known.name == space);
            // A directory that is shared has slashes in its name.
            let slashed = format!("{space}/{path}");
            let shared = |name: &str| {
                let rest = slashed.strip_prefix(name).filter(|_| name.contains('/') && !is_own)?;
                (rest.is_empty() || rest.starts_with(['/', ':'])).then_some(rest)
            };
            let found = spaces.iter().filter_map(|known| Some((&known.name, shared(&known.name)?)));
            if let Some((name, rest)) = found.max_by_key(|(name, _)| name.len()) {
                let path = rest.get(1..).unwrap_or_default().trim_end_matches('/').to_owned();
                return Ok(Self { space: name.clone(), path });
            }
        }
        // Any directory may stand for a space; and a file may have a colon.
        if let Some((directory, inside)) = text.split_once(':').filter(|(before, _)| before.contains('/')) {
            let directory = directory.trim_end_matches('/');
            let is_file = api.manifest(space, path.as_bytes(), None).await.is_ok();
            if !is_file && api.names(directory, Vec::new()).await.is_ok() {
                (space, path) = (directory, inside);
            }
        }
        Ok(Self { space: space.to_owned(), path: path.trim_end_matches('/').to_owned() })
    }

    pub fn bytes(&self) -> &[u8] {
        self.path.as_bytes()
    }
}

/// A space, also where it is written as a place that has no path.
pub fn whole(text: &str) -> &str {
    text.trim_end_matches([':', '/'])
}

/// Shows what is in a directory, or a file.
///
/// # Errors
/// Where there is neither.
pub async fn list(api: &Api, text: &str) -> Result<()> {
    let Place { space, path } = &Place::of_any(api, text).await?;
    let mut after = Vec::new();
    loop {
        let page = match api.directory(space, path, after).await {
            Err(error) if error.code() == Some(Code::NotFound) && !path.is_empty() => {
                return list_file(api, text, (space, path)).await;
            }
            other => other?,
        };
        for name in page.names {
            let shown = name_of(&name.name);
            match name.file {
                None => say!("{:>14}  {shown}/", "-"),
                Some(file) => say!("{:>14}  {shown}", file.bytes),
            }
        }
        match page.after {
            Some(next) => after = next,
            None => return Ok(()),
        }
    }
}

async fn list_file(api: &Api, text: &str, (space, path): (&str, &str)) -> Result<()> {
    match api.manifest(space, path.as_bytes(), None).await {
        Ok(listed) => {
            let name = path.rsplit('/').next().unwrap_or_default();
            say!("{:>14}  {}", listed.file.bytes, name_of(name.as_bytes()));
            Ok(())
        }
        Err(error) if error.code() == Some(Code::NotFound) => plain(format!("there is no {text}")),
        Err(error) => Err(error),
    }
}

/// Standard input, and standard output, as files are called that are neither.
const STANDARD: &str = "-";

/// Whether one side of a copy is in a space: a file here may have a colon in its name.
fn is_place(text: &str) -> bool {
    text.contains(':') && !text.starts_with(['.', '/']) && !Path::new(text).exists()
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

/// Where there is room for large files: where /tmp is memory, there is little.
fn room() -> OsString {
    std::env::var_os("TMPDIR").unwrap_or_else(|| "/var/tmp".into())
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
            let mut all = tempfile::NamedTempFile::new_in(room()).map_err(at("a temporary file"))?;
            io::copy(&mut io::stdin().lock(), &mut all).map_err(at("standard input"))?;
            upload(api, all.path(), &Place::of(api, to).await?, true).await
        }
        (false, true) => {
            let to = named(to, &Path::new(from).file_name().unwrap_or_default().to_string_lossy());
            upload(api, Path::new(from), &Place::of(api, &to).await?, true).await
        }
        (true, false) if to == STANDARD => cat(api, from).await,
        (true, false) => unless_stopped(fetch(api, from, Path::new(to), all)).await.map(drop),
        (false, false) => plain("write what is in a space as SPACE:PATH"),
    }
}

/// Copies a file from a space; with `all`, a directory too. Where it has come to.
async fn fetch(api: &Api, from: &str, to: &Path, all: bool) -> Result<PathBuf> {
    let place = if all { Place::of_any(api, from).await? } else { Place::of(api, from).await? };
    let is_whole = all && is_directory(api, &place).await?;
    let whole = if place.path.is_empty() { &place.space } else { &place.path };
    let to = if to.is_dir() { to.join(whole.rsplit('/').next().unwrap_or_default()) } else { to.to_owned() };
    if is_whole {
        return trees::fetch(api, &place, &to).await.map(|()| to);
    }
    match download(api, &place, &to, true).await {
        Err(error) if error.code() == Some(Code::NotFound) && is_directory(api, &place).await? => {
            plain(format!("{from} is a directory: \"hf cp -r\" copies all that is in it"))
        }
        done => done.map(|()| to),
    }
}

/// Copies from one place in a space to another, by way of this device.
async fn relay(api: &Api, from: &str, to: &str, all: bool) -> Result<()> {
    let here = tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir_in(room());
    let here = here.map_err(at("a temporary directory"))?;
    let fetched = fetch(api, from, here.path(), all).await?;
    let to = Place::of(api, &named(to, &fetched.file_name().unwrap_or_default().to_string_lossy())).await?;
    match fetched.symlink_metadata().is_ok_and(|found| found.is_dir()) {
        true => trees::send(api, &fetched, &to).await,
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
    let file = if is_link { link_as_file(from) } else { File::open(from) }.map_err(at(from))?;
    let metadata = file.metadata().map_err(at(from))?;
    if !metadata.is_file() {
        return plain(format!("{} is no file", from.display()));
    }
    let file = OpenFile(file);
    let cut = chunks::cut(&file, metadata.len()).map_err(at(from))?;
    let (on, bytes_before) = match api.manifest(space, path.as_bytes(), None).await {
        Ok(listed) => {
            (Some(VersionOf { node: listed.node, version: listed.file.version }), listed.file.bytes)
        }
        Err(error) if error.code() == Some(Code::NotFound) => (None, 0),
        Err(error) => return Err(error),
    };
    let before = on.map(|of| NamedVersion { path: path.as_bytes().to_vec(), of: Some(of), near: None });
    let bar = if alone { progress::bytes(cut.bytes, path) } else { ProgressBar::hidden() };
    let put =
        Outgoing { api, space, file: &file, from, bytes_before, bar }.send(&cut, before.as_slice()).await?;
    let properties = Properties {
        mtime_ns: Some(metadata.mtime().saturating_mul(1_000_000_000).saturating_add(metadata.mtime_nsec())),
        executable: metadata.permissions().mode() & 0o100 != 0,
        link: is_link,
    };
    let put = Put { path: path.as_bytes().to_vec(), on, properties: Some(properties), ..put };
    let text = format!(
        "{space}:{} is a directory, is below a file, or was changed meanwhile: to put it into a directory, write {space}:{}/",
        to.path, to.path
    );
    commit(api, space, vec![Change::Put(put)], &text).await
}

/// A file on its way to a space.
struct Outgoing<'a> {
    api: &'a Api,
    space: &'a str,
    file: &'a OpenFile,
    from: &'a Path,
    /// Of the version that it replaces.
    bytes_before: u64,
    bar: ProgressBar,
}

impl Outgoing<'_> {
    /// Sends what `versions` do not hold of it. What a commit says of its bytes.
    async fn send(self, cut: &chunks::Cut, versions: &[NamedVersion]) -> Result<Put> {
        if !StagedFrom::default().has(cut.bytes, versions.is_empty()) {
            self.send_chunks((0, &cut.chunks), versions, 0).await?;
            return Ok(Put { chunks: cut.chunks.iter().map(reference).collect(), ..Put::default() });
        }
        let mut staging = Staging::new(&cut.chunks, self.bytes_before);
        let now_ns = || UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as i64;
        while let Some(segment) = staging.next(self.api, self.space, now_ns()).await? {
            self.send_chunks((segment.range.start, segment.chunks), &segment.near(versions), segment.behind)
                .await?;
            self.api.stage(self.space, segment.chunks).await?;
        }
        Ok(Put { segments: segments(&cut.chunks), ..Put::default() })
    }

    /// The same of chunks that begin at an offset, unless there is no room for them and `coming` further bytes.
    async fn send_chunks(
        &self,
        chunks: (u64, &[(ChunkId, u32)]),
        versions: &[NamedVersion],
        coming: u64,
    ) -> Result<()> {
        match self.send_missing(chunks, versions, coming).await {
            // What broke over TCP goes on over QUIC.
            Err(error) if error.is_broken_link() => self.send_missing(chunks, versions, coming).await,
            done => done,
        }
    }

    async fn send_missing(
        &self,
        (mut offset, chunks): (u64, &[(ChunkId, u32)]),
        versions: &[NamedVersion],
        coming: u64,
    ) -> Result<()> {
        let ids: Vec<_> = chunks.iter().map(|(id, _)| *id).collect();
        let known = self.api.have(self.space, &ids, versions).await?;
        let missing = chunks.iter().zip(&known).filter(|(_, known)| !**known);
        let missing: u64 = missing.map(|((_, bytes), _)| u64::from(*bytes)).sum();
        if missing == 0 {
            return Ok(());
        }
        let (mut sending, mut sent) = (self.api.upload(self.space, missing + coming).await?, HashSet::new());
        for (chunk, known) in chunks.iter().zip(known) {
            if !known && sent.insert(chunk.0) {
                sending
                    .chunk(chunk.0, chunks::read(self.file, offset, *chunk).map_err(at(self.from))?)
                    .await?;
            }
            offset += u64::from(chunk.1);
            self.bar.set_position(offset);
        }
        sending.finish().await
    }
}

/// A file that holds where a link leads.
fn link_as_file(link: &Path) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    file.write_all(fs::read_link(link)?.as_os_str().as_bytes())?;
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
        Err(error) if error.code() == Some(Code::NotFound) => plain(format!("there is no {space}/{path}")),
        Err(error) => Err(error),
    }
}

pub async fn rename(api: &Api, from: &str, to: &str) -> Result<()> {
    let old = Place::of(api, from).await?;
    let to = &named(to, old.path.rsplit('/').next().unwrap_or_default());
    let new = Place::of(api, to).await?;
    if old.space != new.space {
        return plain("a file stays in its space: copy it with \"hf cp\", and remove the old one");
    }
    let (node, version) = find(api, &old.space, &old.path).await?;
    let slash = if version.is_none() { "/" } else { "" };
    let key = |place: &Place| format!("{}{slash}", place.path).into_bytes();
    let overtaken = match version.is_none() && key(&new).starts_with(&key(&old)) {
        true => format!("{from} cannot be moved into itself"),
        false => format!(
            "there is a {to} already, or {from} was moved meanwhile: to put it into a directory, write {to}/"
        ),
    };
    let change = Change::Move(Move { node, from: key(&old), to: key(&new) });
    commit(api, &old.space, vec![change], &overtaken).await
}

/// Deletes a file or an empty directory; with `all`, one with all that is in it.
///
/// # Errors
/// Where it is not there, or is changed meanwhile.
pub async fn remove(api: &Api, text: &str, all: bool) -> Result<()> {
    let place = Place::of(api, text).await?;
    let Place { space, path } = &place;
    let (change, overtaken) = match find(api, space, path).await? {
        (_, None) if all => return trees::remove(api, &place).await,
        (node, Some(version)) => {
            let (path, on) = (path.as_bytes().to_vec(), Some(VersionOf { node, version }));
            (Change::RemoveFile(RemoveFile { path, on }), "was changed meanwhile")
        }
        (node, None) => {
            let path = format!("{path}/").into_bytes();
            (
                Change::RemoveDirectory(RemoveDirectory { node, path }),
                "is not empty: \"hf rm --recursive\" deletes all that is in it",
            )
        }
    };
    commit(api, space, vec![change], &format!("{text} {overtaken}")).await
}

pub fn moment(unix_ms: u64) -> String {
    let at = time::OffsetDateTime::from_unix_timestamp((unix_ms / 1000) as i64);
    at.map_or_else(
        |_| unix_ms.to_string(),
        |at| format!("{}T{:02}:{:02}:{:02}Z", at.date(), at.hour(), at.minute(), at.second()),
    )
}

pub async fn versions(api: &Api, text: &str, all: bool) -> Result<()> {
    let place = Place::of(api, text).await?;
    let versions = api.versions(&place.space, place.bytes()).await?;
    let (listed, surplus): (Vec<_>, Vec<_>) =
        versions.into_iter().partition(|version| all || !version.surplus);
    for version in listed {
        let what = if version.deleted { "deleted".to_owned() } else { format!("{} bytes", version.bytes) };
        let now = if version.latest { "  (now)" } else { "" };
        let name = if version.name.is_empty() { String::new() } else { format!("  \"{}\"", version.name) };
        say!("{:>12}  {}  {what}{now}{name}", version.version, moment(version.modified_ms));
    }
    if !surplus.is_empty() {
        eprintln!(
            "{} more are there, as the space has not thinned out the newest yet: --all lists them",
            surplus.len()
        );
    }
    Ok(())
}

/// A moment, in milliseconds since 1970: as it is, or as how long before `now_ms` it was.
fn moment_of(text: &str, now_ms: u64) -> Result<u64> {
    let now = UNIX_EPOCH + Duration::from_millis(now_ms);
    let ago = humantime::parse_duration(text).ok().and_then(|ago| now.checked_sub(ago));
    let at = ago.or_else(|| humantime::parse_rfc3339_weak(text).ok());
    let since = at.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
    match since {
        Some(since) if UNIX_EPOCH + since > now => plain(format!("{text} is still to come")),
        Some(since) => Ok(since.as_millis() as u64),
        None => plain(format!("{text} is no moment: write 2026-11-23T10:00:00Z, or how long ago, as 90m")),
    }
}

/// Makes all that is below a place what it was.
pub async fn restore_to(api: &Api, text: &str, at: &str) -> Result<()> {
    let place = Place::of_any(api, text).await?;
    let at_ms = moment_of(at, api.now_ms().await?)?;
    let mut asked =
        RestoreTo { path: place.bytes().to_vec(), space: place.space, at_ms, ..RestoreTo::default() };
    let (mut all, so_far) = (Restored::default(), ProgressBar::new_spinner());
    let mut count = |done: Restored| {
        (all.files, all.removed) = (all.files + done.files, all.removed + done.removed);
        (all.unknown, all.earlier) = (all.unknown + done.unknown, all.earlier + done.earlier);
        (all.names, all.is_cut) = (all.names + done.names, all.is_cut || done.is_cut);
        all.taken.extend(done.taken);
        so_far.set_message(format!("{} files and {} names so far", all.files, all.names));
        so_far.tick();
    };
    loop {
        let mut done = api.restore_to(asked.clone()).await?;
        let after = done.after.take();
        count(done);
        let Some(after) = after else { break };
        asked.after = after;
    }
    api.restore_names(asked, count).await?;
    let Restored { files, removed, unknown, earlier, names, taken, is_cut, .. } = all;
    so_far.finish_and_clear();
    say!("{files} files are as they were at {}", moment(at_ms));
    if removed > 0 {
        say!("{removed} of them were not there then: they are in the trash");
    }
    if names > 0 {
        say!("{names} changes of names and directories are taken back");
    }
    if is_cut {
        say!(
            "the space has changed so often that renames of that time may be forgotten: such names stay as they are"
        );
    }
    if earlier > 0 {
        say!("{earlier} of them are as they were some time before that: what came between is kept no more");
    }
    if unknown > 0 {
        say!(
            "{unknown} others stay as they are: what they were then is kept no more, is not shared with you, or was written before the space encrypted (\"hf restore --version\" brings that back)"
        );
    }
    for path in &taken {
        say!(
            "{} stays as it is: it was changed meanwhile, or something else has its name now",
            name_of(path)
        );
    }
    Ok(())
}

pub async fn trash(api: &Api, space: &str) -> Result<()> {
    let mut after = Vec::new();
    loop {
        let page = api.trash(space, after).await?;
        for deleted in page.deleted {
            say!("{}  {}", moment(deleted.deleted_ms), name_of(&deleted.path));
        }
        match page.after {
            Some(next) => after = next,
            None => return Ok(()),
        }
    }
}

/// Removes for good what was deleted.
pub async fn empty_trash(api: &Api, space: &str) -> Result<()> {
    let (mut after, mut removed, mut kept) = (Vec::new(), 0u64, 0u64);
    loop {
        let done = api.empty_trash(space, after).await?;
        (removed, kept) = (removed + u64::from(done.removed), kept + u64::from(done.kept));
        match done.after {
            Some(next) => after = next,
            None => break,
        }
    }
    say!("{removed} versions are gone for good: their room is free within the hour");
    if kept > 0 {
        say!("{kept} others are locked, or came back meanwhile");
    }
    Ok(())
}
