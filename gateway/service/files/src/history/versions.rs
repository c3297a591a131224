//! The version history of a file, and named versions.

use crate::{Author, Operation, Space, content::no_such_file, fail};
use holdfast_boxed::boxed;
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::{
    ErrorKind, Result,
    lifecycle::{
        KEPT_MAX, VERSION_NAME, lifecycle_of,
        rules::{Keeping, surplus},
        spacing_ms,
    },
};
use holdfast_meta_raft_machine::{
    ask::{DocumentsOf, LookedUp},
    command::{Command, VersionChange},
    list::VersionShown,
    records::AUTHOR,
};

/// Bytes of a version's name.
const NAME_MAX: usize = 256;

/// One entry in a file's history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionInfo {
    pub version: VersionId,
    pub node: NodeId,
    pub bytes: u64,
    pub modified_ms: u64,
    /// The entry is a deletion.
    pub deleted: bool,
    pub latest: bool,
    /// A named version is never pruned.
    pub name: Option<String>,
    /// The space's retention settings will prune the version.
    pub surplus: bool,
    /// Unknown for deletions, and for versions of older releases.
    pub author: Option<Author>,
}

impl Space {
    /// A version of a file that is no marker, by its number or the newest one.
    pub(crate) async fn find_version(&self, path: &[u8], number: Option<VersionId>) -> Result<VersionShown> {
        let (mut after, mut marker) = (Vec::new(), None);
        loop {
            let (shown, more) = self.seen(path, after, marker).await?;
            let last = shown.last().filter(|last| more && last.key == path);
            let next = last.map(|last| (last.key.clone(), Some(last.name)));
            let mut mine = shown.into_iter().filter(|shown| shown.key == path && !shown.marker);
            if let Some(found) = mine.find(|shown| number.is_none_or(|number| shown.id == number)) {
                return Ok(found);
            }
            (after, marker) = next.ok_or_else(no_such_file)?;
        }
    }

    /// The versions of a file that the caller may see, newest first, with its deletions.
    ///
    /// # Errors
    /// If no file ever had that path, or the caller may not read it.
    #[boxed]
    pub async fn list_versions(&self, path: &[u8]) -> Result<Vec<VersionInfo>> {
        let path: &[u8] = &self.resolve_in_history(path).await?;
        let key = self.to_key(path);
        self.require(Operation::Read, Some(&key))?;
        self.require(Operation::ListHistory, None)?;
        let (mut mine, mut after, mut marker) = (Vec::new(), Vec::new(), None);
        while mine.len() < KEPT_MAX {
            let (shown, more) = self.seen(&key, after, marker).await?;
            // What follows is of other files.
            let last = shown.last().filter(|last| more && last.key == key).map(|last| last.name);
            mine.extend(shown.into_iter().filter(|shown| shown.key == key));
            if last.is_none() {
                break;
            }
            (after, marker) = (key.clone(), last);
        }
        if mine.is_empty() {
            return Err(no_such_file());
        }
        let LookedUp::Found(newest) = self.look_up(&key).await? else { return Err(no_such_file()) };
        let documents = |name: &str| {
            let wanted = mine.iter().map(|shown| (shown.key.clone(), Some(shown.name))).collect();
            self.gateway().meta().ask(DocumentsOf {
                bucket: self.bucket.bucket.id,
                wanted,
                name: name.to_owned(),
            })
        };
        let (names, authors) = tokio::try_join!(documents(VERSION_NAME), documents(AUTHOR))?;
        let pinned = mine.iter().zip(&names).filter_map(|(shown, name)| name.as_ref().map(|_| shown.id));
        let config = &self.bucket.config;
        let keeping =
            Keeping { spacing_ms: spacing_ms(config), pinned: pinned.collect(), ..Keeping::default() };
        let surplus = surplus(&lifecycle_of(config), &keeping, &mine);
        let versions = mine.into_iter().zip(names).enumerate().map(|(at, (shown, name))| VersionInfo {
            version: shown.id,
            node: newest.version.node,
            bytes: shown.bytes,
            modified_ms: shown.modified_ms,
            deleted: shown.marker,
            latest: shown.latest,
            name,
            surplus: surplus.contains(&at),
            author: authors.get(at).and_then(|document| self.author(document.as_ref()?)),
        });
        Ok(versions.collect())
    }

    /// Names a version, which protects it from pruning.
    /// An empty name removes the name.
    ///
    /// # Errors
    /// If the version does not exist, or the caller may not write the file.
    #[boxed]
    pub async fn name_version(&self, path: &[u8], version: VersionId, name: &str) -> Result<()> {
        let path: &[u8] = &self.resolve_in_history(path).await?;
        let path = self.to_key(path);
        self.require(Operation::Write, Some(&path))?;
        if name.len() > NAME_MAX || name.chars().any(char::is_control) {
            fail(
                ErrorKind::Invalid,
                format!("a version's name must be one line of at most {NAME_MAX} bytes"),
            )?;
        }
        let wanted = self.find_version(&path, Some(version)).await?;
        let text = Some(name.to_owned()).filter(|name| !name.is_empty());
        let change = Command::ChangeVersion {
            bucket: self.bucket.bucket.id,
            key: path,
            version: Some(wanted.name),
            judged: wanted.id,
            change: VersionChange::Document(VERSION_NAME.to_owned(), text),
        };
        self.gateway().engine.run(change).await?;
        Ok(())
    }
}
