//! The file service's locks, as a lock system for dav-server.

use crate::{
    error::Result,
    session::{Location, Session},
};
use dav_server::{
    davpath::DavPath,
    ls::{DavLock, DavLockSystem, LsFuture},
};
use futures::{FutureExt, future::ready};
use holdfast_boxed::boxed;
use holdfast_gateway_files::{Lock, NewLock};
use std::{fmt, sync::Arc, time::Duration};
use xmltree::{Element, EmitterConfig, Namespace};

type Outcome<T, E> = std::result::Result<T, E>;

#[derive(Clone)]
pub(crate) struct LockSystem(pub Arc<Session>);

impl fmt::Debug for LockSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LockSystem")
    }
}

fn owner_xml(owner: &Element) -> Option<String> {
    // dav-server has given the element this prefix, without declaring it.
    let mut owner = owner.clone();
    owner.namespaces.get_or_insert_with(Namespace::empty).force_put("D", "DAV:");
    let mut xml = Vec::new();
    owner.write_with_config(&mut xml, EmitterConfig::new().write_document_declaration(false)).ok()?;
    String::from_utf8(xml).ok()
}

fn shown(lock: &Lock, root: DavPath) -> DavLock {
    DavLock {
        token: lock.token.clone(),
        owner: lock.note.as_ref().and_then(|xml| Element::parse(xml.as_bytes()).ok()).map(Box::new),
        timeout: Some(lock.time_left()),
        shared: lock.shared,
        deep: lock.deep,
        ..conflict(&root)
    }
}

/// dav-server wants the conflicting lock with each refusal, and does not look at it.
fn conflict(path: &DavPath) -> DavLock {
    DavLock {
        token: String::new(),
        path: Box::new(path.clone()),
        principal: None,
        owner: None,
        timeout_at: None,
        timeout: None,
        shared: false,
        deep: false,
    }
}

impl LockSystem {
    #[boxed]
    async fn take(&self, path: &DavPath, new: NewLock) -> Result<Option<DavLock>> {
        let at = Location::of(path)?;
        let lock = self.0.space(&at).await?.lock(&at.path, new).await?;
        // Locking a new name goes on to create the file.
        self.0.cache().lock_tokens.extend(lock.iter().map(|lock| lock.token.clone()));
        Ok(lock.map(|lock| shown(&lock, path.clone())))
    }

    #[boxed]
    async fn extend(
        &self,
        path: &DavPath,
        token: &str,
        timeout: Option<Duration>,
    ) -> Result<Option<DavLock>> {
        let at = Location::of(path)?;
        let Some(lock) = self.0.space(&at).await?.refresh_lock(&at.path, token, timeout).await? else {
            return Ok(None);
        };
        let root = Location { path: self.0.locks(&at).await?.root_of(&lock), ..at };
        Ok(Some(shown(&lock, root.shown(&self.0.asked.base)?)))
    }

    #[boxed]
    async fn release(&self, path: &DavPath, token: &str) -> Result<bool> {
        let at = Location::of(path)?;
        Ok(self.0.space(&at).await?.unlock(&at.path, token).await?)
    }

    #[boxed]
    async fn covering(&self, path: &DavPath) -> Result<Vec<DavLock>> {
        let at = Location::of(path)?;
        // The list of spaces does not open each of them.
        if at.is_root() || self.0.asked.target.is_root() {
            return Ok(Vec::new());
        }
        let locks = self.0.locks(&at).await?;
        let show = |lock| {
            let root = Location { space: at.space.clone(), path: locks.root_of(lock) };
            Ok(shown(lock, root.shown(&self.0.asked.base)?))
        };
        locks.covering(&at.path).map(show).collect()
    }

    #[boxed]
    async fn may_change(&self, path: &DavPath, deep: bool, tokens: &[String]) -> Result<bool> {
        let at = Location::of(path)?;
        let locks = self.0.locks(&at).await?;
        // Adding or removing a name also changes its folder.
        let changes_folder = deep || self.0.entry(&at).await?.is_none();
        let folder = &at.path[..at.path.iter().rposition(|byte| *byte == b'/').unwrap_or(0)];
        Ok(locks.allow(&at.path, deep, tokens) && (!changes_folder || locks.allow(folder, false, tokens)))
    }
}

impl DavLockSystem for LockSystem {
    fn lock(
        &self,
        path: &DavPath,
        _: Option<&str>,
        owner: Option<&Element>,
        lifetime: Option<Duration>,
        shared: bool,
        deep: bool,
    ) -> LsFuture<'_, Outcome<DavLock, DavLock>> {
        let (path, new) = (path.clone(), NewLock { note: owner.and_then(owner_xml), shared, deep, lifetime });
        async move { self.0.record(self.take(&path, new).await).flatten().ok_or_else(|| conflict(&path)) }
            .boxed()
    }

    fn unlock(&self, path: &DavPath, token: &str) -> LsFuture<'_, Outcome<(), ()>> {
        let (path, token) = (path.clone(), token.to_owned());
        async move { self.0.record(self.release(&path, &token).await).filter(|done| *done).map(drop).ok_or(()) }
            .boxed()
    }

    fn refresh(
        &self,
        path: &DavPath,
        token: &str,
        timeout: Option<Duration>,
    ) -> LsFuture<'_, Outcome<DavLock, ()>> {
        let (path, token) = (path.clone(), token.to_owned());
        async move { self.0.record(self.extend(&path, &token, timeout).await).flatten().ok_or(()) }.boxed()
    }

    /// With `is_condition`, dav-server asks whether a token of an If header is that of a lock on the path.
    fn check(
        &self,
        path: &DavPath,
        _: Option<&str>,
        is_condition: bool,
        deep: bool,
        tokens: &[String],
    ) -> LsFuture<'_, Outcome<(), DavLock>> {
        let (path, tokens) = (path.clone(), tokens.to_vec());
        async move {
            let passes = if is_condition {
                self.covering(&path).await.map(|locks| locks.iter().any(|lock| tokens.contains(&lock.token)))
            } else {
                self.may_change(&path, deep, &tokens).await
            };
            if self.0.record(passes) == Some(true) { Ok(()) } else { Err(conflict(&path)) }
        }
        .boxed()
    }

    fn discover(&self, path: &DavPath) -> LsFuture<'_, Vec<DavLock>> {
        let path = path.clone();
        async move { self.0.record(self.covering(&path).await).unwrap_or_default() }.boxed()
    }

    /// Part of the dry run. The locks are released after the real change.
    fn delete(&self, _: &DavPath) -> LsFuture<'_, Outcome<(), ()>> {
        ready(Ok(())).boxed()
    }
}
