//! Random file operations, and a model of what they may leave behind after a kill.

use super::Log;
use crate::{
    common::{noise, random::Rng},
    mount::harness::{Contents, MIB},
};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::PathBuf,
};

/// Few names, shared by files and folders, so that they often replace each other.
const NAMES: [&str; 5] = ["a", "b", "c", "d.txt", "e.txt"];

#[derive(Clone, Copy, PartialEq)]
enum Node {
    Folder,
    /// An index into [`Model::files`].
    File(usize),
}

type Names = BTreeMap<String, Node>;

#[derive(Default)]
pub struct Model {
    names: Names,
    /// The names if the operation that the kill interrupted took effect.
    attempted: Option<Names>,
    /// For each file, the acknowledged content and then the content after each later change.
    files: Vec<Vec<Vec<u8>>>,
}

impl Model {
    pub fn check(&self, found: &Contents) {
        let Some(problem) = self.difference(&self.names, found) else { return };
        let is_attempted =
            self.attempted.as_ref().is_some_and(|names| self.difference(names, found).is_none());
        assert!(is_attempted, "after the restart, {problem}");
    }

    fn difference(&self, names: &Names, found: &Contents) -> Option<String> {
        if !names.keys().eq(found.keys()) {
            return Some(format!("the names are {:?} instead of {:?}", found.keys(), names.keys()));
        }
        names.iter().zip(found.values()).find_map(|((path, node), content)| match (node, content) {
            (Node::Folder, None) => None,
            (Node::File(id), Some(bytes)) => (!is_possible(bytes, &self.files[*id])).then(|| {
                let lengths: Vec<usize> = self.files[*id].iter().map(Vec::len).collect();
                format!("{path} (file {id}) has wrong content of {} bytes; it had {lengths:?}", bytes.len())
            }),
            (Node::Folder, Some(_)) | (Node::File(_), None) => Some(format!("{path} has the wrong type")),
        })
    }

    fn add_file(&mut self, content: Vec<u8>) -> usize {
        self.files.push(vec![content]);
        self.files.len() - 1
    }

    fn content(&self, id: usize) -> &[u8] {
        self.files[id].last().expect("a file has content")
    }

    fn change(&mut self, id: usize, change: impl FnOnce(&mut Vec<u8>)) {
        let mut content = self.content(id).to_vec();
        change(&mut content);
        self.files[id].push(content);
    }

    fn acknowledge(&mut self, id: usize) {
        let outdated = self.files[id].len() - 1;
        self.files[id].drain(..outdated);
    }

    /// Records the result of an operation that leads to the names `after`.
    fn record<T>(&mut self, after: Names, result: io::Result<T>) -> io::Result<T> {
        if result.is_ok() {
            self.names = after;
        } else {
            self.attempted = Some(after);
        }
        result
    }

    fn names_with(&self, path: &str, node: Node) -> Names {
        let mut names = self.names.clone();
        names.insert(path.to_owned(), node);
        names
    }

    fn paths(&self, filter: impl Fn(Node) -> bool) -> Vec<String> {
        self.names.iter().filter(|(_, node)| filter(**node)).map(|(path, _)| path.clone()).collect()
    }
}

/// Changes that were not acknowledged may be applied in part, so each byte may come from any of the states.
fn is_possible(found: &[u8], states: &[Vec<u8>]) -> bool {
    let has_byte = |(at, byte): (usize, &u8)| states.iter().any(|state| state.get(at).unwrap_or(&0) == byte);
    states.iter().any(|state| state.as_slice() == found)
        || (states.iter().any(|state| state.len() <= found.len())
            && states.iter().any(|state| state.len() >= found.len())
            && found.iter().enumerate().all(has_byte))
}

/// The rest of `path` if it is `top` or below it.
fn below<'a>(path: &'a str, top: &str) -> Option<&'a str> {
    path.strip_prefix(top).filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub struct Workload<'a> {
    top: PathBuf,
    rng: Rng,
    log: &'a Log,
    model: Model,
    /// Files stay open while they are renamed, replaced or deleted.
    open: BTreeMap<usize, File>,
}

impl<'a> Workload<'a> {
    /// The folder `top` must hold `contents`.
    pub(super) fn new(top: PathBuf, contents: &Contents, seed: u64, log: &'a Log) -> Self {
        let mut model = Model::default();
        for (path, content) in contents {
            let node = content.clone().map_or(Node::Folder, |bytes| Node::File(model.add_file(bytes)));
            model.names.insert(path.clone(), node);
        }
        Self { top, rng: Rng::new(seed), log, model, open: BTreeMap::new() }
    }

    /// Closes the open files. Call it once the mount is dead, so that this saves nothing.
    pub fn finish(self) -> Model {
        self.model
    }

    /// After an error, only [`Self::finish`] may be called.
    pub fn step(&mut self) -> io::Result<()> {
        let open: Vec<usize> = self.open.keys().copied().collect();
        let handle = self.rng.pick(&open).copied();
        let file = self.rng.pick(&self.model.paths(|node| node != Node::Folder)).cloned();
        let any = self.rng.pick(&self.model.paths(|_| true)).cloned();
        let new = self.random_path();
        match (self.rng.below(20), handle, file, any) {
            (0..=4, Some(id), ..) => self.write(id),
            (5, Some(id), ..) => self.truncate(id),
            (6 | 7, Some(id), ..) => self.fsync(id),
            (8..=11, Some(id), ..) => self.close(id),
            (0..=5 | 12, _, Some(path), _) => self.open(&path).map(drop),
            (13, _, Some(path), _) => self.save(&path),
            (14..=16, .., Some(path)) => self.rename(&path, &new),
            (17, .., Some(path)) => self.remove(&path),
            (18, ..) => self.create_folder(&new),
            _ => self.open(&new).map(drop),
        }
    }

    fn random_path(&mut self) -> String {
        let folders = self.model.paths(|node| node == Node::Folder);
        let name = NAMES[self.rng.below(NAMES.len())];
        match folders.get(self.rng.below(folders.len() + 1)) {
            Some(folder) => format!("{folder}/{name}"),
            None => name.to_owned(),
        }
    }

    /// Opens or creates a file. Returns `None` if a folder has the name.
    fn open(&mut self, path: &str) -> io::Result<Option<usize>> {
        let (id, file) = match self.model.names.get(path).copied() {
            Some(Node::Folder) => return Ok(None),
            Some(Node::File(id)) if self.open.contains_key(&id) => return Ok(Some(id)),
            Some(Node::File(id)) => {
                let truncates = self.rng.below(8) == 0;
                self.log.add(format!("open {path} as file {id}, truncate: {truncates}"));
                if truncates {
                    self.model.change(id, Vec::clear);
                }
                (id, File::options().write(true).truncate(truncates).open(self.top.join(path))?)
            }
            None => {
                let id = self.model.add_file(Vec::new());
                self.log.add(format!("create {path} as file {id}"));
                let after = self.model.names_with(path, Node::File(id));
                (id, self.model.record(after, File::create_new(self.top.join(path)))?)
            }
        };
        self.open.insert(id, file);
        Ok(Some(id))
    }

    fn write(&mut self, id: usize) -> io::Result<()> {
        let size = self.model.content(id).len();
        let offset = if self.rng.below(3) == 0 { size } else { self.rng.below(size + 10_000) };
        let limit = match self.rng.below(50) {
            0 => 2 * MIB,
            1..=5 => 200_000,
            _ => 5000,
        };
        let bytes = noise(self.rng.bits(), 1 + self.rng.below(limit));
        let end = offset + bytes.len();
        self.log.add(format!("write {offset}..{end} of file {id}"));
        self.model.change(id, |content| {
            content.resize(size.max(end), 0);
            content[offset..end].copy_from_slice(&bytes);
        });
        self.open[&id].write_all_at(&bytes, offset as u64)
    }

    fn truncate(&mut self, id: usize) -> io::Result<()> {
        let size = self.rng.below(self.model.content(id).len() + 10_000);
        self.log.add(format!("truncate file {id} to {size}"));
        self.model.change(id, |content| content.resize(size, 0));
        self.open[&id].set_len(size as u64)
    }

    fn fsync(&mut self, id: usize) -> io::Result<()> {
        self.log.add(format!("fsync file {id}"));
        self.open[&id].sync_all()?;
        self.model.acknowledge(id);
        Ok(())
    }

    fn close(&mut self, id: usize) -> io::Result<()> {
        self.log.add(format!("close file {id}"));
        self.open.remove(&id);
        // `File` ignores the result of `close`. A mount that answers `statfs`, which is never cached, was alive for it.
        rustix::fs::statfs(&self.top)?;
        self.model.acknowledge(id);
        Ok(())
    }

    /// Replaces a file as editors do.
    fn save(&mut self, path: &str) -> io::Result<()> {
        let temporary = format!("{path}.new");
        let Some(id) = self.open(&temporary)? else { return Ok(()) };
        self.write(id)?;
        self.close(id)?;
        self.rename(&temporary, path)
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        let names = &self.model.names;
        let is_free = names.get(to).is_none_or(|node| *node != Node::Folder && names[from] != Node::Folder);
        if !is_free || below(to, from).is_some() {
            return Ok(());
        }
        self.log.add(format!("rename {from} to {to}"));
        let moved =
            |path: &str| below(path, from).map_or_else(|| path.to_owned(), |rest| format!("{to}{rest}"));
        let kept = names.iter().filter(|(path, _)| path.as_str() != to);
        let after = kept.map(|(path, node)| (moved(path), *node)).collect();
        self.model.record(after, fs::rename(self.top.join(from), self.top.join(to)))
    }

    /// Deletes a file, or a folder with its contents.
    fn remove(&mut self, top: &str) -> io::Result<()> {
        for path in self.model.paths(|_| true).iter().rev().filter(|path| below(path, top).is_some()) {
            self.log.add(format!("remove {path}"));
            let (mut after, place) = (self.model.names.clone(), self.top.join(path));
            let is_folder = after.remove(path) == Some(Node::Folder);
            self.model
                .record(after, if is_folder { fs::remove_dir(place) } else { fs::remove_file(place) })?;
        }
        Ok(())
    }

    fn create_folder(&mut self, path: &str) -> io::Result<()> {
        if self.model.names.contains_key(path) {
            return Ok(());
        }
        self.log.add(format!("mkdir {path}"));
        let after = self.model.names_with(path, Node::Folder);
        self.model.record(after, fs::create_dir(self.top.join(path)))
    }
}

#[test]
fn the_model_accepts_torn_writes_but_no_loss_of_acknowledged_data() {
    let states = [b"abcd".to_vec(), b"aXYd".to_vec(), b"aXYdef".to_vec()];
    for possible in ["abcd", "aXcd", "abcde", "abcd\0f"] {
        assert!(is_possible(possible.as_bytes(), &states), "{possible}");
    }
    for lost in ["", "abc", "\0bcd", "abcQ", "aXYdef\0"] {
        assert!(!is_possible(lost.as_bytes(), &states), "{lost}");
    }
}
