//! The one tree that an app sees: the personal space, with a folder at its top for every other space and share.
//!
//! A path here has no slash at either end, and is empty for the root.

mod mounting;

use crate::{
    Session,
    error::{Result, fail, if_found, not_found},
    item::{Item, MOUNT_IDS},
    mounts::{Mount, Mounts},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::rates::Payer;
use holdfast_gateway_files::{Caller, Files, Located, Space};
use holdfast_gateway_identity::attached::Attached;
use hyper::StatusCode;
use std::{collections::HashMap, sync::Arc};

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
        let can_move = self.branch.mount.as_ref().is_some_and(|mount| Mount::is_movable(&mount.space));
        if can_move {
            let is_in_place = self.space().stat_with_totals(b"").await?.is_some();
            if !is_in_place || self.space().stat_with_totals(&self.path).await?.is_some() {
                return try_again();
            }
        }
        not_found()
    }

    /// The file or folder at this place, if there is one. A folder's entry includes its totals.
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

/// Either part may be empty, as for the root and for the top of a mount.
fn join(folder: &str, name: &str) -> String {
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
    /// The mounts that the person still has, but may not open now. Known after a refresh.
    withheld: Vec<Mount>,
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
        Ok(Self {
            files,
            caller,
            personal,
            mounts,
            opened: HashMap::new(),
            withheld: Vec::new(),
            is_refreshed: false,
            is_phone,
        })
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
        // A script may name a new or returning share before any app has listed the root.
        let may_be_mount = first.ends_with(')') || self.mounts.is_reserved(first, "");
        if self.mounts.named(first).is_none() && may_be_mount && !self.has_personal(first).await? {
            self.refresh().await?;
        }
        if let Some(mount) = self.mounts.named(first).cloned() {
            if let Some(branch) = self.open_mount(&mount).await? {
                return Ok(Place { branch, path: rest.into(), shown: shown.to_owned() });
            }
            self.refresh().await?;
            if self.withheld.iter().any(|withheld| withheld.space == mount.space) {
                let message = "a policy or a disabled account keeps you from this folder for now: ask its owner or \
                               an administrator";
                return fail(StatusCode::FORBIDDEN, message);
            }
            // Otherwise the name now belongs to the personal space, where the desktop app saves its unsynced files.
            if self.mounts.named(first).is_some() {
                return try_again();
            }
        }
        if self.is_phone && self.mounts.lost(first).is_some() {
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
        Ok(Place {
            branch,
            path: join(self.mounts.stored_name(first, self.is_phone), rest).into(),
            shown: shown.to_owned(),
        })
    }

    /// The place of a path in a branch. `None` if the path is not UTF-8.
    pub fn place_in(&self, branch: &Arc<Branch>, path: &[u8]) -> Option<Place> {
        let text = str::from_utf8(path).ok()?;
        let shown = match &branch.mount {
            Some(mount) => join(&mount.name, text),
            None => {
                let (first, rest) = text.split_once('/').unwrap_or((text, ""));
                join(&self.mounts.shown_name(first, self.is_phone), rest)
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
        let Some(mount) = self.mounts.active().find(|mount| mount.space == space).cloned() else {
            return Ok(None);
        };
        self.open_mount(&mount).await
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
}

fn branch(space: Space, mount: Option<Mount>) -> Arc<Branch> {
    Arc::new(Branch { access_tag: space.access_tag(), space, mount })
}

pub(crate) fn try_again<T>() -> Result<T> {
    fail(StatusCode::SERVICE_UNAVAILABLE, "your spaces and shares are changing: try again")
}
