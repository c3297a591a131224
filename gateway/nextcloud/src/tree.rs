//! The one tree that an app sees: the personal space, with a folder at its top for every other space and share.
//!
//! A path here has no slash at either end, and is empty for the root.

use crate::{
    Session,
    error::{Result, fail, if_found, not_found},
    item::{Item, MOUNT_IDS},
    mounts::{MOUNTS_MAX, Mount, Mounts, NAME_BYTES_MAX, is_allowed_name},
};
use async_recursion::async_recursion as boxed;
use futures::future::try_join_all;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::rates::Payer;
use holdfast_gateway_files::{Caller, Files, Located, Space, SpaceOverview, composed};
use holdfast_gateway_identity::attached::Attached;
use hyper::StatusCode;
use std::{collections::HashMap, sync::Arc};

/// Attempts at reading or changing the mounts while other requests change them.
const ATTEMPTS: usize = 8;

const SPACES_AT_ONCE: usize = 16;

/// An open space, and where it is in the tree.
pub(crate) struct Branch {
    pub space: Space,
    /// `None` for the personal space.
    pub mount: Option<Mount>,
    /// Changes with the caller's permissions in the space.
    pub access_tag: u64,
}

/// Where a path of the tree leads. There may be nothing yet.
#[derive(Clone)]
pub(crate) struct Place {
    pub branch: Arc<Branch>,
    /// The path in the space.
    pub path: Vec<u8>,
    /// The path in the tree.
    pub shown: String,
}

impl Place {
    pub fn space(&self) -> &Space {
        &self.branch.space
    }

    /// Whether this is the root, or the folder of a mount.
    pub fn is_top(&self) -> bool {
        self.path.is_empty()
    }

    /// The error for a place that has nothing. Apps delete their copy after a 404, so it must not come from a shared folder
    /// or file that was moved after it was opened.
    pub async fn missing<T>(&self) -> Result<T> {
        let can_move = self.branch.mount.as_ref().is_some_and(Mount::can_move);
        if can_move {
            let is_in_place = self.space().stat_with_totals(b"").await?.is_some();
            if !is_in_place || self.space().stat_with_totals(&self.path).await?.is_some() {
                return try_again();
            }
        }
        not_found()
    }

    /// What is there now. A folder has its totals.
    #[boxed]
    pub async fn item(&self) -> Result<Option<Item>> {
        let entry = self.space().stat_with_totals(&self.path).await?;
        Ok(entry.map(|entry| Item { place: self.clone(), entry }))
    }

    pub async fn existing_item(&self) -> Result<Item> {
        match self.item().await? {
            Some(item) => Ok(item),
            None => self.missing().await,
        }
    }
}

pub(crate) fn join(folder: &str, name: &str) -> String {
    if folder.is_empty() || name.is_empty() { [folder, name].concat() } else { format!("{folder}/{name}") }
}

/// A person's tree, for one request.
pub(crate) struct Tree {
    files: Files,
    caller: Caller,
    /// `None` if a policy or a cap leaves the person without a personal space.
    personal: Option<Arc<Branch>>,
    mounts: Mounts,
    /// By the name of the space.
    opened: HashMap<String, Arc<Branch>>,
    is_refreshed: bool,
    is_phone: bool,
}

impl Tree {
    #[boxed]
    pub async fn open(session: &Session) -> Result<Self> {
        let (files, caller) = (session.files.clone(), session.caller.clone());
        let records = Attached::of_user(files.gateway().meta(), &caller.user);
        let personal = async { Ok(files.open_personal_space(&caller).await?) };
        let (personal, mounts) = futures::try_join!(personal, Mounts::load(&records))?;
        let personal = personal.map(|space| branch(space, None));
        let is_phone = session.request.is_phone();
        Ok(Self { files, caller, personal, mounts, opened: HashMap::new(), is_refreshed: false, is_phone })
    }

    pub fn personal(&self) -> Option<&Arc<Branch>> {
        self.personal.as_ref()
    }

    /// Where a path leads. The request counts towards that space's rate limit.
    #[boxed]
    pub async fn place(&mut self, shown: &str) -> Result<Place> {
        let place = self.resolve(shown).await?;
        self.files.gateway().charge(Payer::Bucket(&place.space().bucket().bucket.name)).await?;
        Ok(place)
    }

    async fn resolve(&mut self, shown: &str) -> Result<Place> {
        let (first, rest) = shown.split_once('/').unwrap_or((shown, ""));
        // A script may name a new share before any app has listed the root.
        if first.ends_with(')') && self.mounts.named(first).is_none() && !self.has_personal(first).await? {
            self.refresh().await?;
        }
        if let Some(mount) = self.mounts.named(first).cloned() {
            if let Some(branch) = self.open_mount(&mount).await? {
                self.opened.insert(mount.space, branch.clone());
                return Ok(Place { branch, path: rest.into(), shown: shown.to_owned() });
            }
            // The name now belongs to the personal space, where the desktop app saves the files that it had not synced.
            self.refresh().await?;
            if self.mounts.named(first).is_some() {
                return try_again();
            }
        }
        if self.lost_mount(first).await?.is_some() {
            let message = "you no longer have access to this folder: save the files that you changed elsewhere, \
                           then delete the folder";
            return fail(StatusCode::FORBIDDEN, message);
        }
        let Some(branch) = self.personal.clone() else {
            return fail(
                StatusCode::FORBIDDEN,
                "you have no personal space: use a folder of a team or a share",
            );
        };
        Ok(Place { branch, path: join(self.mounts.stored_name(first), rest).into(), shown: shown.to_owned() })
    }

    /// The place of a path in a branch. `None` if the path is not UTF-8.
    pub fn place_in(&self, branch: &Arc<Branch>, path: &[u8]) -> Option<Place> {
        let text = str::from_utf8(path).ok()?;
        let shown = match &branch.mount {
            Some(mount) => join(&mount.name, text),
            None => {
                let (first, rest) = text.split_once('/').unwrap_or((text, ""));
                join(&self.mounts.shown_name(first), rest)
            }
        };
        Some(Place { branch: branch.clone(), path: path.to_vec(), shown })
    }

    /// The branch of a space, named as `Files::locate` and `Files::space_overview` name it.
    #[boxed]
    pub async fn branch_of(&mut self, space: &str) -> Result<Option<Arc<Branch>>> {
        if self.is_personal(space) {
            return Ok(self.personal.clone());
        }
        if !self.mounts.active().any(|mount| mount.space == space) {
            self.refresh().await?;
        }
        let Some(mount) = self.mounts.active().find(|mount| mount.space == space) else { return Ok(None) };
        let branch = self.open_mount(mount).await?;
        self.opened.extend(branch.clone().map(|branch| (space.to_owned(), branch)));
        Ok(branch)
    }

    /// The item for a result of a search or another lookup. `None` if the tree cannot show it.
    pub async fn item_of(&mut self, located: Located) -> Result<Option<Item>> {
        let branch = self.branch_of(&located.space).await?;
        let place = branch.and_then(|branch| self.place_in(&branch, &located.path));
        Ok(place.map(|place| Item { place, entry: located.entry }))
    }

    /// The item with this `oc:fileid`, if the caller can reach it.
    #[boxed]
    pub async fn item_with_id(&mut self, id: u64) -> Result<Option<Item>> {
        if id & MOUNT_IDS == 0 {
            let Some(located) = if_found(self.files.locate(&self.caller, NodeId(id)).await)? else {
                return Ok(None);
            };
            return self.item_of(located).await;
        }
        let mut branches = self.mounted().await?;
        branches.extend(self.personal.clone());
        let top =
            branches.iter().find(|branch| branch.top_id() == id).and_then(|top| self.place_in(top, b""));
        match top {
            Some(place) => place.item().await,
            None => Ok(None),
        }
    }

    /// Every mount that the person has now.
    #[boxed]
    pub async fn mounted(&mut self) -> Result<Vec<Arc<Branch>>> {
        self.refresh().await?;
        let branch = |mount: &Mount| self.opened.get(&mount.space).cloned().map_or_else(try_again, Ok);
        self.mounts.active().map(branch).collect()
    }

    /// The lost spaces that this client still sees. See [`Mounts::lately_gone`].
    pub async fn lost_mounts(&self) -> Result<Vec<Mount>> {
        let mut lost = Vec::new();
        for mount in self.mounts.lately_gone() {
            lost.extend(self.lost_mount(&mount.name).await?.cloned());
        }
        Ok(lost)
    }

    async fn lost_mount(&self, name: &str) -> Result<Option<&Mount>> {
        let name = composed(name);
        let lost = self.mounts.lately_gone().find(|mount| self.is_phone && mount.name == name);
        Ok(if lost.is_some() && !self.has_personal(&name).await? { lost } else { None })
    }

    /// Stops showing the lost space with this name. Returns false if there is none.
    pub async fn dismiss_lost_mount(&self, name: &str) -> Result<bool> {
        let Some(lost) = self.lost_mount(name).await? else { return Ok(false) };
        let mut mounts = self.mounts.clone();
        mounts.insert(Mount { gone_ms: Some(0), ..lost.clone() });
        if mounts.store(&self.records(), &self.mounts).await? { Ok(true) } else { try_again() }
    }

    /// Gives a mount another name. Only this person sees it.
    #[boxed]
    pub async fn rename_mount(&mut self, mount: &Mount, name: &str) -> Result<()> {
        if !is_allowed_name(name) {
            let message = format!(
                "this folder's name must be one line of at most {NAME_BYTES_MAX} bytes that does not end with [personal]"
            );
            return fail(StatusCode::BAD_REQUEST, message);
        }
        let name = composed(name);
        let mut renamed = self.mounts.clone();
        let is_shown =
            |other: &Mount| other.gone_ms.is_none() || self.mounts.lately_gone().any(|lost| lost == other);
        renamed.0.retain(|other| is_shown(other) || other.name.to_lowercase() != name.to_lowercase());
        if renamed.is_reserved(&name, &mount.space) || self.has_personal(&name).await? {
            return fail(StatusCode::PRECONDITION_FAILED, "a file or folder has this name: choose another");
        }
        renamed.insert(Mount { name, ..mount.clone() });
        if !renamed.store(&self.records(), &self.mounts).await? {
            return try_again();
        }
        self.mounts = renamed;
        self.opened.remove(&mount.space);
        Ok(())
    }

    fn records(&self) -> Attached {
        Attached::of_user(self.files.gateway().meta(), &self.caller.user)
    }

    fn is_personal(&self, space: &str) -> bool {
        self.personal.as_ref().is_some_and(|personal| personal.space.bucket().bucket.name == space)
    }

    async fn has_personal(&self, name: &str) -> Result<bool> {
        let Some(personal) = &self.personal else { return Ok(false) };
        Ok(personal.space.stat(name.as_bytes()).await?.is_some())
    }

    /// `None` if the person has lost the space.
    async fn open_mount(&self, mount: &Mount) -> Result<Option<Arc<Branch>>> {
        if self.is_personal(&mount.space) {
            return Ok(None);
        }
        if let Some(known) = self.opened.get(&mount.space) {
            return Ok(Some(branch(known.space.clone(), Some(mount.clone()))));
        }
        // Opening takes several reads, and a shared folder or file that moves between them looks missing.
        for _ in 0..if mount.can_move() { ATTEMPTS } else { 1 } {
            if let Some(space) = if_found(self.files.open(&self.caller, &mount.space).await)?
                && (!mount.can_move() || space.stat_with_totals(b"").await?.is_some())
            {
                return Ok(Some(branch(space, Some(mount.clone()))));
            }
        }
        Ok(None)
    }

    /// Names new spaces, marks lost ones as gone, and opens all. A mount is gone only if it cannot be opened: the list of
    /// spaces is cut at a limit, and can miss a folder that is being moved.
    #[boxed]
    async fn refresh(&mut self) -> Result<()> {
        if self.is_refreshed {
            return Ok(());
        }
        let spaces = self.files.space_overview(&self.caller).await?;
        for _ in 0..ATTEMPTS {
            let mut mounts = self.mounts.clone();
            for space in spaces.iter().filter(|space| !self.is_personal(&space.id)) {
                if mounts.0.len() < MOUNTS_MAX && !mounts.active().any(|mount| mount.space == space.id) {
                    mounts.insert(self.free_mount(&mounts, space).await?);
                }
            }
            let active: Vec<Mount> = mounts.active().cloned().collect();
            for some in active.chunks(SPACES_AT_ONCE) {
                let opening: Vec<_> = some.iter().map(|mount| self.open_mount(mount)).collect();
                for (mount, branch) in some.iter().zip(try_join_all(opening).await?) {
                    match branch {
                        Some(branch) => drop(self.opened.insert(mount.space.clone(), branch)),
                        None if self.mounts.0.contains(mount) => mounts.mark_gone(&mount.space),
                        // It is listed but denied, and has not been shown since the last refresh.
                        None => match self.mounts.0.iter().find(|old| old.space == mount.space) {
                            Some(old) => mounts.insert(old.clone()),
                            None => mounts.0.retain(|new| new != mount),
                        },
                    }
                }
            }
            if mounts == self.mounts || mounts.store(&self.records(), &self.mounts).await? {
                (self.mounts, self.is_refreshed) = (mounts, true);
                return Ok(());
            }
            self.mounts = Mounts::load(&self.records()).await?;
        }
        try_again()
    }

    /// A mount for a new or returning space. A returning one gets its former name if that is still free.
    async fn free_mount(&self, mounts: &Mounts, space: &SpaceOverview) -> Result<Mount> {
        let former = mounts.0.iter().find(|mount| mount.space == space.id);
        let former = former.map(|former| Mount { name: former.name.clone(), ..Mount::candidate(space, 1) });
        for mount in former.into_iter().chain((1..=MOUNTS_MAX).map(|number| Mount::candidate(space, number)))
        {
            if !mounts.is_reserved(&mount.name, &space.id) && !self.has_personal(&mount.name).await? {
                return Ok(mount);
            }
        }
        // The personal entry is then shown under another name.
        Ok(Mount::candidate(space, rand::random::<u32>() as usize))
    }
}

fn branch(space: Space, mount: Option<Mount>) -> Arc<Branch> {
    Arc::new(Branch { access_tag: space.access_tag(), space, mount })
}

pub(crate) fn try_again<T>() -> Result<T> {
    fail(StatusCode::SERVICE_UNAVAILABLE, "your spaces and shares are changing: try again")
}
