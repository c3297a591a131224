//! Restricts folders, and applies the restrictions to a space's lookups and queries.

pub(crate) mod readers;

use crate::{
    FolderAccess, Operation, Role, Space, fail,
    tree::paths::{Node, kept_changing, not_found, quoted, with_slash},
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{
    BucketView, ErrorKind, Result, grants, restricted::ask_as, settings::Ownership,
};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    activity::DetailedPage,
    ask::{DetailedEvents, LookedUp},
    cluster_version::RESTRICTED_FOLDERS,
    command::{Command, Rejection, ShareChange},
    records::{Members, Restriction},
    restrictions::{FOLDERS_MAX, Limited, MEMBERS_MAX},
};
use std::sync::Arc;

/// A restricted folder, as its managers see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestrictedFolder {
    /// Ends with a slash.
    pub path: Vec<u8>,
    pub in_trash: bool,
    pub members: Vec<(String, Role)>,
}

impl Space {
    /// Runs a query without what is closed to the caller.
    pub(crate) async fn ask<Q: Limited>(&self, query: Q) -> Result<Q::Answer> {
        Ok(ask_as(&self.meta(), self.auth.clearance(), query).await?)
    }

    async fn look_up_with_view(&self, key: Option<&[u8]>) -> Result<(Arc<BucketView>, LookedUp)> {
        match self.gateway().lookup(&self.bucket.bucket.name, key.map(|key| (key.to_vec(), None))).await? {
            (Some(view), found) if view.bucket.id == self.bucket.bucket.id => Ok((view, found)),
            _ => fail(ErrorKind::NotFound, "the space no longer exists"),
        }
    }

    /// The newest version of a key, unless it is in a closed folder. That is judged as of the lookup, because such a folder
    /// can have been renamed since the space was opened.
    pub(crate) async fn look_up(&self, key: &[u8]) -> Result<LookedUp> {
        let (view, found) = self.look_up_with_view(Some(key)).await?;
        let is_closed = self.auth.clearance_in(&view).is_some_and(|clearance| clearance.closes(key));
        Ok(if is_closed { LookedUp::NoKey } else { found })
    }

    /// The events below the key `base`, without those in closed folders.
    pub(crate) async fn events(&self, base: Vec<u8>, before: Option<u64>) -> Result<DetailedPage> {
        let (mut events, next) =
            self.meta().ask(DetailedEvents { bucket: self.bucket.bucket.id, base, before }).await?;
        if self.auth.clearance().is_some() {
            // Read second, so that it knows every key that a closed folder has in these events.
            let (view, _) = self.look_up_with_view(None).await?;
            if let Some(clearance) = self.auth.clearance_in(&view) {
                events.retain(|of| !clearance.hides_record(&of.event.key, of.event.number));
                for of in &mut events {
                    // A move's record follows the change of the restrictions.
                    of.from.take_if(|from| clearance.hides_record(from, of.event.number.saturating_sub(2)));
                }
            }
        }
        Ok((events, next))
    }

    /// Changes when a folder is opened or closed to the caller, who must then list the space again. It is 0 if none is closed.
    pub fn closed_digest(&self) -> u32 {
        self.auth.clearance().map_or(0, |clearance| clearance.digest())
    }

    /// What the caller may do in the folder at `path`, if it or one above it is restricted.
    pub fn folder_access(&self, path: &[u8]) -> Option<FolderAccess> {
        let key = if path.is_empty() { self.base.clone() } else { with_slash(&self.to_key(path)) };
        self.auth.folder_access(&key).or(self.bucket.is_restricted(&key).then_some(FolderAccess::Editor))
    }

    /// Whether `path`, which ends with a slash, has a list of its own. The folder may be in the trash, or have left the
    /// path. The caller must be able to read its content, or `with_closed` to see its name.
    pub fn is_restricted_folder(&self, path: &[u8], with_closed: bool) -> bool {
        let key = self.to_key(path);
        let is_only_named = self.auth.clearance().is_some_and(|it| it.closes(&key) && !it.hides(&key));
        self.restrictions_around(&key).iter().any(|record| record.path.as_ref() == Some(&key))
            && (with_closed && is_only_named || self.is_allowed(Operation::Read, Some(&key)))
    }

    /// Whether a copy of the folder at `path`, which ends with a slash, would open a restricted folder.
    pub fn has_restricted_folder(&self, path: &[u8]) -> bool {
        self.restricted_below(&self.to_key(path))
            .into_iter()
            .any(|key| self.is_allowed(Operation::Read, Some(key)))
    }

    /// The restricted folders at and below the key of a folder that are not in the trash.
    pub(crate) fn restricted_below(&self, key: &[u8]) -> Vec<&[u8]> {
        let all = self.bucket.restricted.iter().flat_map(|folders| folders.below(key));
        all.filter(|(_, record)| !record.is_deleted).map(|(path, _)| path).collect()
    }

    /// Moving or deleting a folder takes the restricted folders in it along, and changes the folder above it.
    pub(crate) fn require_restricted_detach(&self, key: &[u8]) -> Result<()> {
        let (Some(clearance), Some(name)) = (self.auth.clearance(), key.strip_suffix(b"/")) else {
            return Ok(());
        };
        for path in self.restricted_below(key) {
            if clearance.access(path) != Some(FolderAccess::Editor) {
                let text = match path == key {
                    true => {
                        "this folder is restricted, and you may not change it: ask a manager of the space"
                            .to_owned()
                    }
                    false => format!(
                        "{} contains a restricted folder that you may not change: ask a manager of the space",
                        quoted(name)
                    ),
                };
                return fail(ErrorKind::Denied, text);
            }
            if path == key {
                self.require(Operation::Delete, Some(name))?;
            }
        }
        Ok(())
    }

    /// A deep lock on the folder at `path` would bind the members of the restricted folders in it.
    pub(crate) fn require_lockable(&self, path: &[u8]) -> Result<()> {
        let key = if path.is_empty() { self.base.clone() } else { with_slash(&self.to_key(path)) };
        if self.restricted_below(&key).into_iter().all(|path| self.may_write_key(path)) {
            return Ok(());
        }
        fail(
            ErrorKind::Denied,
            "this folder contains a restricted folder that you may not change: lock single files",
        )
    }

    /// Refuses to make new folders from restricted ones, which would be open. A closed one is copied empty.
    pub(crate) fn require_no_restricted_copy(&self, key: &[u8]) -> Result<()> {
        if self.restricted_below(&with_slash(key)).into_iter().all(|path| self.auth.is_closed(path)) {
            return Ok(());
        }
        let text = format!(
            "{} is or contains a restricted folder, and its copy would be open: create and restrict a folder at the \
             destination, and then copy or move the files into it",
            quoted(key)
        );
        fail(ErrorKind::Invalid, text)
    }

    /// Refuses a share that would give nothing.
    pub(crate) fn require_listed(&self, key: &[u8], recipient: &str) -> Result<()> {
        let (identities, config) = (self.gateway().identities.directory.now(), &self.bucket.config);
        let subjects = identities.subjects_of(recipient);
        let lists =
            |record: &Restriction| subjects.iter().any(|subject| record.members.contains_key(subject));
        if self.bucket.restricted.iter().flat_map(|folders| folders.around(key)).all(lists)
            || grants::manages(&identities, recipient, self.bucket.bucket.id, &config.owner)
        {
            return Ok(());
        }
        let text = format!("the folder is restricted: a manager must first add {recipient} to its list");
        fail(ErrorKind::Invalid, text)
    }

    /// The restrictions that apply to the file or folder with this key, from the outermost on.
    pub fn restrictions_around(&self, key: &[u8]) -> Vec<&Restriction> {
        self.bucket.restricted.iter().flat_map(|folders| folders.around(key)).collect()
    }

    /// The space's restricted folders, by path.
    ///
    /// # Errors
    /// If the caller is neither the owner nor a manager.
    pub fn list_restrictions(&self) -> Result<Vec<RestrictedFolder>> {
        self.require_owner()?;
        let all = self.bucket.restricted.iter().flat_map(|folders| folders.below(&self.base));
        let describe = |(path, record): (&[u8], &Restriction)| RestrictedFolder {
            path: self.to_path(path.to_vec()),
            in_trash: record.is_deleted,
            members: record
                .members
                .iter()
                .map(|(member, writes)| (member.clone(), Role::of_guest(*writes)))
                .collect(),
        };
        Ok(all.map(describe).collect())
    }

    /// Restricts the folder at `path` to these users and groups, or with `None` lifts its restriction.
    ///
    /// # Errors
    /// If the caller is neither the owner nor a manager, or the folder or a member does not exist.
    #[boxed]
    pub async fn restrict(&self, path: &[u8], members: Option<Vec<(String, Role)>>) -> Result<()> {
        let path: &[u8] = &self.resolve(path).await?;
        let mut details = vec![("path", String::from_utf8_lossy(path).into_owned())];
        let Some(members) = members else {
            return self.audited("restriction.remove", details, self.store_restriction(path, None)).await;
        };
        let listed =
            members.iter().take(MEMBERS_MAX).map(|(member, role)| format!("{member}={}", role.name()));
        details.push(("members", listed.collect::<Vec<_>>().join(" ")));
        self.audited("restriction.set", details, self.store_restriction(path, Some(members))).await
    }

    async fn store_restriction(&self, path: &[u8], members: Option<Vec<(String, Role)>>) -> Result<()> {
        self.require_owner()?;
        self.files.require_cluster_version(RESTRICTED_FOLDERS).await?;
        if path.is_empty() {
            return fail(
                ErrorKind::Invalid,
                "a whole space cannot be restricted: change its members instead",
            );
        }
        if members.is_some() && self.bucket.ownership != Ownership::BucketOwnerEnforced {
            let text = "files in this space belong to their uploader: ask an administrator to set its object \
                        ownership to BucketOwnerEnforced";
            return fail(ErrorKind::Invalid, text);
        }
        let key = with_slash(&self.entry_key(path)?);
        let known = self
            .restrictions_around(&key)
            .pop()
            .filter(|record| record.path.as_ref() == Some(&key) && record.reserved_until_ms.is_none());
        let node = match known.map(|record| record.node).or(self.directory_at(&key).await?) {
            Some(node) => node,
            None if matches!(self.node_at(path).await?, Some(Node::File(_))) => {
                return fail(ErrorKind::Invalid, "only a folder can be restricted: move the file into one");
            }
            None => return Err(not_found(path)),
        };
        let members = members.map(|members| self.checked_members(members, known)).transpose()?;
        let change = ShareChange::Restrict { path: key, node: Some(node), members };
        match self.gateway().engine.run(Command::ChangeShares { bucket: self.bucket.bucket.id, change }).await
        {
            Err(EngineError::Rejected(Rejection::PreconditionFailed)) => Err(kept_changing()),
            Err(EngineError::Rejected(Rejection::NoSuchKey)) => {
                fail(ErrorKind::NotFound, "this folder is not restricted")
            }
            Err(EngineError::Rejected(Rejection::BucketState)) => fail(
                ErrorKind::Busy,
                "the server is still indexing files after an upgrade: try again in a few minutes",
            ),
            Err(EngineError::Rejected(Rejection::TooLarge)) => fail(
                ErrorKind::Invalid,
                format!(
                    "a space can have at most {FOLDERS_MAX} restricted folders: use another space, or empty the trash"
                ),
            ),
            done => Ok(done.map(drop)?),
        }
    }

    /// A listed user who has been deleted can stay in the list, so that this does not stop other changes.
    fn checked_members(&self, given: Vec<(String, Role)>, known: Option<&Restriction>) -> Result<Members> {
        if given.len() > MEMBERS_MAX {
            return fail(
                ErrorKind::Invalid,
                format!("a folder can list at most {MEMBERS_MAX} users and groups: use a group"),
            );
        }
        let (identities, mut members) = (self.gateway().identities.directory.now(), Members::new());
        for (text, role) in given {
            if role == Role::Owner {
                return fail(ErrorKind::Invalid, "the role must be viewer or editor");
            }
            let is_listed = known.is_some_and(|record| record.members.contains_key(&text));
            let subject = if is_listed { text } else { identities.resolve_recipient(&text)? };
            if !is_listed && !identities.is_subject(&subject) {
                return fail(
                    ErrorKind::NotFound,
                    format!("there is no user or group {subject:?}: check the name"),
                );
            }
            members.insert(subject, role == Role::Editor);
        }
        Ok(members)
    }
}
