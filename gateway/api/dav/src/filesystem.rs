//! The spaces as a file system for dav-server.
//!
//! dav-server would change a tree file by file, and delete a destination before it knows that a move is allowed. So for
//! PUT, MKCOL, DELETE, COPY and MOVE this file system is a dry run: dav-server checks conditions and locks, and
//! [`changes`](crate::changes) then makes the change with one call of the file service.

use crate::{
    error::Result,
    file::{Listed, Metadata, Reader, version_of},
    properties,
    session::{Location, Session},
};
use dav_server::{
    davpath::DavPath,
    fs::{
        DavDirEntry, DavFile, DavFileSystem, DavMetaData, DavProp, FsError, FsFuture, FsStream, OpenOptions,
        ReadDirMeta,
    },
};
use futures::{
    FutureExt, StreamExt,
    future::{BoxFuture, ready},
    stream,
};
use holdfast_boxed::boxed;
use holdfast_gateway_files::{ErrorKind, WriteOptions, check_path};
use hyper::StatusCode;
use std::{collections::HashMap, sync::Arc};

/// Entries that a listing holds in memory, with their properties.
const PAGE: u32 = 128;

#[derive(Clone)]
pub(crate) struct FileSystem(pub Arc<Session>);

impl FileSystem {
    fn run<'a, T>(&'a self, work: impl Future<Output = Result<T>> + Send + 'a) -> FsFuture<'a, T> {
        async move { self.0.record(work.await).ok_or(FsError::GeneralFailure) }.boxed()
    }

    /// Adapts metadata to the way in which dav-server writes properties.
    fn shown(&self, mut metadata: Metadata) -> Metadata {
        if self.0.asked.method == "PROPFIND" {
            metadata.etag = metadata.etag.map(|etag| format!("\"{etag}\""));
        }
        // dav-server subtracts this from the quota to report the free space, so it cannot be the folder's own size.
        if metadata.is_folder {
            metadata.bytes = self.0.asked.quota.map_or(0, |(used, _)| used);
        }
        metadata
    }

    async fn find(&self, path: &DavPath) -> Result<Option<Metadata>> {
        let at = Location::of(path)?;
        if at.is_root() {
            return Ok(Some(Metadata::folder()));
        }
        // Only the request's own target needs a folder's tag. The parent of an upload does not.
        let entry = if at == self.0.asked.target {
            properties::entry_with_totals(&self.0, &at).await?
        } else if at.path.is_empty() {
            self.0.space(&at).await?;
            None
        } else {
            self.0.entry(&at).await?
        };
        Ok(entry.as_ref().map(Metadata::of).or_else(|| at.path.is_empty().then(Metadata::folder)))
    }

    /// The caller's spaces, each with the time and the tag of its root.
    #[boxed]
    async fn list_spaces(&self) -> Result<Vec<Listed>> {
        let (mut listed, mut properties) = (Vec::new(), HashMap::new());
        for (name, id) in self.0.spaces().await? {
            let root = match self.0.files.open(&self.0.caller, &id).await {
                Ok(space) => space.stat_with_totals(b"").await?,
                Err(error) if error.kind() == ErrorKind::NotFound => None,
                Err(error) => return Err(error.into()),
            };
            let at = Location { space: name.clone(), path: Vec::new() };
            properties.insert(at, root.as_ref().map(properties::live).unwrap_or_default());
            let metadata = root.as_ref().map_or_else(Metadata::folder, Metadata::of);
            listed.push(Listed(name.into_bytes(), self.shown(metadata)));
        }
        self.0.cache().properties = properties;
        Ok(listed)
    }

    /// One page of a folder, and where the next one starts.
    #[boxed]
    async fn page(&self, at: &Location, after: Vec<u8>) -> Result<(Vec<Listed>, Option<Vec<u8>>)> {
        if at.is_root() {
            return Ok((self.list_spaces().await?, None));
        }
        let mut space = self.0.space(at).await?;
        if !after.is_empty() {
            space = space.reopen().await?;
        }
        let mut page = space.list_directory(&at.path, after, PAGE).await?;
        // S3 allows names that a URL cannot have.
        page.entries.retain(|entry| !entry.name.is_empty() && check_path(&entry.name).is_ok());
        let (mut properties, mut files) = (HashMap::new(), Vec::new());
        let located = |path| Location { space: at.space.clone(), path };
        for entry in &page.entries {
            let slash: &[u8] = if at.path.is_empty() { b"" } else { b"/" };
            let path = [&at.path, slash, &entry.name].concat();
            files.extend(version_of(entry).map(|version| (path.clone(), version)));
            properties.insert(located(path), properties::live(entry));
        }
        let found = space.custom_properties(&files).await?;
        for ((path, _), mut stored) in files.into_iter().zip(found) {
            let at = located(path);
            stored.extend(properties.remove(&at).unwrap_or_default());
            properties.insert(at, stored);
        }
        self.0.cache().properties = properties;
        let listed =
            page.entries.iter().map(|entry| Listed(entry.name.clone(), self.shown(Metadata::of(entry))));
        Ok((listed.collect(), page.after))
    }

    #[boxed]
    async fn open_file(&self, path: &DavPath, write: bool) -> Result<Reader> {
        let at = Location::of(path)?;
        let space = self.0.space(&at).await?;
        if !write {
            return Ok(Reader::new(space.open_file(&at.path, None).await?, self.0.asked.range_end));
        }
        // Locking a new name creates an empty file.
        if self.0.asked.method == "LOCK" {
            let options = WriteOptions { length: Some(0), ..WriteOptions::default() };
            match space.write_file(&at.path, options, stream::empty()).await {
                Err(error) if error.kind() != ErrorKind::Exists => return Err(error.into()),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(Reader::default())
    }
}

fn dry_run<'a>() -> FsFuture<'a, ()> {
    ready(Ok(())).boxed()
}

impl DavFileSystem for FileSystem {
    fn open<'a>(&'a self, path: &'a DavPath, options: OpenOptions) -> FsFuture<'a, Box<dyn DavFile>> {
        self.run(async move { Ok(Box::new(self.open_file(path, options.write).await?) as _) })
    }

    fn read_dir<'a>(
        &'a self,
        path: &'a DavPath,
        _: ReadDirMeta,
    ) -> FsFuture<'a, FsStream<Box<dyn DavDirEntry>>> {
        self.run(async move {
            let first = (self.0.asked.method == "PROPFIND").then(Vec::new);
            let start = (self.clone(), Location::of(path)?, first);
            let pages = stream::unfold(start, |(this, at, after)| async move {
                let (entries, after) = this.0.record(this.page(&at, after?).await)?;
                Some((stream::iter(entries), (this, at, after)))
            });
            Ok(pages.flatten().map(|entry| Ok(Box::new(entry) as Box<dyn DavDirEntry>)).boxed())
        })
    }

    fn metadata<'a>(&'a self, path: &'a DavPath) -> FsFuture<'a, Box<dyn DavMetaData>> {
        async move {
            let metadata = self.run(self.find(path)).await?.ok_or(FsError::NotFound)?;
            Ok(Box::new(self.shown(metadata)) as _)
        }
        .boxed()
    }

    fn create_dir<'a>(&'a self, _: &'a DavPath) -> FsFuture<'a, ()> {
        dry_run()
    }

    fn remove_dir<'a>(&'a self, _: &'a DavPath) -> FsFuture<'a, ()> {
        dry_run()
    }

    fn remove_file<'a>(&'a self, _: &'a DavPath) -> FsFuture<'a, ()> {
        dry_run()
    }

    fn rename<'a>(&'a self, _: &'a DavPath, _: &'a DavPath) -> FsFuture<'a, ()> {
        dry_run()
    }

    fn copy<'a>(&'a self, _: &'a DavPath, _: &'a DavPath) -> FsFuture<'a, ()> {
        dry_run()
    }

    fn have_props<'a>(&'a self, _: &'a DavPath) -> BoxFuture<'a, bool> {
        ready(true).boxed()
    }

    fn patch_props<'a>(
        &'a self,
        path: &'a DavPath,
        patch: Vec<(bool, DavProp)>,
    ) -> FsFuture<'a, Vec<(StatusCode, DavProp)>> {
        self.run(properties::patch(&self.0, path, patch))
    }

    fn get_props<'a>(&'a self, path: &'a DavPath, _: bool) -> FsFuture<'a, Vec<DavProp>> {
        self.run(properties::all(&self.0, path))
    }

    fn get_prop<'a>(&'a self, path: &'a DavPath, property: DavProp) -> FsFuture<'a, Vec<u8>> {
        async move { self.run(properties::one(&self.0, path, property)).await?.ok_or(FsError::NotFound) }
            .boxed()
    }

    fn get_quota(&self) -> FsFuture<'_, (u64, Option<u64>)> {
        ready(self.0.asked.quota.ok_or(FsError::NotImplemented)).boxed()
    }
}
