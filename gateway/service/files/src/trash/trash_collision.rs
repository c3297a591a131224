//! What was deleted gives way to what gets its name, and is called `NAME (deleted N)` from then on. Policies go by names: nobody
//! may take something out of their reach by that.

use crate::{
    Operation, Space, fail,
    tree::paths::{Destination, lost_race, with_slash},
};
use holdfast_gateway_bucket::{ErrorKind, Result, lifecycle::aside::MARK};
use holdfast_meta_raft_machine::{
    command::{MoveStep, Rejection, TreeChange},
    list::VersionShown,
    records::{Extra, Versioning},
};

/// Pages of versions that are judged for one name, at most.
const PAGES_MAX: usize = 100;

const GUARDED: &str =
    "a deleted file had this name, and an access policy restricts its versions: choose another name";

/// What has a name, or had it.
enum Had {
    /// It is there, or something in it.
    Live,
    /// The caller could read more of it by another name.
    Guarded,
    Harmless,
}

impl Space {
    /// Creates a missing folder if a deleted one has its name, which then gives way. A folder that comes only with its first
    /// file would share the deleted one's place in the trash, and continue the histories of its files.
    pub(crate) async fn replace_deleted_folder(&self, destination: &Destination) -> Result<()> {
        let Some(path) = &destination.missing_folder else { return Ok(()) };
        let key = with_slash(&self.to_key(path));
        if !self.has_restorable_deletes()
            || !self.is_allowed(Operation::Write, Some(&key))
            || self.trash_entry(&key).await?.is_none()
        {
            return Ok(());
        }
        match self.commit_guarded(vec![TreeChange::MakeDirectory { path: key }.into()]).await {
            // Another upload has created it, or a policy keeps the deleted one in its place. The write goes on in both cases.
            Err(error) if lost_race(&error) || error.kind() == ErrorKind::Invalid => Ok(()),
            created => created.map(drop),
        }
    }

    /// Refuses changes that would let the caller read what it may not, as that gives way.
    pub(crate) async fn may_displace(&self, changes: &[&TreeChange]) -> Result<()> {
        if self.bucket.config.versioning == Versioning::Off {
            return Ok(());
        }
        for (number, change) in changes.iter().enumerate() {
            let takes_name = matches!(change, TreeChange::MakeDirectory { .. } | TreeChange::Move { .. })
                || matches!(change, TreeChange::Transfer { step: MoveStep::Copy(moved), .. } if moved.depth == 0);
            if !takes_name {
                continue;
            }
            let path = change.path();
            let bare = path.strip_suffix(b"/").unwrap_or(path);
            // Every name that is concerned begins so.
            if !self.policies_vary_under(bare) {
                continue;
            }
            let before = &changes[..number];
            // Its history is not there yet to be judged.
            let arrives =
                |change: &&TreeChange| matches!(change, TreeChange::Move { to, .. } if is_at(to, bare));
            if before.iter().any(arrives) {
                return fail(ErrorKind::Invalid, GUARDED);
            }
            let frees = |change: &&TreeChange| {
                matches!(change, TreeChange::Move { .. } | TreeChange::RemoveFile { .. })
            };
            match self.had(bare, before.iter().any(frees)).await? {
                Had::Live => return Err(Rejection::Overtaken { at: number as u32 }.into()),
                Had::Guarded => return fail(ErrorKind::Invalid, GUARDED),
                Had::Harmless => {}
            }
        }
        Ok(())
    }

    /// Judges the file and the directory of a name. Where they `may_go` first, what is there counts as deleted.
    async fn had(&self, bare: &[u8], may_go: bool) -> Result<Had> {
        let mut had = Had::Harmless;
        'spellings: for prefix in [bare.to_vec(), [bare, b"/"].concat()] {
            let is_its = |shown: &&VersionShown| shown.key == prefix || prefix != bare;
            let (mut after, mut marker) = (Vec::new(), None);
            for _ in 0..PAGES_MAX {
                let (page, more) = self.history(&prefix, after, marker).await?;
                for shown in page.iter().filter(is_its).filter(|shown| !shown.marker) {
                    if shown.latest && !may_go {
                        return Ok(Had::Live);
                    }
                    if opens(self, bare, shown) {
                        had = Had::Guarded;
                    }
                }
                let Some(last) = page.last().filter(|last| more && is_its(last)) else { continue 'spellings };
                (after, marker) = (last.key.clone(), Some(last.name));
            }
            had = Had::Guarded;
        }
        Ok(had)
    }
}

/// Whether a key is that of a name, or in the directory of that name.
fn is_at(key: &[u8], bare: &[u8]) -> bool {
    matches!(key.strip_prefix(bare), Some([] | [b'/', ..]))
}

/// Whether the caller may not read a version, and could if its name gave way.
fn opens(space: &Space, bare: &[u8], shown: &VersionShown) -> bool {
    let then = [bare, MARK, b"0)", shown.key.strip_prefix(bare).unwrap_or_default()].concat();
    let object = Extra { owner: shown.owner.clone(), tags: shown.tags.clone(), ..Extra::default() };
    let may =
        |operation: Operation, key: &[u8]| space.is_allowed_on_object(operation, Some(key), Some(&object));
    [Operation::Read, Operation::ReadVersion]
        .into_iter()
        .any(|operation| !may(operation, &shown.key) && may(operation, &then))
}
