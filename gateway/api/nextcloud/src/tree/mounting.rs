//! Keeps a tree's mounts in step with the person's spaces and shares.

use super::{Branch, Tree, branch, try_again};
use crate::{
    error::{Result, fail, if_found},
    mounts::{MOUNTS_MAX, Mount, Mounts, NAME_BYTES_MAX, is_allowed_name},
};
use futures::future::try_join_all;
use holdfast_boxed::boxed;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{Space, SpaceOverview, composed};
use hyper::StatusCode;
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

/// Attempts at reading or changing the mounts while other requests change them.
const ATTEMPTS: usize = 8;

const SPACES_AT_ONCE: usize = 16;

/// What a person has of a space now.
enum Access {
    Open(Box<Space>),
    /// The person still belongs to this bucket, but a policy or a disabled account is in the way.
    Withheld(u64),
    Lost,
}

impl Access {
    fn bucket(&self) -> Option<u64> {
        match self {
            Self::Open(space) => Some(space.bucket().bucket.id.0),
            Self::Withheld(bucket) => Some(*bucket),
            Self::Lost => None,
        }
    }
}

impl Tree {
    /// Every mount that the person can open now.
    #[boxed]
    pub async fn mounted(&mut self) -> Result<Vec<Arc<Branch>>> {
        self.refresh().await?;
        Ok(self.mounts.active().filter_map(|mount| self.opened.get(&mount.space).cloned()).collect())
    }

    /// The mounts that this client sees but cannot open, so that it keeps its files. Call [`mounted`](Self::mounted) first.
    pub fn closed_mounts(&self) -> Vec<Mount> {
        let lost = self.mounts.lately_gone().filter(|_| self.is_phone);
        self.withheld.iter().chain(lost).cloned().collect()
    }

    /// Stops showing the closed mount with this name. Returns false if there is none.
    #[boxed]
    pub async fn dismiss_closed_mount(&mut self, name: &str) -> Result<bool> {
        if self.mounts.named(name).is_some() {
            self.refresh().await?;
        }
        let name = composed(name);
        let Some(closed) = self.closed_mounts().into_iter().find(|mount| mount.name == name) else {
            return Ok(false);
        };
        let mut mounts = self.mounts.clone();
        mounts.insert(Mount { gone_ms: Some(0), ..closed });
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
        renamed.retire(&mount.space, 0);
        let is_shown = |other: &Mount| other.gone_ms.is_none() || self.mounts.lost(&other.name).is_some();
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

    /// `None` if the person cannot open the mount now.
    #[boxed]
    pub(super) async fn open_mount(&mut self, mount: &Mount) -> Result<Option<Arc<Branch>>> {
        if !self.is_refreshed
            && !self.opened.contains_key(&mount.space)
            && let Access::Open(space) = self.access(&mount.space).await?
            && space.bucket().bucket.id.0 == mount.bucket
        {
            self.opened.insert(mount.space.clone(), branch(*space, Some(mount.clone())));
        }
        Ok(self.opened.get(&mount.space).cloned())
    }

    async fn access(&self, name: &str) -> Result<Access> {
        if self.is_personal(name) {
            return Ok(Access::Lost);
        }
        // Opening takes several reads, and a shared folder or file that moves between them looks missing.
        let (can_move, mut is_deleted) = (Mount::is_movable(name), false);
        for _ in 0..if can_move { ATTEMPTS } else { 1 } {
            let space = if_found(self.files.open(&self.caller, name).await)?;
            is_deleted = space.is_some();
            if let Some(space) = space
                && (!can_move || space.stat_with_totals(b"").await?.is_some())
            {
                return Ok(Access::Open(Box::new(space)));
            }
        }
        let bucket = self.files.belongs_to(&self.caller, name).await?.filter(|_| !is_deleted);
        Ok(bucket.map_or(Access::Lost, |bucket| Access::Withheld(bucket.0)))
    }

    /// Names new spaces, marks lost ones as gone, and opens the rest. Each known mount is tried, because the list of spaces
    /// is cut at a limit, and can miss a folder that is being moved.
    #[boxed]
    pub(super) async fn refresh(&mut self) -> Result<()> {
        if self.is_refreshed {
            return Ok(());
        }
        let listed = self.files.space_overview(&self.caller).await?;
        for _ in 0..ATTEMPTS {
            let known = self.mounts.active().map(|mount| &mount.space);
            let names = known.chain(listed.iter().take(MOUNTS_MAX).map(|space| &space.id)).cloned();
            let names = Vec::from_iter(names.collect::<BTreeSet<String>>());
            let mut found = HashMap::new();
            for some in names.chunks(SPACES_AT_ONCE) {
                let reads: Vec<_> = some.iter().map(|name| self.access(name)).collect();
                found.extend(some.iter().cloned().zip(try_join_all(reads).await?));
            }
            let mounts = self.updated_mounts(&listed, &found).await?;
            if mounts != self.mounts && !mounts.store(&self.records(), &self.mounts).await? {
                self.mounts = Mounts::load(&self.records()).await?;
                continue;
            }
            self.opened.clear();
            for mount in mounts.active().cloned() {
                match found.remove(&mount.space) {
                    Some(Access::Open(space)) => {
                        self.opened.insert(mount.space.clone(), branch(*space, Some(mount)));
                    }
                    Some(Access::Withheld(_) | Access::Lost) | None => self.withheld.push(mount),
                }
            }
            (self.mounts, self.is_refreshed) = (mounts, true);
            return Ok(());
        }
        try_again()
    }

    async fn updated_mounts(
        &self,
        listed: &[SpaceOverview],
        found: &HashMap<String, Access>,
    ) -> Result<Mounts> {
        let mut mounts = self.mounts.clone();
        for mount in &self.mounts.0 {
            match found.get(&mount.space).map(Access::bucket) {
                Some(Some(bucket)) if bucket != mount.bucket => mounts.retire(&mount.space, unix_ms()),
                Some(None) => mounts.mark_gone(&mount.space, unix_ms()),
                Some(Some(_)) | None => {}
            }
        }
        for space in listed {
            if let Some(Access::Open(open)) = found.get(&space.id)
                && mounts.0.len() < MOUNTS_MAX
                && !mounts.active().any(|mount| mount.space == space.id)
            {
                mounts.insert(self.free_mount(&mounts, space, open.bucket().bucket.id.0).await?);
            }
        }
        Ok(mounts)
    }

    /// A mount for a new or returning space. A returning one gets its former name if that is still free.
    async fn free_mount(&self, mounts: &Mounts, space: &SpaceOverview, bucket: u64) -> Result<Mount> {
        let candidate = |number| Mount::candidate(space, bucket, number);
        let former = mounts.0.iter().find(|mount| mount.space == space.id);
        let former = former.map(|former| Mount { name: former.name.clone(), ..candidate(1) });
        for mount in former.into_iter().chain((1..=MOUNTS_MAX).map(candidate)) {
            if !mounts.is_reserved(&mount.name, &space.id) && !self.has_personal(&mount.name).await? {
                return Ok(mount);
            }
        }
        // The personal entry is then shown under another name.
        Ok(candidate(rand::random::<u32>() as usize))
    }
}
