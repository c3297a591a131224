//! Whole directories of spaces, without a synced one.

use crate::{download::download, files, history, place::Place, saying::name_of};
use futures::{StreamExt, stream};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    disk::INTERNAL,
    error::{Result, at, plain},
    names::Rules,
    server::{FolderKind, Server},
};
use holdfast_client_platform::paths;
use holdfast_proto::sync::{
    MakeDirectory, NameChange, Names, RemoveDirectory, RemoveFile, VersionOf, failure::Code,
    name_change::Change,
};
use indicatif::ProgressBar;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Files that come or go at once: most are small, and wait for answers.
const AT_ONCE: usize = 8;

/// Names that one commit changes.
const CHANGES: usize = 500;

/// What was done so far, and what was not.
struct Done {
    bar: ProgressBar,
    left_out: Vec<String>,
}

impl Done {
    fn new() -> Self {
        Self { bar: ProgressBar::new_spinner(), left_out: Vec::new() }
    }

    fn files(&self, count: usize) {
        self.bar.inc(count as u64);
        self.bar.set_message(format!("{} files so far", self.bar.position()));
    }

    /// Does something with each of a directory's files. One that cannot be read, written or found keeps no other.
    ///
    /// # Errors
    /// Where the server does not answer.
    async fn all<T>(&mut self, files: Vec<T>, each: impl AsyncFn(T) -> Result<()>) -> Result<()> {
        let (count, each) = (files.len(), &each);
        let mut doing =
            stream::iter(files).map(|file| async move { each(file).await }).buffer_unordered(AT_ONCE);
        while let Some(done) = doing.next().await {
            match done {
                Err(error) if error.is_passing() => return Err(error),
                Err(error) => self.left_out.push(error.to_string()),
                Ok(()) => {}
            }
        }
        self.files(count);
        Ok(())
    }

    /// # Errors
    /// Where not all was done.
    fn finish(self) -> Result<()> {
        self.bar.finish_and_clear();
        match self.left_out.as_slice() {
            [] => Ok(()),
            [first] => plain(first),
            [first, others @ ..] => plain(format!("{first}; {} more failed", others.len())),
        }
    }
}

fn below(directory: &str, name: &str) -> String {
    if directory.is_empty() { name.to_owned() } else { format!("{directory}/{name}") }
}

/// A name as directories here have them: programs may have given any to what they stored.
fn plain_name(name: &[u8]) -> Option<&str> {
    let name = std::str::from_utf8(name).ok()?;
    (!["", ".", ".."].contains(&name) && !name.contains(['/', '\0'])).then_some(name)
}

/// A name that this computer can hold. On Windows, `\` and `:` would lead out of the directory.
pub fn local_name(name: &[u8]) -> Option<&str> {
    plain_name(name).filter(|_| Rules::HERE == Rules::Unix || Rules::HERE.refuse(name).is_none())
}

/// Shows a directory of a space in pages, and all that are in it, each after the one that it is in. Their paths and nodes. A
/// directory whose name is none here is not walked through.
async fn walk(
    api: &Api,
    place: &Place,
    mut visit: impl AsyncFnMut(&str, Names) -> Result<()>,
) -> Result<Vec<(String, u64)>> {
    let (mut open, mut walked) = (vec![place.path.clone()], Vec::new());
    while let Some(directory) = open.pop() {
        let mut after = Vec::new();
        loop {
            let mut page = api.directory(&place.space, &directory, after).await?;
            if walked.last().is_none_or(|(last, _)| *last != directory) {
                walked.push((directory.clone(), page.node));
            }
            let inside = page.names.iter().filter(|name| name.file.is_none());
            open.extend(inside.filter_map(|name| Some(below(&directory, plain_name(&name.name)?))));
            let next = page.after.take();
            visit(&directory, page).await?;
            match next {
                Some(next) => after = next,
                None => break,
            }
        }
    }
    Ok(walked)
}

/// # Errors
/// If a copy of the directory `from` at `to` would turn a restricted folder into an open one.
pub async fn check_copy(api: &Api, from: &Place, to: &Place) -> Result<()> {
    let key = |path: &str| format!("{path}/").into_bytes();
    for some in walk(api, from, async |_, _| Ok(())).await?.chunks(CHANGES) {
        let found = api
            .find_folders(
                &from.space,
                some.iter().map(|(path, _)| key(path)).collect(),
                FolderKind::Restricted,
            )
            .await?;
        for ((path, _), _) in some.iter().zip(found).filter(|(_, is_restricted)| *is_restricted) {
            let copy = below(&to.path, path[from.path.len()..].trim_start_matches('/'));
            let paths = vec![key(copy.trim_end_matches('/'))];
            if api.find_folders(&to.space, paths, FolderKind::RestrictedOrClosed).await? != [true] {
                return plain(format!(
                    "{}:{path} is a restricted folder, and its copy would be open: first create and restrict {}:{copy}",
                    from.space, to.space
                ));
            }
        }
    }
    Ok(())
}

/// Deletes a directory of a space with all that is in it.
///
/// # Errors
/// Where something is changed meanwhile, which stays.
pub async fn remove(api: &Api, place: &Place) -> Result<()> {
    let mut done = Done::new();
    let overtaken =
        "the folder changed while it was being deleted, so part of it remains: check it and try again";
    let commit = async |changes| files::commit(api, &place.space, changes, overtaken).await;
    let walked = walk(api, place, async |directory, page| {
        for name in page.names.iter().filter(|name| name.file.is_none() && plain_name(&name.name).is_none()) {
            done.left_out.push(format!(
                "cannot delete the folder \"{}\" in {directory}: its name is not valid for \
                hf. Delete it over S3",
                name_of(&name.name)
            ));
        }
        let files = page.names.into_iter().filter_map(|name| {
            let on = Some(VersionOf { node: name.node, version: name.file?.version });
            let slash: &[u8] = if directory.is_empty() { b"" } else { b"/" };
            let path = [directory.as_bytes(), slash, &name.name].concat();
            Some(Change::RemoveFile(RemoveFile { path, on }))
        });
        let files: Vec<_> = files.collect();
        for some in files.chunks(CHANGES) {
            commit(some.to_vec()).await?;
            done.files(some.len());
        }
        Ok(())
    });
    let walked = walked.await?;
    if !done.left_out.is_empty() {
        return done.finish();
    }
    // What is in a directory goes before it.
    let directories: Vec<_> = walked.into_iter().filter(|(path, _)| !path.is_empty()).rev().collect();
    for some in directories.chunks(CHANGES) {
        let remove = |(path, node): &(String, u64)| {
            Change::RemoveDirectory(RemoveDirectory { node: *node, path: format!("{path}/").into_bytes() })
        };
        commit(some.iter().map(remove).collect()).await?;
    }
    done.finish()
}

/// Deletes a space for good; `with_files`, also where there is something in it.
///
/// # Errors
/// Where there is.
pub async fn remove_space(api: &Api, space: &str, with_files: bool) -> Result<()> {
    match api.remove_space(space).await {
        // It is theirs to delete.
        Err(error) if error.code() == Some(Code::Invalid) => {}
        done => return done,
    }
    if with_files {
        remove(api, &Place { space: space.to_owned(), path: String::new() }).await?;
    } else if !api.directory(space, "", Vec::new()).await?.names.is_empty() {
        return plain(format!(
            "{space} is not empty: \"hf spaces delete {space} --with-files\" permanently deletes it with all its files"
        ));
    }
    history::empty_trash(api, space).await?;
    api.remove_space(space).await
}

/// Makes a directory here, if there is none: what leads elsewhere is none.
fn make(path: &Path) -> io::Result<()> {
    match fs::create_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            if fs::symlink_metadata(path)?.is_dir() { Ok(()) } else { Err(error) }
        }
        made => made,
    }
}

/// Copies a directory of a space to one that is made here.
///
/// # Errors
/// Where not all came; the rest is there.
pub async fn fetch(api: &Api, from: &Place, to: &Path) -> Result<()> {
    make(to).map_err(at(to))?;
    let mut done = Done::new();
    walk(api, from, async |directory, page| {
        let inside = directory.strip_prefix(&from.path).unwrap_or(directory).trim_start_matches('/');
        // The directory was reported with its parent's names.
        if !inside.is_empty() && inside.split('/').any(|name| local_name(name.as_bytes()).is_none()) {
            return Ok(());
        }
        let here = paths::below(to, inside);
        let mut files = Vec::new();
        for name in page.names {
            let path = local_name(&name.name).map(|plain| (below(directory, plain), here.join(plain)));
            let Some((there, path)) = path else {
                let shown = name_of(&name.name);
                let directory = if directory.is_empty() { &from.space } else { directory };
                done.left_out
                    .push(format!("skipped {shown} in {directory}: the name is not valid on this computer"));
                continue;
            };
            match name.file {
                Some(_) => files.push((there, path)),
                None => make(&path).map_err(at(&path))?,
            }
        }
        let fetch = async |(there, path): (String, PathBuf)| {
            download(api, &Place { space: from.space.clone(), path: there }, &path, false).await
        };
        done.all(files, fetch).await
    })
    .await?;
    done.finish()
}

/// Copies a directory to one of a space.
///
/// # Errors
/// Where not all went; the rest is there.
pub async fn send(api: &Api, from: &Path, to: &Place) -> Result<()> {
    let (mut done, mut open) = (Done::new(), vec![(from.to_owned(), to.path.clone())]);
    while let Some((here, there)) = open.pop() {
        let there = api.resolve_path(&to.space, there).await?;
        if !there.is_empty() {
            let path = format!("{there}/").into_bytes();
            let make = Change::MakeDirectory(MakeDirectory { path });
            match api.commit(&to.space, vec![NameChange { change: Some(make), within: None }]).await {
                // It is there, or a file that its files will find.
                Err(error) if error.code() == Some(Code::Overtaken) => {}
                made => drop(made?),
            }
        }
        let mut files: Vec<(PathBuf, String)> = Vec::new();
        for entry in fs::read_dir(&here).map_err(at(&here))? {
            let path = entry.map_err(at(&here))?.path();
            let kind = path.symlink_metadata().map_err(at(&path))?.file_type();
            match path.file_name().and_then(|name| name.to_str()) {
                // What hf keeps for itself in directories that are synced.
                Some(name) if name.as_bytes() == INTERNAL => {}
                Some(name) if kind.is_dir() => open.push((path.clone(), below(&there, name))),
                Some(name) if kind.is_file() || kind.is_symlink() => {
                    files.push((path.clone(), below(&there, name)));
                }
                Some(_) => done
                    .left_out
                    .push(format!("skipped {}: not a regular file, folder or symbolic link", path.display())),
                None => {
                    done.left_out.push(format!("skipped {}: the name is not valid UTF-8", path.display()))
                }
            }
        }
        let send = async |(path, there): (PathBuf, String)| {
            let there = api.resolve_path(&to.space, there).await?;
            files::upload(api, &path, &Place { space: to.space.clone(), path: there }, false).await
        };
        done.all(files, send).await?;
    }
    done.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_programs_lead_nowhere_else() {
        assert_eq!(plain_name(b"a b"), Some("a b"));
        for name in [&b""[..], b".", b"..", b"a/b", b"a\0", b"\xff"] {
            assert_eq!(plain_name(name), None, "{name:?}");
        }
        let dir = tempfile::tempdir().expect("a temporary directory");
        let link = dir.path().join("link");
        holdfast_client_platform::fs::create_link(b"/", &link).expect("it is made");
        assert!(make(&link).is_err() && make(&dir.path().join("new")).is_ok() && make(dir.path()).is_ok());
    }
}
