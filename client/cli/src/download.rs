//! One file from a space: to standard output, or to a file, which goes on where it was stopped.

use crate::{history, place::Place, progress};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    chunks,
    download::{Download, Found},
    error::{Error, Result, at, plain},
    server::{Listed, Server},
    system::File as _,
};
use holdfast_client_platform::{
    OpenFile,
    fs::{create_link, download_permissions, open_partial, sync_directory},
    paths,
};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{VersionOf, failure::Code};
use indicatif::ProgressBar;
use std::{
    fs::{self, File},
    io::{self, Seek, SeekFrom, Write},
    path::Path,
};

/// Of a file of so many bytes, what has come stays for the next attempt.
const RESUMED_FROM: u64 = 8 << 20;

/// Bytes of the file that is replaced which are read, at most, for each that might not have to be fetched then.
const READ_FOR_FETCHED: u64 = 8;

/// Prints a file, or one of its versions.
pub async fn cat(api: &Api, from: &Place, version: Option<u64>) -> Result<()> {
    let mut of = None;
    if let Some(version) = version {
        let versions = history::versions_of(api, from).await?;
        let Some(found) = versions.iter().find(|known| known.version == version && !known.deleted) else {
            return history::no_such_version(from, version);
        };
        of = Some(VersionOf { node: found.node, version });
    }
    let listed = match api.manifest(&from.space, from.bytes(), of).await {
        Err(error) if error.code() == Some(Code::NotFound) => {
            return plain(format!("{from}: {error}. \"hf ls\" lists the files"));
        }
        listed => listed?,
    };
    let mut out = std::io::stdout().lock();
    let written = api.read_into(&from.space, from.bytes(), listed, &mut out).await;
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
        api.read_into(&from.space, from.bytes(), listed, &mut target).await?;
        let link = tempfile::Builder::new().suffix(".part").make_in(dir, |path| create_link(&target, path));
        link.map_err(at(dir))?.persist(to).map_err(|error| at(to)(error.error))?;
    } else if listed.file.bytes < RESUMED_FROM {
        // As any program makes a file: who may read it is up to the user's mask. No daemon takes a half for a file.
        let mut builder = tempfile::Builder::new();
        if let Some(permissions) = download_permissions(listed.file.executable) {
            builder.permissions(permissions);
        }
        let part = builder.suffix(".part").tempfile_in(dir).map_err(at(dir))?;
        let (file, part) = part.into_parts();
        complete(api, (from, &listed), (&OpenFile(file), to), shown).await?;
        part.persist(to).map_err(|error| at(to)(error.error))?;
    } else {
        let path = dir.join(part_name(to));
        let part = OpenFile(open_partial(&path, listed.file.executable).map_err(at(&path))?);
        complete(api, (from, &listed), (&part, to), shown).await?;
        fs::rename(&path, to).map_err(at(to))?;
    }
    sync_directory(dir).map_err(at(dir))
}

/// What a file is called as long as it is not whole, however long its name is.
fn part_name(to: &Path) -> String {
    let name = ChunkId::of(paths::to_bytes(to.file_name().unwrap_or_default())).to_string();
    format!(".hf-{}.part", &name[..16])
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
