//! Names as they were at a moment: what was renamed since, and the directories that were made and removed, are taken back one
//! by one, from the last to the first. Files have their bytes of that moment by then (`restore.rs`), so that what was not there
//! is out of the way.

mod scope;

use super::{Answer, At, Ended, Refused, Session, refuse, say};
use crate::engine::EngineError;
use holdfast_client_link::Stream;
use holdfast_core::{ids::NodeId, limits::JOURNAL_RECORDS_MAX};
use holdfast_meta_raft_machine::{
    ask::{NamesIn, RenamesSince},
    command::{Command, Rejection, TreeChange},
    renames::{LINES, Rename},
};
use holdfast_proto::sync::{Move, RestoreTo, Restored, failure::Code, reply::Reply};
use scope::{Astray, Scope};
use std::time::{Duration, Instant};

/// How often the caller hears how far it is, and is judged anew.
const TOLD_EVERY: Duration = Duration::from_secs(1);

impl Session {
    /// Takes back what was renamed in the directory `bare` of a bucket.
    pub(super) async fn rewind(
        &self,
        stream: &mut Stream,
        mut at: At,
        bare: &[u8],
        asked: &RestoreTo,
    ) -> Answer {
        at.demand_to_write()?;
        let path = if bare.is_empty() { Vec::new() } else { [bare, b"/"].concat() };
        if self.directory_at(&at, &path).await?.is_none() {
            return Ok(());
        }
        let Some(_one) = self.door.rewinds.take(at.who.user.clone()) else {
            return Ok(refuse(
                Code::Busy,
                "something else of yours is being restored: try again after that",
            )?);
        };
        // All is read first: what is taken back adds to the journal, which forgets its oldest lines for that.
        let mut scope = Scope::new(at.share_around(&path), path);
        let is_cut = self.read_back(stream, &at, &mut scope, asked.at_ms).await?;
        let (mut done, mut astray) = (Restored { is_cut, ..Restored::default() }, Astray::default());
        let (mut told, began) = (Instant::now(), (at.bucket.bucket.id, at.base.clone()));
        for step in scope.into_steps() {
            if told.elapsed() > TOLD_EVERY {
                say(stream, Reply::Restored(std::mem::take(&mut done))).await?;
                (at, told) = (self.at(&asked.space).await?, Instant::now());
                if (at.bucket.bucket.id, &at.base) != (began.0, &began.1) {
                    refuse(Code::Overtaken, "it was moved while it was restored: restore it again")?;
                }
            }
            if let Some(rename) = astray.admit(step) {
                done.names += u32::from(self.undo(&at, rename, &mut astray, &mut done.taken).await?);
            }
        }
        say(stream, Reply::Restored(done)).await
    }

    /// Finds what is to be taken back. Whether the journal may not go back far enough for all.
    async fn read_back(
        &self,
        stream: &mut Stream,
        at: &At,
        scope: &mut Scope,
        since_ms: u64,
    ) -> Result<bool, Ended> {
        if self.door.s3.is_before(Command::DATES_RENAMES_SINCE).await? {
            return Ok(true);
        }
        let mut before = None;
        for _ in 0..JOURNAL_RECORDS_MAX.div_ceil(LINES) {
            let question = RenamesSince { bucket: at.bucket.bucket.id, since_ms, before };
            let page = self.door.meta().ask(question).await?;
            let has_begun = page.renames.into_iter().any(|rename| scope.step_back(rename).is_break());
            if has_begun || page.before.is_none() {
                return Ok(page.is_cut && !has_begun);
            }
            before = page.before;
            say(stream, Reply::Restored(Restored::default())).await?;
        }
        Ok(true)
    }

    /// Whether anything was changed for it. What cannot have its name back is added to `taken`.
    async fn undo(
        &self,
        at: &At,
        rename: Rename,
        astray: &mut Astray,
        taken: &mut Vec<Vec<u8>>,
    ) -> Result<bool, Refused> {
        match rename {
            Rename::Made(path) => {
                let is_gone = self.remove_if_empty(at, path.clone()).await?;
                if !is_gone && self.directory_at(at, &path).await?.is_some() {
                    astray.follow(&path, &path, false);
                }
                Ok(is_gone)
            }
            Rename::Removed(path) => {
                at.demand("s3:PutObject", Some(&path))?;
                self.try_change(at, TreeChange::MakeDirectory { path }).await
            }
            Rename::Moved { node, from, to } => {
                // A directory that was deleted has come back with its files, as another node.
                let found = match to.ends_with(b"/") {
                    true => self.directory_at(at, &to).await?,
                    false => self.file_at(at, &to).await?.filter(|found| *found == node),
                };
                let Some(node) = found else { return Ok(false) };
                let is_back =
                    self.move_back(at, Move { node: node.0, from: to.clone(), to: from.clone() }).await?;
                astray.follow(&from, &to, is_back);
                taken.extend((!is_back).then(|| at.short(to)));
                Ok(is_back)
            }
        }
    }

    async fn move_back(&self, at: &At, moved: Move) -> Result<bool, Refused> {
        match self.may_move(at, &moved).await {
            Err(Refused(failure)) if matches!(failure.code(), Code::Denied | Code::Invalid) => {
                return Ok(false);
            }
            judged => judged?,
        }
        // Nobody has made a directory that S3's keys imply; it stays when they are gone.
        let bare = moved.to.strip_suffix(b"/").unwrap_or(&moved.to);
        self.remove_if_empty(at, [bare, b"/"].concat()).await?;
        self.try_change(at, TreeChange::Move { node: NodeId(moved.node), from: moved.from, to: moved.to })
            .await
    }

    async fn remove_if_empty(&self, at: &At, path: Vec<u8>) -> Result<bool, Refused> {
        let Some(node) = self.directory_at(at, &path).await? else { return Ok(false) };
        at.demand_to_take(&path)?;
        self.try_change(at, TreeChange::RemoveDirectory { node, path }).await
    }

    async fn directory_at(&self, at: &At, path: &[u8]) -> Result<Option<NodeId>, Refused> {
        let question =
            NamesIn { bucket: at.bucket.bucket.id, base: path.to_vec(), after: Vec::new(), limit: 1 };
        Ok(self.door.meta().ask(question).await?.base)
    }

    async fn file_at(&self, at: &At, path: &[u8]) -> Result<Option<NodeId>, Refused> {
        match self.newest(at, path).await {
            Ok(newest) => Ok((!newest.extra.marker).then_some(newest.version.node)),
            Err(Refused(failure)) if failure.code() == Code::NotFound => Ok(None),
            Err(refused) => Err(refused),
        }
    }

    /// Whether a change was made: something may be in its way.
    async fn try_change(&self, at: &At, change: TreeChange) -> Result<bool, Refused> {
        match self.may_displace(at, &[&change]).await {
            Err(Refused(failure)) if matches!(failure.code(), Code::Invalid | Code::Overtaken) => {
                return Ok(false);
            }
            judged => judged?,
        }
        match self.change_all(at, vec![change]).await {
            Ok(_) => Ok(true),
            Err(EngineError::Rejected(Rejection::Overtaken { .. } | Rejection::BadKey)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
