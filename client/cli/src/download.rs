//! One file from a space: to standard output, or to a file, which goes on where it was stopped.

use crate::{api::Api, files::Place, progress};
use holdfast_client_engine::{
    chunks,
    download::{Download, Found},
    error::{Error, Result, at, plain},
    server::{Listed, Server},
    system::File as _,
};
use holdfast_client_platform::linux::OpenFile;
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{Range, VersionOf};
use indicatif::ProgressBar;
use rustix::{
    fs::{Mode, OFlags},
    io::Errno,
};
use std::{
    ffi::OsStr,
    fs::{self, File, Permissions},
    io::{self, Seek, SeekFrom, Write},
    os::unix::{
        ffi::OsStrExt,
        fs::{MetadataExt, PermissionsExt},
    },
    path::Path,
};

/// Of a file of so many bytes, what has come stays for the next attempt.
const RESUMED_FROM: u64 = 8 << 20;

/// Bytes of the file that is replaced which are read, at most, for each that might not have to be fetched then.
const READ_FOR_FETCHED: u64 = 8;

async fn write_to(api: &Api, from: &Place, listed: Listed, sink: &mut impl Write) -> Result<()> {
    let text = &from.path;
    let bytes = chunks::size(&listed.chunks);
    if bytes == 0 {
        return Ok(());
    }
    let of = VersionOf { node: listed.node, version: listed.file.version };
    let mut receiving =
        api.fetch(&from.space, from.bytes(), of, vec![Range { start: 0, end: bytes }]).await?;
    let (mut chunks, mut held) = (listed.chunks.into_iter().peekable(), bytes::BytesMut::new());
    while let Some(data) = receiving.next().await? {
        held.extend_from_slice(&data);
        while let Some((id, length)) =
            chunks.peek().copied().filter(|(_, length)| held.len() >= *length as usize)
        {
            let chunk = held.split_to(length as usize);
            if ChunkId::of(&chunk) != id {
                return plain(format!("what was received of {text} is damaged"));
            }
            sink.write_all(&chunk).map_err(at(text))?;
            chunks.next();
        }
    }
    if chunks.next().is_some() { plain(format!("{text} ended early")) } else { Ok(()) }
}

pub async fn cat(api: &Api, text: &str) -> Result<()> {
    let from = Place::of(api, text).await?;
    let listed = api.manifest(&from.space, from.bytes(), None).await?;
    let mut out = std::io::stdout().lock();
    let written = write_to(api, &from, listed, &mut out).await;
    match written.and_then(|()| out.flush().map_err(at("standard output"))) {
        // Whoever reads it has seen enough.
        Err(Error::File(_, error)) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        done => done,
    }
}

/// Fetches a file, which takes the place of what is there; `shown`, it is said how far it is.
pub async fn download(api: &Api, from: &Place, to: &Path, shown: bool) -> Result<()> {
    let dir = to.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let listed = api.manifest(&from.space, from.bytes(), None).await?;
    if listed.file.link {
        let mut target = Vec::new();
        write_to(api, from, listed, &mut target).await?;
        let link = tempfile::Builder::new()
            .suffix(".part")
            .make_in(dir, |path| std::os::unix::fs::symlink(OsStr::from_bytes(&target), path));
        link.map_err(at(dir))?.persist(to).map_err(|error| at(to)(error.error))?;
    } else if listed.file.bytes < RESUMED_FROM {
        // As any program makes a file: who may read it is up to the user's mask. No daemon takes a half for a file.
        let mut builder = tempfile::Builder::new();
        let builder = builder.suffix(".part").permissions(Permissions::from_mode(mode_of(&listed)));
        let part = builder.tempfile_in(dir).map_err(at(dir))?;
        let (file, part) = part.into_parts();
        complete(api, (from, &listed), (&OpenFile(file), to), shown).await?;
        part.persist(to).map_err(|error| at(to)(error.error))?;
    } else {
        let path = dir.join(part_name(to));
        let part = OpenFile(take_part(&path, mode_of(&listed)).map_err(at(&path))?);
        complete(api, (from, &listed), (&part, to), shown).await?;
        fs::rename(&path, to).map_err(at(to))?;
    }
    match File::open(dir) {
        // One may write to a directory that one may not read.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        opened => opened.and_then(|opened| opened.sync_all()).map_err(at(dir)),
    }
}

fn mode_of(listed: &Listed) -> u32 {
    if listed.file.executable { 0o777 } else { 0o666 }
}

/// What a file is called as long as it is not whole, however long its name is.
fn part_name(to: &Path) -> String {
    let name = ChunkId::of(to.file_name().unwrap_or_default().as_bytes()).to_string();
    format!(".hf-{}.part", &name[..16])
}

/// Opens what has come of a file so far, or begins with it; it is this program's alone.
fn take_part(path: &Path, mode: u32) -> io::Result<File> {
    let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let (file, is_new) = match rustix::fs::open(path, flags | OFlags::EXCL, Mode::from_raw_mode(mode)) {
        Err(Errno::EXIST) => (rustix::fs::open(path, flags, Mode::from_raw_mode(mode))?, false),
        made => (made?, true),
    };
    let file = File::from(file);
    let found = file.metadata()?;
    // Its name can be guessed, and others may write to the directory.
    let is_ours = found.is_file() && found.nlink() == 1 && found.uid() == rustix::process::geteuid().as_raw();
    if !is_new && !is_ours {
        return Err(io::Error::other("it is in the way of the download: remove it"));
    }
    // Who had it may have finished it, and given it its name.
    match file.try_lock().is_ok() && path.symlink_metadata().is_ok_and(|now| now.ino() == found.ino()) {
        true => Ok(file),
        false => Err(io::Error::other("another hf fetches the same file")),
    }
}

/// Makes `part` the version, durably: behind what it has of that, and of the chunks of the file `to` as far as they go.
async fn complete(
    api: &Api,
    (from, listed): (&Place, &Listed),
    (part, to): (&OpenFile, &Path),
    shown: bool,
) -> Result<()> {
    let (there, start) = chunks::begun(part, &listed.chunks);
    part.0.set_len(start).and_then(|()| (&part.0).seek(SeekFrom::Start(start))).map_err(at(to))?;
    let mut here = Found::default();
    let worth = listed.file.bytes.saturating_sub(start).saturating_mul(READ_FOR_FETCHED);
    let is_of_use = to.metadata().is_ok_and(|old| old.is_file() && old.len() <= worth);
    if let Some(old) = is_of_use.then(|| File::open(to).ok()).flatten().map(OpenFile)
        && let Ok(cut) = old.stat().and_then(|stat| chunks::cut(&old, stat.size))
    {
        here.add(Box::new(old), &cut.chunks);
    }
    let bar = if shown { progress::bytes(listed.file.bytes, &from.path) } else { ProgressBar::hidden() };
    bar.set_position(start);
    let of = VersionOf { node: listed.node, version: listed.file.version };
    let download = Download { api, space: &from.space, key: from.bytes(), of };
    download.append(part, (start, &listed.chunks[there..]), &here, &mut |bytes| bar.inc(bytes)).await?;
    if let Some(mtime_ns) = listed.file.mtime_ns {
        part.set_modified(mtime_ns).map_err(at(to))?;
    }
    part.sync().map_err(at(to))
}
