//! Rewinds a space or a folder, or undoes one author's changes. The metadata plans the steps from the undo log of the
//! protection period. This module authorizes and submits them.

use crate::{
    AdminRole, Caller, Files, Locks, Operation, RestoreReport, Space, activity::file_events::event, fail,
    history::restore::inherited, tree::paths::with_slash,
};
use holdfast_boxed::boxed;
use holdfast_core::codec;
use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, Result,
    lifecycle::VERSION_NAME,
    write::{NewVersion, Writer},
};
use holdfast_gateway_common::clock::{rfc3339_s, unix_ms};
use holdfast_gateway_identity::teams::TeamRole;
use holdfast_meta_raft_machine::{
    ask::{ChangeChart, CurrentVersion, HeldVersions, ProtectionOf, RewindPage, RewindStart},
    cluster_version::PROTECTION_PERIOD,
    command::{self, Actor, ProtectionChange, Rejection, RewindAction, RewindStep, TreeChange},
    protection::{
        Status,
        chart::{self, Chart},
        rewind::{Access, Authors, Cursor, Difference, Planned, Problem, Request},
    },
    records::{Extra, FileAction, FileEvent, Period},
    restrictions::Limited,
};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

/// Begins an encoded cursor. A restore from versions continues at a key instead.
const CURSOR_MARK: &[u8] = b"\xff\0rewind";

/// A step ends after about this time, so that the caller is authorized again and can show progress.
const STEP_TIME: Duration = Duration::from_millis(500);

const SLOTS_MAX: u64 = 1000;

/// Purged files that a restore to a time before the period names.
const NAMED_MAX: usize = 500;

/// Why a file or folder is not as it was at the chosen time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    #[error("its version of that time was erased")]
    Erased,
    #[error(
        "its version of that time is no longer kept, is not shared with you, or predates the space's encryption"
    )]
    Pruned,
    #[error("its version of that time may no longer be kept, so it has the last earlier one")]
    Thinned,
    #[error("it changed during the restore")]
    ChangedMeanwhile,
    #[error("another person or device edited it afterwards, and that version stays")]
    EditedByOthers,
    #[error("it has this name because its own is taken")]
    NameTaken,
    #[error("it is locked, its name is taken, or you may not change it: try later, or ask an administrator")]
    Refused,
    #[error("its version of that time was purged, and returns only for a time within the protection period")]
    BeforePeriod,
    #[error("it is restored, but is not encrypted until it is saved again")]
    Unencrypted,
    #[error("files of that time were purged or moved out of your share: ask the owner to restore them")]
    OutOfReach,
    #[error(
        "it stays as it is, because people would otherwise read what was written in a place that is closed to them"
    )]
    WouldReveal,
    #[error("it is or was in a restricted folder that you cannot open: ask a manager to restore it")]
    Restricted,
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        match problem {
            Problem::Erased => Self::Erased,
            Problem::Thinned => Self::Thinned,
            Problem::ChangedMeanwhile => Self::ChangedMeanwhile,
            Problem::EditedByOthers => Self::EditedByOthers,
            Problem::NameTaken => Self::NameTaken,
            Problem::Refused => Self::Refused,
            Problem::WouldReveal => Self::WouldReveal,
            Problem::Restricted => Self::Restricted,
        }
    }
}

/// A change that a preview expects. A folder's path ends with a slash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Foreseen {
    /// `None` if it is deleted now.
    pub from: Option<Vec<u8>>,
    /// `None` if it goes to the trash.
    pub to: Option<Vec<u8>>,
    /// It gets other content, or comes back.
    pub restores: bool,
}

/// A space's protection period and its changes.
#[derive(Debug, Clone, Default)]
pub struct Timeline {
    pub name: String,
    /// `None` without a period, and for guests.
    pub status: Option<Status>,
    /// The length of the period. A legal hold does not show in it.
    pub days: u32,
    /// The caller is an administrator, and a legal hold allows [browsing](Files::snapshot) the period.
    pub may_browse: bool,
    pub chart: Chart,
}

/// A handle that can rewind a space, but cannot read its files.
pub struct Rewinder {
    space: Space,
    /// Neither policies nor locks bind an administrator, because a hostile device can set both.
    is_administrator: bool,
}

impl Files {
    /// Opens a space for a rewind. An administrator with a browser session can open any.
    ///
    /// # Errors
    /// See [`open`](Self::open).
    #[boxed]
    pub async fn rewinder(&self, caller: &Caller, name: &str) -> Result<Rewinder> {
        let opened = self.open(caller, name).await.map(Space::rewinder);
        let account = self.accounts().account(caller).await;
        if !account.is_ok_and(|(all, _)| all.role_of(&caller.user) == Some(AdminRole::Administrator)) {
            return opened;
        }
        let space = match opened {
            Ok(own) if own.sees_log() => own.space,
            Ok(_) | Err(_) => self.open_if(caller, name, |_| true).await?,
        };
        Ok(Rewinder { space, is_administrator: true })
    }
}

impl Space {
    pub fn rewinder(self) -> Rewinder {
        Rewinder { space: self, is_administrator: false }
    }
}

/// What a rewind does to the file or folder at a key.
#[derive(Clone, Copy)]
enum Change<'a> {
    Remove,
    Move { to: &'a [u8] },
    Restore { is_deleted: bool },
}

fn change_of(step: &RewindStep) -> Change<'_> {
    match step.action {
        RewindAction::Remove => Change::Remove,
        RewindAction::Move { .. } => Change::Move { to: &step.key },
        RewindAction::RestoreFolder | RewindAction::RestoreFile { .. } => {
            Change::Restore { is_deleted: step.expected.is_none() }
        }
    }
}

fn event_of(step: &RewindStep) -> FileEvent {
    match &step.action {
        RewindAction::Remove => event(FileAction::Delete, &step.key),
        RewindAction::Move { from } => {
            FileEvent { to: Some(step.key.clone()), ..event(FileAction::Move, from) }
        }
        RewindAction::RestoreFolder | RewindAction::RestoreFile { .. } => {
            event(FileAction::Restore, &step.key)
        }
    }
}

/// Whether an error concerns one file, so that the rewind goes on with the others.
fn is_about_file(error: &GatewayError) -> bool {
    use ErrorKind::{Conflict, Denied, Invalid, Locked, NotFound, Quota};
    matches!(error.kind(), Conflict | Denied | Invalid | Locked | NotFound | Quota)
}

impl Rewinder {
    /// Whether `after` continues a rewind whose start was audited. A front end that hands it to a client must sign it.
    pub fn is_cursor(after: &[u8]) -> bool {
        after.starts_with(CURSOR_MARK)
    }

    pub fn bucket_name(&self) -> &str {
        &self.space.bucket.bucket.name
    }

    /// The log has purged files and the whole space's history, so guests restore from the versions that they can see.
    fn sees_log(&self) -> bool {
        let Space { auth, file, link, .. } = &self.space;
        file.is_none()
            && link.is_none()
            && (self.is_administrator
                || !auth.is_cross_account()
                || auth.team_role() >= Some(TeamRole::Editor))
    }

    /// Undoing a person's changes passes that person's locks, so an editor undoes only the editor's own.
    fn require_authority(&self, request: &Request) -> Result<()> {
        let is_other = request.authors.as_ref().is_some_and(|authors| authors.user != self.space.caller.user);
        if is_other && !self.is_administrator && self.space.auth.team_role() == Some(TeamRole::Editor) {
            return fail(ErrorKind::Denied, "you can undo only your own changes: ask a manager of the space");
        }
        Ok(())
    }

    /// Whether the log knows a file of the chosen time that a restore from versions has left out of the folder at `path`.
    /// A recipient of a share learns no more than that.
    pub(crate) async fn has_left_out(&self, path: &[u8], at_ms: u64) -> Result<bool> {
        if self.space.gateway().is_before(PROTECTION_PERIOD).await? {
            return Ok(false);
        }
        let request = Request { at_ms, path: path.to_vec(), authors: None, is_preview: true };
        let (space, root) = (&self.space, self.root_key(&request).await?);
        let (bucket, inside) =
            (space.bucket.bucket.id, if root.is_empty() { Vec::new() } else { with_slash(&root) });
        let request = Request { path: root, ..request };
        let mut next = space.meta().ask(RewindStart { bucket, request, now_ms: unix_ms() }).await?;
        while let Some(cursor) = next {
            let Some(page) = self.ask(RewindPage { bucket, cursor }).await? else { break };
            for Difference { key, wanted_key, .. } in page.differences {
                // A deleted folder can have come back under another id, and its files are judged by themselves.
                if let Some(wanted) = wanted_key.filter(|wanted| wanted.starts_with(&inside))
                    && key.map_or(!wanted.ends_with(b"/"), |key| !key.starts_with(&inside))
                    && space.meta().ask(CurrentVersion { bucket, key: wanted }).await?.is_none()
                {
                    return Ok(true);
                }
            }
            next = page.next;
        }
        Ok(false)
    }

    /// Runs a query of the undo log. Restricted folders do not bind an administrator, who sees no content here.
    async fn ask<Q: Limited>(&self, query: Q) -> Result<Q::Answer> {
        if self.is_administrator {
            Ok(self.space.meta().ask(query).await?)
        } else {
            self.space.ask(query).await
        }
    }

    /// The closed folders that a restore to a time leaves out. They are named whether they have changed or not.
    async fn closed_folders(&self, request: &Request) -> Result<Vec<(Vec<u8>, Failure)>> {
        let clearance = self.space.auth.clearance().filter(|_| !self.is_administrator);
        let Some(clearance) = clearance else { return Ok(Vec::new()) };
        let root = self.root_key(request).await?;
        let root = if root.is_empty() { root } else { with_slash(&root) };
        if clearance.closes(&root) {
            self.space.require(Operation::Write, Some(&root))?;
        }
        let inside = self.space.restricted_below(&root).into_iter();
        let closed =
            inside.filter(|key| request.authors.is_none() && clearance.closes(key) && !clearance.hides(key));
        Ok(closed.take(NAMED_MAX).map(|key| (self.path_of(key), Failure::Restricted)).collect())
    }

    fn require_history(&self) -> Result<()> {
        if self.is_administrator { Ok(()) } else { self.space.require(Operation::ListHistory, None) }
    }

    async fn has_log(&self) -> Result<bool> {
        Ok(self.sees_log() && !self.space.gateway().is_before(PROTECTION_PERIOD).await?)
    }

    async fn status(&self) -> Result<Option<Status>> {
        if !self.has_log().await? {
            return Ok(None);
        }
        let query = ProtectionOf { bucket: self.space.bucket.bucket.id, now_ms: unix_ms() };
        Ok(self.space.meta().ask(query).await?.filter(|status| status.state.period.days > 0))
    }

    async fn root_key(&self, request: &Request) -> Result<Vec<u8>> {
        let mut key = self.space.checked_key(&self.space.resolve_in_history(&request.path).await?)?;
        key.pop_if(|last| *last == b'/');
        Ok(key)
    }

    fn path_of(&self, key: &[u8]) -> Vec<u8> {
        key.strip_prefix(&*self.space.base).unwrap_or(key).to_vec()
    }

    /// The locks that bind a rewind. Those of the person whose changes it undoes do not.
    async fn locks(&self, request: &Request) -> Result<Locks> {
        let undone = request.authors.as_ref().map(|authors| authors.user.as_str());
        Ok(self.space.locks().await?.of_users(|user| undone != Some(user)))
    }

    async fn start(&self, request: &Request) -> Result<Option<Cursor>> {
        if !self.has_log().await? {
            return Ok(None);
        }
        let path = self.root_key(request).await?;
        let (bucket, request) = (self.space.bucket.bucket.id, Request { path, ..request.clone() });
        Ok(self.space.meta().ask(RewindStart { bucket, request, now_ms: unix_ms() }).await?)
    }

    pub(crate) async fn covers(&self, at_ms: u64) -> Result<bool> {
        Ok(self.start(&Request { at_ms, ..Request::default() }).await?.is_some())
    }

    /// The changes from `start_ms` until now, in slots of `slot_ms`.
    ///
    /// # Errors
    /// If that makes too many slots, or a policy denies listing versions.
    #[boxed]
    pub async fn timeline(&self, start_ms: u64, slot_ms: u64, authors: Option<Authors>) -> Result<Timeline> {
        self.require_history()?;
        let (view, now_ms) = (&self.space.bucket, unix_ms());
        if now_ms.saturating_sub(start_ms).checked_div(slot_ms).is_none_or(|slots| slots > SLOTS_MAX) {
            return fail(
                ErrorKind::Invalid,
                format!("a chart can have at most {SLOTS_MAX} slots: make them longer"),
            );
        }
        let name = if self.sees_log() {
            crate::display_name_of(&view.bucket.name, &view.config)
        } else {
            self.space.name.clone()
        };
        let status = self.status().await?;
        let days = status.as_ref().and(Period::of(&view.config)).map_or(0, |period| period.days);
        let may_browse = self.is_administrator && view.config.is_on_hold();
        let mut timeline = Timeline { name, status, days, may_browse, chart: Chart::default() };
        let range = chart::Range { start_ms: start_ms.min(now_ms), slot_ms, now_ms, authors };
        let (mut from, mut has_more) = (None, timeline.status.is_some());
        while has_more {
            let (part, next) =
                self.ask(ChangeChart { bucket: view.bucket.id, range: range.clone(), from }).await?;
            timeline.chart.merge(part);
            (from, has_more) = (next, next.is_some());
        }
        Ok(timeline)
    }

    /// Does a part of a rewind. Call it on a newly opened handle with [`RestoreReport::after`], until that is `None`. Unless
    /// the report is exact, [`Space::restore_names`] must follow.
    ///
    /// # Errors
    /// If the caller may not write, the space has no history of that time, or nothing matches the request.
    #[boxed]
    pub async fn step(&self, request: &Request, after: Vec<u8>) -> Result<RestoreReport> {
        let (is_first, closed) = (after.is_empty(), self.closed_folders(request).await?);
        let mut report = self.advance(request, after).await?;
        report.failures.retain(|failure| !closed.contains(failure));
        report.failures.dedup();
        report.failures.extend(closed.into_iter().filter(|_| is_first));
        Ok(report)
    }

    async fn advance(&self, request: &Request, after: Vec<u8>) -> Result<RestoreReport> {
        self.require_history()?;
        self.require_authority(request)?;
        if !self.is_administrator {
            self.space.require_write_access()?;
        }
        if after.is_empty() && !request.path.is_empty() {
            self.space.require_no_database_log(&self.space.to_key(&request.path)).await?;
        }
        let cursor = match after.strip_prefix(CURSOR_MARK) {
            Some(encoded) => match codec::decode("a rewind's position", encoded) {
                Ok(cursor) if self.has_log().await? => Some(cursor),
                Ok(_) | Err(_) => {
                    return fail(ErrorKind::Invalid, "the restore cannot continue: start it again");
                }
            },
            None if after.is_empty() => self.start(request).await?,
            None => None,
        };
        let Some(mut cursor) = cursor else { return self.without_log(request, after).await };
        if after.is_empty() && (!request.is_preview || !self.space.is_allowed(Operation::ListHistory, None)) {
            self.audit(request, Ok(())).await?;
        }
        let (mut report, started) = (
            RestoreReport { is_exact: true, undo_ms: Some(cursor.undo_ms), ..RestoreReport::default() },
            Instant::now(),
        );
        let (locks, had_failures) = (self.locks(request).await?, cursor.has_failures);
        while started.elapsed() < STEP_TIME && report.failures.is_empty() && report.foreseen.is_empty() {
            let query = RewindPage { bucket: self.space.bucket.bucket.id, cursor };
            let Some(page) = self.ask(query).await? else {
                return fail(
                    ErrorKind::Invalid,
                    "the protection period no longer reaches that time: choose a later one",
                );
            };
            let is_whole = self.submit(page.steps, request, &locks, &mut report).await?;
            for key in &page.unencrypted {
                match self.space.rewrite_current(key).await {
                    Err(error) if is_about_file(&error) => {
                        report.failures.push((self.path_of(key), Failure::Unencrypted))
                    }
                    rewritten => rewritten.map(drop)?,
                }
            }
            for mut difference in page.differences {
                if request.is_preview
                    && difference.problem.is_none()
                    && !self.may_apply(&difference, &locks).await?
                {
                    difference.problem = Some(Problem::Refused);
                }
                self.note(difference, request.is_preview, &mut report);
            }
            if !request.is_preview && !had_failures && !report.failures.is_empty() {
                let outcome = fail(ErrorKind::Conflict, "some files were not restored");
                // The caller gets the files' names instead of this error.
                let _recorded = self.audit(request, outcome).await;
            }
            cursor = match (page.next, &request.authors) {
                (Some(next), _) => next,
                (None, _) if page.has_match => return Ok(report),
                (None, None) => {
                    return fail(
                        ErrorKind::NotFound,
                        "there are no files or earlier versions to restore at this path",
                    );
                }
                (None, Some(_)) => {
                    return fail(
                        ErrorKind::NotFound,
                        "that person or device has changed nothing here since that time: check the names",
                    );
                }
            };
            cursor.has_rejections |= !is_whole;
            cursor.has_failures |= !report.failures.is_empty();
        }
        Ok(RestoreReport { after: Some([CURSOR_MARK, &codec::encode(&cursor)].concat()), ..report })
    }

    async fn without_log(&self, request: &Request, after: Vec<u8>) -> Result<RestoreReport> {
        if request.authors.is_none() && !request.is_preview && self.space.is_allowed(Operation::List, None) {
            let purged = if after.is_empty() { self.purged_since(request).await? } else { BTreeSet::new() };
            let mut report = match self.space.restore_files(&request.path, request.at_ms, after).await {
                Err(error) if error.kind() == ErrorKind::NotFound && !purged.is_empty() => {
                    RestoreReport::default()
                }
                report => report?,
            };
            report.failures.retain(|(path, _)| !purged.contains(path));
            report.failures.extend(purged.into_iter().map(|path| (path, Failure::BeforePeriod)));
            return Ok(report);
        }
        let message = match self.status().await? {
            Some(status) => {
                let oldest = rfc3339_s(status.oldest_ms.next_multiple_of(1000));
                format!("the protection period reaches back to {oldest}: choose that or a later time")
            }
            None if self.sees_log() => {
                "this needs a protection period, and the space has none: ask an administrator".to_owned()
            }
            None => {
                "only the owner or the team of a space can preview a restore or undo one person's changes"
                    .to_owned()
            }
        };
        fail(ErrorKind::Invalid, message)
    }

    /// The files whose version of a time before the period is left only in the period.
    async fn purged_since(&self, request: &Request) -> Result<BTreeSet<Vec<u8>>> {
        let (mut paths, mut next) = (BTreeSet::new(), self.status().await?.map(|_| Vec::new()));
        let (bucket, root) = (self.space.bucket.bucket.id, self.root_key(request).await?);
        while let Some(after) = next.take().filter(|_| paths.len() < NAMED_MAX) {
            let query = HeldVersions {
                bucket,
                root: root.clone(),
                saved_ms: 0..request.at_ms.saturating_add(1),
                after,
            };
            let (found, rest) = self.space.meta().ask(query).await?;
            let clearance = self.space.auth.clearance().filter(|_| !self.is_administrator);
            let visible = found
                .iter()
                .filter(|held| clearance.is_none_or(|clearance| !clearance.hides_record(&held.key, 0)));
            paths.extend(visible.take(NAMED_MAX - paths.len()).map(|held| self.path_of(&held.key)));
            next = rest;
        }
        Ok(paths)
    }

    /// Whether the caller may take the steps that remove a difference.
    async fn may_apply(&self, difference: &Difference, locks: &Locks) -> Result<bool> {
        let Difference { key, wanted_key, needs_move, needs_restore, access, .. } = difference;
        let (key, changes) = match (key, wanted_key) {
            (None, None) => return Ok(true),
            (Some(key), None) => (key, vec![Change::Remove]),
            (None, Some(key)) => (key, vec![Change::Restore { is_deleted: true }]),
            (Some(key), Some(to)) => {
                let restore = needs_restore.then_some(Change::Restore { is_deleted: false });
                (key, restore.into_iter().chain(needs_move.then_some(Change::Move { to })).collect())
            }
        };
        for change in changes {
            if !self.allows(key, change, access, locks).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn audit(&self, request: &Request, outcome: Result<()>) -> Result<()> {
        let at = rfc3339_s(request.at_ms.min(unix_ms()));
        let mut details = vec![("path", String::from_utf8_lossy(&request.path).into_owned()), ("at", at)];
        if let Some(Authors { user, device }) = request.authors.clone() {
            details.extend([("of_user", user)].into_iter().chain(device.map(|device| ("of_device", device))));
        }
        let action = if request.is_preview { "space.rewind-preview" } else { "space.rewind" };
        self.space.audited(action, details, async { outcome }).await
    }

    /// Adds a difference to the report: as a change to come, or as one that failed.
    fn note(&self, difference: Difference, is_preview: bool, report: &mut RestoreReport) {
        let Difference { key, wanted_key, needs_move, needs_restore, problem, .. } = difference;
        let [from, to] = [key, wanted_key].map(|key| key.map(|key| self.path_of(&key)));
        let path = to.clone().or(from.clone()).unwrap_or_default();
        let is_pending = needs_move || needs_restore || to.is_none();
        if is_preview && is_pending {
            let (is_file, comes_or_goes) = (!path.ends_with(b"/"), needs_restore || to.is_none());
            report.files += u32::from(is_file && comes_or_goes);
            report.removed += u32::from(is_file && to.is_none());
            report.names += u32::from(needs_move || !is_file);
            report.foreseen.push(Foreseen { from, to, restores: needs_restore });
        }
        let failure =
            if is_pending && !is_preview { Some(Failure::Refused) } else { problem.map(Failure::from) };
        report.failures.extend(failure.map(|failure| (path, failure)));
    }

    async fn allows(&self, key: &[u8], change: Change<'_>, access: &Access, locks: &Locks) -> Result<bool> {
        if self.is_administrator {
            return Ok(true);
        }
        let is_locked = matches!(change, Change::Move { to } if self.space.bucket.config.object_lock || !locks.allow_key(to));
        match self.authorize(key, change, access).await {
            Err(error) if !is_about_file(&error) => Err(error),
            authorized => Ok(authorized.is_ok() && !is_locked && locks.allow_key(key)),
        }
    }

    /// A file that is taken away for the time of the rewind must not stay in the trash for lack of a permission.
    async fn may_bring_back(
        &self,
        Planned { step, access, is_aside }: &Planned,
        locks: &Locks,
    ) -> Result<bool> {
        let Some(to) =
            access.former_key.as_deref().filter(|_| *is_aside && step.action == RewindAction::Remove)
        else {
            return Ok(true);
        };
        Ok(self.allows(&step.key, Change::Move { to }, access, locks).await?
            && self.allows(to, Change::Restore { is_deleted: true }, access, locks).await?)
    }

    async fn authorize(&self, key: &[u8], change: Change<'_>, access: &Access) -> Result<()> {
        let (space, Access { version, former_key, trash_key }) = (&self.space, access);
        let new_key = match change {
            Change::Remove => return space.require_detach(key),
            Change::Move { to } => {
                space.may_move_key(key, to)?;
                version.iter().try_for_each(|extra| space.require_on_object(Operation::Read, key, extra))?;
                to
            }
            Change::Restore { is_deleted } => {
                space.require(Operation::Write, Some(key))?;
                if let Some(extra) = version {
                    for key in former_key.as_deref().filter(|former| *former != key).into_iter().chain([key])
                    {
                        space.require(Operation::Read, Some(key))?;
                        space.require_on_object(Operation::ReadVersion, key, extra)?;
                    }
                }
                if let Some(from) = trash_key.as_deref().filter(|from| *from != key) {
                    space.may_move_key(from, key)?;
                }
                if !is_deleted {
                    return Ok(());
                }
                key
            }
        };
        // Taking a name moves what was deleted there, as a new folder does.
        space.may_displace(&[&TreeChange::MakeDirectory { path: new_key.to_vec() }]).await
    }

    /// Completes the attributes of the version that a step may add.
    async fn prepare(&self, RewindStep { key, action, .. }: &mut RewindStep) -> Result<()> {
        let RewindAction::RestoreFile { extra, may_replace_original, .. } = action else { return Ok(()) };
        let Space { bucket, auth, .. } = &self.space;
        *may_replace_original = !extra.documents.contains_key(VERSION_NAME)
            && (self.is_administrator || self.space.require_purge(key).is_ok());
        let writer = Writer::Client { auth, operation: "Put", request_ids: None };
        let new = Extra { owner: extra.owner.clone(), ..inherited(std::mem::take(extra)) };
        let new = NewVersion { bucket, key, writer, extra: new, encryption: None, replica: None };
        extra.clone_from(self.space.gateway().prepare_version(new).await?.extra());
        Ok(())
    }

    /// Submits the steps that the caller may take. Returns whether all were applied.
    async fn submit(
        &self,
        steps: Vec<Planned>,
        request: &Request,
        locks: &Locks,
        report: &mut RestoreReport,
    ) -> Result<bool> {
        if steps.is_empty() {
            return Ok(true);
        }
        let (space, planned_count) = (&self.space, steps.len());
        let actor = Actor { author: space.auth.author().to_document(), action: None };
        let (mut requests, mut events) = (Vec::new(), Vec::new());
        for mut planned in steps {
            let event = event_of(&planned.step);
            if !self.allows(&event.key, change_of(&planned.step), &planned.access, locks).await?
                || !self.may_bring_back(&planned, locks).await?
            {
                continue;
            }
            self.prepare(&mut planned.step).await?;
            events.push((event, planned.is_aside));
            let change = ProtectionChange::Rewind {
                actor: actor.clone(),
                step: Box::new(planned.step),
                undoes: request.authors.clone(),
                is_privileged: self.is_administrator,
            };
            requests.push(command::Request::idempotent(change.of(space.bucket.bucket.id)));
        }
        if requests.is_empty() {
            return Ok(false);
        }
        let unconfirmed = space.recorder().pending(events.iter().map(|(event, _)| event.clone()).collect());
        let (outcomes, mut applied) = (space.meta().submit(requests).await?, Vec::new());
        for ((event, is_aside), outcome) in events.into_iter().zip(outcomes) {
            match outcome.accepted() {
                Err(rejection @ (Rejection::Full | Rejection::Superseded | Rejection::NoSuchBucket)) => {
                    return Err(rejection.into());
                }
                Err(_) => continue,
                Ok(_) if is_aside => {}
                Ok(_) if event.to.is_some() || event.key.ends_with(b"/") => report.names += 1,
                Ok(_) => {
                    report.files += 1;
                    report.removed += u32::from(event.action == FileAction::Delete);
                }
            }
            applied.push(event);
        }
        unconfirmed.discard();
        let is_whole = applied.len() == planned_count;
        space.recorder().record(applied);
        Ok(is_whole)
    }
}
