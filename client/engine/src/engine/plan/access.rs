//! Holds back local changes until the user has said what to do with them: those made while the server refused access, and those
//! that may take files out of a restricted folder or into a shared one.

use crate::{
    disk::INTERNAL,
    engine::{Dirty, Engine},
    error::{Error, Result, at},
    question::{Question, QuestionKind},
    server::FolderKind,
    state::{key_of, shown},
    store::Store,
    system::Names,
};
use holdfast_client_sync::{Base, Id, Place};
use std::{collections::BTreeSet, io::ErrorKind};

/// The directory in `.holdfast` for files that the user chose not to send. It is never emptied.
const UNSENT: &[u8] = b"unsent";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LocalChange {
    New,
    Edited,
    /// Its place or its executable bit has changed.
    Moved,
    Deleted,
}

fn restricted_folder_gone(names: &Names) -> Question {
    Question {
        kind: QuestionKind::RestrictedFolderGone,
        summary: format!(
            "the restricted folder {:?} is gone from this computer, and its files may be among the new ones",
            shown(names)
        ),
        advice: "if you renamed it, run \"hf sync confirm --undo\" to get it back, and rename it in the web app. Your new and \
                 edited files then move to .holdfast/unsent in this folder. Otherwise run \"hf sync confirm\" to delete it \
                 and upload the new files, which do not get its restriction"
            .to_owned(),
    }
}

fn restricted_folder_returns(names: &Names) -> Question {
    Question {
        kind: QuestionKind::RestrictedFolderGone,
        summary: format!(
            "the restricted folder {:?} is gone from the server, and its files may be in another folder on this computer",
            shown(names)
        ),
        advice: "run \"hf sync confirm --undo\" to keep the server's state. Your new and edited files then move to \
                 .holdfast/unsent in this folder. Or run \"hf sync confirm\" to upload the files without its restriction"
            .to_owned(),
    }
}

fn folder_replaced(names: &Names) -> Question {
    Question {
        kind: QuestionKind::FolderReplaced,
        summary: format!(
            "you have changed files in {:?}, which was deleted on the server, and a new shared folder has its name",
            shown(names)
        ),
        advice: "run \"hf sync confirm\" to upload your changes for everyone who can open the new folder, or \"hf sync confirm \
                 --undo\" to keep the server's files. Your new and edited files then move to .holdfast/unsent in this folder"
            .to_owned(),
    }
}

/// The side on which a synced directory is gone.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Gone {
    Here,
    There,
    /// On the server, where another has its name.
    Replaced,
}

/// The path of a local directory, if the server has something there.
fn path_if_taken(store: &Store, id: Id) -> Result<Option<Names>> {
    if store.local(id)?.is_none() {
        return Ok(None);
    }
    let (names, mut parent) = (store.disk_names(id)?, Id::Root);
    for name in &names {
        let Some(found) = store.remote_at(&Place { parent, name: name.clone() })? else { return Ok(None) };
        parent = found;
    }
    Ok(Some(names))
}

/// Where the server had a directory that it no longer shows, if its files may be uploaded to another path. That is so if it
/// or a vanished one around it was moved here, or if it is gone here too while new nodes wait.
fn path_before_move(store: &Store, mut id: Id, has_new_nodes: bool) -> Result<Option<Names>> {
    let (mut inner, mut is_moved, mut seen) = (Names::new(), false, BTreeSet::new());
    while id != Id::Root && store.remote(id)?.is_none() {
        // The last synced places need not form a tree.
        let Some(place) = store.base(id)?.and_then(|base| base.place).filter(|_| seen.insert(id)) else {
            return Ok(None);
        };
        is_moved |=
            store.local(id)?.map_or(has_new_nodes, |local| local.place != place && !local.place.is_aside());
        id = place.parent;
        inner.push(place.name);
    }
    let outer = if is_moved { store.remote_names(id)? } else { None };
    Ok(outer.map(|outer| outer.into_iter().chain(inner.into_iter().rev()).collect()))
}

impl Engine {
    /// Records durably that access is lost, if that is why the server's changes could not be read.
    pub(in crate::engine) fn note_lost_access(&self, error: &Error) -> Result<()> {
        if !error.is_lost_access() {
            return Ok(());
        }
        self.store.undo()?;
        if self.store.life()?.space == 0 || self.store.was_access_lost()? {
            return Ok(());
        }
        self.store.set_access_lost(true)?;
        self.store.keep_durably()
    }

    /// Records the shares that the server has reported. If none of the known ones is left, access was interrupted.
    pub(in crate::engine) fn note_grants(&self, grants: &[u64], is_read_only: bool) -> Result<()> {
        // Owners, team members and older servers report none.
        if grants.is_empty() {
            return Ok(());
        }
        let (known, present) = (self.store.grants()?, grants.iter().copied().collect::<BTreeSet<u64>>());
        if known == present {
            return Ok(());
        }
        // A viewer's changes are refused, and that leads to the question after a promotion.
        if !is_read_only && !known.is_empty() && known.is_disjoint(&present) {
            self.store.set_access_lost(true)?;
        }
        self.store.set_grants(&present)?;
        self.store.keep_durably()
    }

    /// Ends the pass with a question if the local changes need the user's consent.
    pub(in crate::engine) async fn ask_before_sending(&mut self) -> Result<()> {
        let mut may_send = std::mem::take(&mut self.guard.may_send);
        let mut question = None;
        if self.store.was_access_lost()? {
            // An answer covers one question.
            question = if std::mem::take(&mut may_send) { None } else { self.access_question().await? };
            self.store.set_access_lost(question.is_some())?;
            self.store.keep()?;
        }
        if question.is_none() {
            question = self.folder_question(may_send).await?;
        }
        if let Some(question) = question {
            self.guard.question = None;
            return self.store.keep().and(Err(Error::Unconfirmed(question)));
        }
        self.guard.asks_about_access = false;
        Ok(())
    }

    /// Asks before the files of a folder that is gone are uploaded into a new one, which more people can open.
    async fn folder_question(&mut self, mut is_confirmed: bool) -> Result<Option<Question>> {
        for gone in [Gone::Here, Gone::There, Gone::Replaced] {
            let Some(names) = self.find_gone(gone, false).await? else { continue };
            // An answer covers one question.
            if !std::mem::take(&mut is_confirmed) {
                return Ok(Some(match gone {
                    Gone::Here => restricted_folder_gone(&names),
                    Gone::There => restricted_folder_returns(&names),
                    Gone::Replaced => folder_replaced(&names),
                }));
            }
            self.find_gone(gone, true).await?;
        }
        Ok(None)
    }

    /// The first directory that is gone, and whose files may be uploaded for more people. The others are cleared,
    /// and with `is_confirmed` all.
    async fn find_gone(&mut self, gone: Gone, is_confirmed: bool) -> Result<Option<Names>> {
        let page_after = if gone == Gone::Here {
            Store::directories_deleted_here
        } else {
            Store::directories_deleted_there
        };
        let kind = match gone {
            Gone::Here => FolderKind::Restricted,
            Gone::There => FolderKind::RestrictedOrClosed,
            Gone::Replaced => FolderKind::Shared,
        };
        let mut page = page_after(&self.store, Id::Root)?;
        let has_new_nodes = !page.is_empty() && self.store.has_new_nodes()?;
        while let Some(&last) = page.last() {
            let mut asked = Vec::new();
            for &id in page.iter().filter(|id| !self.guard.cleared.contains(id)) {
                let path = match gone {
                    // A rename without evidence looks like a deletion and a new folder.
                    Gone::Here if has_new_nodes => self.store.remote_names(id)?,
                    Gone::Here => return Ok(None),
                    // A move counts more than the server's deletion, so the folder would be created again.
                    Gone::There => path_before_move(&self.store, id, has_new_nodes)?,
                    Gone::Replaced => path_if_taken(&self.store, id)?,
                };
                asked.extend(path.map(|names| (id, names)));
            }
            if !is_confirmed && !asked.is_empty() {
                let paths = asked.iter().map(|(_, names)| key_of(names, true)).collect();
                let found = self.means.api.find_folders(&self.means.space, paths, kind).await?;
                for ((id, names), _) in asked.iter().zip(found).filter(|(_, is_found)| *is_found) {
                    if gone != Gone::Replaced || self.has_uploads_in(*id)? {
                        return Ok(Some(names.clone()));
                    }
                }
            }
            self.guard.cleared.extend(asked.into_iter().map(|(id, _)| id));
            page = page_after(&self.store, last)?;
        }
        Ok(None)
    }

    fn has_uploads_in(&self, directory: Id) -> Result<bool> {
        let mut page = self.store.open_after(Id::Root)?;
        while let Some(&last) = page.last() {
            for id in page {
                if self.store.is_in(id, directory)? && self.local_change(id)?.is_some() {
                    return Ok(true);
                }
            }
            page = self.store.open_after(last)?;
        }
        Ok(false)
    }

    async fn access_question(&mut self) -> Result<Option<Question>> {
        let (mut new, mut changed, mut deleted, mut after) = (0u64, 0u64, 0u64, Id::Root);
        loop {
            let page = self.store.open_after(after)?;
            let Some(&last) = page.last() else { break };
            after = last;
            // A synced file may only have been touched.
            let synced: Vec<Id> = page.iter().copied().filter(|id| matches!(id, Id::Known(_))).collect();
            self.read_now(&synced).await?;
            for id in page {
                match self.local_change(id)? {
                    Some(LocalChange::New) => new += 1,
                    Some(LocalChange::Edited | LocalChange::Moved) => changed += 1,
                    Some(LocalChange::Deleted) => deleted += 1,
                    None => {}
                }
            }
        }
        let is_promoted = self.store.read_only_state()? == Some((false, true));
        let cause = if is_promoted { "you may now edit" } else { "you have access again" };
        Ok((new + changed + deleted > 0).then(|| Question {
            kind: QuestionKind::AccessRestored,
            summary: format!(
                "{cause}, and this folder has unsent changes ({new} new, {changed} changed, {deleted} deleted)"
            ),
            advice: "run \"hf sync confirm\" to send them to everyone who has access, or \"hf sync confirm --undo\" to \
                     keep the server's files. Your new and edited files then move to .holdfast/unsent in this folder"
                .to_owned(),
        }))
    }

    /// How a node differs locally from its last synced state.
    fn local_change(&self, id: Id) -> Result<Option<LocalChange>> {
        if self.store.is_hidden(id)? {
            return Ok(None);
        }
        Ok(match (self.store.local(id)?, self.store.base(id)?) {
            (None, None) => None,
            (None, Some(_)) => self.store.remote(id)?.map(|_| LocalChange::Deleted),
            (Some(_), None) => self.equal_counterpart(id)?.is_none().then_some(LocalChange::New),
            (Some(local), Some(base)) if local.unread || local.node().map(|node| node.kind) != base.kind => {
                Some(LocalChange::Edited)
            }
            (Some(local), Some(base)) => {
                let is_in_place = local.place.is_aside() || base.place.as_ref() == Some(&local.place);
                let has_same_mode = base.executable.is_none_or(|was| was == local.executable);
                (!is_in_place || !has_same_mode).then_some(LocalChange::Moved)
            }
        })
    }

    /// Takes back all local changes. Nothing is recorded before the end, and a loss of access stays recorded until a pass finds no
    /// change left. So no interruption sends a change that the question was about.
    pub(in crate::engine) fn keep_server_state(&mut self) -> Result<()> {
        self.dirty = Dirty::All;
        let (unsent, mut after) = (self.unsent_directory()?, Id::Root);
        loop {
            let page = self.store.open_after(after)?;
            let Some(&last) = page.last() else { return self.store.keep() };
            after = last;
            for id in page {
                match self.local_change(id)? {
                    Some(LocalChange::New | LocalChange::Edited) => self.move_to_unsent(id, &unsent)?,
                    Some(LocalChange::Moved) => {
                        // It now looks as if the server had moved it.
                        let here = self.store.local(id)?.and_then(|local| local.node());
                        self.store.set_base(id, here.map(Base::from).as_ref())?;
                    }
                    Some(LocalChange::Deleted) => self.store.set_base(id, None)?,
                    None => continue,
                }
                self.store.mark(id)?;
            }
        }
    }

    /// An unused directory for today's unsent files.
    fn unsent_directory(&self) -> Result<Names> {
        let (disk, mut number) = (&self.means.disk, 1u64);
        loop {
            let name = format!("{}-{number}", disk.today()).into_bytes();
            let names = vec![INTERNAL.to_vec(), UNSENT.to_vec(), name];
            if disk.stat(&names).map_err(at(disk.path()))?.is_none() {
                return Ok(names);
            }
            number += 1;
        }
    }

    /// Moves a node out of the synced tree, with the outermost new directory around it.
    fn move_to_unsent(&self, mut id: Id, unsent: &Names) -> Result<()> {
        let mut above = id;
        while let Some(local) = self.store.local(above)? {
            if self.local_change(above)? == Some(LocalChange::New) {
                id = above;
            }
            above = local.place.parent;
        }
        let (disk, names) = (&self.means.disk, self.store.disk_names(id)?);
        let goal = [unsent.as_slice(), names.as_slice()].concat();
        let unless = |harmless: ErrorKind, error: std::io::Error| match error.kind() == harmless {
            true => Ok(()),
            false => Err(Error::File(shown(&names), error)),
        };
        for end in 2..goal.len() {
            disk.make_directory(&goal[..end])
                .map(drop)
                .or_else(|error| unless(ErrorKind::AlreadyExists, error))?;
        }
        disk.relocate(&names, &goal).map(drop).or_else(|error| unless(ErrorKind::NotFound, error))?;
        self.store.miss(id)
    }
}
